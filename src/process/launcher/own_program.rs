//! The path by which nodes start chaos itself.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

static MOUNTED: OnceLock<&Path> = OnceLock::new();

/// The path of this program.
///
/// # Errors
/// If the kernel does not know it.
pub fn path() -> io::Result<PathBuf> {
    MOUNTED.get().map_or_else(std::env::current_exe, |path| Ok(path.into()))
}

/// Makes nodes use another path, at which this program is mounted.
pub fn set_path(path: &'static Path) {
    MOUNTED.set(path).expect("it is mounted once");
}

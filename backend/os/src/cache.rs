//! The user's cache, which holds the kernel, saved builds and images.

use std::env;
use std::path::PathBuf;

/// The unit of its limits.
pub const MB: u64 = 1_000_000;

/// Usually `~/.cache/chaos`.
pub fn directory() -> Option<PathBuf> {
    let folder = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = folder("XDG_CACHE_HOME").or_else(|| Some(folder("HOME")?.join(".cache")))?;
    Some(cache.join("chaos"))
}

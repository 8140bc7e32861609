//! `$ANTITHESIS_STOP_FAULTS SECONDS`, by which a program asks for a quiet period.
//!
//! The command is in the node's output directory. It creates the directory `stop-faults=SECONDS` beside itself, and waits
//! until the tester has ended the faults and removed that.

use chaos_node::Nanos;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

pub(super) const NAME: &str = "stop-faults";
/// Built from `stop_faults.c`.
const PROGRAM: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/stop-faults"));

pub(super) fn install(directory: &Path) -> io::Result<()> {
    fs::write(directory.join(NAME), PROGRAM)?;
    fs::set_permissions(directory.join(NAME), Permissions::from_mode(0o755))
}

/// The length of the quiet period, if the path is that of a request.
pub(super) fn requested(path: &Path) -> Option<Nanos> {
    /// Longer than any run, and far from an overflow.
    const MOST_SECONDS: f64 = 1e9;
    let seconds = path.file_name()?.to_str()?.strip_prefix(NAME)?.strip_prefix('=')?;
    Some(Nanos((seconds.parse::<f64>().ok()?.clamp(0.0, MOST_SECONDS) * 1e9) as u64))
}

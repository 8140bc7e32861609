//! The status of a crash, which runs store in words.

use chaos_property::Crash;

const LOGGED: &str = "still running";
const OUT_OF_MEMORY: &str = "OOM kill";
/// Begins the last line of a container that has exceeded its memory limit.
pub const OWN_LINE: &str = "chaos: ";

/// How a node has crashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    Exited,
    /// The node has logged a crash, and still runs.
    Logged,
    /// A container has exceeded its memory limit.
    OutOfMemory,
}

impl CrashKind {
    pub fn of(crash: &Crash) -> CrashKind {
        match &*crash.status {
            LOGGED => CrashKind::Logged,
            OUT_OF_MEMORY => CrashKind::OutOfMemory,
            _ => CrashKind::Exited,
        }
    }
}

/// The [status](Crash::status) of a crash that was only seen in the log.
pub fn logged() -> String {
    LOGGED.to_owned()
}

pub fn out_of_memory() -> String {
    OUT_OF_MEMORY.to_owned()
}

/// The sentence that says by how much a container has exceeded its memory limit.
pub fn memory_use(crash: &Crash) -> &str {
    crash.last_words.lines().last().unwrap_or_default().trim_prefix(OWN_LINE)
}

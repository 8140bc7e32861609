//! CPU time of the tester: one that needs more than its cluster tests itself.

use chaos_node::Nanos;
use nix::sys::resource::{Usage, UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use nix::time::{ClockId, clock_gettime};
use std::time::Duration;

/// The CPU time of this process so far, which includes the switch.
pub fn cpu_time() -> Nanos {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map(Duration::from).unwrap_or_default().into()
}

/// The CPU time of all its children that have exited, with that of theirs.
pub fn children_cpu_time() -> Nanos {
    let time = |usage: Usage| (usage.user_time() + usage.system_time()).num_nanoseconds() as u64;
    Nanos(getrusage(UsageWho::RUSAGE_CHILDREN).map(time).unwrap_or_default())
}

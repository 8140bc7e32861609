//! CPU time of the tester: one that needs more than its cluster tests itself.

use chaos_node::Nanos;
use nix::time::{ClockId, clock_gettime};
use std::time::Duration;

/// The CPU time of this process so far, which includes the switch.
pub fn cpu_time() -> Nanos {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map_or_default(Duration::from).into()
}

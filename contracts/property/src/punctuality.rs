//! Whether the tester and the nodes were on time. If they were not, the machine was overloaded, and a
//! slow system proves nothing.

use crate::{Execution, Run};
use chaos_node::Nanos;

/// A tester with a longer lag could not drive a cluster as planned.
const TOO_LATE: Nanos = Nanos::from_millis(500);
/// For short times, a lag of one part in this many is already too long,
const TOO_LARGE_A_PART: u64 = 4;
/// but this much happens to any process now and then.
const USUAL: Nanos = Nanos::from_millis(250);
/// An operation waits for a CPU about so often: to connect, to send and to receive, at two nodes.
pub const WAITS_PER_OPERATION: u64 = 6;

/// Why slowness does not count. Without numbers, so that reports can count runs with the same reason.
pub const OVERLOADED: &str = "the machine was overloaded";

/// Whether the tester or a node was too late to judge what should have happened within this time. The lag of
/// the whole run counts, because the nodes may have been late at any moment too.
pub fn is_late(execution: &Execution, allowed: Nanos) -> bool {
    execution.lag > Nanos(allowed.0 / TOO_LARGE_A_PART).clamp(USUAL, TOO_LATE)
}

impl Run<'_> {
    /// Like [`is_late`], for what clients had to achieve: a shorter lag can make all their operations time out.
    pub fn were_clients_late(&self, allowed: Nanos) -> bool {
        is_late(self.execution, allowed)
            || self.execution.lag > self.terms.operation / WAITS_PER_OPERATION
    }
}

#[cfg(test)]
mod tests {
    use super::is_late;
    use crate::Execution;
    use chaos_node::Nanos;

    #[test]
    fn a_shorter_time_allows_less_lag() {
        let late = |lag, allowed| {
            let execution = Execution { lag: Nanos::from_millis(lag), ..Execution::default() };
            is_late(&execution, Nanos::from_millis(allowed))
        };
        assert!(!late(0, 0), "in virtual time everything is on time");
        assert!(!late(250, 0));
        assert!(late(251, 0));
        assert!(!late(400, 1600));
        assert!(late(401, 1600));
        assert!(!late(500, 60_000));
        assert!(late(501, 60_000));
    }
}

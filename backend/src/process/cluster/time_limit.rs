//! The time limit of a test command, and what happens when it is over.

use chaos_node::Nanos;
use std::fs;

/// The kernel of exact runs has these: see `backend/kernel/events.c`.
const DELAYED: &str = "/sys/module/chaos_events/parameters/delayed";
const HANG: &str = "/sys/module/chaos_events/parameters/hang";

pub(super) struct TimeLimit {
    pub(super) length: Nanos,
    began: Nanos,
    is_test: bool,
    is_over: bool,
}

impl TimeLimit {
    pub(super) fn new(began: Nanos, length: Nanos, is_test: bool) -> TimeLimit {
        TimeLimit { length, began, is_test, is_over: false }
    }

    /// A test does not pay for injected delays. But one that hangs may be delayed all the time.
    pub(super) fn is_over(&mut self, now: Nanos) -> bool {
        let end = self.began + self.length;
        if !self.is_over && now >= end {
            let most = self.length * 3 + Nanos::from_secs(10);
            self.is_over = !self.is_test || now >= end + delayed().min(most);
            if self.is_over && self.is_test {
                // Other kernels do not record where threads wait.
                let _ = fs::write(HANG, "1");
            }
        }
        self.is_over
    }
}

fn delayed() -> Nanos {
    Nanos(fs::read_to_string(DELAYED).ok().and_then(|it| it.trim().parse().ok()).unwrap_or(0))
}

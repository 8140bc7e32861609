//! What a run shares with its caller on the same thread: its phase, and its overtime, the wait for a late recovery.

use chaos_run::driver::{Overdue, RunStatus};
use std::cell::Cell;

#[derive(Default)]
pub struct Overtime {
    /// The phase of the run. `None` during the boot.
    pub status: Cell<Option<RunStatus>>,
    pub(super) overdue: Cell<Option<Overdue>>,
    is_cancelled: Cell<bool>,
}

impl Overtime {
    /// What the run still waits for after the `recovery` time has passed, if anything.
    pub fn overdue(&self) -> Option<Overdue> {
        self.overdue.get()
    }

    /// Makes the run stop waiting for a late recovery.
    pub fn cancel(&self) {
        self.is_cancelled.set(true);
    }

    pub(super) fn is_cancelled(&self) -> bool {
        self.is_cancelled.get()
    }
}

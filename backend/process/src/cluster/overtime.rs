//! What a run and its world tell each other: its phase, and whether its overtime goes on. Both are on one thread.

use chaos_run::driver::{Overdue, RunStatus};
use std::cell::Cell;

#[derive(Default)]
pub struct Overtime {
    /// None during the boot.
    pub status: Cell<Option<RunStatus>>,
    pub(super) overdue: Cell<Option<Overdue>>,
    is_cancelled: Cell<bool>,
}

impl Overtime {
    /// What the run waits for now.
    pub fn overdue(&self) -> Option<Overdue> {
        self.overdue.get()
    }

    /// Lets the run end as if it had no overtime.
    pub fn cancel(&self) {
        self.is_cancelled.set(true);
    }

    pub(super) fn is_cancelled(&self) -> bool {
        self.is_cancelled.get()
    }
}

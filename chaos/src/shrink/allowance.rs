//! How much more a search may try. Exact runs count trials, so that a counterexample is the same under any load.

use super::Deadline;
use crate::plan::{Plan, Size};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

/// The trials for operations, faults and nodes: once the case is readable, and while it is not.
const READABLE: usize = 40;
const UNREADABLE: usize = 120;
/// The further trials for the machine. A race needs one or two of hundreds of preemptions.
const MACHINE: usize = 60;
const PREEMPTIONS: usize = 300;

/// Only the search changes it, and only between batches of trials.
pub(super) struct Allowance {
    deadline: Deadline,
    spent: AtomicUsize,
    limit: AtomicUsize,
    is_readable: AtomicBool,
    is_suspended: AtomicBool,
}

impl Allowance {
    pub(super) fn new(deadline: Deadline) -> Allowance {
        Allowance {
            deadline,
            spent: 0.into(),
            limit: UNREADABLE.into(),
            is_readable: false.into(),
            is_suspended: false.into(),
        }
    }

    /// The search has reached this plan.
    pub(super) fn reached(&self, plan: &Plan) {
        let is_readable = Size::of(plan).is_readable();
        self.is_readable.store(is_readable, Relaxed);
        self.limit.store(if is_readable { READABLE } else { UNREADABLE }, Relaxed);
    }

    /// Whether the search leaves this plan as it is.
    pub(super) fn is_content_with(&self, plan: &Plan) -> bool {
        self.deadline.keeps_slack
            && (plan.is_derived_script()
                || (!plan.has_patterns()
                    && plan.script.len() <= super::script::LONGEST
                    && Size::of(plan).is_readable()))
    }

    pub(super) fn begin_machine(&self, plan: &Plan) {
        self.is_readable.store(false, Relaxed);
        let more = if plan.is_preemptive() { PREEMPTIONS } else { MACHINE };
        self.limit.store(self.spent() + more, Relaxed);
    }

    pub(super) fn spend(&self, trials: usize) {
        self.spent.fetch_add(trials, Relaxed);
    }

    pub(super) fn spent(&self) -> usize {
        self.spent.load(Relaxed)
    }

    pub(super) fn is_out_of_time(&self) -> bool {
        self.deadline.is_over() || (self.is_readable.load(Relaxed) && self.deadline.is_enough())
    }

    /// The number of trials that may still be executed.
    pub(super) fn left(&self) -> usize {
        if self.is_suspended.load(Relaxed) && !self.deadline.is_interrupted() {
            usize::MAX
        } else if self.is_out_of_time() {
            0
        } else if self.deadline.counts_trials {
            self.limit.load(Relaxed).saturating_sub(self.spent())
        } else {
            usize::MAX
        }
    }

    /// Only an interruption stops this work.
    pub(super) fn exceed<T>(&self, work: impl FnOnce() -> T) -> T {
        self.is_suspended.store(true, Relaxed);
        let result = work();
        self.is_suspended.store(false, Relaxed);
        result
    }
}

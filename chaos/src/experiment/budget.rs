//! The budget for investigating one finding. It counts work instead of time, so that the counterexample depends neither on
//! the host's load nor on the number of CPUs.
//!
//! The unit is that of the [search](crate::facts::work::Work::cost): about 25 µs of CPU time in an exact run. A trial that resumes from a
//! snapshot is charged in full, so that caches change nothing.

use crate::facts::Recorded;
use crate::plan::Plan;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The number of simulated messages, operations and observations that cost one unit. That makes a budget last some
/// seconds, in which the simulator finishes most counterexamples.
const SIMULATED_EVENTS: u64 = 8;
/// What the user's `check` program costs in each trial, since its work cannot be counted.
const CHECK_PROGRAM: u64 = 10_000;

/// A handle of a budget, which shrinking and the experiments about a finding share.
#[derive(Clone, Debug)]
pub struct WorkBudget(Arc<Mutex<Account>>);

#[derive(Debug)]
struct Account {
    total: u64,
    spent: u64,
    /// The seeds of the boots that were charged. Further trials fork from their snapshots.
    boots: BTreeSet<u64>,
}

/// What one execution has cost.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    pub run: u64,
    boot: u64,
    boot_seed: Option<u64>,
}

impl Cost {
    /// An execution in real time costs one unit, because only its time limit can bound it.
    pub fn of(plan: &Plan, execution: &Recorded) -> Cost {
        let boot_seed = plan.exact.boot.as_ref().map(|boot| boot.seed);
        let programs = plan.oracle.invariants.iter().filter(|invariant| invariant.check.is_some());
        let checks = CHECK_PROGRAM * programs.count() as u64;
        if let Some(work) = execution.facts.work {
            return Cost { run: work.cost() + checks, boot: work.boot, boot_seed };
        } else if execution.trace_hash.is_none() {
            return Cost { run: 1, boot: 0, boot_seed };
        }
        let observed = (execution.history.len() + execution.trace.len()) as u64;
        let events = execution.traffic.delivered + execution.traffic.dropped + observed;
        Cost { run: 1 + events / SIMULATED_EVENTS + checks, boot: 0, boot_seed }
    }
}

impl WorkBudget {
    /// About one CPU minute of exact runs.
    pub const PER_FINDING: u64 = 2_400_000;

    pub fn new(total: u64) -> WorkBudget {
        WorkBudget(Arc::new(Mutex::new(Account { total, spent: 0, boots: BTreeSet::new() })))
    }

    pub fn unlimited() -> WorkBudget {
        WorkBudget::new(u64::MAX)
    }

    /// The budget of a finding on which earlier steps have spent this much.
    pub fn of_finding(spent: u64) -> WorkBudget {
        let budget = WorkBudget::new(WorkBudget::PER_FINDING);
        budget.account().spent = spent;
        budget
    }

    fn account(&self) -> MutexGuard<'_, Account> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn total(&self) -> u64 {
        self.account().total
    }

    pub fn spent(&self) -> u64 {
        self.account().spent
    }

    pub fn left(&self) -> u64 {
        let account = self.account();
        account.total.saturating_sub(account.spent)
    }

    /// Charges an execution, and its boot unless an earlier one had the same. Callers charge in the order of their trials.
    pub fn charge(&self, Cost { run, boot, boot_seed }: Cost) {
        let mut account = self.account();
        let is_new = boot_seed.is_none_or(|seed| account.boots.insert(seed));
        account.spent += run + if is_new { boot } else { 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::{Cost, WorkBudget};

    #[test]
    fn a_boot_is_charged_once_and_the_budget_may_be_exceeded() {
        let budget = WorkBudget::new(250);
        for (seed, left) in [(1, 140), (1, 130), (2, 20), (3, 0)] {
            budget.clone().charge(Cost { run: 10, boot: 100, boot_seed: Some(seed) });
            assert_eq!(budget.left(), left);
        }
        assert_eq!(budget.spent(), 340);
    }
}

//! Checks a system that promises less than durability: `may_lose` in [`recent`], and `at_most_once` in [`messages`].

pub(crate) mod messages;
pub(crate) mod recent;

use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::plan::{AllowedLoss, Plan};
use chaos_property::Execution;
use serde::{Deserialize, Serialize};

/// How many losses the workload's `may_lose` or `at_most_once` has allowed, in one run or in several.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Excused {
    pub promise: AllowedLoss,
    /// The acknowledged writes that preceded a crash, or the accepted messages.
    pub acknowledged: u64,
    /// How many of the acknowledged writes a crash was allowed to lose, or how many of the messages never arrived.
    pub excused: u64,
    /// The messages that were lost after the faults, between two that arrived.
    pub without_fault: u64,
}

impl Excused {
    pub fn of(plan: &Plan, execution: &Execution) -> Option<Excused> {
        Some(match plan.oracle.allowed_loss? {
            AllowedLoss::Recent(window) => recent::excused(plan, execution, window),
            AllowedLoss::Messages => messages::excused(execution),
        })
    }

    #[must_use]
    pub fn plus(self, other: Excused) -> Excused {
        Excused {
            promise: self.promise,
            acknowledged: self.acknowledged + other.acknowledged,
            excused: self.excused + other.excused,
            without_fault: self.without_fault + other.without_fault,
        }
    }

    pub fn note(self) -> Diagnostic {
        let Excused { promise, acknowledged, excused, .. } = self;
        Diagnostic::WeakerPromise { promise, excused, acknowledged }
    }

    pub fn diagnostics(self, is_violated: bool) -> Vec<Diagnostic> {
        let Excused { promise, acknowledged, excused, without_fault } = self;
        let mut all = vec![self.note()];
        match promise.window() {
            _ if is_violated => {}
            Some(window) if excused > 0 && excused == acknowledged => {
                all.push(Diagnostic::DurabilityUntested { window });
            }
            None if without_fault > 0 => {
                all.push(Diagnostic::LostWithoutFaults { messages: without_fault });
            }
            _ => {}
        }
        all
    }
}

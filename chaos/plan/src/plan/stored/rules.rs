//! The rules by which each release has executed plans.

use crate::plan::{Plan, Property};
use serde::{Deserialize, Serialize};

/// The version of the rules for executing a plan; 0 if a stored plan names none. Raise it with every change that makes
/// a plan execute differently, and keep the old behaviour for stored plans behind a method below.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Rules(pub u32);

impl Rules {
    pub const CURRENT: Rules = Rules(2);

    /// Whether this release can execute plans of this version, which is false only for plans of a later release.
    pub fn are_known(self) -> bool {
        self <= Rules::CURRENT
    }
}

impl Plan {
    /// Whether a client continues while its release of a lock is refused. Plans of the first releases lack both checks.
    pub fn defers_lock_releases(&self) -> bool {
        let checks = [Property::MUTUAL_EXCLUSION, Property::LOCK_LIVENESS];
        checks.iter().any(|check| self.oracle.checks.contains(check))
    }

    /// Whether deadlines exclude the time for which chaos itself delays messages, and the time of the final reads.
    pub fn excludes_own_time(&self) -> bool {
        self.id.rules >= Rules(2)
    }

    /// Whether the final reads are repeated if they miss a write, to tell a stale read from a lost write.
    pub fn rereads_lagging_keys(&self) -> bool {
        self.id.rules >= Rules(2)
            && self.schedule.wait.overtime.is_some()
            && !self.schedule.wait.ends_at_violation
    }

    /// Whether a node's TCP retransmits for minutes before it gives up, instead of seconds.
    pub fn has_patient_tcp(&self) -> bool {
        self.id.rules >= Rules(2)
    }

    /// Whether chaos adds its plugins that report test results, as for pytest and Jest, to a test command by default.
    pub fn adds_reporters(&self) -> bool {
        self.id.rules >= Rules(2)
    }
}

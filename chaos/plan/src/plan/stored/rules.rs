//! The rules by which each release has executed plans.

use crate::plan::{Plan, Property};
use serde::{Deserialize, Serialize};

/// Raise the version with every change that makes a plan execute differently, and keep the old behaviour for stored plans
/// behind a method below. The default is for plans that name no version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Rules(pub u32);

impl Rules {
    pub const CURRENT: Rules = Rules(2);

    /// Whether this release can follow them, as it can those of all earlier releases.
    pub fn are_known(self) -> bool {
        self <= Rules::CURRENT
    }
}

impl Plan {
    /// Whether a client goes on while its release of a lock is refused. The plans of the first releases have neither check.
    pub fn defers_lock_releases(&self) -> bool {
        let checks = [Property::MUTUAL_EXCLUSION, Property::LOCK_LIVENESS];
        checks.iter().any(|check| self.oracle.checks.contains(check))
    }

    /// Whether deadlines exclude the time that chaos adds: that of delayed messages, and that of the final reads.
    pub fn excludes_own_time(&self) -> bool {
        self.id.rules >= Rules(2)
    }

    /// Whether final reads that may be stale are repeated, because a violation does not end the run.
    pub fn rereads_lagging_keys(&self) -> bool {
        self.id.rules >= Rules(2)
            && self.schedule.wait.overtime.is_some()
            && !self.schedule.wait.ends_at_violation
    }

    /// Whether a test command gets chaos's reporters without asking for them.
    pub fn adds_reporters(&self) -> bool {
        self.id.rules >= Rules(2)
    }
}

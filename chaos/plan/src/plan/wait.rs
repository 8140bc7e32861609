//! How long a run waits for its cluster to recover.

use super::Plan;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};

/// How long a run waits for recovery. By default it waits for the workload's `recovery`, and no longer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wait {
    /// The startup time that the containers' health checks allow. The run waits for the longer of this time and `recovery`.
    pub startup: Nanos,
    /// How long the run keeps waiting after `recovery` has passed. None if the run ends at that point.
    pub overtime: Option<Overtime>,
    /// The original limit of `overtime` (the wait beyond `recovery`), if the search has shortened it because another run waited that long
    /// without recovering. A shortened wait never reports a new violation.
    pub whole_limit: Option<Nanos>,
    /// Whether a run stops waiting once it has a violation that waiting cannot undo. False if the workload
    /// accepts known findings, because an accepted one must not hide a second failure.
    pub ends_at_violation: bool,
    /// Whether the final reads repeat until replicas converge. `settle` then only says when the first of them begin.
    pub awaits_convergence: bool,
    /// Whether a long wait leaves the nodes' date alone, to test whether advancing the date had caused a failure.
    pub keeps_date: bool,
    /// Whether a re-execution without faults kept its data when the date advanced, so that expiry explains no loss.
    pub survives_date_jump: bool,
    /// Whether each operation must succeed once after the faults, because a control did not get its declared refusal.
    pub needs_success: bool,
}

/// The extra time for which a run waits for its cluster after `recovery` has passed, to tell slow from dead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Overtime {
    /// The minimum time after the last fault for which a run waits before it gives up.
    pub limit: Nanos,
    /// Whether the workload states `recovery`. If so, the extra time is used only to collect queued messages and jobs
    /// at the end of the run, to distinguish late work from lost work.
    pub has_deadline: bool,
}

impl Overtime {
    /// The default limit. The backoff of gRPC and of TCP grows to two minutes, and leases and pool timeouts often last five minutes.
    pub const LIMIT: Nanos = Nanos::from_secs(360);
}

impl Wait {
    /// Lowers the limit of the wait beyond `recovery`, unless the user has stated a deadline.
    pub fn shorten(&mut self, limit: Nanos) {
        if let Some(overtime) = &mut self.overtime
            && !overtime.has_deadline
            && limit < overtime.limit
        {
            self.whole_limit = Some(std::mem::replace(&mut overtime.limit, limit));
        }
    }

    pub fn restore(&mut self) {
        (self.overtime, self.whole_limit) = (self.whole_overtime(), None);
    }

    /// The wait beyond `recovery`, with the limit that it had before it was [shortened](Wait::shorten).
    pub fn whole_overtime(&self) -> Option<Overtime> {
        let overtime = self.overtime?;
        Some(Overtime { limit: self.whole_limit.unwrap_or(overtime.limit), ..overtime })
    }

    /// The wait for rerunning a saved failure. `present` is the wait that its workload specifies now.
    #[must_use]
    pub fn updated(self, present: Wait) -> Wait {
        Wait {
            // A plan that was saved without extra time beyond `recovery` gets none, so `recovery` stays its deadline.
            overtime: self.overtime.and(present.overtime),
            whole_limit: None,
            ends_at_violation: self.ends_at_violation && present.ends_at_violation,
            keeps_date: self.keeps_date,
            survives_date_jump: self.survives_date_jump,
            needs_success: self.needs_success,
            ..present
        }
    }
}

impl Plan {
    /// Whether a recovery after the [time to recover](Plan::time_to_recover) is a violation.
    pub fn has_deadline(&self) -> bool {
        self.schedule.wait.overtime.is_none_or(|overtime| overtime.has_deadline)
    }

    pub fn limit_overtime(&mut self, most: Nanos) {
        if let Some(overtime) = &mut self.schedule.wait.overtime {
            overtime.limit = overtime.limit.min(most);
        }
    }

    /// How long a failover may take if the workload states neither `failover` nor `recovery`.
    pub fn failover_limit(&self) -> Option<Nanos> {
        let overtime = self.schedule.wait.whole_overtime()?;
        (self.oracle.failover.is_none() && !overtime.has_deadline).then_some(overtime.limit)
    }

    /// How long the cluster may take to serve again, once it has had the time to settle.
    pub fn time_to_recover(&self) -> Nanos {
        self.oracle.recovery.max(self.schedule.wait.startup)
    }
}

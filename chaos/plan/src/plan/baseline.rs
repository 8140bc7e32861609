//! What a run records before the faults, and requires again after them.

use super::{AllowedLoss, Plan};
use crate::faults::partition::{self, Partition, Shape};
use crate::faults::pause::{self, Pause};
use crate::faults::vanish::{self, Vanish};
use crate::faults::{Fault, NodeSpec};
use crate::sample::Sample;
use chaos_node::{Nanos, NodeId, Value};
use serde::{Deserialize, Serialize};

/// The default records nothing, as in the plans of older releases and of protocols that chaos hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Baseline {
    /// The keys that are read first, so that the model starts from their values.
    pub keys: Vec<Value>,
    /// The operations that are tried at each node.
    pub operations: Vec<String>,
    /// They write numbers above this one, which no client of the plan reaches.
    pub values_above: u64,
    /// How often in a row each of them is tried. 0 counts as 1.
    #[serde(skip_serializing_if = "super::is_unnamed")]
    pub streak: u32,
    /// If there are operations, the most reads that are then tried at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub concurrency: Option<u8>,
    /// If chaos has added keys, the number of the workload's own. The cluster has recovered when those are read, and
    /// each further read gets the time to recover anew.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timed_keys: Option<usize>,
    /// How long the health checks of containers allow a start to take. It extends `recovery`.
    pub startup: Nanos,
    /// How long containers run without faults before their baseline is recorded, so that slow jobs can finish.
    pub observe: Nanos,
    /// Without it, the run ends when `recovery` is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overtime: Option<Overtime>,
    /// The limit of its overtime, if the search has shortened that because another run has waited in vain. A short wait
    /// never shows a new violation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub whole_wait: Option<Nanos>,
    /// Whether a run with a final violation gets no overtime. An accepted one must not hide a second failure.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ends_at_violation: bool,
    /// Whether `settle` is only a default. Then it says when the final reads begin, and is no deadline.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_convergence: bool,
    /// Whether the final reads are repeated at each node once the cluster serves, although some may rightly refuse them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tries_each_node: bool,
    /// What happens to the victims of the drill, unless they are killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silence: Option<Silence>,
    /// Whether a control has served with the victims of that drill dead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub survives_death: bool,
    /// Whether a control has shown that the nodes can boot, so that an exit during this boot is a crash.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub can_boot: bool,
    /// The baseline of a boot without faults. It replaces the run's own wherever it is better.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub required: Vec<Sample>,
    /// Whether the boot only reads, so that a fault can precede the first write.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub starts_empty: bool,
    /// Whether the nodes boot with the version that `upgrade` names, as in the control of a failed upgrade.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub starts_upgraded: bool,
    /// Whether the faults begin without a wait for `may_lose`, because another run outwaits that.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stays_recent: bool,
    /// Whether faults also hit the roles that the workload spares.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ignores_roles: bool,
    /// Whether a long wait continues without a jump of the date, as in the control of a failure that followed one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keeps_date: bool,
}

/// The ways in which a node can be absent other than by a plain kill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Silence {
    Pause,
    Partition,
    Vanish,
}

impl Silence {
    /// That of a kind of fault.
    pub fn of(kind: &str) -> Option<Silence> {
        let all = [
            (pause::KIND.name, Silence::Pause),
            (partition::KIND.name, Silence::Partition),
            (vanish::KIND.name, Silence::Vanish),
        ];
        all.into_iter().find(|(name, _)| *name == kind).map(|(_, silence)| silence)
    }

    pub fn fault(self, node: NodeId) -> Fault {
        match self {
            Silence::Pause => Pause { victims: NodeSpec::Node(node) }.into(),
            Silence::Vanish => Vanish { victims: NodeSpec::Node(node) }.into(),
            Silence::Partition => {
                Partition { node: Some(node), ..Partition::of(Shape::One) }.into()
            }
        }
    }
}

/// How a run keeps waiting when `recovery` is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Overtime {
    /// The least time after the last fault for which a run waits.
    pub limit: Nanos,
    /// Whether the user has stated `recovery`. Then only the drain waits on, to distinguish late work from lost work.
    pub has_deadline: bool,
}

impl Overtime {
    /// The backoff of gRPC and of TCP grows to two minutes, and five are a common length of leases and pool timeouts.
    pub const LIMIT: Nanos = Nanos::from_secs(360);
}

impl Baseline {
    pub fn is_empty(&self) -> bool {
        *self == Baseline::default()
    }

    pub fn shorten_wait(&mut self, most: Nanos) {
        if let Some(overtime) =
            self.overtime.as_mut().filter(|it| !it.has_deadline && most < it.limit)
        {
            self.whole_wait = Some(std::mem::replace(&mut overtime.limit, most));
        }
    }

    pub fn restore_wait(&mut self) {
        (self.overtime, self.whole_wait) = (self.whole_overtime(), None);
    }

    /// The overtime before it was [shortened](Baseline::shorten_wait).
    pub fn whole_overtime(&self) -> Option<Overtime> {
        let overtime = self.overtime?;
        Some(Overtime { limit: self.whole_wait.unwrap_or(overtime.limit), ..overtime })
    }
}

impl Plan {
    /// Leaves out a long wait for `may_lose` before the faults, unless a crash could then undo the `setup`.
    pub fn skip_long_window(&mut self) {
        let is_long = self.allowed_loss.and_then(AllowedLoss::window) > Some(Nanos::from_secs(30));
        self.baseline.stays_recent =
            is_long && self.target.server.as_ref().is_none_or(|server| server.setup.is_empty());
    }

    /// Whether the workload declares that a node which does not lead responds with this HTTP status.
    pub fn is_redirect(&self, status: Option<u16>) -> bool {
        let rules = self.target.server.as_ref().and_then(|server| server.http());
        status.is_some()
            && rules.is_some_and(|rules| rules.redirect.iter().any(|rule| rule.status == status))
    }

    /// How many of the last reads must succeed within the time to recover.
    pub fn timed_reads(&self) -> usize {
        self.own_keys().len() * if self.read_each_node { self.serving().into() } else { 1 }
    }

    /// The keys of the final reads, without those that chaos has added.
    pub fn own_keys(&self) -> &[Value] {
        &self.final_reads
            [..self.final_reads.len().min(self.baseline.timed_keys.unwrap_or(usize::MAX))]
    }

    /// Whether a recovery after the [time to recover](Plan::time_to_recover) is a violation.
    pub fn has_deadline(&self) -> bool {
        self.baseline.overtime.is_none_or(|overtime| overtime.has_deadline)
    }

    pub fn limit_overtime(&mut self, most: Nanos) {
        if let Some(overtime) = &mut self.baseline.overtime {
            overtime.limit = overtime.limit.min(most);
        }
    }

    /// How long a failover may take if the workload states neither `failover` nor `recovery`.
    pub fn failover_limit(&self) -> Option<Nanos> {
        let overtime = self.baseline.whole_overtime()?;
        (self.failover.is_none() && !overtime.has_deadline).then_some(overtime.limit)
    }

    /// How long the cluster may take to serve again, once it has had the time to settle.
    pub fn time_to_recover(&self) -> Nanos {
        self.recovery.max(self.baseline.startup)
    }
}

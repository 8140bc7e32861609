//! What happens to the cluster of a run: how it starts, its faults, and the final test of serving with some nodes missing.

use super::script::ScriptStep;
use super::{IoPoint, Plan, Wait};
use crate::faults::partition::{self, Partition, Shape};
use crate::faults::pause::{self, Pause};
use crate::faults::vanish::{self, Vanish};
use crate::faults::{Fault, NodeSpec};
use chaos_network::LinkParams;
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schedule {
    pub start: Start,
    /// For how long clients work and faults are injected.
    pub duration: Nanos,
    /// The links between nodes while no fault is active.
    pub network: LinkParams,
    pub faults: Faults,
    /// Whether faults also hit the roles that the workload excludes from them.
    pub ignores_roles: bool,
    pub wait: Wait,
    pub ending: Ending,
    /// How the victims are removed in a drill, the test that the cluster serves while some nodes stay down. None means
    /// a kill. This is not part of `ending`, because a script can start a drill too.
    pub silence: Option<Silence>,
}

/// How a cluster starts, before its first fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Start {
    /// How long containers run without faults, so that slow jobs can finish, before chaos records which operations work.
    pub observe: Nanos,
    /// Whether chaos writes nothing during the boot, so that a fault can precede the first write.
    pub is_empty: bool,
    /// Whether what the nodes wrote during the boot stays unflushed, so that a power cut can lose it.
    pub is_unflushed: bool,
    /// Whether the nodes boot with the version that `upgrade` names, to test whether that version fails even without an upgrade.
    pub is_upgraded: bool,
    /// Whether the faults begin at once, while `may_lose` still allows the loss of the initial writes. Another run of
    /// the campaign waits until those writes are older.
    pub stays_recent: bool,
    /// The megabytes that clients write, if the run tests that amount. An exact run then needs more memory.
    pub megabytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Faults {
    #[default]
    None,
    /// Faults at fixed times, in order of time.
    Timetable(Vec<PlannedFault>),
    /// A script of steps, each of which begins when the previous one is done.
    Script(Vec<ScriptStep>),
}

/// What follows once the cluster has recovered from its faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Ending {
    #[default]
    None,
    /// These nodes die one after the other, and the cluster must serve after each death.
    Drill(Vec<NodeSpec>),
    /// These majorities must serve one after the other, while all other nodes are cut off.
    Tour(Vec<Vec<NodeId>>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedFault {
    pub at: Nanos,
    /// The event that triggers the fault, at the time `at` or later.
    #[serde(default)]
    pub when: Moment,
    pub lasts: Nanos,
    pub fault: Fault,
    /// The random seed that selects the fault's victims.
    pub draw: u64,
}

/// The event that a fault waits for when its time has come. Faults at random times seldom hit the short
/// moments where many bugs are, such as an election or a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// The fault is injected at once.
    #[default]
    Anytime,
    /// The fault is injected `reflex` after a node has become a candidate.
    Election { reflex: Nanos },
    /// The fault is injected `reflex` after a node has become leader.
    Leadership { reflex: Nanos },
    /// The fault is injected `reflex` after a node has reported the event with this name.
    Event { name: String, reflex: Nanos },
    /// The fault is injected `reflex` after an event of a random kind that nodes have reported before. Each
    /// kind is equally likely, so that rare events are hit as often as frequent ones.
    AnyEvent { reflex: Nanos },
    /// The fault is injected while a thread of `node` is suspended between two I/O operations. Needs `--exact`.
    Point { node: NodeId, point: IoPoint },
    /// The fault is injected during the boot. Its time counts from when all nodes listen on a port.
    Startup,
}

/// The ways to take a node away for a drill (a test that the rest still serve) other than by a plain kill: pause the node, isolate it, or
/// also remove its host name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Silence {
    Pause,
    Partition,
    Vanish,
}

impl Silence {
    /// The variant for the fault kind with this name, or None if that kind does not silence its victims.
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

/// Accessors for the variants of `Faults` and `Ending`. A getter returns an empty list unless the schedule
/// has that variant. A setter replaces the other variant, unless its list is empty.
impl Plan {
    pub fn faults(&self) -> &[PlannedFault] {
        if let Faults::Timetable(items) = &self.schedule.faults { items } else { &[] }
    }

    pub fn set_faults(&mut self, faults: Vec<PlannedFault>) {
        if !faults.is_empty() {
            self.schedule.faults = Faults::Timetable(faults);
        } else if !self.faults().is_empty() {
            self.schedule.faults = Faults::None;
        }
    }

    #[must_use]
    pub fn with_faults(self, faults: Vec<PlannedFault>) -> Plan {
        self.edited(|plan| plan.set_faults(faults))
    }

    pub fn script(&self) -> &[ScriptStep] {
        if let Faults::Script(items) = &self.schedule.faults { items } else { &[] }
    }

    pub fn set_script(&mut self, script: Vec<ScriptStep>) {
        if !script.is_empty() {
            self.schedule.faults = Faults::Script(script);
        } else if !self.script().is_empty() {
            self.schedule.faults = Faults::None;
        }
    }

    #[must_use]
    pub fn with_script(self, script: Vec<ScriptStep>) -> Plan {
        self.edited(|plan| plan.set_script(script))
    }

    pub fn drill(&self) -> &[NodeSpec] {
        if let Ending::Drill(items) = &self.schedule.ending { items } else { &[] }
    }

    pub fn set_drill(&mut self, drill: Vec<NodeSpec>) {
        if !drill.is_empty() {
            self.schedule.ending = Ending::Drill(drill);
        } else if !self.drill().is_empty() {
            self.schedule.ending = Ending::None;
        }
    }

    #[must_use]
    pub fn with_drill(self, drill: Vec<NodeSpec>) -> Plan {
        self.edited(|plan| plan.set_drill(drill))
    }

    pub fn tour(&self) -> &[Vec<NodeId>] {
        if let Ending::Tour(items) = &self.schedule.ending { items } else { &[] }
    }

    #[must_use]
    pub fn with_tour(mut self, tour: Vec<Vec<NodeId>>) -> Plan {
        if !tour.is_empty() {
            self.schedule.ending = Ending::Tour(tour);
        } else if !self.tour().is_empty() {
            self.schedule.ending = Ending::None;
        }
        self
    }

    pub fn faults_mut(&mut self) -> &mut [PlannedFault] {
        if let Faults::Timetable(faults) = &mut self.schedule.faults { faults } else { &mut [] }
    }

    pub fn script_mut(&mut self) -> &mut [ScriptStep] {
        if let Faults::Script(steps) = &mut self.schedule.faults { steps } else { &mut [] }
    }

    pub fn retain_faults(&mut self, mut keeps: impl FnMut(&PlannedFault) -> bool) {
        self.set_faults(self.faults().iter().filter(|fault| keeps(fault)).cloned().collect());
    }

    /// Removes the scheduled faults that begin at `end` or later, and shortens the others so that they end by then.
    pub fn end_faults_at(&mut self, end: Nanos) {
        self.retain_faults(|fault| fault.at < end);
        for fault in self.faults_mut() {
            fault.lasts = fault.lasts.min(end - fault.at);
        }
    }

    pub fn has_startup_faults(&self) -> bool {
        self.faults().iter().any(|fault| fault.when == Moment::Startup)
    }

    /// The random seeds of the plan's scheduled faults, in order.
    pub fn draws(&self) -> impl Iterator<Item = u64> {
        self.faults().iter().map(|fault| fault.draw)
    }
}

//! The classes of faults that are needed to reproduce a finding, and the restriction of a plan to some of those classes.
//!
//! Classes are coarse, so that one bug is one finding: a peer cannot tell a pause from a partition. Faults that users
//! may accept separately, such as a kill and a power cut, are different classes.

use super::Id;
use super::id::slug;
use chaos_node::{Nanos, NodeId, Rng};
use chaos_plan::faults::before_drill;
use chaos_plan::faults::kill::Kill;
use chaos_plan::faults::{self, Fault, NodeSpec};
use chaos_plan::plan::{Ending, Moment, Plan, PlannedFault};
use chaos_property::{Execution, FaultRecord};
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    Restart,
    /// Messages are late or lost.
    Network,
    /// Any fault of the network or of another node, if the symptom is a crash. The crash site already says which call failed.
    Outage,
    /// A kind of fault that forms a class of its own, with the kind's name.
    Own(&'static str),
}

impl Class {
    fn of(kind: &str) -> Option<Class> {
        use faults::{kill, links, partition, pause, reset, slow, slow_link};
        let network =
            [pause::KIND, partition::KIND, links::KIND, slow::KIND, slow_link::KIND, reset::KIND];
        if kind == kill::KIND.name {
            Some(Class::Restart)
        } else if network.iter().any(|it| it.name == kind) {
            Some(Class::Network)
        } else {
            faults::Kind::ALL.iter().find(|it| it.name == kind).map(|it| Class::Own(it.name))
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Class::Restart => "restart",
            Class::Network => "network",
            Class::Outage => "outage",
            Class::Own(name) => name,
        }
    }

    pub(super) fn named(name: &str) -> Option<Class> {
        let mut all =
            [Class::Restart, Class::Network, Class::Outage].into_iter().chain(Class::of(name));
        all.find(|class| class.name() == name)
    }

    /// Whether the class is a restart with further damage, such as a power cut. A plain restart may then reproduce the failure too.
    fn includes_restart(self) -> bool {
        use faults::{power_cut, recreate, upgrade, vanish, wipe};
        [power_cut::KIND, wipe::KIND, recreate::KIND, upgrade::KIND, vanish::KIND]
            .iter()
            .any(|it| self == Class::Own(it.name))
    }

    fn is_on_links(self) -> bool {
        use faults::{dns, http, idle, split};
        self == Class::Network
            || [http::KIND, split::KIND, dns::KIND, idle::KIND]
                .iter()
                .any(|it| self == Class::Own(it.name))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Need {
    pub(super) class: Class,
    /// The service that the fault must hit. `None` if all nodes have the same role, or if the fault is between services.
    pub(super) service: Option<String>,
}

/// A set of fault classes that is closed under implication: with a power cut of a service, it also has a restart of that service.
pub type Needs = BTreeSet<Need>;

impl Need {
    fn implied(&self) -> Option<Need> {
        self.class.includes_restart().then(|| Need { class: Class::Restart, ..self.clone() })
    }

    pub fn with_implied(&self) -> Needs {
        self.implied().into_iter().chain([self.clone()]).collect()
    }
}

/// The fault classes that no other class in the set implies. For example, a power cut makes a restart redundant.
pub fn strongest(needs: &Needs) -> Needs {
    needs - &needs.iter().filter_map(Need::implied).collect()
}

/// The suspected fault classes minus those that `findings` need. Removing a restart also removes a power cut, which includes one.
pub fn without(suspects: &Needs, findings: &[&Id]) -> Needs {
    let removed: Needs = findings.iter().flat_map(|finding| strongest(&finding.needs)).collect();
    suspects.iter().filter(|need| need.with_implied().is_disjoint(&removed)).cloned().collect()
}

/// A failure's fault classes without those that reproduce the known `findings` it may be. `None` if none remain.
pub fn unexplained(failure: &Id, findings: &BTreeSet<Id>) -> Option<Needs> {
    let covering: Vec<&Id> = findings.iter().filter(|finding| finding.covers(failure)).collect();
    if covering.iter().any(|finding| finding.needs.is_empty()) {
        return None;
    }
    let others = without(&failure.needs, &covering);
    let explained: Needs = covering.iter().flat_map(|finding| &finding.needs).cloned().collect();
    (!explained.is_empty() && !others.is_subset(&explained)).then_some(others)
}

/// Classifies the faults of a plan for one symptom.
pub(super) struct Classifier<'a> {
    pub(super) plan: &'a Plan,
    pub(super) crashed: Option<NodeId>,
}

impl Classifier<'_> {
    /// The faults that may have caused a failure at the time `until`: those that began by then and took effect.
    pub(super) fn suspects<'e>(
        &self,
        execution: &'e Execution,
        until: Option<Nanos>,
    ) -> Vec<&'e FaultRecord> {
        let is_earlier = |fault: &FaultRecord| until.is_none_or(|time| fault.applied <= Some(time));
        execution.faults.iter().filter(|it| self.may_matter(it) && is_earlier(it)).collect()
    }

    /// Whether a fault was applied and took effect. A command with `restart` always counts, because it restarts its victim even if
    /// it fails.
    fn may_matter(&self, record: &FaultRecord) -> bool {
        let restarts = |fault: &Fault| matches!(fault, Fault::Command(command) if command.restart);
        let is_restart =
            || record.kind == faults::command::KIND.name && self.plan.all_faults().any(restarts);
        record.applied.is_some() && (record.effect.is_some() || is_restart())
    }

    pub(super) fn of(&self, fault: &FaultRecord) -> Needs {
        self.classify(&fault.kind, &fault.victims)
    }

    fn classify(&self, kind: &str, victims: &[NodeId]) -> Needs {
        let Some(class) = Class::of(kind) else { return Needs::new() };
        let outage = Need { class: Class::Outage, service: None };
        if class.is_on_links() && self.crashed.is_some() {
            return [outage].into();
        }
        if class.is_on_links() || victims.is_empty() {
            let mut services: BTreeSet<_> =
                victims.iter().filter_map(|node| service(self.plan, *node)).collect();
            // With only two services, a network fault of one is also a fault of the other, so the id names neither.
            let has_one = services.len() == 1 && roles(self.plan) > 2;
            return [Need { class, service: if has_one { services.pop_first() } else { None } }]
                .into();
        }
        let stops = faults::Kind::ALL.iter().any(|it| it.name == kind && it.outage.is_some());
        let of_node = |node: &NodeId| match self.crashed {
            Some(crashed) if stops && crashed != *node => outage.with_implied(),
            _ => Need { class, service: service(self.plan, *node) }.with_implied(),
        };
        victims.iter().flat_map(of_node).collect()
    }

    /// The plan as it was executed, with only the faults whose classes are all in `kept`.
    pub(super) fn restricted(&self, execution: &Execution, kept: &Needs) -> Plan {
        let (mut plan, records) = with_records(self.plan, execution);
        let drill = &execution.faults[before_drill(execution).len()..];
        let mut timetable = Vec::new();
        for (planned, record) in plan.faults().iter().zip(records) {
            let faults = record.map_or_default(|it| self.parts(&planned.fault, it, kept));
            timetable
                .extend(faults.into_iter().map(|fault| PlannedFault { fault, ..planned.clone() }));
        }
        plan.set_faults(timetable);
        if drill.is_empty() || !drill.iter().all(|it| self.of(it).is_subset(kept)) {
            plan.schedule.ending = Ending::None;
        }
        if let Some(machine) = &mut plan.exact.machine {
            (machine.loops, machine.minimal) = (None, false);
        }
        plan
    }

    /// The part of a fault that falls within `kept`: the whole fault, the fault on only some victims, or a plain kill of them.
    fn parts(&self, fault: &Fault, record: &FaultRecord, kept: &Needs) -> Vec<Fault> {
        let Some(class) = Class::of(&record.kind).filter(|_| self.may_matter(record)) else {
            return Vec::new();
        };
        if self.of(record).is_subset(kept) {
            return vec![fault.clone()];
        } else if class.is_on_links() {
            return Vec::new();
        }
        let part = |node: &NodeId| {
            let kill =
                class.includes_restart().then(|| Kill { victims: NodeSpec::Node(*node) }.into());
            let mut forms = fault.aimed_at(*node).into_iter().chain(kill);
            forms.find(|it| self.classify(it.kind(), &[*node]).is_subset(kept))
        };
        record.victims.iter().filter_map(part).collect()
    }

    /// The fault classes of a planned fault, before it is injected. Victims that are chosen at run time are left out.
    fn predicted(&self, planned: &PlannedFault) -> Needs {
        let (kind, server) = (planned.fault.kind(), self.plan.target.server());
        let is_exposed = |node: &NodeId| server.is_none_or(|it| it.exposes(*node, kind));
        let nodes: Vec<_> = (1..=self.plan.nodes).map(NodeId).filter(is_exposed).collect();
        let victims = match planned.fault.clone().victims_mut() {
            Some(NodeSpec::Node(node)) => vec![*node],
            Some(rule) if planned.when == Moment::Anytime => {
                rule.choose(&nodes, None, &mut Rng::new(planned.draw))
            }
            _ => Vec::new(),
        };
        self.classify(kind, &victims)
    }
}

/// The plan [as it was executed](Plan::as_executed), and the record of each of its faults.
pub fn with_records<'e>(
    plan: &Plan,
    execution: &'e Execution,
) -> (Plan, Vec<Option<&'e FaultRecord>>) {
    let (executed, records) = (plan.as_executed(execution), before_drill(execution));
    let mut of_steps = records.iter().filter(|record| !record.victims.is_empty());
    let record = |index| match plan.has_generated_steps() {
        true => of_steps.next(),
        false => records.iter().find(|record| record.index == index),
    };
    let records = (0..executed.faults().len()).map(record).collect();
    (executed, records)
}

/// The class of a kind of fault, as an id names it.
pub fn class_name(kind: &str) -> Option<&'static str> {
    Class::of(kind).map(Class::name)
}

fn roles(plan: &Plan) -> usize {
    plan.target.server().map_or(0, |server| server.roles.len())
}

/// The role or service of a node as a part of an id, unless all nodes are equal.
pub(super) fn service(plan: &Plan, node: NodeId) -> Option<String> {
    let role = plan.target.server()?.role_of(node)?;
    (roles(plan) > 1).then(|| slug(&role.name))
}

/// Steers a plan away from a known finding by removing the faults of one class that the finding needs. Does nothing unless the plan
/// has all needed classes, and other faults would remain.
pub fn avoid(plan: &mut Plan, known: &Id) {
    let classifier = Classifier { plan, crashed: None };
    let predicted: Vec<Needs> = plan.faults().iter().map(|it| classifier.predicted(it)).collect();
    let Some(avoided) = strongest(&known.needs).pop_last() else { return };
    let has_all = known.needs.iter().all(|need| predicted.iter().any(|it| it.contains(need)));
    if has_all && predicted.iter().any(|it| !it.contains(&avoided)) {
        let mut predicted = predicted.iter();
        plan.retain_faults(|_| predicted.next().is_some_and(|it| !it.contains(&avoided)));
    }
}

/// Whether this kind of fault belongs to a class that a finding needs.
pub fn is_needed(kind: &str, finding: &Id) -> bool {
    let Some(class) = Class::of(kind) else { return false };
    let is_outage = class.is_on_links() || class == Class::Restart;
    finding
        .needs
        .iter()
        .any(|need| need.class == class || (need.class == Class::Outage && is_outage))
}

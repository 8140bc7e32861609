//! Distinguishes a slow one-off job in a Compose project from a service that a fault has broken.
//!
//! A container that is running when the faults begin may still be a job, such as `sleep 20; ./seed`. So before a run reports it as
//! crashed or unhealthy, the project is observed without faults. If the container exits by itself there, the plan is executed
//! again, with a wait for the job before the faults. All other violations of the run stay.

use super::excuses::{Excuse, Explanation};
use super::lab::Purpose;
use super::repetition::only_boot;
use crate::check::Property;
use crate::facts::Recorded;
use crate::facts::notes::{ServiceKind, ServiceState};
use crate::facts::probe::{Samples, Stage};
use crate::finding::Case;
use crate::plan::Plan;
use chaos_node::{Nanos, NodeId};
use std::collections::{BTreeMap, BTreeSet};

type States = BTreeMap<NodeId, ServiceState>;

/// A long run without faults that shows which containers exit by themselves. It is executed only if a failure may be due to a job.
pub struct Watch {
    plan: Plan,
}

impl Watch {
    /// `first` is the first plan of the workload, so that the result does not depend on which run ends first.
    pub fn new(first: &Plan) -> Watch {
        let mut plan = only_boot(first, Vec::new());
        plan.schedule.start.observe =
            first.target.server().map_or(Nanos::ZERO, |server| server.patience);
        Watch { plan }
    }

    pub fn time(&self) -> Nanos {
        self.plan.schedule.start.observe
    }

    /// The crashed or unhealthy containers that may be jobs because they have no port, or that may have a job among their processes.
    pub fn suspects(Case { plan, execution, .. }: &Case) -> States {
        if plan.schedule.start.observe > Nanos::ZERO {
            return States::new();
        }
        let (crashed, unhealthy) = (crashed(execution), unhealthy(execution));
        let mut states = ServiceState::all(execution);
        if let Some(template) = &plan.load.template {
            states.retain(|node, state| !template.is_main_driver(*node, state.is_service()));
        }
        states.retain(|node, state| match state.kind() {
            _ if state.is_permanent => false,
            ServiceKind::Server => {
                !crashed.contains(node) && unhealthy.contains(node) && state.processes() > 1
            }
            ServiceKind::Worker => crashed.contains(node) || unhealthy.contains(node),
            // A known job had already finished, so it can only have failed when an upgrade ran it again.
            ServiceKind::Job => false,
        });
        states
    }
}

pub(super) const EXCUSE: Excuse = Excuse {
    purpose: Purpose::Watch,
    suspects: |run| explained(run, &Watch::suspects(run).into_keys().collect(), false),
    control: Some(|_, context| Some(context.watch.as_ref()?.plan.clone())),
    explains: |run, watched| {
        let (late, crashed) = (ServiceState::all(&watched.execution), crashed(&run.execution));
        let mut jobs = Watch::suspects(run);
        jobs.retain(|node, early| {
            late.get(node).is_some_and(|late| has_finished(early, late, crashed.contains(node)))
        });
        let (jobs, mut plan) = (BTreeSet::from_iter(jobs.into_keys()), run.plan.clone());
        plan.schedule.start.observe = watched.plan.schedule.start.observe;
        plan.schedule.wait.restore();
        (!jobs.is_empty()).then(|| Explanation {
            only: Some((explained(run, &jobs, true), jobs)),
            repetition: Some(plan),
            ..Explanation::new("a job had not finished before the faults began")
        })
    },
};

/// The properties that these jobs violate, and those whose failures are consequences. With `alone`, a property is included only if
/// no other node violates it.
fn explained(run: &Case, jobs: &BTreeSet<NodeId>, alone: bool) -> Vec<Property> {
    let mut properties = Vec::new();
    for (property, nodes) in [
        (Property::NO_CRASH, crashed(&run.execution)),
        (Property::HEALTH, unhealthy(&run.execution)),
    ] {
        if !nodes.is_disjoint(jobs) && (!alone || nodes.is_subset(jobs)) {
            properties.push(property);
        }
    }
    let mut symptoms = BTreeSet::new();
    for failure in &run.failures {
        if failure.property().is_some_and(|property| properties.contains(&property)) {
            symptoms.insert(failure.id.symptom());
        } else if failure.follows.as_deref().is_some_and(|earlier| symptoms.contains(earlier)) {
            properties.extend(failure.property());
        }
    }
    properties
}

/// Whether the container, or one of its processes, has finished by itself between two states. Only the former explains a crash.
fn has_finished(early: &ServiceState, late: &ServiceState, has_crashed: bool) -> bool {
    let has_less = late.processes() < early.processes() || (early.polls && !late.polls);
    late.is_job || (has_less && !has_crashed)
}

fn crashed(execution: &Recorded) -> BTreeSet<NodeId> {
    let nodes = (1..).map(NodeId).zip(&execution.nodes);
    nodes.filter(|(_, record)| record.crashed.is_some()).map(|(node, _)| node).collect()
}

fn unhealthy(execution: &Recorded) -> BTreeSet<NodeId> {
    let Some((_, samples)) = Samples::of(execution, Stage::Services) else {
        return BTreeSet::new();
    };
    let nodes = samples.lost().into_iter().map(|sample| sample.node);
    nodes.filter(|node| !samples.unfinished.contains(node)).collect()
}

//! Distinguishes a slow job from a service that a fault has broken.
//!
//! Something that runs when the baseline is recorded may still be a job, such as `sleep 20; ./seed`. So before the first
//! run blames it, the project is watched without faults, once for each workload. A run that blames what exits by itself
//! there is repeated with that time before its baseline. Campaigns without such a failure never pay for the watch.

use super::Runs;
use crate::campaign::config::order::Turn;
use crate::record::CampaignEvent;
use crate::sync::lock;
use chaos::check::control::without_faults;
use chaos::check::{Property, check};
use chaos::facts::Recorded;
use chaos::finding::failures;
use chaos::notes::{ServiceKind, ServiceState};
use chaos::plan::Plan;
use chaos::probe::{Samples, Stage};
use chaos_checker::Budget;
use chaos_node::{Nanos, NodeId};
use chaos_property::Execution;
use std::collections::BTreeMap;

/// The containers of a project.
pub type States = BTreeMap<NodeId, ServiceState>;

impl Runs<'_> {
    /// Whether a run blames something that is a job, or is not yet known to be none.
    pub fn may_blame_job(&self, plan: &Plan, execution: &Recorded) -> bool {
        // A saved plan is repeated as it is.
        if self.campaign.options.seed.is_none() || plan.baseline.observe > Nanos::ZERO {
            return false;
        }
        let suspects = suspects(plan, execution);
        match lock(&self.watched).get(&plan.workload) {
            Some(watched) => suspects.iter().any(|(node, early)| {
                watched
                    .get(node)
                    .is_some_and(|late| has_finished(early, late, has_crashed(execution, *node)))
            }),
            None => !suspects.is_empty(),
        }
    }

    fn announce_watch(&self, plan: &Plan, execution: &Recorded, time: Nanos) {
        let checked = Plan { checks: vec![Property::NO_CRASH, Property::HEALTH], ..plan.clone() };
        let failures =
            failures(plan, execution, &check(&checked, execution, &Budget::default()), &|_| false);
        let names = plan.target.names();
        self.results().emit(&CampaignEvent::Watching {
            workload: plan.workload.clone(),
            seed: plan.id(),
            failure: failures
                .first()
                .map_or("a container has failed".to_owned(), |it| it.title.to_string()),
            containers: suspects(plan, execution).keys().map(|node| names.of(*node)).collect(),
            time,
        });
    }

    /// The run itself, or its repetition if it blames a job. None if the campaign has stopped.
    pub fn without_jobs(&self, mut plan: Plan, execution: Recorded) -> Option<(Plan, Recorded)> {
        let time = plan.target.server.as_ref().map_or(Nanos::ZERO, |server| server.patience);
        if self.may_blame_job(&plan, &execution)
            && !lock(&self.watched).contains_key(&plan.workload)
        {
            self.announce_watch(&plan, &execution, time);
            // Always the same plan, so that the result does not depend on which run ends first.
            let first = self
                .campaign
                .plan(Turn { workload: self.campaign.start.position(&plan.workload), number: 0 });
            let mut watch = Plan {
                clients: Vec::new(),
                checks: Vec::new(),
                duration: Nanos::from_millis(100),
                ..without_faults(&first)
            };
            watch.baseline.observe = time;
            let states = ServiceState::all(&self.execute(&watch)?);
            lock(&self.watched).insert(plan.workload.clone(), states);
        }
        if !self.may_blame_job(&plan, &execution) {
            return Some((plan, execution));
        }
        plan.baseline.observe = time;
        let execution = self.execute(&plan)?;
        Some((plan, execution))
    }
}

/// Whether the container, or a part of it, has finished between two states without faults. A part explains no crash.
fn has_finished(early: &ServiceState, late: &ServiceState, has_crashed: bool) -> bool {
    let has_less = late.processes() < early.processes() || (early.polls && !late.polls);
    late.is_job || (has_less && !has_crashed)
}

fn has_crashed(execution: &Execution, node: NodeId) -> bool {
    execution.nodes[usize::from(node.0) - 1].crashed.is_some()
}

/// The broken containers that may be jobs because they have no port, or that may have one among their processes.
fn suspects(plan: &Plan, execution: &Recorded) -> States {
    if !plan.target.has_containers() {
        return States::new();
    }
    let mut unhealthy = Vec::new();
    if let Some((_, samples)) = Samples::of(execution, Stage::Services) {
        unhealthy.extend(
            samples.lost().iter().map(|it| it.node).filter(|it| !samples.unfinished.contains(it)),
        );
    }
    let mut states = ServiceState::all(execution);
    states.retain(|node, state| match (state.kind(), has_crashed(execution, *node)) {
        _ if state.is_permanent => false,
        (ServiceKind::Server, has_crashed) => {
            !has_crashed && unhealthy.contains(node) && state.processes() > 1
        }
        (ServiceKind::Worker | ServiceKind::Job, has_crashed) => {
            has_crashed || unhealthy.contains(node)
        }
    });
    states
}

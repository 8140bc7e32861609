//! Distinguishes a slow job from a service that a fault has broken.
//!
//! Something that runs when the baseline is recorded may still be a job, such as `sleep 20; ./seed`. So a run that
//! would blame it is held back, and repeated with a long time without faults before the baseline. If it exits in that
//! time, the second run takes the place of the first.

use crate::sync::lock;
use chaos::check::UNHEALTHY;
use chaos::notes::ServiceState;
use chaos::plan::Plan;
use chaos::search;
use chaos::world::{Batch, World};
use chaos_node::{NodeId, Observation};
use chaos_property::Execution;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Like [`search::run`]. `announce` gets the plan of each repetition.
pub(super) fn execute(world: &dyn World, batch: &dyn Batch, announce: &(dyn Fn(&Plan) + Sync)) {
    let lasting = (!world.kind().is_deterministic()).then(Mutex::default);
    let first = First { world, batch, announce, held: Mutex::default(), lasting };
    search::run(world, &first);
}

struct First<'a> {
    world: &'a dyn World,
    batch: &'a dyn Batch,
    announce: &'a (dyn Fn(&Plan) + Sync),
    held: Mutex<Vec<Held>>,
    /// By workload, the nodes in which nothing exits without faults. It saves minutes of real time, but depends on the
    /// order in which runs end, so a deterministic world repeats every suspect run instead.
    lasting: Option<Mutex<BTreeSet<(String, NodeId)>>>,
}

struct Held {
    number: usize,
    plan: Plan,
    execution: Execution,
    suspects: BTreeMap<NodeId, ServiceState>,
}

impl Batch for First<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        let is_free = lock(&self.held).is_empty();
        is_free.then(|| self.batch.next())?
    }

    fn continues(&self) -> bool {
        let held = std::mem::take(&mut *lock(&self.held));
        if held.is_empty() {
            return self.batch.continues();
        }
        search::run(self.world, &Second { first: self, held, next: AtomicUsize::new(0) });
        true
    }

    fn is_cancelled(&self, number: usize) -> bool {
        self.batch.is_cancelled(number)
    }

    fn ended(&self, number: usize, plan: Plan, execution: Execution) {
        let mut suspects = suspects(&plan, &execution);
        if let Some(lasting) = &self.lasting {
            suspects.retain(|node, _| !lock(lasting).contains(&(plan.workload.clone(), *node)));
        }
        match suspects.is_empty() {
            true => self.batch.ended(number, plan, execution),
            false => lock(&self.held).push(Held { number, plan, execution, suspects }),
        }
    }
}

struct Second<'a> {
    first: &'a First<'a>,
    held: Vec<Held>,
    next: AtomicUsize,
}

impl Batch for Second<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        let index = self.next.fetch_add(1, Ordering::Relaxed);
        let mut plan = self.held.get(index)?.plan.clone();
        plan.baseline.observe = plan.target.server.as_ref()?.patience;
        (self.first.announce)(&plan);
        Some((index, plan))
    }

    fn is_cancelled(&self, index: usize) -> bool {
        self.first.is_cancelled(self.held[index].number)
    }

    fn ended(&self, index: usize, plan: Plan, execution: Execution) {
        let (held, later) = (&self.held[index], ServiceState::all(&execution));
        let has_exited = |(node, before): (&NodeId, &ServiceState)| {
            let Some(after) = later.get(node) else { return false };
            let has_less = after.processes() < before.processes() || (before.polls && !after.polls);
            after.is_job
                || (has_less && held.execution.nodes[usize::from(node.0) - 1].crashed.is_none())
        };
        if held.suspects.iter().any(has_exited) {
            return self.first.batch.ended(held.number, plan, execution);
        }
        if let Some(lasting) = &self.first.lasting {
            lock(lasting).extend(held.suspects.keys().map(|node| (plan.workload.clone(), *node)));
        }
        self.first.batch.ended(held.number, held.plan.clone(), held.execution.clone());
    }
}

/// The broken containers that may be jobs because they have no port, or that may have one among their processes.
fn suspects(plan: &Plan, execution: &Execution) -> BTreeMap<NodeId, ServiceState> {
    if !plan.target.has_containers() {
        return BTreeMap::new();
    }
    let is_unhealthy =
        |it: &Observation| matches!(it, Observation::Note { topic, .. } if topic == UNHEALTHY);
    let mut states = ServiceState::all(execution);
    states.retain(|node, state| {
        let has_crashed = execution.nodes[usize::from(node.0) - 1].crashed.is_some();
        let is_sick =
            execution.trace.iter().any(|it| it.node == *node && is_unhealthy(&it.observation));
        match state.ports.is_empty() {
            true => has_crashed || is_sick,
            false => is_sick && !has_crashed && state.processes() > 1,
        }
    });
    states
}

//! Samples the health of the cluster after the faults. The driver decides when, and how often.

use super::suite;
use crate::cluster::commands::Finished;
use crate::cluster::nodes::{self, Node, Service};
use crate::cluster::services::inspect::{self, service};
use crate::cluster::state::Cluster;
use chaos_check::check::{HEALTHY, UNHEALTHY};
use chaos_logs::election::STEADY;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::facts::probe::{Probe, Sample, Samples, Stage};
use chaos_plan::plan::{Plan, Property};
use chaos_run::driver::{Outlook, Pace, Reading};
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Sampler {
    /// Which nodes listened on a port before the faults. It is used for plain processes, which have no health checks.
    listeners: Vec<Sample>,
    has_sampled_services: bool,
    /// The nodes that take no part in the election, and how often the presumed leader had changed at the last sample.
    election: Option<(BTreeSet<NodeId>, u64)>,
    /// The last execution of the project's test suite.
    suite: Option<Finished>,
}

impl Sampler {
    /// Creates a sampler. It must be called before the faults, to see which nodes listen then.
    pub(super) fn new(cluster: &Cluster, plan: &Plan) -> Sampler {
        let has_ending = plan.load.template.as_ref().is_some_and(|template| template.has_ending());
        Sampler {
            listeners: if has_ending { listeners(cluster) } else { Vec::new() },
            ..Sampler::default()
        }
    }

    /// Samples the part of the cluster's health that `stage` names. `None` if there is none, such as no election.
    pub(super) async fn sample(
        &mut self,
        cluster: &mut Cluster,
        plan: &Plan,
        stage: Stage,
    ) -> Result<Option<Reading>, String> {
        let outlook = if cluster.has_crashed() { Outlook::Hopeless } else { Outlook::MayRecover };
        let samples = Samples::new(stage, Nanos::ZERO, Nanos::ZERO);
        let mut reading = Reading { samples, steady: Nanos::ZERO, outlook };
        let is_sampled = match stage {
            Stage::Election => self.election(cluster, plan, &mut reading)?,
            Stage::Suite => {
                self.suite = suite::sample(cluster, plan, &mut reading.samples).await?;
                self.suite.is_some()
            }
            _ if cluster.nodes.iter().all(|node| node.service.is_some()) => {
                self.services(cluster, &mut reading);
                true
            }
            _ => {
                (reading.samples.before, reading.samples.after) =
                    (self.listeners.clone(), listeners(cluster));
                !self.listeners.is_empty()
            }
        };
        Ok(is_sampled.then_some(reading))
    }

    /// Records the details of the last sample in the trace: the suite's results, or the health of each service.
    pub(super) fn note(&mut self, cluster: &mut Cluster, plan: &Plan, samples: &Samples) {
        if let Some(finished) = self.suite.take() {
            suite::note(cluster, plan, finished, samples);
        } else if samples.stage == Stage::Services && self.has_sampled_services {
            note_health(cluster, samples);
        }
    }

    fn services(&mut self, cluster: &mut Cluster, Reading { samples, steady, .. }: &mut Reading) {
        let (now, is_first) =
            (cluster.now(), !std::mem::replace(&mut self.has_sampled_services, true));
        if is_first {
            // A health check that passed during the faults does not show recovery, so wait for a new one.
            cluster.services.await_health(now);
        }
        cluster.services.sample_activity(&cluster.nodes, is_first, now);
        *steady = nodes::STEADY;
        for node in cluster.nodes.iter() {
            let required = service(node).required(|| inspect::ports(node));
            let mut peers = BTreeSet::new();
            if !required.peers.is_empty() {
                peers = inspect::names(inspect::peers(&cluster.context, &cluster.nodes, node));
            }
            samples.before.extend(required.samples(node.id));
            samples.after.extend(cluster.services.samples(node, &required, peers, now));
            if cluster.has_crashed() && node.crashed().is_none() {
                samples.unfinished.insert(node.id);
            }
        }
    }

    fn election(
        &mut self,
        cluster: &mut Cluster,
        plan: &Plan,
        reading: &mut Reading,
    ) -> Result<bool, String> {
        cluster.catch_up()?;
        let Some(election) = &cluster.nodes.election else { return Ok(false) };
        let observer = &election.observer;
        let (outsiders, presumptions) = self
            .election
            .get_or_insert_with(|| (outsiders(cluster, plan), observer.presumptions()));
        let is_contested =
            std::mem::replace(presumptions, observer.presumptions()) != *presumptions;
        let live = cluster.nodes.iter().filter(|node| {
            !outsiders.contains(&node.id) && !node.is_killed() && node.crashed().is_none()
        });
        let live = Vec::from_iter(live.map(|node| node.id));
        // While waiting for a late recovery, poll `status` less often. Not so if `one-leader` is checked, to which a
        // stale status would look like two leaders.
        if let Some(overdue) = cluster.overtime.overdue()
            && !plan.oracle.checks.contains(&Property::ONE_LEADER)
        {
            election.slow_down(Pace::Poll.pause(overdue.waited).min(STEADY).into());
        }
        let is_settled = !is_contested && observer.is_settled(&live, &plan.oracle.checks);
        let result = if is_settled { Ok(()) } else { Err(String::new()) };
        reading.samples.after.push(Sample::new(Probe::Election, NodeId(1), result));
        reading.samples.unfinished.clone_from(outsiders);
        // After a split brain the election must stay settled for longer, because it may recur and no client would notice.
        let may_recur = plan.target.is_election() && observer.has_overlapped();
        reading.steady = if may_recur { STEADY * 5 } else { STEADY };
        reading.outlook = match observer.wrong_rule() {
            Some(reason) => Outlook::Misdescribed(reason),
            // A leader that has crashed never reports that it steps down, so waiting longer than usual would not help.
            None if cluster.has_crashed() || observer.is_in_doubt(&live) => Outlook::UsualTimeOnly,
            None => Outlook::MayRecover,
        };
        Ok(true)
    }
}

fn listeners(cluster: &Cluster) -> Vec<Sample> {
    let result = |node: &Node| {
        if node.listens() { Ok(()) } else { Err("it listens on no port".to_owned()) }
    };
    cluster.nodes.iter().map(|node| Sample::new(Probe::Listens, node.id, result(node))).collect()
}

/// The nodes that take no part in the election, such as gateways: no node with their role has reported on it.
fn outsiders(cluster: &Cluster, plan: &Plan) -> BTreeSet<NodeId> {
    let role = |node| Some(&plan.target.server()?.role_of(node)?.name);
    let trace = cluster.context.recorder.trace().iter();
    let reports = trace.filter(|traced| matches!(traced.observation, Observation::Role { .. }));
    let voters: BTreeSet<_> = reports.map(|traced| role(traced.node)).collect();
    (1..=plan.nodes).map(NodeId).filter(|node| !voters.contains(&role(*node))).collect()
}

fn note_health(cluster: &mut Cluster, samples: &Samples) {
    let lost = samples.lost();
    for id in cluster.context.site.spec.node_ids() {
        let (topic, text) =
            match (lost.iter().find(|sample| sample.node == id), service(&cluster.nodes[id])) {
                (Some(_), _) if samples.unfinished.contains(&id) => continue,
                (Some(sample), _) => (UNHEALTHY, sample.reason()),
                (None, Service { is_done: true, .. }) => (HEALTHY, "it has finished"),
                (None, service) if service.lifecycle.check.is_some() => {
                    (HEALTHY, "its health check passed")
                }
                (None, service) if !service.baseline.ports.is_empty() => (HEALTHY, "it listens"),
                (None, _) => (HEALTHY, "it runs"),
            };
        cluster.note(id, Observation::Note { topic: topic.to_owned(), text: text.to_owned() });
    }
}

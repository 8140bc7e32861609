//! What worked before the faults must work after them.
//!
//! A [`Probe`] is something that can work at a node: an operation, a port, a process, a health check or a test. The
//! driver and the backend take [`Sample`]s of them, and record those as facts. [`lost`] is the only comparison.
//! They call it to know when to stop waiting, and the properties call it for the verdict.

#[cfg(test)]
mod tests;

pub use crate::sample::{Outcome, Probe, Sample};
pub use crate::stage::Stage;

use crate::facts::{Payload, Recorded, Stamp};
use crate::plan::Plan;
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

impl Outcome {
    /// That of an error response. With 500, 502 and 504 a server reports its own failure or that of its backend. Any other
    /// is a refusal, unless it is a declared `redirect`.
    pub fn of_error(plan: &Plan, reason: &str, status: Option<u16>) -> Outcome {
        if plan.is_redirect(status) || matches!(status, Some(500 | 502 | 504)) {
            return Outcome::Fails(reason.to_owned());
        }
        Outcome::Refused { reason: reason.to_owned(), status }
    }
}

/// The samples of `after` that show a loss, in their order.
pub fn lost<'a>(before: &[Sample], after: &'a [Sample]) -> Vec<&'a Sample> {
    let (then, now) = (Counts::of(before), Counts::of(after));
    let is_lost = |Sample { probe, node, outcome }: &&Sample| {
        let at_node = now.at(probe, *node) < then.at(probe, *node);
        // A failover changes which node accepts writes or has the leader's port, but not how many do.
        let in_cluster = at_node && now.total(probe) < then.total(probe);
        match probe {
            Probe::Responds
            | Probe::Succeeds(_)
            | Probe::Reliable(_)
            | Probe::Listens
            | Probe::ShowsWrites
            | Probe::Concurrent(_)
            | Probe::Port(_)
            | Probe::Traffic => in_cluster,
            // A script may have gone on to its next program.
            Probe::Process(_) => in_cluster && now.processes.get(node) < then.processes.get(node),
            // A pool may reconnect only at its next request.
            Probe::Connection(_) => false,
            // The boot has required these.
            Probe::Runs | Probe::HealthCheck | Probe::Election => true,
            // Many tests skip themselves if their service does not respond.
            Probe::Test(_) if *outcome == Outcome::Skipped => at_node,
            // Some runners name only the tests that fail.
            Probe::Test(name) => !then.failed_tests.contains(name.as_str()),
            // Tests explain its failure only if the others have run.
            Probe::Suite => now.failed_tests.is_empty() || now.passed_tests < then.passed_tests,
        }
    };
    after.iter().filter(|sample| !sample.works()).filter(is_lost).collect()
}

#[derive(Default)]
struct Counts<'a> {
    working: BTreeMap<&'a Probe, BTreeMap<NodeId, usize>>,
    processes: BTreeMap<NodeId, usize>,
    passed_tests: usize,
    failed_tests: BTreeSet<&'a str>,
}

impl<'a> Counts<'a> {
    fn of(samples: &'a [Sample]) -> Counts<'a> {
        let mut counts = Counts::default();
        for Sample { probe, node, outcome } in samples {
            if *outcome == Outcome::Works {
                *counts.working.entry(probe).or_default().entry(*node).or_default() += 1;
            }
            match (probe, outcome) {
                (Probe::Process(_), Outcome::Works) => {
                    *counts.processes.entry(*node).or_default() += 1;
                }
                (Probe::Test(_), Outcome::Works) => counts.passed_tests += 1,
                (Probe::Test(name), Outcome::Fails(_)) => _ = counts.failed_tests.insert(name),
                _ => {}
            }
        }
        counts
    }

    fn at(&self, probe: &Probe, node: NodeId) -> usize {
        self.working.get(probe).and_then(|nodes| nodes.get(&node)).copied().unwrap_or(0)
    }

    fn total(&self, probe: &Probe) -> usize {
        self.working.get(probe).map_or(0, |nodes| nodes.values().sum())
    }
}

/// What a stage has recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Samples {
    pub stage: Stage,
    /// When it began to sample after the faults, and since when `after` has held.
    pub began: Nanos,
    pub settled: Nanos,
    pub before: Vec<Sample>,
    pub after: Vec<Sample>,
    /// The nodes that did not get their time, because another one crashed or the stage does not concern them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unfinished: BTreeSet<NodeId>,
    /// How many writes it sent after the faults, up to the last that succeeded. The history may lack them.
    #[serde(default, skip_serializing_if = "crate::plan::stored::is_default")]
    pub writes: u32,
    /// The operations that succeeded before the faults, and afterwards only got a refusal that the workload declares.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub only_refused: BTreeSet<String>,
}

impl Samples {
    /// A record without samples.
    pub fn new(stage: Stage, began: Nanos, settled: Nanos) -> Samples {
        let (before, after, unfinished, only_refused) = Default::default();
        Samples { stage, began, settled, before, after, unfinished, writes: 0, only_refused }
    }

    pub fn all(execution: &Recorded) -> impl Iterator<Item = (&Stamp, Samples)> {
        execution.facts.entries.iter().filter_map(|(stamp, payload)| match payload {
            Payload::Samples(samples) => Some((stamp, samples.clone())),
            _ => None,
        })
    }

    /// The last record of a stage.
    pub fn of(execution: &Recorded, stage: Stage) -> Option<(&Stamp, Samples)> {
        Samples::all(execution).filter(|(_, samples)| samples.stage == stage).last()
    }

    pub fn lost(&self) -> Vec<&Sample> {
        lost(&self.before, &self.after)
    }

    /// The workers that have not reconnected, each with the service to which it had a connection.
    pub fn disconnected(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.after.iter().filter_map(|sample| match &sample.probe {
            Probe::Connection(service) if !sample.works() => Some((sample.node, service.as_str())),
            _ => None,
        })
    }

    /// For tests: a run whose faults ended at 1 s, and that recorded these samples at 4 s.
    pub fn execution(
        stage: Stage,
        before: Vec<Sample>,
        after: Vec<Sample>,
        unfinished: &[NodeId],
    ) -> Recorded {
        let (began, time) = (Nanos::from_secs(1), Nanos::from_secs(4));
        let unfinished = unfinished.iter().copied().collect();
        let samples = Samples { before, after, unfinished, ..Samples::new(stage, began, time) };
        let mut execution = Recorded::default();
        execution.phases.healed = Some(began);
        execution.record(time, NodeId(1), samples);
        execution
    }
}

//! What worked before the faults must work after them.
//!
//! A [`Probe`] is something that can work at a node: an operation, a port, a process, a health check or a test. The
//! driver and the backend take [`Sample`]s of them, and record those as facts. [`lost`] is the only comparison.
//! They call it to know when to stop waiting, and the properties call it for the verdict.

#[cfg(test)]
mod tests;

use crate::facts::{Payload, Recorded, Stamp};
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The loss of an earlier one explains that of later ones.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Probe {
    /// The node responds to a read, if only with an error.
    Responds,
    /// The operation of this name succeeds, perhaps after redirects.
    Succeeds(String),
    /// Its reads return new writes.
    ShowsWrites,
    /// This number of concurrent reads all succeed.
    Concurrent(u8),
    /// The container runs without a restart loop, or is a finished job.
    Runs,
    Port(u16),
    /// There is a sample for each process of this program.
    Process(String),
    /// A worker keeps sending.
    Traffic,
    HealthCheck,
    Test(String),
    /// The command of the suite as a whole.
    Suite,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub probe: Probe,
    pub node: NodeId,
    pub outcome: Outcome,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Works,
    Fails(String),
    /// The node responded that it does not accept the request, with this status if it speaks HTTP.
    Refused {
        reason: String,
        status: Option<u16>,
    },
    Skipped,
}

impl Outcome {
    /// With the other statuses, a server reports its own failure or that of its backend.
    pub fn may_be_refusal(status: Option<u16>) -> bool {
        !matches!(status, Some(500 | 502 | 504))
    }
}

impl Sample {
    pub fn new(probe: Probe, node: NodeId, result: Result<(), String>) -> Sample {
        Sample { probe, node, outcome: result.map_or_else(Outcome::Fails, |()| Outcome::Works) }
    }

    pub fn works(&self) -> bool {
        self.outcome == Outcome::Works
    }

    /// Why it does not work. It may be empty.
    pub fn reason(&self) -> &str {
        match &self.outcome {
            Outcome::Works => "",
            Outcome::Fails(reason) | Outcome::Refused { reason, .. } => reason,
            Outcome::Skipped => "it skips itself",
        }
    }

    /// The name of its test.
    pub fn test(&self) -> Option<&str> {
        if let Probe::Test(name) = &self.probe { Some(name) } else { None }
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
            | Probe::ShowsWrites
            | Probe::Concurrent(_)
            | Probe::Port(_)
            | Probe::Traffic => in_cluster,
            // A script may have gone on to its next program.
            Probe::Process(_) => in_cluster && now.processes.get(node) < then.processes.get(node),
            // The boot has required these.
            Probe::Runs | Probe::HealthCheck => true,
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

/// What a run waits for after the faults, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// The final reads, and those of the drill. Its only sample is the last request of the run, if that was refused.
    Reads,
    /// The final reads again, until they show all writes.
    Convergence,
    Operations,
    /// The submissions or messages that are not done.
    Drain,
    Services,
    Election,
    Suite,
}

impl Stage {
    pub fn awaited(self) -> &'static str {
        match self {
            Stage::Reads => "the final reads",
            Stage::Convergence => "all nodes to have the last writes",
            Stage::Operations => "operations to succeed again",
            Stage::Drain => "accepted work to be done",
            Stage::Services => "services to be healthy",
            Stage::Election => "the election to end",
            Stage::Suite => "the suite to pass",
        }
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
}

impl Samples {
    pub fn all(execution: &Recorded) -> impl Iterator<Item = (&Stamp, Samples)> {
        execution.facts.entries.iter().filter_map(|(stamp, payload)| match payload {
            Payload::Samples(samples) => Some((stamp, samples.clone())),
            _ => None,
        })
    }

    pub fn of(execution: &Recorded, stage: Stage) -> Option<(&Stamp, Samples)> {
        Samples::all(execution).find(|(_, samples)| samples.stage == stage)
    }

    pub fn lost(&self) -> Vec<&Sample> {
        lost(&self.before, &self.after)
    }

    /// For tests: a run whose faults ended at 1 s, and that recorded these samples at 4 s.
    pub fn execution(
        stage: Stage,
        before: Vec<Sample>,
        after: Vec<Sample>,
        unfinished: &[NodeId],
    ) -> Recorded {
        let (began, time) = (Nanos::from_secs(1), Nanos::from_secs(4));
        let samples = Samples {
            stage,
            began,
            settled: time,
            before,
            after,
            unfinished: unfinished.iter().copied().collect(),
        };
        let mut execution = Recorded::default();
        execution.phases.healed = Some(began);
        execution.record(time, NodeId(1), samples);
        execution
    }
}

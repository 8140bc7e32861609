//! What a run and its trials have cost, which the search charges.

use super::lab::Purpose;
use crate::facts::Recorded;
use crate::faults::NodeSpec;
use crate::finding::Id;
use crate::plan::Silence;
use serde::{Deserialize, Serialize};

/// Trials that ask about the system rather than about one run. A campaign executes each once, and repeats it only within
/// a share of its cost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Probe {
    Throughput,
    Terminal,
    /// A run has waited for its whole time, and had this failure.
    Wait(Id),
    /// Trials have shown that a failure with these suspects is this accepted finding.
    Acceptance {
        suspected: Id,
        finding: Id,
    },
    Drill {
        victims: Vec<NodeSpec>,
        silence: Option<Silence>,
        /// The victims of the drill that would end a repetition of the run.
        repetition: Option<Vec<NodeSpec>>,
    },
}

/// Only exact runs have a [cost](crate::facts::work::Work::cost).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Spent {
    /// Of the run, and of the trials that are no probes.
    pub cost: u64,
    pub probe_cost: u64,
    /// Those that have concluded.
    pub probes: Vec<Probe>,
    /// Whether the run is unknown only because it stopped waiting at a known finding.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_repetition: bool,
}

impl Spent {
    pub(super) fn add(&mut self, purpose: Purpose, execution: &Recorded) {
        let cost = execution.facts.work.unwrap_or_default().cost();
        match purpose {
            Purpose::ValueSize => self.probe_cost += cost,
            _ => self.cost += cost,
        }
    }

    /// Books the cost since an `earlier` one as that of this probe.
    pub(super) fn conclude(&mut self, probe: Probe, earlier: u64) {
        self.probe_cost += self.cost - earlier;
        self.cost = earlier;
        self.probes.push(probe);
    }
}

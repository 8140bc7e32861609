//! The cost of a run and its trials, which the search charges against its budget.

use super::lab::Purpose;
use crate::facts::Recorded;
use crate::faults::NodeSpec;
use crate::finding::Id;
use crate::plan::Silence;
use serde::{Deserialize, Serialize};

/// Trials that answer a question about the system rather than about one run. A campaign executes each probe once, and repeats it
/// only while probes stay below a fixed share of the campaign's cost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Probe {
    Throughput,
    Terminal,
    /// A run waited for the maximum time without recovering, and had the failure with this id.
    Wait(Id),
    /// Trials have shown that a failure with the id `suspected` is the accepted `finding`.
    Acceptance {
        suspected: Id,
        finding: Id,
    },
    Drill {
        victims: Vec<NodeSpec>,
        silence: Option<Silence>,
        /// The nodes that would stay dead at the end of a repetition of the run.
        repetition: Option<Vec<NodeSpec>>,
    },
}

/// The [cost](crate::facts::work::Work::cost) of a run and its trials. It is zero except in deterministic mode.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Spent {
    /// The cost of the run and its re-executions, except for system-wide tests, which count as `probe_cost`.
    pub cost: u64,
    pub probe_cost: u64,
    /// The system-wide tests that this run has completed, which later runs may skip.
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

    /// Records a finished system-wide test, and moves the cost added since `cost` was `earlier` to `probe_cost`.
    pub(super) fn conclude(&mut self, probe: Probe, earlier: u64) {
        self.probe_cost += self.cost - earlier;
        self.cost = earlier;
        self.probes.push(probe);
    }
}

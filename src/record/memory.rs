//! What a campaign with `--state` knows of earlier nights. `campaign.json` keeps it, so that shards and `--resume` know the same.

use chaos::finding::Id;
use chaos::search;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Memory {
    /// When the campaign began, in RFC 3339. It identifies the night, so that a resumed campaign replaces its own entry.
    pub began: String,
    /// The number that this night gets, unless another job ends first.
    pub night: u64,
    pub workloads: BTreeMap<String, Remembered>,
}

/// What is known of one workload.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Remembered {
    /// The workload's file, relative to its git repository if it has one.
    pub file: Option<PathBuf>,
    /// The number of earlier nights that ran it.
    pub nights: u64,
    pub search: search::Memory,
    /// The measurements of the latest nights.
    pub speeds: Vec<Speed>,
    pub findings: Vec<KnownFinding>,
}

/// The measurements of a night's reference run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Speed {
    /// A hash of the run's operations and faults. Only runs with the same hash are compared.
    pub plan: String,
    /// The median duration of an operation that met no fault.
    pub latency: Option<Nanos>,
    /// The median time to recover, by its cause, such as `kill of db`.
    pub recoveries: BTreeMap<String, Nanos>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFinding {
    /// The id of the finding, and then those of its variants.
    pub ids: Vec<Id>,
    pub title: String,
    pub is_fixed: bool,
    /// The night since which it is open or fixed.
    pub since: u64,
    /// The id of the regression that repeats it. None if its plan no longer fits the workload.
    pub seed: Option<u64>,
    /// Whether its investigation was cut short, so that its id may name faults that it does not need.
    pub is_provisional: bool,
}

impl KnownFinding {
    /// Its id that covers a failure with the id `suspected`.
    pub fn covering(&self, suspected: &Id) -> Option<&Id> {
        self.ids.iter().find(|id| id.covers(suspected))
    }

    /// Whether a finding with this id is the same. One that needs fewer faults is worse, and so is new.
    pub fn is(&self, found: &Id) -> bool {
        self.ids.iter().any(|id| {
            id.covers(found)
                || ((found.may_be(id) || id.may_be(found)) && id.needs_no_more_than(found))
                || (self.is_provisional && found.covers(id))
        })
    }
}

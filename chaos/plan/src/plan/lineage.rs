//! The origin of a plan that the search generated, instead of sampling it from a seed.

use super::Plan;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lineage {
    /// The run's id in its campaign: the seed that would have run if the search had not proposed this plan.
    pub id: u64,
    /// The name of the search strategy that proposed the plan.
    pub strategy: String,
    /// The id of the parent run, whose beginning this plan repeats.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<u64>,
}

impl Lineage {
    /// The generator of the plan, such as `child of 7`.
    pub fn origin(&self) -> String {
        let parent = self.parent.map_or_default(|parent| format!(" of {parent}"));
        format!("{}{parent}", self.strategy)
    }
}

impl fmt::Display for Lineage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "run {}", self.id)
    }
}

impl Plan {
    /// `seed 7`, or `run 9` if the search has changed the plan of that seed.
    pub fn name(&self) -> String {
        self.id.lineage.as_ref().map_or(format!("seed {}", self.id.seed), Lineage::to_string)
    }

    /// The id of the plan's run in a campaign. The seed is not unique: a plan derived from another keeps its seed.
    pub fn run_id(&self) -> u64 {
        self.id.lineage.as_ref().map_or(self.id.seed, |lineage| lineage.id)
    }
}

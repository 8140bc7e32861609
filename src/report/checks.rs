//! What a campaign has checked, for all reports.

use super::words;
use crate::record::{CampaignEnd, Status};
use chaos::check::PropertyExt;
use chaos::plan::Property;
use std::collections::BTreeMap;

/// A property in all runs of a campaign.
#[derive(Clone, Copy, Default)]
pub(super) struct Checked {
    /// In the unit of the property.
    pub(super) amount: u64,
    /// The runs in which it checked something, and held.
    pub(super) held: u64,
    pub(super) violated: u64,
    pub(super) unknown: u64,
    /// The runs in which it had nothing to check.
    pub(super) vacuous: u64,
    /// The runs of its workloads whose plans did not have it.
    pub(super) skipped: u64,
}

impl Checked {
    pub(super) fn status(self) -> Status {
        match self {
            Checked { violated: 1.., .. } => Status::Invalid,
            Checked { unknown: 1.., .. } | Checked { held: 0, .. } => Status::Unknown,
            _ => Status::Valid,
        }
    }

    /// How much was checked, such as `1,200 operations`. If no run has counted that, the number of runs.
    pub(super) fn amount(self, property: Property) -> String {
        match (self.amount, self.held + self.violated) {
            (0, 0) => "no evidence".to_owned(),
            (0, runs) => words::count(runs, "run"),
            // Each run repeats the same tests, so their sum is not the size of the suite.
            (amount, runs) if property == Property::SUITE => {
                format!("{} in {}", words::count(amount, "test result"), words::count(runs, "run"))
            }
            (amount, _) => words::count(amount, property.unit()),
        }
    }
}

pub(super) fn checks(end: &CampaignEnd) -> BTreeMap<Property, Checked> {
    let mut all: BTreeMap<Property, Checked> = BTreeMap::new();
    for part in end.start.workloads.iter().filter_map(|own| end.runs.part(&own.name)) {
        for (property, verdicts) in &part.properties {
            let (sum, violated) = (all.entry(*property).or_default(), part.violated(*property));
            sum.amount += verdicts.checked;
            sum.violated += violated;
            sum.vacuous += verdicts.vacuous;
            sum.skipped += part.tally.runs().saturating_sub(verdicts.runs);
            sum.unknown += verdicts.unknown.runs;
            sum.held += verdicts.runs - violated - verdicts.unknown.runs - verdicts.vacuous;
        }
    }
    all
}

/// What the property demands in this campaign.
pub(super) fn meaning(end: &CampaignEnd, property: Property) -> String {
    let parts = end.start.workloads.iter().filter_map(|workload| end.runs.part(&workload.name));
    let promises = parts.filter_map(|part| Some(part.weaker_promise?.promise));
    match promises.filter(|promise| promise.weakens(property)).max() {
        Some(weakest) => weakest.promise(),
        None => words::vocabulary(end).apply(property.about()),
    }
}

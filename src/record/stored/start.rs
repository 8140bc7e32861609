//! The field `start` of `campaign.json`.

use crate::record::memory::Memory;
use crate::record::start::{
    CampaignKind, CampaignStart, Marks, SavedFailure, SavedFinding, Tried, VerificationStart,
    WorkloadStart,
};
use chaos::diagnostic::Diagnostic;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// A [`CampaignStart`] with the fields of all kinds of campaign side by side.
#[derive(Default, Serialize, Deserialize)]
pub struct StoredStart {
    workload: String,
    workloads: Vec<WorkloadStart>,
    runs: Option<u64>,
    jobs: usize,
    seed: u64,
    world: String,
    /// Earlier releases stored sentences here instead of `diagnostics`. The list is written empty, because an older
    /// chaos in the container image of a pod requires the key.
    warnings: Vec<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    diagnostics: BTreeSet<Diagnostic>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    deny_warnings: bool,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    versions: BTreeSet<String>,
    out: PathBuf,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    marks: BTreeMap<String, Marks>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    regressions: Vec<Tried>,
    #[serde(skip_serializing_if = "Option::is_none")]
    repeats: Option<Box<SavedFailure>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verifies: Option<SavedFinding>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    changes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    recipe: Option<serde_json::Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    inherited_recipe: Option<serde_json::Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verify_command: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    memory: Option<Memory>,
}

impl From<StoredStart> for CampaignStart {
    fn from(stored: StoredStart) -> CampaignStart {
        let kind = match (stored.verifies, stored.repeats) {
            (Some(finding), failure) => CampaignKind::Verification(Box::new(VerificationStart {
                finding,
                failure,
                changes: stored.changes,
                trials: 0,
                recipe: stored.inherited_recipe,
                command: stored.verify_command,
            })),
            (None, Some(failure)) => CampaignKind::Replay { failure: Some(failure) },
            // The replay of a valid run is stored like a search that `chaos merge` wrote. Neither can be resumed.
            (None, None) => {
                CampaignKind::Search { regressions: stored.regressions, recipe: stored.recipe }
            }
        };
        CampaignStart {
            workload: stored.workload,
            workloads: stored.workloads,
            runs: stored.runs,
            jobs: stored.jobs,
            seed: stored.seed,
            world: stored.world,
            diagnostics: super::or_sentences(stored.diagnostics, stored.warnings),
            deny_warnings: stored.deny_warnings,
            versions: stored.versions,
            out: stored.out,
            marks: stored.marks,
            kind,
            memory: stored.memory,
        }
    }
}

impl From<CampaignStart> for StoredStart {
    fn from(start: CampaignStart) -> StoredStart {
        let common = StoredStart {
            workload: start.workload,
            workloads: start.workloads,
            runs: start.runs,
            jobs: start.jobs,
            seed: start.seed,
            world: start.world,
            diagnostics: start.diagnostics,
            deny_warnings: start.deny_warnings,
            versions: start.versions,
            out: start.out,
            marks: start.marks,
            memory: start.memory,
            ..StoredStart::default()
        };
        match start.kind {
            CampaignKind::Search { regressions, recipe } => {
                StoredStart { regressions, recipe, ..common }
            }
            CampaignKind::Replay { failure } => StoredStart { repeats: failure, ..common },
            CampaignKind::Verification(verification) => StoredStart {
                repeats: verification.failure,
                verifies: Some(verification.finding),
                changes: verification.changes,
                inherited_recipe: verification.recipe,
                verify_command: verification.command,
                ..common
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::record::{CampaignKind, CampaignStart};
    use serde_json::{Value, json};

    fn stored(fields: &Value) -> Value {
        let mut start = json!({
            "workload": "w", "workloads": [], "runs": 1, "jobs": 1, "seed": 7, "world": "simulation",
            "warnings": [], "out": "reports",
        });
        start.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        start
    }

    #[test]
    fn each_kind_of_campaign_keeps_its_stored_fields() {
        let kind = |fields: Value| {
            let start: CampaignStart = serde_json::from_value(stored(&fields)).unwrap();
            assert_eq!(serde_json::to_value(&start).unwrap(), stored(&fields));
            start.kind
        };
        let failure =
            json!({ "folder": "f", "kind": "no-crash: panic", "world": "exact", "rules": 1 });
        let verification = json!({
            "repeats": failure, "verifies": { "id": "no-crash", "title": "t" }, "changes": ["c"],
            "inherited_recipe": {}, "verify_command": "chaos replay f --verify",
        });
        assert!(matches!(kind(json!({ "recipe": {} })), CampaignKind::Search { .. }));
        assert!(matches!(kind(json!({ "repeats": failure })), CampaignKind::Replay { .. }));
        assert!(matches!(kind(verification), CampaignKind::Verification(_)));
    }
}

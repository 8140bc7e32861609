//! The description of a campaign that is stored with it, from which its workloads are loaded.

use super::options::CampaignOptions;
use super::workloads;
use super::workloads::WorkloadText;
use crate::campaign::failure::{Blame, Failure};
use crate::platform;
use crate::record::Regression;
use crate::record::{CampaignKind, CampaignStart, Tried};
use anyhow::{Context, anyhow};
use chaos::plan::server::ComposePlan;
use chaos::plan::{Oracle, Property};
use chaos::targets::Targets;
use chaos::workload::stored::with_linearizable_locks;
use chaos::workload::{Sampling, Workload};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// What `campaign.json` keeps of a campaign: its options, with a seed, and its workloads.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedOptions {
    #[serde(rename = "args")]
    pub options: CampaignOptions,
    pub workloads: Vec<WorkloadText>,
    #[serde(default = "Sampling::first", skip_serializing_if = "Sampling::is_first")]
    pub sampling: Sampling,
    /// Whether runs may wait beyond the `recovery` time, to tell slow from dead. False in campaigns of older releases.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overtime: bool,
    /// The directory in which the user's commands were started, if the workloads have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
}

impl SavedOptions {
    /// Reads the options of a campaign from its `campaign.json`.
    pub fn of(start: &CampaignStart, folder: &Path) -> Result<SavedOptions, Failure> {
        let CampaignKind::Search { recipe: Some(recipe), .. } = &start.kind else {
            return Err(anyhow!("{}: not a campaign of `chaos run`", folder.display())).usage();
        };
        SavedOptions::read(recipe, folder)
    }

    pub fn read(recipe: &serde_json::Value, folder: &Path) -> Result<SavedOptions, Failure> {
        let saved = serde_json::from_value(recipe.clone());
        saved.with_context(|| format!("{}: recipe", folder.display())).usage()
    }

    pub fn search(&self, regressions: &[Tried]) -> Result<CampaignKind, Failure> {
        let recipe = Some(serde_json::to_value(self).usage()?);
        Ok(CampaignKind::Search { regressions: regressions.to_vec(), recipe })
    }

    pub fn files(&self) -> Vec<PathBuf> {
        self.workloads.iter().map(|workload| workload.file.clone()).collect()
    }

    pub fn load(&self, targets: &Targets) -> Result<Vec<Workload>, Failure> {
        let CampaignOptions { mutant, node_args, .. } = &self.options;
        let load = |own: &WorkloadText| own.load(mutant.as_deref(), node_args, targets);
        let mut loaded = self.workloads.iter().map(load).collect::<Result<Vec<_>, _>>()?;
        for workload in &mut loaded {
            workload.sampling = self.sampling;
            if !self.overtime {
                workload.overtime = None;
            }
        }
        workloads::check_names(&self.workloads, &loaded)?;
        Ok(loaded)
    }

    /// Stores each workload's Compose project, so that a Slurm or Kubernetes job can load it without the Compose files.
    pub fn keep_projects(&mut self, loaded: &[Workload], targets: &Targets) -> Result<(), Failure> {
        for (text, workload) in self.workloads.iter_mut().zip(loaded) {
            let compose = workload.target.server().and_then(|server| server.compose.clone());
            if let (Some(compose), None) = (compose, &text.project) {
                // The base path is empty, because loading made the Compose paths relative to the working directory.
                let project = targets.project("", ComposePlan { published: Vec::new(), ..compose });
                text.project = Some(project.map_err(|error| anyhow!(error.message)).usage()?);
            }
        }
        Ok(())
    }

    /// Gets the workloads' container images, and stores their digest, so that resumed runs and shards use the same.
    pub fn pin(&mut self, loaded: &mut [Workload]) -> Result<(), Failure> {
        for (text, workload) in self.workloads.iter_mut().zip(loaded) {
            platform::complete(workload, &self.options.world, &self.options.out)?;
            text.pinned = workload.target.server().and_then(|server| server.pinned.clone());
        }
        Ok(())
    }
}

/// The value of `random` if `campaign.json` lacks it. Earlier releases had no search, so all their runs were random.
pub(super) fn was_random() -> bool {
    true
}

/// Earlier releases checked locks for linearizability, so a failure that they saved needs that check.
pub(super) fn keep_lock_check(saved: &Regression, oracle: &mut Oracle) {
    if saved.kind.property() == Some(Property::LINEARIZABLE)
        && oracle.lease.is_none()
        && !oracle.checks.contains(&Property::LINEARIZABLE)
    {
        oracle.checks = with_linearizable_locks(std::mem::take(&mut oracle.checks));
    }
}

#[cfg(test)]
mod tests {
    use super::{CampaignOptions, SavedOptions};

    /// As `campaign.json` has held it since version 0.1.0.
    const SAVED: &str = r#"{
        "args": {
            "workloads": ["w.yaml"], "runs": 4, "budget": null, "run_timeout": null,
            "until_fail": false, "shard": "1/2", "resume": null, "jobs": null, "seed": 3,
            "sequential": false, "verbose": false, "fail_fast": false, "keep": false,
            "keep_regressions": false, "no_regressions": false, "no_shrink": true,
            "out": "reports", "mutant": "no-dedupe",
            "report": { "junit": null, "format": "Text" },
            "world": { "sim": true, "isolation": "Auto", "data_dir": null },
            "node_args": []
        },
        "workloads": [{ "file": "w.yaml", "text": "target: raft" }]
    }"#;

    #[test]
    fn campaigns_of_earlier_versions_can_be_resumed() {
        let saved: SavedOptions = serde_json::from_str(SAVED).unwrap();
        let CampaignOptions { runs, shard, seed, world, .. } = &saved.options;
        assert_eq!((*runs, *seed, world.sim), ("4".parse().ok(), Some(3), true));
        assert_eq!(shard.map(|shard| shard.to_string()).as_deref(), Some("1/2"));
        let again: serde_json::Value = serde_json::to_value(&saved).unwrap();
        assert_eq!(again, serde_json::from_str::<serde_json::Value>(SAVED).unwrap());
    }
}

//! The description of a campaign that is stored with it, from which its workloads are loaded.

use super::options::CampaignOptions;
use super::workloads;
use super::workloads::WorkloadText;
use crate::campaign::failure::{Blame, Failure};
use crate::platform;
use crate::record::CampaignStart;
use anyhow::{Context, anyhow};
use chaos::plan::server::ComposePlan;
use chaos::targets::Targets;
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
    /// Whether its plans may have overtime. The campaigns of older releases keep their deadlines.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overtime: bool,
    /// The directory in which the user's commands were started, if the workloads have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
}

impl SavedOptions {
    /// Reads the options of a campaign from its `campaign.json`.
    pub fn of(start: &CampaignStart, folder: &Path) -> Result<SavedOptions, Failure> {
        let folder = folder.display();
        let saved = start.recipe.clone();
        let saved = saved.ok_or_else(|| anyhow!("{folder}: not a campaign of `chaos run`"));
        serde_json::from_value(saved.usage()?).with_context(|| format!("{folder}: recipe")).usage()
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

    /// Remembers the Compose projects of the loaded workloads, so that they load without their files.
    pub fn keep_projects(&mut self, loaded: &[Workload], targets: &Targets) -> Result<(), Failure> {
        for (text, workload) in self.workloads.iter_mut().zip(loaded) {
            let compose = workload.target.server.as_ref().and_then(|server| server.compose.clone());
            if let (Some(compose), None) = (compose, &text.project) {
                // Its paths start at the working directory by now.
                let project = targets.project("", ComposePlan { published: Vec::new(), ..compose });
                text.project = Some(project.map_err(|error| anyhow!(error.message)).usage()?);
            }
        }
        Ok(())
    }

    /// Gets the images of the loaded workloads, and remembers them.
    pub fn pin(&mut self, loaded: &mut [Workload]) -> Result<(), Failure> {
        for (text, workload) in self.workloads.iter_mut().zip(loaded) {
            platform::complete(workload, &self.options.world, &self.options.out)?;
            text.pinned = workload.target.server.as_ref().and_then(|server| server.pinned.clone());
        }
        Ok(())
    }
}

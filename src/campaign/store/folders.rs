//! The folder of a campaign, and in it the folders of its runs.

use crate::campaign::config::spec::Spec;
use crate::campaign::config::workloads::file_name;
use crate::campaign::failure::{Blame, Failure};
use crate::record::RunRecord;
use anyhow::Context;
use chaos::plan::Plan;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

/// Creates a new folder for results in `out`.
pub fn create(out: &Path, name: &str) -> Result<PathBuf, Failure> {
    let now = jiff::ZonedDateTime::now().strftime("%Y%m%d-%H%M%S").to_string();
    let name = file_name(name);
    let place = || format!("--out {}", out.display());
    fs::create_dir_all(out).with_context(place).usage()?;
    let mut attempt = 1;
    loop {
        let folder = match attempt {
            1 => out.join(format!("{name}-{now}")),
            _ => out.join(format!("{name}-{now}-{attempt}")),
        };
        match fs::create_dir(&folder) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => attempt += 1,
            created => return created.map(|()| folder).with_context(place).usage(),
        }
    }
}

/// Whether a relative path stays inside its base folder. Paths come from stored files, which may have been manipulated.
pub fn inside(path: &Path) -> bool {
    path.components().all(|part| matches!(part, Component::Normal(_)))
}

/// The maximum number of valid runs that are saved because a node logged an error. Some servers do so in every run.
const WITH_LOGGED_ERRORS: usize = 100;

/// Decides which runs are saved, and where.
pub struct RunFolders {
    /// Whether valid runs are saved too.
    keep: bool,
    /// Whether the campaign has several workloads. They share their seeds, so each gets a subfolder.
    several: bool,
    /// How often each folder name was chosen. A replay repeats one seed, so its later runs get a suffix.
    chosen: BTreeMap<PathBuf, u64>,
    /// The number of valid runs that were saved only because of an error in their logs.
    logged_errors: usize,
}

impl RunFolders {
    pub fn new(spec: &Spec) -> RunFolders {
        let (keep, several) = (spec.options.keep, spec.start.workloads.len() > 1);
        RunFolders { keep, several, chosen: BTreeMap::new(), logged_errors: 0 }
    }

    /// The run's folder, relative to the campaign's, if it is to be saved.
    pub fn choose(&mut self, plan: &Plan, has_failed: bool, logged_error: bool) -> Option<PathBuf> {
        if !has_failed && !self.keep {
            if !logged_error || self.logged_errors == WITH_LOGGED_ERRORS {
                return None;
            }
            self.logged_errors += 1;
        }
        let mut folder = PathBuf::from("runs");
        if self.several {
            folder.push(file_name(&plan.id.workload));
        }
        let times = self.chosen.entry(folder.join(plan.run_id().to_string())).or_default();
        *times += 1;
        Some(match *times {
            1 => folder.join(plan.run_id().to_string()),
            times => folder.join(format!("{}-{times}", plan.run_id())),
        })
    }
}

/// The file for a plan that cannot be sampled again from a seed, if the plan's run has no folder.
pub fn plan_file(workload: &str, id: u64) -> PathBuf {
    Path::new("plans").join(format!("{}-{id}.json", file_name(workload)))
}

/// The [`plan_file`] of a run without a folder, if the campaign has that file.
pub fn stored_plan(run: &RunRecord, campaign: &Path) -> Option<PathBuf> {
    let file = plan_file(&run.workload, run.seed);
    (run.folder.is_none() && campaign.join(&file).is_file()).then_some(file)
}

#[cfg(test)]
mod tests {
    use super::file_name;

    #[test]
    fn a_name_cannot_leave_the_folder() {
        assert_eq!(file_name("../../etc"), "-.-..-etc");
        assert_eq!(file_name("raft kv.1"), "raft-kv.1");
    }
}

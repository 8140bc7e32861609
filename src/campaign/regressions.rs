//! Failing seeds that are saved next to their workloads, so that later campaigns start with them.

use super::SavedOptions;
use super::failure::{Blame, Failure};
use super::options::CampaignOptions;
use crate::output::print_error;
use crate::record::{CampaignEvent, Regression, Sink, Tried};
use crate::report::{REGRESSIONS, read_regressions, write_regressions};
use chaos::workload::{Workload, draw};
use chaos::world::WorldKind;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The saved failures that a campaign can repeat: those of its workloads, world and mutant.
pub(super) fn known(saved: &SavedOptions, workloads: &[Workload]) -> Result<Vec<Tried>, Failure> {
    let (world, mutant) = (saved.options.world.kind(), saved.options.mutant.as_deref());
    let (mut files, mut known) = (BTreeMap::new(), Vec::new());
    for (own, workload) in saved.workloads.iter().zip(workloads) {
        let path = beside(&own.file);
        if !files.contains_key(&path) {
            files.insert(path.clone(), read_regressions(&path).usage()?);
        }
        let own = |regression: &&Regression| {
            regression.workload == workload.name
                && regression.world == world
                && regression.mutant.as_deref() == mutant
        };
        let tried = |regression: &Regression| Tried {
            changed: draw::saved_plan(workload, regression.seed, &regression.plan).is_none(),
            regression: regression.clone(),
        };
        known.extend(files[&path].iter().filter(own).map(tried));
    }
    Ok(known)
}

/// The file for the failures of a workload. One that comes with the program has no folder.
fn beside(workload: &Path) -> PathBuf {
    match workload.parent().is_some_and(Path::is_dir) {
        true => workload.with_file_name(REGRESSIONS),
        false => PathBuf::from(REGRESSIONS),
    }
}

/// Saves new failures when a campaign is over.
pub struct RegressionSink {
    /// The file for each workload.
    files: BTreeMap<String, PathBuf>,
    world: WorldKind,
    mutant: Option<String>,
}

impl RegressionSink {
    /// `workloads` are names with their files.
    pub fn new(workloads: BTreeMap<String, PathBuf>, options: &CampaignOptions) -> RegressionSink {
        let files = workloads.into_iter().map(|(name, file)| (name, beside(&file))).collect();
        RegressionSink { files, world: options.world.kind(), mutant: options.mutant.clone() }
    }
}

impl Sink for RegressionSink {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        let CampaignEvent::Ended(end) = event else { return Ok(()) };
        let mut found: BTreeMap<&Path, Vec<Regression>> = BTreeMap::new();
        for regression in end.failures(self.world, self.mutant.as_deref(), None) {
            if let Some(path) = self.files.get(&regression.workload) {
                found.entry(path).or_default().push(regression);
            }
        }
        for (path, mut found) in found {
            let commit = commit(path.parent().unwrap_or(Path::new(".")));
            found.iter_mut().for_each(|own| own.commit.clone_from(&commit));
            // Read it again: another campaign may have changed it.
            let known = read_regressions(path).map_err(io::Error::other)?;
            let all = end.merge_regressions(&known, found);
            if all != known {
                write_regressions(path, &all)?;
                let new = all.iter().filter(|own| !known.contains(own)).count();
                let s = if new == 1 { "" } else { "s" };
                print_error(&format!("saved {new} new failure{s} in {}", path.display()));
            }
        }
        Ok(())
    }
}

/// The commit that is checked out, marked as dirty if a tracked file has changed. None outside of git.
fn commit(folder: &Path) -> Option<String> {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    let ask = |args: &[&str]| {
        let mut git = Command::new("git");
        git.arg("-C").arg(folder).args(args).stdin(Stdio::null()).stderr(Stdio::null());
        let output = git.output().ok().filter(|output| output.status.success())?;
        Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let commit = ask(&["rev-parse", "--short=12", "HEAD"]).filter(|commit| !commit.is_empty())?;
    // Saved failures do not change the system under test.
    let others = format!(":(top,exclude,glob)**/{REGRESSIONS}");
    let status = ["status", "--porcelain", "--untracked-files=no", "--", ":(top)", &others];
    let clean = ask(&status).is_some_and(|changes| changes.is_empty());
    Some(if clean { commit } else { format!("{commit}-dirty") })
}

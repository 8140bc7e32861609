//! Findings that are saved next to their workloads, so that later campaigns start with them.

use super::options::CampaignOptions;
use super::shipped;
use super::sources::Sources;
use super::stored::SavedOptions;
use super::workloads::WorkloadText;
use crate::campaign::failure::{Blame, Failure};
use crate::output::print_error;
use crate::record::{CampaignEnd, CampaignEvent, Finding, Regression, SavedFinding, Sink, Tried};
use crate::report::folder::read_plan;
use crate::report::{REGRESSIONS, read_regressions, write_regressions};
use anyhow::anyhow;
use chaos::diagnostic::Diagnostic;
use chaos::finding;
use chaos::plan::{Plan, TargetPlan};
use chaos::targets::Targets;
use chaos::workload::{Workload, draw};
use chaos::world::WorldKind;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fs, io};

/// The failures in `regressions.jsonl` that a campaign can replay: those with its workloads, execution mode and mutant
/// (deliberate bug). A workload gets a diagnostic about its failures that were saved in other modes.
pub fn known(
    saved: &SavedOptions,
    workloads: &mut [Workload],
    targets: &Targets,
) -> Result<Vec<Tried>, Failure> {
    let (world, mutant) = (saved.options.world.kind(), saved.options.mutant.as_deref());
    let (mut files, mut known) = (BTreeMap::new(), Vec::new());
    let names: BTreeSet<_> = workloads.iter().map(|it| it.name.clone()).collect();
    for (own, workload) in saved.workloads.iter().zip(workloads) {
        let path = beside(&own.file);
        if !files.contains_key(&path) {
            let all = read_regressions(&path).usage()?;
            let others: BTreeSet<_> =
                all.iter().map(|it| &it.workload).filter(|it| !names.contains(*it)).collect();
            let orphans = others.into_iter().filter(|name| !is_defined(name, &path));
            workload
                .diagnostics
                .extend(orphans.map(|it| Diagnostic::RegressionsOrphaned { workload: it.clone() }));
            files.insert(path.clone(), all);
        }
        let mut by_world: BTreeMap<WorldKind, Vec<&Regression>> = BTreeMap::new();
        for regression in &files[&path] {
            if regression.workload == workload.name && regression.mutant.as_deref() == mutant {
                by_world.entry(regression.world).or_default().push(regression);
            }
        }
        let own = by_world.remove(&world).into_iter().flatten();
        known.extend(own.map(|saved| tried(saved, workload, targets)));
        for (world, skipped) in by_world {
            workload
                .diagnostics
                .insert(Diagnostic::RegressionsSkipped { failures: skipped.len() as u64, world });
        }
    }
    Ok(known)
}

/// A saved failure as a campaign repeats it. It loses its stored plan if that no longer fits the workload.
pub fn tried(saved: &Regression, workload: &Workload, targets: &Targets) -> Tried {
    let changed = plan(saved, workload)
        .is_none_or(|plan| saved.stored.is_some() && plan.check(targets).is_err());
    let stored = saved.stored.clone().filter(|_| !changed);
    Tried { changed, regression: Regression { stored, ..saved.clone() } }
}

/// Whether a workload of this name is built into chaos, or is in the same folder as the file `regressions`.
fn is_defined(name: &str, regressions: &Path) -> bool {
    let stated = |file: &Path| {
        let text = WorkloadText::read(file.to_owned()).ok()?.text;
        Some(serde_saphyr::from_str::<serde_json::Value>(&text).ok()?["name"].as_str()?.to_owned())
    };
    let defines = |file: PathBuf| {
        file.extension().is_some_and(|it| it == "yaml" || it == "yml")
            && stated(&file).map_or(file.file_stem().is_some_and(|it| it == name), |it| it == name)
    };
    shipped::ALL.iter().any(|(path, _)| Path::new(path).file_stem().is_some_and(|it| it == name))
        || fs::read_dir(regressions.with_file_name("."))
            .into_iter()
            .flatten()
            .flatten()
            .any(|it| defines(it.path()))
}

/// The plan of a saved failure, with the workload's present programs and checks. None if the two are incompatible.
pub fn plan(saved: &Regression, workload: &Workload) -> Option<Plan> {
    let Some(stored) = &saved.stored else {
        return draw::saved_plan(workload, saved.seed, &saved.plan);
    };
    let (old, mut new) = (Plan::clone(&stored.0), draw::plan(workload, stored.0.id.seed));
    let target = present_target(&old, &new, workload).filter(|_| old.run_id() == saved.seed)?;
    if !workload.variants.is_empty() {
        new.load.policy.timeouts = old.load.policy.timeouts;
        new.oracle.checks = workload
            .oracle
            .checks
            .iter()
            .copied()
            .filter(|it| old.oracle.checks.contains(it))
            .collect();
    }
    super::stored::keep_lock_check(saved, &mut new.oracle);
    let only_test = old.only_test();
    let mut plan = Plan { target, oracle: new.oracle, ..old };
    (plan.id.workload, plan.load.policy) = (new.id.workload, new.load.policy);
    plan.schedule.wait = plan.schedule.wait.updated(new.schedule.wait);
    if new.target.has_test_command() {
        plan.load.template = new.load.template;
    }
    plan.select_test(only_test);
    Some(plan)
}

/// The target with which to replay `old`, taken from `new`, a plan of the present workload. None if they do not match.
pub(super) fn present_target(old: &Plan, new: &Plan, workload: &Workload) -> Option<TargetPlan> {
    let has_roles = new.target.server().is_some_and(|it| !it.roles.is_empty());
    let fits = (&old.target.name, &old.oracle.model) == (&new.target.name, &new.oracle.model)
        && (!has_roles || old.nodes == new.nodes);
    // Sampled options keep their old values: shrinking may have changed the seed, so `new` may have sampled others.
    let mut options = old.target.options.clone();
    if workload.variants.is_empty() {
        let is_sampled = |name: &String| {
            workload.choices.options.iter().any(|(it, values)| it == name && values.len() > 1)
        };
        options.0.extend(
            workload.target.options.0.clone().into_iter().filter(|(name, _)| !is_sampled(name)),
        );
    }
    fits.then(|| TargetPlan { options, ..new.target.clone() })
}

/// Like `plan`, but for the unshrunk run in which the failure was found, if its plan is stored too.
pub fn original(saved: &Regression, workload: &Workload) -> Option<Plan> {
    plan(&Regression { stored: Some(saved.original.clone()?), ..saved.clone() }, workload)
}

/// Saves a failing plan in the `regressions.jsonl` of a workload, and returns the path of that file.
pub fn keep(
    plan: &Plan,
    (failure, finding): (&finding::Failure, SavedFinding),
    world: WorldKind,
    (file, workload): (&Path, &Workload),
) -> Result<PathBuf, Failure> {
    let path = beside(file);
    let regression = Regression {
        workload: workload.name.clone(),
        world,
        mutant: plan.target.mutant.clone().filter(|_| plan.target.mutant != workload.target.mutant),
        seed: plan.id.seed,
        boot: None,
        machine: None,
        plan: plan.fingerprint(),
        commit: commit(path.parent().unwrap_or(Path::new("."))),
        kind: failure.kind.clone(),
        violation: failure.summary.clone(),
        finding: Some(SavedFinding { sources: Sources::digest(&plan.target), ..finding }),
        stored: None,
        original: None,
    }
    .storing(plan.clone());
    if self::plan(&regression, workload).is_none() {
        return Err(anyhow!(
            "--keep-regression: `{}` has another target than the plan",
            file.display()
        ))
        .usage();
    }
    let mut all = read_regressions(&path).usage()?;
    all.retain(|it| (&it.workload, it.world, it.seed) != (&workload.name, world, regression.seed));
    all.push(regression);
    all.sort();
    write_regressions(&path, &all).unavailable()?;
    Ok(path)
}

/// The `regressions.jsonl` next to a workload file. For a built-in workload, it is in the working directory.
fn beside(workload: &Path) -> PathBuf {
    match workload.parent().is_some_and(Path::is_dir) {
        true => workload.with_file_name(REGRESSIONS),
        false => PathBuf::from(REGRESSIONS),
    }
}

/// A finding with its smallest plan, still without a commit. None if it is accepted or expected, or if its run was not saved.
pub fn of_finding(
    finding: &Finding<'_>,
    end: &CampaignEnd,
    world: WorldKind,
    mutant: Option<&str>,
) -> io::Result<Option<Regression>> {
    let Some(mut regression) = finding.regression(world, mutant) else { return Ok(None) };
    let read = |folder: &PathBuf| read_plan(&end.start.out.join(folder).join("plan.json"));
    let original = finding.example.folder.as_ref().map(read).transpose()?;
    if let (Some(saved), Some(original)) = (&mut regression.finding, &original) {
        saved.sources = Sources::digest(&original.target);
    }
    Ok(match (finding.cause.and_then(|cause| cause.plan.as_deref()), original) {
        (Some(plan), Some(original)) if plan.is_derived_script() => {
            Some(regression.storing(plan.clone()).with_original(original))
        }
        (Some(plan), _) => Some(regression.storing(plan.clone())),
        (None, original) => original.map(|plan| regression.storing(plan)),
    })
}

/// Saves new failures when a campaign is over.
pub struct RegressionSink {
    /// The `regressions.jsonl` of each workload, by the workload's name.
    files: BTreeMap<String, PathBuf>,
    world: WorldKind,
    mutant: Option<String>,
}

impl RegressionSink {
    pub fn new(workloads: BTreeMap<String, PathBuf>, options: &CampaignOptions) -> RegressionSink {
        let files = workloads.into_iter().map(|(name, file)| (name, beside(&file))).collect();
        RegressionSink { files, world: options.world.kind(), mutant: options.mutant.clone() }
    }
}

impl Sink for RegressionSink {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        let CampaignEvent::Ended(end) = event else { return Ok(()) };
        let mut found: BTreeMap<&Path, Vec<Regression>> = BTreeMap::new();
        for finding in end.separate_findings() {
            let Some(regression) = of_finding(&finding, end, self.world, self.mutant.as_deref())?
            else {
                continue;
            };
            if let Some(path) = self.files.get(&regression.workload) {
                found.entry(path).or_default().push(regression);
            }
        }
        for (path, mut found) in found {
            let commit = commit(path.parent().unwrap_or(Path::new(".")));
            found.iter_mut().for_each(|own| own.commit.clone_from(&commit));
            // The file is read again, because another campaign may have changed it in the meantime.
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
pub fn commit(folder: &Path) -> Option<String> {
    let ask = |args: &[&str]| git(folder, args);
    let commit = ask(&["rev-parse", "--short=12", "HEAD"]).filter(|commit| !commit.is_empty())?;
    // A modified `regressions.jsonl` does not make the commit dirty: it is no part of the system under test.
    let others = format!(":(top,exclude,glob)**/{REGRESSIONS}");
    let status = ["status", "--porcelain", "--untracked-files=no", "--", ":(top)", &others];
    let clean = ask(&status).is_some_and(|changes| changes.is_empty());
    Some(if clean { commit } else { format!("{commit}-dirty") })
}

/// The output of git in `folder`. None if it fails.
pub(super) fn git(folder: &Path, args: &[&str]) -> Option<String> {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    let mut git = Command::new("git");
    git.arg("-C").arg(folder).args(args).stdin(Stdio::null()).stderr(Stdio::null());
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

//! `--state`: a campaign begins with what earlier nights have tried and found, and ends by adding its own night.

use super::options::CampaignOptions;
use super::regressions;
use super::stored::SavedOptions;
use crate::campaign::failure::{Blame, Failure};
use crate::record::{CampaignEnd, CampaignEvent, Finding, Life, Memory, Sink, State, Tried};
use crate::report::night::headline;
use crate::report::stored::state::{
    Change, Figures, FindingHistory, NightRecord, Nights, Subject, WorkloadHistory,
};
use anyhow::{Context, ensure};
use chaos::finding::Id;
use chaos::targets::Targets;
use chaos::workload::Workload;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

fn subject(workload: &str, options: &CampaignOptions) -> Subject {
    let (world, mutant) = (options.world.kind(), options.mutant.clone());
    Subject { workload: workload.to_owned(), world, mutant }
}

/// Reads the state that the options name, if any, and adds the plans of its findings to `regressions`.
pub fn recall(
    SavedOptions { options, workloads: files, .. }: &SavedOptions,
    workloads: &[Workload],
    targets: &Targets,
    regressions: &mut Vec<Tried>,
) -> Result<Option<Memory>, Failure> {
    let Some(folder) = options.state.as_ref().or(options.read_state.as_ref()) else {
        return Ok(None);
    };
    let nights = Nights::read(folder).usage()?;
    if let Some(folder) = options.written_state() {
        check_writable(folder)?;
    }
    let mut remembered = BTreeMap::new();
    for (text, workload) in files.iter().zip(workloads) {
        let history = nights.history(&subject(&workload.name, options));
        let mut memory = history.map_or_default(WorkloadHistory::remembered);
        memory.file = own_file(&text.file, &workload.name, memory.file.as_deref()).usage()?;
        let findings = history.iter().flat_map(|history| &history.findings);
        for (known, FindingHistory { regression, .. }) in memory.findings.iter_mut().zip(findings) {
            let tried = regression.as_ref().map(|own| regressions::tried(own, workload, targets));
            let Some(tried) = tried.filter(|tried| !tried.changed && !options.no_regressions)
            else {
                known.seed = None;
                continue;
            };
            // The state has the newer record of a finding that `regressions.jsonl` has too.
            regressions.retain(|Tried { regression: other, .. }| {
                (&other.workload, Some(other.seed)) != (&workload.name, known.seed)
            });
            regressions.push(tried);
        }
        remembered.insert(workload.name.clone(), memory);
    }
    let (began, night) = (jiff::Timestamp::now().to_string(), nights.nights.len() as u64 + 1);
    Ok(Some(Memory { began, night, workloads: remembered }))
}

/// The path of a workload's file in its git repository, or else its absolute path. It is an error if the file that earlier
/// nights ran under this name is another one and still exists, because each would seem to fix the findings of the other.
fn own_file(file: &Path, name: &str, earlier: Option<&Path>) -> anyhow::Result<Option<PathBuf>> {
    // A workload that comes with chaos has no file.
    let Ok(file) = fs::canonicalize(file) else { return Ok(None) };
    let root =
        file.parent().and_then(|own| regressions::git(own, &["rev-parse", "--show-toplevel"]));
    let root = PathBuf::from(root.unwrap_or_default());
    if let Some(other) = earlier.and_then(|earlier| fs::canonicalize(root.join(earlier)).ok()) {
        ensure!(
            other == file,
            "{}: the state knows {} by the name `{name}`. Change the `name` of one of them, or use another state",
            file.display(),
            other.display()
        );
    }
    Ok(file.strip_prefix(&root).unwrap_or(&file).to_str().map(PathBuf::from))
}

/// Fails before the first run if the night could not be saved after the last.
pub fn check_writable(folder: &Path) -> Result<(), Failure> {
    let created = fs::create_dir_all(folder).and_then(|()| tempfile::tempfile_in(folder));
    created.map(drop).with_context(|| format!("--state {}", folder.display())).usage()
}

/// Adds a campaign to a state when it is over.
pub struct StateSink {
    folder: PathBuf,
    options: CampaignOptions,
}

impl StateSink {
    pub fn new(folder: &Path, options: &CampaignOptions) -> StateSink {
        StateSink { folder: folder.to_owned(), options: options.clone() }
    }

    fn add(&self, end: &CampaignEnd, nights: &mut Nights) -> io::Result<()> {
        let (Some(memory), Some(night)) = (&end.start.memory, end.night()) else { return Ok(()) };
        let commit = regressions::commit(Path::new("."));
        let number = nights.add(NightRecord {
            began: memory.began.clone(),
            commit: commit.clone(),
            status: end.status(),
            runs: end.runs.tally.runs(),
            headline: headline(&night, end),
        });
        for workload in &end.start.workloads {
            let name = &*workload.name;
            let history = nights.history_mut(&subject(name, &self.options));
            let figures = Figures { situations: end.situations(name), speed: end.speed(name) };
            history.nights.insert(number, figures);
            history.file = memory.workloads.get(name).and_then(|own| own.file.clone());
            if let Some(listing) = end.listings.get(name) {
                history.search.add(listing, number);
            }
            let fixed =
                night.findings.iter().filter(|own| own.workload == name && own.life == Life::Fixed);
            for fixed in fixed {
                let entry = entry(history, &[&fixed.id], &fixed.title);
                entry.set(number, Change::Fixed);
                let mut all = end.start.regressions().iter().map(|tried| &tried.regression);
                let own = all.find(|own| {
                    own.workload == name
                        && own.finding.as_ref().is_some_and(|own| own.id == fixed.id)
                });
                entry.regression = entry.regression.take().or(own.cloned());
            }
            // Of two findings with one entry, the one with the counterexample comes last, and so provides the plan.
            let mut findings = end.findings_of(workload);
            findings.retain(|finding| finding.state == State::New);
            findings.sort_by_key(|finding| finding.cause.is_some_and(|cause| cause.rate.is_some()));
            for finding in &findings {
                let ids = Vec::from_iter(finding.with_variants().map(|member| &member.id));
                let entry = entry(history, &ids, &finding.title.to_string());
                entry.set(number, Change::Open);
                self.keep_plan(entry, finding, end, commit.as_deref())?;
            }
        }
        Ok(())
    }

    /// Stores the plan of a finding, unless the stored one still shows it, or the new one was not measured and the stored one was.
    fn keep_plan(
        &self,
        entry: &mut FindingHistory,
        finding: &Finding<'_>,
        end: &CampaignEnd,
        commit: Option<&str>,
    ) -> io::Result<()> {
        let (world, mutant) = (self.options.world.kind(), self.options.mutant.as_deref());
        let Some(mut new) = regressions::of_finding(finding, end, world, mutant)? else {
            return Ok(());
        };
        let is_measured =
            finding.cause.is_some_and(|cause| !cause.is_known && cause.rate.is_some());
        if is_measured || entry.known().is_provisional {
            new.commit = commit.map(str::to_owned);
            entry.ids.retain(|id| !finding.id.covers(id));
            entry.ids.insert(0, finding.id.clone());
            (entry.title, entry.regression) = (finding.title.to_string(), Some(new));
        } else if let Some((old, new)) =
            entry.regression.as_mut().and_then(|old| old.finding.as_mut()).zip(new.finding)
        {
            // A fix must differ from the last sources that failed.
            old.sources = new.sources;
        }
        Ok(())
    }
}

/// The history of the finding with one of these ids, which gets all of them. Another job may have added it since this one began.
fn entry<'a>(history: &'a mut WorkloadHistory, ids: &[&Id], title: &str) -> &'a mut FindingHistory {
    let is_same = |entry: &FindingHistory| ids.iter().any(|id| entry.known().is(id));
    let index = history.findings.iter().position(is_same).unwrap_or(history.findings.len());
    if index == history.findings.len() {
        let (ids, changes, regression) = Default::default();
        history.findings.push(FindingHistory { ids, title: title.to_owned(), changes, regression });
    }
    let entry = &mut history.findings[index];
    for id in ids {
        if !entry.ids.iter().any(|known| known.covers(id)) {
            entry.ids.push((*id).clone());
        }
    }
    entry
}

impl Sink for StateSink {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        let CampaignEvent::Ended(end) = event else { return Ok(()) };
        Nights::update(&self.folder, |nights| self.add(end, nights))
    }
}

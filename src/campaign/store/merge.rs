//! Merges the shards of a campaign into one.

use super::folders;
use super::results::Finished;
use super::sinks::{check_junit, github, summaries};
use crate::campaign::config::machine::MachineOptions;
use crate::campaign::config::options::{CampaignOptions, ReportOptions};
use crate::campaign::config::order::Shard;
use crate::campaign::config::regressions::RegressionSink;
use crate::campaign::config::replay_command::ReplayCommand;
use crate::campaign::config::state::{StateSink, check_writable};
use crate::campaign::config::stored::SavedOptions;
use crate::campaign::failure::{Blame, Failure};
use crate::record::{
    CampaignEnd, CampaignEvent, CampaignKind, CampaignStart, Listings, Remark, RunRecord, Runs,
    ShrunkRun, Sink,
};
use crate::report::stored::is_campaign;
use crate::report::stored::state::Nights;
use crate::report::{IndexPage, Journal, RunsFile, Terminal, Took};
use anyhow::{Context, anyhow};
use chaos::diagnostic::Diagnostic;
use clap::Args;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct MergeOptions {
    /// The campaigns of the shards, or folders that contain them
    #[arg(required = true, value_name = "DIR")]
    pub folders: Vec<PathBuf>,
    /// Save each finding in regressions.jsonl next to its workload
    #[arg(long)]
    pub keep_regressions: bool,
    /// Add the merged campaign to this state, which the shards must have read with --state
    #[arg(long, value_name = "DIR")]
    pub state: Option<PathBuf>,
    #[command(flatten)]
    pub report: ReportOptions,
    /// Folder for results; the merged campaign gets a new folder in it
    #[arg(long, default_value = "reports", value_name = "DIR")]
    pub out: PathBuf,
}

/// How many levels of folders are searched for campaigns.
const MAX_DEPTH: usize = 4;

struct Part {
    folder: PathBuf,
    journal: Journal,
    saved: SavedOptions,
}

pub fn merge(args: &MergeOptions) -> Result<Finished, Failure> {
    check_junit(&args.report)?;
    let parts = parts(args)?;
    let missing = missing(&parts)?;
    let first = &parts[0];
    if let Some(folder) = &args.state {
        check_state(folder, &parts)?;
    }
    let out = folders::create(&args.out, &first.journal.start.workload)?;
    let whole = CampaignOptions { shard: None, ..first.saved.options.clone() };
    let names = first.journal.start.workloads.iter().map(|workload| workload.name.clone());
    let files = first.saved.workloads.iter().map(|workload| workload.file.clone());
    let regressions = RegressionSink::new(names.zip(files).collect(), &whole);
    let regressions = args.keep_regressions.then_some(regressions);
    let of_shards = parts.iter().flat_map(|part| part.journal.start.diagnostics.clone());
    let start = CampaignStart {
        runs: first.journal.start.order(&whole, BTreeSet::new()).total(),
        jobs: parts.iter().map(|part| part.journal.start.jobs).max().unwrap_or(1),
        deny_warnings: args.report.deny_warnings
            || parts.iter().any(|part| part.journal.start.deny_warnings),
        out: out.clone(),
        diagnostics: of_shards
            .chain(missing.clone().map(|detail| Diagnostic::ShardsMissing { detail }))
            .collect(),
        kind: CampaignKind::Search {
            regressions: first.journal.start.regressions().to_vec(),
            recipe: None,
        },
        ..first.journal.start.clone()
    };
    let interrupted = missing.is_some() || parts.iter().any(|part| !part.journal.ended);
    let took = parts.iter().map(|part| part.journal.took).reduce(Took::beside).unwrap_or_default();
    let (mut sinks, mut unsaved) = (sinks(args, &whole, regressions), Vec::new());
    let mut emit =
        |event| unsaved.extend(sinks.iter_mut().filter_map(|sink| sink.event(&event).err()));
    let mut runs = Runs::of(&start);
    emit(CampaignEvent::Started(Box::new(start.clone())));
    for (number, part) in parts.iter().enumerate() {
        chaos_backend_coverage::copy(&part.folder, number, &out).unavailable()?;
        for run in part.journal.runs().usage()? {
            let run = adopted(run, part, &out)?;
            runs.add(&run);
            emit(CampaignEvent::RunEnded(Box::new(run)));
        }
    }
    let (Took { elapsed, tester_cpu, node_cpu }, shrunk) = (took, shrunk(&parts, &start));
    let mut end = CampaignEnd {
        listings: Listings::new(),
        start,
        runs,
        shrunk,
        causes: parts.iter().flat_map(|part| part.journal.causes.clone()).collect(),
        controls: parts.iter().flat_map(|part| part.journal.controls.clone()).collect(),
        remarks: united(parts.iter().flat_map(|part| part.journal.remarks.clone())),
        coverage: chaos_backend_coverage::Coverage::read(&out).usage()?.map(Into::into),
        interrupted,
        elapsed,
        tester_cpu,
        node_cpu,
    };
    for part in &parts {
        end.add_listings(part.journal.listings.clone());
    }
    emit(CampaignEvent::Ended(Box::new(end.clone())));
    Ok(Finished { end, unsaved })
}

fn check_state(folder: &Path, parts: &[Part]) -> Result<(), Failure> {
    if let Some(part) = parts.iter().find(|part| part.journal.start.memory.is_none()) {
        let shard = part.folder.display();
        return Err(anyhow!(
            "{shard}: this shard ran without a state. Give each shard `--state` too"
        ))
        .usage();
    }
    Nights::read(folder).usage()?;
    check_writable(folder)
}

/// The diagnostics of all shards. Those about how much a workload's search has tried are combined into one.
fn united(remarks: impl Iterator<Item = Remark>) -> BTreeSet<Remark> {
    let mut all = Vec::<Remark>::new();
    for remark in remarks {
        let mut earlier = all.iter_mut().filter(|other| other.workload == remark.workload);
        match earlier.find_map(|other| Some((sum(&other.diagnostic, &remark.diagnostic)?, other))) {
            Some((both, other)) => other.diagnostic = both,
            None => all.push(remark),
        }
    }
    all.into_iter().collect()
}

/// Combines two shards' diagnostics: adds counts of fault scenarios, or takes the larger of each size tried. Else None.
fn sum(one: &Diagnostic, other: &Diagnostic) -> Option<Diagnostic> {
    use Diagnostic::{AmountsTried, SituationsLeft, SituationsTried};
    if let (
        &AmountsTried { writes, megabytes, outage, idle },
        &AmountsTried {
            writes: other_writes,
            megabytes: other_megabytes,
            outage: other_outage,
            idle: other_idle,
        },
    ) = (one, other)
    {
        let (writes, megabytes) = (writes.max(other_writes), megabytes.max(other_megabytes));
        let (outage, idle) = (outage.max(other_outage), idle.max(other_idle));
        return Some(AmountsTried { writes, megabytes, outage, idle });
    }
    let counts = |diagnostic: &Diagnostic| match diagnostic.clone() {
        SituationsLeft { tried, total, runs, examples } => Some(([tried, total, runs], examples)),
        SituationsTried { tried, total, examples } => Some(([tried, total, 0], examples)),
        _ => None,
    };
    let ((one, examples), (other, other_examples)) = (counts(one)?, counts(other)?);
    let examples = if examples.is_empty() { other_examples } else { examples };
    Some(match [0, 1, 2].map(|index| one[index].saturating_add(other[index])) {
        [tried, total, 0] => SituationsTried { tried, total, examples },
        [tried, total, runs] => SituationsLeft { tried, total, runs, examples },
    })
}

/// Opens all shards, and rejects folders that are not shards of the same campaign.
fn parts(args: &MergeOptions) -> Result<Vec<Part>, Failure> {
    let mut folders = Vec::new();
    for named in &args.folders {
        let found =
            campaigns(named, MAX_DEPTH).with_context(|| named.display().to_string()).usage()?;
        if found.is_empty() {
            return Err(anyhow!("{}: no campaign in it", named.display())).usage();
        }
        folders.extend(found);
    }
    let (mut parts, mut known): (Vec<Part>, _) = (Vec::new(), BTreeSet::new());
    for folder in folders {
        if !known.insert(fs::canonicalize(&folder).usage()?) {
            return Err(anyhow!("{}: named twice", folder.display())).usage();
        }
        let journal = Journal::read(&folder).usage()?;
        let saved = SavedOptions::of(&journal.start, &folder)?;
        if let Some(first) = parts.first().filter(|first| !same(first, &journal, &saved)) {
            let (one, other) = (first.folder.display(), folder.display());
            return Err(anyhow!("{other}: not a shard of the same campaign as {one}")).usage();
        }
        parts.push(Part { folder, journal, saved });
    }
    parts.sort_by_key(|part| part.saved.options.shard);
    Ok(parts)
}

/// Whether a shard belongs to the same campaign as `first`: its workloads, seed, execution mode and number of shards are equal.
fn same(first: &Part, journal: &Journal, saved: &SavedOptions) -> bool {
    let (one, other) = (&first.saved.options, &saved.options);
    let of = |options: &CampaignOptions| options.shard.map(Shard::of);
    // `--dates-from`, the start of the virtual clock, is not compared, because shards may start on different days.
    let machine =
        |it: &CampaignOptions| MachineOptions { dates_from: None, ..it.world.machine.clone() };
    first.saved.workloads == saved.workloads
        && first.saved.sampling == saved.sampling
        && first.journal.start.world == journal.start.world
        && first.journal.start.regressions() == journal.start.regressions()
        && (one.seed, &one.mutant, one.runs) == (other.seed, &other.mutant, other.runs)
        && one.random == other.random
        && of(one) == of(other)
        && machine(one) == machine(other)
}

/// The campaigns in a folder and below it, in order of name.
fn campaigns(folder: &Path, depth: usize) -> io::Result<Vec<PathBuf>> {
    if is_campaign(folder) {
        return Ok(vec![folder.to_owned()]);
    }
    let mut below = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() && depth > 0 {
            below.push(entry.path());
        }
    }
    below.sort();
    let found = below.iter().map(|folder| campaigns(folder, depth - 1));
    Ok(found.collect::<io::Result<Vec<_>>>()?.concat())
}

/// A sentence that names the missing shards, if there are any. Fails if a shard occurs twice.
fn missing(parts: &[Part]) -> Result<Option<String>, Failure> {
    let shard = |part: &Part| part.saved.options.shard.unwrap_or(Shard::WHOLE);
    let mut known: BTreeMap<Shard, &Part> = BTreeMap::new();
    for part in parts {
        if let Some(other) = known.insert(shard(part), part) {
            let (one, other, which) = (other.folder.display(), part.folder.display(), shard(part));
            return Err(anyhow!("{other}: shard {which}, as {one} is")).usage();
        }
    }
    let all = known.first_key_value().map_or(1, |(shard, _)| shard.of());
    let gone = Shard::all(all).filter(|shard| !known.contains_key(shard));
    let count = all - known.len() as u64;
    let some: Vec<String> = gone.take(20).map(|shard| shard.to_string()).collect();
    let more = if count > some.len() as u64 { ", …" } else { "" };
    Ok((count > 0)
        .then(|| format!("{count} of {all} shards are missing: {}{more}", some.join(", "))))
}

/// Makes the run of a shard a run of the merged campaign: copies its folder or its plan, and updates its replay command.
fn adopted(mut run: RunRecord, part: &Part, out: &Path) -> Result<RunRecord, Failure> {
    if let Some(folder) = run.folder.as_deref().filter(|folder| folders::inside(folder)) {
        let (from, to) = (part.folder.join(folder), out.join(folder));
        if !from.is_dir() {
            let missing = anyhow!("{}: this run's folder is missing. Restore it", from.display());
            return Err(missing).usage();
        }
        copy(&from, &to)
            .with_context(|| format!("cannot copy {} to {}", from.display(), to.display()))
            .unavailable()?;
        run.replay = ReplayCommand::of_folder(&to, &part.saved.options.world).to_string();
    } else if let Some(file) = folders::stored_plan(&run, &part.folder) {
        let to = out.join(&file);
        let copied = fs::create_dir_all(to.with_file_name(""))
            .and_then(|()| fs::copy(part.folder.join(file), &to));
        copied.with_context(|| to.display().to_string()).unavailable()?;
        run.replay = ReplayCommand::of_folder(&to, &part.saved.options.world).to_string();
    }
    Ok(run)
}

fn shrunk(parts: &[Part], start: &CampaignStart) -> Vec<ShrunkRun> {
    let mut all: Vec<ShrunkRun> = Vec::new();
    for part in parts {
        for run in &part.journal.shrunk {
            let mut run = run.clone();
            if let Some(folder) = run.folder.as_deref().filter(|folder| folders::inside(folder)) {
                let world = &part.saved.options.world;
                run.replay = ReplayCommand::of_folder(&start.out.join(folder), world).to_string();
            }
            all.push(run);
        }
    }
    all.sort_by_cached_key(|run| (run.seed, start.position(&run.workload)));
    all
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, to) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&entry.path(), &to)?;
        } else if kind.is_file() {
            fs::copy(entry.path(), to)?;
        }
    }
    Ok(())
}

fn sinks(
    args: &MergeOptions,
    whole: &CampaignOptions,
    regressions: Option<RegressionSink>,
) -> Vec<Box<dyn Sink>> {
    let mut sinks: Vec<Box<dyn Sink>> =
        vec![Box::new(RunsFile::new()), Box::new(IndexPage::default())];
    sinks.extend(regressions.map(|sink| Box::new(sink) as Box<dyn Sink>));
    if let Some(folder) = &args.state {
        sinks.push(Box::new(StateSink::new(folder, whole)));
    }
    sinks.extend(github());
    sinks.extend(summaries(&args.report, Terminal::new(false)));
    sinks
}

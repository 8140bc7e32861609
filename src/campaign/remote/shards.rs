//! The shards of a campaign: counts each run in their journals once, and replaces the jobs that are lost.
//!
//! A shard is over when its job is gone, its `campaign.json` says that it has ended, and the campaign has as many of
//! its runs as that file states. Time is an argument, so that a test can pass hours.

use super::counted::Counted;
use super::expiry::{Expiry, LEASE};
use super::{Engine, EngineError, JobState, Jobs, Prospects, folder};
use crate::campaign::config::options::CampaignOptions;
use crate::campaign::config::order::{self, Order, Turn};
use crate::campaign::config::replay_command::ReplayCommand;
use crate::campaign::store::folders::{inside, stored_plan};
use crate::campaign::store::results::Results;
use crate::record::CampaignStart;
use crate::record::stored::read_run;
use crate::report::{ended, start_of};
use chaos::diagnostic::Diagnostic;
use chaos_node::Nanos;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

/// How many jobs in a row a shard may have without finishing a run.
const TRIES: u32 = 3;
/// Most waits pass within this time, and so do some refusals, such as those in a new namespace.
const BRIEF: Duration = Duration::from_secs(10);
/// Parts of the errors of a busy cluster.
const TRANSIENT: [&str; 10] = [
    "timed out",
    "timeout",
    "did not respond",
    "temporarily",
    "unavailable",
    "conflict",
    "too many requests",
    "unable to contact",
    "leader changed",
    "dialing backend",
];

pub(super) fn is_transient(error: &str) -> bool {
    TRANSIENT.iter().any(|sign| error.to_lowercase().contains(sign))
}

pub(super) struct Shards<'a> {
    start: &'a CampaignStart,
    options: &'a CampaignOptions,
    print: fn(&str),
    /// Those that are not over.
    open: BTreeMap<u64, Shard>,
    /// While no job runs, the worst prospect of all, and since when it has been that.
    stall: Option<(Prospects, Duration)>,
    /// The present reasons for waits, each with the time at which it is printed unless it has been.
    reasons: BTreeMap<String, Option<Duration>>,
    /// By workload, the first run that a shard has left out.
    missing: BTreeMap<usize, u64>,
    /// Since when submissions fail, and when to try the next.
    backoff: Option<(Duration, Duration)>,
}

struct Shard {
    /// Relative to the campaign's folder.
    folder: PathBuf,
    /// How many bytes of its journal were read.
    read: u64,
    counted: Counted,
    /// Its jobs since it last finished a run.
    tries: u32,
    /// When the first of those was submitted.
    trying_since: Duration,
    /// Whether this process has submitted one.
    was_submitted: bool,
}

impl<'a> Shards<'a> {
    pub(super) fn new(
        start: &'a CampaignStart,
        options: &'a CampaignOptions,
        print: fn(&str),
    ) -> Shards<'a> {
        let whole = start.order(options, BTreeSet::new());
        let all = order::Shard::all(options.engine.shards.map_or(1, NonZeroU64::get));
        let mut open = BTreeMap::new();
        for (number, shard) in (0..).zip(all) {
            let (folder, counted) =
                (folder(number), Counted::new(Order { shard, ..whole.clone() }));
            open.insert(
                number,
                Shard {
                    folder,
                    read: 0,
                    counted,
                    tries: 0,
                    trying_since: Duration::ZERO,
                    was_submitted: false,
                },
            );
        }
        Shards {
            start,
            options,
            print,
            open,
            stall: None,
            reasons: BTreeMap::new(),
            missing: BTreeMap::new(),
            backoff: None,
        }
    }

    pub(super) fn are_over(&self) -> bool {
        self.open.is_empty()
    }

    /// Adds the new runs of all journals to the results.
    pub(super) fn read(&mut self, results: &mut Results) {
        for shard in self.open.values_mut() {
            // Its job may not have begun.
            let _ = shard.read(self.start, self.options, results);
        }
    }

    /// Polls the cluster, and submits jobs for the shards that need one.
    pub(super) fn supervise(
        &mut self,
        engine: &mut dyn Engine,
        now: Duration,
        results: &mut Results,
    ) -> Result<(), EngineError> {
        let mut jobs = match engine.poll() {
            // The jobs go on all the same.
            Err(EngineError::Cluster(why)) => {
                let unknown =
                    JobState::Waiting(Prospects::Blocked, format!("cannot ask the cluster: {why}"));
                return self.check_waits(&Jobs::from([(0, unknown)]), now);
            }
            jobs => jobs?,
        };
        // A job may have written its last lines before it ended.
        self.read(results);
        let is_spent = Expiry::deadline(&self.start.out).has_passed();
        let mut lost = BTreeSet::new();
        for (number, mut shard) in std::mem::take(&mut self.open) {
            let job =
                jobs.entry(number).or_insert(JobState::Gone("its job has vanished".to_owned()));
            let is_over = match job {
                JobState::Running => false,
                JobState::Waiting(..) => is_spent,
                JobState::Gone(_) if self.has_ended(&mut shard, results) => true,
                JobState::Gone(why) => {
                    if shard.was_submitted && shard.tries <= 1 && self.backoff.is_none() {
                        (self.print)(&format!(
                            "{} has lost its job: {why}",
                            shard.folder.display()
                        ));
                    }
                    is_spent
                }
            };
            if is_over {
                self.close(&shard, is_spent, results);
                jobs.remove(&number);
                continue;
            }
            if matches!(job, JobState::Gone(_)) {
                lost.insert(number);
            }
            self.open.insert(number, shard);
        }
        for (number, shard) in self.open.iter().filter(|(_, shard)| shard.tries >= TRIES) {
            if let JobState::Gone(why) = &jobs[number]
                && (!is_transient(why) || now >= shard.trying_since + LEASE)
            {
                let (name, tries) = (shard.folder.display(), shard.tries);
                return Err(EngineError::Cluster(format!("{name} failed {tries} times: {why}")));
            }
        }
        self.check_waits(&jobs, now)?;
        if lost.is_empty() {
            self.backoff = None;
        } else if self.backoff.is_none_or(|(_, next)| now >= next) {
            self.submit(engine, &lost, now)?;
        }
        Ok(())
    }

    /// An error is retried for ten minutes if it looks transient, or if the cluster has accepted such a job before.
    fn submit(
        &mut self,
        engine: &mut dyn Engine,
        lost: &BTreeSet<u64>,
        now: Duration,
    ) -> Result<(), EngineError> {
        let since = self.backoff.take().map_or(now, |(since, _)| since);
        // A refused connection counts too, because the last poll could connect.
        let may_pass = |why: &str| {
            self.open.values().any(|shard| shard.was_submitted)
                || is_transient(why)
                || why.contains("connection")
        };
        match engine.submit(lost) {
            Err(EngineError::Cluster(why)) if may_pass(&why) && now < since + LEASE => {
                (self.print)(&format!("{why}; trying again"));
                self.backoff = Some((since, now + now.saturating_sub(since).max(BRIEF)));
            }
            result => {
                result?;
                for (_, shard) in self.open.iter_mut().filter(|(number, _)| lost.contains(number)) {
                    if shard.tries == 0 {
                        shard.trying_since = now;
                    }
                    (shard.tries, shard.was_submitted) = (shard.tries + 1, true);
                }
            }
        }
        Ok(())
    }

    /// A resumed campaign gives another job to a shard that has left runs out.
    fn has_ended(&self, shard: &mut Shard, results: &mut Results) -> bool {
        let Some(end) = ended(&self.start.out.join(&shard.folder)) else { return false };
        if shard.counted.len() < end.runs {
            // The crash of a machine may have cut the journal, so that lines have moved.
            shard.read = 0;
            let _ = shard.read(self.start, self.options, results);
        }
        let has_budget = self.options.budget.is_some();
        shard.counted.len() >= end.runs
            && (shard.was_submitted || self.missing(shard, has_budget, results).is_empty())
    }

    /// The first run of each workload that a shard owes.
    fn missing(&self, shard: &Shard, is_spent: bool, results: &Results) -> Vec<Turn> {
        let (end, stops) = (results.so_far(), self.options.fail_fast || self.options.until_fail);
        let workloads = self.start.workloads.iter().enumerate();
        workloads
            .filter(|(_, workload)| {
                !(stops && (end.is_decided() || end.is_expected(&workload.name)))
            })
            .filter_map(|(index, _)| shard.counted.first_missing(index, is_spent))
            .collect()
    }

    fn close(&mut self, shard: &Shard, is_spent: bool, results: &mut Results) {
        let end = ended(&self.start.out.join(&shard.folder));
        // Its own clock says when the budget is spent. That excuses no run that it has finished.
        let is_spent = match end {
            Some(end) => self.options.budget.is_some() && shard.counted.len() >= end.runs,
            None => is_spent,
        };
        for Turn { workload, number } in self.missing(shard, is_spent, results) {
            let first = self.missing.entry(workload).or_insert(number);
            *first = number.min(*first);
        }
        if shard.counted.len() == 0 && is_spent {
            (self.print)(&format!("{} had no run within the budget", shard.folder.display()));
        }
        self.adopt(shard, results);
    }

    fn adopt(&self, shard: &Shard, results: &mut Results) {
        let place = self.start.out.join(&shard.folder);
        if let Ok(start) = start_of(&place) {
            let end = ended(&place).unwrap_or_default();
            results.elsewhere(&start, end.took);
            results.listed(end.listings);
        }
    }

    /// Prints why jobs wait. Fails if none has run for too long, unless they are only queued.
    fn check_waits(&mut self, jobs: &Jobs, now: Duration) -> Result<(), EngineError> {
        let mut waits = BTreeMap::new();
        for job in jobs.values() {
            if let JobState::Waiting(wait, why) = job {
                waits.entry(*wait).or_insert(why);
            }
        }
        self.reasons.retain(|known, due| due.is_none() || waits.values().any(|why| *why == known));
        let worst = waits.last_key_value();
        self.stall = match (worst, self.stall) {
            _ if jobs.values().any(|job| *job == JobState::Running) => None,
            (Some((wait, _)), Some((earlier, since))) if *wait == earlier => Some((earlier, since)),
            _ => worst.map(|(wait, _)| (*wait, now)),
        };
        if let Some((wait, since)) = self.stall {
            let why = waits[&wait];
            if wait == Prospects::Refused && now >= since + BRIEF {
                return Err(EngineError::Cluster(format!("the cluster refuses the jobs: {why}")));
            } else if wait == Prospects::Blocked && now >= since + LEASE {
                return Err(EngineError::Cluster(format!("no job has run for ten minutes: {why}")));
            }
        }
        for why in waits.into_values() {
            let due = self.reasons.entry(why.clone()).or_insert(Some(now + BRIEF));
            if due.take_if(|due| now >= *due).is_some() {
                (self.print)(&format!("the jobs wait: {why}"));
            }
        }
        Ok(())
    }

    /// Takes the last runs and the warnings of unfinished shards, and reports the runs that the others have left out.
    pub(super) fn finish(mut self, results: &mut Results) {
        self.read(results);
        for shard in self.open.values() {
            self.adopt(shard, results);
        }
        for (workload, number) in self.missing {
            let seed = self.start.seed.wrapping_add(number);
            results.remark(&self.start.workloads[workload].name, Diagnostic::RunsMissing { seed });
        }
    }
}

impl Shard {
    /// A line that is not whole yet stays for the next call.
    fn read(
        &mut self,
        start: &CampaignStart,
        options: &CampaignOptions,
        results: &mut Results,
    ) -> io::Result<()> {
        let place = start.out.join(&self.folder);
        let mut file = File::open(place.join("runs.jsonl"))?;
        // A fast job must not keep the others, and signals, waiting.
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(self.read))?;
        let mut lines = BufReader::new(file);
        while self.read < length {
            let mut line = Vec::new();
            lines.read_until(b'\n', &mut line)?;
            if !line.ends_with(b"\n") {
                break;
            }
            self.read += line.len() as u64;
            let Some(mut run) = read_run(&line) else { continue };
            if !self.counted.insert(start.turn(&run.workload, run.seed)) {
                continue;
            }
            self.tries = 0;
            run.folder.take_if(|folder| !inside(folder));
            if let Some(saved) = run.folder.clone().or_else(|| stored_plan(&run, &place)) {
                run.replay =
                    ReplayCommand::of_folder(&place.join(saved), &options.world).to_string();
            }
            run.folder = run.folder.map(|folder| self.folder.join(folder));
            results.ended(run, Nanos::ZERO, None);
        }
        Ok(())
    }
}

//! How far a campaign is, in a line or two.

use super::table::Part;
use crate::record::{CampaignStart, RunRecord, Tally};
use crate::report::words;
use chaos::driver::RunStatus;
use chaos::plan::Size;
use chaos::search::Estimate;
use chaos::text;
use chaos_node::Nanos;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A run that has taken so long shows how far it is.
const LONG_RUN: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
struct Position {
    /// In the time of the campaign.
    began: Duration,
    /// None in real time.
    time: Option<Nanos>,
    duration: Nanos,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    wanted: Option<u64>,
    /// Stands in for that with `-n auto`.
    estimate: Option<Estimate>,
    /// Runs from before `--resume`.
    before: u64,
    tally: Tally,
    parts: Vec<Part>,
    /// What happens after the runs.
    follow_up: Option<String>,
    /// By seed.
    positions: BTreeMap<u64, Position>,
    /// What runs are doing, with their own times, by seed. None is the trial that reported last.
    statuses: BTreeMap<Option<u64>, (RunStatus, Nanos)>,
    /// The failed runs, which are executed again to see whether they reproduce.
    repeated: BTreeSet<(String, u64)>,
    /// The percentage that is left of the budget of the finding that is being investigated.
    pub(super) work_left: Option<u64>,
    /// The trials of any kind that have ended.
    trials_ended: u64,
    /// The trials of the verifications under way.
    trials_done: u64,
    trials: u64,
    verifications: u64,
    /// Only with `--verify`.
    stage: Option<Stage>,
}

/// The executions of a later stage take longer, so each stage has its own estimate.
#[derive(Clone, Copy, Debug, Default)]
struct Stage {
    began: Duration,
    /// The executions before it.
    earlier: u64,
}

impl Progress {
    pub(super) fn of(start: &CampaignStart) -> Progress {
        let parts = start.workloads.iter().map(|workload| Part::new(&workload.name)).collect();
        Progress {
            wanted: start.runs,
            parts,
            trials: start.verification().map_or(0, |verification| verification.trials),
            stage: start.verifies().map(|_| Stage::default()),
            ..Progress::default()
        }
    }

    pub(super) fn started(&mut self, workload: &str, seed: u64) {
        self.statuses.remove(&None);
        self.parts(workload).for_each(|part| {
            part.running.insert(seed);
        });
    }

    pub(super) fn estimated(&mut self, estimate: Estimate) {
        self.estimate = Some(estimate);
    }

    pub(super) fn recalled(&mut self, run: &RunRecord) {
        self.before += 1;
        if let Some(verification) = run.verification.as_ref().filter(|_| self.stage.is_some()) {
            self.trials_done += verification.trials();
        }
        self.ended(run);
    }

    pub(super) fn ended(&mut self, run: &RunRecord) {
        self.parts(&run.workload).for_each(|part| part.ended(run));
        self.tally.add(run);
        self.positions.remove(&run.seed);
        self.repeated.remove(&(run.workload.clone(), run.seed));
        self.statuses.remove(&Some(run.seed));
        self.verifications = self.verifications.saturating_sub(run.verification.is_some().into());
    }

    pub(super) fn reached(
        &mut self,
        seed: u64,
        time: Option<Nanos>,
        duration: Nanos,
        now: Duration,
    ) {
        self.positions.entry(seed).or_insert(Position { began: now, time, duration }).time = time;
    }

    pub(super) fn is_at(&mut self, seed: Option<u64>, status: RunStatus, time: Nanos) {
        self.statuses.insert(seed, (status, time));
    }

    pub(super) fn failed(&mut self, run: &RunRecord) {
        self.repeated.insert((run.workload.clone(), run.seed));
    }

    pub(super) fn has_failed(&self, workload: &str, seed: u64) -> bool {
        self.repeated.contains(&(workload.to_owned(), seed))
    }

    pub(super) fn trial_ended(&mut self) {
        self.trials_ended += 1;
        self.statuses.remove(&None);
    }

    /// `trial 7 at 3.1 s, 2 faults`, or `trial 7, booting`
    fn trial(&self) -> Option<String> {
        let (status, time) = self.statuses.get(&None)?;
        Some(format!("trial {}{}", self.trials_ended + 1, doing(*status, *time)))
    }

    pub(super) fn verifying(&mut self, done: u64, trials: u64, now: Duration) {
        if self.verifications == 0 {
            (self.trials_done, self.trials) = (0, 0);
        }
        self.verifications += 1;
        self.trials += trials;
        self.trials_done += done;
        self.begin_stage(now);
    }

    fn begin_stage(&mut self, began: Duration) {
        let (earlier, _) = self.executions();
        self.stage = self.stage.and(Some(Stage { began, earlier }));
    }

    /// The number of new runs, if they follow this one.
    pub(super) fn begins_new_runs(&mut self, run: &RunRecord, now: Duration) -> Option<u64> {
        if self.stage.is_none() || self.done() != 1 || !run.verification.as_ref()?.is_promising() {
            return None;
        }
        self.trials = self.trials_done;
        self.begin_stage(now);
        self.wanted.map(|runs| runs - 1).filter(|runs| *runs > 0)
    }

    /// Those that are done, and all. Trials count only with `--verify`.
    pub(super) fn executions(&self) -> (u64, Option<u64>) {
        let (done, trials) = self.stage.map_or((0, 0), |_| (self.trials_done, self.trials));
        (self.done() + done, self.wanted.map(|runs| runs + trials))
    }

    fn time_to_verify(&self, stage: Stage, now: Duration) -> Option<String> {
        let (done, all) = self.executions();
        let timed = done.checked_sub(stage.earlier.max(self.before)).filter(|timed| *timed > 0)?;
        let left = now.saturating_sub(stage.began).as_secs_f64() * all?.saturating_sub(done) as f64
            / timed as f64;
        Some(format!(
            "{} {} left",
            if self.done() == 0 { "at least" } else { "about" },
            clock(left.ceil() as u64)
        ))
    }

    /// A trial without a verdict is replaced by another.
    pub(super) fn verification_advanced(&mut self) {
        self.trials_done += 1;
        self.trials = self.trials.max(self.trials_done);
    }

    /// ` at 3.1 s, 2 faults (40 %)`. The share is that of the time for faults, and only a long run has it.
    fn position(&self, workload: &str, seed: u64, now: Duration) -> String {
        let percent = self.positions.get(&seed).and_then(|&Position { began, time, duration }| {
            let taken = now.saturating_sub(began);
            (time.unwrap_or(taken.into()).as_millis() * 100)
                .checked_div(duration.as_millis())
                .filter(|_| taken >= LONG_RUN)
        });
        match (self.statuses.get(&Some(seed)), percent) {
            (Some((status, time)), _) if self.has_failed(workload, seed) => {
                format!(" again{}", doing(*status, *time))
            }
            (Some((status @ RunStatus::Faults(_), time)), Some(percent @ ..100)) => {
                format!(" at {}, {status} ({percent} %)", words::span(*time))
            }
            (Some((status, time)), _) => doing(*status, *time),
            (None, Some(percent @ ..100)) => format!(" ({percent} %)"),
            (None, Some(_)) => format!(
                " (for {})",
                clock(now.saturating_sub(self.positions[&seed].began).as_secs())
            ),
            (None, None) => String::new(),
        }
    }

    pub(super) fn shrinking(&mut self, run: &str, size: Option<Size>) {
        let size = size.map_or_default(|size| format!(": {size}"));
        self.follow_up(format!("shrinking {run}{size}"));
    }

    /// Runs that were cancelled have no event for their end.
    pub(super) fn follow_up(&mut self, what: String) {
        self.parts.iter_mut().for_each(|part| part.running.clear());
        self.follow_up = Some(what);
    }

    fn parts<'a>(&'a mut self, workload: &'a str) -> impl Iterator<Item = &'a mut Part> {
        self.parts.iter_mut().filter(move |part| part.name == workload)
    }

    /// The workloads, if there are several.
    pub(super) fn several(&self) -> Option<&[Part]> {
        (self.parts.len() > 1).then_some(&self.parts[..])
    }

    pub(super) fn done(&self) -> u64 {
        self.tally.runs()
    }

    pub(super) fn is_complete(&self) -> bool {
        self.wanted == Some(self.done())
    }

    /// `4/1000`
    pub(super) fn count(&self) -> String {
        let (done, wanted) = self.executions();
        match (wanted, self.estimate) {
            (Some(wanted), _) => format!("{done}/{wanted}"),
            (None, Some(estimate)) => format!("{done}/~{}", estimate.runs.max(done)),
            (None, None) => done.to_string(),
        }
    }

    pub(super) fn line(&self, elapsed: Duration) -> String {
        let Tally { valid, invalid, accepted, unknown, .. } = self.tally;
        let invalid = invalid - accepted;
        let mut parts = vec![clock(elapsed.as_secs())];
        if let Some(follow_up) = &self.follow_up {
            parts.push(follow_up.clone());
            parts.extend(self.work_left.map(|percent| format!("{percent} % of its budget left")));
            parts.extend(self.trial().or_else(|| {
                (self.trials_ended > 0).then(|| words::count(self.trials_ended, "trial"))
            }));
            return parts.join(" · ");
        }
        if let Some(stage) = self.stage {
            parts.push(if self.done() == 0 { "verifying" } else { "searching" }.to_owned());
            parts.extend(self.time_to_verify(stage, elapsed));
            parts.extend(
                self.trial()
                    .or_else(|| self.running(elapsed).filter(|_| !self.statuses.is_empty())),
            );
            return parts.join(" · ");
        }
        if self.verifications > 0 {
            parts.push(format!("verifying: {} of {} executions", self.trials_done, self.trials));
            if self.wanted == Some(1) {
                return parts.join(" · ");
            }
        }
        match (self.done(), self.parts.iter().map(|part| part.running.len()).sum()) {
            (0, 0) if let Some((_, time)) = self.statuses.get(&None) => {
                return format!("{} · first boot{}", parts.join(" · "), own_time(*time));
            }
            (0, 0) => parts.push("starting".to_owned()),
            (0, running) => {
                parts.push(format!("{} under way", words::count(running as u64, "run")));
            }
            _ => parts.push(format!("{valid} valid, {invalid} violated, {unknown} unknown")),
        }
        let rate = (self.done() - self.before) as f64 / elapsed.as_secs_f64().max(1e-3);
        if self.done() > self.before {
            let left = |wanted: u64| wanted.saturating_sub(self.done()) as f64 / rate;
            let left = self
                .wanted
                .or(self.estimate.map(|own| own.runs.max(self.done()) + own.storing))
                .map(|wanted| format!(", {} left", clock(left(wanted).ceil() as u64)));
            let pace = if rate < 1.0 {
                format!("{:.1} s per run", 1.0 / rate)
            } else {
                format!("{rate:.1}/s")
            };
            parts.push(pace + &left.unwrap_or_default());
        }
        parts.extend(self.trial());
        parts.extend(self.running(elapsed));
        parts.join(" · ")
    }

    /// The seeds of the running runs, the oldest first, because one that hangs is among them.
    fn running(&self, now: Duration) -> Option<String> {
        const SHOWN: usize = 3;
        let mut runs: Vec<(u64, &str)> = Vec::new();
        for part in &self.parts {
            runs.extend(part.running.iter().map(|seed| (*seed, part.name.as_str())));
        }
        runs.sort_unstable();
        let seeds = runs.iter().take(SHOWN).map(|(seed, workload)| match self.several() {
            None => format!("{seed}{}", self.position(workload, *seed, now)),
            Some(_) => format!("{} {seed}", text::one_line(workload)),
        });
        let seeds = seeds.collect::<Vec<_>>();
        let (more, between) = (
            runs.len() - seeds.len(),
            if self.several().is_some() {
                ", "
            } else if self.statuses.is_empty() {
                " "
            } else {
                "; "
            },
        );
        let seeds = seeds.join(between);
        match (runs.len(), more) {
            (0, _) => None,
            (_, 0) => Some(format!("running {seeds}")),
            _ => Some(format!("running {seeds} +{more}")),
        }
    }
}

/// ` at 3.1 s, 2 faults`
fn doing(status: RunStatus, time: Nanos) -> String {
    format!("{}, {status}", own_time(time))
}

/// A run's own clock only says something once it has advanced.
fn own_time(time: Nanos) -> String {
    if time < Nanos::from_secs(1) { String::new() } else { format!(" at {}", words::span(time)) }
}

/// Continues a line below, if it does not fit behind the `margin` of the bar. Its end is the part that changes.
pub(super) fn fitted(line: &str, margin: usize, width: usize) -> String {
    let room = width.saturating_sub(margin);
    let mut breaks = line
        .match_indices(" · ")
        .map(|(at, separator)| (&line[..at], &line[at + separator.len()..]));
    let first = breaks.next();
    match breaks.take_while(|(head, _)| head.chars().count() <= room).last().or(first) {
        Some((head, rest)) if line.chars().count() > room => {
            let rest = if rest.chars().count() + 2 < width {
                vec![rest]
            } else {
                rest.split(" · ").collect()
            };
            rest.iter().fold(head.to_owned(), |all, part| {
                all + "\n  " + &text::shortened(part, width.saturating_sub(4))
            })
        }
        _ => line.to_owned(),
    }
}

/// A remaining time in whole seconds.
fn clock(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds} s"),
        _ => words::span(Nanos::from_secs(seconds)),
    }
}

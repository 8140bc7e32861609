//! A campaign on the terminal: progress, each failure as it is found, and at the end a summary.
//!
//! Progress goes to the standard error: a bar if that is a terminal, else plain lines. The summary goes to
//! the standard output.

mod cases;
mod findings;
mod line_coverage;
mod notes;
mod passed;
mod progress;
mod summary;
mod table;

use super::words;
use crate::record::{
    CampaignEnd, CampaignEvent, CampaignStart, RunRecord, ShrunkRun, Sink, Status,
};
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::experiment::verification::Milestone;
use chaos::finding::Signature;
use chaos::plan::Property;
use chaos::plan::Size;
use chaos::text;
use chaos::text::Paint;
use chaos_os::sync::lock;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use progress::Progress;
use std::collections::BTreeSet;
use std::io::{self, IsTerminal, Write};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};
use summary::Detail;
use table::{Part, table};

/// Failures that are reported as they are found; all are in the summary.
const REPORTED_AT_ONCE: u64 = 5;

/// The least time between two updates of the table below the bar.
const REDRAW: Duration = Duration::from_millis(100);

const TICK: Duration = Duration::from_millis(200);

/// Reports a campaign on the terminal.
pub struct Terminal {
    progress: Progress,
    face: Face,
    paint: Paint,
    out: Box<dyn Write + Send>,
    /// Failures so far.
    failed: u64,
    /// Whether each finding takes so long that its commands should not wait for the summary.
    is_slow: bool,
    /// Whether all workloads are test commands, which have no operations, faults or nodes.
    is_test: bool,
    /// Whether the user knows that clients slow the campaign down.
    has_named_cost: bool,
    /// The command that replays the last provisional counterexample.
    provisional: String,
    /// The failure whose fix `--verify` tests, until a run has failed.
    verifies: Option<Signature>,
    /// What the bar shows, also while no event comes.
    shown: Arc<Mutex<Progress>>,
    detail: Detail,
    began: Instant,
    /// When the table below the bar was last updated.
    drawn: Option<Instant>,
}

enum Face {
    Bar(ProgressBar),
    Lines(Plain),
}

impl Terminal {
    pub fn new(verbose: bool) -> Terminal {
        let face = match io::stderr().is_terminal() {
            true => Face::Bar(ProgressBar::hidden()),
            false => Face::Lines(Plain::new(Box::new(io::stderr()))),
        };
        let detail = if verbose { Detail::Verbose } else { Detail::Brief };
        Terminal { detail, ..Terminal::with(face, stdout_paint(), Box::new(io::stdout())) }
    }

    /// Reports only the progress.
    pub fn without_end(self) -> Terminal {
        Terminal { out: Box::new(io::sink()), ..self }
    }

    fn with(face: Face, paint: Paint, out: Box<dyn Write + Send>) -> Terminal {
        let (progress, began) = (Progress::default(), Instant::now());
        let (failed, detail, drawn) = (0, Detail::Brief, None);
        let (is_slow, shown) = Default::default();
        Terminal {
            progress,
            face,
            paint,
            out,
            failed,
            is_slow,
            is_test: false,
            has_named_cost: false,
            provisional: String::new(),
            verifies: None,
            shown,
            detail,
            began,
            drawn,
        }
    }

    fn start(&mut self, start: &CampaignStart) -> io::Result<()> {
        self.began = Instant::now();
        self.progress = Progress::of(start);
        self.verifies = start.verifies().map(crate::record::SavedFinding::signature);
        self.say(&headline(start))?;
        let faults = start.workloads.iter().flat_map(|workload| &workload.faults);
        let faults: BTreeSet<&str> = faults.map(String::as_str).collect();
        let faults = faults.into_iter().collect::<Vec<_>>().join(", ");
        self.is_test = start.workloads.iter().all(|workload| workload.test);
        if !self.is_test {
            let faults = if faults.is_empty() { "none".into() } else { text::one_line(&faults) };
            self.say(&format!("faults: {faults}"))?;
        }
        for version in &start.versions {
            self.say(&format!("under test: {}", text::one_line(version)))?;
        }
        if let Some(verification) = start.verification() {
            self.say(&words::changes(verification))?;
            if verification.finding.before.is_none() {
                self.say(
                    "warning: this failure was never measured, so these runs can only show that it is not fixed",
                )?;
            }
        }
        // The summary repeats the warnings, but they may be a reason to stop a long campaign now.
        let mut early: Vec<_> = start.diagnostics.iter().map(|it| (it.clone(), None)).collect();
        for workload in &start.workloads {
            early.extend(workload.diagnostics.iter().map(|it| (it.clone(), Some(&*workload.name))));
        }
        for (diagnostic, workload) in early {
            let severity = start.severity(&diagnostic, workload).min(Severity::Warning);
            if severity == Severity::Warning {
                self.say(&format!("warning: {}", text::one_line(&diagnostic.to_string())))?;
            }
        }
        if !start.regressions().is_empty() {
            let known = words::count(start.regressions().len() as u64, "known failure");
            self.say(&format!("{known} run first"))?;
        }
        match &mut self.face {
            Face::Bar(bar) => {
                bar.set_length(self.progress.executions().1.unwrap_or(0));
                bar.set_style(style(start));
                bar.set_message(self.progress.line(Duration::ZERO));
                bar.set_draw_target(ProgressDrawTarget::stderr());
                bar.enable_steady_tick(TICK);
                let (bar, shown, began) = (bar.downgrade(), Arc::clone(&self.shown), self.began);
                thread::spawn(move || {
                    while let Some(bar) = bar.upgrade().filter(|bar| !bar.is_finished()) {
                        let line = beside_bar(&lock(&shown), began.elapsed());
                        bar.set_message(line);
                        thread::sleep(TICK);
                    }
                });
                Ok(())
            }
            Face::Lines(lines) => lines.start(&self.progress),
        }
    }

    fn ended(&mut self, run: &RunRecord) -> io::Result<()> {
        let is_announced = self.progress.has_failed(&run.workload, run.seed);
        self.progress.ended(run);
        if let Some(runs) = self.progress.begins_new_runs(run, self.began.elapsed()) {
            self.say(&format!("searching with {}", words::count(runs, "new run")))?;
        }
        self.refresh();
        if !is_announced {
            self.announce(run)?;
        }
        let cost = run
            .diagnostics
            .iter()
            .find(|diagnostic| matches!(diagnostic, Diagnostic::CostlyClients { .. }));
        if let Some(cost) = cost.filter(|_| !self.progress.is_complete())
            && !std::mem::replace(&mut self.has_named_cost, true)
        {
            self.say(&format!("note: {}", cost.with_fix()))?;
        }
        // A campaign may go on for hours.
        let is_first =
            run.status == Status::Invalid && !run.is_accepted() && self.failed <= REPORTED_AT_ONCE;
        if is_first && self.is_slow && !self.progress.is_complete() {
            self.say(&format!("reproduce it: {}", text::one_line(&run.replay)))?;
        }
        Ok(())
    }

    fn shrinking(&mut self, run: &RunRecord, size: Option<Size>) -> io::Result<()> {
        let run = words::recorded(run, self.progress.several().is_some());
        if self.is_test {
            self.progress.follow_up(format!("looking for the cause of {run}"));
            return self.say(&format!("looking for the cause of {run}"));
        }
        self.progress.shrinking(&run, size);
        if size.is_none() {
            self.say(&format!("shrinking {run}"))?;
        }
        Ok(())
    }

    fn shrunk(&mut self, shrunk: &ShrunkRun) -> io::Result<()> {
        let replay = text::one_line(&shrunk.replay);
        match shrunk.rate {
            _ if !self.is_slow => Ok(()),
            None => {
                for line in shrunk.cause.iter().filter(|_| shrunk.is_test) {
                    self.say(&text::one_line(line))?;
                }
                self.say(&format!("its counterexample: {replay}"))
            }
            Some(_) => self.say(&format!("after a fix: {replay} --verify")),
        }
    }

    fn announce(&mut self, run: &RunRecord) -> io::Result<()> {
        if self.detail == Detail::Verbose {
            let origin = run
                .lineage
                .as_ref()
                .map(|lineage| format!(" ({})", text::one_line(&lineage.origin())));
            self.say(&over(run, self.progress.several().is_some(), &origin.unwrap_or_default()))?;
        } else if run.status == Status::Invalid && !run.is_accepted() {
            self.failed += 1;
            match self.failed {
                ..=REPORTED_AT_ONCE => {
                    self.say(&over(run, self.progress.several().is_some(), ""))?;
                }
                failed if failed == REPORTED_AT_ONCE + 1 => {
                    self.say("more failures are in the summary at the end")?;
                }
                _ => {}
            }
        }
        // Further trials may take long, and cannot change this.
        let open = run.failures.iter().filter(|failure| !failure.is_accepted);
        if let Some(signature) = self.verifies.take_if(|_| open.clone().next().is_some()) {
            self.say(match open.clone().any(|failure| signature.recurs_in(failure)) {
                true => "that is the same failure",
                false => "that is another failure",
            })?;
        }
        Ok(())
    }

    fn repeating(&mut self, run: &RunRecord, how: &str) {
        let run = words::recorded(run, self.progress.several().is_some());
        self.progress.follow_up(format!("repeating {run} {how}"));
    }

    fn refresh(&mut self) {
        match &mut self.face {
            Face::Bar(bar) => {
                let (done, all) = self.progress.executions();
                bar.set_length(all.unwrap_or(0));
                bar.set_position(done);
                lock(&self.shown).clone_from(&self.progress);
                let due = self.drawn.is_none_or(|drawn| drawn.elapsed() > REDRAW);
                if let Some(parts) = self.progress.several().filter(|_| due) {
                    bar.set_prefix(live(parts));
                    self.drawn = Some(Instant::now());
                }
            }
            Face::Lines(lines) => lines.update(&self.progress),
        }
    }

    fn finish(&mut self, end: &CampaignEnd) -> io::Result<()> {
        match &mut self.face {
            Face::Bar(bar) => bar.finish_and_clear(),
            Face::Lines(lines) => lines.finish(),
        }
        self.out.write_all(summary::summary(end, self.detail, self.paint).as_bytes())?;
        self.out.flush()
    }

    /// Prints a line above the progress.
    fn say(&mut self, line: &str) -> io::Result<()> {
        let line = &text::without_ci_commands(line);
        match &mut self.face {
            Face::Bar(bar) => bar.suspend(|| writeln!(io::stderr(), "{line}")),
            Face::Lines(lines) => lines.say(line),
        }
    }
}

impl Sink for Terminal {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        match event {
            CampaignEvent::Started(start) => return self.start(start),
            CampaignEvent::RunStarted { workload, seed } => {
                self.is_slow = true;
                self.progress.started(workload, *seed);
            }
            &CampaignEvent::Reached { seed, time, duration } => {
                self.progress.reached(seed, time, duration, self.began.elapsed());
            }
            &CampaignEvent::IsAt { seed, status, time } => self.progress.is_at(seed, status, time),
            CampaignEvent::TrialEnded => self.progress.trial_ended(),
            CampaignEvent::Failed(run) => {
                self.progress.failed(run);
                self.announce(run)?;
            }
            CampaignEvent::Estimated(estimate) => self.progress.estimated(*estimate),
            CampaignEvent::Recalled(run) => self.progress.recalled(run),
            CampaignEvent::RunEnded(run) => return self.ended(run),
            CampaignEvent::Watching { workload, seed, failure, containers, time } => {
                let (workload, containers) = (text::one_line(workload), containers.join("`, `"));
                self.say(&format!("run {seed} of {workload}: {}", text::one_line(failure)))?;
                self.say(&format!(
                    "`{}` may be a slow job: watching the project once for {} (`patience`) without faults; \
                     `x-chaos-job: false` in its service skips that",
                    text::one_line(&containers),
                    words::span(*time)
                ))?;
            }
            CampaignEvent::Examining(_) if self.is_test => {}
            CampaignEvent::Examining(run) => self.repeating(run, "with fewer faults"),
            CampaignEvent::Measuring(run) => self.repeating(run, "under other schedules"),
            CampaignEvent::Verifying { title, schedules, trials, done } => {
                self.progress.verifying(*done, *trials, self.began.elapsed());
                let title = text::one_line(title);
                self.say(&format!(
                    "the counterexample no longer shows the failure; trying {schedules} other schedules for: {title}"
                ))?;
            }
            CampaignEvent::Verified(Milestone::Trial) => self.progress.verification_advanced(),
            CampaignEvent::Verified(_) if self.verifies.is_none() => {}
            CampaignEvent::Verified(Milestone::Schedules(count)) => {
                self.say(&format!("the counterexample passes, also in {count} other schedules"))?;
            }
            CampaignEvent::Verified(Milestone::Originals) => {
                self.say("the larger run in which it was found passes")?;
            }
            CampaignEvent::Controlling { workload, seed } => {
                self.progress.work_left = None;
                let run = words::run(workload, *seed, self.progress.several().is_some());
                self.progress.follow_up(format!(
                    "repeating {run} with one client and no fault, as a control"
                ));
            }
            CampaignEvent::Narrowed { run, needs } => {
                let run = words::recorded(run, self.progress.several().is_some());
                self.say(&format!("the failure of {run} {needs}"))?;
            }
            CampaignEvent::Shrinking { run, size } => self.shrinking(run, *size)?,
            CampaignEvent::Provisional { replay } if *replay != self.provisional => {
                self.provisional.clone_from(replay);
                self.say(&format!("the smallest case so far: {}", text::one_line(replay)))?;
            }
            CampaignEvent::Provisional { .. } => {}
            &CampaignEvent::WorkLeft { percent } => self.progress.work_left = Some(percent),
            CampaignEvent::Shrunk(shrunk) => self.shrunk(shrunk)?,
            CampaignEvent::Interrupted => self.say("interrupted: stopping the runs in progress")?,
            CampaignEvent::Ended(end) => return self.finish(end),
        }
        self.refresh();
        Ok(())
    }
}

fn beside_bar(progress: &Progress, elapsed: Duration) -> String {
    /// The bar of [`style`], with its spaces.
    const BAR: usize = 15;
    let width = terminal_size::terminal_size_of(io::stderr()).map_or(80, |(width, _)| width.0);
    progress::fitted(&progress.line(elapsed), BAR + progress.count().len(), width.into())
}

fn style(start: &CampaignStart) -> ProgressStyle {
    let template = match (start.runs, start.workloads.len()) {
        (Some(_), 0 | 1) => "{bar:12} {pos}/{len} {msg}",
        (Some(_), _) => "{bar:12} {pos}/{len} {msg}\n{prefix}",
        (None, 0 | 1) => "{spinner} {pos} done · {msg}",
        (None, _) => "{spinner} {pos} done · {msg}\n{prefix}",
    };
    ProgressStyle::with_template(template)
        .unwrap_or_else(|_| ProgressStyle::default_bar())
        .progress_chars("━╸─")
}

fn headline(start: &CampaignStart) -> String {
    if let Some(finding) = start.verifies() {
        return format!("verifying a fix of {} on {}", finding.id, text::one_line(&start.world));
    }
    let seed = start.seed;
    let seeds = match start.runs {
        Some(1) => format!("seed {seed}"),
        _ => format!("seeds from {seed}, at most {} in parallel", start.jobs),
    };
    let runs =
        start.runs.map_or("no fixed number of runs".to_owned(), |runs| words::count(runs, "run"));
    let runs = match start.workloads.len() {
        0 | 1 => runs,
        workloads => format!("{runs} of {workloads} workloads"),
    };
    let workload = text::one_line(&start.workload);
    format!("{workload}: {runs} ({seeds}) on {}", text::one_line(&start.world))
}

/// The table below the bar, cut to the size of the terminal.
fn live(parts: &[Part]) -> String {
    let size = terminal_size::terminal_size_of(io::stderr());
    let (width, height) = size.map_or((80, 24), |(width, height)| (width.0, height.0));
    let rows = table(parts, usize::from(height).saturating_sub(5), Paint::new(false));
    let width = usize::from(width).saturating_sub(2);
    let rows: Vec<_> = rows.iter().map(|row| text::shortened(row, width)).collect();
    rows.join("\n")
}

/// A finished run in a line.
fn over(run: &RunRecord, several: bool, origin: &str) -> String {
    let what = match (run.violation(), run.unknown()) {
        _ if run.is_accepted() => {
            format!("accepted: {}", text::one_line(&run.failures[0].title.to_string()))
        }
        (Some(violation), _) if violation.property == Property::TESTS => {
            text::one_line(&violation.summary).into_owned()
        }
        (Some(violation), _) => {
            format!("{} violated: {}", violation.property, text::one_line(&violation.summary))
        }
        (None, Some(reason)) => format!("unknown: {}", text::one_line(reason)),
        (None, None) => format!("valid, {}", words::span(run.cluster_time)),
    };
    format!("{}{origin}: {what}", words::recorded(run, several))
}

/// The time between two plain lines doubles from the first to the second. They are written even if nothing has changed.
const INTERVALS: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(60));

/// Progress as plain lines.
struct Plain {
    shared: Arc<Mutex<Shared>>,
    /// Dropping it ends the writing thread.
    clock: Option<Sender<()>>,
}

struct Shared {
    progress: Progress,
    began: Instant,
    out: Box<dyn Write + Send>,
}

impl Plain {
    fn new(out: Box<dyn Write + Send>) -> Plain {
        let shared = Shared { progress: Progress::default(), began: Instant::now(), out };
        Plain { shared: Arc::new(Mutex::new(shared)), clock: None }
    }

    fn start(&mut self, progress: &Progress) -> io::Result<()> {
        let mut shared = lock(&self.shared);
        (shared.progress, shared.began) = (progress.clone(), Instant::now());
        shared.write()?;
        drop(shared);
        let (clock, ticks) = mpsc::channel();
        let shared = Arc::clone(&self.shared);
        thread::spawn(move || {
            let mut interval = INTERVALS.0;
            while ticks.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                interval = INTERVALS.1.min(interval * 2);
                // The summary reports if the terminal is gone.
                let _ = lock(&shared).write();
            }
        });
        self.clock = Some(clock);
        Ok(())
    }

    fn update(&mut self, progress: &Progress) {
        lock(&self.shared).progress = progress.clone();
    }

    fn say(&mut self, line: &str) -> io::Result<()> {
        writeln!(lock(&self.shared).out, "{line}")
    }

    fn finish(&mut self) {
        self.clock = None;
    }
}

impl Shared {
    fn write(&mut self) -> io::Result<()> {
        let (count, line) = (self.progress.count(), self.progress.line(self.began.elapsed()));
        writeln!(self.out, "{count} done · {line}")
    }
}

/// Colours if the standard output is a terminal that has them, unless `NO_COLOR` is set.
pub fn stdout_paint() -> Paint {
    let refused = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    Paint::new(io::stdout().is_terminal() && !refused && !dumb)
}

#[cfg(test)]
mod tests;

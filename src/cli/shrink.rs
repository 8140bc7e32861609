//! `chaos shrink`: reduces a failing run to the few events that matter.

use super::args::ShrinkArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::{complain, say};
use crate::campaign::{
    ReplayCommand, TrialWorld, WorldNeeds, conclude, folders, interrupt_on_signals,
    keep_regression, workloads,
};
use crate::record::CampaignEvent;
use crate::record::{Rate, SavedFinding};
use crate::report::folder;
use crate::report::stored::reproducer::Reproducer;
use crate::shell::quoted;
use anyhow::anyhow;
use chaos::check::{check, foremost};
use chaos::experiment::measurement::measure;
use chaos::experiment::{Context, Experiment, WorkBudget};
use chaos::explanation::Run;
use chaos::explanation::counterexample_size;
use chaos::explanation::machine::{explanation, narrowed_dimensions};
use chaos::facts::Recorded;
use chaos::finding::failures;
use chaos::plan::{Plan, Size};
use chaos::shrink::{self, Deadline, Goal, Shrunk, Trials};
use chaos::targets::Targets;
use chaos::text::one_line;
use chaos::world::World;
use chaos_checker::Budget;
use chaos_node::Nanos;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// The shortest time between two lines of progress.
const PACE: Duration = Duration::from_millis(500);

/// The default budget in a deterministic mode.
const WORK: u64 = 4 * WorkBudget::PER_FINDING;

/// The default time limit in real time.
const TIME: Duration = Duration::from_secs(30);

/// How often a plan is executed to see a violation on real processes.
const ATTEMPTS: usize = 10;

/// The plan that the command line names.
pub(super) fn plan(args: &ShrinkArgs, targets: &Targets) -> Result<Plan, Failure> {
    workloads::plan(
        &args.what,
        (args.seed, args.boot),
        args.mutant.as_deref(),
        &args.node_args,
        (&args.world, &args.out),
        targets,
    )
}

pub(super) fn shrink(
    plan: &Plan,
    args: &ShrinkArgs,
    targets: &Targets,
) -> Result<ExitCode, Failure> {
    let keeper = args
        .keep_regression
        .as_deref()
        .map(|file| Ok((file, workloads::from_file(file, targets)?)))
        .transpose()?;
    let needs = WorldNeeds::of(plan, &args.world, args.jobs);
    let name = format!("shrunk-{}", plan.id.workload);
    let (world, out) = needs.open(targets, || folders::create(&args.out, &name))?;
    let world = &*world;
    let (began, deadline) = (Instant::now(), deadline(args, world)?);
    let Some((goal, execution)) = violation(plan, args.log.as_ref(), world, targets, &deadline)
    else {
        // Nothing is left behind.
        let _ = std::fs::remove_dir(&out).and_then(|()| std::fs::remove_dir(&args.out));
        return nothing(plan, args, world, &deadline);
    };
    complain(&goal.signature.to_string());
    if !plan.target.is_test() {
        complain(&format!("from a plan of {}", Size::of(plan)));
    }
    let start = (plan, Some(execution));
    let show = trial_counter();
    let shown = &TrialWorld::shown(world, &show);
    let mut found = shrink::shrink_to(start, &goal, shown, targets, &deadline, &mut progress());
    let took = Nanos::from_secs(began.elapsed().as_secs().max(1));
    let Some(execution) = found.execution.take() else {
        return nothing(plan, args, world, &deadline);
    };
    let replay = ReplayCommand::of_folder(&out, &args.world).to_string();
    let outcomes = check(&found.plan, &execution, &Budget::default());
    let failures = failures(&found.plan, &execution, &outcomes, &|_| false);
    let size = counterexample_size(&found.plan, &execution, &outcomes);
    let summary = save(&found.plan, execution, world, &out, &replay, &deadline)?;
    if let Some(((file, workload), failure)) = keeper.zip(failures.first()) {
        let trials = Trials { world: shown, targets, stop: &|| deadline.is_interrupted() };
        let function =
            |lab| measure(lab, found.plan.clone(), None, failure.signature(), Nanos::MAX);
        let experiment = Experiment::new(&Arc::new(Context::new(world.kind())), function);
        let measured = conclude(trials, experiment, None).value;
        let finding = SavedFinding::of(failure, measured.rate, measured.witnesses);
        Reproducer { finding: finding.clone(), plan: measured.plan }.write(&out).unavailable()?;
        let path =
            keep_regression(&found.plan, (failure, finding), world.kind(), (file, &workload))?;
        complain(&format!("saved it in {}", path.display()));
    }
    let outcome = outcome(&found, size, world, &deadline, &continuation(args, &out, took));
    let often = match found.replays {
        Some(Rate { failed, of }) => format!(" (it reproduced in {failed} of {of} replays)"),
        None => String::new(),
    };
    say(&format!("{summary}\n\n{outcome}\n\nreplay{often}:\n{replay}\n"))?;
    Ok(ExitCode::Violation)
}

/// Says how small the result is, and why the search has ended.
fn outcome(
    found: &Shrunk,
    shown: Size,
    world: &dyn World,
    deadline: &Deadline,
    continuation: &str,
) -> String {
    let (size, trials) = (Size::of(&found.plan), found.passes.trials());
    let is_empty = size.operations + size.faults + size.steps == 0 && !found.plan.is_preemptive();
    let end = match found.minimal {
        true => "nothing more can be removed",
        false if is_empty => "it needs no fault and no operation",
        false if size.is_readable() && !deadline.is_over() && !found.plan.target.is_test() => {
            "that is small enough to read"
        }
        false if deadline.is_interrupted() => "it was interrupted, so it may not be minimal",
        false if found.is_out_of_time => "the time limit was reached, so it may not be minimal",
        false => "its budget is used up, so it may not be minimal",
    };
    let end = world.breakdown().unwrap_or_else(|| end.to_owned());
    let end = match found.minimal || is_empty {
        true => end,
        false => {
            format!("{end}\n\ncontinue:\n{continuation}")
        }
    };
    match found.plan.target.is_test() {
        true => format!("{trials} trials: {end}"),
        false => format!("shrunk to {shown} in {trials} trials: {end}"),
    }
}

/// The command that shrinks the result for twice as long.
fn continuation(args: &ShrinkArgs, out: &Path, took: Nanos) -> String {
    let (folder, world) = (quoted(&out.to_string_lossy()), &args.world);
    let log = args
        .log
        .as_ref()
        .map_or(String::new(), |it| format!(" {}", quoted(&format!("--log={it}"))));
    let time = args.time.unwrap_or(took) * 2;
    format!("chaos shrink {folder}{world}{log} --time {time}")
}

fn deadline(args: &ShrinkArgs, world: &dyn World) -> Result<Deadline, Failure> {
    let interrupt = interrupt_on_signals().unavailable()?;
    let deadline = match args.time {
        None if world.kind().is_deterministic() => {
            Deadline::for_shrinking(world, &WorkBudget::new(WORK), &interrupt).minimizing()
        }
        time => Deadline::after(time.map_or(TIME, Duration::from), &interrupt),
    };
    Ok(if args.until_readable { deadline.or_readable() } else { deadline })
}

/// Ends where no violation came back. On real processes that proves nothing.
fn nothing(
    plan: &Plan,
    args: &ShrinkArgs,
    world: &dyn World,
    deadline: &Deadline,
) -> Result<ExitCode, Failure> {
    if deadline.is_over() {
        let what = args.what.display();
        let advice = if deadline.is_interrupted() { "" } else { "; try a longer --time" };
        say(&format!("{what}: stopped before a violation reproduced{advice}\n"))?;
        return Ok(ExitCode::Unknown);
    }
    let logged =
        args.log.as_ref().map_or(String::new(), |it| format!(" with `{it}` in a node's log"));
    let message = format!("{}: no violation{logged}, nothing to shrink", args.what.display());
    let has_changed =
        args.world.exact && args.log.is_none() && folder::read_failure(&args.what, plan).is_some();
    match world.kind().is_deterministic() {
        true if has_changed => Err(anyhow!(
            "{message}. Your program or chaos has changed since this run failed. After an upgrade of chaos, \
             shrink the run that this command saves:\nchaos replay {} --build current --search 10m",
            quoted(&args.what.to_string_lossy())
        )).usage(),
        true => Err(anyhow!(message)).usage(),
        false => {
            say(&format!("{message}\n"))?;
            Ok(ExitCode::Unknown)
        }
    }
}

/// The violation that the plan shows first, and an execution with it.
fn violation(
    plan: &Plan,
    log: Option<&String>,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
) -> Option<(Goal, Recorded)> {
    let attempts = if world.kind().is_deterministic() { 1 } else { ATTEMPTS };
    let stop = || deadline.is_over();
    let judge = |plan: &Plan, execution: &Recorded| {
        let outcomes = check(plan, execution, &Budget { expired: &stop, ..Budget::default() });
        let goal = Goal::new(foremost(&outcomes)?.kind(), log.cloned());
        goal.is_logged(execution).then_some(goal)
    };
    let trials = Trials { world, targets, stop: &stop };
    let found = trials.first(attempts, &|_| world.complete(plan.clone()), &judge)?;
    Some((found.what, found.execution))
}

/// Prints the size of the smallest plan now and then. For a test it prints the dimensions that the failure needs.
fn progress() -> impl FnMut(&Plan, &Recorded) {
    let (began, mut last, mut needs) = (Instant::now(), None, None);
    move |plan: &Plan, _: &Recorded| {
        let seconds = began.elapsed().as_secs_f64();
        if plan.target.is_test() {
            let now = plan.exact.machine.as_deref().and_then(narrowed_dimensions);
            if let Some(text) = now.as_ref().filter(|_| now != needs) {
                complain(&format!("{seconds:5.1} s: {text}"));
            }
            needs = now;
        } else if last.is_none_or(|last: Instant| last.elapsed() > PACE) {
            last = Some(Instant::now());
            complain(&format!("{seconds:5.1} s: a plan of {}", Size::of(plan)));
        }
    }
}

/// Prints the number of the present trial every few seconds.
fn trial_counter() -> impl Fn(&CampaignEvent) + Sync {
    const INTERVAL: u64 = 5;
    let (began, ended, lines) = (Instant::now(), AtomicU64::new(0), AtomicU64::new(0));
    move |event| {
        let trial = 1 + ended.fetch_add(matches!(event, CampaignEvent::TrialEnded).into(), Relaxed);
        let due = began.elapsed().as_secs() / INTERVAL;
        if lines.fetch_max(due, Relaxed) < due {
            let phase = match event {
                CampaignEvent::IsAt { status, time, .. } => {
                    format!(" at {}, {status}", chaos::explanation::words::span(*time))
                }
                _ => String::new(),
            };
            complain(&format!("{:5.1} s: trial {trial}{phase}", began.elapsed().as_secs_f64()));
        }
    }
}

/// Saves a run, and returns its violation with its cause.
pub(super) fn save(
    plan: &Plan,
    execution: Recorded,
    world: &dyn World,
    folder: &Path,
    replay: &str,
    deadline: &Deadline,
) -> Result<String, Failure> {
    let execution = &world.record_unless(plan, execution, &|| deadline.is_interrupted());
    let outcomes = check(plan, execution, &Budget::default());
    let run = Run { plan, execution, outcomes: &outcomes, replay, world: world.name() };
    folder::write(folder, &run).unavailable()?;
    let summary =
        foremost(&outcomes).map_or_else(String::new, |violation| violation.summary.clone());
    Ok(explanation(plan, execution)
        .iter()
        .chain(&chaos::workload::steps_of(plan))
        .fold(summary, |text, line| text + "\n" + &one_line(line)))
}

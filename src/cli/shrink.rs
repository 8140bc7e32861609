//! `chaos shrink`: reduces a failing run to the few events that matter.

use super::args::ShrinkArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::replay::restore_environment;
use super::say::{complain, say};
use crate::campaign::{
    ReplayCommand, WorldNeeds, folders, interrupt_on_signals, quoted, workloads,
};
use crate::record::Replays;
use crate::report::folder;
use anyhow::anyhow;
use chaos::check::{ViolationKind, check, foremost};
use chaos::plan::{Plan, Size};
use chaos::shrink::{self, Deadline, Trials};
use chaos::story::Run;
use chaos::targets::Targets;
use chaos::world::World;
use chaos_checker::Budget;
use chaos_property::Execution;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

/// The shortest time between two lines of progress.
const PACE: Duration = Duration::from_millis(500);

/// How often a plan is executed to see a violation on real processes.
const ATTEMPTS: usize = 10;

pub(super) fn shrink(args: &ShrinkArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    restore_environment(&args.what, &args.world);
    let plan =
        workloads::plan(&args.what, args.seed, args.mutant.as_deref(), &args.node_args, targets)?;
    let needs = WorldNeeds {
        options: &args.world,
        jobs: args.jobs,
        run_timeout: None,
        systems: vec![&plan.target],
        sizes: BTreeSet::from([plan.nodes]),
    };
    let name = format!("shrunk-{}", plan.workload);
    let (world, out) = needs.open(targets, || folders::create(&args.out, &name))?;
    let world = &*world;
    let deadline = Deadline::after(args.time.into(), &interrupt_on_signals().unavailable()?);
    let Some(kind) = violation(&plan, world, targets, &deadline) else {
        // Nothing is left behind.
        let _ = std::fs::remove_dir(&out).and_then(|()| std::fs::remove_dir(&args.out));
        return nothing(args, world, &deadline);
    };
    complain(&format!("{kind}\nfrom {}", Size::of(&plan)));
    let found = shrink::shrink(&plan, &kind, world, targets, &deadline, &mut progress());
    let Some(execution) = found.execution else {
        return nothing(args, world, &deadline);
    };
    let replay = ReplayCommand::of_folder(&out, &args.world).to_string();
    let summary = save(&found.plan, execution, world, &out, &replay)?;
    let (size, trials) = (Size::of(&found.plan), found.trials);
    let end = if found.minimal { "nothing more can be removed" } else { "the time is over" };
    let end = world.breakdown().unwrap_or_else(|| end.to_owned());
    let end = match found.minimal {
        true => end,
        false => {
            let (folder, world) = (quoted(&out.to_string_lossy()), &args.world);
            format!("{end}\n\ncontinue:\nchaos shrink {folder}{world} --time {}", args.time * 2)
        }
    };
    let often = match found.replays {
        Some(Replays { failed, of }) => format!(" (it came back in {failed} of {of} replays)"),
        None => String::new(),
    };
    say(&format!(
        "{summary}\n\nshrunk to {size} in {trials} trials: {end}\n\nreplay{often}:\n{replay}\n"
    ))?;
    Ok(ExitCode::Violation)
}

/// Ends where no violation came back. On real processes that proves nothing.
fn nothing(args: &ShrinkArgs, world: &dyn World, deadline: &Deadline) -> Result<ExitCode, Failure> {
    if deadline.is_over() {
        let what = args.what.display();
        say(&format!("{what}: stopped before a violation came back; try a longer --time\n"))?;
        return Ok(ExitCode::Unknown);
    }
    let message = format!("{}: no violation, nothing to shrink", args.what.display());
    match world.kind().is_deterministic() {
        true => Err(anyhow!(message)).usage(),
        false => {
            say(&format!("{message}\n"))?;
            Ok(ExitCode::Unknown)
        }
    }
}

/// The kind of violation that the plan shows first.
fn violation(
    plan: &Plan,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
) -> Option<ViolationKind> {
    let attempts = if world.kind().is_deterministic() { 1 } else { ATTEMPTS };
    let stop = || deadline.is_over();
    let judge = |plan: &Plan, execution: &Execution| {
        let outcomes = check(plan, execution, &Budget { expired: &stop, ..Budget::default() });
        foremost(&outcomes).map(|violation| violation.kind())
    };
    let trials = Trials { world, targets, stop: &stop };
    trials.first(attempts, &|_| plan.clone(), &judge).map(|found| found.what)
}

/// Prints the size of the smallest plan now and then.
fn progress() -> impl FnMut(&Plan) {
    let (began, mut last) = (Instant::now(), None);
    move |plan| {
        if last.is_none_or(|last: Instant| last.elapsed() > PACE) {
            last = Some(Instant::now());
            let seconds = began.elapsed().as_secs_f64();
            complain(&format!("{seconds:5.1} s: {}", Size::of(plan)));
        }
    }
}

/// Saves a run, and returns its violation in a sentence.
pub(super) fn save(
    plan: &Plan,
    execution: Execution,
    world: &dyn World,
    folder: &Path,
    replay: &str,
) -> Result<String, Failure> {
    let execution = &world.record(plan, execution);
    let outcomes = check(plan, execution, &Budget::default());
    let run = Run { plan, execution, outcomes: &outcomes, replay, world: world.name() };
    folder::write(folder, &run).unavailable()?;
    Ok(foremost(&outcomes).map_or_else(String::new, |violation| violation.summary.clone()))
}

//! `chaos replay`: repeats one plan.

use super::args::ReplayArgs;
use super::exit::{Blame, Failure};
use super::logs::{LogsSink, look};
use crate::campaign::options::{ReportOptions, RunCount};
use crate::campaign::{
    Campaign, CampaignOptions, Changes, Finished, Inputs, with_present_target, workloads,
};
use crate::record::{SavedFinding, Sink};
use crate::report::folder::read_world;
use crate::report::stored::reproducer::Reproducer;
use anyhow::anyhow;
use chaos::plan::Plan;
use chaos::targets::Targets;
use std::num::NonZeroU64;

/// `--verify` takes the counterexample of a run, if it has one.
pub(super) fn choose_folder(args: &mut ReplayArgs) -> Result<(), Failure> {
    if !args.verify {
        return Ok(());
    }
    // The command may change to the directory of the saved run.
    args.resume = args.resume.as_ref().map(std::path::absolute).transpose().usage()?;
    let mut folders = Reproducer::folders(&args.what);
    if folders.len() > 1 {
        let all: Vec<_> = folders.iter().map(|it| it.display().to_string()).collect();
        return Err(anyhow!("this run has several findings, so verify each: {}", all.join(", ")))
            .usage();
    } else if let Some(folder) = folders.pop_first() {
        args.what = folder;
    }
    Ok(())
}

/// None without `--verify`.
fn reproducer(args: &ReplayArgs) -> Result<Option<Reproducer>, Failure> {
    if !args.verify {
        return Ok(None);
    }
    if let Some(saved) = read_world(&args.what).filter(|it| *it != args.world.kind()) {
        return Err(anyhow!(
            "this failure was measured on `{}`, and its rate says nothing about `{}`: leave out the flag that \
             chooses the mode",
            saved.name(),
            args.world.kind().name()
        ))
        .usage();
    }
    let found = if args.what.join("verdict.json").exists() {
        Reproducer::read(&args.what).usage()?
    } else {
        None
    };
    let unfit =
        || anyhow!("{}: --verify needs the folder of a run that failed", args.what.display());
    found.ok_or_else(unfit).usage().map(Some)
}

/// The plan that the command line names.
pub(super) fn plan(args: &ReplayArgs, targets: &Targets) -> Result<Plan, Failure> {
    if let Some(Reproducer { plan, .. }) = reproducer(args)? {
        plan.check(targets)
            .map_err(|problem| anyhow!("{}: {problem}", args.what.display()))
            .usage()?;
        let plan = with_present_target(plan, &args.what, targets)?;
        // The files of a fix may be newer than the saved date.
        let machine = plan.exact.machine.clone();
        return Ok(if args.world.exact {
            args.world.machine.restore(plan, machine.as_deref())
        } else {
            plan
        });
    }
    workloads::plan(
        &args.what,
        (args.seed, args.boot),
        args.mutant.as_deref(),
        &args.node_args,
        (&args.world, &args.out),
        targets,
    )
}

/// With `--verify`, the finding and what has changed since. `plan` has the programs that are tested now.
pub(super) fn finding(
    args: &ReplayArgs,
    plan: &Plan,
    inputs: &Inputs,
    targets: &Targets,
) -> Result<Option<(SavedFinding, Changes)>, Failure> {
    let Some(saved) = reproducer(args)? else { return Ok(None) };
    let changes = Changes::since(&args.what, (&saved.plan.target, &plan.target), inputs, targets);
    Ok(Some((saved.finding, changes)))
}

pub(super) fn verify(
    plan: Plan,
    (finding, changes): (SavedFinding, Changes),
    args: ReplayArgs,
    targets: &Targets,
) -> Result<Finished, Failure> {
    let (resume, trace) = (args.resume.clone(), trace(&args));
    Campaign::verification(plan, (finding, &changes), options(args), resume.as_deref(), targets)?
        .run(targets, trace)
}

/// `changes` are those of a saved exact run's inputs.
pub(super) fn repeat(
    plan: Plan,
    args: ReplayArgs,
    changes: Option<Vec<String>>,
    targets: &Targets,
) -> Result<Finished, Failure> {
    let trace = trace(&args);
    Campaign::replay(plan, options(args), changes).run(targets, trace)
}

fn trace(args: &ReplayArgs) -> Option<Box<dyn Sink>> {
    args.trace.then(|| Box::new(LogsSink(look(&args.look))) as Box<dyn Sink>)
}

fn options(args: ReplayArgs) -> CampaignOptions {
    CampaignOptions {
        workloads: vec![args.what],
        runs: args.runs.or((!args.verify).then_some(NonZeroU64::MIN)).map(RunCount::Fixed),
        seed: args.seed,
        jobs: args.jobs,
        fail_fast: args.fail_fast,
        keep: !args.verify,
        no_shrink: !args.verify || args.no_shrink,
        out: args.out,
        mutant: args.mutant,
        node_args: args.node_args,
        world: args.world,
        report: ReportOptions { format: args.format, ..ReportOptions::default() },
        ..CampaignOptions::default()
    }
}

//! `chaos replay`: repeats one plan.

use super::args::ReplayArgs;
use super::exit::Failure;
use super::logs::{LogsSink, look};
use crate::campaign::{Campaign, CampaignOptions, Finished, workloads};
use crate::record::Sink;
use chaos::plan::Plan;
use chaos::targets::Targets;

/// The plan that the command line names.
pub(super) fn plan(args: &ReplayArgs, targets: &Targets) -> Result<Plan, Failure> {
    workloads::plan(
        &args.what,
        (args.seed, args.boot),
        args.mutant.as_deref(),
        &args.node_args,
        (&args.world, &args.out),
        targets,
    )
}

/// `changes` are those of a saved exact run's inputs.
pub(super) fn repeat(
    plan: Plan,
    args: ReplayArgs,
    changes: Option<Vec<String>>,
    targets: &Targets,
) -> Result<Finished, Failure> {
    let trace = args.trace.then(|| Box::new(LogsSink(look(&args.look))) as Box<dyn Sink>);
    let options = CampaignOptions {
        workloads: vec![args.what],
        runs: Some(args.runs),
        seed: args.seed,
        jobs: args.jobs,
        fail_fast: args.fail_fast,
        keep: true,
        no_shrink: true,
        out: args.out,
        mutant: args.mutant,
        node_args: args.node_args,
        world: args.world,
        ..CampaignOptions::default()
    };
    Campaign::replay(plan, options, changes).run(targets, trace)
}

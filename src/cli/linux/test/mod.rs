//! `chaos test`: a campaign of one test command. It writes a workload for that, and runs it as `chaos run` does.

mod cache;
mod compile;
mod variables;

pub(super) use compile::capture;

use crate::campaign::options::RunCount;
use crate::campaign::options::WorldOptions;
use crate::campaign::{Campaign, CampaignOptions};
use crate::cli::args::TestArgs;
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::say::complain;
use crate::platform::exact::kernel;
use anyhow::{Context, anyhow};
use chaos::plan::Plan;
use chaos::plan::template::TestCommand;
use chaos::targets::Targets;
use chaos_backend_formats::test_output::IS_VERBOSE;
use chaos_node::Nanos;
use serde_json::json;
use std::fs;
use std::num::NonZeroU64;
use std::path::Path;
use variables::{INHERITED, Variables};

const RUNS: u64 = 10;

pub(super) fn test(args: TestArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let workload = workload(&args)?;
    let file = cache::add("test.yaml", format!("{workload:#}\n").as_bytes());
    let file = file.context("cannot write to the cache").unavailable()?;
    let exact = !args.real_time && kernel::find(None).is_ok();
    if !exact {
        let remedy = if args.real_time {
            ""
        } else {
            ". Build the kernel of exact runs with `chaos kernel`"
        };
        complain(&format!("warning: running in real time, so failures will not reproduce{remedy}"));
    }
    // A test may list its directory, so a file that appeared after the runs could change their replays.
    if let Some(junit) = args.report.junit.as_ref().filter(|path| !path.exists()) {
        let _ = junit.parent().map(fs::create_dir_all).map(|_| fs::write(junit, ""));
    }
    let is_limited = args.budget.is_none() && !args.until_fail;
    let options = CampaignOptions {
        workloads: vec![file],
        runs: args.runs.or(NonZeroU64::new(RUNS).filter(|_| is_limited)).map(RunCount::Fixed),
        budget: args.budget,
        until_fail: args.until_fail,
        jobs: args.jobs,
        seed: args.seed,
        verbose: args.verbose,
        fail_fast: args.fail_fast,
        keep: args.keep,
        no_regressions: true,
        no_shrink: args.no_shrink || !exact,
        out: args.out,
        report: args.report,
        world: WorldOptions { exact, machine: args.machine, ..WorldOptions::default() },
        engine: args.engine,
        ..CampaignOptions::default()
    };
    Ok(ExitCode::of(&Campaign::new(&options, targets)?.run(targets, None)?))
}

/// Gives the plan of a compiled test the programs of the present code.
pub(super) fn rebuild(plan: &mut Plan) -> Result<(), Failure> {
    let Some(server) = &mut plan.target.server else { return Ok(()) };
    let Some(test) = server.test.as_mut().filter(|it| !it.built_by.is_empty()) else {
        return Ok(());
    };
    let stated = test.variables.keys().map(String::as_str).filter(|it| !INHERITED.contains(it));
    test.run = compile::command(&test.built_by, &stated.collect::<Vec<_>>())?.line;
    for command in plan.template.iter_mut().flat_map(|it| &mut it.commands) {
        *command = TestCommand::shell(&command.name, command.kind, command.node, &test.run);
    }
    Ok(())
}

fn workload(args: &TestArgs) -> Result<serde_json::Value, Failure> {
    let Variables { saved: mut variables, passed } = Variables::new(&args.env)?;
    if args.timeout == Some(Nanos::ZERO) {
        return Err(anyhow!("--timeout: expected a time above 0s")).usage();
    }
    let stated: Vec<_> = args.env.iter().filter_map(|it| it.split('=').next()).collect();
    let compiled = compile::command(&args.command, &stated)?;
    variables.extend(compiled.is_verbose.then(|| (IS_VERBOSE.to_owned(), "1".to_owned())));
    let timeouts = args
        .timeout
        .or(compiled.timeout)
        .map_or(json!({}), |it| json!({ "attempt": it.to_string(), "operation": it.to_string() }));
    let first = args.command[0].split_whitespace().next().unwrap_or_default();
    let mut test = json!({ "run": compiled.line, "variables": variables, "hide": [args.out] });
    if compiled.is_built {
        test["built_by"] = json!(args.command);
    }
    let mut target = json!({ "test": test, "env": passed });
    if let Some(pattern) = &args.test_results {
        target["test_results"] = json!(pattern);
    }
    Ok(json!({
        "name": Path::new(first).file_name().map_or("test".into(), |name| name.to_string_lossy()),
        "target": target,
        "timeouts": timeouts,
    }))
}

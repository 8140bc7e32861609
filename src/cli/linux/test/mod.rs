//! `chaos test`: a campaign of one test command. It writes a workload for that, and runs it as `chaos run` does.

mod build;
mod cache;
mod compile;
mod go_logs;
mod variables;

pub(super) use compile::capture;
pub(super) use variables::Variables;

use crate::campaign::options::RunCount;
use crate::campaign::options::WorldOptions;
use crate::campaign::{Campaign, CampaignOptions};
use crate::cli::args::TestArgs;
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::platform::test_output::IS_VERBOSE;
use anyhow::{Context, anyhow};
use build::Build;
use chaos::diagnostic::Diagnostic;
use chaos::plan::Plan;
use chaos::plan::template::TestCommand;
use chaos::targets::Targets;
use chaos_node::Nanos;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroU64;
use std::path::Path;
use variables::INHERITED;

const RUNS: u64 = 10;

pub(super) fn test(args: TestArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let mut untested = Vec::new();
    let workload = workload(&args, &mut untested)?;
    let file = cache::add("test.yaml", format!("{workload:#}\n").as_bytes());
    let file = file.context("cannot write to the cache").unavailable()?;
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
        no_shrink: args.no_shrink,
        real_time: args.real_time,
        out: args.out,
        report: args.report,
        world: WorldOptions {
            write_through: args.write_through,
            machine: args.machine,
            ..WorldOptions::default()
        },
        engine: args.engine,
        ..CampaignOptions::default()
    };
    let campaign = Campaign::new(&options, targets)?.with_diagnostics(&untested);
    Ok(ExitCode::of(&campaign.run(targets, None)?))
}

/// Builds the present code as the programs of a plan were built, and gives the plan its test programs.
pub(super) fn rebuild(plan: &mut Plan, build_command: Option<&str>) -> Result<(), Failure> {
    let test = plan.target.server_mut().and_then(|server| server.test.as_mut());
    let variables = test.as_ref().and_then(|test| test.build_variables.clone());
    let with = |read: &BTreeSet<String>| {
        variables.as_ref().map_or_default(|variables| Build::with(variables, read))
    };
    let mut build = with(&BTreeSet::new());
    if let Some(line) = build_command.or(test.as_ref().and_then(|own| own.build_command.as_deref()))
    {
        build.run(line)?;
    }
    let Some(test) = test.filter(|test| !test.built_by.is_empty()) else {
        build.name_overridden();
        return Ok(());
    };
    let stated = test.variables.keys().map(String::as_str).filter(|it| !INHERITED.contains(it));
    let stated = Vec::from_iter(stated);
    let mut compiled = compile::command(&test.built_by, &stated, &build)?;
    if with(&compiled.read) != build {
        build = with(&compiled.read);
        compiled = compile::command(&test.built_by, &stated, &build)?;
    }
    build.name_overridden();
    test.run = compiled.line;
    for command in plan.load.template.iter_mut().flat_map(|it| &mut it.commands) {
        *command = TestCommand::shell(&command.name, command.kind, command.node, &test.run);
    }
    Ok(())
}

/// Builds the tests. Adds what the workload leaves out to `untested`.
fn workload(args: &TestArgs, untested: &mut Vec<Diagnostic>) -> Result<serde_json::Value, Failure> {
    let Variables { saved: mut variables, passed } = Variables::new(&args.env)?;
    if args.timeout == Some(Nanos::ZERO) {
        return Err(anyhow!("--timeout: expected a time above 0s")).usage();
    }
    let stated: Vec<_> = args.env.iter().filter_map(|it| it.split('=').next()).collect();
    let none = BTreeSet::new();
    let build = Build::with(&Build::variables(&variables, &none), &none);
    if let Some(line) = &args.build_command {
        build.run(line)?;
    }
    let mut compiled = compile::command(&args.command, &stated, &build)?;
    let read = &compiled.read - &passed;
    let build_variables = Build::variables(&variables, &read);
    let informed = Build::with(&build_variables, &read);
    if informed != build {
        compiled = compile::command(&args.command, &stated, &informed)?;
    }
    untested.extend(compiled.lacks_doctests.then_some(Diagnostic::DoctestsLeftOut));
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
    if let Some(line) = &args.build_command {
        test["build_command"] = json!(line);
    }
    if compiled.is_built || args.build_command.is_some() {
        test["build_variables"] = json!(build_variables);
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

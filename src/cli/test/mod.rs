//! `chaos test`: a campaign of one test command. It writes a workload for that, and runs it as `chaos run` does.

mod cache;
mod compile;

pub(super) use compile::{CaptureArgs, capture};

use super::exit::{Blame, ExitCode, Failure};
use super::say::complain;
use crate::campaign::engine::EngineOptions;
use crate::campaign::machine::MachineOptions;
use crate::campaign::options::{ReportOptions, WorldOptions, positive};
use crate::campaign::{Campaign, CampaignOptions};
use crate::exact::kernel;
use crate::secrets::is_secret;
use anyhow::{Context, anyhow};
use chaos::targets::Targets;
use chaos_node::Nanos;
use clap::Args;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::{env, fs};

const RUNS: u64 = 10;

/// The variables that toolchains read, and that hold no secrets. Others would make a run depend on the shell.
const INHERITED: &[&str] = &[
    "HOME",
    "USER",
    "LANG",
    "TZ",
    "LD_LIBRARY_PATH",
    "JAVA_HOME",
    "VIRTUAL_ENV",
    "CONDA_PREFIX",
    "CARGO_HOME",
    "CARGO_TARGET_DIR",
    "RUSTUP_HOME",
    "GOROOT",
    "GOPATH",
    "GOCACHE",
    "GODEBUG",
    "GORACE",
    "GOMAXPROCS",
    "NODE_ENV",
    "NODE_OPTIONS",
    "NODE_PATH",
    "PYTEST_ADDOPTS",
    "PYTEST_PLUGINS",
    "PYTHONDONTWRITEBYTECODE",
    "PYTHONHASHSEED",
    "PYTHONHOME",
    "PYTHONPATH",
    "PYTHONUNBUFFERED",
    "PYTHONWARNINGS",
    "RUST_BACKTRACE",
    "RUST_LOG",
    "RUST_MIN_STACK",
    "RUST_TEST_THREADS",
];
/// Projects name their own variables so, too. Those may be secrets, so only their names are saved.
const PASSED_PREFIXES: [&str; 3] = ["PYTHON", "PYTEST_", "RUST_"];

#[derive(Debug, Args)]
pub(super) struct TestArgs {
    /// Number of runs [default: 10, or unlimited with --budget or --until-fail]
    #[arg(short = 'n', long, value_name = "N", value_parser = positive::<NonZeroU64>)]
    runs: Option<NonZeroU64>,
    /// Start new runs for this long, such as 30m
    #[arg(long, value_name = "TIME")]
    budget: Option<Nanos>,
    /// Run until the command fails
    #[arg(long, conflicts_with = "runs")]
    until_fail: bool,
    /// Stop at the first failure
    #[arg(long)]
    fail_fast: bool,
    /// Number of runs at once [default: adapts to the machine]
    #[arg(short, long, value_name = "N", value_parser = positive::<NonZeroUsize>)]
    jobs: Option<NonZeroUsize>,
    /// Seed of the first run; each following run adds 1 [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// The command fails if it takes longer than this, in virtual time [default: a minute more than Go's own limit, or 11m]
    #[arg(long, value_name = "TIME")]
    timeout: Option<Nanos>,
    /// Set a variable for the command; with only a name, pass yours on without saving its value; can be repeated
    #[arg(short, long, value_name = "NAME[=VALUE]")]
    env: Vec<String>,
    /// Run in real time, where failures do not reproduce
    #[arg(long)]
    real_time: bool,
    /// Print a line for every run, and every test in the table
    #[arg(short, long)]
    verbose: bool,
    /// Save the output of passing runs too
    #[arg(long)]
    keep: bool,
    /// Do not search for the cause of each failure
    #[arg(long)]
    no_shrink: bool,
    /// Folder for results; each campaign creates a new folder in it
    #[arg(long, default_value = "reports", value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    report: ReportOptions,
    #[command(flatten)]
    machine: MachineOptions,
    #[command(flatten)]
    engine: EngineOptions,
    /// The test command, such as `go test -run X`, `pytest`, `cargo test` or `npm test`
    #[arg(
        required = true,
        trailing_var_arg = true,
        value_name = "COMMAND",
        help_heading = "Arguments"
    )]
    command: Vec<String>,
}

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
        runs: args.runs.or(NonZeroU64::new(RUNS).filter(|_| is_limited)),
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

fn workload(args: &TestArgs) -> Result<serde_json::Value, Failure> {
    let (mut variables, mut passed) = inherited();
    for text in &args.env {
        match text.split_once('=') {
            Some(("", _)) => {
                return Err(anyhow!("--env: expected NAME=VALUE or NAME, found `{text}`")).usage();
            }
            Some((name, value)) => {
                passed.remove(name);
                variables.insert(name.to_owned(), value.to_owned());
            }
            None if env::var(text).is_ok() => _ = passed.insert(text.clone()),
            None => return Err(anyhow!("--env: the variable `{text}` is not set")).usage(),
        }
    }
    variables.entry(chaos::test_output::REPORTERS.to_owned()).or_insert_with(|| "1".to_owned());
    variables.retain(|name, _| !passed.contains(name));
    if args.timeout == Some(Nanos::ZERO) {
        return Err(anyhow!("--timeout: expected a time above 0s")).usage();
    }
    let compiled = compile::command(&args.command)?;
    let timeouts = args
        .timeout
        .or(compiled.timeout)
        .map_or(json!({}), |it| json!({ "attempt": it.to_string(), "operation": it.to_string() }));
    let first = args.command[0].split_whitespace().next().unwrap_or_default();
    let test = json!({ "run": compiled.line, "variables": variables, "hide": [args.out] });
    Ok(json!({
        "name": Path::new(first).file_name().map_or("test".into(), |name| name.to_string_lossy()),
        "target": { "test": test, "env": passed },
        "timeouts": timeouts,
    }))
}

/// The variables that are saved with their values, and those that are saved by name.
fn inherited() -> (BTreeMap<String, String>, BTreeSet<String>) {
    let is_known = |name: &str| INHERITED.contains(&name) || name.starts_with("LC_");
    let all = crate::environment::variables().filter(|(name, _)| {
        is_known(name) || PASSED_PREFIXES.iter().any(|it| name.starts_with(it))
    });
    let (saved, passed): (_, BTreeMap<_, _>) = all.partition(|(name, value)| {
        // Options may have a password, or a URL with one.
        let has_secret = value.contains("://")
            || value.split(' ').any(|it| it.starts_with('-') && is_secret(it));
        is_known(name) && !is_secret(name) && !has_secret
    });
    (saved, passed.into_keys().collect())
}

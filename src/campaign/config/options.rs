//! The options of `chaos run`. `campaign.json` stores them, so that a campaign can be resumed and its shards merged.

use super::machine::MachineOptions;
use super::order::Shard;
use crate::shell::quoted;
use chaos::world::WorldKind;
use chaos_node::Nanos;
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// The options that cannot be given with `--resume`, because the campaign's folder already stores their values.
const FIXED: [&str; 32] = [
    "state",
    "read_state",
    "without",
    "tests",
    "tests_in",
    "scenario",
    "random",
    "no_vary",
    "vary_first",
    "date",
    "cpus",
    "coverage",
    "on",
    "shards",
    "on_args",
    "workloads",
    "no_regressions",
    "runs",
    "until_fail",
    "shard",
    "seed",
    "sequential",
    "keep",
    "out",
    "mutant",
    "sim",
    "exact",
    "real_time",
    "isolation",
    "data_dir",
    "images",
    "node_args",
];

#[derive(Clone, Debug, Default, PartialEq, Args, Serialize, Deserialize)]
pub struct CampaignOptions {
    /// Workload files, folders with workload files, or Compose files
    #[arg(required_unless_present = "resume", value_name = "WORKLOAD")]
    pub workloads: Vec<PathBuf>,
    /// Number of runs per workload, or `auto` to try each situation once [default: 1, or unlimited with --budget or --until-fail]
    #[arg(short = 'n', long, value_name = "N")]
    pub runs: Option<RunCount>,
    /// The project's own tests, such as 'pytest tests/e2e': they are the load, and must pass again after the faults
    #[arg(long, value_name = "COMMAND")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tests: Option<String>,
    /// Run those tests inside this service, instead of on this machine
    #[arg(long, value_name = "SERVICE", requires = "tests")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tests_in: Option<String>,
    /// A test that injects its own faults, such as 'pytest test_failover.py' (`chaos help scenarios`)
    #[arg(long, value_name = "COMMAND", conflicts_with = "tests")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<String>,
    /// Leave these services of a Compose project out
    #[arg(long, value_name = "SERVICE", value_delimiter = ',')]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
    /// Start new runs for this long, such as 30m; shrinking a failure takes extra time
    #[arg(long, value_name = "TIME")]
    pub budget: Option<Nanos>,
    /// Stop a run that takes longer than this, such as 2m, and report it as unknown
    #[arg(long, value_name = "TIME")]
    #[serde(default)]
    pub run_timeout: Option<Nanos>,
    /// Run until a property is violated
    #[arg(long, conflicts_with = "runs")]
    pub until_fail: bool,
    /// Run only one part of the campaign, such as 3/16; give all parts the same --seed
    #[arg(long, value_name = "PART/OF", requires = "seed", conflicts_with = "on")]
    pub shard: Option<Shard>,
    /// Continue the interrupted campaign in this folder
    #[arg(long, value_name = "DIR", conflicts_with_all = FIXED)]
    pub resume: Option<PathBuf>,
    /// Number of runs at once [default: adapts to the machine]
    #[arg(short, long, value_name = "N", value_parser = positive::<NonZeroUsize>)]
    pub jobs: Option<NonZeroUsize>,
    /// Seed of the first run; each following run adds 1 [default: random]
    #[arg(long)]
    pub seed: Option<u64>,
    /// Run only random seeds, without the list of situations, the sweep, fault sequences, and faults during startup or at I/O points
    #[arg(long)]
    #[serde(default = "super::stored::was_random", skip_serializing_if = "Clone::clone")]
    pub random: bool,
    /// Finish all runs of a workload before the next workload starts, instead of alternating
    #[arg(long, requires = "runs")]
    pub sequential: bool,
    /// Print a line for every run, not only for failing runs
    #[arg(short, long)]
    pub verbose: bool,
    /// Stop at the first violation
    #[arg(long)]
    pub fail_fast: bool,
    /// Save valid runs too, not only failing runs
    #[arg(long)]
    pub keep: bool,
    /// Save each finding in regressions.jsonl next to its workload; later campaigns run it first, and verify its fix
    #[arg(long)]
    #[serde(default)]
    pub keep_regressions: bool,
    /// Remember this campaign in a folder, and continue the search and the findings of the earlier ones there
    #[arg(long, value_name = "DIR")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<PathBuf>,
    /// Like --state, but leave the folder unchanged, as a pull request should
    #[arg(long, value_name = "DIR", conflicts_with = "state")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_state: Option<PathBuf>,
    /// Do not start with the failures in regressions.jsonl or in the state
    #[arg(long)]
    #[serde(default)]
    pub no_regressions: bool,
    /// Do not shrink failures at the end
    #[arg(long)]
    pub no_shrink: bool,
    /// Folder for results; each campaign creates a new folder in it
    #[arg(long, default_value = "reports", value_name = "DIR")]
    pub out: PathBuf,
    /// Run a target with `test` in real time, as other targets run by default
    #[arg(long, conflicts_with_all = ["sim", "exact"])]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub real_time: bool,
    /// Enable a known bug of the target, see `chaos list`
    #[arg(long)]
    pub mutant: Option<String>,
    #[command(flatten)]
    pub report: ReportOptions,
    #[command(flatten)]
    pub world: WorldOptions,
    #[command(flatten)]
    #[serde(default, skip_serializing_if = "EngineOptions::is_local")]
    pub engine: EngineOptions,
    /// The command that starts a node of your server, or more arguments for a target's `program`
    #[arg(last = true, value_name = "COMMAND", help_heading = None)]
    #[serde(default)]
    pub node_args: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunCount {
    /// `-n auto`: runs continue until the search has tried each of its fault scenarios once.
    Auto,
    #[serde(untagged)]
    Fixed(NonZeroU64),
}

impl FromStr for RunCount {
    type Err = String;

    fn from_str(text: &str) -> Result<RunCount, String> {
        if text == "auto" {
            return Ok(RunCount::Auto);
        }
        positive(text).map(RunCount::Fixed).map_err(|error| format!("{error}, or `auto`"))
    }
}

impl CampaignOptions {
    /// The number of runs per workload. None if `-n auto`, `--budget` or `--until-fail` decides when the campaign ends.
    pub fn fixed_runs(&self) -> Option<u64> {
        match self.runs {
            Some(RunCount::Fixed(runs)) => Some(runs.get()),
            Some(RunCount::Auto) => None,
            None => (!self.until_fail && self.budget.is_none()).then_some(1),
        }
    }

    /// The state to which this campaign adds its night. A shard adds none, because `chaos merge` adds the whole campaign.
    pub fn written_state(&self) -> Option<&Path> {
        self.state.as_deref().filter(|_| self.shard.is_none())
    }

    pub fn is_auto(&self) -> bool {
        self.runs == Some(RunCount::Auto)
    }

    /// With `-n auto`, the first given flag that needs a fixed number of runs instead.
    pub fn conflict_with_auto(&self) -> Option<&'static str> {
        let flags = [
            (self.random, "--random"),
            (self.sequential, "--sequential"),
            (self.shard.is_some(), "--shard"),
            (!self.engine.is_local(), "--on"),
        ];
        flags.into_iter().find(|(is_given, _)| *is_given && self.is_auto()).map(|(_, flag)| flag)
    }

    /// Whether `--tests`, `--scenario` or `--without` modifies the workloads, so that their files and a seed do not reproduce a plan.
    pub fn changes_target(&self) -> bool {
        self.tests.is_some() || self.scenario.is_some() || !self.without.is_empty()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Args, Serialize, Deserialize)]
pub struct ReportOptions {
    /// Also write a JUnit XML file
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Format of the summary on standard output
    #[arg(long, value_enum, default_value = "text")]
    pub format: FormatOption,
    /// Exit with 2 if there is a warning that the workload does not allow
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deny_warnings: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub enum FormatOption {
    /// For people
    #[default]
    Text,
    /// One JSON document, described by `chaos schema report`
    Json,
}

#[derive(Clone, Debug, Default, PartialEq, Args, Serialize, Deserialize)]
pub struct WorldOptions {
    /// Run in the deterministic simulator instead of on real processes
    #[arg(long)]
    pub sim: bool,
    /// Run real processes in virtual time, so that each run is deterministic
    #[arg(long, conflicts_with_all = ["sim", "isolation", "data_dir"])]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exact: bool,
    /// How nodes are isolated from each other
    #[arg(long, value_enum, default_value = "auto", conflicts_with = "sim")]
    pub isolation: IsolationOption,
    /// Keep the nodes' files on this disk during a run, instead of in memory
    #[arg(long, value_name = "DIR", conflicts_with = "sim")]
    pub data_dir: Option<PathBuf>,
    /// In real time, let nodes change your files and reach your Unix sockets
    #[arg(long, conflicts_with_all = ["sim", "exact"])]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub write_through: bool,
    /// Take container images from this OCI layout or archive, or from a directory of them; can be repeated
    #[arg(long, value_name = "PATH", conflicts_with = "sim")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<PathBuf>,
    #[command(flatten)]
    #[serde(default, skip_serializing_if = "MachineOptions::is_default")]
    pub machine: MachineOptions,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub enum IsolationOption {
    /// Network namespaces if they are allowed, otherwise loopback
    #[default]
    Auto,
    /// Network namespaces; fail if they are not allowed
    Namespaces,
    /// Loopback addresses, with relays between the nodes
    Loopback,
}

impl WorldOptions {
    /// The execution mode that `--sim` and `--exact` select.
    pub fn kind(&self) -> WorldKind {
        match (self.sim, self.exact) {
            (true, _) => WorldKind::Sim,
            (_, true) => WorldKind::Exact,
            _ => WorldKind::Processes,
        }
    }
}

/// The options as words of a command line, each after a space.
impl fmt::Display for WorldOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.sim {
            f.write_str(" --sim")?;
        }
        if self.exact {
            f.write_str(" --exact")?;
        }
        match self.isolation {
            IsolationOption::Auto => {}
            IsolationOption::Namespaces => f.write_str(" --isolation namespaces")?,
            IsolationOption::Loopback => f.write_str(" --isolation loopback")?,
        }
        for path in &self.images {
            write!(f, " --images {}", quoted(&path.to_string_lossy()))?;
        }
        match &self.data_dir {
            Some(folder) => write!(f, " --data-dir {}", quoted(&folder.to_string_lossy())),
            None => Ok(()),
        }
    }
}

/// Parses a number of at least 1.
pub fn positive<N: FromStr>(text: &str) -> Result<N, String> {
    text.parse().map_err(|_| "expected a whole number, 1 or more".to_owned())
}

#[derive(Clone, Debug, Default, PartialEq, Args, Serialize, Deserialize)]
#[command(next_help_heading = "On a cluster")]
pub struct EngineOptions {
    /// Run the campaign on this cluster
    #[arg(long, value_enum, value_name = "CLUSTER", requires = "shards")]
    pub on: Option<EngineOption>,
    /// Number of jobs
    #[arg(long, value_name = "N", requires = "on", value_parser = positive::<NonZeroU64>)]
    pub shards: Option<NonZeroU64>,
    /// More arguments for `sbatch` or `kubectl`, such as "--partition=long --time=2:00:00"
    #[arg(long, value_name = "ARGS", requires = "on", allow_hyphen_values = true)]
    pub on_args: Option<String>,
    /// The Kubernetes job, with your image; `chaos schema kubernetes` prints one to start with
    #[arg(long, value_name = "FILE", requires = "on", required_if_eq("on", "kubernetes"))]
    #[serde(default)]
    pub template: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub enum EngineOption {
    /// An array job; all machines must see the folder of --out
    Slurm,
    /// A job for each shard; see --template
    Kubernetes,
}

impl EngineOptions {
    /// Whether the campaign runs on this machine alone.
    pub fn is_local(&self) -> bool {
        self.on.is_none()
    }
}

//! The subcommands and their options, which are the same in every build. Those of `chaos run` are
//! [`CampaignOptions`].

use super::export::Format;
use crate::campaign::machine::MachineOptions;
use crate::campaign::options::EngineOptions;
use crate::campaign::options::{FormatOption, ReportOptions, WorldOptions, positive};
use crate::campaign::remote::pod::Errand;
use crate::campaign::{CampaignOptions, MergeOptions};
use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use std::net::IpAddr;
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::PathBuf;

const EXIT_CODES: &str = "\
Exit codes:
    0  all runs are valid
    1  a property was violated
    2  unknown: a run was inconclusive, evidence is missing, or --deny-warnings met a warning
    3  replay: the saved failure did not reproduce
   64  error on the command line, in a workload or in a history
   69  the machine lacks something, or results could not be saved
   70  bug in chaos
  130  interrupted; the results so far are reported";

/// Finds bugs in distributed systems
#[derive(Debug, Parser)]
#[command(name = "chaos", version, after_help = EXIT_CODES, disable_help_subcommand = true, max_term_width = 100)]
pub(super) struct Cli {
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Write a first workload for the service in this folder
    Init(InitArgs),
    /// Search for failures in many runs of some workloads
    Run(Box<CampaignOptions>),
    /// Run a test command many times, so that its rare failures reproduce
    Test(Box<TestArgs>),
    /// Merge the shards of a campaign into one report
    Merge(MergeOptions),
    /// Repeat a run from its folder, its plan, or a workload and a seed
    Replay(ReplayArgs),
    /// Open the report of a campaign or a run in the browser
    Open(OpenArgs),
    /// Show reports in the browser of another machine
    Serve(ServeArgs),
    /// Print the events of a saved run, one column per node
    Logs(LogsArgs),
    /// Write saved results for another tool, such as Perfetto, Jepsen or Wireshark
    Export(ExportArgs),
    /// Reduce a failing run to the few events that matter
    Shrink(ShrinkArgs),
    /// Find when the failure of an exact run became inevitable
    Why(WhyArgs),
    /// Write one file that reproduces an exact run on another machine
    Pack(PackArgs),
    /// Measure how fast each known bug of a target is found
    Mutants(MutantsArgs),
    /// Check recorded histories
    Check(CheckArgs),
    /// List workloads, targets, mutants, faults, models and properties
    List,
    /// Check whether this machine can run real clusters, and how to fix it
    Doctor,
    /// Build the Linux kernel that exact runs need
    Kernel(KernelArgs),
    /// List or prune the cached images, and the builds that saved exact runs need
    Cache(CacheArgs),
    /// Print the JSON Schema of workload files or of `--format json`, or a job for Kubernetes
    Schema(SchemaArgs),
    /// Print shell completions
    Completions(CompletionsArgs),
    /// Print the manual page
    Man,
    /// Print a page of the manual, or the help of a command. Begin with `chaos help start`
    Help { topic: Vec<String> },
    /// Run a shard of a campaign, as a job of a cluster
    #[command(hide = true)]
    Shard(ShardArgs),
    /// Run a shard of a campaign in a pod of Kubernetes
    #[command(hide = true)]
    Pod(PodArgs),
    /// Talk to a cluster for the campaign that has started this process
    #[command(hide = true)]
    Agent,
    /// Find out how a running project is used, for `chaos init`
    #[command(hide = true)]
    Describe { file: PathBuf },
    /// Record how a build tool starts a test program
    #[command(hide = true)]
    Capture(CaptureArgs),
    /// Run a node for Maelstrom, and carry its messages
    #[command(hide = true)]
    Maelstrom {
        /// The command that starts it
        command: String,
    },
    /// Carry out the order of an exact run, as the first process of its machine
    #[command(hide = true)]
    Inside,
    /// Fork nodes of the built-in protocols on request
    #[cfg_attr(backend, command(name = crate::platform::process::fork_server::COMMAND))]
    #[command(hide = true)]
    ForkServer,
    /// Start the container of a node, or a command in it
    #[command(hide = true)]
    Container {
        state: PathBuf,
        #[arg(last = true)]
        command: Vec<String>,
    },
    /// Host one node as a real process
    #[command(hide = true)]
    Node(NodeArgs),
}

#[derive(Debug, Args)]
pub(super) struct InitArgs {
    /// The command that starts a node [default: asked, or taken from the folder]
    #[arg(long, value_name = "COMMAND")]
    pub(super) run: Option<String>,
    /// Derive the client from curl commands, and try it: any logins, then a write, then a read. Can be repeated; `-` reads them from standard input
    #[arg(long, value_name = "COMMAND", conflicts_with = "client")]
    pub(super) curl: Vec<String>,
    /// What clients do: kv, notes, cart, counter, queue, lock, orders or redis [default: from OpenAPI, asked, or kv]
    #[arg(long, value_name = "KIND")]
    pub(super) client: Option<String>,
    /// The Compose file [default: the usual one, or the only one]
    #[arg(long, value_name = "FILE", conflicts_with = "run")]
    pub(super) compose: Option<PathBuf>,
    /// Start the project, read the OpenAPI description that it serves, and run the workload once without faults
    #[arg(long = "try")]
    pub(super) tries: bool,
    /// Like --try, but that run is in deterministic mode
    #[arg(long)]
    pub(super) exact: bool,
    /// Leave out these services of the Compose project
    #[arg(long, value_name = "SERVICE", value_delimiter = ',', conflicts_with = "run")]
    pub(super) without: Vec<String>,
    /// How long the project may take to start [default: 30s, or 60s with containers]
    #[arg(long, value_name = "TIME")]
    pub(super) patience: Option<chaos_node::Nanos>,
    /// Take container images from this OCI layout or archive, or from a directory of them; can be repeated
    #[arg(long, value_name = "PATH")]
    pub(super) images: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct TestArgs {
    /// Number of runs [default: 10, or unlimited with --budget or --until-fail]
    #[arg(short = 'n', long, value_name = "N", value_parser = positive::<NonZeroU64>)]
    pub(super) runs: Option<NonZeroU64>,
    /// Start new runs for this long, such as 30m
    #[arg(long, value_name = "TIME")]
    pub(super) budget: Option<chaos_node::Nanos>,
    /// Run until the command fails
    #[arg(long, conflicts_with = "runs")]
    pub(super) until_fail: bool,
    /// Stop at the first failure
    #[arg(long)]
    pub(super) fail_fast: bool,
    /// Number of runs at once [default: adapts to the machine]
    #[arg(short, long, value_name = "N", value_parser = positive::<NonZeroUsize>)]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Seed of the first run; each following run adds 1 [default: random]
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// The command fails if it takes longer than this, in virtual time [default: a minute more than Go's own limit, or 11m]
    #[arg(long, value_name = "TIME")]
    pub(super) timeout: Option<chaos_node::Nanos>,
    /// Set a variable for the command, or with only a name pass yours on as a secret; can be repeated
    #[arg(short, long, value_name = "NAME[=VALUE]")]
    pub(super) env: Vec<String>,
    /// Read the results from the JUnit XML that the command writes to this path or glob
    #[arg(long, value_name = "GLOB", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(super) test_results: Option<String>,
    /// Build the other programs that the tests start with this shell command, now and before each verification
    #[arg(long, value_name = "COMMAND", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(super) build_command: Option<String>,
    /// Run in real time, where failures do not reproduce
    #[arg(long)]
    pub(super) real_time: bool,
    /// In real time, let the command change your files and reach your Unix sockets
    #[arg(long)]
    pub(super) write_through: bool,
    /// Print a line for every run, and every test in the table
    #[arg(short, long)]
    pub(super) verbose: bool,
    /// Save the output of passing runs too
    #[arg(long)]
    pub(super) keep: bool,
    /// Do not search for the cause of each failure
    #[arg(long)]
    pub(super) no_shrink: bool,
    /// Folder for results; each campaign creates a new folder in it
    #[arg(long, default_value = "reports", value_name = "DIR")]
    pub(super) out: PathBuf,
    #[command(flatten)]
    pub(super) report: ReportOptions,
    #[command(flatten)]
    pub(super) machine: MachineOptions,
    #[command(flatten)]
    pub(super) engine: EngineOptions,
    /// The test command, such as `go test -run X`, `pytest`, `cargo test` or `npm test`
    #[arg(
        required = true,
        trailing_var_arg = true,
        value_name = "COMMAND",
        help_heading = None
    )]
    pub(super) command: Vec<String>,
}

#[derive(Debug, Args)]
#[command(mut_group("LookArgs", |group| group.requires("trace")))]
pub(super) struct ReplayArgs {
    /// A run's folder, its plan.json, a pack, or a workload file
    ///
    /// A saved run is repeated where it ran before: in the simulator, in real time or as an exact run. A plan or
    /// workload runs in real time unless --sim or --exact is given, or the workload has `test`.
    #[arg(value_name = "RUN")]
    pub(super) what: PathBuf,
    /// Seed, for a workload file
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Seed of the cluster's boot, if an exact run shared it with others [default: --seed]
    #[arg(long, value_name = "SEED", requires_all = ["seed", "exact"])]
    pub(super) boot: Option<u64>,
    /// Number of runs: on real processes a race may not happen each time [default: 1]. With --verify, the number of new runs
    #[arg(short = 'n', long, value_name = "N", value_parser = positive::<NonZeroU64>)]
    pub(super) runs: Option<NonZeroU64>,
    /// Number of runs at once [default: adapts to the machine]
    #[arg(short, long, value_name = "N", value_parser = positive::<NonZeroUsize>)]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Stop at the first violation
    #[arg(long)]
    pub(super) fail_fast: bool,
    /// Folder for results; each campaign creates a new folder in it
    #[arg(long, default_value = "reports", value_name = "DIR")]
    pub(super) out: PathBuf,
    /// Enable a known bug of the target, for a workload file
    #[arg(long)]
    pub(super) mutant: Option<String>,
    /// With --until, the command to run. For a workload file, the command that starts a node, or more
    /// arguments for the target's `program`
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) node_args: Vec<String>,
    #[command(flatten)]
    pub(super) world: WorldOptions,
    /// Stop an exact run at this time, and open a shell in a node, or run the command after `--` there
    #[arg(long, value_name = "TIME")]
    pub(super) until: Option<chaos_node::Nanos>,
    /// The node or the service of the shell or the command [default: n1]
    #[arg(long = "in", value_name = "NODE", requires = "until")]
    pub(super) place: Option<String>,
    /// Verify a fix: run the failure under other schedules, then its original plan and new runs, with the present code; exit with 0 if it is fixed
    #[arg(long, conflicts_with_all = ["until", "seed", "build", "trust"])]
    pub(super) verify: bool,
    /// Build your programs with this shell command before --verify tests them [default: that of `chaos test`]
    #[arg(long, value_name = "COMMAND", requires = "verify", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(super) build_command: Option<String>,
    /// Continue the interrupted verification in this folder
    #[arg(long, value_name = "DIR", requires = "verify", conflicts_with = "runs")]
    pub(super) resume: Option<PathBuf>,
    /// Format of the summary on standard output
    #[arg(long, value_enum, default_value = "text", conflicts_with_all = ["until", "trace"])]
    pub(super) format: FormatOption,
    /// Do not shrink a failure that --verify meets
    #[arg(long, requires = "verify")]
    pub(super) no_shrink: bool,
    /// Use the project's present images and files instead of the saved ones
    #[arg(long)]
    pub(super) rebuild: bool,
    /// Set a variable for test commands, such as one that turns on their debug output; can be repeated
    #[arg(short, long, value_name = "NAME[=VALUE]", conflicts_with = "until")]
    pub(super) env: Vec<String>,
    /// At the end, print the events of the first failing run, one column per node
    #[arg(long)]
    pub(super) trace: bool,
    #[command(flatten)]
    pub(super) look: LookArgs,
    #[command(flatten)]
    pub(super) build: BuildArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Exact runs of another build")]
pub(super) struct BuildArgs {
    /// The build of chaos and of the kernel to replay with [default: saved, unless the target is compiled into
    /// your own program]
    #[arg(long, value_enum, value_name = "WHICH")]
    pub(super) build: Option<Which>,
    /// If a pack, or a run without its build, does not reproduce, search other seeds for so long
    #[arg(long, default_value = "30s", value_name = "TIME")]
    pub(super) search: chaos_node::Nanos,
    /// Run the programs in a pack, with your permissions
    #[arg(long)]
    pub(super) trust: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Which {
    /// The one that saved the run, from the cache
    Saved,
    /// This one
    Current,
}

#[derive(Debug, Args)]
pub(super) struct OpenArgs {
    /// A report, the folder of a run or a campaign, or a folder of campaigns to open the newest
    #[arg(default_value = "reports", value_name = "DIR")]
    pub(super) folder: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct ServeArgs {
    /// The folder to serve, with everything in it
    #[arg(default_value = "reports", value_name = "DIR")]
    pub(super) folder: PathBuf,
    /// The port; 0 takes a free one [default: 8417, or a free one if it is taken]
    #[arg(short, long, value_name = "PORT")]
    pub(super) port: Option<u16>,
    /// The address to listen on. Any other than the default lets the network read the folder
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    pub(super) address: IpAddr,
}

#[derive(Debug, Args)]
pub(super) struct LogsArgs {
    /// The folder of a run
    pub(super) run: PathBuf,
    /// Print only the steps that led to the violation, as its report shows them
    #[arg(long, conflicts_with_all = ["format", "topics", "ignore", "messages", "node", "from", "to"])]
    pub(super) story: bool,
    /// With `json`, print only the evidence of each violation
    #[arg(long, value_enum, default_value = "text")]
    pub(super) format: FormatOption,
    /// Do not use a pager; the default is $PAGER or `less -R`
    #[arg(long)]
    pub(super) no_pager: bool,
    #[command(flatten)]
    pub(super) look: LookArgs,
}

#[derive(Debug, Args)]
pub(super) struct ExportArgs {
    /// The folder of a run, or for lcov that of a campaign
    pub(super) run: PathBuf,
    /// The format
    #[arg(long = "as", value_enum, value_name = "FORMAT")]
    pub(super) format: Format,
    /// Write to this file instead of the standard output
    #[arg(short, long, value_name = "FILE")]
    pub(super) output: Option<PathBuf>,
}

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Events to print")]
pub(super) struct LookArgs {
    /// Only these topics, such as output,role,client,fault,send [default: all except messages, baseline and refusal]
    #[arg(long, value_delimiter = ',', value_name = "TOPICS")]
    pub(super) topics: Vec<String>,
    /// Leave out these topics
    #[arg(long, value_delimiter = ',', value_name = "TOPICS")]
    pub(super) ignore: Vec<String>,
    /// Include the messages or packets between nodes, if they are recorded
    #[arg(long)]
    pub(super) messages: bool,
    /// Only these nodes, and clients and faults
    #[arg(long, value_delimiter = ',', value_name = "NODE")]
    pub(super) node: Vec<chaos_node::NodeId>,
    /// Start at this time of the run
    #[arg(long, value_name = "TIME")]
    pub(super) from: Option<chaos_node::Nanos>,
    /// Stop at this time of the run
    #[arg(long, value_name = "TIME")]
    pub(super) to: Option<chaos_node::Nanos>,
    /// Characters per line [default: the terminal's width]
    #[arg(long, value_name = "N")]
    pub(super) width: Option<u16>,
    /// When to use colours [default: auto; NO_COLOR turns them off]
    #[arg(long, value_enum, value_name = "WHEN")]
    pub(super) color: Option<ColourArg>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum ColourArg {
    /// If the output is a terminal
    Auto,
    /// Always, for example for `less -R`
    Always,
    /// Never
    Never,
}

#[derive(Debug, Args)]
pub(super) struct ShrinkArgs {
    /// A run's folder, its plan.json, or a workload file
    ///
    /// A saved run is repeated where it ran before: in the simulator, in real time or as an exact run. A plan or
    /// workload runs in real time unless --sim or --exact is given, or the workload has `test`.
    #[arg(value_name = "RUN")]
    pub(super) what: PathBuf,
    /// Seed, for a workload file
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Seed of the cluster's boot, if an exact run shared it with others [default: --seed]
    #[arg(long, value_name = "SEED", requires_all = ["seed", "exact"])]
    pub(super) boot: Option<u64>,
    /// Time limit [default: 30s in real time, and otherwise four times a campaign's budget of work]
    #[arg(long, value_name = "TIME")]
    pub(super) time: Option<chaos_node::Nanos>,
    /// Save the result in regressions.jsonl next to this workload, whose campaigns then start with it
    #[arg(long, value_name = "WORKLOAD")]
    pub(super) keep_regression: Option<PathBuf>,
    /// Stop once the case has at most 10 operations and 3 faults
    #[arg(long)]
    pub(super) until_readable: bool,
    /// Accept only runs in which a node logs this text, so that the case keeps its bug
    #[arg(long, value_name = "TEXT")]
    pub(super) log: Option<String>,
    /// Number of runs at once [default: adapts to the machine]
    #[arg(short, long, value_name = "N", value_parser = positive::<NonZeroUsize>)]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Folder for results; a new folder is created in it
    #[arg(long, default_value = "reports", value_name = "DIR")]
    pub(super) out: PathBuf,
    /// Enable a known bug of the target, for a workload file
    #[arg(long)]
    pub(super) mutant: Option<String>,
    /// The command that starts a node, or more arguments for the target's `program`, for a workload file
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) node_args: Vec<String>,
    #[command(flatten)]
    pub(super) world: WorldOptions,
}

#[derive(Debug, Args)]
pub(super) struct WhyArgs {
    /// The folder of an exact run that failed
    pub(super) run: PathBuf,
    /// Time limit for the futures
    #[arg(long, default_value = "2m", value_name = "TIME")]
    pub(super) time: chaos_node::Nanos,
    /// Most futures of one moment
    #[arg(long, default_value = "8", value_name = "N", value_parser = clap::value_parser!(u32).range(2..=100))]
    pub(super) futures: u32,
    /// What futures keep of the plan that has not begun [default: operations, or nothing if those alone fail]
    #[arg(long, value_enum, value_name = "PART")]
    pub(super) keep: Option<KeepArg>,
    /// Number of runs at once [default: adapts to the machine]
    #[arg(short, long, value_name = "N", value_parser = positive::<NonZeroUsize>)]
    pub(super) jobs: Option<NonZeroUsize>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum KeepArg {
    /// Faults and operations: finds the moment of bad luck
    All,
    /// No new faults: finds the fault
    Operations,
    /// Only the final reads: finds the operation
    Nothing,
}

#[derive(Debug, Args)]
pub(super) struct PackArgs {
    /// The folder of an exact run
    pub(super) run: PathBuf,
    /// The file to write [default: WORKLOAD-SEED.chaospack]
    #[arg(short, long, value_name = "FILE")]
    pub(super) output: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct MutantsArgs {
    /// The target, see `chaos list`
    pub(super) target: String,
    /// Search in this workload instead of the target's own; may be repeated
    #[arg(long, value_name = "FILE")]
    pub(super) workload: Vec<PathBuf>,
    /// Most runs per mutant and base seed
    #[arg(short = 'n', long, default_value = "1000", value_name = "N", value_parser = positive::<NonZeroU64>)]
    pub(super) runs: NonZeroU64,
    /// First base seed; each following one adds a million
    #[arg(long, default_value = "1")]
    pub(super) seed: u64,
    /// Number of base seeds; the table shows the median
    #[arg(long, default_value = "5", value_name = "N", value_parser = positive::<NonZeroUsize>)]
    pub(super) bases: NonZeroUsize,
    /// Search only for this mutant; may be repeated
    #[arg(long, value_name = "MUTANT")]
    pub(super) only: Vec<String>,
    /// Time limit for shrinking each mutant; 0s turns it off
    #[arg(long, default_value = "30s", value_name = "TIME")]
    pub(super) time: chaos_node::Nanos,
    /// Number of runs at once [default: adapts to the machine]
    #[arg(short, long, value_name = "N", value_parser = positive::<NonZeroUsize>)]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Print one line of JSON per mutant instead of a table
    #[arg(long)]
    pub(super) json: bool,
    /// Folder for the shrunk runs; a new folder is created in it
    #[arg(long, default_value = "reports", value_name = "DIR")]
    pub(super) out: PathBuf,
    #[command(flatten)]
    pub(super) world: WorldOptions,
}

#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    /// Histories as JSON lines, JSON, CSV, EDN or another known format, folders of runs or of Jepsen's
    /// store, or - for standard input
    #[arg(required = true)]
    pub(super) files: Vec<PathBuf>,
    /// The sequential model of the system, see `chaos list`; a program such as ./model.py; or
    /// Maelstrom's broadcast, g-set, g-counter, pn-counter, echo or kafka
    #[arg(long, default_value = "auto")]
    pub(super) model: String,
    /// The value that registers or keys hold at first, such as 0
    #[arg(long, value_name = "VALUE")]
    pub(super) initial: Option<String>,
    /// Translate a name of an operation, a field or an outcome, such as increment=add or
    /// account=key; FROM=ignore drops a field
    #[arg(long, value_delimiter = ',', value_name = "FROM=TO")]
    pub(super) rename: Vec<String>,
    /// Consistency levels to check: linearizable, sequential, causal, read-your-writes,
    /// monotonic-reads, monotonic-writes, writes-follow-reads, or session for the last five. For
    /// transactions, an isolation level such as serializable, snapshot-isolation or read-committed
    /// [default: linearizable, or the guarantee of a Maelstrom workload]
    #[arg(long, value_delimiter = ',', value_name = "LEVELS")]
    pub(super) consistency: Vec<String>,
    /// Time limit; the result is unknown after it
    #[arg(long, default_value = "60s", value_name = "TIME")]
    pub(super) timeout: chaos_node::Nanos,
    /// Also write a report to this file, which draws the counterexample of the history
    #[arg(long, value_name = "FILE")]
    pub(super) html: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct KernelArgs {
    /// The source of Linux 7.2 or 7.3, as a tarball or a folder [default: download a pinned version from kernel.org]
    pub(super) source: Option<PathBuf>,
    /// Download from this copy of kernel.org's pub/linux/kernel
    #[arg(long, value_name = "URL", conflicts_with = "source")]
    pub(super) mirror: Option<String>,
    /// Use Debian's package linux-source, from this machine's apt mirror
    #[arg(long, conflicts_with_all = ["source", "mirror"])]
    pub(super) debian: bool,
    /// Write the kernel to this file [default: ~/.cache/chaos/linux, where chaos looks for it]
    #[arg(short, long, value_name = "FILE")]
    pub(super) output: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct CacheArgs {
    /// Delete the least recently used programs until at most so many megabytes are left; 0 deletes all
    #[arg(long, value_name = "MB")]
    pub(super) prune: Option<u64>,
    /// The same for images and copies of mounted files, even if a running test uses them
    #[arg(long, value_name = "MB")]
    pub(super) prune_images: Option<u64>,
}

#[derive(Debug, Args)]
pub(super) struct SchemaArgs {
    /// What to print
    #[arg(value_enum, default_value = "workload")]
    pub(super) of: SchemaArg,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum SchemaArg {
    /// Workload files
    Workload,
    /// The output of `chaos run --format json`
    Report,
    /// Workload files, as a page for people
    Reference,
    /// All properties, as Markdown
    Properties,
    /// All diagnostics, as Markdown
    Diagnostics,
    /// No schema, but a job to change, for `chaos run --on kubernetes --template FILE`
    Kubernetes,
    /// No schema, but the module `chaos_api` of scenarios and models, for your editor
    Python,
}

#[derive(Debug, Args)]
pub(super) struct CompletionsArgs {
    /// Name of the shell
    pub(super) shell: Shell,
}

#[derive(Debug, Args)]
pub(super) struct ShardArgs {
    /// The folder of the campaign
    pub(super) campaign: PathBuf,
    /// The shard, counted from 0
    pub(super) shard: u64,
}

#[derive(Debug, Args)]
pub(super) struct PodArgs {
    /// The pod's own folder
    pub(super) folder: PathBuf,
    #[command(subcommand)]
    pub(super) errand: Option<Errand>,
}

#[derive(Debug, Args)]
pub(super) struct CaptureArgs {
    /// Keep a copy of the program, because its tool deletes it
    #[arg(long)]
    pub(super) copy: bool,
    /// The directory for the record
    pub(super) records: PathBuf,
    #[arg(last = true, required = true)]
    pub(super) command: Vec<String>,
}

#[derive(Debug, Args)]
pub(super) struct NodeArgs {
    /// Name of the target
    pub(super) target: String,
    /// Configuration as JSON
    #[arg(long)]
    pub(super) config: String,
}

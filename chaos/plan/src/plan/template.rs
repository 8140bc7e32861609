//! The user's test commands: the one of `chaos test`, a project's suite, or those of a test template in the convention of Antithesis.
//!
//! A template's *driver* commands generate load. They are operations of the plan's clients, so they are sampled,
//! recorded and shrunk like others. The backend itself runs the commands that precede and follow the faults.

use chaos_node::{Nanos, NodeId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The default timeout of a command: a minute more than that of `go test`, so that Go can time out first and print its goroutines.
#[doc(hidden)]
pub const COMMAND_TIMEOUT: Nanos = Nanos::from_secs(11 * 60);

/// A command whose exit code is the verdict. `chaos test` writes such a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Test")]
pub struct TestPlan {
    /// The command. A shell runs it in the directory where chaos was started.
    pub run: String,
    /// Its environment variables. They are saved with each run, so name secrets in `env` instead.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub variables: BTreeMap<String, String>,
    /// Directories that it sees as empty, because they change during a campaign: `[reports]` by default.
    #[serde(default = "reports")]
    pub hide: Vec<String>,
    /// The `go test` or `cargo test` command that built the programs of `run`. `chaos replay --verify` repeats it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub built_by: Vec<String>,
    /// A shell command that builds other programs which the tests start. `chaos replay --verify` runs it first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build_command: Option<String>,
    /// The variables that configured these builds, such as `GOFLAGS`. `chaos replay --verify` uses them instead of yours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build_variables: Option<BTreeMap<String, String>>,
}

/// The environment variable that names the only test that a test command needs to run.
#[doc(hidden)]
pub const ONLY_TEST: &str = "CHAOS_ONLY_TEST";

impl TestPlan {
    /// Whether [`ONLY_TEST`] selects this test: the command reads that variable, or our plugin for pytest does.
    #[doc(hidden)]
    pub fn can_select(&self, test: &str) -> bool {
        self.run.contains(ONLY_TEST) || test.contains(".py::")
    }
}

fn reports() -> Vec<String> {
    vec!["reports".to_owned()]
}

/// Your tests: a command, or `{ run: COMMAND, in: SERVICE }` to run them in a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a command, or a map with `run` and `in`"
)]
pub enum Suite {
    /// It runs on this machine, and finds the published ports on `localhost`.
    OnHost(String),
    Inside {
        /// The command.
        run: String,
        /// The service, role or node in whose container it runs.
        #[serde(rename = "in")]
        node: String,
    },
}

impl Suite {
    pub fn run(&self) -> &String {
        let (Suite::OnHost(run) | Suite::Inside { run, .. }) = self;
        run
    }

    pub fn node(&self) -> Option<&str> {
        if let Suite::Inside { node, .. } = self { Some(node) } else { None }
    }
}

/// Where test templates come from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a directory, true or false")]
#[schemars(inline)]
pub enum Templates {
    InImages(bool),
    Directory(String),
}

/// The test commands of one run, in the convention of Antithesis's test templates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Template {
    pub name: String,
    /// At most one command is `eventually` or `finally`. Only the earliest `first` command runs. The others identify
    /// containers whose main process is itself the test: the [main drivers](Template::is_main_driver).
    pub commands: Vec<TestCommand>,
    /// Additional environment variables for all commands.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestCommand {
    pub name: String,
    pub kind: CommandKind,
    /// The node in which the command runs. With None, the command runs where the clients do.
    pub node: Option<NodeId>,
    pub argv: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommandKind {
    First,
    Parallel,
    Serial,
    Singleton,
    Anytime,
    Eventually,
    Finally,
    /// A [`Suite`], which runs before, during and after the faults.
    Suite,
    /// A step of the workload's `setup`. This kind never occurs in a template.
    Setup,
    /// The workload's `scenario`. This kind never occurs in a template.
    Scenario,
}

impl TestCommand {
    pub fn shell(name: &str, kind: CommandKind, node: Option<NodeId>, run: &str) -> TestCommand {
        TestCommand {
            name: name.to_owned(),
            kind,
            node,
            argv: ["sh", "-c", run].map(Into::into).into(),
        }
    }

    /// The prefix of this command's output lines in a log that also has other output.
    pub fn log_prefix(&self) -> String {
        format!("[{}] ", self.name)
    }
}

impl CommandKind {
    pub const PREFIXES: [(&str, CommandKind); 7] = [
        ("first_", CommandKind::First),
        ("parallel_driver_", CommandKind::Parallel),
        ("serial_driver_", CommandKind::Serial),
        ("singleton_driver_", CommandKind::Singleton),
        ("anytime_", CommandKind::Anytime),
        ("eventually_", CommandKind::Eventually),
        ("finally_", CommandKind::Finally),
    ];

    /// Whether such a command runs the project's tests beside a cluster.
    pub fn is_suite(self) -> bool {
        matches!(self, CommandKind::Suite | CommandKind::Scenario)
    }

    pub fn of_file(name: &str) -> Option<CommandKind> {
        let mut prefixes = CommandKind::PREFIXES.into_iter();
        prefixes.find(|(prefix, _)| name.starts_with(prefix)).map(|(_, kind)| kind)
    }
}

impl Template {
    pub fn named(&self, name: &str) -> Option<&TestCommand> {
        self.commands.iter().find(|command| command.name == name)
    }

    pub fn of_kind(&self, kind: CommandKind) -> Option<&TestCommand> {
        self.commands.iter().find(|command| command.kind == kind)
    }

    /// Whether a container's main process is itself the test, which a `first_` command only triggers. In a template
    /// with a final command, that command decides the test, so long-running services do not count.
    pub fn is_main_driver(&self, node: NodeId, is_service: bool) -> bool {
        let is_its_first = |command: &TestCommand| {
            command.kind == CommandKind::First && command.node == Some(node)
        };
        let stays = self.has_ending() && is_service;
        !self.has_load() && !stays && self.commands.iter().any(is_its_first)
    }

    /// Whether any command runs while faults are injected, and not only before or after them.
    pub fn has_load(&self) -> bool {
        use CommandKind::{Eventually, Finally, First};
        self.commands.iter().any(|command| !matches!(command.kind, First | Eventually | Finally))
    }

    pub fn has_ending(&self) -> bool {
        let kinds = [CommandKind::Eventually, CommandKind::Finally, CommandKind::Suite];
        kinds.into_iter().any(|kind| self.of_kind(kind).is_some())
    }

    /// Whether load commands are killed when the faults end. A `singleton_driver_` is the whole test, so it may finish.
    pub fn interrupts_drivers(&self) -> bool {
        self.of_kind(CommandKind::Eventually).is_some()
            && self.of_kind(CommandKind::Singleton).is_none()
    }
}

impl super::Plan {
    /// The only test that needs to run, if shrinking has selected one from the test command's suite.
    #[doc(hidden)]
    pub fn only_test(&self) -> Option<String> {
        self.load.template.as_ref()?.env.get(ONLY_TEST).cloned()
    }

    #[doc(hidden)]
    pub fn select_test(&mut self, test: Option<String>) {
        if let Some(template) = &mut self.load.template {
            template.env.remove(ONLY_TEST);
            template.env.extend(test.map(|name| (ONLY_TEST.to_owned(), name)));
        }
    }
}

//! The worlds and launchers that a test body runs in, and the run that it gets back.

use crate::cli_support::{Ended, Home};
use crate::harness::Need;
use chaos::world::WorldKind;
use chaos_checker::Event;
use chaos_node::Profile;
use chaos_property::Phases;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

/// The error says what a run should have shown.
pub(crate) type Check = Result<(), String>;

/// Fails a [`Check`].
macro_rules! ensure {
    ($holds:expr, $($message:tt)+) => {
        let holds: bool = $holds;
        if !holds {
            return Err(format!($($message)+));
        }
    };
}
pub(crate) use ensure;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Launcher {
    /// chaos hosts the node.
    Hosted,
    /// The node runs in [`crate::server`], which chaos starts as a user's command.
    Command,
}

#[derive(Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) name: &'static str,
    pub(crate) world: WorldKind,
    pub(crate) launcher: Launcher,
    pub(crate) needs: &'static [Need],
}

impl Setup {
    pub(crate) const ALL: [Setup; 5] = [
        Setup::new("sim", WorldKind::Sim, Launcher::Hosted),
        Setup::new("processes", WorldKind::Processes, Launcher::Hosted),
        Setup::new("processes-command", WorldKind::Processes, Launcher::Command),
        Setup::new("exact", WorldKind::Exact, Launcher::Hosted),
        Setup::new("exact-command", WorldKind::Exact, Launcher::Command),
    ];

    const fn new(name: &'static str, world: WorldKind, launcher: Launcher) -> Setup {
        let needs: &[Need] = match world {
            WorldKind::Sim => &[],
            WorldKind::Processes => &[Need::Namespaces],
            WorldKind::Exact => &[Need::Kernel],
        };
        Setup { name, world, launcher, needs }
    }

    /// The `target` of a workload.
    pub(crate) fn target(self, name: &str, api: &Profile, mutant: Option<&str>) -> Value {
        let program = format!("'{}'", std::env::current_exe().unwrap().display());
        match self.launcher {
            Launcher::Hosted => json!({ "name": name, "mutant": mutant }),
            Launcher::Command => json!({
                "run": format!("exec {program} test-server {name} {}", mutant.unwrap_or_default()),
                "client": format!("exec {program} test-client"),
                "api": api.name,
                "ready": "^listening",
                "patience": "60s",
            }),
        }
    }

    /// Multiplies durations. Checks look for one sample in a span, or at the median, so in real time a span has
    /// dozens of samples, and a stall spoils only some.
    pub(crate) fn scale(self) -> u64 {
        if self.world == WorldKind::Processes { 4 } else { 1 }
    }

    /// Runs one seed of a workload. No request times out, however busy the machine is.
    pub(crate) fn run(self, mut workload: Value, seed: u64) -> Run {
        workload["swarm"] = json!(false);
        workload["timeouts"] = json!({ "attempt": "30s", "operation": "30s" });
        let home = Home::with(&format!("{workload:#}"));
        let world: &[&str] = match self.world {
            WorldKind::Sim => &["--sim"],
            WorldKind::Processes => &["--isolation", "namespaces"],
            WorldKind::Exact => &["--exact"],
        };
        let mut command = tool();
        command.args(["run", "w.yaml", "--keep", "--no-shrink", "-j", "1", "--out", "out"]);
        command.args(["--seed", &seed.to_string()]).args(world).current_dir(home.path());
        Run { ended: command.output().unwrap().into(), home, seed }
    }
}

/// This program as `chaos`.
pub(crate) fn tool() -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.env("NO_COLOR", "1");
    command
}

/// A finished command with its saved run.
pub(crate) struct Run {
    pub(crate) ended: Ended,
    home: Home,
    seed: u64,
}

impl Run {
    pub(crate) fn exited_with(&self, code: i32) -> Check {
        let ended = &self.ended;
        ensure!(ended.status.code() == Some(code), "expected exit code {code}, found {ended}");
        Ok(())
    }

    /// `chaos check` has this exit code for the run's directory and for its history, and names this property.
    pub(crate) fn is_checked_again(&self, property: &str, code: i32) -> Check {
        for path in [self.folder(), self.folder().join("history.jsonl")] {
            let ended: Ended = tool().arg("check").arg(path).output().unwrap().into();
            let agrees =
                ended.status.code() == Some(code) && ended.out.contains(&format!(" {property} ("));
            ensure!(agrees, "expected exit code {code} for `{property}`, found {ended}");
        }
        Ok(())
    }

    fn folder(&self) -> PathBuf {
        self.home.campaign("out").join(format!("runs/{}", self.seed))
    }

    pub(crate) fn text(&self, file: &str) -> String {
        fs::read_to_string(self.folder().join(file)).expect(file)
    }

    pub(crate) fn json(&self, file: &str) -> Value {
        serde_json::from_str(&self.text(file)).expect(file)
    }

    pub(crate) fn lines<T: DeserializeOwned>(&self, file: &str) -> Vec<T> {
        self.text(file).lines().map(|line| serde_json::from_str(line).expect(file)).collect()
    }

    pub(crate) fn history(&self) -> Vec<Event> {
        self.lines("history.jsonl")
    }

    pub(crate) fn phases(&self) -> Phases {
        serde_json::from_value(self.json("verdict.json")["phases"].take()).unwrap()
    }

    pub(crate) fn violates(&self, property: &str) -> bool {
        let verdict = self.json("verdict.json");
        let mut outcomes = verdict["outcomes"].as_array().unwrap().iter();
        outcomes.any(|it| it["property"] == property && it["verdict"]["invalid"].is_object())
    }
}

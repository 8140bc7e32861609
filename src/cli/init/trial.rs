//! Starts the project: to run a workload once without faults, or to [ask it](super::describe) about its API.
//!
//! A run enters namespaces, which a process can do only once, so each is a child process.

use super::FILE;
use super::candidate::{Candidate, merge};
use super::describe::Question;
use super::examples::Examples;
use super::openapi::served::Served;
use super::yaml::flow;
use crate::cli::args::InitArgs;
use crate::cli::say::complain;
use crate::shell::quoted;
use chaos::plan::server::ServerPlan;
use chaos::plan::setup::SetupStep;
use chaos::targets::Targets;
use chaos::workload::load;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::os::fd::AsRawFd;
use std::process::{Command, Stdio};
use std::{env, fs, io};

pub(super) type Tried = Result<Works, Failed>;

/// A workload that works.
#[derive(Debug, Default)]
pub(super) struct Works {
    /// The parts that ran.
    pub(super) parts: String,
    /// What only a campaign can decide.
    pub(super) doubts: Vec<String>,
}

impl Works {
    /// A standby may be idle for the one second of a trial, so that alone does not fail it.
    fn of(report: &Value, parts: String) -> Tried {
        let diagnostics = report["diagnostics"].as_array().into_iter().flatten();
        let (idle, others): (Vec<_>, Vec<_>) = diagnostics
            .filter(|diagnostic| diagnostic["severity"] == "unknown")
            .partition(|diagnostic| diagnostic["code"] == "never-joined");
        let is_only_idle = !idle.is_empty() && others.is_empty() && report["runs"]["valid"] == 1;
        if report["status"] != "valid" && !is_only_idle {
            return Err(Failed::of(report));
        }
        let doubt = |idle: &Value| {
            format!(
                "the nodes {} served nothing and had no traffic with other nodes: if that stays so, `chaos run` exits with 2",
                flow(&idle["facts"]["nodes"])
            )
        };
        Ok(Works { parts, doubts: idle.into_iter().map(doubt).collect() })
    }
}

/// Why a workload does not work.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub(super) struct Failed {
    pub(super) why: String,
    /// The number of the step of `setup` that failed.
    pub(super) step: Option<u64>,
}

impl Failed {
    fn new(why: String) -> Failed {
        Failed { why, step: None }
    }

    fn of(report: &Value) -> Failed {
        let reasons = [
            &report["failures"][0]["sentence"],
            &report["unknown"][0]["reason"],
            &report["workloads"][0]["untested"],
        ];
        let why = reasons.into_iter().find_map(Value::as_str).unwrap_or("the run was not valid");
        let mut diagnostics = report["diagnostics"].as_array().into_iter().flatten();
        let setup = diagnostics.find(|it| it["code"] == "setup-failed");
        Failed {
            why: [vec![why.to_owned()], suspects(report)].concat().join(". "),
            step: setup.and_then(|it| it["facts"]["step"].as_u64()),
        }
    }
}

/// A sentence about each node that had exited, did not listen, or had logged an error.
fn suspects(report: &Value) -> Vec<String> {
    let mut diagnostics = report["diagnostics"].as_array().into_iter().flatten();
    let found = diagnostics.find(|diagnostic| diagnostic["code"] == "suspect-nodes");
    found
        .and_then(|found| serde_json::from_value(found["facts"]["nodes"].clone()).ok())
        .unwrap_or_default()
}

impl From<io::Error> for Failed {
    fn from(error: io::Error) -> Failed {
        Failed::new(format!("cannot start a trial: {error}"))
    }
}

pub(super) struct Trials<'a> {
    pub(super) args: &'a InitArgs,
    pub(super) targets: &'a Targets,
}

impl Trials<'_> {
    pub(super) fn works(&self, workload: &Value) -> Tried {
        let target = &workload["target"];
        let rules = target["client"]["http"].as_object().into_iter().flat_map(|rules| rules.keys());
        let keys = ["setup", "tests"].into_iter().filter(|key| !target[*key].is_null());
        let parts: Vec<_> =
            keys.chain(rules.map(String::as_str)).map(|it| format!("`{it}`")).collect();
        let parts = if parts.is_empty() { "the start".to_owned() } else { parts.join(", ") };
        complain(&format!("trying {parts} without faults"));
        let report = self.run(workload, self.args.exact)?;
        Works::of(&report, parts)
    }

    /// What the project says about its API.
    pub(super) fn served(&self, base: &Candidate) -> Result<Served, Failed> {
        complain("starting the project to read its OpenAPI description");
        Ok(self.ask(base, None)?.0)
    }

    /// The client that does what the examples do. A migration that fails is left out.
    pub(super) fn learn(
        &self,
        base: &Candidate,
        migration: &mut Option<SetupStep>,
        examples: &Examples,
        notes: &mut Vec<String>,
    ) -> Result<Candidate, Failed> {
        complain("starting the project to send it the examples");
        match self.ask::<Result<Candidate, String>>(&base.after(migration.as_ref()), Some(examples))
        {
            Err(why)
                if why.step == Some(1)
                    && let Some(step) = migration.take() =>
            {
                notes.push(format!(
                    "the migration `{}` is left out, because it fails: {why}",
                    flow(&json!(step))
                ));
                self.learn(base, migration, examples, notes)
            }
            answer => {
                let (client, suspects) = answer?;
                client.map_err(|why| Failed::new([vec![why], suspects].concat().join("\n")))
            }
        }
    }

    /// Returns the answer, and the nodes that may explain a failure. It runs in real time, because a guest inherits no file.
    fn ask<T: DeserializeOwned>(
        &self,
        base: &Candidate,
        examples: Option<&Examples>,
    ) -> Result<(T, Vec<String>), Failed> {
        let [(_question, question), (_answer, answer)] = [inherited_file()?, inherited_file()?];
        let chaos = quoted(&env::current_exe()?.to_string_lossy());
        let variables = examples.map_or_default(Examples::variables);
        let step = json!({ "setup": [{ "run": format!("{chaos} describe {question} > {answer}") }], "tests": "true", "env": variables });
        let mut workload = base.workload();
        merge(&mut workload["target"], &step);
        if let Some(keys) = workload.as_object_mut() {
            keys.retain(|key, _| ["target", "nodes"].contains(&key.as_str()));
        }
        let server = self.server(&workload)?.expect("only a server has `setup`");
        fs::write(&question, json!(Question::new(&server, examples)).to_string())?;
        let report = self.run(&workload, false)?;
        let failed = Failed::of(&report);
        let answer = fs::read(&answer).ok().and_then(|it| serde_json::from_slice(&it).ok());
        answer
            .map(|answer| (answer, suspects(&report)))
            .ok_or(Failed { why: format!("the project did not start: {failed}"), ..failed })
    }

    fn server(&self, workload: &Value) -> Result<Option<ServerPlan>, Failed> {
        let loaded = load(FILE, &workload.to_string(), self.targets);
        loaded.map(|it| it.target.server().cloned()).map_err(|error| Failed::new(error.message))
    }

    /// The JSON report of one run.
    fn run(&self, workload: &Value, is_exact: bool) -> Result<Value, Failed> {
        let has_containers = self.server(workload)?.is_some_and(|it| it.has_containers());
        let directory = tempfile::tempdir()?;
        let file = directory.path().join("trial.yaml");
        let mut keys = workload.as_object().cloned().unwrap_or_default();
        keys.retain(|key, _| !["steps", "calm", "variants", "expect"].contains(&key.as_str()));
        keys.extend([("faults".to_owned(), json!([])), ("duration".to_owned(), json!("1s"))]);
        // A wrong guess must not cost minutes, but containers and jobs take their time.
        let is_slow =
            has_containers || !workload["target"]["client"]["http"]["confirm"]["until"].is_null();
        keys.entry("recovery").or_insert(json!(if is_slow { "30s" } else { "3s" }));
        fs::write(&file, Value::from(keys).to_string())?;
        let mut command = Command::new(env::current_exe()?);
        command.arg("run").arg(file).args(["--seed", "1", "--no-shrink", "--format", "json"]);
        command.arg("--out").arg(directory.path()).args(is_exact.then_some("--exact"));
        for images in &self.args.images {
            command.arg("--images").arg(images);
        }
        let output = command.stdin(Stdio::null()).output()?;
        serde_json::from_slice(&output.stdout).map_err(|_| {
            eprint!("{}", String::from_utf8_lossy(&output.stderr));
            Failed::new("the run could not begin, for the reason above".to_owned())
        })
    }
}

/// An anonymous file, and its path in this process and its descendants. A run can write to no other file of the host.
fn inherited_file() -> io::Result<(fs::File, String)> {
    let file = tempfile::tempfile()?;
    fcntl(&file, FcntlArg::F_SETFD(FdFlag::empty()))?;
    let path = format!("/dev/fd/{}", file.as_raw_fd());
    Ok((file, path))
}

#[cfg(test)]
mod tests {
    use super::{Works, json};

    #[test]
    fn idle_standbys_are_a_doubt_but_excuse_nothing_else() {
        let doubts = |valid: u8, codes: &[&str]| {
            let all = Vec::from_iter(
                codes.iter().map(|code| json!({ "code": code, "severity": "unknown" })),
            );
            let report =
                json!({ "status": "unknown", "runs": { "valid": valid }, "diagnostics": all });
            Works::of(&report, String::new()).ok().map(|works| works.doubts.len())
        };
        assert_eq!(doubts(1, &["never-joined"]), Some(1));
        assert_eq!(doubts(1, &["never-joined", "suite-unconnected"]), None);
        assert_eq!(doubts(0, &["never-joined"]), None);
        assert_eq!(doubts(1, &[]), None);
    }
}

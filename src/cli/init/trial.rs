//! `chaos init --try`: runs a workload once without faults.
//!
//! A run enters namespaces, which a process can do only once, so each is a child process.

use super::Tried;
use super::openapi::served::Served;
use crate::campaign::quoted;
use crate::cli::say::complain;
use anyhow::{Context, anyhow};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, fs};

/// Why a workload does not work.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub(super) struct Failed {
    pub(super) why: String,
    /// The number of the step of `setup` that failed.
    pub(super) step: Option<u64>,
}

pub(super) struct Trials<'a> {
    pub(super) images: &'a [PathBuf],
}

impl Trials<'_> {
    /// Says what works. The inner error says why the workload does not.
    pub(super) fn works(&self, text: &str) -> anyhow::Result<Tried> {
        let workload: Value = serde_saphyr::from_str(text)?;
        let target = &workload["target"];
        let rules = target["client"]["http"].as_object().into_iter().flat_map(|rules| rules.keys());
        let keys = ["setup", "tests"].into_iter().filter(|key| !target[*key].is_null());
        let parts: Vec<_> =
            keys.chain(rules.map(String::as_str)).map(|it| format!("`{it}`")).collect();
        let parts = if parts.is_empty() { "the start".to_owned() } else { parts.join(", ") };
        complain(&format!("trying {parts} without faults"));
        let report = self.run(workload)?;
        if report["status"] == "valid" {
            return Ok(Ok(parts));
        }
        let reasons = [
            &report["failures"][0]["sentence"],
            &report["unknown"][0]["reason"],
            &report["workloads"][0]["untested"],
        ];
        let why = reasons.into_iter().find_map(Value::as_str).unwrap_or("the run was not valid");
        let mut diagnostics = report["diagnostics"].as_array().into_iter().flatten();
        let setup = diagnostics.find(|it| it["code"] == "setup-failed");
        Ok(Err(Failed {
            why: why.to_owned(),
            step: setup.and_then(|it| it["facts"]["step"].as_u64()),
        }))
    }

    /// What the project says about its API. The inner error says why it could not be asked.
    pub(super) fn served(&self, text: &str) -> anyhow::Result<Result<Served, String>> {
        complain("starting the project to read its OpenAPI description");
        let (directory, mut workload) =
            (tempfile::tempdir()?, serde_saphyr::from_str::<Value>(text)?);
        let file = directory.path().join("description.json");
        let [chaos, to] = [&env::current_exe()?, &file].map(|it| quoted(&it.to_string_lossy()));
        let target = workload["target"].as_object_mut().context("no target")?;
        target.retain(|key, _| !["client", "api"].contains(&key.as_str()));
        target.insert("setup".to_owned(), json!([{ "run": format!("{chaos} describe {to}") }]));
        target.insert("tests".to_owned(), json!("true"));
        workload
            .as_object_mut()
            .into_iter()
            .for_each(|it| it.retain(|key, _| ["target", "nodes"].contains(&key.as_str())));
        let report = self.run(workload)?;
        Ok(match fs::read(file) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
            Err(_) => Err(format!(
                "the project did not start: {}",
                report["unknown"][0]["reason"].as_str().unwrap_or_default()
            )),
        })
    }

    /// The JSON report of one run.
    fn run(&self, mut workload: Value) -> anyhow::Result<Value> {
        let directory = tempfile::tempdir()?;
        let file = directory.path().join("trial.yaml");
        let keys = workload.as_object_mut().context("the workload is no map")?;
        keys.retain(|key, _| !["steps", "calm", "variants", "expect"].contains(&key.as_str()));
        keys.extend([("faults".to_owned(), json!([])), ("duration".to_owned(), json!("1s"))]);
        // A wrong guess must not cost minutes.
        let has_containers =
            keys.get("target").is_some_and(|it| !it["compose"].is_null() || !it["image"].is_null());
        keys.entry("recovery").or_insert(json!(if has_containers { "30s" } else { "3s" }));
        fs::write(&file, workload.to_string())?;
        let mut command = Command::new(env::current_exe()?);
        command.arg("run").arg(file).args(["--seed", "1", "--no-shrink", "--format", "json"]);
        command.arg("--out").arg(directory.path());
        for images in self.images {
            command.arg("--images").arg(images);
        }
        let output = command.stdin(Stdio::null()).output()?;
        serde_json::from_slice(&output.stdout).map_err(|_| {
            let errors = String::from_utf8_lossy(&output.stderr);
            anyhow!("{}", errors.rsplit_once("error: ").map_or(&*errors, |(_, why)| why).trim())
        })
    }
}

//! The user's template, and the jobs that chaos makes of it.
//!
//! `job.json` in the campaign's folder is the template with the campaign's label.

use crate::campaign::config::seed::random_seed;
use crate::campaign::remote::agent::Setup;
use anyhow::{Context, ensure};
use chaos::notation::{Document, Tree};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

/// The job to start with.
pub const TEMPLATE: &str = include_str!("job.yaml");

/// The label of a campaign's jobs and pods.
const LABEL: &str = "chaos-campaign";
/// The annotation of a job with its shard.
pub(super) const SHARD: &str = "/metadata/annotations/chaos-shard";
const CONTAINER: &str = "/spec/template/spec/containers/0";

pub(super) struct Template(Value);

impl Template {
    /// A resumed campaign keeps its label. It reads the template again if that still exists, since it may have a fix.
    pub(super) fn of(setup: &Setup) -> anyhow::Result<Template> {
        let file = setup.campaign.join("job.json");
        let stored = fs::read(&file).ok().map(|bytes| serde_json::from_slice(&bytes));
        let stored = stored.transpose().context("job.json")?.map(Template);
        let label = stored.as_ref().map_or(random_seed().to_string(), |job| job.label().to_owned());
        let path = setup.options.template.as_deref().context("--template is missing")?;
        let Template(mut job) = match stored {
            Some(stored) if !path.is_file() => stored,
            _ => Template::read(path)?,
        };
        for place in ["/metadata", "/spec/template/metadata"] {
            set(&mut job, &format!("{place}/labels/{LABEL}"), json!(label));
        }
        if setup.needs_namespaces
            && text(&job, "/metadata/annotations/chaos-real-time") == "privileged"
            && let Some(container) = job.pointer_mut(CONTAINER)
        {
            set(container, "/securityContext", json!({ "privileged": true, "runAsUser": 0 }));
        }
        fs::write(file, format!("{job:#}\n")).context("job.json")?;
        Ok(Template(job))
    }

    fn read(path: &Path) -> anyhow::Result<Template> {
        let name = path.display().to_string();
        let text = fs::read_to_string(path).context(name.clone())?;
        let job = Tree::parse(&text).and_then(|tree| tree.read());
        let job =
            Template(job.map_err(|misfit| Document { name: &name, text: &text }.misfit(misfit))?);
        ensure!(
            !job.command().is_empty(),
            "{name}: not a job whose first container has a `command`"
        );
        Ok(job)
    }

    fn label(&self) -> &str {
        text(&self.0, &format!("/metadata/labels/{LABEL}"))
    }

    pub(super) fn selector(&self) -> String {
        format!("--selector={LABEL}={}", self.label())
    }

    /// Empty if it leaves that to `kubectl`.
    pub(super) fn namespace(&self) -> &str {
        text(&self.0, "/metadata/namespace")
    }

    /// The name of the container with chaos.
    pub(super) fn container(&self) -> &str {
        text(&self.0, &format!("{CONTAINER}/name"))
    }

    pub(super) fn command(&self) -> Vec<&str> {
        list(&self.0, &format!("{CONTAINER}/command")).iter().filter_map(Value::as_str).collect()
    }

    /// It has one pod, once. The campaign replaces a job that fails, and gives the next one what it has done.
    pub(super) fn job(&self, shard: u64) -> Value {
        let mut job = self.0.clone();
        if let name @ Value::String(_) = job["metadata"]["name"].take() {
            job["metadata"]["generateName"] = name;
        }
        for (path, value) in [
            (SHARD, json!(shard.to_string())),
            ("/spec/completionMode", json!("Indexed")),
            ("/spec/completions", json!(1)),
            ("/spec/parallelism", json!(1)),
            ("/spec/backoffLimitPerIndex", json!(0)),
            ("/spec/template/spec/restartPolicy", json!("Never")),
        ] {
            set(&mut job, path, value);
        }
        job
    }
}

/// The string at a JSON Pointer, or an empty one.
pub(super) fn text<'a>(document: &'a Value, pointer: &str) -> &'a str {
    document.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

pub(super) fn list<'a>(document: &'a Value, pointer: &str) -> &'a [Value] {
    document.pointer(pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Sets a value deep inside a document.
fn set(document: &mut Value, path: &str, value: Value) {
    let mut place = document;
    for key in path.split('/').skip(1) {
        if !place.is_object() {
            *place = json!({});
        }
        place = &mut place[key];
    }
    *place = value;
}

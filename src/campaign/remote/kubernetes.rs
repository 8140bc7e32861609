//! Kubernetes: the shards are the pods of an indexed job.
//!
//! `job.json` in the campaign's folder is the job as it was sent. Its label finds the campaign's jobs and
//! pods again, and an annotation of each job says which shards its pods run.

use super::parcel::{Parcel, unpack};
use super::pod::{self, Errand};
use super::{Engine, ask, numbers, order, ranges};
use crate::campaign::config::seed::random_seed;
use crate::campaign::failure::{Blame, Failure};
use crate::report::{ended, whole_lines};
use anyhow::{Context, anyhow};
use chaos::notation::{Document, Tree};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::thread;

/// The job to start with.
pub const TEMPLATE: &str = include_str!("kubernetes.yaml");

/// How many pods are visited at once. Most of a visit is waiting.
const VISITORS: usize = 16;
/// The label of a campaign's jobs and pods.
const LABEL: &str = "chaos-campaign";
/// The annotation of a job with the shards of its pods, in order.
const SHARDS: &str = "chaos-shards";
/// The exit code of `chaos pod … take` in a pod without a shard.
const NO_SHARD: i32 = 64;

pub struct Kubernetes {
    campaign: PathBuf,
    args: Vec<String>,
    template: Option<PathBuf>,
}

#[derive(Deserialize)]
struct List<T> {
    items: Vec<T>,
}

#[derive(Deserialize)]
struct Job {
    metadata: Metadata,
    #[serde(default)]
    status: JobStatus,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    name: String,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct JobStatus {
    completed_indexes: String,
    failed_indexes: String,
    conditions: Vec<Condition>,
}

#[derive(Deserialize)]
struct Condition {
    r#type: String,
    status: String,
    #[serde(default)]
    message: String,
}

impl Job {
    /// The shard of each pod.
    fn shards(&self) -> Vec<u64> {
        let shards = self.metadata.annotations.get(SHARDS).map_or("", String::as_str);
        numbers(shards, u32::MAX.into()).into_iter().collect()
    }

    /// The shards that are not finished: their pods wait or run.
    fn alive(&self) -> Vec<u64> {
        let over = |end: &Condition| {
            end.status == "True" && ["Complete", "Failed"].contains(&end.r#type.as_str())
        };
        if self.status.conditions.iter().any(over) {
            return Vec::new();
        }
        let JobStatus { completed_indexes, failed_indexes, .. } = &self.status;
        let gone = numbers(&format!("{completed_indexes},{failed_indexes}"), u32::MAX.into());
        let shards = (0..).zip(self.shards()).filter(|(index, _)| !gone.contains(index));
        shards.map(|(_, shard)| shard).collect()
    }
}

impl Kubernetes {
    pub fn new(campaign: &Path, args: &str, template: Option<&Path>) -> Kubernetes {
        let args = args.split_whitespace().map(str::to_owned).collect();
        let (campaign, template) = (campaign.to_owned(), template.map(Path::to_owned));
        Kubernetes { campaign, args, template }
    }

    fn kubectl(&self, verb: &str) -> Command {
        let mut command = Command::new("kubectl");
        command.args(&self.args).arg(verb);
        command
    }

    /// The campaign's job as it was sent first, or else the user's template with a new label.
    fn job(&self) -> anyhow::Result<Value> {
        let sent = self.campaign.join("job.json");
        if sent.exists() {
            return Ok(serde_json::from_slice(&fs::read(sent)?)?);
        }
        let path = self.template.as_deref().context("--template is missing")?;
        let name = path.display().to_string();
        let text = fs::read_to_string(path).context(name.clone())?;
        let mut job: Value = Tree::parse(&text)
            .and_then(|tree| tree.read())
            .map_err(|misfit| Document { name: &name, text: &text }.misfit(misfit))?;
        if command(&job).is_empty() {
            return Err(anyhow!("{name}: not a job whose first container has a `command`"));
        }
        let label = random_seed().to_string();
        for place in ["/metadata", "/spec/template/metadata"] {
            set(&mut job, &format!("{place}/labels/{LABEL}"), json!(label));
        }
        Ok(job)
    }

    /// Asks for the campaign's jobs or pods.
    fn list<T: for<'de> Deserialize<'de>>(&self, what: &[&str]) -> io::Result<Vec<T>> {
        if !self.campaign.join("job.json").exists() {
            return Ok(Vec::new());
        }
        let job = self.job().map_err(io::Error::other)?;
        let label = job.pointer(&format!("/metadata/labels/{LABEL}")).and_then(Value::as_str);
        let label = format!("--selector={LABEL}={}", label.unwrap_or_default());
        let answer = ask(self.kubectl("get").args(what).args([&label, "--output=json"]))?;
        Ok(serde_json::from_str::<List<T>>(&answer)?.items)
    }

    fn jobs(&self) -> io::Result<Vec<Job>> {
        self.list(&["jobs"])
    }

    /// The running pods, each with its shard.
    fn pods(&self) -> io::Result<Vec<(String, u64)>> {
        let jobs = self.jobs()?;
        let shards: BTreeMap<&str, Vec<u64>> =
            jobs.iter().map(|job| (job.metadata.name.as_str(), job.shards())).collect();
        let pods = self.list::<Value>(&["pods", "--field-selector=status.phase=Running"])?;
        let place = |pod: &Value| {
            let text = |place: &str| pod.pointer(place).and_then(Value::as_str);
            let index = text("/metadata/annotations/batch.kubernetes.io~1job-completion-index")?;
            let shards = shards.get(text("/metadata/labels/job-name")?)?;
            let shard = *shards.get(index.parse::<usize>().ok()?)?;
            Some((text("/metadata/name")?.to_owned(), shard))
        };
        Ok(pods.iter().filter_map(place).collect())
    }

    /// Runs an errand in a pod, with the program that the job starts there.
    fn send(&self, pod: &str, program: &[String], errand: &Errand) -> Command {
        let mut exec = self.kubectl("exec");
        exec.args(["--stdin", pod, "--"]).args(program);
        match errand {
            Errand::Give { shard } => exec.args(["give", &shard.to_string()]),
            Errand::Take { known } => exec.args(["take", &known.to_string()]),
            Errand::Leave => exec.arg("leave"),
        };
        exec
    }

    /// Takes what is new in a pod, or gives it its shard.
    fn visit(&self, pod: &str, shard: u64, program: &[String]) -> io::Result<()> {
        let place = self.campaign.join(pod::folder(shard));
        fs::create_dir_all(&place)?;
        let known = whole_lines(&place.join("runs.jsonl"))?;
        let taken =
            self.send(pod, program, &Errand::Take { known }).stdin(Stdio::null()).output()?;
        if taken.status.code() == Some(NO_SHARD) {
            return self.give(pod, shard, program);
        }
        if !taken.status.success() {
            return Err(io::Error::other(String::from_utf8_lossy(&taken.stderr).trim()));
        }
        unpack(&taken.stdout[..], &place, Some("runs.jsonl"))?;
        match ended(&place) {
            Some(_) => ask(&mut self.send(pod, program, &Errand::Leave)).map(drop),
            None => Ok(()),
        }
    }

    fn give(&self, pod: &str, shard: u64, program: &[String]) -> io::Result<()> {
        let mut command = self.send(pod, program, &Errand::Give { shard });
        let command = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn()?;
        if let Some(to) = child.stdin.take() {
            let mut parcel = Parcel::new(to);
            let folder = pod::folder(shard);
            let files =
                ["campaign.json".into(), folder.join("campaign.json"), folder.join("runs.jsonl")];
            for file in files.iter().filter(|file| self.campaign.join(file).exists()) {
                parcel.file(file, &fs::read(self.campaign.join(file))?)?;
            }
            parcel.close()?;
        }
        let given = child.wait_with_output()?;
        match given.status.success() {
            true => Ok(()),
            false => Err(io::Error::other(String::from_utf8_lossy(&given.stderr).trim())),
        }
    }
}

impl Engine for Kubernetes {
    fn submit(&self, shards: &BTreeSet<u64>) -> Result<(), Failure> {
        let mut job = self.job().usage()?;
        set(&mut job, &format!("/metadata/annotations/{SHARDS}"), json!(ranges(shards)));
        for (key, value) in [
            ("completionMode", json!("Indexed")),
            ("completions", json!(shards.len())),
            ("parallelism", json!(shards.len())),
            // This command starts them again, with what they have done.
            ("backoffLimitPerIndex", json!(0)),
            ("template/spec/restartPolicy", json!("Never")),
        ] {
            set(&mut job, &format!("/spec/{key}"), value);
        }
        let path = self.campaign.join("job.json");
        fs::write(&path, format!("{job:#}\n")).context("job.json").unavailable()?;
        let mut create = self.kubectl("create");
        order(create.args(["--output=name", "--filename"]).arg(path), "Kubernetes").map(drop)
    }

    fn alive(&self) -> io::Result<BTreeSet<u64>> {
        Ok(self.jobs()?.iter().flat_map(Job::alive).collect())
    }

    fn fetch(&self) -> io::Result<()> {
        let pods = self.pods()?;
        if pods.is_empty() {
            return Ok(());
        }
        let program = command(&self.job().map_err(io::Error::other)?);
        let pods = Mutex::new(pods);
        let next = || pods.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let visit = || {
            let visits =
                std::iter::from_fn(next).map(|(pod, shard)| self.visit(&pod, shard, &program));
            // One pod that does not answer must not stop the others.
            visits.fold(Ok(()), io::Result::and)
        };
        thread::scope(|scope| {
            let visitors: Vec<_> = (0..VISITORS).map(|_| scope.spawn(visit)).collect();
            let ends = visitors.into_iter().map(|visitor| visitor.join().unwrap_or(Ok(())));
            ends.fold(Ok(()), io::Result::and)
        })
    }

    fn waits(&self) -> Option<String> {
        let pods = self.list::<Value>(&["pods", "--field-selector=status.phase=Pending"]).ok()?;
        let pod = pods.first()?;
        let waiting = pod.pointer("/status/containerStatuses/0/state/waiting");
        let reason = waiting.map(|waiting| [&waiting["reason"], &waiting["message"]]);
        let reason =
            reason.map(|words| words.iter().filter_map(|word| word.as_str()).collect::<Vec<_>>());
        let conditions = pod.pointer("/status/conditions").cloned().unwrap_or_default();
        let conditions: Vec<Condition> = serde_json::from_value(conditions).unwrap_or_default();
        let unmet = conditions.into_iter().find(|condition| condition.status == "False");
        reason.map(|words| words.join(": ")).or(unmet.map(|condition| condition.message))
    }

    fn cancel(&self) -> io::Result<()> {
        let jobs = self.jobs()?;
        if jobs.is_empty() {
            return Ok(());
        }
        let names = jobs.iter().map(|job| &job.metadata.name);
        ask(self.kubectl("delete").args(["jobs", "--wait=false"]).args(names)).map(drop)
    }

    fn last_words(&self, shard: u64) -> Option<String> {
        let jobs = self.jobs().ok()?;
        let index = |job: &Job| job.shards().iter().position(|own| *own == shard);
        let (job, index) = jobs.iter().rev().find_map(|job| Some((job, index(job)?)))?;
        let label = "batch.kubernetes.io/job-completion-index";
        let selector = format!("--selector=job-name={},{label}={index}", job.metadata.name);
        let log = ask(self.kubectl("logs").args([&selector, "--tail=1"])).ok()?;
        log.lines().next_back().map(str::to_owned)
    }
}

/// The command of the job's first container.
fn command(job: &Value) -> Vec<String> {
    let words = job.pointer("/spec/template/spec/containers/0/command").and_then(Value::as_array);
    let words = words.into_iter().flatten().filter_map(Value::as_str);
    words.map(str::to_owned).collect()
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

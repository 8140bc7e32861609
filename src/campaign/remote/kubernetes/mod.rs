//! Kubernetes: each shard is a job with one pod.
//!
//! So the right to delete jobs suffices to remove a single pod that has finished, is silent, or is kept alive by a
//! sidecar. Threads [`visit`] the pods, and a poll never waits for them.

mod job;
mod kubectl;
mod status;
pub(super) mod visit;

pub use job::TEMPLATE;

use super::agent::Setup;
use super::pod::Errand;
use super::{Engine, EngineError, JobState, Jobs, Prospects, call};
use chaos::shrink::Interrupt;
use chaos_os::sync::lock;
use job::{SHARD, Template, list, text};
use kubectl::{Kubectl, SILENCE};
use serde_json::Value;
use status::{Status, is_deleted, refusal};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use visit::{Executable, Progress, Visitor};

/// How many pods are visited at once. Most of a visit is waiting.
const THREADS: usize = 16;

pub(super) struct Kubernetes {
    kubectl: Arc<Kubectl>,
    /// None when the threads are to exit.
    requests: Option<Sender<(u64, String)>>,
    visits: Receiver<Visit>,
    threads: Vec<JoinHandle<()>>,
    /// The shards with a visit under way.
    busy: BTreeSet<u64>,
    /// By the name of the pod.
    contacts: BTreeMap<String, Contact>,
    /// Why the last job of a shard was deleted.
    gone: BTreeMap<u64, String>,
}

struct Visit {
    shard: u64,
    pod: String,
    began: Instant,
    took: Duration,
    result: io::Result<Progress>,
}

/// What the visits to a pod have shown.
enum Contact {
    Working,
    FailingSince(Instant),
    /// Its job must be deleted, for this reason.
    Over(String),
}

impl Kubernetes {
    pub(super) fn open(setup: Setup) -> Result<Kubernetes, EngineError> {
        let template =
            Template::of(&setup).map_err(|error| EngineError::Template(format!("{error:#}")))?;
        call::require("kubectl", "Kubernetes")?;
        let args = setup.options.on_args.unwrap_or_default();
        let kubectl = Arc::new(Kubectl {
            template,
            args,
            abort: Interrupt::default(),
            slowest: Mutex::default(),
        });
        kubectl.check_rights()?;
        let visitor = Arc::new(Visitor::new(setup.campaign, setup.budget, setup.shipment)?);
        let ((requests, queue), (done, visits)) = (channel::<(u64, String)>(), channel());
        let (queue, mut threads) = (Arc::new(Mutex::new(queue)), Vec::new());
        for _ in 0..THREADS {
            let (queue, done, kubectl, visitor) =
                (queue.clone(), done.clone(), kubectl.clone(), visitor.clone());
            threads.push(thread::Builder::new().name("visits".to_owned()).spawn(move || {
                let next = || lock(&queue).recv().ok();
                while let Some((shard, pod)) = next()
                    && !kubectl.abort.is_set()
                {
                    let began = Instant::now();
                    let result = visitor.visit(shard, &pod, &|executable, errand, stdin| {
                        kubectl.exec(&pod, executable, errand, stdin)
                    });
                    let _ = done.send(Visit { shard, pod, began, took: began.elapsed(), result });
                }
            })?);
        }
        let (busy, contacts, gone) = Default::default();
        Ok(Kubernetes { kubectl, requests: Some(requests), visits, threads, busy, contacts, gone })
    }

    fn collect_visits(&mut self) {
        for Visit { shard, pod, began, took, result } in self.visits.try_iter() {
            self.busy.remove(&shard);
            let since = match self.contacts.get(&pod) {
                Some(Contact::FailingSince(since)) => *since,
                _ => began,
            };
            let contact = match result {
                Ok(Progress::Working) => Contact::Working,
                Ok(Progress::Finished) => Contact::Over("its results are incomplete".to_owned()),
                Ok(Progress::Superseded) => Contact::Over("its pod has another journal".to_owned()),
                Err(error)
                    if began + took >= since + SILENCE
                        || error.kind() == io::ErrorKind::Unsupported =>
                {
                    Contact::Over(format!("cannot use the pod `{pod}`: {error}"))
                }
                Err(_) => Contact::FailingSince(since),
            };
            self.contacts.insert(pod, contact);
        }
    }

    fn end_visits(&mut self) {
        self.requests = None;
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
        self.collect_visits();
    }

    /// Visits the pod of a job that runs.
    fn attend(&mut self, shard: u64, pod: &str) -> JobState {
        if let Some(Contact::Over(why)) = self.contacts.get(pod) {
            return JobState::Gone(why.clone());
        }
        if let Some(requests) = &self.requests
            && self.busy.insert(shard)
        {
            let _ = requests.send((shard, pod.to_owned()));
        }
        JobState::Running
    }
}

/// The state of a job without a pod.
fn without_pod(job: &str, events: &io::Result<Value>) -> JobState {
    let (wait, why) = match events {
        Ok(events) => {
            let own = list(events, "/items")
                .iter()
                .filter(|event| event["involvedObject"]["name"] == job);
            match own.max_by_key(|event| text(event, "/lastTimestamp")) {
                Some(event) => refusal(text(event, "/message")),
                None => (Prospects::Blocked, "the job has no pod".to_owned()),
            }
        }
        Err(error) => (
            Prospects::Blocked,
            format!("the job has no pod, and its events cannot be read: {error}"),
        ),
    };
    JobState::Waiting(wait, why)
}

impl Engine for Kubernetes {
    fn submit(&mut self, shards: &BTreeSet<u64>) -> Result<(), EngineError> {
        self.gone.retain(|shard, _| !shards.contains(shard));
        let jobs: Vec<_> = shards.iter().map(|shard| self.kubectl.template.job(*shard)).collect();
        Ok(self.kubectl.create(&jobs)?)
    }

    fn poll(&mut self) -> Result<Jobs, EngineError> {
        let kubectl = self.kubectl.clone();
        let objects = kubectl.get("jobs,pods", &kubectl.template.selector())?;
        self.collect_visits();
        let of_kind = |kind: &'static str| {
            list(&objects, "/items").iter().filter(move |object| object["kind"] == kind)
        };
        let mut pods: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
        for pod in of_kind("Pod") {
            pods.entry(text(pod, "/metadata/labels/job-name")).or_default().push(pod);
        }
        let (mut jobs, mut obsolete, mut events) = (Jobs::new(), Vec::new(), None);
        for job in of_kind("Job").filter(|job| !is_deleted(job)) {
            let name = text(job, "/metadata/name");
            // A job is obsolete if its annotation names no shard, or a shard that another job has.
            let Some(shard) =
                text(job, SHARD).parse().ok().filter(|shard| !jobs.contains_key(shard))
            else {
                obsolete.push(name);
                continue;
            };
            let own = pods.remove(name).unwrap_or_default();
            let state = match status::of(job, &own, kubectl.template.container()) {
                Status::NoPod => {
                    let failures = || kubectl.get("events", "--field-selector=reason=FailedCreate");
                    without_pod(name, events.get_or_insert_with(failures))
                }
                Status::Waiting(wait, why) => JobState::Waiting(wait, why),
                Status::Running { pod } => self.attend(shard, pod),
                Status::Exited { pod, reason: "Error" } => JobState::Gone(kubectl.last_words(pod)),
                Status::Exited { pod, reason } => {
                    JobState::Gone(format!("{reason}: {}", kubectl.last_words(pod)))
                }
                Status::Lost(why) => JobState::Gone(why),
            };
            if let JobState::Gone(why) = state {
                obsolete.push(name);
                self.gone.insert(shard, why);
                for pod in own {
                    self.contacts.remove(text(pod, "/metadata/name"));
                }
            } else {
                jobs.insert(shard, state);
            }
        }
        if !obsolete.is_empty() {
            kubectl.delete(&obsolete)?;
        }
        // A visit may still bring results.
        jobs.extend(self.busy.iter().map(|shard| (*shard, JobState::Running)));
        for (shard, why) in &self.gone {
            jobs.entry(*shard).or_insert_with(|| JobState::Gone(why.clone()));
        }
        Ok(jobs)
    }

    fn cancel(&mut self) -> Result<(), EngineError> {
        self.kubectl.abort.set();
        let deleted = self.kubectl.delete(&[&self.kubectl.template.selector()]);
        self.end_visits();
        Ok(deleted?)
    }

    fn detach(&mut self) -> Result<(), EngineError> {
        self.end_visits();
        let mut result = Ok(());
        for (pod, contact) in &self.contacts {
            if matches!(contact, Contact::Working) {
                result = result.and(
                    self.kubectl
                        .exec(pod, Executable::OfImage, &Errand::Stay, tempfile::tempfile()?)
                        .map(drop),
                );
            }
        }
        Ok(result?)
    }
}

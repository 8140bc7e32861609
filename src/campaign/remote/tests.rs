//! The follower against a simulated cluster. Journals, visits and errands are the real ones.

use super::expiry::Expiry;
use super::inputs::Shipment;
use super::kubernetes::visit::{Progress, Visitor};
use super::pod::{Errand, FINISHED, Hello, SHARD};
use super::shards::Shards;
use super::{Engine, EngineError, JobState, Jobs, Prospects, folder};
use crate::campaign::config::options::CampaignOptions;
use crate::campaign::config::options::EngineOption;
use crate::campaign::config::options::RunCount;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEnd, CampaignEvent, CampaignStart, RunRecord, Sink, Status};
use crate::report::{RunsFile, sample};
use chaos::diagnostic::Diagnostic;
use chaos_node::Rng;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Seek, Write};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;
use tempfile::TempDir;

static SAMPLE: LazyLock<(CampaignStart, RunRecord)> = LazyLock::new(|| {
    let end = sample::campaign();
    let valid = sample::runs(&end).into_iter().find(|run| run.status == Status::Valid).unwrap();
    (end.start.clone(), RunRecord { folder: None, ..valid.clone() })
});

struct Campaign {
    start: CampaignStart,
    options: CampaignOptions,
    _folder: TempDir,
}

impl Campaign {
    fn new(runs: u64, shards: u64) -> Campaign {
        let folder = tempfile::tempdir().unwrap();
        let start = CampaignStart { out: folder.path().into(), seed: 0, ..SAMPLE.0.clone() };
        let mut options = CampaignOptions {
            runs: NonZeroU64::new(runs).map(RunCount::Fixed),
            ..Default::default()
        };
        options.engine.shards = NonZeroU64::new(shards);
        Campaign { start, options, _folder: folder }
    }

    /// Polls once a second. None if the campaign is not over after so many.
    fn follow(
        &self,
        engine: &mut dyn Engine,
        seconds: u64,
    ) -> Result<Option<CampaignEnd>, EngineError> {
        let mut results = Results::new(self.start.clone(), vec![Box::new(RunsFile::new())]);
        let mut shards = Shards::new(&self.start, &self.options, |line| println!("{line}"));
        for second in 0..seconds {
            shards.supervise(engine, Duration::from_secs(second), &mut results)?;
            if shards.are_over() {
                shards.finish(&mut results);
                return Ok(Some(results.finish().end));
            }
        }
        Ok(None)
    }
}

/// The seeds of a journal's readable lines, sorted.
fn seeds(folder: &Path) -> Vec<u64> {
    let text = fs::read_to_string(folder.join("runs.jsonl")).unwrap_or_default();
    let mut seeds: Vec<_> =
        text.lines().flat_map(serde_json::from_str::<RunRecord>).map(|run| run.seed).collect();
    seeds.sort_unstable();
    seeds
}

struct Worker {
    name: String,
    shard: u64,
    /// Its own folder, or that of the campaign.
    home: PathBuf,
    /// The seeds that it has yet to run, once it has started.
    todo: Option<Vec<u64>>,
    /// The cluster has given it up, but it goes on.
    is_lost: bool,
    is_over: bool,
}

struct Cluster<'a> {
    campaign: &'a Campaign,
    /// None if all machines share the campaign's folder.
    visitor: Option<Visitor>,
    rng: RefCell<Rng>,
    workers: Vec<Worker>,
    submitted: usize,
    /// No shard runs this seed.
    skipped: Option<u64>,
}

impl Cluster<'_> {
    fn new(campaign: &Campaign, has_pods: bool, rng: Rng) -> Cluster<'_> {
        let visitor =
            || Visitor::new(campaign.start.out.clone(), None, Shipment::default()).unwrap();
        let visitor = has_pods.then(visitor);
        Cluster {
            campaign,
            visitor,
            rng: rng.into(),
            workers: Vec::new(),
            submitted: 0,
            skipped: None,
        }
    }

    fn below(&self, bound: usize) -> usize {
        self.rng.borrow_mut().below(bound as u64) as usize
    }

    /// Starts, finishes one run in any order, or ends.
    fn work(&self, worker: &mut Worker) {
        let Campaign { start, options, .. } = self.campaign;
        let out = worker.home.join(folder(worker.shard));
        fs::create_dir_all(&out).unwrap();
        let mut journal =
            OpenOptions::new().create(true).append(true).open(out.join("runs.jsonl")).unwrap();
        let mut end = CampaignEnd::of(&CampaignStart { out: out.clone(), ..start.clone() });
        let own = (worker.shard..options.fixed_runs().unwrap())
            .step_by(options.engine.shards.unwrap().get() as usize);
        let own = own.filter(|seed| Some(*seed) != self.skipped);
        let event = match &mut worker.todo {
            None => {
                let done = seeds(&out);
                worker.todo = Some(own.filter(|seed| !done.contains(seed)).collect());
                CampaignEvent::Started(Box::new(end.start))
            }
            Some(todo) if todo.is_empty() => {
                end.runs.tally.valid = own.count() as u64;
                File::create(out.join(FINISHED)).unwrap();
                worker.is_over = self.visitor.is_none();
                CampaignEvent::Ended(Box::new(end))
            }
            Some(todo) => {
                let (seed, replay) =
                    (todo.swap_remove(self.below(todo.len())), "x".repeat(self.below(50)));
                if self.visitor.is_none() && self.below(10) == 0 {
                    // A crash has lost the end of the file, and torn a line.
                    journal
                        .set_len(self.below(journal.metadata().unwrap().len() as usize + 1) as u64)
                        .unwrap();
                }
                let line =
                    serde_json::to_string(&RunRecord { seed, replay, ..SAMPLE.1.clone() }).unwrap();
                return writeln!(journal, "{line}").unwrap();
            }
        };
        RunsFile::behind(journal).event(&event).unwrap();
    }

    /// A response may be lost, or cut short.
    fn exec(&self, home: &Path, errand: &Errand, stdin: File) -> io::Result<File> {
        let (mut bytes, mut stdout) = (Vec::new(), tempfile::tempfile()?);
        if matches!(errand, Errand::Hello) {
            // The real one would hash this program.
            bytes = serde_json::to_vec(&Hello {
                has_shard: home.join(SHARD).exists(),
                ..Hello::default()
            })?;
        } else {
            errand.run(home, stdin, &mut bytes)?;
        }
        match self.below(12) {
            0 => return Err(io::ErrorKind::TimedOut.into()),
            1 => bytes.truncate(self.below(bytes.len() + 1)),
            _ => {}
        }
        stdout.write_all(&bytes)?;
        stdout.rewind().map(|()| stdout)
    }
}

impl Engine for Cluster<'_> {
    fn submit(&mut self, shards: &BTreeSet<u64>) -> Result<(), EngineError> {
        for &shard in shards {
            self.submitted += 1;
            let (name, out) = (format!("pod-{}", self.submitted), &self.campaign.start.out);
            let home = if self.visitor.is_some() { out.join(&name) } else { out.clone() };
            self.workers.push(Worker {
                name,
                shard,
                home,
                todo: None,
                is_lost: false,
                is_over: false,
            });
        }
        Ok(())
    }

    fn poll(&mut self) -> Result<Jobs, EngineError> {
        let mut jobs = Jobs::new();
        for mut worker in std::mem::take(&mut self.workers) {
            if self.visitor.is_none() || worker.home.join(SHARD).exists() {
                for _ in 0..self.below(4) {
                    self.work(&mut worker);
                }
            }
            if let Some(visitor) = &self.visitor
                && self.below(3) > 0
            {
                let exec = |_, errand: &Errand, stdin| self.exec(&worker.home, errand, stdin);
                let progress = visitor.visit(worker.shard, &worker.name, &exec);
                worker.is_over = progress.is_ok_and(|progress| progress != Progress::Working);
            }
            worker.is_lost |= self.below(7) == 0;
            if worker.is_over || self.below(15) == 0 {
                continue;
            }
            if !worker.is_lost {
                let late = JobState::Waiting(Prospects::Queued, "Priority".to_owned());
                jobs.insert(
                    worker.shard,
                    if worker.todo.is_some() { JobState::Running } else { late },
                );
            }
            self.workers.push(worker);
        }
        if self.below(10) == 0 {
            Err(EngineError::Cluster("a timeout".to_owned()))
        } else {
            Ok(jobs)
        }
    }

    fn cancel(&mut self) -> Result<(), EngineError> {
        self.workers.clear();
        Ok(())
    }

    fn detach(&mut self) -> Result<(), EngineError> {
        Ok(())
    }
}

/// Kills and resumes the follower at random, and also resumes it when it has given up.
fn to_the_end(cluster: &mut Cluster<'_>) -> CampaignEnd {
    let campaign = cluster.campaign;
    for _ in 0..1000 {
        let seconds = cluster.below(40) as u64;
        let followed = campaign.follow(cluster, seconds);
        assert!(
            seeds(&campaign.start.out).is_sorted_by(|one, next| one < next),
            "a run is repeated"
        );
        match followed {
            Ok(Some(end)) => return end,
            Ok(None) => cluster.detach().unwrap(),
            Err(_) => cluster.cancel().unwrap(),
        }
    }
    panic!("the campaign does not end");
}

#[test]
fn each_run_counts_once_although_shards_are_lost_late_and_overlap() {
    let mut replaced = 0;
    for seed in 0..100 {
        println!("seed {seed}");
        let mut rng = Rng::new(seed);
        let (runs, shards, has_pods) = (1 + rng.below(24), 1 + rng.below(3), seed % 2 == 0);
        let campaign = Campaign::new(runs, shards);
        let mut cluster = Cluster::new(&campaign, has_pods, rng);
        let end = to_the_end(&mut cluster);
        assert_eq!(seeds(&campaign.start.out), Vec::from_iter(0..runs));
        assert_eq!((end.runs.tally.runs(), end.remarks.len()), (runs, 0));
        if has_pods {
            let journal = |shard| campaign.start.out.join(folder(shard)).join("runs.jsonl");
            let lines = (0..shards)
                .map(|shard| fs::read_to_string(journal(shard)).unwrap().lines().count());
            assert_eq!(lines.sum::<usize>() as u64, runs, "journals of two pods are mixed");
        }
        replaced += cluster.submitted as u64 - shards;
    }
    assert!(replaced > 100, "only {replaced} jobs were replaced");
}

#[test]
fn a_missing_run_prevents_a_pass_until_it_is_made_up_for() {
    let campaign = Campaign::new(8, 2);
    let mut cluster = Cluster { skipped: Some(5), ..Cluster::new(&campaign, true, Rng::new(1)) };
    let end = to_the_end(&mut cluster);
    assert_eq!(end.remarks.first().unwrap().diagnostic, Diagnostic::RunsMissing { seed: 5 });
    assert_eq!(end.status(), Status::Unknown);
    cluster.cancel().unwrap();
    cluster.skipped = None;
    assert_eq!(to_the_end(&mut cluster).runs.tally.valid, 8);
}

/// A cluster in which nothing changes.
impl Engine for Jobs {
    fn submit(&mut self, _: &BTreeSet<u64>) -> Result<(), EngineError> {
        Ok(())
    }

    fn poll(&mut self) -> Result<Jobs, EngineError> {
        Ok(self.clone())
    }

    fn cancel(&mut self) -> Result<(), EngineError> {
        Ok(())
    }

    fn detach(&mut self) -> Result<(), EngineError> {
        Ok(())
    }
}

#[test]
fn each_wait_outside_a_queue_ends_with_its_reason() {
    let (campaign, waits) =
        (Campaign::new(2, 2), |wait| JobState::Waiting(wait, "the reason".to_owned()));
    let gone = JobState::Gone("the reason".to_owned());
    for (job, seconds) in
        [(waits(Prospects::Refused), 10), (waits(Prospects::Blocked), 600), (gone, 3)]
    {
        let mut jobs = Jobs::from([(0, waits(Prospects::Queued)), (1, job)]);
        assert!(campaign.follow(&mut jobs, seconds).unwrap().is_none());
        assert!(
            campaign
                .follow(&mut jobs, seconds + 1)
                .unwrap_err()
                .to_string()
                .ends_with(": the reason")
        );
    }
    let mut behind_another = Jobs::from([(0, JobState::Running), (1, waits(Prospects::Blocked))]);
    assert!(campaign.follow(&mut behind_another, 1000).unwrap().is_none());
    let mut queued = Jobs::from([(0, waits(Prospects::Queued)), (1, waits(Prospects::Queued))]);
    assert!(campaign.follow(&mut queued, 1000).unwrap().is_none());
    Expiry::deadline(&campaign.start.out).set(Duration::ZERO).unwrap();
    assert_eq!(campaign.follow(&mut queued, 1).unwrap().unwrap().status(), Status::Unknown);
}

#[test]
fn jobs_that_the_cluster_cannot_reach_are_replaced_for_ten_minutes() {
    let campaign = Campaign::new(2, 1);
    let gives_up = |why: &str, polls| {
        campaign.follow(&mut Jobs::from([(0, JobState::Gone(why.to_owned()))]), polls).is_err()
    };
    assert!(gives_up("no such file", 5));
    assert!(!gives_up("error dialing backend", 5));
    assert!(gives_up("error dialing backend", 1000));
}

#[test]
fn a_slow_transfer_renews_the_lease() {
    let folder = tempfile::tempdir().unwrap();
    let lease = || Expiry::lease(folder.path());
    lease().set(Duration::ZERO).unwrap();
    io::read_to_string(super::expiry::Renewing::new(&b"bytes"[..], lease())).unwrap();
    assert!(!lease().has_passed());
}

#[test]
fn the_messages_of_released_images_are_frozen() {
    let errands = [
        Errand::Hello,
        Errand::Put,
        Errand::Give { shard: 1 },
        Errand::Take { known: 2 },
        Errand::Stay,
    ];
    assert_eq!(errands.map(|errand| errand.words()), ["hello", "put", "give 1", "take 2", "stay"]);
    assert_eq!(
        serde_json::to_string(&Hello::default()).unwrap(),
        r#"{"has_shard":false,"build":{}}"#
    );
    // The image's chaos rewrites this file, and would drop a new field.
    assert_eq!(
        serde_json::to_string(&super::Inputs::default()).unwrap(),
        r#"{"directory":"","borrowed":[],"directories":[],"search_path":[],"expected":[],"pinned":[],"variables":[],"editable_from":null}"#
    );
}

#[test]
fn slurm_is_polled_once_a_minute_in_a_long_campaign() {
    let next = |now: &Duration| Some(super::follow::next_poll(*now, Some(EngineOption::Slurm)));
    let hours = std::iter::successors(Some(Duration::ZERO), next).map(|now| now.as_secs() / 3600);
    let polls = |hour| hours.clone().take(10_000).filter(|own| *own == hour).count();
    assert!(polls(0) < 150, "{}", polls(0));
    assert_eq!(polls(1), 60);
}

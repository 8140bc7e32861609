//! Slurm: the shards are an array job.

use super::agent::Setup;
use super::call::ask;
use super::expiry::{Expiry, LEASE};
use super::stored::last_words;
use super::{Engine, EngineError, JobState, Jobs, Prospects};
use crate::shell::quoted;
use nix::unistd::getuid;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

/// The campaign's jobs, for a command that comes back to it. Each line is a [`Job`].
const JOBS: &str = "slurm-jobs";
const SCRIPT: &str = "job.sh";

/// The most tasks in an array. Slurm accepts no higher number unless its `MaxArraySize` is raised.
const LARGEST_ARRAY: u64 = 1_000;

pub(super) struct Slurm {
    campaign: PathBuf,
    args: String,
    /// The arrays that may still have tasks.
    jobs: Vec<Job>,
    /// The shards that had a task at the last poll, or have got one since.
    expected: BTreeSet<u64>,
    /// Whether a submission has failed. Slurm may have accepted it all the same, or may do so later.
    may_have_strays: bool,
}

/// An array job: `123`, `123;cluster` if there are several clusters, or `123;cluster;2000`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Job {
    number: String,
    cluster: String,
    /// The shard of its task 0.
    first: u64,
}

impl Job {
    fn parse(line: &str) -> Option<Job> {
        let mut parts = line.split(';');
        let number = parts.next().filter(|number| number.parse::<u64>().is_ok())?.to_owned();
        let cluster = parts.next().unwrap_or_default().to_owned();
        let first = parts.next().map_or(Some(0), |first| first.parse().ok())?;
        Some(Job { number, cluster, first })
    }

    /// A command of Slurm for the cluster of this job.
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        // The user's defaults would filter the jobs.
        let prefix = format!("{}_", program.to_uppercase());
        for (name, _) in
            std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with(&prefix))
        {
            command.env_remove(name);
        }
        if !self.cluster.is_empty() {
            command.arg(format!("--clusters={}", self.cluster));
        }
        command
    }

    /// Its tasks that wait or run. With several clusters, the list names the cluster first.
    fn tasks(&self) -> io::Result<Jobs> {
        let mut squeue = self.command("squeue");
        squeue.args(["--noheader", "--array", "--format=%K|%T|%r", "--jobs", &self.number]);
        let task = |line: &str| {
            let [task, name, reason] = Vec::from_iter(line.trim().splitn(3, '|'))[..] else {
                return None;
            };
            Some((self.first + task.parse::<u64>().ok()?, state(name, reason)))
        };
        match ask(&mut squeue) {
            Ok(tasks) => Ok(tasks.lines().filter_map(task).collect()),
            // Slurm forgets a job some minutes after its end.
            Err(error) if error.to_string().contains("Invalid job id") => Ok(Jobs::new()),
            Err(error) => Err(error),
        }
    }
}

/// What a state and a reason code of `squeue` mean.
fn state(name: &str, reason: &str) -> JobState {
    const REFUSED: [&str; 8] = [
        "BadConstraints",
        "DependencyNeverSatisfied",
        "Invalid",
        "NotAllowed",
        "PartitionConfig",
        "PartitionTimeLimit",
        "PerJob",
        "PerNode",
    ];
    // Slurm without a database gives the first for jobs that start later, and the second may mean drained nodes.
    const BLOCKED: [&str; 7] = [
        "InvalidAccount",
        "PartitionNodeLimit",
        "JobHeldAdmin",
        "JobHoldMaxRequeue",
        "PartitionDown",
        "PartitionInactive",
        "held",
    ];
    let has = |signs: &[&str]| signs.iter().any(|sign| reason.contains(sign));
    match name {
        "RUNNING" => JobState::Running,
        "PENDING" if has(&BLOCKED) => JobState::Waiting(Prospects::Blocked, reason.to_owned()),
        "PENDING" if has(&REFUSED) => JobState::Waiting(Prospects::Refused, reason.to_owned()),
        "PENDING" => JobState::Waiting(Prospects::Queued, reason.to_owned()),
        "CONFIGURING" | "SUSPENDED" => JobState::Waiting(Prospects::Queued, name.to_owned()),
        _ => JobState::Waiting(Prospects::Blocked, name.to_owned()),
    }
}

impl Slurm {
    pub(super) fn open(Setup { campaign, options, .. }: Setup) -> io::Result<Slurm> {
        let jobs = match fs::read_to_string(campaign.join(JOBS)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            text => text?.lines().filter_map(Job::parse).collect(),
        };
        Ok(Slurm {
            campaign,
            args: options.on_args.unwrap_or_default(),
            jobs,
            expected: BTreeSet::new(),
            may_have_strays: false,
        })
    }

    /// Forgets the arrays that have no task left.
    fn tasks(&mut self) -> io::Result<Jobs> {
        if self.may_have_strays {
            self.cancel_strays()?;
        }
        let mut all = Jobs::new();
        for job in self.jobs.clone() {
            let tasks = job.tasks()?;
            if tasks.is_empty() {
                self.jobs.retain(|other| *other != job);
            }
            all.extend(tasks);
        }
        Ok(all)
    }

    /// The numbers of the arrays that run the script of this campaign, in the cluster of `any`.
    fn queued(&self, any: &Job) -> io::Result<BTreeSet<String>> {
        let (script, user) = (self.campaign.join(SCRIPT), getuid().to_string());
        let queue =
            ask(any.command("squeue").args(["--noheader", "--format=%F|%o", "--user", &user]))?;
        let own = |line: &str| {
            let (number, command) = line.split_once('|')?;
            command.starts_with(&*script.to_string_lossy()).then(|| number.to_owned())
        };
        Ok(queue.lines().filter_map(own).collect())
    }

    fn knows(&self, number: &str) -> bool {
        self.jobs.iter().any(|job| job.number == number)
    }

    /// Cancels the arrays whose numbers never arrived.
    fn cancel_strays(&self) -> io::Result<()> {
        let any = self.jobs.last().cloned().unwrap_or_default();
        for number in self.queued(&any)? {
            if !self.knows(&number) {
                ask(any.command("scancel").arg(number))?;
            }
        }
        Ok(())
    }

    /// The job in the output of `sbatch`. A site's wrapper may add a banner, which may have numbers too.
    fn submitted(&self, printed: &str) -> io::Result<Job> {
        let jobs = Vec::from_iter(printed.lines().filter_map(|line| Job::parse(line.trim())));
        let is_ambiguous = jobs.len() > 1;
        for job in jobs {
            if !is_ambiguous
                || (!self.knows(&job.number) && self.queued(&job)?.contains(&job.number))
            {
                return Ok(job);
            }
        }
        Err(io::Error::other(format!("sbatch printed `{printed}`")))
    }

    /// The array job. A user can read it, and submit it again by hand.
    fn script(&self) -> io::Result<PathBuf> {
        let program = std::env::current_exe()?;
        let script = self.campaign.join(SCRIPT);
        let (program, folder) = (program.to_string_lossy(), self.campaign.to_string_lossy());
        let shard = format!("{} shard {}", quoted(&program), quoted(&folder));
        fs::write(
            &script,
            format!("#!/bin/sh\nexec {shard} $((${{1:-0}} + SLURM_ARRAY_TASK_ID))\n"),
        )?;
        Ok(script)
    }

    /// Starts tasks of an array whose task 0 is the shard `first`.
    fn submit_array(&mut self, script: &Path, first: u64, tasks: &BTreeSet<u64>) -> io::Result<()> {
        // A log has the number of its shard.
        let log = match first / LARGEST_ARRAY {
            0 => "%a".to_owned(),
            thousands => format!("{thousands}%3a"),
        };
        let mut sbatch = Command::new("sbatch");
        sbatch.args(["--parsable", "--job-name=chaos", "--open-mode=append"]);
        sbatch.arg(format!("--array={}", ranges(tasks)));
        let campaign = self.campaign.to_string_lossy().replace('%', "%%");
        sbatch.arg(format!("--output={campaign}/shards/{log}.log"));
        sbatch.args(self.args.split_whitespace()).arg(script).arg(first.to_string());
        let printed = ask(&mut sbatch)
            .map_err(|error| io::Error::other(format!("sbatch refused the job: {error}")))?;
        let job = self.submitted(&printed)?;
        self.jobs.push(Job { first, ..job.clone() });
        let mut jobs =
            OpenOptions::new().append(true).create(true).open(self.campaign.join(JOBS))?;
        writeln!(jobs, "{};{};{first}", job.number, job.cluster)
    }
}

/// The arrays for some shards: the shard of task 0, and the tasks.
fn arrays(shards: &BTreeSet<u64>) -> BTreeMap<u64, BTreeSet<u64>> {
    let mut arrays: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
    for shard in shards {
        let task = shard % LARGEST_ARRAY;
        arrays.entry(shard - task).or_default().insert(task);
    }
    arrays
}

/// Writes numbers as `0-3,7`.
fn ranges(numbers: &BTreeSet<u64>) -> String {
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == *number => *last = *number,
            _ => ranges.push((*number, *number)),
        }
    }
    let range = |(first, last): &(u64, u64)| match first == last {
        true => first.to_string(),
        false => format!("{first}-{last}"),
    };
    ranges.iter().map(range).collect::<Vec<_>>().join(",")
}

impl Engine for Slurm {
    fn submit(&mut self, shards: &BTreeSet<u64>) -> Result<(), EngineError> {
        let script = self.script()?;
        self.expected.extend(shards);
        for (first, tasks) in arrays(shards) {
            self.submit_array(&script, first, &tasks)
                .inspect_err(|_| self.may_have_strays = true)?;
        }
        Ok(())
    }

    fn poll(&mut self) -> Result<Jobs, EngineError> {
        Expiry::lease(&self.campaign).set(LEASE)?;
        let mut jobs = self.tasks()?;
        for shard in std::mem::replace(&mut self.expected, jobs.keys().copied().collect()) {
            let log = self.campaign.join(format!("shards/{shard}.log"));
            jobs.entry(shard).or_insert_with(|| {
                JobState::Gone(match fs::read(&log) {
                    Ok(log) => last_words(&String::from_utf8_lossy(&log)),
                    Err(_) => format!(
                        "it wrote no `{}`: all machines must share that directory",
                        log.display()
                    ),
                })
            });
        }
        Ok(jobs)
    }

    /// Waits a moment for the last lines of the journals.
    fn cancel(&mut self) -> Result<(), EngineError> {
        // This also reaches the jobs if Slurm does not respond.
        let _ = Expiry::lease(&self.campaign).set(Duration::ZERO);
        for job in &self.jobs {
            ask(job.command("scancel").arg(&job.number))?;
        }
        for _ in 0..10 {
            if self.tasks()?.is_empty() {
                return self.detach();
            }
            sleep(Duration::from_millis(500));
        }
        Ok(())
    }

    fn detach(&mut self) -> Result<(), EngineError> {
        Ok(Expiry::lease(&self.campaign).clear()?)
    }
}

#[cfg(test)]
mod tests {
    use super::{Job, JobState, Prospects, arrays, ranges, state};
    use std::collections::{BTreeMap, BTreeSet};

    #[test]
    fn a_job_names_its_cluster_if_there_are_several() {
        let job = |number: &str, cluster: &str, first| {
            Some(Job { number: number.to_owned(), cluster: cluster.to_owned(), first })
        };
        assert_eq!(Job::parse("123"), job("123", "", 0));
        assert_eq!(Job::parse("123;east"), job("123", "east", 0));
        assert_eq!(Job::parse("123;;2000"), job("123", "", 2000));
        assert_eq!(Job::parse(""), None);
        assert_eq!(Job::parse("Welcome to the cluster"), None);
        assert_eq!(Job::parse("123;east;x"), None);
    }

    #[test]
    fn neighbours_are_a_range() {
        assert_eq!(ranges(&BTreeSet::from([0, 1, 2, 3, 7, 9, 10])), "0-3,7,9-10");
    }

    #[test]
    fn a_limit_that_one_job_exceeds_is_a_refusal() {
        for (reason, wait) in [
            ("Priority", Prospects::Queued),
            ("QOSMaxJobsPerUserLimit", Prospects::Queued),
            ("QOSMaxWallDurationPerJobLimit", Prospects::Refused),
            ("InvalidAccount", Prospects::Blocked),
            ("InvalidQOS", Prospects::Refused),
            ("PartitionDown", Prospects::Blocked),
        ] {
            assert_eq!(state("PENDING", reason), JobState::Waiting(wait, reason.to_owned()));
        }
    }

    #[test]
    fn no_array_is_larger_than_slurm_allows() {
        let expected = [(0, vec![0, 999]), (1000, vec![0]), (7000, vec![3])];
        let expected = expected.map(|(first, tasks)| (first, BTreeSet::from_iter(tasks)));
        assert_eq!(arrays(&BTreeSet::from([0, 999, 1000, 7003])), BTreeMap::from(expected));
    }
}

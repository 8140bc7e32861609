//! Slurm: the shards are an array job.

use super::{Engine, ask, order, ranges};
use crate::campaign::config::options::quoted;
use crate::campaign::failure::{Blame, Failure};
use anyhow::Context;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The campaign's jobs, for a command that comes back to it. Each line is a [`Job`].
const JOBS: &str = "slurm-jobs";

/// The most tasks in an array. Slurm accepts no higher number unless its `MaxArraySize` is raised.
const LARGEST_ARRAY: u64 = 1_000;

pub struct Slurm {
    campaign: PathBuf,
    args: String,
}

/// An array job: `123`, `123;cluster` if there are several clusters, or `123;cluster;2000`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Job {
    number: String,
    cluster: String,
    /// The shard of its task 0.
    first: u64,
}

impl Job {
    fn parse(line: &str) -> Option<Job> {
        let mut parts = line.split(';');
        let number = parts.next().filter(|number| !number.is_empty())?.to_owned();
        let cluster = parts.next().unwrap_or_default().to_owned();
        let first = parts.next().map_or(Some(0), |first| first.parse().ok())?;
        Some(Job { number, cluster, first })
    }

    /// A command of Slurm for the cluster of this job.
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        if !self.cluster.is_empty() {
            command.arg(format!("--clusters={}", self.cluster));
        }
        command
    }

    /// A column of the list of its tasks. With several clusters, the list names the cluster first.
    fn tasks(&self, options: &[&str]) -> io::Result<Vec<String>> {
        let mut squeue = self.command("squeue");
        squeue.arg("--noheader").args(options).args(["--jobs", &self.number]);
        match ask(&mut squeue) {
            Ok(tasks) => {
                let tasks =
                    tasks.lines().map(str::trim).filter(|line| !line.starts_with("CLUSTER:"));
                Ok(tasks.map(str::to_owned).collect())
            }
            // Slurm forgets a job some minutes after its end.
            Err(error) if error.to_string().contains("Invalid job id") => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }
}

impl Slurm {
    pub fn new(campaign: &Path, args: &str) -> Slurm {
        // Jobs may start in another folder.
        let campaign = std::path::absolute(campaign).unwrap_or_else(|_| campaign.to_owned());
        Slurm { campaign, args: args.to_owned() }
    }

    /// All jobs so far.
    fn jobs(&self) -> io::Result<Vec<Job>> {
        match fs::read_to_string(self.campaign.join(JOBS)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            text => Ok(text?.lines().filter_map(Job::parse).collect()),
        }
    }

    /// The array job. A user can read it, and submit it again by hand.
    fn script(&self) -> io::Result<PathBuf> {
        let program = std::env::current_exe()?;
        let script = self.campaign.join("job.sh");
        let (program, folder) = (program.to_string_lossy(), self.campaign.to_string_lossy());
        let shard = format!("{} shard {}", quoted(&program), quoted(&folder));
        fs::write(
            &script,
            format!("#!/bin/sh\nexec {shard} $((${{1:-0}} + SLURM_ARRAY_TASK_ID))\n"),
        )?;
        Ok(script)
    }

    fn log(&self, shard: &str) -> PathBuf {
        self.campaign.join(format!("shards/{shard}.log"))
    }

    /// Starts tasks of an array whose task 0 is the shard `first`.
    fn submit_array(
        &self,
        script: &Path,
        first: u64,
        tasks: &BTreeSet<u64>,
    ) -> Result<(), Failure> {
        // A log has the number of its shard.
        let log = match first / LARGEST_ARRAY {
            0 => "%a".to_owned(),
            thousands => format!("{thousands}%3a"),
        };
        let mut sbatch = Command::new("sbatch");
        sbatch.args(["--parsable", "--job-name=chaos", "--open-mode=append"]);
        sbatch.arg(format!("--array={}", ranges(tasks)));
        sbatch.arg(format!("--output={}", self.log(&log).display()));
        sbatch.args(self.args.split_whitespace()).arg(script).arg(first.to_string());
        let answer = order(&mut sbatch, "Slurm")?;
        let job = Job::parse(&answer).with_context(|| format!("sbatch answered `{answer}`"));
        let Job { number, cluster, .. } = job.unavailable()?;
        let keep = || {
            let path = self.campaign.join(JOBS);
            let mut jobs = OpenOptions::new().append(true).create(true).open(path)?;
            writeln!(jobs, "{number};{cluster};{first}")
        };
        keep().context(JOBS).unavailable()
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

impl Engine for Slurm {
    fn submit(&self, shards: &BTreeSet<u64>) -> Result<(), Failure> {
        let script = self.script().context("job.sh").unavailable()?;
        fs::create_dir_all(self.campaign.join("shards")).context("shards").unavailable()?;
        let mut arrays = arrays(shards).into_iter();
        arrays.try_for_each(|(first, tasks)| self.submit_array(&script, first, &tasks))
    }

    fn alive(&self) -> io::Result<BTreeSet<u64>> {
        let mut alive = BTreeSet::new();
        for job in self.jobs()? {
            let tasks = job.tasks(&["--array", "--format=%K"])?;
            alive.extend(
                tasks.iter().filter_map(|task| Some(job.first + task.parse::<u64>().ok()?)),
            );
        }
        Ok(alive)
    }

    fn waits(&self) -> Option<String> {
        let pending = |job: Job| job.tasks(&["--states=PENDING", "--format=%r"]).ok();
        self.jobs().ok()?.into_iter().filter_map(pending).flatten().next()
    }

    fn cancel(&self) -> io::Result<()> {
        let jobs = self.jobs()?;
        jobs.iter().try_for_each(|job| ask(job.command("scancel").arg(&job.number)).map(drop))
    }

    fn last_words(&self, shard: u64) -> Option<String> {
        let log = fs::read(self.log(&shard.to_string())).ok()?;
        let log = String::from_utf8_lossy(&log);
        log.lines().rfind(|line| !line.trim().is_empty()).map(str::to_owned)
    }
}

#[cfg(test)]
mod tests {
    use super::{Job, arrays};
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
        assert_eq!(Job::parse("123;east;x"), None);
    }

    #[test]
    fn no_array_is_larger_than_slurm_allows() {
        let expected = [(0, vec![0, 999]), (1000, vec![0]), (7000, vec![3])];
        let expected = expected.map(|(first, tasks)| (first, BTreeSet::from_iter(tasks)));
        assert_eq!(arrays(&BTreeSet::from([0, 999, 1000, 7003])), BTreeMap::from(expected));
    }
}

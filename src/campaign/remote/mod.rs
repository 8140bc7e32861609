//! Clusters that run the shards of a campaign as jobs: Slurm and Kubernetes.
//!
//! Each job runs one shard and writes an ordinary campaign into `shards/N`. The command that started it
//! reads their journals ([`follow`]) and reports as if all runs were its own. With Slurm, all machines
//! share the campaign's folder. With Kubernetes, files are exchanged with each [`pod`].

mod follow;
mod kubernetes;
mod parcel;
pub mod pod;
mod slurm;

pub use kubernetes::TEMPLATE;

pub(super) use follow::{Follower, Problems};

use crate::campaign::config::options::{EngineOption, EngineOptions};
use crate::campaign::failure::{Blame, Failure};
use anyhow::{Context, anyhow};
use kubernetes::Kubernetes;
use slurm::Slurm;
use std::collections::BTreeSet;
use std::io;
use std::num::NonZeroU64;
use std::path::Path;
use std::process::Command;

impl EngineOptions {
    /// Rejects Slurm if it is not installed, before anything starts. With Kubernetes, mistakes in the
    /// template are reported first.
    pub(super) fn check(&self) -> Result<(), Failure> {
        match self.on {
            Some(EngineOption::Slurm) if which::which("sbatch").is_err() => {
                Err(missing("sbatch", "Slurm")).unavailable()
            }
            _ => Ok(()),
        }
    }

    /// The cluster, with the number of shards.
    pub(super) fn engine(&self, campaign: &Path) -> Option<(Box<dyn Engine>, u64)> {
        let args = self.on_args.as_deref().unwrap_or_default();
        let engine: Box<dyn Engine> = match self.on? {
            EngineOption::Slurm => Box::new(Slurm::new(campaign, args)),
            EngineOption::Kubernetes => {
                Box::new(Kubernetes::new(campaign, args, self.template.as_deref()))
            }
        };
        Some((engine, self.shards.map_or(1, NonZeroU64::get)))
    }
}

/// A cluster that runs shards as jobs. Shards are counted from 0.
pub(super) trait Engine: Sync {
    /// Starts one job per shard.
    fn submit(&self, shards: &BTreeSet<u64>) -> Result<(), Failure>;

    /// The shards with a job that is queued or running.
    fn alive(&self) -> io::Result<BTreeSet<u64>>;

    /// Brings new results into the campaign's folder, if the machines do not share it.
    fn fetch(&self) -> io::Result<()> {
        Ok(())
    }

    /// Why a job is waiting to start, in the words of the cluster.
    fn waits(&self) -> Option<String>;

    /// Ends all jobs.
    fn cancel(&self) -> io::Result<()>;

    /// What a job printed last, if it can be read.
    fn last_words(&self, shard: u64) -> Option<String>;
}

/// The output of a program of the cluster.
fn ask(command: &mut Command) -> io::Result<String> {
    let output = command.output()?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(io::Error::other(text(&output.stderr))),
    }
}

/// Submits a job. An error says which program failed, and why.
fn order(command: &mut Command, cluster: &str) -> Result<String, Failure> {
    let program = command.get_program().to_string_lossy().into_owned();
    match ask(command) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(missing(&program, cluster)).unavailable()
        }
        answer => answer.with_context(|| format!("{program} refused the job")).unavailable(),
    }
}

fn missing(program: &str, cluster: &str) -> anyhow::Error {
    anyhow!("this machine has no {cluster}: the program `{program}` was not found")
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

/// Reads what [`ranges`] writes, up to this number.
fn numbers(ranges: &str, most: u64) -> BTreeSet<u64> {
    let range = |text: &str| {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some(first.parse().ok()?..=last.parse::<u64>().ok()?.min(most))
    };
    ranges.split(',').filter_map(range).flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::{numbers, ranges};
    use std::collections::BTreeSet;

    #[test]
    fn neighbours_are_a_range() {
        let shards = BTreeSet::from([0, 1, 2, 3, 7, 9, 10]);
        assert_eq!(ranges(&shards), "0-3,7,9-10");
        assert_eq!(numbers("0-3,7,9-10", 100), shards);
        assert_eq!(numbers("0-18446744073709551615,x", 3), BTreeSet::from([0, 1, 2, 3]));
        assert_eq!(numbers("", 3), BTreeSet::new());
    }
}

//! Clusters that run the shards of a campaign as jobs: Slurm and Kubernetes.
//!
//! Each job runs one shard and writes an ordinary campaign into `shards/N`. The command that started it reads their
//! journals and reports as if all runs were its own.
//!
//! | module | job |
//! | --- | --- |
//! | `follow` | the loop, with its clock and signals |
//! | `shards`, `counted` | which runs count, which jobs to submit, and when to give up |
//! | `agent` | the process in which an [`Engine`] runs |
//! | `slurm`, `kubernetes`, `call` | the engines, and their calls of the cluster's programs |
//! | `pod`, `parcel` | the other end on Kubernetes, where machines share no folder |
//! | `inputs`, `project` | the files that a job gets or compares |
//! | `expiry` | the budget's deadline, and the lease without which a job exits |

pub mod agent;
mod call;
mod counted;
pub(super) mod expiry;
mod follow;
mod inputs;
mod kubernetes;
mod parcel;
pub mod pod;
mod project;
mod shards;
mod slurm;
mod stored;
#[cfg(test)]
mod tests;

pub use kubernetes::TEMPLATE;

pub(super) use follow::follow;
pub(super) use inputs::Inputs;

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;

/// A cluster that runs shards as jobs. Shards are counted from 0.
trait Engine {
    /// Starts one job per shard.
    fn submit(&mut self, shards: &BTreeSet<u64>) -> Result<(), EngineError>;

    /// Renews the lease of the jobs, lets their results reach the campaign's folder, and returns their states. A shard
    /// without a job may be left out.
    fn poll(&mut self) -> Result<Jobs, EngineError>;

    /// Ends all jobs.
    fn cancel(&mut self) -> Result<(), EngineError>;

    /// Lets the jobs go on without a lease that anybody renews.
    fn detach(&mut self) -> Result<(), EngineError>;
}

/// By shard.
type Jobs = BTreeMap<u64, JobState>;

/// Reasons are in the words of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum JobState {
    Waiting(Prospects, String),
    Running,
    /// It will bring no more results. If its shard is unfinished, the text says why.
    Gone(String),
}

/// The prospects of a job that has not started, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Prospects {
    /// It has a place in a queue.
    Queued,
    /// Something is in its way, and may or may not go away.
    Blocked,
    /// It cannot start as it is.
    Refused,
}

#[derive(Debug, thiserror::Error, Serialize, Deserialize)]
enum EngineError {
    #[error("{0}")]
    Template(String),
    #[error("{0}")]
    Cluster(String),
    #[error("the campaign was interrupted")]
    Interrupted,
    #[error("the process `chaos agent`, which talks to the cluster, has exited")]
    NoAgent,
}

impl From<io::Error> for EngineError {
    fn from(error: io::Error) -> EngineError {
        EngineError::Cluster(error.to_string())
    }
}

/// The folder of a shard in that of its campaign.
pub(super) fn folder(shard: u64) -> PathBuf {
    PathBuf::from(format!("shards/{}", shard + 1))
}

//! Hosts one node as a real process: `chaos node <target> --config <json>`.
//!
//! A node is a state machine without I/O ([`chaos_node`]). The host gives it sockets, files, timers
//! and a clock, on one thread with one poll. It guarantees:
//!
//! * **Order.** Actions take effect in the order in which the node returned them. Messages, replies
//!   and observations are written at the end of a turn, so that many small writes become one; but
//!   those in front of a sync are written before it, and those behind it after its data is durable.
//! * **A SIGKILL is a power cut.** Bytes that are not synced exist only in the process's own
//!   memory.
//! * **Peers.** One TCP connection for each pair of nodes, opened by the node with the smaller id,
//!   which carries frames ([`frame`]). Messages are lost while there is no connection, and when too
//!   many bytes wait for it. A connection that was cut is detected and opened again by the host's
//!   own timers, within half a second after the network heals.
//! * **Clients.** One JSON object a line ([`RequestLine`], [`AnswerLine`]).
//! * **Observations.** One JSON object a line on standard output ([`Observed`]), written before
//!   anything else that the same turn sends. The line [`READY`] follows the observations of the
//!   start, and means that the node serves.
//! * **Hostile input.** What arrives is bounded in size and number. Nonsense closes the connection
//!   that it came on, and no other.
//!
//! Timers fire up to a millisecond late, because the poll waits for whole milliseconds.
//!
//! The process dies by SIGKILL when its parent dies. Otherwise it ends with an exit code:
//!
//! | exit code | reason |
//! | --- | --- |
//! | 0 | SIGTERM: the step is finished and the disk synced; or the reader of its output is gone |
//! | 64 | the configuration is wrong |
//! | 69 | it cannot listen |
//! | 70 | the machine fails in another way |
//! | 74 | the disk fails: at once, because it is unknown what is durable |
//! | 101 | the node panics: at once, and what was not synced is lost |

#![cfg(target_os = "linux")]
#![allow(
    clippy::disallowed_methods,
    reason = "an edge: it runs nodes on sockets, clocks and files"
)]
#![allow(missing_docs, reason = "only `chaos-cli` uses it")]

mod config;
mod disk;
pub mod frame;
mod hosted;
mod line;
mod net;
mod output;

pub use config::HostConfig;
pub use line::{AnswerLine, RequestLine};
pub use output::{Observed, PREFIX, REACHED, READY, SENT};

use chaos_node::{ConfigError, Nanos, Target};
use hosted::{Hosted, Turn};
use rustix::time::{ClockId, clock_gettime};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Runs the node until SIGTERM.
///
/// This takes over the whole process, its panic hook and SIGTERM included. Call it on the main
/// thread, before any other thread is started: a thread that does not block SIGTERM would get the
/// signal.
///
/// # Errors
/// If the node cannot be started or the machine fails: see [`HostError::exit_code`].
pub fn run(target: &dyn Target, config: HostConfig) -> Result<(), HostError> {
    config.check()?;
    let mut hosted = Hosted::open(target, config)?;
    hosted.start()?;
    loop {
        match hosted.turn()? {
            Turn::On => {}
            Turn::Stop => return hosted.sync(),
            Turn::Unread => return Ok(()),
        }
    }
}

/// True time: the machine's monotonic clock, the same in all processes and namespaces.
pub fn true_time() -> Nanos {
    time_of(ClockId::Monotonic)
}

/// The clock by which a node lives. Faults make it wrong, but it never goes back.
fn machine_time() -> Nanos {
    time_of(ClockId::MonotonicRaw)
}

fn time_of(clock: ClockId) -> Nanos {
    let time = clock_gettime(clock);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32).into()
}

/// Why a host could not run its node, or could not go on.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    #[error("invalid host configuration: {0}")]
    Json(#[from] serde_json::Error),
    #[error("invalid host configuration: {0}")]
    Inconsistent(String),
    #[error("invalid node configuration: {0}")]
    Node(#[from] ConfigError),
    #[error("cannot listen on {address}: {source}")]
    Bind { address: SocketAddr, source: io::Error },
    /// What the node believes to be durable may not be.
    #[error("disk failure: cannot {verb} {}: {source}", .path.display())]
    Disk { verb: &'static str, path: PathBuf, source: io::Error },
    #[error("cannot {verb}: {source}")]
    System { verb: &'static str, source: io::Error },
}

impl HostError {
    /// The exit code of a node process that stops for this reason. If the node panics, the process
    /// exits with [`PANICKED`] instead.
    pub fn exit_code(&self) -> u8 {
        match self {
            HostError::Json(_) | HostError::Inconsistent(_) | HostError::Node(_) => 64,
            HostError::Bind { .. } => 69,
            HostError::System { .. } => 70,
            HostError::Disk { .. } => 74,
        }
    }
}

/// The exit code after a panic of the node: the system under test failed, not the host.
pub const PANICKED: i32 = 101;

//! The process backend: boots a cluster of real processes, and then runs a plan on it.
//!
//! One loop owns the [`Cluster`](state::Cluster) and the [`Driver`](chaos::driver::Driver). Tasks only read the output of nodes and
//! carry requests, and hand their results to that loop. The future can be dropped at any moment, because the arena
//! kills all nodes.
//!
//! Each file imports only those below it:
//!
//! | file | job |
//! | --- | --- |
//! | `guest` | boots and runs in two steps, for exact runs |
//! | `console` | a command or a shell in a paused cluster |
//! | `run`, `boot`, `boot_faults` | executes the driver's commands; starts nodes and probes them; disturbs that |
//! | `setup`, `suite` | runs the steps of `setup`; runs the project's tests before and after the faults |
//! | `inject`, `probe`, `startup`, `health`, `commands` | executes the orders of faults; waits until the cluster serves, or is healthy; starts test commands |
//! | `inspect` | the ports and processes of a service |
//! | `state`, `ongoing`, `resources`, `network`, `transport` | the cluster and its events; those of health checks and of faults that take time; limits; names and addresses; the connections of one client |
//! | `node`, `output`, `log`, `service`, `healthcheck`, `activity`, `command`, `assertions`, `clocks`, `dns`, `limits`, `shutdown`, `fault_commands`, `timers`, `checkpoints`, `messages`, `disk` | parts of that state |

mod activity;
mod assertions;
mod boot;
mod boot_faults;
mod checkpoints;
mod clocks;
mod command;
mod commands;
mod console;
mod disk;
mod dns;
mod fault_commands;
mod guest;
mod health;
mod healthcheck;
mod inject;
mod inspect;
mod limits;
mod log;
mod messages;
mod network;
mod node;
mod ongoing;
mod output;
mod points;
mod probe;
mod reporters;
mod resources;
mod run;
mod service;
mod setup;
mod shutdown;
mod startup;
mod state;
mod suite;
mod time_limit;
mod timers;
mod transport;

pub use checkpoints::Change;
pub use console::{Activity, Console, Keys, Question, Screen, Size, Stdin};
pub use guest::{Guest, Outcome};

use crate::process::Arenas;
use crate::process::launcher::Launcher;
use chaos::plan::{ClusterSpec, Plan};
use chaos::world::WorldKind;
use chaos_property::{Execution, given_up};
use std::sync::Arc;
use std::time::Duration;

/// Runs a plan in real time, in an arena of the pool, within a [`tokio::task::LocalSet`]. A run that takes longer than
/// the limit ends and is unknown.
pub async fn execute(
    plan: &Plan,
    arenas: &Arenas,
    launcher: Arc<dyn Launcher>,
    limit: Option<Duration>,
) -> Execution {
    let spec = ClusterSpec::of(plan);
    let arena = match arenas.acquire_with(spec.links(), launcher.fixed_addresses(&spec)) {
        Ok(arena) => arena,
        Err(error) => {
            return Execution { trouble: Some(error.to_string()), ..Execution::default() };
        }
    };
    let (mut cluster, prepared) = boot::prepare(spec, arena, launcher, WorldKind::Processes);
    let mut driver = None;
    let work = async {
        prepared?;
        match boot::boot(&mut cluster).await? {
            Some(served) => run::run(&mut cluster, plan, served, None, &mut driver).await,
            None => Ok(()),
        }
    };
    let ended = tokio::select! {
        biased;
        Some(limit) = async { tokio::time::sleep(limit?).await; limit } => Err(given_up(limit.into())),
        ended = work => ended,
    };
    ended.unwrap_or_else(|reason| cluster.inconclusive(reason));
    run::finish(cluster, driver)
}

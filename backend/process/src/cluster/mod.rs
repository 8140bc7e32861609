//! The process backend: boots a cluster of real processes, and then runs a plan on it.
//!
//! One loop owns the [`Cluster`](state::Cluster) and the [`Driver`](chaos_run::driver::Driver). Async tasks only send the
//! clients' requests, and return their results to that loop. The future of a run can be dropped at any moment, because
//! dropping its arena kills all nodes.
//!
//! A module in this table imports only those in later rows. So the parts of a `Cluster` do not know it, and only `phases`
//! waits.
//!
//! | module | job |
//! | --- | --- |
//! | `guest`, `console` | boots and runs in two steps, for exact runs; a shell in a paused cluster |
//! | `phases` | the boot, the run, and what follows the faults |
//! | `state` | the `Cluster`, which holds the parts below and passes events to them |
//! | `services`, `commands`, `faults`, `lag`, `overtime`, `surroundings` | parts that own their state, and do not know each other |
//! | `nodes` | processes, logs, disks and names |
//! | `context` | the site, timers, output and the trace |

mod commands;
mod console;
mod context;
mod faults;
mod guest;
mod lag;
mod nodes;
mod overtime;
mod phases;
mod services;
mod state;
mod surroundings;
mod traffic;

pub use console::{Activity, Console, Keys, Question, Screen, Size, Stdin};
pub use guest::{Guest, Outcome};
pub use overtime::Overtime;
pub use phases::checkpoints::{Change, Host};

use crate::launcher::Launcher;
use crate::{Arena, Arenas, Recording};
use chaos_backend_switch::addresses::local_ports;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::{ClusterSpec, Plan};
use chaos_property::given_up;
use chaos_run::world::WorldKind;
use phases::{boot, ending, run};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// Runs a plan in real time, in an arena from the pool. It must be called within a [`tokio::task::LocalSet`]. A run that
/// takes longer than `limit` is aborted, and its verdict is unknown.
pub async fn execute(
    plan: &Plan,
    arenas: &Arenas,
    launcher: Arc<dyn Launcher>,
    limit: Option<Duration>,
) -> Recorded {
    execute_with(plan, arenas, launcher, limit, Rc::default()).await.0
}

/// Like [`execute`], but the caller can cancel the extra wait for a late recovery, and gets the captured packets.
pub(crate) async fn execute_with(
    plan: &Plan,
    arenas: &Arenas,
    launcher: Arc<dyn Launcher>,
    limit: Option<Duration>,
    overtime: Rc<Overtime>,
) -> (Recorded, Recording) {
    let sparing = arenas.layout().filter(|layout| layout.may_copy_more());
    let first = execute_once(plan, arenas, launcher.clone(), limit, overtime.clone()).await;
    // The run's private view of the host's files may itself have caused an error, since an overlay differs from a
    // directory. The run is then repeated with more files copied.
    if sparing.is_some_and(|layout| layout.copies_more_after(&first.0, &first.1.written)) {
        return execute_once(plan, arenas, launcher, limit, overtime).await;
    }
    first
}

async fn execute_once(
    plan: &Plan,
    arenas: &Arenas,
    launcher: Arc<dyn Launcher>,
    limit: Option<Duration>,
    overtime: Rc<Overtime>,
) -> (Recorded, Recording) {
    let spec = ClusterSpec::of(plan);
    let acquire = async {
        let (fixed, local) = (launcher.fixed_addresses(&spec), local_ports(&spec));
        let arena = arenas.acquire_with(spec.links(), fixed, local);
        let mut arena = arena.map_err(|error| error.to_string())?;
        let created = arena.create_view().await;
        created.map_err(|error| format!("cannot make a private view of your files: {error}"))?;
        Ok(arena)
    };
    let arena: Arena = match acquire.await {
        Ok(arena) => arena,
        Err(reason) => return (Recorded::inconclusive(reason), Recording::default()),
    };
    // Packets are not captured for Rust protocols: they send many, and the simulator shows their messages better.
    if launcher.software().needs_namespaces().is_some() {
        arena.start_capture();
    }
    let (mut cluster, prepared) = boot::prepare(spec, arena, launcher, WorldKind::Processes);
    cluster.overtime = overtime;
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
    let (mut execution, recording) = ending::finish(cluster, plan, driver);
    arenas.name_hidden_path(&plan.target, &mut execution);
    (execution, recording)
}

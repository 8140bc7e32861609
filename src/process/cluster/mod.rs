//! The process backend: boots a cluster of real processes, and then runs a plan on it.
//!
//! One loop owns the [`Cluster`] and the [`Driver`](chaos::driver::Driver). Tasks only read the output of nodes and
//! carry requests, and hand their results to that loop. The future can be dropped at any moment, because the arena
//! kills all nodes.
//!
//! Each file imports only those below it:
//!
//! | file | job |
//! | --- | --- |
//! | `run`, `boot`, `guest` | executes the driver's commands; starts nodes and probes them; looks into an exact run |
//! | `inject`, `probe` | executes the orders of faults; waits until the cluster serves |
//! | `state`, `transport` | the cluster and its events; the connections of one client |
//! | `node`, `clocks`, `timers`, `messages`, `disk` | parts of that state |

mod boot;
mod clocks;
mod disk;
mod guest;
mod inject;
mod messages;
mod node;
mod probe;
mod run;
mod state;
mod timers;
mod transport;

pub use guest::{Guest, Question};

use crate::process::Arenas;
use crate::process::launcher::{Launcher, Site};
use chaos::network::Links;
use chaos::plan::{ClusterSpec, Plan};
use chaos::world::WorldKind;
use chaos_property::{Execution, given_up};
use state::Cluster;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

/// Runs a plan in an arena of the pool, within a [`tokio::task::LocalSet`]. A run that takes longer than the limit
/// ends and is unknown.
pub async fn execute(
    plan: &Plan,
    arenas: &Arenas,
    launcher: Arc<dyn Launcher>,
    limit: Option<Duration>,
    mut guest: Option<&mut Guest>,
) -> Execution {
    let spec = ClusterSpec::of(plan);
    let links = Links::new(usize::from(spec.nodes) + 1, spec.network, spec.seed);
    let arena = match arenas
        .acquire(guest.iter().fold(links, |links, guest| links.everywhere(guest.links)))
    {
        Ok(arena) => arena,
        Err(error) => {
            return Execution { trouble: Some(error.to_string()), ..Execution::default() };
        }
    };
    let mut site = Site { places: arena.places(&spec.target.options), spec, arena };
    let prepared = launcher.prepare(&mut site);
    let world = if guest.is_some() { WorldKind::Exact } else { WorldKind::Processes };
    let moment = guest.as_ref().map(|guest| guest.moment(site.arena.now()));
    let (mut cluster, mut driver) = (Cluster::new(site, launcher, world), None);
    let work = async {
        prepared.map_err(|error| format!("cannot prepare the nodes: {error}"))?;
        match boot::boot(&mut cluster).await? {
            Some(served) => run::run(&mut cluster, plan, served, &mut driver).await,
            None => Ok(()),
        }
    };
    let ended = tokio::select! {
        biased;
        Some(limit) = async { tokio::time::sleep(limit?).await; limit } => Err(given_up(limit.into())),
        asked = async { match moment { Some(moment) => moment.await, None => pending().await } } => {
            guest.iter_mut().for_each(|guest| guest.is_due = true);
            asked
        }
        ended = work => ended,
    };
    guest.into_iter().for_each(|guest| guest.answer(&cluster));
    ended.unwrap_or_else(|reason| cluster.inconclusive(reason));
    run::finish(cluster, plan, driver)
}

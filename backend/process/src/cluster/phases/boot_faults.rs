//! Injects the faults of the first startup, while the cluster forms.
//!
//! A kill waits until all nodes listen on a port. Before that, scripts create files, and few of those survive a kill.
//!
//! A pause begins as soon as the last node has started. Its length counts from the moment when each other node has sent
//! a message or listens. So the clients of a paused database all wait for it, however long each takes to start.

use super::slow_start;
use super::template::listens;
use crate::cluster::state::Cluster;
use crate::sockets::listeners;
use chaos_network::Endpoint;
use chaos_node::Nanos;
use chaos_plan::faults::View;
use chaos_plan::plan::Moment;
use chaos_property::FaultRecord;
use chaos_run::nemesis::Nemesis;
use tokio::time::sleep;

const POLL: Nanos = Nanos::from_millis(2);
/// A node may neither send nor listen.
const LONGEST_START: Nanos = Nanos::from_secs(10);

/// When the faults of the boot were over. Zero if it had none.
pub(super) fn end(cluster: &Cluster) -> Nanos {
    cluster.faults.startup().iter().filter_map(|fault| fault.ended).max().unwrap_or_default()
}

/// Whether a fault hit the boot. A cluster that does not serve then has failed to recover from it.
pub(super) fn is_disturbed(cluster: &Cluster) -> bool {
    cluster.faults.startup().iter().any(|fault| fault.applied.is_some())
}

/// All nodes have started. Returns when the faults are over. None is injected if a node exits or does not listen.
pub(super) async fn inject_all(cluster: &mut Cluster) -> Result<(), String> {
    let (site, habits) =
        (cluster.context.site.clone(), cluster.context.launcher.software().habits());
    let kills = site.spec.faults.iter().any(|it| it.when == Moment::Startup && it.fault.kills());
    while kills && !all_listen(cluster) {
        let is_waiting = cluster.until(sleep(POLL.into()), Cluster::has_crashed).await?.is_some();
        if !is_waiting || cluster.now() > habits.boot_timeout {
            return Ok(());
        }
    }
    let mut nemesis = Nemesis::of_startup(&site.spec, site.world.limits(habits.storage));
    let (began, mut delay) = (cluster.now(), None);
    while let Some(next) = nemesis.next() {
        let origin = began + delay.unwrap_or_default();
        cluster
            .until(sleep((origin + next).saturating_sub(cluster.now()).into()), |_| false)
            .await?;
        let now = cluster.now();
        for order in nemesis.act(now - origin, &View::default()) {
            cluster.inject(nemesis.faults(), order, now)?;
        }
        if !kills && delay.is_none() {
            let is_over =
                |cluster: &Cluster| all_have_begun(cluster) || cluster.now() > now + LONGEST_START;
            slow_start::wait(cluster, Nanos::MAX, is_over).await?;
            delay = Some(cluster.now() - now);
        }
    }
    let in_run_time = |record: FaultRecord| FaultRecord {
        what: format!("{} during the first startup", record.what),
        attempted: began + record.attempted,
        applied: record.applied.map(|time| began + time),
        ended: record.ended.map(|time| began + delay.unwrap_or_default() + time),
        ..record
    };
    cluster.faults.record_startup(nemesis.records().into_iter().map(in_run_time).collect());
    Ok(())
}

fn all_have_begun(cluster: &Cluster) -> bool {
    let has_sent =
        |id| cluster.context.site.arena.with_traffic(|links| links.has_traffic(Endpoint::of(id)));
    cluster
        .nodes
        .iter()
        .all(|node| node.is_held() || node.is_over() || has_sent(node.id) || listens(node))
}

fn all_listen(cluster: &Cluster) -> bool {
    let mut first_processes = cluster.nodes.iter().map(|node| node.leaders().first().copied());
    first_processes.all(|pid| pid.is_some_and(|pid| !listeners(pid).is_empty()))
}

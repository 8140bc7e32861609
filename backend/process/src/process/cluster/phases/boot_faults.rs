//! Injects the faults of the first startup, while the cluster forms.
//!
//! They wait until all nodes listen on a port. Before that, scripts create files, and few of those survive a kill.

use crate::process::cluster::state::Cluster;
use crate::process::sockets::listeners;
use chaos_node::Nanos;
use chaos_plan::faults::View;
use chaos_property::FaultRecord;
use chaos_run::nemesis::Nemesis;
use tokio::time::sleep;

const POLL: Nanos = Nanos::from_millis(2);

/// Whether a fault hit the boot. A cluster that does not serve then has failed to recover from it.
pub(super) fn is_disturbed(cluster: &Cluster) -> bool {
    cluster.faults.startup().iter().any(|fault| fault.applied.is_some())
}

/// All nodes have started. Returns when the faults are over. None is injected if a node exits or does not listen.
pub(super) async fn inject_all(cluster: &mut Cluster) -> Result<(), String> {
    let (site, habits) =
        (cluster.context.site.clone(), cluster.context.launcher.software().habits());
    while !all_listen(cluster) {
        let is_waiting = cluster.until(sleep(POLL.into()), Cluster::has_crashed).await?.is_some();
        if !is_waiting || cluster.now() > habits.boot_timeout {
            return Ok(());
        }
    }
    let mut nemesis = Nemesis::of_startup(&site.spec, site.world.limits(habits.storage));
    let began = cluster.now();
    while let Some(next) = nemesis.next() {
        cluster
            .until(sleep((began + next).saturating_sub(cluster.now()).into()), |_| false)
            .await?;
        let now = cluster.now();
        for order in nemesis.act(now - began, &View::default()) {
            cluster.inject(nemesis.faults(), order, now)?;
        }
    }
    let in_run_time = |record: FaultRecord| FaultRecord {
        what: format!("{} during the first startup", record.what),
        attempted: began + record.attempted,
        applied: record.applied.map(|time| began + time),
        ended: record.ended.map(|time| began + time),
        ..record
    };
    cluster.faults.record_startup(nemesis.records().into_iter().map(in_run_time).collect());
    Ok(())
}

fn all_listen(cluster: &Cluster) -> bool {
    let mut first_processes = cluster.nodes.iter().map(|node| node.leaders().first().copied());
    first_processes.all(|pid| pid.is_some_and(|pid| !listeners(pid).is_empty()))
}

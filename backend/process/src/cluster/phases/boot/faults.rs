//! Injects the faults of the first startup, while the cluster forms.
//!
//! A kill waits until all nodes listen on a port. Before that, startup scripts create files, and few scripts survive a kill.
//!
//! A pause begins as soon as the last node has started. Its length counts from the moment when each other node has sent
//! a message or listens. So the clients of a paused database all wait for it, however long each takes to start.

use crate::cluster::phases::wait::Limit;
use crate::cluster::state::Cluster;
use chaos_network::Endpoint;
use chaos_node::Nanos;
use chaos_plan::faults::View;
use chaos_plan::plan::Moment;
use chaos_property::FaultRecord;
use chaos_run::nemesis::Nemesis;

const POLL: Nanos = Nanos::from_millis(2);
/// The maximum time that a pause is prolonged while other nodes start up. Some nodes never send or listen.
const LONGEST_START: Nanos = Nanos::from_secs(10);

/// Injects the faults once all nodes have started, and returns when they are over. If they include a kill, and a node exits
/// or does not listen in time, no fault is injected.
pub(super) async fn inject_all(cluster: &mut Cluster) -> Result<(), String> {
    let (site, habits) =
        (cluster.context.site.clone(), cluster.context.launcher.software().habits());
    let kills = site.spec.faults.iter().any(|it| it.when == Moment::Startup && it.fault.kills());
    while kills && !all_listen(cluster) {
        cluster.wait(Limit::Time(POLL), |_| false).await?;
        if cluster.has_crashed() || cluster.now() > habits.boot_timeout {
            return Ok(());
        }
    }
    let mut nemesis = Nemesis::of_startup(&site.spec, site.world.limits(habits.storage));
    let (began, mut delay) = (cluster.now(), None);
    while let Some(next) = nemesis.next() {
        let origin = began + delay.unwrap_or_default();
        cluster.sleep((origin + next).saturating_sub(cluster.now())).await?;
        let now = cluster.now();
        for order in nemesis.act(now - origin, &View::default()) {
            cluster.inject(nemesis.faults(), order, now)?;
        }
        if !kills && delay.is_none() {
            let is_over =
                |cluster: &Cluster| all_have_begun(cluster) || cluster.now() > now + LONGEST_START;
            cluster.wait(Limit::Polled(Nanos::MAX), is_over).await?;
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
        .all(|node| node.is_held() || node.is_over() || has_sent(node.id) || node.listens())
}

fn all_listen(cluster: &Cluster) -> bool {
    cluster.nodes.iter().all(|node| !node.listeners().is_empty())
}

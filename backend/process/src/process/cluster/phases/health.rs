//! Waits after the faults until services are as they were before them.

use crate::process::cluster::nodes::{STEADY, Service};
use crate::process::cluster::services::inspect::{POLL, service};
use crate::process::cluster::state::Cluster;
use chaos_check::check::{HEALTHY, UNHEALTHY};
use chaos_node::{NodeId, Observation};
use chaos_plan::facts::probe::{Samples, Stage, lost};
use chaos_run::driver::{Pace, Wait};
use std::collections::BTreeSet;
use tokio::time::sleep;

/// Waits until all nodes stay healthy, one has crashed, or the time is over. Notes the health of each.
pub(super) async fn recover(cluster: &mut Cluster, mut wait: Wait) -> Result<(), String> {
    if cluster.nodes.iter().any(|node| node.service.is_none()) {
        return Ok(());
    }
    let began = cluster.now();
    let mut healthy_since = began;
    let before: Vec<_> =
        cluster.nodes.iter().flat_map(|node| service(node).baseline.samples(node.id)).collect();
    // The final reads may have taken all the time.
    wait.usual = wait.usual.max(healthy_since + STEADY);
    // A check that passed during the faults says nothing.
    cluster.services.await_health(healthy_since);
    cluster.services.sample_activity(&cluster.nodes, true, cluster.now());
    let after = loop {
        let now = cluster.now();
        cluster.services.sample_activity(&cluster.nodes, false, now);
        let after: Vec<_> =
            cluster.nodes.iter().flat_map(|node| cluster.services.samples(node, now)).collect();
        if cluster.has_crashed() {
            break after;
        } else if lost(&before, &after).is_empty() {
            cluster.set_overdue(None);
            if now >= healthy_since + STEADY {
                break after;
            }
            cluster.until(sleep(POLL.into()), |_| false).await?;
        } else {
            let is_over = !cluster.retry(Stage::Services, wait, Pace::Poll, now).await?;
            healthy_since = cluster.now();
            if is_over {
                break after;
            }
        }
    };
    let mut unfinished = BTreeSet::new();
    if cluster.has_crashed() {
        unfinished.extend(cluster.nodes.iter().filter(|it| it.crashed().is_none()).map(|it| it.id));
    }
    record(
        cluster,
        Samples {
            stage: Stage::Services,
            began,
            settled: healthy_since,
            before,
            after,
            unfinished,
        },
    );
    Ok(())
}

/// Also adds a line to the log of each node.
fn record(cluster: &mut Cluster, samples: Samples) {
    let lost = samples.lost();
    for id in cluster.context.site.spec.node_ids() {
        let (topic, text) = match lost.iter().find(|sample| sample.node == id) {
            None => (HEALTHY, evidence(service(cluster.node(id)))),
            Some(_) if samples.unfinished.contains(&id) => continue,
            Some(sample) => (UNHEALTHY, sample.reason()),
        };
        cluster.note(id, Observation::Note { topic: topic.to_owned(), text: text.to_owned() });
    }
    cluster.record(NodeId(1), samples);
}

/// What shows that a service is healthy.
fn evidence(service: &Service) -> &'static str {
    match service {
        Service { is_done: true, .. } => "it has finished",
        _ if service.lifecycle.check.is_some() => "its health check passed",
        _ if !service.baseline.ports.is_empty() => "it listens",
        _ => "it runs",
    }
}

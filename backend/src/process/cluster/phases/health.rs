//! Waits after the faults until services are as they were before them.
//!
//! Ports, programs and polling workers are counted over the whole cluster, because some are only the leader's.

use crate::process::cluster::nodes::{Node, Nodes, STEADY, Service};
use crate::process::cluster::services::inspect::{self, Health, POLL, closed, service};
use crate::process::cluster::state::Cluster;
use chaos::check::{HEALTHY, UNHEALTHY};
use chaos::notes::ServiceState;
use chaos_node::{Nanos, Observation};
use tokio::time::sleep;

/// Waits until all nodes stay healthy, one has crashed, or the time is over. Notes the health of each.
pub(super) async fn recover(cluster: &mut Cluster, deadline: Nanos) -> Result<(), String> {
    if cluster.nodes.iter().any(|node| node.service.is_none()) {
        return Ok(());
    }
    let mut healthy_since = cluster.now();
    // The final reads may have taken all the time.
    let deadline = deadline.max(healthy_since + STEADY);
    // A check that passed during the faults says nothing.
    cluster.services.await_health(healthy_since);
    cluster.services.sample_activity(&cluster.nodes, true, cluster.now());
    let (health, has_crashed) = loop {
        cluster.services.sample_activity(&cluster.nodes, false, cluster.now());
        let (health, now) = (poll(cluster), cluster.now());
        if health.iter().any(Result::is_err) {
            healthy_since = now;
        }
        let has_crashed = cluster.has_crashed();
        if has_crashed || now >= healthy_since + STEADY || healthy_since > deadline {
            break (health, has_crashed);
        }
        cluster.until(sleep(POLL.into()), |_| false).await?;
    };
    for (id, health) in cluster.context.site.spec.node_ids().zip(health) {
        let (topic, text) = match health {
            Ok(()) => (HEALTHY, evidence(service(cluster.node(id))).to_owned()),
            // It did not get its time.
            Err(_) if has_crashed && cluster.node(id).crashed().is_none() => continue,
            Err(why) => (UNHEALTHY, why),
        };
        cluster.note(id, Observation::Note { topic: topic.to_owned(), text });
    }
    Ok(())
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

fn poll(cluster: &Cluster) -> Vec<Health> {
    let states: Vec<_> = cluster
        .nodes
        .iter()
        .map(|node| cluster.services.state(node, inspect::processes(node)))
        .collect();
    let of = |node| {
        cluster.services.health(node, has_baseline(node, &cluster.nodes, &states), cluster.now())
    };
    cluster.nodes.iter().map(of).collect()
}

/// Whether a node has the ports, programs and traffic of its baseline, or another node has taken them over.
fn has_baseline(node: &Node, all: &Nodes, states: &[ServiceState]) -> Health {
    let (before, now) = (&service(node).baseline, &states[usize::from(node.id.0) - 1]);
    let is_missing = |count: &dyn Fn(&ServiceState) -> usize| {
        let total: usize = all.iter().map(|node| count(&service(node).baseline)).sum();
        count(now) < count(before) && states.iter().map(count).sum::<usize>() < total
    };
    if let Some(port) =
        before.ports.iter().find(|port| is_missing(&|it| it.ports.contains(port).into()))
    {
        return Err(closed(node, *port));
    }
    // A script may have gone on to its next program.
    let has_fewer = now.processes() < before.processes();
    let mut names = before.programs.keys().filter(|_| has_fewer);
    match names.find(|name| is_missing(&|it| it.programs.get(*name).copied().unwrap_or(0))) {
        Some(name) => {
            Err(format!("a process `{name}` that ran before the faults is gone{}", node.log_end()))
        }
        None if is_missing(&|it| it.polls.into()) => {
            Err(format!("it kept sending before the faults, and is silent now{}", node.log_end()))
        }
        None => Ok(()),
    }
}

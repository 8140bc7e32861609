//! In virtual time, a boot waits beyond `patience` for nodes that run but do not listen yet.
//!
//! A node that listens and does not serve is more likely described wrongly, so it gets no such time.

use super::boot_faults::is_disturbed;
use super::template::{listening, listens};
use crate::cluster::context::TICK;
use crate::cluster::nodes::Node;
use crate::cluster::state::Cluster;
use chaos_network::Endpoint;
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::Overtime;
use chaos_plan::quantities::span;
use chaos_run::driver::Pace;
use tokio::time::sleep;

/// Waits for a step of the boot until a deadline, or until a node crashes. In virtual time the wait then goes on, until
/// `patience` after the last node began to listen. Returns `is_done`.
pub(super) async fn wait(
    cluster: &mut Cluster,
    deadline: Nanos,
    is_done: impl Fn(&Cluster) -> bool,
) -> Result<bool, String> {
    let is_over = |cluster: &Cluster| cluster.has_crashed() || is_done(cluster);
    while !is_over(cluster) && cluster.now() < deadline {
        cluster.until(sleep(TICK.into()), |_| false).await?;
    }
    let timeout = cluster.context.launcher.software().habits().boot_timeout;
    let mut deadline = cluster.now() + timeout;
    while may_continue(cluster) && !is_over(cluster) && cluster.now() < deadline {
        if silent_node(cluster).is_some() {
            deadline = cluster.now() + timeout;
        }
        cluster.until(sleep(Pace::Poll.pause(cluster.now()).into()), |_| false).await?;
    }
    Ok(is_done(cluster))
}

/// Whether a request whose retries have timed out gets that time again, because more than `known` nodes listen by then.
pub(super) async fn has_new_listener(
    cluster: &mut Cluster,
    known: &mut usize,
) -> Result<bool, String> {
    let has_more = may_continue(cluster)
        && wait(cluster, Nanos::ZERO, |cluster| listening(cluster) > *known).await?;
    if has_more {
        *known = listening(cluster);
    }
    Ok(has_more)
}

/// A boot that a fault has hit continues as a run, which has its own overtime.
fn may_continue(cluster: &Cluster) -> bool {
    has_time(cluster) && !is_disturbed(cluster)
}

pub(super) fn has_time(cluster: &Cluster) -> bool {
    cluster.context.site.world.is_deterministic() && cluster.now() < Overtime::LIMIT
}

/// The end of a sentence about a boot of the user's server that has timed out.
pub(super) fn advice(cluster: &Cluster) -> String {
    match (cluster.context.site.spec.target.server(), silent_node(cluster)) {
        (None, _) => String::new(),
        (_, None) => "; if it only needs longer to start, raise `patience`".to_owned(),
        (_, Some(node)) => format!(
            "; {node} listens on no TCP port, {} after the start: if it needs longer, raise `patience`",
            span(cluster.now())
        ),
    }
}

pub(super) fn silent_node(cluster: &Cluster) -> Option<NodeId> {
    let mut running = cluster.nodes.iter().filter(|node| node.starts() > 0 && !node.is_over());
    running.find(|node| is_awaited(cluster, node) && !listens(node)).map(|node| node.id)
}

/// Whether clients, chaos or another node wait for it. Any other may be a bystander without ports.
pub(super) fn is_awaited(cluster: &Cluster, node: &Node) -> bool {
    let site = &cluster.context.site;
    node.id.0 <= site.spec.sessions.nodes
        || !node.is_ready()
        || site.arena.with_traffic(|links| links.has_traffic(Endpoint::of(node.id)))
}

//! Records the replicas of the user's server that show no sign of knowing another node: no packet, no redirect to
//! another node, and no open file on the shared drive.
//!
//! A node that fails to join also sends packets at each start. So a store's traffic counts only from its first writes
//! to the node's first restart. Without clients the boot counts too, since a candidate for a lock may wait in silence.

use super::context::Context;
use super::nodes::{Node, Nodes};
use chaos_check::check::NO_TRAFFIC;
use chaos_client::Attempt;
use chaos_network::{Endpoint, Links};
use chaos_node::{NodeId, Observation, Reply};
use chaos_plan::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

#[derive(Default)]
pub(super) struct Traffic {
    watched: BTreeSet<NodeId>,
    /// The watched nodes that have had no client request yet. They might serve one, so they are not reported.
    unasked: BTreeSet<NodeId>,
    /// The node of each client's last request.
    requests: BTreeMap<usize, NodeId>,
    /// Whether no node communicated with another during the boot.
    booted_apart: bool,
    /// The nodes that had traffic in the boot of a deterministic run, whose counters are lost when the plan is applied.
    connected_in_boot: BTreeSet<NodeId>,
}

impl Traffic {
    pub(super) fn remember_boot(&mut self, links: &Links, nodes: &Nodes) {
        let all = nodes.iter().map(|node| node.id);
        self.connected_in_boot = all.filter(|id| links.has_traffic(Endpoint::of(*id))).collect();
    }

    pub(super) fn watch(&self, context: &Context, nodes: &Nodes, plan: &Plan) -> Traffic {
        if plan.target.server().is_none() || plan.serving() < 2 {
            return Traffic::default();
        }
        let booted_apart = are_apart(context, nodes) && self.connected_in_boot.is_empty();
        if !plan.target.is_clientless() && plan.serving() == plan.nodes {
            context.site.arena.with_traffic(|links| links.forget_traffic());
        }
        let watched: BTreeSet<_> = (1..=plan.serving())
            .map(NodeId)
            .filter(|id| !shares_file(context, &nodes[*id]))
            .filter(|id| !(plan.target.is_clientless() && self.connected_in_boot.contains(id)))
            .collect();
        let unasked = if plan.target.is_clientless() { BTreeSet::new() } else { watched.clone() };
        Traffic { watched, unasked, booted_apart, ..Traffic::default() }
    }

    pub(super) fn asked(&mut self, client: usize, node: NodeId) {
        if self.watched.contains(&node) {
            self.requests.insert(client, node);
        }
    }

    pub(super) fn attempted(&mut self, client: usize, attempt: &Attempt) {
        let Some(node) = self.requests.remove(&client) else { return };
        self.unasked.remove(&node);
        if matches!(attempt, Attempt::Answered(Reply::Ok(_) | Reply::Redirect(Some(_)))) {
            self.watched.remove(&node);
        }
    }

    /// Whether no node has shown a sign of knowing another in the whole run.
    pub(super) fn is_absent(&self, context: &Context, nodes: &Nodes) -> bool {
        self.booted_apart && are_apart(context, nodes)
    }

    /// Records that a watched node never communicated, if so. It is called before a restart and at the end of the run.
    pub(super) fn conclude(&mut self, context: &mut Context, nodes: &Nodes, node: NodeId) {
        if self.watched.remove(&node)
            && !self.unasked.contains(&node)
            && !context.site.arena.with_traffic(|links| links.has_traffic(Endpoint::of(node)))
            && !shares_file(context, &nodes[node])
        {
            note(context, node);
        }
    }
}

/// Notes the nodes without clients or traffic. They hold no data, so `may_lose` allows no loss when they crash.
pub(super) fn note_bystanders(context: &mut Context, plan: &Plan) {
    // The user's own clients may talk to any node.
    let asks_first_role = plan.target.server().is_some_and(|server| {
        !plan.target.has_client_program()
            && server.http().is_none_or(|rules| rules.command.is_empty())
    });
    if plan.oracle.allowed_loss.is_some()
        && asks_first_role
        && !is_used(&context.site.place(NodeId(1)).drive)
    {
        for node in (plan.serving() + 1..=plan.nodes).map(NodeId) {
            if !context.site.arena.with_traffic(|links| links.has_traffic(Endpoint::of(node))) {
                note(context, node);
            }
        }
    }
}

fn note(context: &mut Context, node: NodeId) {
    let text = "has had no traffic with other nodes".to_owned();
    context.note(node, Observation::Note { topic: NO_TRAFFIC.to_owned(), text });
}

/// Whether a node has a file of the shared drive open, as one does that waits for a lock there.
fn shares_file(context: &Context, node: &Node) -> bool {
    let drive = &context.site.place(node.id).drive;
    let (true, Ok(drive)) = (is_used(drive), drive.canonicalize()) else { return false };
    let tables =
        node.processes().into_iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")));
    tables
        .flatten()
        .flatten()
        .any(|file| fs::read_link(file.path()).is_ok_and(|path| path.starts_with(&drive)))
}

fn are_apart(context: &Context, nodes: &Nodes) -> bool {
    let has_traffic = |node: &Node| {
        context.site.arena.with_traffic(|links| links.has_traffic(Endpoint::of(node.id)))
    };
    !nodes.iter().any(has_traffic) && !is_used(&context.site.place(NodeId(1)).drive)
}

fn is_used(drive: &Path) -> bool {
    fs::read_dir(drive).is_ok_and(|mut files| files.next().is_some())
}

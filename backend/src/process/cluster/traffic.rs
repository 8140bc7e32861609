//! Records the replicas of the user's server that exchange no packet with another node.
//!
//! A node that fails to join has traffic too, at each start. So for a store only the time counts from its baseline, which
//! has writes to replicate, to the node's first restart. A candidate for a lock may wait in silence after its first request.

use super::context::Context;
use chaos::check::NO_TRAFFIC;
use chaos::network::Endpoint;
use chaos::plan::Plan;
use chaos_node::{NodeId, Observation};
use std::collections::BTreeSet;
use std::fs;

#[derive(Default)]
pub(super) struct Traffic {
    watched: BTreeSet<NodeId>,
}

impl Traffic {
    pub(super) fn watch(context: &Context, plan: &Plan) -> Traffic {
        // Nodes may also talk through files.
        let shares_files = || {
            fs::read_dir(&context.site.place(NodeId(1)).drive)
                .is_ok_and(|mut files| files.next().is_some())
        };
        if plan.target.server.is_none() || plan.serving() < 2 || shares_files() {
            return Traffic::default();
        }
        if !plan.target.is_clientless() && plan.serving() == plan.nodes {
            context.site.arena.with_links(|links, _| links.forget_traffic());
        }
        Traffic { watched: (1..=plan.serving()).map(NodeId).collect() }
    }

    /// The node is about to restart, or the run is over.
    pub(super) fn conclude(&mut self, context: &mut Context, node: NodeId) {
        if self.watched.remove(&node)
            && !context.site.arena.with_links(|links, _| links.has_traffic(Endpoint::of(node)))
        {
            let text = "has had no traffic with other nodes".to_owned();
            context.note(node, Observation::Note { topic: NO_TRAFFIC.to_owned(), text });
        }
    }
}

//! The state of a node, as the story of a failure shows it.

use crate::node::{RaftNode, Role};
use crate::peer::Peer;
use crate::types::Index;
use chaos_node::NodeId;

pub(crate) fn of(node: &RaftNode) -> Vec<(String, String)> {
    let mut all = Vec::new();
    let mut add = |name: &str, value: String| {
        if !value.is_empty() {
            all.push((name.to_owned(), value));
        }
    };
    add("votedFor", node.ballot.vote.map_or("nobody".to_owned(), |vote| vote.to_string()));
    // A row writes a change with an arrow too.
    add("members", node.quorum().to_string().replace('→', "jointly with"));
    if node.snapshot.last.at.index > Index::ZERO {
        add("snapshot", format!("{} with members {}", node.snapshot.last.at, node.snapshot.quorum));
    }
    match &node.role {
        Role::Follower(_) => {}
        Role::PreCandidate(votes) => add("pre-votes", listed(votes.granted().iter().copied())),
        Role::Candidate(votes) => add("votes", listed(votes.granted().iter().copied())),
        Role::Leader(leadership) => {
            add("votes", listed(leadership.voters.iter().copied()));
            for Peer { id, matched, .. } in &leadership.peers {
                add(&format!("matchIndex[{id}]"), matched.to_string());
            }
            let peers = |is_listed: fn(&Peer) -> bool| {
                listed(leadership.peers.iter().filter(|peer| is_listed(peer)).map(|peer| peer.id))
            };
            add("snapshot in flight to", peers(Peer::awaits_snapshot));
            if node.settings.check_quorum {
                let heard = peers(|peer| peer.active);
                add(
                    "heard for CheckQuorum",
                    if heard.is_empty() { "nobody".to_owned() } else { heard },
                );
            }
            if leadership.waiting_reads() > 0 {
                add("waiting reads", leadership.waiting_reads().to_string());
            }
            if let Some(change) = &leadership.change {
                add("pending change to", listed(change.to.iter().copied()));
            }
        }
    }
    let waiters = node.waiters.iter().map(|(index, waiter)| format!("{index}@{}", waiter.term));
    add("clients wait for", Vec::from_iter(waiters).join(" "));
    all.extend(node.machine.variables());
    all
}

fn listed(nodes: impl Iterator<Item = NodeId>) -> String {
    Vec::from_iter(nodes.map(|node| node.to_string())).join(" ")
}

//! The state of a node, and the dispatch of events.

use crate::leader::Leadership;
use crate::message::Message;
use crate::settings::Settings;
use crate::table::Table;
use chaos_node::{
    Context, Nanos, Node, NodeConfig, NodeId, Observation, Request, Ticket, Timer, decode, encode,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Expires when no leader was heard, or when an election made no progress.
pub(crate) const TIMEOUT: Timer = Timer(0);
/// Sends a leader's heartbeats.
pub(crate) const BEAT: Timer = Timer(1);

const STATE: &str = "state";
const STATE_NEW: &str = "state.new";

/// The persistent state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Saved {
    /// The latest known epoch; in `quorum`, also that of the last promise.
    pub(crate) epoch: u64,
    /// The node with the promise for this epoch.
    pub(crate) promised: Option<NodeId>,
    pub(crate) table: Table,
}

#[derive(Debug)]
pub(crate) enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks which other nodes miss the leader (`precheck`).
    Checking {
        round: u64,
        missing: BTreeSet<NodeId>,
    },
    /// Has sent Election, and waits for an Answer.
    Electing,
    /// Has an Answer, and waits for a Coordinator.
    Waiting,
    /// Has won, and waits for promises (`quorum`).
    Claiming {
        promised: BTreeSet<NodeId>,
        best: Table,
    },
    Leader(Leadership),
}

pub(crate) struct BullyNode {
    pub(crate) id: NodeId,
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) settings: Settings,
    pub(crate) saved: Saved,
    pub(crate) role: Role,
    /// The leader that this node follows, possibly itself.
    pub(crate) leader: Option<NodeId>,
    /// When the leader's last message arrived.
    pub(crate) heard: Nanos,
    pub(crate) round: u64,
    reported: Option<(chaos_node::Role, u64)>,
    reported_leader: Option<Option<NodeId>>,
}

impl BullyNode {
    pub(crate) fn new(config: &NodeConfig, settings: Settings) -> BullyNode {
        BullyNode {
            id: config.id,
            nodes: config.nodes.clone(),
            settings,
            saved: Saved::default(),
            role: Role::Follower,
            leader: None,
            heard: Nanos::ZERO,
            round: 0,
            reported: None,
            reported_leader: None,
        }
    }

    /// Whether `count` nodes, including this one, are enough in this variant.
    pub(crate) fn is_enough(&self, count: usize) -> bool {
        !self.settings.has_quorum() || count > self.nodes.len() / 2
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let own = self.id;
        self.nodes.clone().into_iter().filter(move |node| *node != own)
    }

    pub(crate) fn broadcast(&self, ctx: &mut Context<'_>, message: &Message) {
        self.others().for_each(|node| ctx.send(node, message));
    }

    /// Writes and syncs the persistent state. The rename makes it atomic.
    pub(crate) fn save(&self, ctx: &mut Context<'_>) {
        ctx.write(STATE_NEW, encode(&self.saved));
        ctx.rename(STATE_NEW, STATE);
        ctx.sync();
    }

    /// Reports the role and the leader if they changed.
    pub(crate) fn report(&mut self, ctx: &mut Context<'_>) {
        let role = match self.role {
            Role::Follower | Role::Checking { .. } => chaos_node::Role::Follower,
            Role::Electing | Role::Waiting | Role::Claiming { .. } => chaos_node::Role::Candidate,
            Role::Leader(_) => chaos_node::Role::Leader,
        };
        let epoch = self.epoch();
        if self.reported.replace((role, epoch)) != Some((role, epoch)) {
            ctx.observe_role(role, epoch);
        }
        if self.reported_leader.replace(self.leader) != Some(self.leader) {
            ctx.observe(Observation::Follows { leader: self.leader, term: epoch });
        }
    }

    /// The epoch of its own leadership, or the latest known epoch.
    pub(crate) fn epoch(&self) -> u64 {
        match &self.role {
            Role::Leader(leadership) => leadership.epoch,
            _ => self.saved.epoch,
        }
    }
}

impl Node for BullyNode {
    fn start(&mut self, ctx: &mut Context<'_>) {
        if let Some(bytes) = ctx.disk().read(STATE) {
            // A node that has lost its promise could promise the same epoch to another node.
            self.saved = decode(&bytes).expect("the file `state` is damaged");
        }
        // The other variants promise nothing: an epoch may have two leaders.
        if self.settings.has_quorum() {
            crate::promises::recall(ctx, &self.saved);
        }
        self.report(ctx);
        self.stand(ctx);
        self.report(ctx);
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        let Some(message) = Message::parse(message) else {
            return ctx.note("message", format!("drop a malformed message from {from}"));
        };
        match message {
            Message::Election => self.on_election(ctx, from),
            Message::Answer => self.on_answer(ctx),
            Message::Coordinator { epoch, table } => self.on_coordinator(ctx, from, epoch, table),
            Message::Kept { epoch, version } => self.on_kept(ctx, from, epoch, version),
            Message::Ask { round } => self.on_ask(ctx, from, round),
            Message::Hears { round, leader } => self.on_hears(ctx, from, round, leader),
            Message::Claim { epoch } => self.on_claim(ctx, from, epoch),
            Message::Promise { epoch, table } => self.on_promise(ctx, from, epoch, table),
            Message::Refuse { epoch } => self.on_refuse(ctx, epoch),
        }
        self.report(ctx);
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        match timer {
            TIMEOUT => self.on_timeout(ctx),
            _ => self.on_beat(ctx),
        }
        self.report(ctx);
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        self.on_request(ctx, ticket, &request);
        self.report(ctx);
    }

    fn variables(&self, _now: Nanos) -> Vec<(String, String)> {
        let listed = |nodes: &BTreeSet<NodeId>| {
            Vec::from_iter(nodes.iter().map(ToString::to_string)).join(" ")
        };
        let mut all = Vec::new();
        if let (Some(node), true) = (self.saved.promised, self.settings.has_quorum()) {
            all.push(("promised".to_owned(), format!("e{} to {node}", self.saved.epoch)));
        }
        match &self.role {
            Role::Checking { missing, .. } => {
                all.push(("miss the leader".to_owned(), listed(missing)));
            }
            Role::Claiming { promised, .. } => all.push(("promises".to_owned(), listed(promised))),
            Role::Leader(leadership) => {
                all.push(("promises".to_owned(), listed(&leadership.promises)));
                for (node, (version, _)) in &leadership.kept {
                    all.push((format!("kept[{node}]"), format!("#{version}")));
                }
            }
            Role::Follower | Role::Electing | Role::Waiting => {}
        }
        all.extend(self.saved.table.variables());
        all
    }
}

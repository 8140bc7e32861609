//! The proposer: how a node becomes the leader, and how it gets commands chosen.

use crate::mark::Mark;
use crate::message::{Command, Entry, Message, Proposal};
use crate::mutant::Mutant;
use crate::node::{BEAT, MultiPaxosNode};
use chaos_node::{Context, NodeId, Role};
use std::collections::{BTreeMap, BTreeSet};

/// A node's place in the cluster.
pub(crate) enum Standing {
    Follower {
        leader: Option<NodeId>,
    },
    /// Phase 1, with the promises so far.
    Candidate {
        ballot: u64,
        promises: BTreeMap<NodeId, Vec<(u64, Proposal)>>,
    },
    Leader(Leader),
}

/// A leader runs phase 2 of many instances at once.
pub(crate) struct Leader {
    pub(crate) ballot: u64,
    /// The instance of the next new command.
    next: u64,
    /// The instances that are not chosen yet, with the acceptors so far.
    proposed: BTreeMap<u64, (Command, BTreeSet<NodeId>)>,
}

impl MultiPaxosNode {
    /// Starts a ballot for all instances that this node does not know to be chosen.
    pub(crate) fn prepare(&mut self, ctx: &mut Context<'_>) {
        let ballot = self.next_ballot();
        self.standing = Standing::Candidate { ballot, promises: BTreeMap::new() };
        ctx.observe_role(Role::Candidate, ballot);
        self.expect_leader(ctx);
        // The node's own acceptor is first, so that no ballot is used again after a crash.
        let prepare = Message::Prepare { ballot, from: self.replica.applied + 1 };
        self.send(ctx, self.id, &prepare);
        self.send_to_peers(ctx, &prepare);
    }

    /// Proposers use disjoint sets of numbers: of three nodes, n1 uses 1, 4, 7, …
    fn next_ballot(&self) -> u64 {
        let (next, nodes) =
            (self.acceptor.promised.max(self.outbid_by).saturating_add(1), self.nodes);
        let own = u64::from(self.id.0) % nodes;
        next.saturating_add((own + nodes - next % nodes) % nodes)
    }

    pub(crate) fn on_promise(
        &mut self,
        ctx: &mut Context<'_>,
        (from, of): (NodeId, u64),
        accepted: Vec<(u64, Proposal)>,
    ) {
        let Standing::Candidate { ballot, promises } = &mut self.standing else { return };
        let ballot = *ballot;
        if ballot != of && !self.settings.has(Mutant::LatePromise) {
            return;
        }
        promises.insert(from, accepted);
        if promises.len() as u64 > self.nodes / 2 {
            let promises = std::mem::take(promises);
            self.lead(ctx, ballot, promises.into_values().flatten());
        }
    }

    /// Leads from now on, and first finishes what earlier leaders began.
    fn lead(
        &mut self,
        ctx: &mut Context<'_>,
        ballot: u64,
        reported: impl Iterator<Item = (u64, Proposal)>,
    ) {
        let mut adopted: BTreeMap<u64, Proposal> = BTreeMap::new();
        for (instance, proposal) in reported {
            let known = adopted.get(&instance).map_or(0, |known| known.ballot);
            if known > 0 && known != proposal.ballot {
                ctx.reached(Mark::BallotsCompared);
            }
            if known < proposal.ballot && (known == 0 || !self.settings.has(Mutant::AdoptAny)) {
                adopted.insert(instance, proposal);
            }
        }
        if self.settings.has(Mutant::IgnoreAccepted) {
            adopted.clear();
        }
        let first = self.replica.applied + 1;
        let known = self.replica.chosen.keys().next_back();
        let last = adopted.keys().next_back().max(known).map_or(0, |last| *last);
        let unfinished: Vec<Entry> = (first..=last)
            .filter(|instance| !self.replica.chosen.contains_key(instance))
            .filter_map(|instance| match adopted.remove(&instance) {
                Some(proposal) => Some((instance, proposal.command)),
                None => self.settings.fill_holes.then_some((instance, Command::NoOp)),
            })
            .collect();
        for (_, command) in &unfinished {
            let filled = matches!(command, Command::NoOp);
            ctx.reached(if filled { Mark::HoleFilled } else { Mark::CommandAdopted });
        }
        let next = first.max(last.saturating_add(1));
        self.standing = Standing::Leader(Leader { ballot, next, proposed: BTreeMap::new() });
        ctx.observe_role(Role::Leader, ballot);
        self.beat(ctx);
        self.propose(ctx, unfinished);
    }

    /// Proposes a client's command at the next instance.
    pub(crate) fn propose_next(&mut self, ctx: &mut Context<'_>, command: Command) {
        if let Standing::Leader(leader) = &mut self.standing {
            let instance = leader.next;
            leader.next += 1;
            self.propose(ctx, vec![(instance, command)]);
        }
    }

    fn propose(&mut self, ctx: &mut Context<'_>, entries: Vec<Entry>) {
        let Standing::Leader(leader) = &mut self.standing else { return };
        if entries.is_empty() {
            return;
        }
        let open = entries
            .iter()
            .map(|(instance, command)| (*instance, (command.clone(), BTreeSet::new())));
        leader.proposed.extend(open);
        let accept = Message::Accept { ballot: leader.ballot, entries };
        self.send_to_acceptors(ctx, &accept);
        self.send(ctx, self.id, &accept);
    }

    /// A command that a majority accepted in the leader's ballot is chosen.
    pub(crate) fn on_accepted(
        &mut self,
        ctx: &mut Context<'_>,
        (from, ballot): (NodeId, u64),
        instances: Vec<u64>,
    ) {
        let Standing::Leader(leader) = &mut self.standing else { return };
        if leader.ballot != ballot {
            return;
        }
        let mut entries = Vec::new();
        for instance in instances {
            let Some((_, acceptors)) = leader.proposed.get_mut(&instance) else { continue };
            acceptors.insert(from);
            if acceptors.len() as u64 > self.nodes / 2
                && let Some((command, _)) = leader.proposed.remove(&instance)
            {
                entries.push((instance, command));
            }
        }
        if !entries.is_empty() {
            self.send_to_peers(ctx, &Message::Chosen { entries: entries.clone() });
            self.learn(ctx, entries);
        }
    }

    /// Sends a heartbeat, and repeats what is not chosen yet.
    pub(crate) fn beat(&mut self, ctx: &mut Context<'_>) {
        let Standing::Leader(leader) = &self.standing else { return };
        let (ballot, applied) = (leader.ballot, self.replica.applied);
        let open = leader.proposed.iter();
        let entries: Vec<Entry> = open.map(|(at, (command, _))| (*at, command.clone())).collect();
        self.send_to_peers(ctx, &Message::Beat { ballot, applied });
        if !entries.is_empty() {
            self.send_to_acceptors(ctx, &Message::Accept { ballot, entries });
        }
        ctx.arm(BEAT, self.settings.heartbeat);
    }
}

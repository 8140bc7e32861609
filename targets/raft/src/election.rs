//! Leader election (paper §5.2, §5.4.1), with PreVote (thesis §9.6) and CheckQuorum (§6.2).
//!
//! A node that hears no leader for a random time between one and two election timeouts asks the
//! others for pre-votes. Only with a majority of them does it increment its term and request votes,
//! so that a node which returns from a partition does not depose the leader. A node that hears a
//! leader denies pre-votes and ignores RequestVote (§4.2.3). Because messages can be lost, a
//! candidate repeats its request every heartbeat interval to the nodes that have not replied.

use crate::leader::Leadership;
use crate::mark::Mark;
use crate::message::{Body, Message};
use crate::mutant::Mutant;
use crate::node::{ELECTION, HEARTBEAT, Heard, RaftNode, Role, Wait};
use crate::storage::Ballot;
use crate::types::{Entry, Position, Term};
use crate::votes::Votes;
use chaos_node::{Context, Nanos, NodeId, Observation};

impl RaftNode {
    /// Draws a new election timeout.
    pub(crate) fn wait_for_leader(&mut self, ctx: &mut Context<'_>) {
        let shortest = self.settings.election_timeout;
        let span = ctx.rng().time(shortest..=shortest * 2);
        self.wait = Wait { since: ctx.now(), span };
        ctx.arm(ELECTION, span);
    }

    pub(crate) fn on_election_timeout(&mut self, ctx: &mut Context<'_>) {
        match &self.role {
            Role::Leader(_) => self.on_leader_timeout(ctx),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                // Messages of the leader update `since` only: re-arming would cost an action each.
                let waited = ctx.now().saturating_sub(self.wait.since);
                match self.wait.span.saturating_sub(waited) {
                    Nanos::ZERO => self.stand(ctx),
                    rest => ctx.arm(ELECTION, rest),
                }
            }
        }
    }

    fn on_leader_timeout(&mut self, ctx: &mut Context<'_>) {
        ctx.arm(ELECTION, self.settings.election_timeout);
        if !self.settings.check_quorum {
            return;
        }
        if let Some((leadership, view, quorum)) = self.leading()
            && !leadership.check_quorum(quorum, view.settings)
        {
            ctx.reached(Mark::QuorumLost);
            ctx.note("election", "step down: heard no majority".to_owned());
            if self.has(Mutant::StepDownClearsVote) {
                self.ballot.vote = None;
            }
            self.become_follower(ctx, None);
        }
    }

    fn stand(&mut self, ctx: &mut Context<'_>) {
        self.wait_for_leader(ctx);
        if self.is_outside() {
            self.role = Role::Follower(None);
            return;
        }
        if self.settings.pre_vote {
            if self.has(Mutant::PreVoteRaisesTerm) {
                self.ballot = Ballot { term: self.term().next(), vote: None };
            }
            ctx.note("election", format!("ask for pre-votes for term {}", self.term().next()));
            self.role = Role::PreCandidate(Votes::of(self.id));
        } else {
            self.become_candidate(ctx);
        }
        self.ask(ctx);
        self.count(ctx);
    }

    fn become_candidate(&mut self, ctx: &mut Context<'_>) {
        self.ballot = Ballot { term: self.term().next(), vote: Some(self.id) };
        self.role = Role::Candidate(Votes::of(self.id));
        self.report_role(chaos_node::Role::Candidate);
        self.sync(ctx);
    }

    /// Requests votes from the nodes that have not replied.
    fn ask(&mut self, ctx: &mut Context<'_>) {
        let last = self.log.last().at;
        let (votes, body) = match &self.role {
            Role::PreCandidate(votes) => (votes, Body::PreVote { last }),
            Role::Candidate(votes) => (votes, Body::Vote { last }),
            Role::Follower(_) | Role::Leader(_) => return,
        };
        let message = Message { term: self.ballot.term, body };
        for peer in self.quorum().others(self.id).filter(|peer| !votes.answered(*peer)) {
            ctx.send(peer, &message);
        }
        ctx.arm(HEARTBEAT, self.settings.heartbeat);
    }

    pub(crate) fn on_heartbeat_timeout(&mut self, ctx: &mut Context<'_>) {
        match &self.role {
            Role::Leader(_) => self.beat(ctx),
            Role::PreCandidate(_) | Role::Candidate(_) => self.ask(ctx),
            Role::Follower(_) => {}
        }
    }

    /// Enters the next role if a majority has voted for this node.
    fn count(&mut self, ctx: &mut Context<'_>) {
        let new = self.has(Mutant::JointVoteNewOnly).then(|| self.quorum().next()).flatten();
        let quorum = new.as_ref().unwrap_or(self.quorum());
        match &self.role {
            Role::PreCandidate(votes) if votes.won(quorum) => {
                self.become_candidate(ctx);
                self.wait_for_leader(ctx);
                self.ask(ctx);
                self.count(ctx);
            }
            Role::Candidate(votes) if votes.won(quorum) => {
                self.become_leader(ctx, votes.granted().to_vec());
            }
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) | Role::Leader(_) => {}
        }
    }

    fn become_leader(&mut self, ctx: &mut Context<'_>, voters: Vec<NodeId>) {
        let last = self.log.last_index();
        let lags = self.has(Mutant::NewLeaderOldPeers);
        let members = if lags { self.log.quorum_at(self.commit) } else { self.quorum() };
        self.role = Role::Leader(Leadership::new(self.id, voters, members, last));
        self.report_role(chaos_node::Role::Leader);
        self.sync(ctx);
        ctx.arm(ELECTION, self.settings.election_timeout);
        ctx.arm(HEARTBEAT, self.settings.heartbeat);
        if self.has(Mutant::NoNoop) {
            self.beat(ctx);
        } else {
            self.append_own(ctx, Entry::noop(self.term()));
        }
    }

    /// Nodes that lead or hear a leader ignore candidates (thesis §4.2.3).
    pub(crate) fn ignores_candidates(&self, now: Nanos) -> bool {
        self.settings.check_quorum && self.hears_leader(now)
    }

    fn hears_leader(&self, now: Nanos) -> bool {
        match &self.role {
            Role::Leader(_) => true,
            Role::Follower(Some(heard)) => {
                now.saturating_sub(heard.at) < self.settings.election_timeout
            }
            Role::Follower(None) | Role::PreCandidate(_) | Role::Candidate(_) => false,
        }
    }

    pub(crate) fn on_pre_vote(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        term: Term,
        last: Position,
    ) {
        self.maybe_reset_timer(ctx);
        let denies = match self.role {
            _ if self.has(Mutant::PreVoteDespiteLeader) => false,
            Role::Leader(_) if self.has(Mutant::LeaderGrantsPreVote) => false,
            _ => self.hears_leader(ctx.now()),
        };
        let granted = term >= self.term() && self.is_up_to_date(last) && !denies;
        self.sync_and_send(ctx, from, Body::PreVoteReply { campaign: term.next(), granted });
    }

    pub(crate) fn on_pre_vote_reply(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        campaign: Term,
        granted: bool,
    ) {
        let current = campaign == self.term().next();
        if let Role::PreCandidate(votes) = &mut self.role
            && (current || self.settings.has(Mutant::StaleTermReply))
        {
            votes.count(from, granted, &self.settings);
            self.count(ctx);
        }
    }

    pub(crate) fn on_vote(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        term: Term,
        last: Position,
    ) {
        self.maybe_reset_timer(ctx);
        let (free, up_to_date) = (self.may_vote_for(from), self.is_up_to_date(last));
        let granted = term == self.term() && free && up_to_date;
        if free && !up_to_date {
            ctx.reached(Mark::CandidateBehind);
        }
        if granted {
            if self.ballot.vote.is_some() {
                ctx.reached(Mark::VoteRepeated);
            }
            ctx.note("vote", format!("vote for {from} in term {term}"));
            self.ballot.vote = Some(from);
            if let Role::PreCandidate(_) = self.role {
                self.become_follower(ctx, None);
            }
            self.wait.since = ctx.now();
        }
        self.sync_and_send(ctx, from, Body::VoteReply { granted });
    }

    fn may_vote_for(&self, candidate: NodeId) -> bool {
        match self.ballot.vote {
            None => true,
            Some(_) if self.has(Mutant::DoubleVote) => matches!(self.role, Role::Follower(_)),
            Some(chosen) => chosen == candidate && !self.has(Mutant::NoRegrant),
        }
    }

    fn is_up_to_date(&self, last: Position) -> bool {
        let own = self.log.last().at;
        if self.has(Mutant::LengthOnlyUpToDate) {
            return last.index >= own.index;
        }
        last >= own
    }

    fn maybe_reset_timer(&mut self, ctx: &Context<'_>) {
        if self.has(Mutant::ResetTimerAlways) {
            self.wait.since = ctx.now();
        }
    }

    pub(crate) fn on_vote_reply(&mut self, ctx: &mut Context<'_>, from: NodeId, granted: bool) {
        if let Role::Candidate(votes) = &mut self.role {
            votes.count(from, granted, &self.settings);
            self.count(ctx);
        }
    }

    /// Enters a later term. Its leader is not known yet.
    pub(crate) fn enter_term(&mut self, ctx: &mut Context<'_>, term: Term) {
        assert!(term > self.term(), "terms only increase");
        self.ballot = Ballot { term, vote: None };
        self.become_follower(ctx, None);
        self.report_role(chaos_node::Role::Follower);
    }

    /// Becomes a follower in the current term.
    pub(crate) fn become_follower(&mut self, ctx: &mut Context<'_>, leader: Option<Heard>) {
        if let Role::Follower(heard) = &mut self.role {
            *heard = leader;
            return;
        }
        match std::mem::replace(&mut self.role, Role::Follower(leader)) {
            Role::PreCandidate(_) if leader.is_some() && self.has(Mutant::TimerNotRearmed) => {
                ctx.disarm(HEARTBEAT);
                return ctx.disarm(ELECTION);
            }
            Role::Follower(_) | Role::PreCandidate(_) => {}
            Role::Candidate(_) => self.report_role(chaos_node::Role::Follower),
            Role::Leader(leadership) => {
                self.report_role(chaos_node::Role::Follower);
                self.answer_waiters(ctx, leadership);
            }
        }
        ctx.disarm(HEARTBEAT);
        self.wait_for_leader(ctx);
    }

    fn report_role(&mut self, role: chaos_node::Role) {
        let term = self.term();
        if self.reported != (role, term) {
            self.reported = (role, term);
            self.storage.observe_after_sync(Observation::Role { role, term: term.0 });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ELECTION;
    use crate::Raft;
    use chaos_node::{
        Action, Context, MemoryDisk, Nanos, NodeConfig, NodeId, Options, Rng, Target,
    };

    /// Spread timeouts make split votes rare (paper §5.2).
    #[test]
    fn election_timeouts_are_spread() {
        let nodes: Vec<NodeId> = (1..=3).map(NodeId).collect();
        let config = NodeConfig {
            id: NodeId(1),
            nodes: nodes.clone(),
            mutant: None,
            options: Options::default(),
        };
        let mut timeouts = Vec::new();
        for seed in 0..200 {
            let (mut rng, disk, mut actions) = (Rng::new(seed), MemoryDisk::default(), Vec::new());
            let mut ctx =
                Context::new(NodeId(1), &nodes, Nanos::ZERO, &mut rng, &disk, &mut actions);
            Raft.node(&config).unwrap().start(&mut ctx);
            timeouts.extend(actions.iter().filter_map(|action| match action {
                Action::Arm { timer: ELECTION, after } => Some(after.as_millis()),
                _ => None,
            }));
        }
        assert_eq!(timeouts.len(), 200);
        assert!(timeouts.iter().all(|timeout| (150..=300).contains(timeout)));
        assert!(timeouts.iter().any(|timeout| *timeout < 160));
        assert!(timeouts.iter().any(|timeout| *timeout > 290));
    }
}

//! Client requests (paper §8, thesis chapter 6).
//!
//! The leader serves all requests; other nodes redirect to it. A client waits for the *entry* with
//! its command, identified by index and term, because another leader's entry may replace it. A
//! leader that steps down answers `info` to the waiting commands, which may still be committed, and
//! redirects the waiting reads.

use crate::leader::Leadership;
use crate::mark::Mark;
use crate::membership::RECONFIGURE;
use crate::mutant::Mutant;
use crate::node::{ELECTION, RaftNode, Role, Waiter};
use crate::types::{Bytes, Entry, Index, Position};
use chaos_node::{Context, NodeId, Op, Reply, Request, Ticket, Value, encode};
use chaos_replicated::Function;

const COMMAND_BYTES: usize = 1 << 20;

impl RaftNode {
    pub(crate) fn on_request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        let function = match Function::of(&request.op) {
            Ok(function) => Some(function),
            Err(_) if request.op.f == RECONFIGURE => None,
            Err(unknown) => return ctx.reply(ticket, unknown),
        };
        if !matches!(self.role, Role::Leader(_)) {
            return ctx.reply(ticket, Reply::Redirect(self.known_leader()));
        }
        match function {
            None => self.reconfigure(ctx, ticket, &request.op.value),
            Some(Function::Get) => self.read(ctx, ticket, request.op.key),
            Some(Function::Put | Function::Append | Function::Cas | Function::Delete) => {
                self.propose(ctx, ticket, &request);
            }
        }
    }

    fn known_leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Follower(heard) => heard.map(|heard| heard.leader),
            Role::PreCandidate(_) | Role::Candidate(_) | Role::Leader(_) => None,
        }
    }

    fn propose(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: &Request) {
        let answered = match self.has(Mutant::DedupeByClient) {
            true => self.machine.last_answer(request.session),
            false => self.machine.answered(request),
        };
        if let Some(reply) = answered
            && !self.has(Mutant::NoDedupe)
        {
            ctx.reached(Mark::RetryAnswered);
            if self.has(Mutant::RetryRefreshesSession) {
                self.machine.refresh(request.session);
            }
            return ctx.reply(ticket, reply);
        }
        if self.has(Mutant::CasCheckedEarly) && self.is_failing_cas(request) {
            return ctx.reply(ticket, Reply::Fail("the comparison failed".to_owned()));
        }
        if self.has(Mutant::DeleteCheckedEarly)
            && request.op.f == "delete"
            && self.machine.get(&request.op.key) == Value::Nil
        {
            return ctx.reply(ticket, Reply::Fail("nothing to delete".to_owned()));
        }
        if self.has(Mutant::AppendPostponesQuorumCheck) {
            ctx.arm(ELECTION, self.settings.election_timeout);
        }
        let command = encode(request);
        if command.len() > COMMAND_BYTES {
            let text = format!("a command of {} bytes is too large", command.len());
            return ctx.reply(ticket, Reply::Fail(text));
        }
        let term = self.term();
        let index = self.append_own(ctx, Entry { term, command: Bytes(command.into()) });
        if self.has(Mutant::AnswerBeforeCommit) && request.op.f == "put" {
            return ctx.reply(ticket, Reply::Ok(Value::Nil));
        }
        self.waiters.insert(index, Waiter { term, ticket });
    }

    /// Whether it is a cas that does not match the applied state. Only for mutants.
    pub(crate) fn is_failing_cas(&self, request: &Request) -> bool {
        let Op { f, key, value } = &request.op;
        let differs = |from: &Value| *from != self.machine.get(key);
        f == "cas" && matches!(value, Value::List(pair) if pair.first().is_some_and(differs))
    }

    fn read(&mut self, ctx: &mut Context<'_>, ticket: Ticket, key: Value) {
        if self.has(Mutant::NoSuchKeyYet) && !self.has_committed_in_term() {
            return ctx.reply(ticket, Reply::Fail("no such key".to_owned()));
        }
        let overflows = self.has(Mutant::ReadQueueFailsOpen)
            && matches!(&self.role, Role::Leader(leadership) if leadership.waiting_reads() >= 16);
        if overflows || self.has(Mutant::DeposedLeaderRead) || self.has_sloppy_lease(ctx) {
            return ctx.reply(ticket, Reply::Ok(self.machine.get(&key)));
        }
        if let Some((leadership, view, quorum)) = self.leading() {
            leadership.read(ctx, view, quorum, (ticket, key));
            self.answer_reads(ctx);
        }
    }

    fn has_sloppy_lease(&mut self, ctx: &Context<'_>) -> bool {
        if !self.has(Mutant::LeaseReadDrift) || !self.has_committed_in_term() {
            return false;
        }
        let (lease, now) = (self.settings.election_timeout, ctx.now());
        self.leading().is_some_and(|(leadership, _, quorum)| {
            leadership.heard_majority_within(lease, now, quorum)
        })
    }

    /// Whether an entry of this term is committed. Then the node knows all earlier commits.
    pub(crate) fn has_committed_in_term(&self) -> bool {
        let is_compacted = self.commit > Index::ZERO && self.commit == self.log.anchor().at.index;
        self.log.term(self.commit) == Some(self.term())
            || is_compacted && self.has(Mutant::CompactedTermIsOwn)
    }

    /// Answers the reads that a majority has confirmed.
    pub(crate) fn answer_reads(&mut self, ctx: &mut Context<'_>) {
        let has_reads = matches!(&self.role, Role::Leader(it) if it.waiting_reads() > 0);
        if !has_reads || !self.has_committed_in_term() && !self.has(Mutant::NoNoop) {
            return;
        }
        let Some((leadership, view, quorum)) = self.leading() else { return };
        let new = view.settings.has(Mutant::JointReadNewOnly).then(|| quorum.next()).flatten();
        for read in leadership.confirmed_reads(ctx, view, new.as_ref().unwrap_or(quorum)) {
            ctx.reply(read.ticket, Reply::Ok(self.machine.get(&read.key)));
        }
    }

    /// Answers the client that waits for the entry at this index, after it was applied.
    pub(crate) fn answer_waiter(
        &mut self,
        ctx: &mut Context<'_>,
        at: Position,
        reply: Option<Reply>,
    ) {
        let Some(waiter) = self.waiters.remove(&at.index) else { return };
        let own = waiter.term == at.term || self.has(Mutant::WakeByIndex);
        match reply {
            Some(reply) if own => ctx.reply(waiter.ticket, reply),
            Some(_) | None => ctx.reply(waiter.ticket, lost()),
        }
    }

    /// Answers all waiting clients when the leader steps down.
    pub(crate) fn answer_waiters(&mut self, ctx: &mut Context<'_>, mut leadership: Leadership) {
        let leader = self.known_leader();
        if let Some(change) = leadership.change.take() {
            ctx.reply(change.ticket, lost());
        }
        for read in leadership.into_reads() {
            ctx.reply(read.ticket, Reply::Redirect(leader));
        }
        if self.has(Mutant::WakeByIndex) {
            return;
        }
        for waiter in std::mem::take(&mut self.waiters).into_values() {
            ctx.reached(Mark::CommandLost);
            ctx.reply(waiter.ticket, lost());
        }
    }
}

fn lost() -> Reply {
    Reply::Info("the leader lost its leadership before the entry was committed".to_owned())
}

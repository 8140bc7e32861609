//! The simulated clients.
//!
//! Besides the plan's clients the tester has two of its own. The *probe* finds out when the cluster
//! first serves, and is not recorded. The *reader* reads every key at the end.

use super::queue::{CLIENT_WIRE, Event};
use super::run::Run;
use crate::client::{Clients, Completion, Seat, Todo};
use crate::plan::{Plan, PlannedOperation};
use chaos_checker::EventType;
use chaos_node::{Nanos, NodeId, Op, Ticket};
use std::borrow::Cow;
use std::hash::Hash;

pub(super) struct Client<'a> {
    pub(super) seat: Seat,
    /// Whether its operations are part of the history.
    pub(super) recorded: bool,
    operations: Cow<'a, [PlannedOperation]>,
    /// The index of the operation that is under way or comes next.
    next: usize,
    /// Whether an operation is under way.
    busy: bool,
    /// The node that must answer next.
    pub(super) asks: Option<NodeId>,
    /// How often it began to wait. Late events carry an older number.
    turn: u32,
}

impl<'a> Client<'a> {
    pub(super) fn new(
        plan: &Plan,
        number: u64,
        recorded: bool,
        operations: Cow<'a, [PlannedOperation]>,
    ) -> Client<'a> {
        Client {
            seat: Seat::new(plan, number),
            recorded,
            operations,
            next: 0,
            busy: false,
            asks: None,
            turn: 0,
        }
    }

    /// The operation that is under way or comes next.
    pub(super) fn upcoming(&self) -> Option<&PlannedOperation> {
        self.operations.get(self.next)
    }

    pub(super) fn is_idle(&self) -> bool {
        !self.busy
    }

    pub(super) fn current(&self) -> Option<&Op> {
        self.upcoming().filter(|_| self.busy).map(|planned| &planned.op)
    }

    pub(super) fn begin(&mut self, now: Nanos) -> Option<Todo> {
        let planned = self.operations.get(self.next)?;
        self.busy = true;
        Some(self.seat.session.begin(now, planned))
    }

    /// Ends the operation.
    pub(super) fn end(&mut self, plan: &Plan, done: &Completion) {
        self.asks = None;
        self.busy = false;
        if done.kind == EventType::Info {
            self.seat.renew(plan);
        }
    }

    pub(super) fn advance(&mut self) {
        self.next += 1;
    }

    /// Continues with these operations.
    fn go_on_with(&mut self, operations: Vec<PlannedOperation>) {
        (self.operations, self.next) = (Cow::Owned(operations), 0);
    }

    /// Skips all further operations.
    pub(super) fn retire(&mut self) {
        self.next = self.operations.len();
    }

    /// A ticket for the event that it waits for from now on. It makes earlier tickets invalid.
    pub(super) fn ticket(&mut self, client: usize) -> Ticket {
        self.turn += 1;
        Ticket((client as u64) << 32 | u64::from(self.turn))
    }

    /// Whether it still waits for the event with this ticket.
    pub(super) fn awaits(&self, ticket: Ticket) -> bool {
        ticket.0 as u32 == self.turn && self.busy
    }
}

/// The index of the client that has this ticket.
pub(super) fn owner(ticket: Ticket) -> usize {
    (ticket.0 >> 32) as usize
}

impl Run<'_> {
    /// The cluster serves: clients and faults begin.
    fn ready(&mut self) {
        let ready = self.now;
        self.conductor.serves(ready);
        for client in 0..self.plan.clients.len() {
            if let Some(first) = self.clients[client].upcoming() {
                self.queue.push(ready + first.at, Event::Due { client });
            }
        }
        self.schedule_nemesis();
        match &mut self.script {
            Some(script) => script.begin(ready),
            None => self.queue.push(self.conductor.end_of_faults(), Event::Heal),
        }
    }

    /// Adds a client for one operation.
    pub(super) fn submit(&mut self, operation: PlannedOperation) {
        let client = self.clients.len();
        let operations = Cow::Owned(vec![operation]);
        self.clients.push(Client::new(self.plan, client as u64, true, operations));
        self.queue.push(self.now, Event::Due { client });
    }

    pub(super) fn due(&mut self, index: usize) {
        let now = self.now;
        let Some(todo) = self.clients[index].begin(now) else {
            return;
        };
        let client = &self.clients[index];
        if let Some(op) = client.current().filter(|_| client.recorded) {
            self.recorder.invoked(now, client.seat.client, op);
        }
        self.follow(index, todo);
    }

    /// Passes an event to the client, if it still waits for that event.
    pub(super) fn client(
        &mut self,
        ticket: Ticket,
        what: impl FnOnce(&mut Client<'_>, Nanos) -> Todo,
    ) {
        let (index, now) = (owner(ticket), self.now);
        let client = &mut self.clients[index];
        if client.awaits(ticket) {
            client.asks = None;
            let todo = what(client, now);
            self.follow(index, todo);
        }
    }

    fn follow(&mut self, index: usize, todo: Todo) {
        let client = &mut self.clients[index];
        match todo {
            Todo::Send { node, request, until } => {
                client.asks = Some(node);
                let ticket = client.ticket(index);
                let request = Box::new(request);
                self.queue.push(self.now + CLIENT_WIRE, Event::Request { node, ticket, request });
                self.queue.push(until, Event::Elapsed { ticket });
            }
            Todo::Wait { until } => {
                let ticket = client.ticket(index);
                // A client may learn of a broken connection just after its deadline.
                self.queue.push(until.max(self.now), Event::Elapsed { ticket });
            }
            Todo::Done(done) => self.done(index, &done),
        }
    }

    pub(super) fn done(&mut self, index: usize, done: &Completion) {
        let now = self.now;
        let client = &mut self.clients[index];
        let session = client.seat.number();
        if let Some(op) = client.current().filter(|_| client.recorded) {
            self.recorder.completed(now, client.seat.client, op, done);
            if let Some(note) = done.note(client.seat.client, op) {
                self.note(done.node, note);
            }
        }
        self.clients[index].end(self.plan, done);
        (now, session, done.kind).hash(&mut self.hash);
        if let (Some(script), Some(number)) =
            (&mut self.script, index.checked_sub(self.plan.clients.len() + 2))
        {
            script.completed(number, done.kind == EventType::Ok);
        }
        let own = [self.probe(), self.reader()].contains(&index);
        let again = own && done.kind != EventType::Ok;
        let client = &mut self.clients[index];
        if !again {
            client.advance();
        }
        self.next_operation(index, again);
    }

    /// The reader is done: the cluster serves. The next node of the drill dies.
    fn served(&mut self) {
        self.conductor.answered(self.now);
        if self.drill() {
            let client = self.reader();
            let operations = self.conductor.questions(self.plan);
            self.clients[client].go_on_with(operations);
            self.queue.push(self.now, Event::Due { client });
        } else {
            self.conductor.drilled(self.now);
        }
    }

    fn next_operation(&mut self, index: usize, again: bool) {
        if index == self.probe() && !again {
            return self.ready();
        }
        let planned = index < self.plan.clients.len();
        if planned && !self.conductor.is_open(self.now) {
            self.clients[index].retire();
        }
        match self.clients[index].upcoming() {
            Some(next) => {
                let at = self.now.max(self.conductor.ready() + next.at);
                self.queue.push(at, Event::Due { client: index });
            }
            None if index == self.reader() => self.served(),
            None => {}
        }
    }
}

/// The plan's clients, then the probe and the reader.
pub(super) fn all_clients(plan: &Plan) -> Vec<Client<'_>> {
    let planned = plan.clients.iter().enumerate().map(|(index, client)| {
        Client::new(plan, index as u64, true, Cow::Borrowed(&client.operations))
    });
    let clients = Clients::of(plan);
    let first = plan.final_reads.first().map(|key| plan.read_of(key)).into_iter().collect();
    let probe = Client::new(plan, clients.probe(), false, Cow::Owned(first));
    let reader = Client::new(plan, clients.reader(), true, plan.last_reads().into());
    planned.chain([probe, reader]).collect()
}

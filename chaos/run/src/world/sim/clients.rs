//! Carries the requests of clients, and executes the commands of the driver.

use super::queue::{CLIENT_WIRE, Event};
use super::run::Run;
use crate::driver::{self, Command};
use chaos_checker::EventType;
use chaos_client::{Attempt, Todo};
use chaos_node::{Nanos, NodeId, Request, Ticket};
use std::hash::Hash;

/// What a client waits for.
#[derive(Clone, Copy, Default)]
pub(super) struct Wire {
    /// The node that must respond.
    asks: Option<NodeId>,
    /// How often it began to wait. Late events carry an older number.
    turn: u32,
    is_waiting: bool,
}

impl Run<'_> {
    /// Passes an event to the driver, if the cluster has booted, and executes its commands.
    #[inline]
    pub(super) fn drive(&mut self, event: driver::Event<'_>) {
        let Some(driver) = &mut self.driver else { return };
        driver.on(self.now, event);
        self.execute_commands();
    }

    /// Lets a script continue.
    pub(super) fn play(&mut self) {
        let Some(driver) = &mut self.driver else { return };
        driver.play(self.now, Some(self.traffic), &mut Vec::new);
        self.execute_commands();
    }

    #[inline]
    fn execute_commands(&mut self) {
        while let Some(command) = self.driver.as_mut().and_then(driver::Driver::command) {
            self.command(command);
        }
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Wake { at, alarm } => self.queue.push(at, Event::Alarm(alarm)),
            Command::Send { client, node, request, until } => {
                self.request(client, node, request, until);
            }
            Command::Sleep { client, until } => self.sleep(client, until),
            // Simulated nodes know no connections.
            Command::Disconnect { .. } => {}
            Command::Inject(order) => self.obey(order),
            Command::FindListener(node) => {
                if self.machine(node).is_up()
                    && let Some(driver) = &mut self.driver
                {
                    driver.on(self.now, crate::driver::Event::Listening(node));
                }
            }
            Command::Note(node, note) => self.note(node, note),
            Command::Record(node, payload) => self.record(node, *payload),
            Command::GiveUp(_)
            | Command::FindViolation
            | Command::AdvanceDate(_)
            | Command::Perform(_) => {
                unreachable!("a simulated run has no baseline, no overtime and no last tasks")
            }
            Command::Completed { session, kind, note, .. } => {
                note.into_iter().for_each(|(node, note)| self.note(node, note));
                (self.now, session, kind).hash(&mut self.hash);
            }
        }
    }

    fn request(&mut self, client: usize, node: NodeId, request: Request, until: Nanos) {
        let (ticket, request) = (self.ticket(client, Some(node)), Box::new(request));
        self.queue.push(self.now + CLIENT_WIRE, Event::Request { node, ticket, request });
        self.queue.push(until, Event::Elapsed { ticket });
    }

    fn sleep(&mut self, client: usize, until: Nanos) {
        let ticket = self.ticket(client, None);
        self.queue.push(until, Event::Elapsed { ticket });
    }

    /// A ticket for the event that a client waits for from now on. It makes earlier tickets invalid.
    fn ticket(&mut self, client: usize, asks: Option<NodeId>) -> Ticket {
        if self.wires.len() <= client {
            self.wires.resize(client + 1, Wire::default());
        }
        let turn = self.wires[client].turn + 1;
        self.wires[client] = Wire { asks, turn, is_waiting: true };
        Ticket((client as u64) << 32 | u64::from(turn))
    }

    /// Passes the end of an attempt to its client, if it still waits for that.
    pub(super) fn attempted(&mut self, ticket: Ticket, attempt: Attempt) {
        let client = (ticket.0 >> 32) as usize;
        let wire = &mut self.wires[client];
        if ticket.0 as u32 != wire.turn || !wire.is_waiting {
            return;
        }
        (wire.asks, wire.is_waiting) = (None, false);
        if self.driver.is_some() {
            return self.drive(driver::Event::Attempt { client, attempt });
        }
        let todo = self.probe.attempted(self.now, attempt);
        self.follow_probe(todo);
    }

    pub(super) fn break_connections(&mut self, node: NodeId) {
        for client in 0..self.wires.len() {
            if self.wires[client].asks == Some(node) {
                let ticket = self.ticket(client, None);
                self.queue.push(self.now + CLIENT_WIRE, Event::Broken { ticket, sent: true });
            }
        }
    }

    /// The probe reads a key until the cluster serves.
    pub(super) fn begin_probe(&mut self) {
        if let Some(read) = self.spec.reads.first() {
            let todo = self.probe.begin(self.now, read);
            self.follow_probe(todo);
        }
    }

    fn follow_probe(&mut self, todo: Todo) {
        let client = self.spec.probe as usize;
        match todo {
            Todo::Send { node, request, until } => self.request(client, node, request, until),
            Todo::Wait { until } => self.sleep(client, until.max(self.now)),
            Todo::Done(done) => {
                (self.now, self.probe.id(), done.kind).hash(&mut self.hash);
                if done.kind == EventType::Info {
                    self.spec.sessions.renew(&mut self.probe);
                }
                self.serves = done.kind == EventType::Ok;
                if !self.serves {
                    self.queue.push(self.now, Event::Probe);
                }
            }
        }
    }
}

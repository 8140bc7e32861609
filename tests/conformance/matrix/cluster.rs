//! A backend in virtual time, which connects the driver with the [`Model`] of a server.

use chaos::check::NO_TRAFFIC;
use chaos::client::Attempt;
use chaos::driver::{Booted, Command, Driver, Event};
use chaos::facts::Recorded;
use chaos::faults::Order;
use chaos::plan::Plan;
use chaos_node::{Nanos, NodeId, Observation, Op, Profile};
use chaos_property::{Execution, NodeRecord, Traced};
use std::collections::{BTreeMap, BTreeSet};

/// A server without processes. The cluster keeps requests from nodes that are dead or paused.
pub(super) trait Model {
    /// The baseline is over.
    fn begin(&mut self);
    fn inject(&mut self, now: Nanos, order: &Order);
    fn advance_date(&mut self, _by: Nanos) {}
    fn is_starting(&self, now: Nanos, node: NodeId) -> bool;
    /// How long the next request waits before it is executed.
    fn latency(&mut self) -> Nanos;
    /// The HTTP status, if it speaks that, and the response. None if it hangs.
    fn respond(&mut self, now: Nanos, node: NodeId, op: &Op) -> Option<(Option<u16>, Attempt)>;
    /// A result of the last response has entered the history.
    fn recorded(&mut self) {}
    /// A node that has no contact with the others.
    fn outsider(&self) -> Option<NodeId> {
        None
    }
}

/// One attempt of a client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Ticket {
    client: usize,
    number: u64,
}

enum Due {
    Event(Event<'static>),
    Request(Ticket, NodeId, Op),
    End(Ticket, Option<u16>, Attempt),
}

struct Cluster<'a> {
    model: &'a mut dyn Model,
    down: BTreeSet<NodeId>,
    /// With the requests that wait for each.
    paused: BTreeMap<NodeId, Vec<Due>>,
    now: Nanos,
    /// By time, and then in the order in which they were scheduled.
    agenda: BTreeMap<(Nanos, u64), Due>,
    scheduled: u64,
    /// The attempts that have no result yet.
    open: BTreeSet<Ticket>,
    recorded: Recorded,
}

pub(super) fn execute(plan: &Plan, profile: Profile, model: &mut dyn Model) -> Recorded {
    let booted = Booted {
        sessions: plan.sessions(),
        limits: |_| None,
        profile,
        can: &|_| true,
        deduplicates: false,
        has_slow_reads: true,
    };
    let mut driver = Driver::new(plan, &booted);
    let (down, paused, now, agenda, scheduled, open, recorded) = Default::default();
    let mut cluster = Cluster { model, down, paused, now, agenda, scheduled, open, recorded };
    driver.record_baseline(cluster.now);
    while cluster.recorded.trouble.is_none() {
        if driver.is_idle() {
            cluster.model.begin();
            driver.start(cluster.now);
        }
        driver.play(cluster.now, None, &mut Vec::new);
        cluster.obey_all(&mut driver);
        if driver.is_over(cluster.now) {
            driver.begin_ending(cluster.now);
            cluster.obey_all(&mut driver);
            break;
        }
        cluster.step(&mut driver);
    }
    let trace = Vec::from_iter(cluster.model.outsider().map(|_| no_traffic(cluster.now)));
    let nodes = vec![NodeRecord { starts: 1, ..NodeRecord::default() }; plan.nodes.into()];
    let trouble = cluster.recorded.trouble.take();
    let mut execution = Execution { trace, nodes, trouble, ..driver.finish(cluster.now) };
    for fault in execution.faults.iter_mut().filter(|fault| fault.applied.is_some()) {
        fault.effect = Some(String::new());
    }
    Recorded { execution, ..cluster.recorded }
}

/// What a backend records of n3 if that never joins.
pub(super) fn no_traffic(time: Nanos) -> Traced {
    let observation = Observation::Note { topic: NO_TRAFFIC.to_owned(), text: String::new() };
    Traced { time, node: NodeId(3), clock: time, observation }
}

impl Cluster<'_> {
    fn schedule(&mut self, time: Nanos, due: Due) {
        self.scheduled += 1;
        self.agenda.insert((time.max(self.now), self.scheduled), due);
    }

    /// Begins an attempt, which times out at this time.
    fn attempt(&mut self, client: usize, until: Nanos) -> Ticket {
        let ticket = Ticket { client, number: self.scheduled };
        self.open.insert(ticket);
        self.schedule(until, Due::End(ticket, None, Attempt::Elapsed));
        ticket
    }

    fn listens(&self, node: NodeId) -> bool {
        !self.down.contains(&node) && !self.model.is_starting(self.now, node)
    }

    fn step(&mut self, driver: &mut Driver<'_>) {
        let due;
        ((self.now, _), due) = self.agenda.pop_first().expect("the driver waits for nothing");
        let (ticket, status, attempt) = match due {
            _ if driver.is_over(self.now) => return,
            Due::Event(event) => return driver.on(self.now, event),
            Due::End(ticket, status, attempt) => (ticket, status, attempt),
            Due::Request(ticket, node, _) if !self.listens(node) => {
                (ticket, None, Attempt::Broken { sent: true, why: None })
            }
            Due::Request(_, node, _) if let Some(waiting) = self.paused.get_mut(&node) => {
                return waiting.push(due);
            }
            Due::Request(ticket, node, op) => match self.model.respond(self.now, node, &op) {
                // A response takes time, so that no fault can fall on the same instant.
                Some((status, attempt)) => {
                    return self.schedule(self.now + Nanos(1), Due::End(ticket, status, attempt));
                }
                None => return,
            },
        };
        if self.open.remove(&ticket) {
            if let Some(status) = status {
                driver.on(self.now, Event::Status(status));
            }
            driver.on(self.now, Event::Attempt { client: ticket.client, attempt });
        }
    }

    fn obey_all(&mut self, driver: &mut Driver<'_>) {
        while let Some(command) = driver.command() {
            match command {
                Command::Wake { at, alarm } => self.schedule(at, Due::Event(Event::Alarm(alarm))),
                Command::Sleep { client, until } => _ = self.attempt(client, until),
                Command::Send { client, node, request, until } => {
                    let ticket = self.attempt(client, until);
                    if self.listens(node) {
                        let time = self.now + self.model.latency();
                        self.schedule(time, Due::Request(ticket, node, request.op));
                    } else {
                        let refused = Attempt::Broken { sent: false, why: None };
                        self.schedule(
                            self.now + Nanos::from_millis(1),
                            Due::End(ticket, None, refused),
                        );
                    }
                }
                Command::Inject(order) => self.inject(&order),
                Command::FindListener(node) if self.listens(node) => {
                    driver.on(self.now, Event::Listening(node));
                }
                Command::AdvanceDate(time) => self.model.advance_date(time),
                Command::Perform(_) => driver.on(self.now, Event::Performed(None)),
                Command::GiveUp(reason) => self.recorded.trouble = Some(reason),
                Command::Record(node, fact) => self.recorded.record(self.now, node, *fact),
                Command::Completed { event: Some(_), .. } => self.model.recorded(),
                Command::Note(..)
                | Command::Completed { .. }
                | Command::Disconnect { .. }
                | Command::FindListener(_)
                | Command::FindViolation => {}
            }
        }
    }

    fn inject(&mut self, order: &Order) {
        self.model.inject(self.now, order);
        match *order {
            Order::Start(node) => _ = self.down.remove(&node),
            Order::AdvanceDate { by, .. } => self.model.advance_date(by),
            Order::Pause(node) => _ = self.paused.entry(node).or_default(),
            Order::Kill(node) | Order::Resume(node) => {
                self.down.extend(matches!(order, Order::Kill(_)).then_some(node));
                for request in self.paused.remove(&node).unwrap_or_default() {
                    self.schedule(self.now, request);
                }
            }
            _ => {}
        }
    }
}

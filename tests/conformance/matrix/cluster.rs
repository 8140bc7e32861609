//! A backend in virtual time, which connects the driver with a [`Server`]. Its only faults hit all nodes.

use super::server::{Behaviour, Server};
use chaos::check::NO_TRAFFIC;
use chaos::client::Attempt;
use chaos::driver::{Booted, Command, Driver, Event};
use chaos::facts::Recorded;
use chaos::faults::Order;
use chaos::plan::Plan;
use chaos_node::{Nanos, NodeId, Observation, Op, Profile};
use chaos_property::{Execution, NodeRecord, Traced};
use std::collections::BTreeMap;

enum Due {
    Event(Event<'static>),
    /// Its client is None if that has given up.
    Request(Option<usize>, NodeId, Op),
}

struct Cluster {
    server: Server,
    is_down: bool,
    now: Nanos,
    /// By time, and then in the order in which they were scheduled.
    agenda: BTreeMap<(Nanos, u64), Due>,
    scheduled: u64,
    recorded: Recorded,
}

pub(super) fn execute(plan: &Plan, profile: Profile, behaviour: Behaviour) -> Recorded {
    let booted = Booted {
        sessions: plan.sessions(),
        limits: |_| None,
        profile,
        can: &|_| true,
        deduplicates: false,
        has_slow_reads: true,
        check_final_reads: chaos::check::of_final_reads,
    };
    let mut driver = Driver::new(plan, &booted);
    let mut cluster = Cluster {
        server: Server::new(profile, behaviour, plan.lease, plan.seed),
        is_down: false,
        now: Nanos::ZERO,
        agenda: BTreeMap::new(),
        scheduled: 0,
        recorded: Recorded::default(),
    };
    driver.record_baseline(cluster.now);
    loop {
        if driver.is_idle() {
            cluster.server.begin();
            driver.start(cluster.now);
        }
        driver.play(cluster.now, None, &mut Vec::new);
        while let Some(command) = driver.command() {
            cluster.obey(command);
        }
        if driver.is_over(cluster.now) {
            break;
        }
        if let Some(event) = cluster.next()
            && !driver.is_over(cluster.now)
        {
            driver.on(cluster.now, event);
        }
    }
    let trace =
        Vec::from_iter((behaviour == Behaviour::NeverJoins).then(|| no_traffic(cluster.now)));
    let nodes = vec![NodeRecord { starts: 1, ..NodeRecord::default() }; plan.nodes.into()];
    Recorded {
        execution: Execution { trace, nodes, ..driver.finish(cluster.now) },
        ..cluster.recorded
    }
}

/// What a backend records of n3 if that never joins.
pub(super) fn no_traffic(time: Nanos) -> Traced {
    let observation = Observation::Note { topic: NO_TRAFFIC.to_owned(), text: String::new() };
    Traced { time, node: NodeId(3), clock: time, observation }
}

impl Cluster {
    fn schedule(&mut self, time: Nanos, due: Due) {
        self.scheduled += 1;
        self.agenda.insert((time.max(self.now), self.scheduled), due);
    }

    fn report(&mut self, time: Nanos, client: usize, attempt: Attempt) {
        self.schedule(time, Due::Event(Event::Attempt { client, attempt }));
    }

    fn next(&mut self) -> Option<Event<'static>> {
        let due;
        ((self.now, _), due) = self.agenda.pop_first().expect("the driver waits for nothing");
        match due {
            Due::Event(event) => Some(event),
            Due::Request(client, node, op) => {
                let reply = self.server.execute(self.now, node, &op);
                let attempt = if self.is_down {
                    Attempt::Broken { sent: true, why: None }
                } else {
                    Attempt::Answered(reply)
                };
                Some(Event::Attempt { client: client?, attempt })
            }
        }
    }

    fn obey(&mut self, command: Command) {
        match command {
            Command::Wake { at, alarm } => self.schedule(at, Due::Event(Event::Alarm(alarm))),
            Command::Sleep { client, until } => self.report(until, client, Attempt::Elapsed),
            Command::Send { client, .. } if self.is_down || self.server.is_starting(self.now) => {
                self.report(
                    self.now + Nanos::from_millis(1),
                    client,
                    Attempt::Broken { sent: false, why: None },
                );
            }
            Command::Send { client, node, request, until } => {
                let time = self.now + self.server.latency();
                self.schedule(
                    time,
                    Due::Request((time <= until).then_some(client), node, request.op),
                );
                if time > until {
                    self.report(until, client, Attempt::Elapsed);
                }
            }
            Command::Inject(Order::Kill(_)) => self.is_down = true,
            Command::Inject(Order::Wipe(_)) => self.server.wipe(),
            Command::Inject(Order::Start(_)) => {
                self.is_down = false;
                self.server.restart(self.now);
            }
            Command::Record(node, fact) => self.recorded.record(self.now, node, *fact),
            Command::Note(..) | Command::Completed { .. } | Command::Disconnect { .. } => {}
            other => panic!("this cluster does not support {other:?}"),
        }
    }
}

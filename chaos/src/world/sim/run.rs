//! One simulated run, event by event.
//!
//! [`Run::happen`] handles an event. Mostly that is a step of a node, whose actions are carried out
//! in order and at once. On a slow node they are carried out when the time of the step is over. On
//! a slow disk the actions behind a sync wait for its end, and only then is the data durable.
//! Meanwhile the node is busy, and may be killed with the rest undone.

use super::clients::{Client, all_clients};
use super::machine::{Call, Machine, Rest};
use super::messages::MessageRecorder;
use super::queue::{CLIENT_WIRE, Event, Queue};
use crate::client::Recorder;
use crate::conductor::Conductor;
use crate::faults::no_limits;
use crate::nemesis::{Nemesis, Script, Wish};
use crate::network::{Endpoint, Fate, LinkParams, Links, Sent};
use crate::plan::Plan;
use crate::world::troubles::{Harm, with_effects};
use chaos_node::{Action, Message, Nanos, NodeConfig, NodeId, Observation, Target};
use chaos_property::{Execution, TraceHash, Traced, Traffic};
use rustc_hash::FxHasher;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

/// How long a cluster may take until it first serves.
const START: Nanos = Nanos::from_secs(10);
/// The least time of a message between nodes where the workload states none, and its jitter.
const WIRE: (Nanos, Nanos) = (Nanos::from_micros(100), Nanos::from_micros(400));
/// About how many observations there are for each operation. The room for them is reserved at the
/// start.
const OBSERVATIONS_AN_OPERATION: usize = 16;
/// The most room that is reserved.
const MOST_ROOM: usize = 1 << 16;
/// A run of more events than this will never end.
const MOST_EVENTS: u64 = 100_000_000;
/// Nor will a run with more events to come than this: its nodes send each other ever more messages.
const MOST_UNDER_WAY: usize = 1_000_000;
/// How often a run asks whether it is to stop.
const EVENTS_A_LOOK: u64 = 4096;

pub(super) struct Run<'a> {
    pub(super) plan: &'a Plan,
    target: &'a dyn Target,
    pub(super) now: Nanos,
    pub(super) queue: Queue,
    machines: Vec<Machine>,
    pub(super) links: Links,
    pub(super) clients: Vec<Client<'a>>,
    pub(super) nemesis: Nemesis,
    pub(super) script: Option<Script>,
    pub(super) traffic: Sent,
    pub(super) recorder: Recorder,
    messages: Option<MessageRecorder>,
    trace: Vec<Traced>,
    pub(super) conductor: Conductor,
    pub(super) hash: FxHasher,
    trouble: Option<String>,
    pub(super) actions: Vec<Action>,
    pub(super) harm: BTreeMap<usize, Harm>,
}

impl<'a> Run<'a> {
    pub(super) fn new(plan: &'a Plan, target: &'a dyn Target) -> Run<'a> {
        let nodes: Vec<NodeId> = (1..=plan.nodes).map(NodeId).collect();
        let machine = |id: &NodeId| {
            let config = NodeConfig {
                id: *id,
                nodes: nodes.clone(),
                mutant: plan.target.mutant.clone(),
                options: plan.target.options.clone(),
            };
            Machine::new(config, plan.seed)
        };
        let operations: usize = plan.clients.iter().map(|client| client.operations.len()).sum();
        Run {
            plan,
            target,
            now: Nanos::ZERO,
            queue: Queue::default(),
            machines: nodes.iter().map(machine).collect(),
            links: Links::new(usize::from(plan.nodes) + 1, wired(plan.network), plan.seed)
                .named(plan.draws())
                .timed(),
            clients: all_clients(plan),
            nemesis: Nemesis::new(plan, no_limits),
            script: Script::new(plan),
            traffic: Sent::default(),
            recorder: Recorder::with_room((2 * operations).min(MOST_ROOM)),
            messages: None,
            trace: Vec::with_capacity((OBSERVATIONS_AN_OPERATION * operations).min(MOST_ROOM)),
            conductor: Conductor::new(plan),
            hash: FxHasher::default(),
            trouble: None,
            actions: Vec::new(),
            harm: BTreeMap::new(),
        }
    }

    /// Records every message between nodes.
    pub(super) fn recording(self) -> Run<'a> {
        Run { messages: Some(MessageRecorder::new()), ..self }
    }

    pub(super) fn execute(self) -> Execution {
        self.execute_unless(&|| false).expect("it is never stopped")
    }

    pub(super) fn execute_unless(mut self, stop: &dyn Fn() -> bool) -> Option<Execution> {
        self.begin();
        for events in 1_u64.. {
            if self.over() {
                break;
            }
            let Some((at, event)) = self.queue.pop() else { break };
            assert!(at >= self.now, "time never runs backwards");
            self.now = at;
            self.happen(event);
            self.play();
            if events.is_multiple_of(EVENTS_A_LOOK) && stop() {
                return None;
            }
            if events > MOST_EVENTS || self.queue.len() > MOST_UNDER_WAY {
                self.trouble = Some(self.storm(events));
                break;
            }
        }
        Some(self.finish())
    }

    fn begin(&mut self) {
        for node in 1..=self.plan.nodes {
            self.queue.push(Nanos::ZERO, Event::Boot { node: NodeId(node) });
        }
        let probe = self.probe();
        self.queue.push(Nanos::ZERO, Event::Due { client: probe });
    }

    /// Why the run will never end.
    fn storm(&self, events: u64) -> String {
        let (coming, time) = (self.queue.len(), self.now.0 / 1_000_000);
        format!("a storm: {events} events in {time} ms, and {coming} more on their way")
    }

    fn finish(mut self) -> Execution {
        self.conductor.ended(self.now);
        let totals = self.links.totals();
        let records = match &self.script {
            Some(script) => script.records().to_vec(),
            None => {
                let ready = self.conductor.ready();
                self.nemesis.records().into_iter().map(|record| record.since(ready)).collect()
            }
        };
        let reached = self.machines.iter().flat_map(|machine| &machine.reached);
        Execution {
            history: self.recorder.into_history(),
            trace: self.trace,
            reached: reached.map(|mark| (*mark).to_owned()).collect(),
            messages: self.messages.map(MessageRecorder::into_messages),
            faults: with_effects(records, &self.links, "messages", &self.harm),
            script: self.script.and_then(|script| script.end().cloned()),
            traffic: Traffic {
                delivered: totals.delivered,
                dropped: totals.dropped,
                duplicated: totals.duplicated,
                reordered: totals.reordered,
            },
            nodes: self.machines.into_iter().map(Machine::record).collect(),
            phases: self.conductor.phases(),
            trace_hash: Some(TraceHash(self.hash.finish())),
            trouble: self.trouble,
            ..Execution::default()
        }
    }

    pub(super) fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[usize::from(node.0) - 1]
    }

    pub(super) fn nodes(&self) -> u16 {
        self.plan.nodes
    }

    pub(super) fn probe(&self) -> usize {
        self.plan.clients.len()
    }

    pub(super) fn reader(&self) -> usize {
        self.plan.clients.len() + 1
    }

    fn over(&self) -> bool {
        let phases = self.conductor.phases();
        match self.conductor.deadline() {
            _ if self.trouble.is_some() => true,
            None => phases.ready.is_none() && self.now > START,
            Some(deadline) => {
                let done = |client: &Client| client.is_idle() && client.upcoming().is_none();
                self.now > deadline || (phases.recovered.is_some() && self.clients.iter().all(done))
            }
        }
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Boot { node } => self.boot(node),
            Event::Deliver { to, from, message } => self.deliver(to, from, message),
            Event::Timeout { node, start, timer, generation } => {
                if self.machine(node).is_busy() {
                    self.machine(node).held.push(event);
                } else if self.machine(node).rings(start, timer, generation) {
                    self.step(node, Call::Timeout(timer));
                }
            }
            Event::Continue { node, start } => self.go_on(node, start),
            Event::Turn { node, fault } => self.turn(node, fault),
            Event::Request { node, ticket, request } => {
                if self.machine(node).is_busy() {
                    self.machine(node).held.push(Event::Request { node, ticket, request });
                } else if self.machine(node).is_up() {
                    self.step(node, Call::Request(ticket, *request));
                } else {
                    let sent = false;
                    self.queue.push(self.now + CLIENT_WIRE, Event::Broken { ticket, sent });
                }
            }
            Event::Reply { ticket, reply } => {
                self.client(ticket, |client, now| client.seat.session.answered(now, reply));
            }
            Event::Broken { ticket, sent } => {
                self.client(ticket, |client, now| client.seat.session.broken(now, sent));
            }
            Event::Elapsed { ticket } => {
                self.client(ticket, |client, now| client.seat.session.elapsed(now));
            }
            Event::Due { client } => self.due(client),
            Event::Nemesis => self.strike(),
            // The script acts after every event, so this one has nothing to do.
            Event::Script => {}
            Event::Heal => self.heal(),
        }
    }

    fn boot(&mut self, node: NodeId) {
        let (target, now) = (self.target, self.now);
        if let Err(error) = self.machine(node).boot(target) {
            self.trouble = Some(format!("{node} cannot start: {error}"));
            return;
        }
        if let Some(fault) = self.machine(node).flip(now) {
            self.harm(fault).bits += 1;
        }
        self.step(node, Call::Start);
        self.machine(node).unflip();
    }

    fn deliver(&mut self, to: NodeId, from: NodeId, message: Message) {
        if self.machine(to).is_busy() {
            self.machine(to).held.push(Event::Deliver { to, from, message });
            return;
        }
        (self.now, to, from, &message).hash(&mut self.hash);
        if let Some(messages) = &mut self.messages {
            let heard = self.machines[usize::from(to.0) - 1].is_up();
            messages.arrived(self.now, (from, to), heard);
        }
        self.step(to, Call::Receive(from, &message));
    }

    pub(super) fn send(&mut self, from: NodeId, to: NodeId, message: Message) {
        let fate = self.links.judge(Endpoint::of(from), Endpoint::of(to), self.now);
        self.traffic.count(&message);
        if let Some(messages) = &mut self.messages {
            messages.sent(self.now, (from, to), &message, fate, self.target);
        }
        if let Fate::Deliver { at, copy } = fate {
            assert!(at >= self.now, "a message arrives after it was sent");
            if let Some(again) = copy {
                let message = message.clone();
                self.queue.push(again, Event::Deliver { to, from, message });
            }
            self.queue.push(at, Event::Deliver { to, from, message });
        }
    }

    pub(super) fn observe(&mut self, node: NodeId, observation: Observation) {
        if let Observation::Role { role, term } = observation {
            self.conductor.took_role(node, role, term);
        }
        if self.nemesis.saw(node, &observation, self.conductor.time(self.now)) {
            self.schedule_nemesis();
        }
        if let Some(script) = &mut self.script {
            script.observed(node, &observation);
        }
        if observation.promise().is_none() {
            (self.now, node, std::mem::discriminant(&observation)).hash(&mut self.hash);
        }
        self.note(node, observation);
    }

    /// Adds to the trace what has no part in the course of the run.
    pub(super) fn note(&mut self, node: NodeId, observation: Observation) {
        let time = self.now;
        let clock = self.machine(node).clock.at(time);
        self.trace.push(Traced { time, node, clock, observation });
    }

    pub(super) fn break_connections(&mut self, node: NodeId) {
        for (index, client) in self.clients.iter_mut().enumerate() {
            if client.asks == Some(node) {
                client.asks = None;
                let ticket = client.ticket(index);
                self.queue.push(self.now + CLIENT_WIRE, Event::Broken { ticket, sent: true });
            }
        }
    }

    fn strike(&mut self) {
        let orders = self.nemesis.act(self.conductor.time(self.now), &self.conductor.view());
        self.obey(orders);
        self.schedule_nemesis();
    }

    /// Lets the next node of the drill die. False if the drill is over.
    pub(super) fn drill(&mut self) -> bool {
        let orders = self.nemesis.drill(self.conductor.time(self.now), &self.conductor.view());
        let goes_on = !orders.is_empty();
        if goes_on {
            self.conductor.died(self.now);
        }
        self.obey(orders);
        goes_on
    }

    pub(super) fn schedule_nemesis(&mut self) {
        if let Some(next) = self.nemesis.next().filter(|next| *next < self.plan.duration) {
            self.queue.push(self.conductor.ready() + next, Event::Nemesis);
        }
    }

    pub(super) fn heal(&mut self) {
        let orders = match &mut self.script {
            Some(script) => script.heal(self.now),
            None => self.nemesis.heal(self.conductor.time(self.now)),
        };
        self.obey(orders);
        let reads = self.conductor.healed(self.now);
        let client = self.reader();
        self.queue.push(reads, Event::Due { client });
    }
}

impl Run<'_> {
    /// Lets a node take a step and carries out its actions.
    pub(super) fn step(&mut self, node: NodeId, call: Call<'_>) {
        let mut actions = std::mem::take(&mut self.actions);
        let now = self.now;
        assert!(actions.is_empty(), "all actions of the last step were carried out or put off");
        let dies = self.machine(node).step(now, call, &mut actions);
        match self.machine(node).troubles.step() {
            Some((fault, time)) if !actions.is_empty() => {
                self.harm(fault).steps += 1;
                let actions = std::mem::take(&mut actions);
                self.postpone(node, time, Rest { syncs: false, actions, dies });
            }
            _ => self.carry_out_all(node, &mut actions, dies),
        }
        self.actions = actions;
    }

    /// Carries out the rest of a step that took its time.
    pub(super) fn go_on(&mut self, node: NodeId, start: u32) {
        let machine = self.machine(node);
        if machine.starts != start || machine.rest.is_none() {
            return;
        }
        if machine.paused {
            machine.overdue = true;
            return;
        }
        if let Some(Rest { syncs, mut actions, dies }) = machine.rest.take() {
            if syncs {
                machine.sync();
            }
            self.carry_out_all(node, &mut actions, dies);
        }
        if !self.machine(node).is_busy() {
            self.release(node);
        }
    }

    /// Delivers the events that were held back while the node was busy.
    pub(super) fn release(&mut self, node: NodeId) {
        let held = std::mem::take(&mut self.machine(node).held);
        for event in held {
            self.queue.push(self.now, event);
        }
    }

    pub(super) fn harm(&mut self, fault: usize) -> &mut Harm {
        self.harm.entry(fault).or_default()
    }

    fn postpone(&mut self, node: NodeId, time: Nanos, rest: Rest) {
        let machine = self.machine(node);
        assert!(machine.rest.is_none(), "a node takes one step at a time");
        machine.rest = Some(rest);
        let start = machine.starts;
        self.queue.push(self.now + time, Event::Continue { node, start });
    }

    fn carry_out_all(&mut self, node: NodeId, actions: &mut Vec<Action>, dies: bool) {
        let mut rest = actions.drain(..);
        while let Some(action) = rest.next() {
            if let Some(fault) = self.machine(node).refuses(&action) {
                self.harm(fault).ended += 1;
                self.die(node);
                self.machine(node).refused = true;
                return;
            }
            if matches!(action, Action::Sync)
                && let Some((fault, time)) = self.machine(node).sync_time()
            {
                self.harm(fault).syncs += 1;
                let actions = rest.collect();
                return self.postpone(node, time, Rest { syncs: true, actions, dies });
            }
            self.carry_out(node, action);
        }
        if dies {
            self.die(node);
        }
    }

    fn carry_out(&mut self, node: NodeId, action: Action) {
        match action {
            Action::Send { to, message } => self.send(node, to, message),
            Action::Arm { timer, after } => {
                let now = self.now;
                let (at, event) = self.machine(node).arm(now, timer, after);
                self.queue.push(at, event);
            }
            Action::Disarm(timer) => self.machine(node).disarm(timer),
            Action::Reply { ticket, reply } => {
                self.queue.push(self.now + CLIENT_WIRE, Event::Reply { ticket, reply });
            }
            Action::Write { .. }
            | Action::Append { .. }
            | Action::Truncate { .. }
            | Action::Rename { .. } => self.machine(node).write(action),
            Action::Sync => self.machine(node).sync(),
            Action::Observe(observation) => self.observe(node, observation),
        }
    }
}

impl Run<'_> {
    /// Informs the script if a node died by itself.
    pub(super) fn note_crash(&mut self, node: NodeId) {
        let crashed = self.machine(node).crashed.is_some();
        if let Some(script) = self.script.as_mut().filter(|_| crashed) {
            script.stopped(node);
        }
    }

    /// Lets the script continue as far as it can. The faults end with the script.
    pub(super) fn play(&mut self) {
        if !self.conductor.is_under_way() {
            return;
        }
        let (now, sent) = (self.now, self.traffic);
        let Some(script) = &mut self.script else { return };
        let before = script.next();
        let wishes = script.act(now, Some(sent));
        let (next, over) = (script.next(), script.end().is_some());
        for wish in wishes {
            match wish {
                Wish::Order(order) => self.obey(vec![order]),
                Wish::Submit { operation, .. } => self.submit(operation),
            }
        }
        if over {
            self.heal();
        } else if next != before {
            self.queue.push(next, Event::Script);
        }
    }
}

/// The workload's network, with a delay if it has none: no real network takes no time.
fn wired(network: LinkParams) -> LinkParams {
    if (network.delay, network.jitter) != (Nanos::ZERO, Nanos::ZERO) {
        return network;
    }
    let (delay, jitter) = WIRE;
    LinkParams { delay, jitter, ..network }
}

//! One simulated run, event by event.
//!
//! [`Run::happen`] handles an event. Mostly that is a step of a node, whose actions are carried out
//! in order and at once. On a slow node they are carried out when the time of the step is over. On
//! a slow disk the actions behind a sync wait for its end, and only then is the data durable.
//! Meanwhile the node is busy, and may be killed with the rest undone.

use super::clients::Wire;
use super::implied::Stamp;
use super::machine::{Call, Machine, Rest, timer_name};
use super::messages::MessageRecorder;
use super::queue::{CLIENT_WIRE, Event, Queue};
use super::steps::StepRecorder;
use crate::driver::{self, Booted, Driver};
use chaos_client::{Attempt, Session};
use chaos_plan::facts::steps::Trigger;
use chaos_plan::facts::{Facts, Payload, Recorded};

use crate::world::troubles::{Harm, with_effects};
use crate::world::{Storage, WorldKind};
use chaos_network::{Endpoint, Fate, LinkParams, Links, Sent};
use chaos_node::{Action, Message, Nanos, NodeId, Observation, Promise, Target};
use chaos_plan::plan::{ClusterSpec, Plan};
use chaos_property::{Crash, Execution, Phases, TraceHash, Traced};
use rustc_hash::FxHasher;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::hint::cold_path;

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
    pub(super) spec: ClusterSpec,
    target: &'a dyn Target,
    pub(super) now: Nanos,
    events: u64,
    pub(super) queue: Queue,
    machines: Vec<Machine>,
    pub(super) links: Links,
    /// By the number of the client.
    pub(super) wires: Vec<Wire>,
    pub(super) probe: Session,
    /// Whether the probe got a response.
    pub(super) serves: bool,
    /// There is none during the boot.
    pub(super) driver: Option<Driver<'a>>,
    /// A script looks at every event, and expects a killed node to be down at once.
    pub(super) is_scripted: bool,
    pub(super) traffic: Sent,
    messages: Option<MessageRecorder>,
    steps: Option<Box<StepRecorder>>,
    trace: Vec<Traced>,
    facts: Facts,
    pub(super) hash: FxHasher,
    trouble: Option<String>,
    /// Empty, and absent during a step.
    actions: Option<Vec<Action>>,
    harm: BTreeMap<usize, Harm>,
}

impl<'a> Run<'a> {
    /// Starts the nodes and simulates until they serve or their time is over. None if it was stopped.
    pub(super) fn boot(
        spec: ClusterSpec,
        target: &'a dyn Target,
        records_messages: bool,
        stop: &dyn Fn() -> bool,
    ) -> Option<Run<'a>> {
        let mut run = Run {
            target,
            now: Nanos::ZERO,
            events: 0,
            queue: Queue::default(),
            machines: spec.node_ids().map(|id| Machine::new(spec.config(id), spec.seed)).collect(),
            links: Links::new(usize::from(spec.nodes) + 1, wired(spec.network), spec.seed).timed(),
            wires: Vec::new(),
            probe: spec.sessions.open(spec.probe),
            serves: false,
            driver: None,
            is_scripted: false,
            traffic: Sent::default(),
            messages: records_messages.then(MessageRecorder::new),
            steps: records_messages.then(Box::default),
            trace: Vec::new(),
            facts: Facts::default(),
            hash: FxHasher::default(),
            trouble: None,
            actions: None,
            harm: BTreeMap::new(),
            spec,
        };
        run.spec.node_ids().for_each(|node| run.queue.push(Nanos::ZERO, Event::Boot { node }));
        run.queue.push(Nanos::ZERO, Event::Probe);
        run.simulate(stop)?;
        Some(run)
    }

    /// Runs a plan, if the cluster serves. None if it was stopped.
    pub(super) fn execute(mut self, plan: &'a Plan, stop: &dyn Fn() -> bool) -> Option<Recorded> {
        if self.serves {
            let operations: usize =
                plan.load.clients.iter().map(|client| client.operations.len()).sum();
            self.trace.reserve((OBSERVATIONS_AN_OPERATION * operations).min(MOST_ROOM));
            self.links.name_faults(plan.draws());
            self.is_scripted = !plan.script().is_empty();
            let (sessions, profile) = (self.spec.sessions, self.target.profile());
            let booted = Booted {
                sessions,
                limits: WorldKind::Sim.limits(Storage::Hosted),
                profile,
                can: &|_| true,
                deduplicates: true,
                has_slow_reads: false,
            };
            let mut driver = Driver::new(plan, &booted);
            for Traced { time, node, observation, .. } in &self.trace {
                driver.on(
                    *time,
                    driver::Event::Observed {
                        node: *node,
                        time: None,
                        observation,
                        is_current: true,
                    },
                );
            }
            for machine in self.machines.iter().filter(|machine| machine.crashed.is_some()) {
                driver.on(self.now, driver::Event::Down { node: machine.config.id, crashed: true });
            }
            driver.start(self.now);
            self.driver = Some(driver);
            self.play();
            self.simulate(stop)?;
        }
        Some(self.finish())
    }

    /// Whether the boot is over, or else the run.
    fn is_over(&self) -> bool {
        self.driver.as_ref().map_or(self.serves || self.now > START, |it| it.is_over(self.now))
    }

    fn simulate(&mut self, stop: &dyn Fn() -> bool) -> Option<()> {
        while self.trouble.is_none() && !self.is_over() {
            let Some((at, event)) = self.queue.pop() else { break };
            assert!(at >= self.now, "time never runs backwards");
            (self.now, self.events) = (at, self.events + 1);
            self.happen(event);
            if self.is_scripted {
                cold_path();
                self.play();
            }
            if self.events.is_multiple_of(EVENTS_A_LOOK) && stop() {
                return None;
            }
            if self.events > MOST_EVENTS || self.queue.len() > MOST_UNDER_WAY {
                cold_path();
                let (events, coming, time) = (self.events, self.queue.len(), self.now.as_millis());
                self.trouble = Some(format!(
                    "a storm: {events} events in {time} ms, and {coming} more on their way"
                ));
            }
        }
        Some(())
    }

    fn finish(mut self) -> Recorded {
        self.machines.iter_mut().for_each(|machine| machine.implied.end(&mut self.trace));
        let unserved = Execution {
            phases: Phases { end: self.now, ..Phases::default() },
            ..Execution::default()
        };
        let driven = self.driver.map_or(unserved, |driver| driver.finish(self.now));
        let reached = self.machines.iter().flat_map(|machine| &machine.reached);
        let execution = Execution {
            trace: self.trace,
            reached: reached.map(|mark| (*mark).to_owned()).collect(),
            messages: self.messages.map(MessageRecorder::into_messages),
            faults: with_effects(driven.faults, &self.links, "messages", &self.harm),
            traffic: self.links.totals().into(),
            nodes: self.machines.into_iter().map(Machine::record).collect(),
            trace_hash: Some(TraceHash(self.hash.finish())),
            trouble: self.trouble,
            ..driven
        };
        let steps = self.steps.map_or_default(|steps| steps.into_steps());
        Recorded { execution, facts: Facts { steps, ..self.facts } }
    }

    pub(super) fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[usize::from(node.0) - 1]
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Boot { node } => self.start(node),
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
            Event::Reply { ticket, reply } => self.attempted(ticket, Attempt::Answered(reply)),
            Event::Broken { ticket, sent } => {
                self.attempted(ticket, Attempt::Broken { sent, why: None });
            }
            Event::Elapsed { ticket } => self.attempted(ticket, Attempt::Elapsed),
            Event::Probe => self.begin_probe(),
            Event::Alarm(alarm) => self.drive(driver::Event::Alarm(alarm)),
        }
    }

    #[cold]
    fn start(&mut self, node: NodeId) {
        if !std::mem::take(&mut self.machine(node).is_starting) {
            return;
        }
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
            cold_path();
            self.machine(to).held.push(Event::Deliver { to, from, message });
            return;
        }
        (self.now, to, from, &message).hash(&mut self.hash);
        if let Some(messages) = &mut self.messages {
            cold_path();
            let heard = self.machines[usize::from(to.0) - 1].is_up();
            let position = messages.arrived(self.now, (from, to), &message, heard);
            if let (Some(steps), true) = (&mut self.steps, heard) {
                steps.begin(self.now, to, position.map(Trigger::Message));
            }
        }
        self.step(to, Call::Receive(from, &message));
    }

    #[inline(always)]
    fn send(&mut self, from: NodeId, to: NodeId, message: Message) {
        let fate = self.links.judge(Endpoint::of(from), Endpoint::of(to), self.now, message.len());
        if self.is_scripted && !self.machine(from).is_dying() {
            self.traffic.count(&message);
        }
        if let Some(messages) = &mut self.messages {
            cold_path();
            messages.sent(self.now, (from, to), &message, fate, self.target);
        }
        if let Fate::Deliver { at, copy } = fate {
            assert!(at >= self.now, "a message arrives after it was sent");
            if let Some(again) = copy {
                cold_path();
                let message = message.clone();
                self.queue.push(again, Event::Deliver { to, from, message });
            }
            self.queue.push(at, Event::Deliver { to, from, message });
        }
    }

    #[inline(always)]
    fn observe(&mut self, node: NodeId, observation: &mut Observation) {
        if !self.driver.as_ref().is_some_and(|driver| driver.ignores(observation)) {
            self.heed(node, observation);
        } else {
            (self.now, node, std::mem::discriminant(observation)).hash(&mut self.hash);
        }
        let (time, clock) = (self.now, self.machines[usize::from(node.0) - 1].clock.at(self.now));
        let empty = Traced { time, node, clock, observation: Observation::Compacted { index: 0 } };
        std::mem::swap(&mut self.trace.push_mut(empty).observation, observation);
    }

    #[inline(never)]
    fn heed(&mut self, node: NodeId, observation: &Observation) {
        if let Some(statement) = observation.stance() {
            self.machines[usize::from(node.0) - 1].implied.stated(statement, &mut self.trace);
        } else if !observation.is_passive() {
            let time = self.machine(node).is_dying().then_some(Nanos::ZERO);
            self.drive(driver::Event::Observed { node, time, observation, is_current: true });
            (self.now, node, std::mem::discriminant(observation)).hash(&mut self.hash);
        }
    }

    #[inline(always)]
    fn note_implications(&mut self, node: NodeId, to: NodeId, message: &[u8]) {
        let time = self.now;
        self.target.implies((node, to), message, &mut |promise| {
            let Machine { implied, clock, .. } = &mut self.machines[usize::from(node.0) - 1];
            let stamp = || Stamp { node, time, clock: clock.at(time) };
            match promise {
                Promise::AtLeast(name, value) => {
                    implied.at_least((name, value), stamp, &mut self.trace);
                }
                Promise::Always(..) => {
                    cold_path();
                    self.trace.push(stamp().note(promise));
                }
            }
        });
    }

    pub(super) fn end_implications(&mut self, node: NodeId) {
        self.machines[usize::from(node.0) - 1].implied.end(&mut self.trace);
    }

    #[cold]
    pub(super) fn record(&mut self, node: NodeId, payload: Payload) {
        self.facts.push(&self.trace, self.now, node, payload);
    }

    /// Adds to the trace what has no part in the course of the run.
    pub(super) fn note(&mut self, node: NodeId, observation: Observation) {
        let time = self.now;
        let clock = self.machine(node).clock.at(time);
        if let (Some(steps), false) = (&mut self.steps, observation.is_passive()) {
            steps.noted();
        }
        self.trace.push(Traced { time, node, clock, observation });
    }

    /// [`Machine::step`], with a record of its trigger and of the files that a start reads.
    #[cold]
    fn recorded_step(&mut self, node: NodeId, call: Call<'_>, actions: &mut Vec<Action>) -> bool {
        self.record_call(node, &call);
        let is_start = matches!(call, Call::Start);
        let machine = &mut self.machines[usize::from(node.0) - 1];
        if is_start {
            machine.disk.record_reads();
        }
        let dies = machine.step(self.now, call, actions);
        if let (Some(steps), true) = (&mut self.steps, is_start) {
            let read = machine.disk.take_reads();
            steps.started(&machine.disk.contents(), read);
        }
        dies
    }

    /// Begins the record of a step. That of a message began at its arrival.
    #[cold]
    fn record_call(&mut self, node: NodeId, call: &Call<'_>) {
        let Some(steps) = &mut self.steps else { return };
        let trigger = match call {
            Call::Start => Trigger::Start,
            Call::Timeout(timer) => Trigger::Timer(timer_name(*timer, self.target)),
            Call::Request(ticket, request) => {
                steps.requested(*ticket, request.id());
                Trigger::Request(request.id())
            }
            Call::Receive(..) => return,
        };
        steps.begin(self.now, node, Some(trigger));
    }

    /// A node that has panicked may be in any state.
    #[cold]
    fn record_variables(&mut self, node: NodeId) {
        let machine = &self.machines[usize::from(node.0) - 1];
        if let (Some(steps), None) = (&mut self.steps, &machine.crashed)
            && let Some(variables) = machine.variables(self.now, self.target)
        {
            steps.set_variables(variables);
        }
    }

    pub(super) fn record_death(&mut self, node: NodeId) {
        let machine = &self.machines[usize::from(node.0) - 1];
        if let (Some(steps), Some(messages)) = (&mut self.steps, &mut self.messages)
            && machine.is_up()
        {
            steps.died(self.now, node, machine.disk.contents());
            messages.died(self.now, node);
        }
    }
}

impl Run<'_> {
    /// Lets a node take a step and carries out its actions.
    pub(super) fn step(&mut self, node: NodeId, call: Call<'_>) {
        let mut actions = self.actions.take().unwrap_or_default();
        let now = self.now;
        assert!(actions.is_empty(), "all actions of the last step were carried out or put off");
        let dies = match self.steps {
            Some(_) => self.recorded_step(node, call, &mut actions),
            None => self.machine(node).step(now, call, &mut actions),
        };
        match self.machine(node).troubles.step() {
            Some((fault, time)) if !actions.is_empty() => {
                cold_path();
                self.harm(fault).steps += 1;
                let actions = std::mem::take(&mut actions);
                self.postpone(node, time, Rest { syncs: false, actions, dies });
            }
            _ => self.carry_out_all(node, &mut actions, dies),
        }
        self.actions = Some(actions);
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
            if let Some(steps) = &mut self.steps {
                steps.begin(self.now, node, Some(Trigger::Continued));
                if syncs {
                    steps.carry_out(&Action::Sync);
                }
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
        // Only a script injects a fault during a step.
        let may_fail = self.is_scripted || self.machine(node).troubles.disk().is_some();
        for place in 0..actions.len() {
            if may_fail && self.is_stopped_by_disk(node, actions, place, dies) {
                return actions.clear();
            }
            if let Action::Send { to, .. } = actions[place]
                && (to.0 == 0 || usize::from(to.0) > self.machines.len())
            {
                self.crash_at_send(node, to);
                return actions.clear();
            }
            if let Some(steps) = &mut self.steps {
                cold_path();
                steps.carry_out(&actions[place]);
            }
            self.carry_out(node, &mut actions[place]);
        }
        if self.steps.is_some() {
            self.record_variables(node);
        }
        // They own nothing any more, and finding that out for each would take longer than most of them did.
        std::mem::forget(actions.drain(..));
        if dies {
            cold_path();
            self.die(node);
        }
    }

    /// A message to a node that does not exist crashes its sender, as it does on real processes.
    #[cold]
    fn crash_at_send(&mut self, node: NodeId, to: NodeId) {
        let last_words = format!("{node} sent a message to {to}, which is not among its peers");
        let crash = Crash { time: self.now, status: "panicked".to_owned(), last_words };
        self.machine(node).crashed = Some(crash);
        self.die(node);
    }

    /// Whether the disk refuses the action at this place, or delays it with the rest.
    #[cold]
    fn is_stopped_by_disk(
        &mut self,
        node: NodeId,
        actions: &mut Vec<Action>,
        place: usize,
        dies: bool,
    ) -> bool {
        if let Some(fault) = self.machine(node).refuses(&actions[place]) {
            self.harm(fault).ended += 1;
            self.die(node);
            self.machine(node).refused = true;
            return true;
        }
        let is_sync = matches!(actions[place], Action::Sync);
        let Some((fault, time)) = self.machine(node).sync_time().filter(|_| is_sync) else {
            return false;
        };
        self.harm(fault).syncs += 1;
        self.postpone(
            node,
            time,
            Rest { syncs: true, actions: actions.split_off(place + 1), dies },
        );
        true
    }

    /// Takes all that the action owns. Moving the whole of it would copy 64 bytes, several times.
    #[inline(always)]
    fn carry_out(&mut self, node: NodeId, action: &mut Action) {
        match action {
            Action::Send { to, message } => {
                self.note_implications(node, *to, message);
                self.send(node, *to, std::mem::take(message));
            }
            Action::Observe(observation) => self.observe(node, observation),
            Action::Sync => self.machine(node).sync(),
            _ => self.carry_out_other(node, std::mem::replace(action, Action::Sync)),
        }
    }

    #[inline(never)]
    fn carry_out_other(&mut self, node: NodeId, action: Action) {
        match action {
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
            Action::Send { .. } | Action::Observe(_) | Action::Sync => {
                unreachable!("the caller carries out the frequent actions")
            }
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

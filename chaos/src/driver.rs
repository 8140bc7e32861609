//! Runs a plan on a booted cluster: the phases of a run and its clients, for every backend.
//!
//! Clients work while faults are injected. Then all faults are healed, and the reader reads every key. In the drill
//! nodes die one after the other, and the reader repeats its work after each death. At last the client API may drain
//! the cluster.
//!
//! The driver is pure. A backend passes it [`Event`]s, executes its [`Command`]s in order, and only carries time
//! and bytes. It may give the driver only the head of a plan, and [the rest](Driver::extend) in time.

use crate::client::{Attempt, Completion, Gate, Recorder, Session, Sessions, Todo};
use crate::faults::{Limits, Order, View};
use crate::nemesis::{LogStep, Nemesis, Script, Wish};
use crate::network::Sent;
use crate::plan::template::TestCommand;
use crate::plan::{OPEN_ENDED, Part, Plan, PlannedFault, PlannedOperation, Timeouts};
use chaos_checker::EventType;
use chaos_node::behaviour::{Api, Outcome, Route, Step, Turn, Workflow, is_idempotent};
use chaos_node::{Nanos, NodeId, Observation, Profile, Reply, Request, Role, Value};
use chaos_property::{Execution, Phases};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::VecDeque;

/// The most events for which room is reserved at the start.
const MOST_ROOM: usize = 1 << 16;
/// The room for the final reads.
const FINAL_EVENTS: usize = 128;

/// What happened in the backend.
#[derive(Debug)]
pub enum Event<'a> {
    /// The time of a [`Command::Wake`] has come.
    Alarm(Alarm),
    /// The one result of a [`Command::Send`] or [`Command::Sleep`].
    Attempt { client: usize, attempt: Attempt },
    /// A node reported something. `is_current` is false if it was killed since.
    Observed { node: NodeId, observation: &'a Observation, is_current: bool },
    /// A node no longer runs. This causes no command.
    Down { node: NodeId, crashed: bool },
    /// An [`Order::Terminate`] or an [`Order::Run`] is over.
    Executed { fault: usize, node: NodeId },
    /// Lets a script continue. It follows every other event, with the messages that nodes have sent, if the backend knows them.
    Poll(Option<Sent>),
}

/// What the driver waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// This client's next step. A backend may delay it until the client can send.
    Client(usize),
    Nemesis,
    Script,
    Heal,
}

/// What the backend must do.
#[derive(Debug)]
pub enum Command {
    Wake {
        at: Nanos,
        alarm: Alarm,
    },
    Send {
        client: usize,
        node: NodeId,
        request: Request,
        until: Nanos,
    },
    /// Report [`Attempt::Elapsed`] at this time.
    Sleep {
        client: usize,
        until: Nanos,
    },
    /// Close the client's connections.
    Disconnect {
        client: usize,
    },
    Inject(Order),
    /// An operation is over. The note is for the trace of its node.
    Completed {
        session: u64,
        kind: EventType,
        note: Option<(NodeId, Observation)>,
    },
}

/// What the driver must know of a booted cluster.
pub struct Booted<'a> {
    pub sessions: Sessions,
    pub limits: Limits,
    pub profile: Profile,
    /// Whether clients can do an operation of the profile.
    pub can: &'a dyn Fn(&str) -> bool,
    /// Whether nodes recognize a request that is sent again. Otherwise a write is not retried once it may have
    /// happened.
    pub deduplicates: bool,
    /// Whether a read may take longer as the data grows. Then the reader's timeouts grow, too.
    pub has_slow_reads: bool,
}

/// What a run still does of the part of its plan that has not begun. Scripts and the final reads always stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keep {
    All,
    /// No faults.
    Operations,
    Nothing,
}

/// The state of a run.
pub struct Driver<'a> {
    /// Perhaps only its head.
    plan: &'a Plan,
    /// That of the plan, once it is known.
    duration: Nanos,
    skips_operations: bool,
    now: Nanos,
    phase: Phase,
    phases: Phases,
    /// The leader of the newest term.
    leader: Option<(u64, NodeId)>,
    nemesis: Nemesis,
    script: Option<Script>,
    sessions: Sessions,
    profile: Profile,
    deduplicates: bool,
    has_slow_reads: bool,
    workflow: Option<Box<dyn Workflow>>,
    /// By [number](crate::client::Clients).
    clients: Vec<Client<'a>>,
    gate: Gate,
    recorder: Recorder,
    commands: VecDeque<Command>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The backend reports what nodes observed while they booted.
    Booted,
    Faults,
    /// Their time is over, but a node still shuts down or a command still runs.
    Healing,
    /// The reader must finish by the deadline, after so many deaths of the drill.
    Recovery {
        deadline: Nanos,
        deaths: usize,
    },
    /// The reader is done, and slow clients may finish. Before a drain they must.
    Stragglers {
        deadline: Option<Nanos>,
    },
    Drain,
    Over,
}

struct Client<'a> {
    session: Session,
    operations: Cow<'a, [PlannedOperation]>,
    /// The index of the operation that is under way or comes next.
    next: usize,
    state: ClientState,
    /// The workflow's operation, which is sent instead of the planned one.
    follow_up: Option<PlannedOperation>,
    /// Whether the first step for the planned operation succeeded.
    succeeded: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientState {
    Idle,
    /// It sends its follow-up operation at the next alarm.
    Ready,
    /// Its workflow resumes at the next alarm.
    Waiting,
    Sending,
}

impl<'a> Client<'a> {
    fn new(session: Session, operations: Cow<'a, [PlannedOperation]>) -> Client<'a> {
        Client {
            session,
            operations,
            next: 0,
            state: ClientState::Idle,
            follow_up: None,
            succeeded: None,
        }
    }

    fn planned(&self) -> Option<&PlannedOperation> {
        self.operations.get(self.next)
    }

    fn is_done(&self) -> bool {
        self.state == ClientState::Idle && self.planned().is_none()
    }
}

impl<'a> Driver<'a> {
    /// It takes the observations of the boot, and then [starts](Driver::start).
    pub fn new(plan: &'a Plan, cluster: &Booted<'_>) -> Driver<'a> {
        let planned = plan.clients.iter().map(|client| Cow::Borrowed(&client.operations[..]));
        // The probe has done its work.
        let all = planned.chain([Cow::Owned(Vec::new()), Cow::Owned(plan.last_reads())]);
        let client = |(operations, number)| Client::new(cluster.sessions.open(number), operations);
        let operations: usize = plan.clients.iter().map(|client| client.operations.len()).sum();
        Driver {
            plan,
            duration: plan.duration,
            skips_operations: false,
            now: Nanos::ZERO,
            phase: Phase::Booted,
            phases: Phases::default(),
            leader: None,
            nemesis: Nemesis::new(plan, cluster.limits),
            script: Script::new(plan),
            sessions: cluster.sessions,
            profile: cluster.profile,
            deduplicates: cluster.deduplicates,
            has_slow_reads: cluster.has_slow_reads,
            workflow: Api::of(&cluster.profile).workflow(cluster.can),
            clients: all.zip(0..).map(client).collect(),
            gate: Gate::default(),
            recorder: Recorder::with_room((2 * operations + FINAL_EVENTS).min(MOST_ROOM)),
            commands: VecDeque::new(),
        }
    }

    /// Clients and faults begin. The times of the plan count from now.
    pub fn start(&mut self, now: Nanos) {
        assert_eq!(self.phase, Phase::Booted, "a plan starts once");
        (self.now, self.phase, self.phases.ready) = (now, Phase::Faults, Some(now));
        (0..self.plan.clients.len()).for_each(|client| self.schedule(client));
        self.schedule_nemesis();
        match &mut self.script {
            Some(script) => script.begin(now),
            None if self.duration == OPEN_ENDED => {}
            None => self.wake(now + self.duration, Alarm::Heal),
        }
    }

    /// Adds the next part to the head of a plan that has started.
    pub fn extend(&mut self, now: Nanos, part: Part) {
        self.now = now;
        let before = self.nemesis.next();
        self.nemesis.extend(&part);
        for (index, operation) in part.operations {
            let client = &mut self.clients[index];
            let was_done = client.is_done();
            client.operations.to_mut().push(operation);
            if was_done {
                self.schedule(index);
            }
        }
        if let Some(ending) = part.ending {
            self.duration = ending.duration;
            self.wake(self.ready() + self.duration, Alarm::Heal);
            let done = (0..self.plan.clients.len()).filter(|it| self.clients[*it].is_done());
            self.commands.extend(done.map(|client| Command::Disconnect { client }));
        }
        if self.nemesis.next() != before {
            self.schedule_nemesis();
        }
    }

    /// Drops the rest for good, including that of later parts.
    pub fn keep(&mut self, keep: Keep) {
        self.skips_operations |= keep == Keep::Nothing;
        if keep != Keep::All {
            self.nemesis.cancel();
        }
    }

    /// The faults that it knows so far, by the index of their orders and records.
    pub fn faults(&self) -> &[PlannedFault] {
        self.nemesis.faults()
    }

    #[inline]
    pub fn on(&mut self, now: Nanos, event: Event<'_>) {
        self.now = now;
        match event {
            Event::Alarm(Alarm::Client(client)) => self.due(client),
            Event::Alarm(Alarm::Nemesis) => {
                let orders = self.nemesis.act(self.plan_time(), &self.view());
                self.inject(orders);
                self.schedule_nemesis();
            }
            Event::Alarm(Alarm::Script) => {}
            Event::Alarm(Alarm::Heal) => self.heal(),
            Event::Attempt { client, attempt } => {
                let is_response = matches!(attempt, Attempt::Answered(Reply::Fail(_)));
                let todo = self.clients[client].session.attempted(now, attempt);
                self.follow(client, todo, is_response);
            }
            Event::Observed { node, observation, is_current } => {
                self.observed(node, observation, is_current);
            }
            Event::Down { node, crashed } => {
                self.depose(node);
                self.script.iter_mut().filter(|_| crashed).for_each(|script| script.stopped(node));
            }
            Event::Executed { fault, node } => {
                let orders = self.nemesis.executed(fault, node, self.plan_time());
                self.inject(orders);
                self.end_healing();
            }
            Event::Poll(sent) if self.script.is_some() => self.play(sent),
            Event::Poll(_) => {}
        }
    }

    /// Whether [`Event::Observed`] with this observation is known to change nothing.
    #[inline]
    pub(crate) fn ignores(&self, observation: &Observation) -> bool {
        LogStep::of(observation).is_some_and(|step| self.nemesis.ignores(step))
            && self.script.is_none()
    }

    /// The oldest command that was not executed yet.
    #[inline]
    pub fn command(&mut self) -> Option<Command> {
        self.commands.pop_front()
    }

    /// No alarm announces a deadline, so a backend must ask now and then.
    #[inline]
    pub fn is_over(&self, now: Nanos) -> bool {
        match self.phase {
            Phase::Recovery { deadline, .. } | Phase::Stragglers { deadline: Some(deadline) } => {
                now > deadline
            }
            phase => phase == Phase::Over,
        }
    }

    /// When the faults ended, if they have.
    pub fn healed(&self) -> Option<Nanos> {
        self.phases.healed
    }

    /// The history, the faults, the script's result and the phases. The backend adds the rest.
    pub fn finish(self, now: Nanos) -> Execution {
        let ready = self.ready();
        let faults = match &self.script {
            Some(script) => script.records().to_vec(),
            None => self.nemesis.records().into_iter().map(|record| record.since(ready)).collect(),
        };
        Execution {
            history: self.recorder.into_history(),
            faults,
            script: self.script.and_then(|script| script.end().cloned()),
            phases: Phases { end: now, ..self.phases },
            ..Execution::default()
        }
    }

    fn ready(&self) -> Nanos {
        self.phases.ready.unwrap_or_default()
    }

    fn plan_time(&self) -> Nanos {
        self.now.saturating_sub(self.ready())
    }

    fn reader(&self) -> usize {
        self.plan.clients.len() + 1
    }

    fn wake(&mut self, at: Nanos, alarm: Alarm) {
        self.commands.push_back(Command::Wake { at, alarm });
    }
}

/// Faults and phases.
impl Driver<'_> {
    fn observed(&mut self, node: NodeId, observation: &Observation, is_current: bool) {
        if is_current {
            match *observation {
                Observation::Role { role: Role::Leader, term } => {
                    let newer = self.leader.filter(|(newest, _)| *newest > term);
                    self.leader = newer.or(Some((term, node)));
                }
                Observation::Role { .. } => self.depose(node),
                _ => {}
            }
            if self.nemesis.saw(node, observation, self.plan_time()) {
                self.schedule_nemesis();
            }
        }
        self.script.iter_mut().for_each(|script| script.observed(node, observation));
    }

    fn depose(&mut self, node: NodeId) {
        self.leader = self.leader.filter(|(_, leader)| *leader != node);
    }

    fn view(&self) -> View {
        View { leader: self.leader.map(|(_, node)| node) }
    }

    fn inject(&mut self, orders: Vec<Order>) {
        self.commands.extend(orders.into_iter().map(Command::Inject));
    }

    fn schedule_nemesis(&mut self) {
        if let Some(next) = self.nemesis.next().filter(|next| *next < self.duration) {
            self.wake(self.ready() + next, Alarm::Nemesis);
        }
    }

    /// Lets the script continue as far as it can. The faults end with the script.
    fn play(&mut self, sent: Option<Sent>) {
        let Some(script) = self.script.as_mut().filter(|_| self.phase == Phase::Faults) else {
            return;
        };
        let before = script.next();
        let wishes = script.act(self.now, sent);
        let (next, is_over) = (script.next(), script.end().is_some());
        for wish in wishes {
            match wish {
                Wish::Order(order) => self.commands.push_back(Command::Inject(order)),
                Wish::Submit { operation, .. } => {
                    let client = self.clients.len();
                    self.clients.push(Client::new(
                        self.sessions.open(client as u64),
                        vec![operation].into(),
                    ));
                    self.wake(self.now, Alarm::Client(client));
                }
            }
        }
        if is_over {
            self.heal();
        } else if next != before {
            self.wake(next, Alarm::Script);
        }
    }

    fn heal(&mut self) {
        assert_eq!(self.phase, Phase::Faults, "faults end once");
        let time = self.plan_time();
        let orders = match &mut self.script {
            Some(script) => script.heal(self.now),
            None => self.nemesis.heal(time),
        };
        self.inject(orders);
        self.phase = Phase::Healing;
        self.end_healing();
    }

    fn end_healing(&mut self) {
        if self.phase == Phase::Healing && !self.nemesis.is_waiting() {
            self.phases.healed = Some(self.now);
            self.recover(0, self.now + self.plan.settle);
        }
    }

    fn recover(&mut self, deaths: usize, reads: Nanos) {
        self.phase =
            Phase::Recovery { deadline: self.now + self.plan.settle + self.plan.recovery, deaths };
        self.wake(reads, Alarm::Client(self.reader()));
    }

    /// The reader is done, so the cluster serves. The next node of the drill dies.
    fn recovered(&mut self, deadline: Nanos, deaths: usize) {
        self.phases.recovered.get_or_insert(self.now);
        let orders = self.nemesis.drill(self.plan_time(), &self.view());
        if orders.is_empty() {
            self.phases.drilled = (deaths > 0).then_some(self.now);
            let drains = self.workflow.as_ref().is_some_and(|workflow| workflow.drains());
            let deadline = match &self.plan.template {
                Some(template) => template.interrupts_drivers().then_some(self.now),
                None => (!drains).then_some(deadline),
            };
            self.phase = Phase::Stragglers { deadline };
            return;
        }
        self.inject(orders);
        let reader = self.reader();
        let reader = &mut self.clients[reader];
        (reader.operations, reader.next) = (self.plan.after_death(deaths + 1).into(), 0);
        self.recover(deaths + 1, self.now);
    }
}

/// Clients.
impl<'a> Driver<'a> {
    /// The test command that a client's operation names.
    fn test_command(&self, index: usize) -> Option<&'a TestCommand> {
        self.plan.template.as_ref()?.named(&self.clients[index].planned()?.op.f)
    }

    fn schedule(&mut self, client: usize) {
        if let Some(planned) = self.clients[client].planned() {
            self.wake(self.now.max(self.ready() + planned.at), Alarm::Client(client));
        }
    }

    fn due(&mut self, index: usize) {
        if self.test_command(index).is_some_and(|command| !self.gate.enter(index, command.kind)) {
            return;
        }
        let client = &self.clients[index];
        match (client.state, client.planned()) {
            (ClientState::Idle, None) => self.finished(index),
            (ClientState::Idle, _) if self.skips_operations && index < self.plan.clients.len() => {
                self.finished(index);
            }
            (ClientState::Idle, Some(planned)) if self.workflow.is_some() => {
                let op = planned.op.clone();
                self.consult(index, |workflow, turn| workflow.begin(turn, &op));
            }
            (ClientState::Idle | ClientState::Ready, _) => self.send(index),
            (ClientState::Waiting, _) => {
                self.consult(index, |workflow, turn| workflow.resume(turn, Outcome::Waited));
            }
            (ClientState::Sending, _) => unreachable!("a client does one operation at a time"),
        }
    }

    /// Asks the workflow for a client's next step. Without one the client is done with its operation.
    fn consult(
        &mut self,
        index: usize,
        ask: impl FnOnce(&mut dyn Workflow, &mut Turn<'_>) -> Step,
    ) {
        let Some(workflow) = &mut self.workflow else { return self.finished(index) };
        let mut turn = Turn {
            client: index,
            now: self.now,
            is_healed: !matches!(self.phase, Phase::Faults | Phase::Healing),
            keys: &self.plan.final_reads,
            nodes: self.sessions.nodes,
            recovery: self.plan.recovery,
            disconnects: false,
        };
        let step = ask(workflow.as_mut(), &mut turn);
        self.commands.extend(turn.disconnects.then_some(Command::Disconnect { client: index }));
        let client = &mut self.clients[index];
        match step {
            Step::Send(op, route) => {
                let planned =
                    client.planned().cloned().unwrap_or_else(|| self.plan.read_of(&Value::Nil));
                let (first, stays) = match route {
                    Route::AsPlanned => (planned.first, planned.stays),
                    Route::Prefer(node) => (Some(node), false),
                    Route::Only(node) => (Some(node), true),
                };
                let once = planned.once || self.profile.operation(&op.f).is_some_and(|it| it.once);
                client.follow_up = Some(PlannedOperation { op, first, stays, once, ..planned });
                client.state = ClientState::Ready;
                self.wake(self.now, Alarm::Client(index));
            }
            Step::Wait(time) => {
                client.state = ClientState::Waiting;
                self.wake(self.now + time, Alarm::Client(index));
            }
            Step::Done => self.finished(index),
        }
    }

    /// A slow read of much data must not look like an outage. So after a third of its time the reader waits for a third
    /// of the rest, which leaves time to ask other nodes.
    fn reader_timeouts(&self) -> Timeouts {
        let usual = self.sessions.timeouts;
        let Phase::Recovery { deadline, .. } = self.phase else { return usual };
        let left = deadline.saturating_sub(self.now);
        if left > self.plan.recovery * 2 / 3 {
            return usual;
        }
        Timeouts { attempt: usual.attempt.max(left / 3), operation: usual.operation.max(left / 3) }
    }

    fn send(&mut self, index: usize) {
        if self.has_slow_reads && index == self.reader() {
            let timeouts = self.reader_timeouts();
            self.clients[index].session.set_timeouts(timeouts);
        }
        let command = self.test_command(index);
        let Client { session, operations, next, follow_up, state, .. } = &mut self.clients[index];
        let mut planned = Cow::Borrowed(follow_up.as_ref().unwrap_or_else(|| &operations[*next]));
        if !self.deduplicates && !is_idempotent(&self.profile, &planned.op.f) {
            planned.to_mut().once = true;
        }
        if let Some(command) = command {
            let planned = planned.to_mut();
            (planned.first, planned.stays) = (command.node.or(Some(NodeId(1))), true);
        }
        *state = ClientState::Sending;
        self.recorder.invoked(self.now, index as u64, &planned.op);
        let todo = session.begin(self.now, &planned);
        self.follow(index, todo, false);
    }

    fn follow(&mut self, client: usize, todo: Todo, is_response: bool) {
        self.commands.push_back(match todo {
            Todo::Send { node, request, until } => Command::Send { client, node, request, until },
            // A client may learn of a broken connection just after its deadline.
            Todo::Wait { until } => Command::Sleep { client, until: until.max(self.now) },
            Todo::Done(done) => return self.completed(client, &done, is_response),
        });
    }

    fn completed(&mut self, index: usize, done: &Completion, is_response: bool) {
        let client = &mut self.clients[index];
        let follow_up = client.follow_up.take();
        let op = &follow_up.as_ref().unwrap_or_else(|| &client.operations[client.next]).op;
        self.recorder.completed(self.now, index as u64, op, done);
        let note = done.note(index as u64, op).map(|note| (done.node, note));
        self.commands.push_back(Command::Completed {
            session: client.session.id(),
            kind: done.kind,
            note,
        });
        client.succeeded.get_or_insert(done.kind == EventType::Ok);
        let outcome = match done.kind {
            EventType::Ok => Outcome::Ok { value: &done.value, node: done.node },
            EventType::Fail if is_response => Outcome::Failed,
            EventType::Fail => Outcome::NotExecuted,
            EventType::Info | EventType::Invoke => {
                self.sessions.renew(&mut client.session);
                Outcome::Unknown
            }
        };
        self.consult(index, |workflow, turn| workflow.resume(turn, outcome));
    }

    /// A client is done with an operation of the plan and all that followed from it.
    fn finished(&mut self, index: usize) {
        for admitted in self.gate.leave(index) {
            self.wake(self.now, Alarm::Client(admitted));
        }
        let reader = self.reader();
        let is_open = self.phase == Phase::Faults && self.plan_time() < self.duration;
        let client = &mut self.clients[index];
        let succeeded = client.succeeded.take() == Some(true);
        client.state = ClientState::Idle;
        client.next = match index == reader {
            // The reader repeats an operation until it succeeds.
            true => client.next + usize::from(succeeded),
            false if is_open => client.next + 1,
            false => client.operations.len(),
        };
        // A queue keeps a message for its consumer as long as that is connected.
        if index != reader && client.is_done() && self.duration != OPEN_ENDED {
            self.commands.push_back(Command::Disconnect { client: index });
        }
        if let (Some(script), Some(number)) = (&mut self.script, index.checked_sub(reader + 1)) {
            script.completed(number, succeeded);
        }
        self.schedule(index);
        match self.phase {
            Phase::Recovery { deadline, deaths } if self.clients[reader].is_done() => {
                self.recovered(deadline, deaths);
            }
            Phase::Drain => self.phase = Phase::Over,
            _ => {}
        }
        if matches!(self.phase, Phase::Stragglers { .. })
            && self.clients.iter().all(Client::is_done)
        {
            self.phase = Phase::Drain;
            self.consult(reader, |workflow, turn| workflow.drain(turn));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{NodeSpec, no_limits};
    use crate::testing::plan;

    fn started(plan: &Plan, now: Nanos) -> Driver<'_> {
        let booted = Booted {
            sessions: Sessions::of(plan),
            limits: no_limits,
            profile: chaos_node::KEY_VALUE,
            can: &|_| true,
            deduplicates: true,
            has_slow_reads: true,
        };
        let mut driver = Driver::new(plan, &booted);
        driver.start(now);
        driver
    }

    /// Responds to all requests at this time, until the driver injects a fault or waits.
    fn serve(driver: &mut Driver<'_>, now: Nanos) {
        while let Some(command) = driver.command() {
            let attempt = Attempt::Answered(Reply::Ok(Value::Nil));
            match command {
                Command::Wake { alarm, .. } => driver.on(now, Event::Alarm(alarm)),
                Command::Send { client, .. } => driver.on(now, Event::Attempt { client, attempt }),
                Command::Inject(_) => return,
                _ => {}
            }
        }
    }

    #[test]
    fn each_death_gives_the_cluster_its_time_again() {
        let (plan, at) = (Plan { drill: vec![NodeSpec::One], ..plan() }, Nanos::from_secs);
        let mut driver = started(&plan, at(1));
        assert!(!driver.is_over(at(50)), "faults end by an alarm");
        serve(&mut driver, at(50));
        let deadline = at(50) + plan.recovery;
        assert!(!driver.is_over(deadline) && driver.is_over(deadline + Nanos(1)));
        serve(&mut driver, at(51));
        assert!(driver.is_over(at(51)));
        let Phases { ready, recovered, drilled, .. } = driver.finish(at(51)).phases;
        assert_eq!([ready, recovered, drilled], [1, 50, 51].map(|time| Some(at(time))));
    }

    /// When the reader is done after the faults, if each response takes this long.
    fn recovery_with_responses_after(delay: Nanos, has_slow_reads: bool) -> Option<Nanos> {
        let plan = Plan { recovery: Nanos::from_secs(30), clients: Vec::new(), ..plan() };
        let mut driver = Driver { has_slow_reads, ..started(&plan, Nanos::ZERO) };
        let mut now = Nanos::ZERO;
        while !driver.is_over(now) {
            let event;
            (now, event) = match driver.command().unwrap() {
                Command::Wake { at, alarm } => (now.max(at), Event::Alarm(alarm)),
                Command::Send { client, until, .. } if now + delay <= until => {
                    let attempt = Attempt::Answered(Reply::Ok(Value::Nil));
                    (now + delay, Event::Attempt { client, attempt })
                }
                Command::Send { client, until, .. } | Command::Sleep { client, until } => {
                    (until, Event::Attempt { client, attempt: Attempt::Elapsed })
                }
                _ => continue,
            };
            driver.on(now, event);
        }
        Some(driver.finish(now).phases.recovered?.saturating_sub(plan.duration))
    }

    #[test]
    fn the_reader_waits_for_reads_that_take_longer_than_the_timeouts() {
        let at = Nanos::from_secs;
        assert_eq!(recovery_with_responses_after(at(2), false), None);
        assert!(recovery_with_responses_after(at(2), true).is_some_and(|took| took < at(20)));
        assert_eq!(recovery_with_responses_after(at(8), true), None);
    }

    #[test]
    fn a_client_disconnects_after_its_last_operation() {
        let mut plan = plan();
        plan.clients[1].operations = vec![plan.read_of(&Value::Nil); 2];
        let mut driver = started(&plan, Nanos::ZERO);
        for is_last in [false, true] {
            let attempt = Attempt::Answered(Reply::Ok(Value::Nil));
            driver.on(Nanos(1), Event::Alarm(Alarm::Client(1)));
            driver.on(Nanos(2), Event::Attempt { client: 1, attempt });
            let mut commands = std::iter::from_fn(|| driver.command());
            assert_eq!(commands.any(|it| matches!(it, Command::Disconnect { client: 1 })), is_last);
        }
    }

    /// The faults and requests of a run against a cluster that responds at once. With `parts` the driver gets the plan
    /// in parts, and after 1 s keeps only so much.
    fn course(plan: &Plan, parts: Option<Keep>) -> Vec<(Nanos, String)> {
        const STEP: Nanos = Nanos::from_millis(100);
        let (head, mut rest) = plan.split();
        let mut driver = started(if parts.is_some() { &head } else { plan }, Nanos::ZERO);
        let (mut now, mut checkpoint) = (Nanos::ZERO, Nanos::ZERO);
        let (mut alarms, mut course) = (Vec::new(), Vec::new());
        while !driver.is_over(now) {
            match driver.command() {
                Some(Command::Wake { at, alarm }) => alarms.push((at, alarm)),
                Some(Command::Send { client, request, .. }) => {
                    course.push((now, format!("send {client} {request:?}")));
                    let attempt = Attempt::Answered(Reply::Ok(Value::Nil));
                    driver.on(now, Event::Attempt { client, attempt });
                }
                Some(Command::Inject(order)) => course.push((now, format!("inject {order:?}"))),
                Some(_) => {}
                None => match (parts, (0..alarms.len()).min_by_key(|it| alarms[*it].0)) {
                    (Some(keep), first) if first.is_none_or(|it| alarms[it].0 >= checkpoint) => {
                        (now, checkpoint) = (checkpoint, checkpoint + STEP);
                        driver.extend(now, rest.before(checkpoint));
                        driver.keep(if now >= Nanos::from_secs(1) { keep } else { Keep::All });
                    }
                    (_, first) => {
                        let (at, alarm) = alarms.remove(first.unwrap());
                        now = at;
                        driver.on(now, Event::Alarm(alarm));
                    }
                },
            }
        }
        course.sort();
        course
    }

    fn sampled(seed: u64) -> Plan {
        use crate::workload::{draw, load};
        let workload = load("w", "target: raft\nduration: 3s", &crate::targets::Targets::own());
        draw::plan(&workload.unwrap(), seed)
    }

    #[test]
    fn a_plan_in_parts_runs_like_the_whole() {
        for plan in (0..30).map(sampled) {
            assert_eq!(course(&plan, Some(Keep::All)), course(&plan, None), "seed {}", plan.seed);
        }
    }

    #[test]
    fn a_run_that_keeps_less_is_that_of_the_plan_without_it() {
        for plan in (0..30).map(sampled) {
            let mut less = Plan { drill: Vec::new(), tour: Vec::new(), ..plan.clone() };
            less.faults.retain(|fault| fault.at < Nanos::from_secs(1));
            assert_eq!(course(&plan, Some(Keep::Operations)), course(&less, None));
            for client in &mut less.clients {
                client.operations.retain(|operation| operation.at < Nanos::from_secs(1));
            }
            assert_eq!(course(&plan, Some(Keep::Nothing)), course(&less, None));
        }
    }

    #[test]
    fn a_plan_without_final_reads_recovers_at_once() {
        let plan = Plan { final_reads: Vec::new(), ..plan() };
        let mut driver = started(&plan, Nanos::ZERO);
        serve(&mut driver, plan.duration);
        assert!(driver.is_over(plan.duration));
    }

    #[test]
    fn a_late_report_of_an_old_leader_does_not_count() {
        let plan = plan();
        let mut driver = started(&plan, Nanos::ZERO);
        let mut report = |node, role, term| {
            driver.observed(NodeId(node), &Observation::Role { role, term }, true);
            driver.view().leader
        };
        assert_eq!(report(1, Role::Leader, 2), Some(NodeId(1)));
        assert_eq!(report(3, Role::Leader, 1), Some(NodeId(1)));
        assert_eq!(report(3, Role::Follower, 2), Some(NodeId(1)));
        assert_eq!(report(1, Role::Follower, 3), None);
    }
}

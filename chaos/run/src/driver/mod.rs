//! Runs a plan on a booted cluster: the phases of a run and its clients, for every backend.
//!
//! The *reader* is a client that chaos adds. It records a baseline: which operations succeed before any fault. Then clients work
//! while faults are injected. Then all faults are healed, and the reader reads every key and repeats the baseline. In the *drill*
//! nodes are killed one after the other, and the reader repeats its reads after each kill. The client API may then *drain* the
//! cluster, for example by consuming its queues. Last come the [`Task`]s, which need no client.
//!
//! The driver does no I/O. A backend passes it [`Event`]s, executes its [`Command`]s in order, and provides only the clock and
//! the transport. A backend may give the driver only the head of a plan, and add [the rest](Driver::extend) during the run.

mod baseline;
mod bursts;
mod clients;
mod ending;
#[cfg(test)]
mod ending_tests;
mod faults;
mod final_reads;
mod gate;
mod lossy;
#[cfg(test)]
mod recovery_tests;
mod script;
mod status;
mod survey;
#[cfg(test)]
mod survey_tests;
mod understanding;
mod wait;

use crate::nemesis::{LogStep, Nemesis, Script};
use bursts::Bursts;
use chaos_checker::EventType;
use chaos_checker::transactions::Level;
use chaos_client::{Attempt, Recorder, Sessions};
use chaos_node::behaviour::{Api, LockTerms, Workflow};
use chaos_node::commits::CatchUp;
use chaos_node::{Nanos, NodeId, Observation, Profile, Reply, Request};
use chaos_plan::facts::Payload;
use chaos_plan::faults::{Limits, Order, Trouble};
pub use chaos_plan::plan::Keep;
use chaos_plan::plan::{OPEN_ENDED, Part, Plan, PlannedFault, PlannedOperation, Property};
use chaos_property::{Execution, Phases};
use clients::Client;
use ending::Ending;
pub use ending::{Outlook, Reading, Task};
use final_reads::LastResponses;
use gate::Gate;
pub use status::RunStatus;
use std::borrow::Cow;
use std::collections::VecDeque;
use survey::Survey;
use understanding::Understanding;
use wait::Wait;
pub use wait::{DAY, Overdue, Pace, Stall};

/// The maximum number of history events for which memory is reserved at the start.
const MOST_ROOM: usize = 1 << 16;
/// The number of history events that are reserved for the final reads.
const FINAL_EVENTS: usize = 128;

/// An input of the driver: something that happened in the backend.
#[derive(Debug)]
pub enum Event<'a> {
    /// The time of a [`Command::Wake`] has come.
    Alarm(Alarm),
    /// The result of a [`Command::Send`] or [`Command::Sleep`]. Each such command has exactly one.
    Attempt { client: usize, attempt: Attempt },
    /// The HTTP status of the response that the next `Attempt` event reports.
    Status(u16),
    /// The request that the next `Attempt` event reports was served by this node, and not by the one that the client asked.
    ServedBy { client: usize, node: NodeId },
    /// A node reported an observation, such as a new role. `is_current` is false if the node has been killed
    /// since. `time` is when the node made the observation, if that is known and may be earlier than now.
    Observed { node: NodeId, time: Option<Nanos>, observation: &'a Observation, is_current: bool },
    /// A node has exited or was killed. The driver issues no command in response.
    Down { node: NodeId, crashed: bool },
    /// The backend has finished executing an [`Order::Terminate`], an [`Order::Run`] or an [`Order::Idle`].
    Executed { fault: usize, node: NodeId },
    /// A thread is suspended just before the write or send that an [`Order::Arm`] named, until the fault is injected.
    Held { fault: usize },
    /// A program under test has asked for a period without faults.
    Quiet { until: Nanos },
    /// The program that generated all client load has finished, so further faults would test nothing.
    LoadEnded,
    /// The node of a [`Command::FindListener`] listens on a port. The driver issues no command in response.
    Listening(NodeId),
    /// In real time: how long the run has waited for a CPU since the last such event. The driver issues no command in response.
    Stalled(Stall),
    /// A [`Command::FindViolation`] has found a violation of this property.
    Violated(Property),
    /// The result of a [`Command::Perform`].
    Performed(Option<Reading>),
}

/// The purpose of a timer that the driver sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// The next step of this client is due. A backend may delay the alarm until the client can send.
    Client(usize),
    Nemesis,
    Script,
    Heal,
    /// The next burst of concurrent reads is due.
    Burst,
    /// The next attempt of the current [`Task`], a health check at the end of the run, is due.
    Task,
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
    /// Check whether this node listens on a TCP port.
    FindListener(NodeId),
    /// Check whether the run so far has a violation that waiting longer cannot undo.
    FindViolation,
    /// Advance the wall clocks of all nodes by this duration.
    AdvanceDate(Nanos),
    /// Perform a final health check or test command. The driver issues this only after [`Driver::begin_ending`].
    Perform(Task),
    /// Abort the run as inconclusive, for this reason.
    GiveUp(String),
    /// Add this observation to the run's trace.
    Note(NodeId, Observation),
    /// Add this fact to the record of the run, which the checks read. The box keeps the frequent commands small.
    Record(NodeId, Box<Payload>),
    /// A client's operation has completed. `note` is a line for the trace of the node that was asked last.
    Completed {
        client: usize,
        /// The index of the completion event in the history, or None if the operation is not recorded.
        event: Option<u64>,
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
    /// Returns whether clients support the operation with this name.
    pub can: &'a dyn Fn(&str) -> bool,
    /// Whether nodes deduplicate retried requests. If they do not, a write is not retried once it may have been executed.
    pub deduplicates: bool,
    /// Whether a read may take longer as the data grows. Then the timeouts of the final reads grow, too.
    pub has_slow_reads: bool,
}

#[cfg(test)]
impl Booted<'_> {
    /// A server that supports all faults and all operations.
    fn for_test(plan: &Plan, profile: Profile) -> Booted<'static> {
        Booted {
            sessions: plan.sessions(),
            limits: chaos_plan::faults::no_limits,
            profile,
            can: &|_| true,
            deduplicates: false,
            has_slow_reads: true,
        }
    }
}

/// The state machine that drives one run through its phases.
pub struct Driver<'a> {
    /// The plan, or only its first part if the backend delivers the rest during the run.
    plan: &'a Plan,
    /// The length of the fault phase. It is `OPEN_ENDED` until the last part of the plan has arrived.
    duration: Nanos,
    skips_operations: bool,
    /// Whether a key's initial value was a number that clients would [pad](chaos_client::padding), so that `cas` cannot match it.
    has_unpadded_number: bool,
    now: Nanos,
    phase: Phase,
    phases: Phases,
    wait: Wait,
    /// When the [final reads that have a deadline](Plan::timed_reads) completed, if further final reads follow them.
    served: Option<Nanos>,
    /// The time up to which the wait for the final reads has been attributed either to the cluster or to chaos.
    accounted: Nanos,
    /// How much of the wait for the final reads chaos caused, by delaying messages and by its successful reads. This
    /// time extends the deadline.
    excluded: Nanos,
    /// The newest term with a known leader, and that leader.
    leader: Option<(u64, NodeId)>,
    nemesis: Nemesis,
    /// The end of the fault-free periods that programs under test have requested. A request may precede the start of the plan.
    quiet_until: Nanos,
    script: Option<Script>,
    sessions: Sessions,
    profile: Profile,
    deduplicates: bool,
    has_slow_reads: bool,
    workflow: Option<Box<dyn Workflow>>,
    clients: Vec<Client<'a>>,
    /// Tests which operations work at which node. It is dropped once that test has been repeated after the faults.
    survey: Option<Survey<'a>>,
    bursts: Option<Bursts<'a>>,
    /// The HTTP status of the attempt that is being handled.
    status: Option<u16>,
    last_responses: LastResponses,
    ending: Ending,
    understanding: Understanding,
    gate: Gate,
    recorder: Recorder,
    commands: VecDeque<Command>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The plan has not started. The backend reports what nodes observed while they booted.
    Booted,
    /// One client reads the initial value of the key with this index, and retries until the deadline.
    InitialState {
        key: usize,
        deadline: Nanos,
    },
    Baseline,
    Faults,
    /// The fault phase is over, but a node is still shutting down, a command is still running, or a delayed message is in flight.
    Healing,
    /// One client does the final reads. `deaths` counts the nodes deliberately taken down after the first recovery.
    Recovery {
        deaths: usize,
    },
    /// The final reads are repeated because they missed writes. `round` is when the current repetition began.
    Convergence {
        round: Nanos,
    },
    /// The final reads are done. Slow clients must finish before operations are retested at each node, or they could
    /// see the writes of that test, which the history omits.
    Quiescing,
    /// One client repeats the operations that succeeded before the faults.
    Comparison,
    /// The final reads are done. Slow clients may finish until `deadline`, which is None if queues are drained next.
    Stragglers {
        deadline: Option<Nanos>,
    },
    Drain,
    Over,
}

impl<'a> Driver<'a> {
    /// Creates a driver. Until it is [started](Driver::start), it accepts what nodes report while they boot.
    pub fn new(plan: &'a Plan, cluster: &Booted<'_>) -> Driver<'a> {
        let planned = plan.load.clients.iter().map(|client| Cow::Borrowed(&client.operations[..]));
        // Two clients follow the plan's: one only detected the end of the boot, and the other does the final reads.
        let all = planned.chain([Cow::Owned(Vec::new()), Cow::Owned(plan.last_reads())]);
        let client = |(operations, number)| Client::new(cluster.sessions.open(number), operations);
        let operations: usize =
            plan.load.clients.iter().map(|client| client.operations.len()).sum();
        let mut workflow = Api::of(&cluster.profile).workflow(cluster.can);
        if let Some(workflow) = &mut workflow {
            workflow.configure(LockTerms {
                lease: plan.oracle.lease,
                clients: plan.load.clients.len(),
                drains: plan.oracle.checks.contains(&Property::LOCK_LIVENESS),
                tries_renewal: plan.oracle.lease.is_some() && plan.baseline.streak > 0,
                releases_by_id: plan.target.releases_by_id(),
                defers_releases: plan.defers_lock_releases(),
            });
        }
        let workflow = workflow.map(|workflow| lossy::wrap(workflow, plan, &cluster.profile));
        Driver {
            plan,
            duration: plan.schedule.duration,
            skips_operations: false,
            has_unpadded_number: false,
            now: Nanos::ZERO,
            phase: Phase::Booted,
            phases: Phases::default(),
            wait: Wait::new(plan, (cluster.limits)(Trouble::Time).is_none()),
            served: None,
            accounted: Nanos::ZERO,
            excluded: Nanos::ZERO,
            leader: None,
            nemesis: Nemesis::new(plan, cluster.limits),
            quiet_until: Nanos::ZERO,
            script: Script::new(plan),
            sessions: cluster.sessions,
            profile: cluster.profile,
            deduplicates: cluster.deduplicates,
            has_slow_reads: cluster.has_slow_reads,
            workflow: catch_up(plan).or(workflow),
            clients: all.zip(0..).map(client).collect(),
            survey: None,
            bursts: None,
            status: None,
            last_responses: LastResponses::default(),
            ending: Ending::default(),
            understanding: Understanding::default(),
            gate: Gate::default(),
            recorder: Recorder::with_room((2 * operations + FINAL_EVENTS).min(MOST_ROOM))
                .naming_nodes(!plan.target.hides_serving_node()),
            commands: VecDeque::new(),
        }
    }

    /// Starts the clients and the faults. The times in the plan count from now.
    pub fn start(&mut self, now: Nanos) {
        assert_eq!(self.phase, Phase::Booted, "a plan starts once");
        (self.now, self.phase, self.phases.ready) = (now, Phase::Faults, Some(now));
        self.keep_quiet();
        (0..self.plan.load.clients.len()).for_each(|client| self.schedule(client));
        self.schedule_nemesis();
        match &mut self.script {
            Some(script) => script.begin(now),
            None if self.duration == OPEN_ENDED => {}
            None => self.wake(now + self.duration, Alarm::Heal),
        }
    }

    /// Adds further operations and faults to a running plan that the backend delivers in parts.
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
            self.disconnect_idle_clients();
        }
        if self.nemesis.next() != before {
            self.schedule_nemesis();
        }
    }

    /// Permanently skips the remaining operations and faults that `keep` excludes, including those of later parts of the plan.
    pub fn keep(&mut self, keep: Keep) {
        self.skips_operations |= keep == Keep::Nothing;
        if keep != Keep::All {
            self.nemesis.cancel();
        }
    }

    /// The faults received so far. Orders and fault records refer to a fault by its index here.
    pub fn faults(&self) -> &[PlannedFault] {
        self.nemesis.faults()
    }

    #[inline]
    pub fn on(&mut self, now: Nanos, event: Event<'_>) {
        self.now = now;
        if now > self.wait.usual && self.phase != Phase::Over && !self.is_over(now) {
            self.watch_overtime(now);
        }
        match event {
            Event::Alarm(Alarm::Client(client)) => self.due(client),
            Event::Alarm(Alarm::Nemesis) => {
                let orders = self.nemesis.act(self.plan_time(), &self.view());
                self.inject(orders);
                self.schedule_nemesis();
            }
            Event::Alarm(Alarm::Script) => {}
            Event::Alarm(Alarm::Heal) if self.phase != Phase::Faults => self.end_healing(),
            Event::Alarm(Alarm::Heal) => self.heal(),
            Event::LoadEnded => self.end_early(),
            Event::Alarm(Alarm::Burst) => self.continue_bursts(),
            Event::Alarm(Alarm::Task) => self.perform_task(),
            Event::Performed(reading) => self.performed(reading),
            Event::Violated(property) => self.stop_waiting(property),
            Event::Attempt { client, attempt } => {
                self.attempted(client, attempt);
                self.status = None;
            }
            Event::Status(status) => self.status = Some(status),
            Event::ServedBy { client, node } => {
                if let Some(client) = self.clients.get_mut(client) {
                    client.served_by = Some(node);
                }
            }
            Event::Observed { node, time, observation, is_current } => {
                if is_current {
                    self.observed(node, observation);
                }
                if let Some(script) = &mut self.script {
                    script.observed(node, observation, time, is_current);
                }
            }
            Event::Down { node, crashed } => {
                self.depose(node);
                // The crash already violates `no-crash` and nothing restarts the node, so waiting longer for a recovery is pointless.
                if crashed && self.plan.oracle.checks.contains(&Property::NO_CRASH) {
                    self.end_overtime();
                }
                self.script.iter_mut().filter(|_| crashed).for_each(|script| script.stopped(node));
            }
            Event::Executed { fault, node } => {
                let orders = self.nemesis.executed(fault, node, self.plan_time());
                self.inject(orders);
                self.end_healing();
            }
            Event::Held { fault } => {
                if let Some(script) = &mut self.script {
                    script.held(fault);
                }
                let orders = self.nemesis.held(fault, self.plan_time(), &self.view());
                self.inject(orders);
                self.schedule_nemesis();
            }
            Event::Quiet { until } => {
                self.quiet_until = self.quiet_until.max(until);
                self.keep_quiet();
            }
            Event::Listening(node) => {
                if let Some(script) = &mut self.script {
                    script.listens(node);
                }
            }
            Event::Stalled(stall) => self.add_stall(stall),
        }
    }

    fn attempted(&mut self, client: usize, attempt: Attempt) {
        if let Some(bursts) = &mut self.bursts
            && bursts.has(client)
        {
            self.commands.push_back(bursts.attempted(self.now, client, attempt, self.status));
            return self.continue_bursts();
        }
        let attempt = self.understand(client, attempt);
        self.exclude_read_time(client, &attempt);
        let is_response = matches!(attempt, Attempt::Answered(Reply::Fail(_)));
        if self.has_slow_reads {
            self.note_response(client, &attempt);
        }
        let todo = self.clients[client].session.attempted(self.now, attempt);
        self.follow(client, todo, is_response);
    }

    /// Records whether and how a node responded to a request, for the script and for the checks of recovery.
    fn note_response(&mut self, client: usize, attempt: &Attempt) {
        let Some(node) = self.clients[client].asked.take() else { return };
        let has_responded =
            !matches!(attempt, Attempt::Broken { .. } | Attempt::Elapsed | Attempt::Unsent);
        if has_responded && let Some(script) = &mut self.script {
            script.responded(node);
        }
        let Some(op) = self.clients[client].sending().filter(|_| client == self.reader()) else {
            return;
        };
        let sample = has_responded.then(|| self.sample(&op.f, node, attempt));
        if self.is_trial(client)
            && let Some(survey) = &mut self.survey
        {
            survey.has_response |= has_responded;
        }
        if self.plan.target.server().is_some() {
            self.last_responses.add(self.now, node, sample);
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

    /// Whether the clients' work is over. Deadlines set no alarm, so a backend must call this periodically.
    #[inline]
    pub fn is_over(&self, now: Nanos) -> bool {
        match self.phase {
            Phase::Recovery { .. } => now > self.wait.end(),
            Phase::Convergence { .. } => now > self.wait.end() + self.plan.time_to_recover(),
            Phase::Stragglers { deadline: Some(deadline) } => now > deadline,
            phase => phase == Phase::Over,
        }
    }

    /// Whether the faults are over, and the cluster has not served since.
    pub fn has_not_recovered(&self) -> bool {
        self.phases.healed.is_some() && self.phases.recovered.is_none()
    }

    /// Whether this client is doing the final reads.
    pub fn is_final_reader(&self, client: usize) -> bool {
        client == self.reader()
            && matches!(self.phase, Phase::Recovery { deaths: 0 } | Phase::Convergence { .. })
    }

    /// Removes and returns the history since the last export, once it exceeds about `bytes`. [`Driver::finish`] omits exported events.
    pub fn export_history(&mut self, bytes: usize) -> Option<Vec<chaos_checker::Event>> {
        let events = self.recorder.export(bytes)?;
        if self.plan.schedule.wait.awaits_convergence {
            self.recorder.keep_outline(&events, &self.plan.load.read);
        }
        for client in &mut self.clients[..self.plan.load.clients.len()] {
            client.operations.to_mut().drain(..std::mem::take(&mut client.next));
        }
        Some(events)
    }

    /// The history, the faults and the phases until now. None once a part of the history has been exported.
    pub fn so_far(&self) -> Option<Execution> {
        let faults =
            self.nemesis.records().into_iter().map(|record| record.since(self.ready())).collect();
        let (history, phases) =
            (self.recorder.whole()?.to_vec(), Phases { end: self.now, ..self.phases });
        Some(Execution { history, faults, phases, ..Execution::default() })
    }

    /// Ends the run, and returns its history, faults, script result and phases. The backend fills in the other fields.
    pub fn finish(self, now: Nanos) -> Execution {
        let ready = self.ready();
        let faults = self.nemesis.records().into_iter().map(|record| record.since(ready)).collect();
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
        self.plan.load.clients.len() + 1
    }

    fn set_reads(&mut self, operations: Vec<PlannedOperation>) {
        let reader = self.reader();
        (self.clients[reader].operations, self.clients[reader].next) = (operations.into(), 0);
    }

    fn drains(&self) -> bool {
        self.workflow.as_ref().is_some_and(|workflow| workflow.drains())
    }

    fn wake(&mut self, at: Nanos, alarm: Alarm) {
        self.commands.push_back(Command::Wake { at, alarm });
    }
}

/// For transactional workloads of any API: the workflow that waits until reads reflect the committed transactions.
fn catch_up(plan: &Plan) -> Option<Box<dyn Workflow>> {
    if !plan.reads_in_transactions() {
        return None;
    }
    let level: Level =
        plan.oracle.checks.iter().filter_map(|check| check.name().parse().ok()).max()?;
    let is_strict = level == Level::StrictSerializable;
    Some(Box::new(CatchUp::new(&plan.load.read, plan.time_to_recover(), is_strict)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use chaos_node::{Role, Value};
    use chaos_plan::facts::notes::Note;
    use chaos_plan::faults::NodeSpec;
    use chaos_plan::faults::slow_link::SlowLink;
    use chaos_plan::plan::Moment;
    use chaos_plan::testing::plan;

    fn started(plan: &Plan, now: Nanos) -> Driver<'_> {
        let booted = Booted { deduplicates: true, ..Booted::for_test(plan, chaos_node::KEY_VALUE) };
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
        let (plan, at) = (plan().with_drill(vec![NodeSpec::One]), Nanos::from_secs);
        let mut driver = started(&plan, at(1));
        assert!(!driver.is_over(at(50)), "faults end by an alarm");
        serve(&mut driver, at(50));
        let deadline = at(50) + plan.oracle.recovery;
        assert!(!driver.is_over(deadline) && driver.is_over(deadline + Nanos(1)));
        serve(&mut driver, at(51));
        assert!(driver.is_over(at(51)));
        let Phases { ready, recovered, drilled, .. } = driver.finish(at(51)).phases;
        assert_eq!([ready, recovered, drilled], [1, 50, 51].map(|time| Some(at(time))));
    }

    /// When the reader is done after the faults, if each response takes this long.
    fn recovery_with_responses_after(delay: Nanos, has_slow_reads: bool) -> Option<Nanos> {
        let plan = plan()
            .with_clients(Vec::new())
            .edited(|new| new.oracle.recovery = Nanos::from_secs(30));
        recovery_of(&plan, delay, has_slow_reads)
    }

    fn recovery_of(plan: &Plan, delay: Nanos, has_slow_reads: bool) -> Option<Nanos> {
        let mut driver = Driver { has_slow_reads, ..started(plan, Nanos::ZERO) };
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
        Some(driver.finish(now).phases.recovered?.saturating_sub(plan.schedule.duration))
    }

    #[test]
    fn the_reader_waits_for_reads_that_take_longer_than_the_timeouts() {
        let at = Nanos::from_secs;
        assert_eq!(recovery_with_responses_after(at(2), false), None);
        assert!(recovery_with_responses_after(at(2), true).is_some_and(|took| took < at(20)));
        assert_eq!(recovery_with_responses_after(at(8), true), None);
    }

    #[test]
    fn keys_that_chaos_has_added_do_not_count_against_the_deadline() {
        let (final_reads, delay) = ((0..40).map(Value::Int).collect(), Nanos::from_millis(200));
        let mut plan = plan().with_clients(Vec::new()).edited(|new| {
            new.load.final_reads = final_reads;
            new.oracle.recovery = Nanos::from_secs(1);
        });
        assert_eq!(recovery_of(&plan, delay, false), None);
        plan.load.timed_keys = Some(3);
        assert_eq!(recovery_of(&plan, delay, false), Some(delay * 3));
    }

    #[test]
    fn successful_reads_do_not_count_against_the_deadline() {
        let (final_reads, at) = ((0..40).map(Value::Int).collect(), Nanos::from_millis);
        let (rules, clients) = (chaos_plan::plan::Rules::CURRENT, Vec::new());
        let mut plan = plan().with_clients(clients).edited(|new| {
            new.id.rules = rules;
            new.load.final_reads = final_reads;
            new.oracle.recovery = at(1000);
        });
        assert_eq!(recovery_of(&plan, at(200), false), Some(Nanos(1)));
        plan.oracle.recovery = at(100);
        assert_eq!(recovery_of(&plan, at(200), false), None, "the first read is late");
    }

    #[test]
    fn a_short_delay_postpones_only_the_deadline_and_a_long_one_the_end_of_the_faults() {
        let (at, rules) = (Nanos::from_millis, chaos_plan::plan::Rules::CURRENT);
        for (delay, is_healed) in [(at(500), true), (at(501), false)] {
            let fault = SlowLink { victims: NodeSpec::One, delay }.into();
            let faults = vec![PlannedFault {
                at: at(0),
                when: Moment::Anytime,
                lasts: at(9000),
                fault,
                draw: 0,
            }];
            let plan = plan().with_faults(faults).edited(|new| {
                new.id.rules = rules;
                new.oracle.recovery = at(2000);
            });
            let mut driver = started(&plan, at(0));
            driver.on(at(0), Event::Alarm(Alarm::Nemesis));
            driver.on(at(1000), Event::Alarm(Alarm::Heal));
            assert_eq!(driver.phases.healed.is_some(), is_healed);
            driver.on(at(1000) + delay, Event::Alarm(Alarm::Heal));
            let deadline = at(3000) + delay;
            assert!(!driver.is_over(deadline) && driver.is_over(deadline + Nanos(1)));
        }
    }

    #[test]
    fn a_client_disconnects_after_its_last_operation() {
        let mut plan = plan();
        plan.load.clients[1].operations = vec![plan.read_of(&Value::Nil); 2];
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
        use chaos_workload::{draw, load};
        let workload = load("w", "target: raft\nduration: 3s", &crate::test_targets());
        draw::plan(&workload.unwrap(), seed)
    }

    #[test]
    fn a_plan_in_parts_runs_like_the_whole() {
        for plan in (0..30).map(sampled) {
            assert_eq!(
                course(&plan, Some(Keep::All)),
                course(&plan, None),
                "seed {}",
                plan.id.seed
            );
        }
    }

    #[test]
    fn a_run_that_keeps_less_is_that_of_the_plan_without_it() {
        for plan in (0..30).map(sampled) {
            let mut less = plan.clone().with_drill(Vec::new()).with_tour(Vec::new());
            less.retain_faults(|fault| fault.at < Nanos::from_secs(1));
            assert_eq!(course(&plan, Some(Keep::Operations)), course(&less, None));
            for client in &mut less.load.clients {
                client.operations.retain(|operation| operation.at < Nanos::from_secs(1));
            }
            assert_eq!(course(&plan, Some(Keep::Nothing)), course(&less, None));
        }
    }

    #[test]
    fn waits_for_a_cpu_extend_a_deadline_and_a_recovery_that_needed_them_is_noted() {
        let (plan, at) = (plan(), Nanos::from_secs);
        let deadline = at(50) + plan.oracle.recovery;
        let recover = |(time, total, longest), responds| {
            let mut driver = started(&plan, at(1));
            driver.on(at(2), Event::Stalled(Stall { total: at(1), longest: at(1) }));
            driver.on(at(50), Event::Alarm(Alarm::Heal));
            driver.on(at(time), Event::Stalled(Stall { total: at(total), longest: at(longest) }));
            let extension = (0..).find(|it| driver.is_over(deadline + at(*it) + Nanos(1)));
            let mut notes = Vec::new();
            while let Some(command) = driver.command() {
                let attempt = Attempt::Answered(Reply::Ok(Value::Nil));
                match command {
                    Command::Wake { alarm: Alarm::Heal, .. } => {}
                    Command::Wake { alarm, .. } => driver.on(responds, Event::Alarm(alarm)),
                    Command::Send { client, .. } => {
                        driver.on(responds, Event::Attempt { client, attempt });
                    }
                    Command::Record(_, payload) => notes.push(*payload),
                    _ => {}
                }
            }
            (at(extension.unwrap()), notes)
        };
        assert_eq!(recover((52, 0, 0), deadline), (Nanos::ZERO, vec![]));
        assert_eq!(recover((52, 1, 0), deadline), (at(1), vec![]));
        assert_eq!(
            recover((52, 1, 0), deadline + Nanos(1)),
            (at(1), vec![Note::Stalled(at(1)).into()])
        );
        assert_eq!(recover((52, 0, 1), deadline).0, at(2), "a long wait restarts it");
        assert_eq!(recover((950, 900, 0), deadline).0, chaos_plan::plan::Overtime::LIMIT);
    }

    #[test]
    fn a_plan_without_final_reads_recovers_at_once() {
        let plan = plan().edited(|new| new.load.final_reads = Vec::new());
        let mut driver = started(&plan, Nanos::ZERO);
        serve(&mut driver, plan.schedule.duration);
        assert!(driver.is_over(plan.schedule.duration));
    }

    #[test]
    fn a_late_report_of_an_old_leader_does_not_count() {
        let plan = plan();
        let mut driver = started(&plan, Nanos::ZERO);
        let mut report = |node, role, term| {
            driver.observed(NodeId(node), &Observation::Role { role, term });
            driver.view().leader
        };
        assert_eq!(report(1, Role::Leader, 2), Some(NodeId(1)));
        assert_eq!(report(3, Role::Leader, 1), Some(NodeId(1)));
        assert_eq!(report(3, Role::Follower, 2), Some(NodeId(1)));
        assert_eq!(report(1, Role::Follower, 3), None);
    }
}

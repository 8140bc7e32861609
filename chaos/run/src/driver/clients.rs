//! The clients of a run. Each sends a planned operation, then the follow-ups that the workflow adds (such as `ack`), then the next.

use super::{Alarm, Command, Driver, Phase};
use crate::nemesis::Response;
use chaos_check::check::PropertyExt;
use chaos_checker::EventType;
use chaos_client::{Completion, Session, Todo};
use chaos_node::behaviour::{Outcome, Route, Step, Turn, Workflow, is_idempotent};
use chaos_node::{Nanos, NodeId, Op, Value, is_compare_and_set};
use chaos_plan::facts::probe::Stage;
use chaos_plan::plan::template::TestCommand;
use chaos_plan::plan::{OPEN_ENDED, PlannedOperation, Timeouts};
use std::borrow::Cow;

/// The limit to which the timeout of a final read grows while the cluster is late to recover.
const LONGEST_READ: Nanos = Nanos::from_secs(20);

pub(super) struct Client<'a> {
    pub(super) session: Session,
    pub(super) operations: Cow<'a, [PlannedOperation]>,
    /// The index of the operation that is under way or comes next.
    pub(super) next: usize,
    state: ClientState,
    began: Nanos,
    /// An operation that the client API adds, such as `ack`. It is sent instead of the planned operation.
    follow_up: Option<PlannedOperation>,
    /// Whether the first request for the current planned operation succeeded. None until that request has completed.
    pub(super) succeeded: Option<bool>,
    /// Whether the first request for the current planned operation definitely failed (`fail`, not `info`).
    pub(super) has_failed: bool,
    /// The last node at which the client program got an unknown outcome, and the time until which operations start at other nodes.
    shunned: Option<(NodeId, Nanos)>,
    /// The node that served the current operation, if the client asked a different node. The history names this node.
    pub(super) served_by: Option<NodeId>,
    pub(super) asked: Option<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientState {
    Idle,
    /// The client sends the operation in `follow_up` when its timer fires.
    Ready,
    /// The client API has asked for a pause, and chooses the client's next step when its timer fires.
    Waiting,
    Sending,
}

impl<'a> Client<'a> {
    pub(super) fn new(session: Session, operations: Cow<'a, [PlannedOperation]>) -> Client<'a> {
        Client {
            session,
            operations,
            next: 0,
            state: ClientState::Idle,
            began: Nanos::ZERO,
            follow_up: None,
            succeeded: None,
            has_failed: false,
            shunned: None,
            served_by: None,
            asked: None,
        }
    }

    fn planned(&self) -> Option<&PlannedOperation> {
        self.operations.get(self.next)
    }

    pub(super) fn sending(&self) -> Option<&Op> {
        Some(&self.follow_up.as_ref().or(self.planned())?.op)
    }

    /// Gives a write that tests whether the cluster serves a new value for its retry. The failed attempt may have taken
    /// effect, so a unique constraint could reject the same value.
    fn renumber(&mut self) {
        if let Some(planned) = self.operations.to_mut().get_mut(self.next)
            && let Value::Text(text) = &mut planned.op.value
            && let Ok(number) = text.parse::<u64>()
        {
            *text = (number + u64::from(chaos_plan::plan::MOST_NODES)).to_string();
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.state == ClientState::Idle && self.planned().is_none()
    }
}

impl<'a> Driver<'a> {
    fn test_command(&self, index: usize) -> Option<&'a TestCommand> {
        self.plan.load.template.as_ref()?.named(&self.clients[index].planned()?.op.f)
    }

    pub(super) fn schedule(&mut self, client: usize) {
        if let Some(planned) = self.clients[client].planned() {
            self.wake(self.now.max(self.ready() + planned.at), Alarm::Client(client));
        }
    }

    pub(super) fn disconnect_idle_clients(&mut self) {
        let done = (0..self.plan.load.clients.len()).filter(|it| self.clients[*it].is_done());
        self.commands.extend(done.map(|client| Command::Disconnect { client }));
    }

    pub(super) fn due(&mut self, index: usize) {
        if self.test_command(index).is_some_and(|command| !self.gate.enter(index, command.kind)) {
            return;
        }
        let client = &self.clients[index];
        match (client.state, client.planned()) {
            (ClientState::Idle, None) => self.finished(index),
            (ClientState::Idle, _)
                if self.skips_operations && index < self.plan.load.clients.len() =>
            {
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

    /// Asks the client API's workflow, which adds steps such as `ack`, what the client does next. Without a workflow,
    /// the client is done with its operation.
    fn consult(
        &mut self,
        index: usize,
        ask: impl FnOnce(&mut dyn Workflow, &mut Turn<'_>) -> Step,
    ) {
        let is_overdue = self.phase == Phase::Drain && self.wait.usual != Nanos::MAX;
        let recovery = if is_overdue { self.wait.length() } else { self.plan.oracle.recovery };
        let backoff = self.backoff();
        let Some(workflow) = &mut self.workflow else { return self.finished(index) };
        let mut turn = Turn {
            client: index,
            now: self.now,
            is_healed: self.phases.healed.is_some(),
            keys: &self.plan.load.final_reads,
            nodes: self.sessions.nodes,
            recovery,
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
                let direct = planned.direct && planned.op.f == op.f;
                client.follow_up =
                    Some(PlannedOperation { op, first, stays, once, direct, ..planned });
                client.state = ClientState::Ready;
                self.wake(self.now, Alarm::Client(index));
            }
            Step::Wait(time) => {
                client.state = ClientState::Waiting;
                // A wait of zero means that the workflow has more to do at once. Only real waits are polls, which get the backoff.
                let time = if time == Nanos::ZERO { time } else { time.max(backoff) };
                self.wake(self.now + time, Alarm::Client(index));
            }
            Step::Done => self.finished(index),
        }
    }

    /// The timeouts of the client that does the final reads. They grow, so that a slow read of much data does not look
    /// like an outage. Once a third of the recovery time has passed, they are a third of the remaining time, which
    /// leaves time to ask other nodes. After the recovery time, they are a third of the time waited so far.
    fn reader_timeouts(&self) -> Timeouts {
        let usual = self.sessions.timeouts;
        let deadline = match self.phase {
            Phase::InitialState { deadline, .. } => deadline,
            Phase::Recovery { .. } | Phase::Convergence { .. } | Phase::Comparison => {
                self.wait.usual
            }
            _ => return usual,
        };
        let left = deadline.saturating_sub(self.now);
        if left > self.plan.time_to_recover() * 2 / 3 {
            return usual;
        }
        // When operations are retested, the last errors are reported, so timeouts must not shrink near the deadline.
        let left = if self.is_surveying() { left.max(self.plan.oracle.recovery / 3) } else { left };
        let least =
            self.overdue(self.now).map_or(left, |overdue| overdue.waited.min(LONGEST_READ * 3)) / 3;
        Timeouts { attempt: usual.attempt.max(least), operation: usual.operation.max(least) }
    }

    /// Whether a final read must stay at its assigned node, which may have just restarted. After a grace period any node may serve it.
    fn insists_on_node(&self, client: usize) -> bool {
        client == self.reader()
            && self.clients[client].planned().is_some_and(|read| read.first.is_some())
            && self.end_of_wait_for_nodes().is_some_and(|end| self.now < end)
    }

    fn send(&mut self, index: usize) {
        if self.has_slow_reads && index == self.reader() {
            let timeouts = self.reader_timeouts();
            self.clients[index].session.set_timeouts(timeouts);
            let pause = self.backoff() / u64::from(self.sessions.nodes);
            self.clients[index].session.set_least_pause(pause);
            let mut silenced = self.nemesis.silenced();
            silenced.retain(|node| node.0 <= self.sessions.nodes);
            self.clients[index].session.leave(silenced);
        }
        let command = self.test_command(index);
        let is_trial = self.is_trial(index);
        let is_recording = self.is_recording();
        let insists = self.insists_on_node(index);
        let is_aimed = is_trial || self.has_assigned_operations();
        let Client { session, operations, next, follow_up, state, began, shunned, .. } =
            &mut self.clients[index];
        let mut planned = Cow::Borrowed(follow_up.as_ref().unwrap_or_else(|| &operations[*next]));
        if self.has_unpadded_number && is_compare_and_set(&planned.op.f) {
            let reason = "`cas` cannot compare padded values with the numbers that keys had from the start: \
                          remove `max_value_size`, or start without data";
            self.commands.push_back(Command::GiveUp(reason.to_owned()));
        }
        // Without deduplication only idempotent operations are retried. With a client program none is: even a read may change its state.
        if !self.deduplicates
            && (self.plan.target.has_client_program()
                || !is_idempotent(&self.profile, &planned.op.f))
        {
            planned.to_mut().once = true;
        }
        if let Some(home) = self.plan.home_of(index) {
            let planned = planned.to_mut();
            (planned.first, planned.stays, planned.direct) =
                (Some(home), true, self.plan.load.policy.retries == 0);
        } else if insists {
            planned.to_mut().stays = true;
        } else if let Some((node, until)) = *shunned
            && self.now <= until
            && !(planned.stays || planned.direct || (is_aimed && planned.first.is_some()))
        {
            planned.to_mut().first = session.instead_of(node, planned.first);
        }
        if let Some(command) = command {
            let planned = planned.to_mut();
            (planned.first, planned.stays) = (command.node.or(Some(NodeId(1))), true);
        }
        (*state, *began) = (ClientState::Sending, self.now);
        if is_recording {
            self.recorder.invoked(self.now, index as u64, &planned.op);
        }
        let begin = if is_trial { Session::begin_direct } else { Session::begin };
        let todo = begin(session, self.now, &planned);
        self.follow(index, todo, false);
    }

    pub(super) fn follow(&mut self, client: usize, todo: Todo, is_response: bool) {
        let command = match todo {
            Todo::Send { node, request, until } => {
                self.clients[client].asked = Some(node);
                Command::Send { client, node, request, until }
            }
            // `until` may be in the past, because a client may learn of a broken connection just after its deadline.
            Todo::Wait { until } => Command::Sleep { client, until: until.max(self.now) },
            Todo::Done(done) => return self.completed(client, &done, is_response),
        };
        self.commands.push_back(command);
    }

    fn completed(&mut self, index: usize, done: &Completion, is_response: bool) {
        if self.is_in_baseline() && self.clients[index].succeeded.is_none() {
            let op = self.clients[index].operations[0].op.clone();
            // The client may first finish an earlier operation, such as releasing a lock. That result says nothing
            // about the operation under test, which is then sent again.
            let is_other = self.clients[index].follow_up.as_ref().is_some_and(|it| it.op.f != op.f);
            if !(is_other && (done.kind == EventType::Ok || is_response)) {
                self.surveyed(&op, done);
            }
        } else if self.is_surveying()
            && let (Some(survey), Some(follow_up)) =
                (&mut self.survey, &self.clients[index].follow_up)
        {
            survey.record_follow_up(&follow_up.op, done, self.status);
        }
        let is_recording = self.is_recording();
        let client = &mut self.clients[index];
        let follow_up = client.follow_up.take();
        let op = &follow_up.as_ref().unwrap_or_else(|| &client.operations[client.next]).op;
        let served = client.served_by.take().map(|node| Completion { node, ..done.clone() });
        if is_recording {
            self.recorder.completed(self.now, index as u64, op, served.as_ref().unwrap_or(done));
        }
        if let Some(script) = &mut self.script {
            script.returned(index, &op.f, served.as_ref().unwrap_or(done));
        }
        if let Some(script) = &mut self.script
            && done.kind == EventType::Ok
        {
            // A compare-and-set that returns false has changed nothing.
            let has_written = done.value != Value::Bool(false)
                && !self.plan.is_outside_api(&op.f)
                && self.profile.operation(&op.f).is_some_and(|it| !it.reads);
            let node = (!self.plan.target.hides_serving_node()).then_some(done.node);
            script.succeeded(Response { began: client.began, node, has_written });
        }
        let note = done.note(index as u64, op).map(|note| (done.node, note));
        self.commands.push_back(Command::Completed {
            client: index,
            event: self.recorder.last().filter(|_| is_recording),
            session: client.session.id(),
            kind: done.kind,
            note,
        });
        if client.succeeded.is_none() {
            (client.succeeded, client.has_failed) =
                (Some(done.kind == EventType::Ok), done.kind == EventType::Fail);
        }
        let outcome = match done.kind {
            EventType::Ok => Outcome::Ok { value: &done.value, node: done.node },
            EventType::Fail if is_response => Outcome::Failed,
            EventType::Fail => Outcome::NotExecuted,
            EventType::Info | EventType::Invoke => {
                if self.plan.target.has_client_program() {
                    client.shunned = Some((done.node, self.now + (self.now - client.began)));
                }
                self.sessions.renew(&mut client.session);
                Outcome::Unknown
            }
        };
        self.consult(index, |workflow, turn| workflow.resume(turn, outcome));
    }

    /// Handles the completion of a client's planned operation, including all of its follow-ups.
    fn finished(&mut self, index: usize) {
        for admitted in self.gate.leave(index) {
            self.wake(self.now, Alarm::Client(admitted));
        }
        let succeeded = self.clients[index].succeeded.take() == Some(true);
        self.clients[index].state = ClientState::Idle;
        match self.is_in_baseline() {
            true => self.continue_baseline(succeeded),
            false => self.advance(index, succeeded),
        }
        self.end_wait_for_clients();
    }

    pub(super) fn end_wait_for_clients(&mut self) {
        match self.phase {
            Phase::Quiescing if self.clients.iter().all(Client::is_done) => self.compare(),
            Phase::Stragglers { .. } if self.clients.iter().all(Client::is_done) => {
                self.wait.begin(Stage::Drain, Nanos::MAX, self.now);
                self.drain();
            }
            _ => {}
        }
    }

    fn drain(&mut self) {
        self.phase = Phase::Drain;
        self.consult(self.reader(), |workflow, turn| workflow.drain(turn));
    }

    /// Ends an attempt to drain the queues, which stops when no work is pending or none progresses for a timeout. If
    /// work remains, a second attempt has a longer timeout, and a third follows a jump of the nodes' date.
    fn end_drain(&mut self) {
        let is_awaited =
            self.plan.oracle.checks.iter().any(|check| check.stage() == Some(Stage::Drain))
                || (self.plan.reads_in_transactions() && !self.plan.has_deadline());
        if !self.workflow.as_ref().is_some_and(|workflow| workflow.has_pending_work()) {
            self.pass_stage();
        } else if is_awaited && self.wait.overtime > Nanos::ZERO && self.wait.usual == Nanos::MAX {
            self.wait.usual = self.now;
            self.watch_overtime(self.now + Nanos(1));
            return self.drain();
        } else {
            if let Some(samples) = self.unserved() {
                self.record_samples(samples);
            }
            if is_awaited && self.advance_date() {
                return self.drain();
            }
        }
        (self.phase, self.wait.usual) = (Phase::Over, Nanos::MAX);
    }

    /// Schedules a client's next operation. If the final reads are complete, ends the phase that waited for them.
    fn advance(&mut self, index: usize, succeeded: bool) {
        let reader = self.reader();
        let is_open = self.phase == Phase::Faults && self.plan_time() < self.duration;
        let moves_on = self.plan.tries_each_node()
            && index == reader
            && !succeeded
            && !self.insists_on_node(index);
        let client = &mut self.clients[index];
        if moves_on && let Some(read) = client.operations.to_mut().get_mut(client.next) {
            read.first = None;
        }
        client.next = match index == reader {
            // The client of the final reads repeats an operation until it succeeds.
            true => client.next + usize::from(succeeded),
            false if is_open => client.next + 1,
            false => client.operations.len(),
        };
        if index == reader
            && !succeeded
            && (self.phases.ready.is_none() || !self.nemesis.silenced().is_empty())
        {
            client.renumber();
        }
        if index != reader && client.is_done() {
            let gets_more = self.duration == OPEN_ENDED
                || (self.phase == Phase::Faults
                    && index < reader
                    && self.has_assigned_operations());
            // Disconnect a finished client, because a queue reserves a delivered message for its consumer as long as that is connected.
            self.commands.extend((!gets_more).then_some(Command::Disconnect { client: index }));
            self.release(index, succeeded);
        }
        if index == reader && succeeded {
            self.renew_deadline();
        }
        let (is_reading, is_done) = (
            matches!(self.phase, Phase::Recovery { .. } | Phase::Convergence { .. }),
            self.clients[reader].is_done(),
        );
        if is_reading && index == reader && !succeeded && !is_done {
            self.repeat_read();
        } else {
            self.schedule(index);
        }
        match self.phase {
            Phase::Recovery { deaths } if is_done => self.end_reads(deaths),
            Phase::Convergence { round } if is_done => self.converge(round),
            Phase::Drain => self.end_drain(),
            _ => {}
        }
    }
}

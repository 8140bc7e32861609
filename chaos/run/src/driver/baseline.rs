//! The reader's work before the faults, and its repetition after the final reads.
//!
//! The reader first reads the initial state of each key, and then [surveys](super::survey) the nodes. A survey is in
//! the history if reads follow that could see its writes. So the one after the faults is left out unless a drill or a
//! drain follows, and the final reads stay the last operations. [Bursts](super::bursts) follow each survey.

use super::bursts::{Bursts, Next};
use super::survey::Survey;
use super::wait::Excused;
use super::{Alarm, Command, Driver, Pace, Phase};
use chaos_client::Completion;
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, NodeId, Observation, Op, Value};
use chaos_plan::facts::notes::{BASELINE, Comparison, Loss, Note};
use chaos_plan::facts::probe::{Probe, Sample};
use chaos_plan::plan::PlannedOperation;

impl Driver<'_> {
    /// Records the baseline. The plan can [start](Driver::start) when the driver is [idle](Driver::is_idle) again.
    pub fn record_baseline(&mut self, now: Nanos) {
        assert_eq!(self.phase, Phase::Booted, "the baseline precedes the plan");
        self.now = now;
        self.read_initial_state(0);
    }

    /// Whether it waits for its start.
    pub fn is_idle(&self) -> bool {
        self.phase == Phase::Booted
    }

    /// Reads the key with this index, or else begins the survey.
    fn read_initial_state(&mut self, key: usize) {
        if let Some(name) = self.plan.baseline.keys.get(key) {
            self.phase = Phase::InitialState { key, deadline: self.now + self.plan.recovery };
            return self.assign(self.now, self.plan.read_of(name));
        }
        (self.phase, self.survey) =
            (Phase::Baseline, Survey::new(self.plan, &self.profile, self.now));
        self.continue_baseline(true);
    }

    /// Repeats the survey. A node that the last fault restarted gets the time of a boot on top.
    pub(super) fn compare(&mut self) {
        let boot = self.ready().saturating_sub(self.plan.baseline.observe);
        let deadline = self.now + self.plan.settle + self.plan.time_to_recover() + boot;
        (self.phase, self.excused) = (Phase::Comparison { deadline }, Excused::since(self.now));
        self.survey.iter_mut().for_each(|survey| survey.repeat(self.now, deadline));
        self.continue_baseline(true);
    }

    /// Whether the present operation is a trial of a survey.
    pub(super) fn is_surveying(&self) -> bool {
        matches!(self.phase, Phase::Baseline | Phase::Comparison { .. })
    }

    /// Whether a client does such a trial itself, and not one of its follow-ups.
    pub(super) fn is_trial(&self, client: usize) -> bool {
        self.is_surveying() && self.clients[client].succeeded.is_none()
    }

    /// Whether the reader, and no other client, does the work of this file.
    pub(super) fn is_in_baseline(&self) -> bool {
        self.is_surveying() || matches!(self.phase, Phase::InitialState { .. })
    }

    /// Whether operations enter the history now.
    pub(super) fn is_recording(&self) -> bool {
        match self.phase {
            // With a probe, the initial state is recorded as writes instead.
            Phase::InitialState { .. } => Api::of(&self.profile).probe.is_none(),
            Phase::Comparison { .. } => self.nemesis.has_drill() || self.drains(),
            _ => true,
        }
    }

    /// Takes the result of the reader's operation, without its follow-ups.
    pub(super) fn surveyed(&mut self, op: &Op, done: &Completion) {
        let response = std::mem::take(&mut self.response);
        if let Some(survey) = &mut self.survey {
            return survey.record(op, done, response);
        }
        if let (Phase::InitialState { deadline, .. }, Some(error)) = (self.phase, &done.error)
            && self.now > deadline
        {
            let reason = format!("{} could not be read before any fault: {error}", op.key);
            self.commands.push_back(Command::GiveUp(reason));
        }
        let Some(probe) = Api::of(&self.profile).probe else { return };
        let values = match &done.value {
            Value::Nil | Value::Int(0) => &[],
            Value::List(elements) => &elements[..],
            value => std::slice::from_ref(value),
        };
        for value in values {
            self.has_unpadded_number |=
                self.plan.max_value_size > 0 && matches!(value.plain().parse::<u64>(), Ok(1..));
            let write = Op { f: probe.write.to_owned(), key: op.key.clone(), value: value.clone() };
            self.recorder.initialized(self.now, self.plan.client_numbers().probe(), &write);
        }
    }

    /// Gives the reader its next operation, or ends the phase.
    pub(super) fn continue_baseline(&mut self, has_succeeded: bool) {
        if let Phase::InitialState { key, deadline } = self.phase {
            let name = &self.plan.baseline.keys[key];
            if has_succeeded {
                self.read_initial_state(key + 1);
            } else if self.now <= deadline {
                self.assign(self.now + Pace::Request.pause(Nanos::ZERO), self.plan.read_of(name));
            }
            return;
        }
        if let Phase::Comparison { deadline } = self.phase {
            let last = self.wait(deadline).last() + self.grace();
            if let Some(survey) = &mut self.survey {
                survey.wait_until(last);
            }
        }
        match self.survey.as_mut().and_then(|survey| survey.next(self.now)) {
            Some((at, trial)) => self.assign(at, trial),
            None => self.begin_bursts(),
        }
    }

    fn begin_bursts(&mut self) {
        if let Some(survey) = &mut self.survey {
            let nodes = survey.readable_nodes();
            self.bursts = match self.phase {
                Phase::Baseline => Bursts::new(self.plan, &self.profile, self.sessions, nodes),
                _ if survey.is_restored() => {
                    self.bursts.take().and_then(|bursts| bursts.repeat(self.now, &nodes))
                }
                _ => None,
            };
        }
        if self.bursts.is_some() {
            // A server may serve one connection at a time.
            self.commands.push_back(Command::Disconnect { client: self.reader() });
        }
        self.continue_bursts();
    }

    /// Sends the next burst once the last one is over, or ends the phase.
    pub(super) fn continue_bursts(&mut self) {
        let next = match self.phase {
            _ if self.bursts.as_ref().is_some_and(Bursts::is_under_way) => return,
            Phase::Comparison { deadline } => {
                let last = self.wait(deadline).last() + self.grace();
                self.bursts.as_mut().and_then(|bursts| bursts.compare(self.now, last))
            }
            _ => self.bursts.as_mut().and_then(|bursts| bursts.measure(self.now)),
        };
        match (next, self.phase) {
            (Some(Next::Send(requests)), _) => self.commands.extend(requests),
            (Some(Next::Wait(until)), _) => self.wake(until, Alarm::Burst),
            (None, Phase::Comparison { deadline }) => self.end_comparison(deadline),
            (None, _) => self.end_baseline(),
        }
    }

    fn assign(&mut self, at: Nanos, operation: PlannedOperation) {
        self.set_reads(vec![operation]);
        self.wake(at, Alarm::Client(self.reader()));
    }

    fn end_baseline(&mut self) {
        self.commands.extend(self.understanding.wrong_rule().map(Command::GiveUp));
        if let Some(survey) = &self.survey {
            self.commands.extend((1..=self.sessions.nodes).map(NodeId).map(|node| {
                let (topic, text) = (BASELINE.to_owned(), survey.baseline_of(node));
                Command::Note(node, Observation::Note { topic, text })
            }));
        }
        self.set_reads(self.plan.last_reads());
        self.phase = Phase::Booted;
    }

    fn end_comparison(&mut self, deadline: Nanos) {
        let Some(mut samples) = self.survey.take().map(|survey| survey.samples(self.now)) else {
            return;
        };
        if let Some(bursts) = self.bursts.take() {
            bursts.add_to(&mut samples);
        }
        let is_required = |it: &&Sample| matches!(it.probe, Probe::Succeeds(_)) && it.works();
        let operations = samples.before.iter().filter(is_required).count() as u64;
        let loss = samples.lost().first().map(|it| Loss {
            probe: it.probe.clone(),
            node: it.node,
            reason: it.reason().to_owned(),
        });
        match loss {
            Some(_) => self.end_overtime(),
            None => self.note_grace(deadline),
        }
        let node = loss.as_ref().map_or(NodeId(1), |loss| loss.node);
        let summary = Note::Comparison(Comparison { operations, loss });
        self.commands.extend(
            [summary.into(), samples.into()].map(|fact| Command::Record(node, Box::new(fact))),
        );
        self.set_reads(Vec::new());
        self.recovered(deadline, 0);
        self.end_wait_for_clients();
    }
}

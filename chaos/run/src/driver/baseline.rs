//! The baseline: what works before the faults, and must work again after them. One client, the *reader*, tests it.
//!
//! The reader first reads the initial value of each key, and then [surveys](super::survey) which operations work at
//! which node. [Bursts](super::bursts) of concurrent reads follow each survey. The survey after the faults enters the
//! history only if later reads could see its writes: if nodes are then taken down again, or queues are drained.

use super::bursts::Bursts;
use super::survey::Survey;
use super::{Alarm, Command, Driver, Pace, Phase};
use chaos_client::Completion;
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, NodeId, Observation, Op, Value};
use chaos_plan::facts::notes::BASELINE;
use chaos_plan::facts::probe::Stage;
use chaos_plan::plan::PlannedOperation;

impl Driver<'_> {
    /// Tests what works before any fault. The plan can [start](Driver::start) once the driver is
    /// [idle](Driver::is_idle).
    pub fn record_baseline(&mut self, now: Nanos) {
        assert_eq!(self.phase, Phase::Booted, "the baseline precedes the plan");
        self.now = now;
        self.read_initial_state(0);
    }

    /// Whether the driver has nothing to do until the plan is started.
    pub fn is_idle(&self) -> bool {
        self.phase == Phase::Booted
    }

    /// Reads the initial value of the key with this index. After the last key, begins to test which operations work.
    pub(super) fn read_initial_state(&mut self, key: usize) {
        if let Some(name) = self.plan.baseline.keys.get(key) {
            self.phase =
                Phase::InitialState { key, deadline: self.now + self.plan.oracle.recovery };
            return self.assign(self.now, self.plan.read_of(name));
        }
        (self.phase, self.survey) =
            (Phase::Baseline, Survey::new(self.plan, &self.profile, self.now));
        self.continue_baseline(true);
    }

    /// Begins to retry, after the faults, the operations that worked before them. The deadline includes the time of a
    /// boot, because the last fault may have restarted a node.
    pub(super) fn compare(&mut self) {
        let boot = self.ready().saturating_sub(self.plan.schedule.start.observe);
        self.phase = Phase::Comparison;
        self.wait.begin(Stage::Operations, self.usual_end() + boot, self.now);
        if let Some(survey) = &mut self.survey {
            survey.repeat(self.now);
        }
        self.continue_baseline(true);
    }

    /// Whether the driver is testing which operations work at which node, before or after the faults.
    pub(super) fn is_surveying(&self) -> bool {
        matches!(self.phase, Phase::Baseline | Phase::Comparison)
    }

    /// Whether the client's request tests if an operation works at a node. A follow-up such as `ack` does not count.
    pub(super) fn is_trial(&self, client: usize) -> bool {
        self.is_surveying() && self.clients[client].succeeded.is_none()
    }

    /// Whether initial values are being read, or operations tested at each node. Only one client works then.
    pub(super) fn is_in_baseline(&self) -> bool {
        self.is_surveying() || matches!(self.phase, Phase::InitialState { .. })
    }

    pub(super) fn is_recording(&self) -> bool {
        match self.phase {
            // If the API has a suitable write, `surveyed` records initial values as writes instead of as reads.
            Phase::InitialState { .. } => Api::of(&self.profile).probe.is_none(),
            Phase::Comparison => self.nemesis.has_drill() || self.drains(),
            Phase::Recovery { .. } => self.phases.ready.is_some(),
            _ => true,
        }
    }

    /// Handles the result of reading a key's initial value, or of testing whether an operation works at a node.
    pub(super) fn surveyed(&mut self, op: &Op, done: &Completion) {
        if let Some(survey) = &mut self.survey {
            return survey.record(op, done, self.status);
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
            self.has_unpadded_number |= self.plan.load.max_value_size > 0
                && matches!(value.plain().parse::<u64>(), Ok(1..));
            let write = Op { f: probe.write.to_owned(), key: op.key.clone(), value: value.clone() };
            self.recorder.initialized(self.now, self.plan.client_numbers().probe(), &write);
        }
    }

    /// Schedules the next request that reads an initial value or tests an operation at a node, or ends the phase.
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
        let Some(survey) = &mut self.survey else { return self.end_baseline() };
        if let Some(trial) = survey.next() {
            return self.assign(self.now, trial);
        }
        let readable = survey.readable_nodes();
        if self.phase == Phase::Baseline {
            if let Some(time) = survey.next_baseline_pass(self.now) {
                return self.begin_pass(time);
            }
            self.bursts = Bursts::new(self.plan, &self.profile, self.sessions, readable);
        } else if !survey.is_restored() {
            let (began, samples) = (survey.pass_began, survey.samples(self.now));
            return match self.retry(Pace::Request, began, Some(samples)) {
                Some(time) => self.begin_pass(time),
                None => self.end_comparison(),
            };
        } else if let Some(bursts) = &mut self.bursts {
            bursts.repeat(self.now, &readable);
            // Retrying the operations may have used up the time, so the concurrent reads get a full recovery time.
            self.wait.usual = self.wait.usual.max(self.now + self.plan.time_to_recover());
        }
        if self.bursts.is_some() {
            // This client's open connection would block the concurrent reads at a server that serves one at a time.
            self.commands.push_back(Command::Disconnect { client: self.reader() });
        }
        self.continue_bursts();
    }

    fn begin_pass(&mut self, at: Nanos) {
        if let Some(trial) = self.survey.as_mut().and_then(|survey| survey.begin_pass(at)) {
            self.assign(at, trial);
        }
    }

    /// Sends the next burst of concurrent reads once the previous one has completed, or ends the phase.
    pub(super) fn continue_bursts(&mut self) {
        if let Some(requests) = self.bursts.as_mut().and_then(|bursts| bursts.next(self.now)) {
            return self.commands.extend(requests);
        }
        let Some(survey) = self.survey.as_ref().filter(|_| self.phase == Phase::Comparison) else {
            return self.end_baseline();
        };
        let mut samples = survey.samples(self.now);
        if let Some(bursts) = &self.bursts {
            bursts.add_to(&mut samples);
        }
        if samples.lost().is_empty() {
            self.pass_stage();
            self.record_samples(samples);
            self.survey = None;
        } else if let Some(time) = self.retry(Pace::Round, samples.settled, Some(samples)) {
            if let Some(bursts) = &mut self.bursts {
                bursts.begin_pass(time);
            }
            return self.wake(time, Alarm::Burst);
        }
        self.end_comparison();
    }

    fn assign(&mut self, at: Nanos, operation: PlannedOperation) {
        self.set_reads(vec![operation]);
        self.wake(at + self.plan.baseline.pause, Alarm::Client(self.reader()));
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

    /// Ends the check that operations work as before the faults. If `survey` is still set, the check has failed, so
    /// later checks need not wait beyond the recovery time.
    fn end_comparison(&mut self) {
        if self.survey.take().is_some() {
            self.end_overtime();
        }
        self.bursts = None;
        self.set_reads(Vec::new());
        self.recovered(0);
        self.end_wait_for_clients();
    }
}

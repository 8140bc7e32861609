//! The final reads: after the faults, one client reads all keys, and repeats that until the reads show all writes.
//!
//! The checked properties decide whether a round of reads suffices. Every round is recorded, and the properties check
//! the last. Transactions have [their own wait](chaos_node::commits), which ends when any one node has shown a write.

use super::{Alarm, Driver, Pace, Phase};
use chaos_check::check::{lacks_writes, may_lag};
use chaos_client::Attempt;
use chaos_node::{Nanos, NodeId, Reply, behaviour};
use chaos_plan::facts::probe::{Outcome, Probe, Sample, Samples, Stage};
use chaos_property::{Execution, Phases};
use std::collections::BTreeMap;

/// The last responses of the user's server to the final reads. If it only refuses them, a re-execution without faults
/// decides whether that is a failure.
#[derive(Default)]
pub(super) struct LastResponses {
    /// The last response of each node that has ever responded, with the start of its current streak of failures.
    responses: BTreeMap<NodeId, LastResponse>,
    asked: BTreeMap<NodeId, Nanos>,
}

struct LastResponse {
    sample: Sample,
    since: Nanos,
    time: Nanos,
}

impl LastResponses {
    /// Records that a request to a node has ended. `response` is None if the node did not respond.
    pub(super) fn add(&mut self, now: Nanos, node: NodeId, response: Option<Sample>) {
        self.asked.insert(node, now);
        if let Some(sample) = response {
            let earlier = self.responses.get(&node).filter(|last| !last.sample.works());
            let since = earlier.map_or(now, |last| last.since);
            self.responses.insert(node, LastResponse { sample, since, time: now });
        }
    }

    /// The results of the nodes that were asked since `since`. None unless one of them refuses requests or has stopped responding.
    fn samples(&self, since: Nanos, absent: &[NodeId]) -> Option<Samples> {
        let mut samples = Samples::new(Stage::Reads, Nanos::MAX, since);
        for (node, last) in &self.responses {
            if last.time >= since && last.sample.outcome != Outcome::Skipped {
                samples.began = samples.began.min(last.since);
                samples.after.push(last.sample.clone());
            } else if last.time < since && self.asked[node] >= since && !absent.contains(node) {
                samples.after.push(Sample::new(Probe::Responds, *node, Err(String::new())));
            }
        }
        if samples.began == Nanos::MAX {
            samples.began = since;
        }
        samples.settled = samples.began;
        let explains = |sample: &Sample| {
            sample.probe == Probe::Responds || matches!(sample.outcome, Outcome::Refused { .. })
        };
        samples.after.iter().any(explains).then_some(samples)
    }
}

impl Driver<'_> {
    /// Classifies a node's response to an attempt. A redirect, as from a follower, counts as neither success nor failure.
    pub(super) fn sample(&self, f: &str, node: NodeId, attempt: &Attempt) -> Sample {
        let outcome = match attempt {
            Attempt::Answered(Reply::Ok(_)) => Outcome::Works,
            Attempt::Answered(Reply::Redirect(_)) => Outcome::Skipped,
            _ if self.plan.is_redirect(self.status) => Outcome::Skipped,
            Attempt::Refused(reason)
            | Attempt::Declined(reason)
            | Attempt::Unexplained(reason)
            | Attempt::Answered(Reply::Fail(reason) | Reply::Info(reason)) => {
                Outcome::of_error(self.plan, reason, self.status)
            }
            _ => Outcome::Fails(String::new()),
        };
        Sample { probe: Probe::Succeeds(f.to_owned()), node, outcome }
    }

    /// Evidence of why the cluster did not serve: the responses in the second half of the wait, if a node refused or was silent then.
    pub(super) fn unserved(&self) -> Option<Samples> {
        let since = self.now - (self.now - self.wait.since) / 2;
        self.last_responses.samples(since, &self.nemesis.drill_victims())
    }

    /// Schedules the final reads for the time `reads`. `deaths` counts the nodes taken down after the first recovery.
    pub(super) fn recover(&mut self, deaths: usize, reads: Nanos) {
        (self.phase, self.wait.since) = (Phase::Recovery { deaths }, self.now);
        self.wait.begin(Stage::Reads, self.usual_end(), self.now);
        (self.accounted, self.excluded) = (reads, Nanos::ZERO);
        self.wake(reads, Alarm::Client(self.reader()));
    }

    /// Extends the deadline by the duration of a successful final read, because chaos decides how many reads
    /// there are. Failed attempts and the pauses between them count against the deadline.
    pub(super) fn exclude_read_time(&mut self, client: usize, attempt: &Attempt) {
        if matches!(self.phase, Phase::Recovery { .. })
            && client == self.reader()
            && self.plan.excludes_own_time()
            && !self.is_over(self.now)
        {
            if matches!(attempt, Attempt::Answered(Reply::Ok(_))) {
                self.exclude_until(self.now);
            }
            self.accounted = self.accounted.max(self.now);
        }
    }

    /// Extends the deadline of the final reads by the time until `end`, which chaos caused and not the cluster.
    pub(super) fn exclude_until(&mut self, end: Nanos) {
        let time = end.saturating_sub(self.accounted);
        self.accounted += time;
        self.excluded += time;
        self.wait.usual += time;
    }

    /// The time at which the cluster counts as recovered, given that the reads have just succeeded. If it is late only
    /// because of time that chaos added, that time is subtracted. The result stays after the last fault, because a
    /// fault that follows the recovery would count as part of the final test with nodes down.
    fn time_of_recovery(&self) -> Nanos {
        let is_late = self.now + self.excluded > self.wait.usual;
        if is_late && (self.plan.has_deadline() || self.now <= self.wait.usual) {
            return self
                .now
                .saturating_sub(self.excluded)
                .max(self.wait.since + Nanos(1))
                .min(self.now);
        }
        self.now
    }

    /// Replaces [`Driver::record_baseline`] if a fault was injected during the boot, and the cluster does not serve
    /// yet. The cluster gets the same time to recover as after any fault, before operations are tested.
    pub fn await_first_service(&mut self, now: Nanos) {
        let mut operations = self.plan.after_death(0);
        operations.drain(..self.plan.last_reads().len().saturating_sub(1));
        for planned in operations.iter_mut().filter(|planned| planned.op.f != self.plan.load.read) {
            planned.op.key = behaviour::Probe::KEY.into();
        }
        self.now = now;
        self.set_reads(operations);
        self.recover(0, now);
    }

    /// Restarts the deadline after a successful read once the workload's own keys are read, so that chaos's extra reads do not use it up.
    pub(super) fn renew_deadline(&mut self) {
        let done = self.clients[self.reader()].next;
        let waited = self.end_of_wait_for_nodes().map(|end| end + self.sessions.timeouts.operation);
        if matches!(self.phase, Phase::Recovery { .. })
            && self.phases.ready.is_some()
            && (self.plan.load.timed_keys.is_some() || waited.is_some())
            && done >= self.plan.timed_reads()
        {
            self.served = self.served.or(Some(self.time_of_recovery()));
            self.pass_stage();
            self.wait.usual =
                self.usual_end() + waited.unwrap_or_default().saturating_sub(self.now);
        }
    }

    /// Until when the final reads wait for each node to serve. That wait counts against no deadline.
    pub(super) fn end_of_wait_for_nodes(&self) -> Option<Nanos> {
        let time = self.plan.time_to_recover() / if self.plan.has_deadline() { 1 } else { 2 };
        (self.plan.tries_each_node() && self.phase == Phase::Recovery { deaths: 0 })
            .then(|| self.wait.since + self.plan.oracle.settle + time)
    }

    /// Schedules the retry of a failed final read. The retries end when the backend sees that the wait is over.
    pub(super) fn repeat_read(&mut self) {
        if self.now >= self.wait.limit() {
            let samples = self.unserved();
            if self.advance_date()
                && let Some(samples) = samples
            {
                self.record(samples);
            }
        }
        match self.backoff() {
            Nanos::ZERO => self.schedule(self.reader()),
            pause => self.wake(
                (self.now + pause).min(self.wait.limit().max(self.now)),
                Alarm::Client(self.reader()),
            ),
        }
    }

    /// The minimum pause between two attempts of a final read. It is zero until the recovery time is exceeded.
    pub(super) fn backoff(&self) -> Nanos {
        self.overdue(self.now).map_or(Nanos::ZERO, |overdue| Pace::Request.pause(overdue.waited))
    }

    /// Continues after the final reads of all keys have succeeded, which shows that the cluster serves.
    pub(super) fn end_reads(&mut self, deaths: usize) {
        self.pass_stage();
        if self.phases.ready.is_none() {
            self.wait.usual = Nanos::MAX;
            return self.read_initial_state(0);
        }
        let served = self.served.unwrap_or(self.time_of_recovery());
        self.phases.recovered.get_or_insert(served);
        if deaths == 0
            && (self.plan.schedule.wait.awaits_convergence || self.awaits_lagging_write())
        {
            self.wait.continue_with(Stage::Convergence);
            self.converge(self.wait.since + self.plan.oracle.settle);
        } else {
            self.recovered(deaths);
        }
    }

    /// Whether to repeat the final reads because a missing write may be stale and not lost. That matters if stale reads can be accepted.
    fn awaits_lagging_write(&self) -> bool {
        self.plan.rereads_lagging_keys()
            && self.now < self.wait.usual
            && self.so_far().is_some_and(|so_far| may_lag(self.plan, &so_far))
    }

    /// Repeats the final reads if they still miss writes and time remains. `round` is when the reads that just ended began.
    pub(super) fn converge(&mut self, round: Nanos) {
        let (history, phases) = (self.recorder.known(), Phases { end: self.now, ..self.phases });
        let so_far = Execution { history, phases, ..Execution::default() }.into();
        let is_pending = (self.plan.schedule.wait.awaits_convergence
            && lacks_writes(self.plan, &so_far, round))
            || self.awaits_lagging_write();
        if !is_pending {
            self.pass_stage();
        }
        if matches!(self.phase, Phase::Convergence { .. }) {
            self.record_samples(Samples::new(Stage::Convergence, self.wait.since, round));
        }
        let next = if is_pending { self.retry(Pace::Round, round, None) } else { None };
        let Some(round) = next else { return self.recovered(0) };
        self.phase = Phase::Convergence { round };
        self.set_reads(self.plan.last_reads());
        self.wake(round, Alarm::Client(self.reader()));
    }
}

//! The survey: which operations succeed at which node, before the faults and again after them.
//!
//! A *trial* sends one operation to one node several times in a row, and a *pass* has a trial for each
//! operation and node. The baseline is the pass at which the results have stopped changing. After the faults,
//! passes repeat until each operation succeeds at as many nodes as in the baseline, and as often in a row.
//!
//! A server may fail some requests without any fault. Its longest streak of successes is then chance, so only its shortest is required.

use super::Pace;
use chaos_checker::EventType;
use chaos_client::Completion;
use chaos_node::behaviour::{self, Api};
use chaos_node::{Nanos, NodeId, Op, Operation, Profile, Rng, Value, Values};
use chaos_plan::facts::probe::{Outcome, Probe, Sample, Samples, Stage, lost};
use chaos_plan::plan::http::HttpRules;
use chaos_plan::plan::{AllowedLoss, Plan, PlannedOperation};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How long to wait, before the faults, for a node that does not respond. It may be a standby that never will.
const SILENCE: Nanos = Nanos::from_secs(2);

/// The errors tolerated per operation and node if, before the faults, an operation both succeeded and failed at one node.
const FLAKY_ERRORS: usize = 3;

type Pass = BTreeMap<Probe, Vec<Sample>>;

pub(super) struct Survey<'a> {
    plan: &'a Plan,
    /// The pairs of node and operation to try, in order. Writes come first, so that the reads can return their values.
    trials: Vec<(NodeId, &'static Operation)>,
    /// The write operation whose values later reads must return, if it is among the operations to try.
    probe: Option<behaviour::Probe>,
    values: Values,
    rng: Rng,
    baseline: Pass,
    /// How often an operation must succeed in a row. Before the faults, this drops to the fewest successes seen between two errors.
    streak: usize,
    is_flaky: bool,
    /// The operations that have succeeded at each node before the faults.
    served: BTreeSet<(NodeId, &'static str)>,
    /// The refusals seen before the faults that the workload declares legitimate, by operation and kind. True if the
    /// node also served the operation, as when stock runs out: that counts as a success. A follower's refusal does not.
    refusals: BTreeMap<(&'static str, String), bool>,
    round: Round,
    has_aged: bool,
    pub(super) pass_began: Nanos,
    pub(super) has_response: bool,
}

/// The state of the survey either before or after the faults: a series of passes, each of which tries every operation at every node.
#[derive(Default)]
struct Round {
    began: Nanos,
    follows_faults: bool,
    /// Whether the first error ends the attempts at an operation and node. After the faults, every second pass does so.
    tries_once: bool,
    /// The pairs of node and operation that remain to be tried in this pass; the first pair is being tried.
    queue: VecDeque<(NodeId, &'static Operation)>,
    streak: Streak,
    pass: Pass,
    /// The number of writes attempted so far. `writes` is the value that this count had at the last successful write.
    attempts: u32,
    writes: u32,
    /// The acknowledged values of the write that tests visibility. A read must return one of these values.
    written: Vec<Value>,
    /// The first value that each node returned for a counter. Increments are indistinguishable, so a larger value shows a new write.
    sums: BTreeMap<NodeId, i64>,
    /// Whether the write that tests visibility got a refusal that the workload declares, so that reads may have no new value to return.
    was_refused: bool,
    /// For each checked ability, the samples of the first pass after the faults in which it worked as well as before the faults.
    restored: Pass,
    /// The pairs of operation and node that have reached the required streak of successes. When tried again, one success suffices.
    proven: BTreeSet<(&'static str, NodeId)>,
    /// The operations that have succeeded, and those with a declared refusal that first occurred after the faults.
    succeeded: BTreeSet<&'static str>,
    newly_refused: BTreeSet<&'static str>,
}

/// The results so far of the consecutive requests that try one operation at one node.
#[derive(Default)]
struct Streak {
    length: usize,
    longest: usize,
    failures: Vec<Outcome>,
    has_responded: bool,
    /// The error message if a read succeeded, but returned none of the new writes.
    stale: Option<String>,
}

impl<'a> Survey<'a> {
    pub(super) fn new(plan: &'a Plan, profile: &Profile, now: Nanos) -> Option<Survey<'a>> {
        let all = plan.baseline.operations.iter().filter_map(|f| profile.operation(f));
        let (reads, mut writes): (Vec<&Operation>, Vec<_>) = all.partition(|it| it.reads);
        let probe = Api::of(profile).probe;
        // Repeat the write whose value reads must return after the other writes, which may overwrite or remove that value.
        let shown = writes.iter().position(|it| probe.is_some_and(|probe| probe.write == it.f));
        writes.extend(shown.filter(|at| at + 1 < writes.len()).map(|at| writes[at]));
        let mut trials = Vec::new();
        for operations in [writes, reads] {
            for node in (1..=plan.serving()).map(NodeId) {
                trials.extend(operations.iter().map(|operation| (node, *operation)));
            }
        }
        let (mut baseline, mut queue) = (Pass::new(), VecDeque::from(trials.clone()));
        if plan.starts_without_survey() {
            queue.clear();
            for sample in &plan.baseline.required {
                baseline.entry(sample.probe.clone()).or_default().push(sample.clone());
            }
        }
        (!trials.is_empty() && !plan.load.final_reads.is_empty()).then(|| Survey {
            plan,
            probe: shown.and(probe),
            values: Values::new(plan.nodes, 1).above(plan.baseline.values_above),
            rng: Rng::stream(plan.id.seed, "baseline"),
            baseline,
            streak: streak_length(plan),
            is_flaky: false,
            served: BTreeSet::new(),
            refusals: BTreeMap::new(),
            round: Round { began: now, queue, ..Round::default() },
            trials,
            has_aged: plan.schedule.start.stays_recent,
            pass_began: now,
            has_response: false,
        })
    }

    /// Starts the survey again after the faults, to compare its results with those from before the faults.
    pub(super) fn repeat(&mut self, now: Nanos) {
        let mut required = Pass::new();
        for sample in &self.plan.baseline.required {
            if self.baseline.contains_key(&sample.probe) && sample.node.0 <= self.plan.serving() {
                required.entry(sample.probe.clone()).or_default().push(sample.clone());
            }
        }
        for (probe, samples) in &required {
            if successes(&required, probe) > successes(&self.baseline, probe) {
                self.baseline.insert(probe.clone(), samples.clone());
            }
        }
        let queue = self.trials.clone().into();
        self.round = Round { began: now, follows_faults: true, queue, ..Round::default() };
        self.pass_began = now;
    }

    /// Begins another pass over all operations and nodes, and returns the first request of that pass.
    pub(super) fn begin_pass(&mut self, at: Nanos) -> Option<PlannedOperation> {
        (self.round.queue, self.round.pass) = (self.trials.clone().into(), Pass::new());
        (self.pass_began, self.round.tries_once) =
            (at, self.round.follows_faults && !self.round.tries_once);
        self.next()
    }

    /// The survey's next request. None once every operation has been tried at every node.
    pub(super) fn next(&mut self) -> Option<PlannedOperation> {
        let &(node, operation) = self.round.queue.front()?;
        // A store may have lost only some of its shards, so the writes of a streak go to different keys.
        let keys = self.plan.own_keys().iter();
        let is_probe = self.probe.is_some_and(|probe| probe.write == operation.f);
        let key = keys.cycle().nth(if is_probe { self.round.streak.length } else { 0 })?;
        let key = if operation.keyless { &Value::Nil } else { key };
        let value = (operation.argument)(&mut self.values, &mut self.rng);
        let op = Op { f: operation.f.to_owned(), key: key.clone(), value };
        Some(PlannedOperation { op, first: Some(node), ..self.plan.read_of(key) })
    }

    /// When to try all operations again before the faults. None if the baseline (the record of what works without faults) is complete.
    pub(super) fn next_baseline_pass(&mut self, now: Nanos) -> Option<Nanos> {
        if self.plan.starts_without_survey() {
            return None;
        }
        let has_settled = self.has_settled(now);
        // A crash may lose all writes within the `may_lose` window, so wait until the survey's first writes are older than that window.
        if let Some(window) = self.plan.oracle.allowed_loss.and_then(AllowedLoss::window)
            && !std::mem::replace(&mut self.has_aged, true)
        {
            self.round = Round { began: now + window, ..Round::default() };
            return Some(now + window);
        }
        (!has_settled).then(|| now + Pace::Request.pause(now - self.round.began))
    }

    /// Stores the latest results as the baseline (what works before the faults). Returns whether the results have stopped changing.
    fn has_settled(&mut self, now: Nanos) -> bool {
        let previous = std::mem::replace(&mut self.baseline, self.round.pass.clone());
        // If a node or an operation stopped working even before the faults, keep its earlier, better result, which is then still required.
        for (probe, earlier) in &previous {
            let (then, count) = (successes(&previous, probe), successes(&self.baseline, probe));
            if count < then && (count == 0 || *probe == Probe::Responds) {
                self.baseline.insert(probe.clone(), earlier.clone());
            }
        }
        let waited = now.saturating_sub(self.round.began);
        let is_settled = |(probe, trials): (&Probe, &Vec<_>)| {
            let count = successes(&self.baseline, probe);
            let wait = match probe {
                Probe::Responds => SILENCE,
                Probe::ShowsWrites => self.plan.oracle.settle,
                _ => Nanos::ZERO,
            };
            let is_same = !previous.is_empty() && count == successes(&previous, probe);
            count == trials.len() || (is_same && waited >= wait)
        };
        self.baseline.iter().all(is_settled) || waited > SILENCE + self.plan.oracle.settle
    }

    pub(super) fn is_restored(&mut self) -> bool {
        let Round { pass, restored, .. } = &mut self.round;
        for (probe, before) in &self.baseline {
            // Samples may be missing for a follow-up operation such as `ack`, if no request of this pass led to that operation.
            let after = pass.get(probe).map_or(&[][..], |samples| samples);
            if lost(before, after).is_empty() {
                restored.entry(probe.clone()).or_insert_with(|| after.to_vec());
            }
        }
        restored.len() == self.baseline.len()
    }

    /// Records the result of a request, and moves on to the next operation or node once the current pair's outcome is clear.
    pub(super) fn record(&mut self, op: &Op, done: &Completion, status: Option<u16>) {
        let has_response = std::mem::take(&mut self.has_response);
        let Some(&(node, operation)) = self.round.queue.front() else { return };
        let refusal = declared_refusal(self.plan, done, status).map(|kind| (operation.f, kind));
        let is_ok = done.kind == EventType::Ok;
        if !operation.reads {
            self.round.attempts += 1;
            self.round.writes = if is_ok { self.round.attempts } else { self.round.writes };
        }
        if !self.round.follows_faults {
            self.served.extend(is_ok.then_some((node, operation.f)));
            if let Some(refusal) = refusal.clone() {
                *self.refusals.entry(refusal).or_default() |=
                    self.served.contains(&(node, operation.f));
            }
        }
        self.round.succeeded.extend(is_ok.then_some(operation.f));
        let works = is_ok || refusal.is_some_and(|kind| self.excuses(&kind));
        let Round {
            written, sums, was_refused, streak, tries_once, follows_faults, proven, ..
        } = &mut self.round;
        match self.probe {
            Some(probe) if op.f == probe.write && is_ok => written.push(op.value.clone()),
            Some(probe) if op.f == probe.write => *was_refused |= works,
            Some(probe) if op.f == self.plan.load.read && is_ok => {
                let shows = match done.value {
                    Value::Int(sum) => sum > *sums.entry(node).or_insert(sum),
                    _ => written.iter().any(|value| (probe.shows)(&done.value, value)),
                };
                if !shows && !*was_refused {
                    streak.stale = Some(written.first().map_or_else(String::new, |first| {
                        format!("{first} was acknowledged, but `{}` returned {}", op.f, done.value)
                    }));
                }
            }
            _ => {}
        }
        streak.has_responded |= has_response;
        if !works && has_response && streak.longest > 0 && !*follows_faults {
            self.is_flaky = true;
            if !streak.failures.is_empty() {
                self.streak = self.streak.min(streak.length.max(1));
            }
        }
        streak.length = if works { streak.length + 1 } else { 0 };
        streak.longest = streak.longest.max(streak.length);
        if !works {
            let reason = done.setback.as_ref().or(done.error.as_ref()).cloned().unwrap_or_default();
            streak.failures.push(match has_response {
                true => Outcome::of_error(self.plan, &reason, status),
                false => Outcome::Fails(reason),
            });
        }
        // One error response per operation and node is normally tolerated. Otherwise identical passes could always hit the same refusal of
        // a server that refuses, say, every tenth request.
        let tolerated = match self.is_flaky && has_response {
            true => FLAKY_ERRORS,
            false => usize::from(streak.has_responded && !*tries_once),
        };
        let is_balanced = operation.reads && self.plan.serving() < self.plan.nodes;
        let needed =
            if proven.contains(&(operation.f, node)) && !is_balanced { 1 } else { self.streak };
        if streak.length >= needed || streak.failures.len() > tolerated {
            self.end_trial(needed);
        }
    }

    /// Whether a declared refusal of an operation counts as a success.
    fn excuses(&mut self, refusal @ (f, _): &(&'static str, String)) -> bool {
        if let Some(is_success) = self.refusals.get(refusal) {
            return *is_success;
        }
        self.round.newly_refused.insert(f);
        !self.plan.schedule.wait.needs_success || self.round.succeeded.contains(f)
    }

    /// Records the result of an operation that only follows another, such as `ack` or `release`.
    pub(super) fn record_follow_up(&mut self, op: &Op, done: &Completion, status: Option<u16>) {
        let has_response = std::mem::take(&mut self.has_response);
        if self.plan.baseline.operations.contains(&op.f) {
            return;
        }
        let reason = done.error.clone().unwrap_or_default();
        let outcome = match done.kind {
            EventType::Ok if done.value == Value::Bool(false) => {
                Outcome::Fails("it returned false".to_owned())
            }
            EventType::Ok => Outcome::Works,
            _ if has_response => Outcome::of_error(self.plan, &reason, status),
            _ => Outcome::Fails(reason),
        };
        // A follow-up such as `ack` may succeed at any node, so only one sample is kept, which is a success if any request succeeded.
        let probe = Probe::Succeeds(op.f.clone());
        if successes(&self.round.pass, &probe) == 0 {
            let before = self.baseline.get(&probe).and_then(|samples| samples.first());
            let node = before.map_or(done.node, |sample| sample.node);
            self.round.pass.insert(probe.clone(), vec![Sample { probe, node, outcome }]);
        }
    }

    fn end_trial(&mut self, needed: usize) {
        let Round { pass, queue, streak, follows_faults, proven, .. } = &mut self.round;
        let Streak { longest, mut failures, has_responded, stale, .. } = std::mem::take(streak);
        let Some((node, operation)) = queue.pop_front() else { return };
        let has_succeeded = longest > 0;
        let is_reliable = if *follows_faults { longest >= needed } else { has_succeeded };
        if is_reliable && *follows_faults {
            proven.insert((operation.f, node));
        }
        let failure = failures.pop().unwrap_or(Outcome::Works);
        let unless = |works: bool| if works { Outcome::Works } else { failure.clone() };
        let mut add = |probe: Probe, outcome: Outcome| {
            pass.entry(probe.clone()).or_default().push(Sample { probe, node, outcome });
        };
        // Skip the remaining writes to a node that did not respond, since each would cost a timeout.
        let is_skipped =
            |(at, next): &mut (NodeId, &Operation)| !has_responded && *at == node && !next.reads;
        let skipped = std::iter::from_fn(|| queue.pop_front_if(is_skipped).map(|(_, next)| next));
        for Operation { f, .. } in [operation].into_iter().chain(skipped) {
            add(Probe::Succeeds((*f).to_owned()), unless(has_succeeded));
            add(Probe::Reliable((*f).to_owned()), unless(is_reliable));
        }
        if operation.f == self.plan.load.read {
            add(Probe::Responds, unless(has_responded));
            if self.probe.is_some() {
                add(Probe::ShowsWrites, stale.map_or(unless(has_succeeded), Outcome::Fails));
            }
        }
    }

    pub(super) fn readable_nodes(&self) -> BTreeSet<NodeId> {
        let reads = self
            .round
            .pass
            .get(&Probe::Succeeds(self.plan.load.read.clone()))
            .into_iter()
            .flatten();
        reads.filter(|sample| sample.works()).map(|sample| sample.node).collect()
    }

    /// Describes which operations succeed at a node before the faults, as a line for that node's log.
    pub(super) fn baseline_of(&self, node: NodeId) -> String {
        let describe = |(probe, trials): (&Probe, &Vec<Sample>)| {
            let Probe::Succeeds(f) = probe else { return None };
            Some(match trials.iter().find(|it| it.node == node && !it.works()) {
                Some(sample) => format!("`{f}` fails ({})", sample.reason()),
                None => format!("`{f}` succeeds"),
            })
        };
        self.baseline.iter().filter_map(describe).collect::<Vec<_>>().join(", ")
    }

    /// Which operations succeeded at which node, before the faults and after them, for the recovery check.
    pub(super) fn samples(&self, now: Nanos) -> Samples {
        let mut pass = self.round.pass.clone();
        pass.extend(self.round.restored.clone());
        let [before, after] =
            [&self.baseline, &pass].map(|all| all.values().flatten().cloned().collect());
        let Round { began, writes, .. } = self.round;
        let refused = self.round.newly_refused.difference(&self.round.succeeded);
        let served = refused.filter(|f| self.served.iter().any(|(_, own)| own == *f));
        let only_refused = served.map(|f| (*f).to_owned()).collect();
        let samples = Samples::new(Stage::Operations, began, now);
        Samples { before, after, writes, only_refused, ..samples }
    }
}

/// The HTTP status or regular expression that matches this failure, if the workload declares it as a
/// legitimate refusal. For example, a server that has sold its stock refuses orders, and is healthy.
pub(super) fn declared_refusal(
    plan: &Plan,
    done: &Completion,
    status: Option<u16>,
) -> Option<String> {
    let reason =
        done.error.as_ref().filter(|_| done.kind == EventType::Fail && done.setback.is_none())?;
    let rules = plan.target.server().and_then(|server| server.http());
    let mut statuses = rules.into_iter().flat_map(HttpRules::client_errors);
    let status = statuses.find(|it| Some(*it) == status);
    status.map(|status| status.to_string()).or_else(|| {
        let patterns = plan.oracle.refusals.patterns(&plan.oracle.model).ok()?;
        Some(patterns.iter().find(|(pattern, _)| pattern.is_match(reason))?.0.to_string())
    })
}

fn successes(pass: &Pass, probe: &Probe) -> usize {
    pass.get(probe).into_iter().flatten().filter(|sample| sample.works()).count()
}

/// How often an operation must succeed in a row: at least once per backend node, since clients may talk to a load balancer.
fn streak_length(plan: &Plan) -> usize {
    // A queue may lose a first message on a connection that the faults have broken.
    let least = if plan.oracle.allowed_loss == Some(AllowedLoss::Messages) { 5 } else { 1 };
    usize::from(plan.nodes.saturating_sub(plan.serving()))
        .max(plan.baseline.streak as usize)
        .max(least)
}

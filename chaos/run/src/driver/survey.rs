//! Which operations work at which node: before the faults, and again after them.
//!
//! A *pass* tries each operation at each node. The baseline is the pass at which the results have settled. After the
//! faults, passes repeat until each operation has succeeded as often as then.

use super::Pace;
use chaos_checker::EventType;
use chaos_client::Completion;
use chaos_node::behaviour::{self, Api};
use chaos_node::{Nanos, NodeId, Op, Operation, Profile, Rng, Value, Values};
use chaos_plan::facts::probe::{Outcome, Probe, Sample, Samples, Stage, lost};
use chaos_plan::plan::http::HttpRules;
use chaos_plan::plan::{AllowedLoss, Plan, PlannedOperation};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How long the baseline waits for a node that does not respond, which may be a standby.
const SILENCE: Nanos = Nanos::from_secs(2);

type Pass = BTreeMap<Probe, Vec<Sample>>;

/// What the backend has seen of the present trial.
#[derive(Clone, Copy, Default)]
pub(super) struct Response {
    pub(super) has_arrived: bool,
    /// Its HTTP status.
    pub(super) status: Option<u16>,
}

pub(super) struct Survey<'a> {
    plan: &'a Plan,
    /// The trials of a pass: writes first, so that reads can show them.
    trials: Vec<(NodeId, &'static Operation)>,
    /// The write that reads can show.
    probe: Option<behaviour::Probe>,
    values: Values,
    rng: Rng,
    baseline: Pass,
    /// The declared refusals of the baseline, by operation. They mark followers, so they are no success.
    of_followers: BTreeSet<(&'static str, String)>,
    round: Round,
    has_aged: bool,
}

/// The passes before the faults, or those after them.
#[derive(Default)]
struct Round {
    began: Nanos,
    /// After the faults: a pass that begins later than this is the last.
    deadline: Option<Nanos>,
    /// When a pass began after the deadline. It is the last, unless a busy machine has extended that since.
    last_pass: Option<Nanos>,
    /// The first is under way.
    queue: VecDeque<(NodeId, &'static Operation)>,
    pass: Pass,
    written: Vec<Value>,
    /// The first value of a counter at each node. Its additions are all alike, so it shows them by growing.
    sums: BTreeMap<NodeId, i64>,
    /// Whether the write was rightly refused, so that reads may have nothing new to show.
    was_refused: bool,
    /// For each probe, the first pass that showed no loss.
    restored: Pass,
}

impl<'a> Survey<'a> {
    /// None if the plan has no operations to try.
    pub(super) fn new(plan: &'a Plan, profile: &Profile, now: Nanos) -> Option<Survey<'a>> {
        let all = plan.baseline.operations.iter().filter_map(|f| profile.operation(f));
        let (reads, mut writes): (Vec<&Operation>, Vec<_>) = all.partition(|it| it.reads);
        let probe = Api::of(profile).probe;
        // The others may remove its value.
        let shown = writes.iter().position(|it| probe.is_some_and(|probe| probe.write == it.f));
        writes.extend(shown.filter(|at| at + 1 < writes.len()).map(|at| writes[at]));
        let mut trials = Vec::new();
        for operations in [writes, reads] {
            for node in (1..=plan.serving()).map(NodeId) {
                for operation in &operations {
                    trials.extend(std::iter::repeat_n((node, *operation), repeats(plan)));
                }
            }
        }
        (!trials.is_empty() && !plan.final_reads.is_empty()).then(|| Survey {
            plan,
            probe: shown.and(probe),
            values: Values::new(plan.nodes, 1).above(plan.baseline.values_above),
            rng: Rng::stream(plan.seed, "baseline"),
            baseline: Pass::new(),
            of_followers: BTreeSet::new(),
            round: Round { began: now, queue: trials.clone().into(), ..Round::default() },
            trials,
            has_aged: plan.baseline.stays_recent,
        })
    }

    /// Begins the passes after the faults.
    pub(super) fn repeat(&mut self, now: Nanos, deadline: Nanos) {
        let queue = self.trials.clone().into();
        self.round = Round { began: now, deadline: Some(deadline), queue, ..Round::default() };
    }

    /// Changes the deadline of those passes.
    pub(super) fn wait_until(&mut self, deadline: Nanos) {
        self.round.deadline = Some(deadline);
    }

    /// The next trial and its time. None if the round is over.
    pub(super) fn next(&mut self, now: Nanos) -> Option<(Nanos, PlannedOperation)> {
        let at = if self.round.queue.is_empty() { self.next_pass(now)? } else { now };
        let (node, operation) = self.round.queue[0];
        let key = if operation.keyless { &Value::Nil } else { &self.plan.final_reads[0] };
        let value = (operation.argument)(&mut self.values, &mut self.rng);
        let op = Op { f: operation.f.to_owned(), key: key.clone(), value };
        Some((at, PlannedOperation { op, first: Some(node), ..self.plan.read_of(key) }))
    }

    fn next_pass(&mut self, now: Nanos) -> Option<Nanos> {
        // A crash may lose all recent writes, so those of the first pass must be old when the faults begin.
        if let Some(window) = self.plan.allowed_loss.and_then(AllowedLoss::window)
            && !std::mem::replace(&mut self.has_aged, true)
        {
            self.round = Round {
                began: now + window,
                queue: self.trials.clone().into(),
                ..Round::default()
            };
            return Some(now + window);
        }
        let is_over = match self.round.deadline {
            None => self.has_settled(now),
            Some(deadline) => self.is_restored() || self.round.last_pass >= Some(deadline),
        };
        if is_over {
            return None;
        }
        let round = &mut self.round;
        let start = now + Pace::Request.pause(now - round.began);
        round.last_pass = round.deadline.is_some_and(|deadline| start >= deadline).then_some(start);
        (round.queue, round.pass) = (self.trials.clone().into(), Pass::new());
        Some(start)
    }

    /// Takes the pass as the baseline. Returns whether another one would add nothing.
    fn has_settled(&mut self, now: Nanos) -> bool {
        let previous = std::mem::replace(&mut self.baseline, self.round.pass.clone());
        let waited = now.saturating_sub(self.round.began);
        let is_settled = |(probe, trials): (&Probe, &Vec<_>)| {
            let count = successes(&self.baseline, probe);
            let wait = match probe {
                Probe::Responds => SILENCE,
                Probe::ShowsWrites => self.plan.settle,
                _ => Nanos::ZERO,
            };
            let is_same = !previous.is_empty() && count == successes(&previous, probe);
            count == trials.len() || (is_same && waited >= wait)
        };
        self.baseline.iter().all(is_settled) || waited > SILENCE + self.plan.settle
    }

    pub(super) fn is_restored(&mut self) -> bool {
        let Round { pass, restored, .. } = &mut self.round;
        for (probe, before) in &self.baseline {
            if lost(before, &pass[probe]).is_empty() {
                restored.entry(probe.clone()).or_insert_with(|| pass[probe].clone());
            }
        }
        restored.len() == self.baseline.len()
    }

    /// Takes the result of the trial under way.
    pub(super) fn record(&mut self, op: &Op, done: &Completion, response: Response) {
        let has_responded = response.has_arrived;
        let Some((node, operation)) = self.round.queue.pop_front() else { return };
        let reason = done.setback.as_ref().or(done.error.as_ref()).cloned().unwrap_or_default();
        let refusal =
            declared_refusal(self.plan, done, response.status).map(|kind| (operation.f, kind));
        self.of_followers.extend(refusal.clone().filter(|_| self.round.deadline.is_none()));
        let is_ok = done.kind == EventType::Ok;
        let Round { pass, written, sums, queue, was_refused, .. } = &mut self.round;
        let is_refused = !is_ok && has_responded && Outcome::may_be_refusal(response.status);
        let mut add = |probe: Probe, holds: bool, reason: &str| {
            let outcome = match (holds, is_refused) {
                (true, _) => Outcome::Works,
                (false, true) => {
                    Outcome::Refused { reason: reason.to_owned(), status: response.status }
                }
                (false, false) => Outcome::Fails(reason.to_owned()),
            };
            pass.entry(probe.clone()).or_default().push(Sample { probe, node, outcome });
        };
        let works = is_ok || refusal.is_some_and(|it| !self.of_followers.contains(&it));
        add(Probe::Succeeds(operation.f.to_owned()), works, &reason);
        if operation.f == self.plan.read {
            add(Probe::Responds, has_responded, &reason);
        }
        match self.probe {
            Some(probe) if op.f == probe.write && is_ok => written.push(op.value.clone()),
            Some(probe) if op.f == probe.write => *was_refused |= works,
            Some(probe) if op.f == self.plan.read => {
                let shows = match done.value {
                    Value::Int(sum) => sum > *sums.entry(node).or_insert(sum),
                    _ => written.iter().any(|value| (probe.shows)(&done.value, value)),
                };
                let stale = written.first().map(|first| {
                    format!("{first} was acknowledged, but `{}` returned {}", op.f, done.value)
                });
                let holds = is_ok && (shows || *was_refused);
                add(Probe::ShowsWrites, holds, &stale.filter(|_| is_ok).unwrap_or(reason.clone()));
            }
            _ => {}
        }
        // Each of its other writes would cost a timeout.
        while let Some((_, skipped)) =
            queue.pop_front_if(|(at, next)| !has_responded && *at == node && !next.reads)
        {
            add(Probe::Succeeds(skipped.f.to_owned()), false, &reason);
        }
    }

    /// The nodes at which a read of the last pass has succeeded.
    pub(super) fn readable_nodes(&self) -> BTreeSet<NodeId> {
        let reads =
            self.round.pass.get(&Probe::Succeeds(self.plan.read.clone())).into_iter().flatten();
        reads.filter(|sample| sample.works()).map(|sample| sample.node).collect()
    }

    /// What works at a node before the faults, for its log.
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

    /// The result of the passes after the faults.
    pub(super) fn samples(self, now: Nanos) -> Samples {
        let Round { began, mut pass, restored, .. } = self.round;
        pass.extend(restored);
        let [before, after] = [self.baseline, pass].map(|it| it.into_values().flatten().collect());
        Samples {
            stage: Stage::Operations,
            began,
            settled: now,
            before,
            after,
            unfinished: BTreeSet::new(),
        }
    }
}

/// The status or the pattern by which the workload declares a refusal. A server that has sold its stock refuses
/// orders, and works.
pub(super) fn declared_refusal(
    plan: &Plan,
    done: &Completion,
    status: Option<u16>,
) -> Option<String> {
    let reason =
        done.error.as_ref().filter(|_| done.kind == EventType::Fail && done.setback.is_none())?;
    let rules = plan.target.server.as_ref().and_then(|server| server.http());
    let mut statuses = rules.into_iter().flat_map(HttpRules::client_errors);
    let status = statuses.find(|it| Some(*it) == status);
    status.map(|status| status.to_string()).or_else(|| {
        let patterns = plan.refusals.patterns(&plan.model).ok()?;
        Some(patterns.iter().find(|(pattern, _)| pattern.is_match(reason))?.0.to_string())
    })
}

fn successes(pass: &Pass, probe: &Probe) -> usize {
    pass.get(probe).into_iter().flatten().filter(|sample| sample.works()).count()
}

/// How often an operation is tried in a row. The node that clients talk to may balance the load over all others.
fn repeats(plan: &Plan) -> usize {
    // A queue may lose a first message on a connection that the faults have broken.
    let least = if plan.allowed_loss == Some(AllowedLoss::Messages) { 5 } else { 1 };
    usize::from(plan.nodes.saturating_sub(plan.serving())).max(least)
}

//! The state of shrinking, and the one place that executes, caches, counts and accepts candidate plans.

use super::ddmin::ddmin;
use super::failed::Failed;
use super::{Deadline, Shrunk, Trials, reseeded};
use crate::experiment::Cost;
use crate::experiment::vary::{Fork, neighbour, reschedule};
use crate::facts::Recorded;
use crate::plan::{Machine, Plan, Size};
use crate::targets::Targets;
use crate::world::{World, WorldKind};
use chaos_node::Nanos;
use chaos_property::Evidence;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// The number of schedules in which a candidate script is executed, to measure how reliably it fails.
pub(super) const SCHEDULES: usize = 3;

/// The number of trials with the counterexample that finding its faults and measuring its failure rate take.
const LATER_TRIALS: u64 = 12;

type Stop<'a> = dyn Fn() -> bool + Sync + 'a;
/// A function that builds the candidate plan for an index.
pub(super) type Candidates<'a> = dyn Fn(usize) -> Plan + Sync + 'a;

/// How candidates are executed and judged.
#[derive(Clone, Copy)]
pub(super) struct Oracle<'a> {
    pub world: &'a dyn World,
    pub targets: &'a Targets,
    pub deadline: &'a Deadline,
    pub judge: &'a (dyn Fn(&Plan, &Recorded, &Stop<'_>) -> Option<Evidence> + Sync),
    /// How many times each candidate is executed. Only real time needs more than one execution.
    pub repeats: usize,
    /// Whether the violated property has a time limit, as `recovery` does.
    pub is_timed: bool,
    /// How long the execution of a candidate waits for a cluster that does not recover.
    pub overtime: Nanos,
}

/// The number of trials and of accepted candidates for each shrinking pass, by the name of the pass.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassLog(BTreeMap<String, Counts>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Counts {
    trials: usize,
    /// The number of candidates that were accepted.
    gains: usize,
}

impl PassLog {
    pub fn trials(&self) -> usize {
        self.0.values().map(|counts| counts.trials).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn extend(&mut self, other: &PassLog) {
        for (name, counts) in &other.0 {
            self.add(name, *counts);
        }
    }

    fn add(&mut self, name: &str, more: Counts) {
        if more.trials > 0 {
            let counts = self.0.entry(name.to_owned()).or_default();
            counts.trials += more.trials;
            counts.gains += more.gains;
        }
    }
}

pub(super) struct Shrinker<'a> {
    /// The smallest failing plan so far. `failed` is its execution.
    pub plan: Plan,
    pub failed: Failed,
    /// The number of schedules in which `plan` is known to fail.
    pub failures: usize,
    pub oracle: Oracle<'a>,
    /// The number of schedules in which a candidate is tried before it is rejected. Any change can make a rare race go away.
    pub attempts: usize,
    /// The maximum number of chunks into which delta debugging splits a list.
    pub pieces: usize,
    /// Whether a deadline may end shrinking once the plan is small enough to read.
    pub may_stop_early: bool,
    /// Whether a candidate was skipped for lack of work or time.
    pub is_incomplete: bool,
    progress: &'a mut dyn FnMut(&Plan, &Recorded),
    /// A cache of the plans that have passed in deterministic mode, by `identity`, so that none is executed twice.
    passed: BTreeSet<String>,
    counts: Counts,
    /// The work that the finding must have left when the present pass ends.
    floor: u64,
    /// The cost of the most expensive trial of the last batch, from which the length of the next batch follows.
    trial_cost: u64,
    log: PassLog,
    /// The number of calls of [`Shrinker::consider`] so far. Each call derives its seeds from this number.
    turn: u64,
}

impl<'a> Shrinker<'a> {
    pub fn new(
        plan: Plan,
        failed: Failed,
        oracle: Oracle<'a>,
        progress: &'a mut dyn FnMut(&Plan, &Recorded),
    ) -> Self {
        Shrinker {
            plan,
            failed,
            failures: 1,
            oracle,
            attempts: 1,
            pieces: usize::MAX,
            may_stop_early: true,
            is_incomplete: false,
            progress,
            passed: BTreeSet::new(),
            counts: Counts::default(),
            floor: 0,
            trial_cost: oracle.deadline.work.total() / 100,
            log: PassLog::default(),
            turn: 0,
        }
    }

    pub fn is_exact(&self) -> bool {
        self.oracle.world.kind() == WorldKind::Exact
    }

    pub fn gains(&self) -> usize {
        self.counts.gains
    }

    pub fn is_over(&self) -> bool {
        self.room() == 0 || self.stop()()
    }

    /// The work that the present pass may still spend. A campaign keeps some for the steps after shrinking, but at most half.
    fn room(&self) -> u64 {
        let Deadline { work, keeps_slack, .. } = self.oracle.deadline;
        let later = LATER_TRIALS * Cost::of(&self.plan, &self.failed.execution).run;
        let kept = if *keeps_slack { later.min(work.total() / 2) } else { 0 };
        work.left().saturating_sub(self.floor.max(kept))
    }

    fn stop(&self) -> impl Fn() -> bool + Sync + use<'a> {
        let Oracle { world, deadline, .. } = self.oracle;
        let is_enough = self.may_stop_early
            && deadline.ends_when_readable
            && Size::of(&self.plan).is_readable();
        move || is_enough || deadline.is_over() || world.breakdown().is_some()
    }

    /// Limits some passes to half of the remaining work, so that they cannot starve what follows.
    pub fn with_half<T>(&mut self, passes: impl FnOnce(&mut Self) -> T) -> T {
        self.with_floor(self.oracle.deadline.work.left() - self.room().div_ceil(2), passes)
    }

    /// Lets some passes exceed the share of the enclosing ones.
    pub fn with_all<T>(&mut self, passes: impl FnOnce(&mut Self) -> T) -> T {
        self.with_floor(0, passes)
    }

    fn with_floor<T>(&mut self, floor: u64, passes: impl FnOnce(&mut Self) -> T) -> T {
        let outer = std::mem::replace(&mut self.floor, floor);
        let result = passes(self);
        self.floor = outer;
        result
    }

    pub fn pass(&mut self, name: &str, pass: impl FnOnce(&mut Self)) {
        let Counts { trials, gains } = self.counts;
        pass(self);
        self.log.add(
            name,
            Counts { trials: self.counts.trials - trials, gains: self.counts.gains - gains },
        );
    }

    /// Tries `count` candidates, adopts the first that fails as reliably as the current plan (more reliably, if it is larger), and
    /// returns its index. All candidates run under their own schedule before any runs under another.
    pub fn consider(
        &mut self,
        count: usize,
        attempts: usize,
        candidate: &Candidates<'_>,
    ) -> Option<usize> {
        self.turn += 1;
        let (is_exact, turn, failures, size) =
            (self.is_exact(), self.turn, self.failures, rank(&self.plan));
        let schedules =
            |plan: &Plan| if is_exact && plan.is_derived_script() { SCHEDULES } else { 1 };
        let needed = |plan: &Plan| failures + usize::from(rank(plan) > size);
        let trial = |number: usize| match (candidate(number % count), number / count) {
            (plan, _) if needed(&plan) > schedules(&plan) => None,
            (plan, 0) => Some(plan),
            (plan, attempt) if schedules(&plan) > 1 => Some(other_boot(&plan, attempt)),
            (plan, attempt) => {
                let seed = reseeded(plan.id.seed, turn, attempt);
                Some(reschedule(plan, Fork::Start, seed))
            }
        };
        let mut next = 0;
        loop {
            let (offset, failed) =
                self.first_failure(count * attempts - next, &|offset| trial(next + offset))?;
            let (index, plan) = ((next + offset) % count, trial(next + offset)?);
            // A pass that has found a failure may exceed its share, to learn how reliable that is.
            let reliability =
                |all: &mut Self| all.reliability(&plan, needed(&plan), schedules(&plan));
            if let Some(failures) = self.with_all(reliability) {
                (self.plan, self.failed, self.failures) = (plan, failed, failures);
                self.counts.gains += 1;
                (self.progress)(&self.plan, &self.failed.execution);
                return Some(index);
            }
            next += offset + 1;
        }
    }

    /// Counts the schedules in which `plan` fails, given that it failed in its own. `None` as soon as `needed` is out of reach.
    fn reliability(&mut self, plan: &Plan, needed: usize, schedules: usize) -> Option<usize> {
        // In real time a single failure may be due to a rare schedule, so the plan must fail a second time.
        if !self.oracle.world.kind().is_deterministic() {
            self.first_failure(1, &|_| Some(plan.clone()))?;
        }
        let mut possible = schedules;
        for number in 1..schedules {
            possible -=
                usize::from(self.first_failure(1, &|_| Some(other_boot(plan, number))).is_none());
            if possible < needed {
                return None;
            }
        }
        Some(possible)
    }

    fn first_failure(
        &mut self,
        count: usize,
        plan: &(dyn Fn(usize) -> Option<Plan> + Sync),
    ) -> Option<(usize, Failed)> {
        let Oracle { world, targets, judge, repeats, overtime, .. } = self.oracle;
        let (is_exact, stop, mut from) = (self.is_exact(), &self.stop(), 0);
        while from < count && !self.is_over() {
            let affordable = self.room().div_ceil(2 * self.trial_cost.max(1));
            let (length, passed) = (affordable.min((count - from) as u64) as usize, &self.passed);
            let begun = Mutex::new(BTreeMap::new());
            let untried = |execution: usize| {
                let mut plan = plan(from + execution / repeats)?;
                plan.limit_overtime(overtime);
                let identity = is_exact.then(|| identity(&plan));
                if identity.as_ref().is_some_and(|identity| passed.contains(identity)) {
                    return None;
                }
                begun.lock().unwrap_or_else(PoisonError::into_inner).insert(execution, identity);
                Some(plan)
            };
            let (found, costs) = Trials { world, targets, stop }.first_of_some(
                length * repeats,
                &untried,
                &|plan, execution| judge(plan, execution, stop),
            );
            self.trial_cost = costs.iter().map(|cost| cost.run).max().unwrap_or(self.trial_cost);
            for cost in costs {
                self.oracle.deadline.work.charge(cost);
            }
            // Ignore the trials after the first failure: how many had begun depends on the threads, and must not affect the result.
            let mut begun = begun.into_inner().unwrap_or_else(PoisonError::into_inner);
            begun
                .retain(|execution, _| found.as_ref().is_none_or(|found| *execution < found.index));
            self.counts.trials += begun.len() + usize::from(found.is_some());
            self.passed.extend(begun.into_values().flatten());
            if let Some(found) = found {
                return Some((
                    from + found.index / repeats,
                    Failed { execution: found.execution, evidence: found.what },
                ));
            }
            from += length;
        }
        self.is_incomplete |= from < count || stop();
        None
    }

    /// Ends the shrinking. `None` if the shrunk plan passes with the full wait for recovery, which means that the trials, with
    /// their shortened wait, mistook a late recovery for a missing one.
    pub fn finish(mut self, minimal: bool) -> Option<Shrunk> {
        let Oracle { world, targets, judge, overtime, .. } = self.oracle;
        let (is_out_of_time, plan) = (!minimal && self.stop()(), self.plan);
        if self.counts.gains > 0
            && plan.schedule.wait.overtime.is_some_and(|whole| whole.limit > overtime)
        {
            // This last check ignores interruptions and the budget, because stopping it would discard all that was gained.
            let whole =
                world.record_longer(&plan, &self.failed.execution, &|_, _| {}).or_else(|| {
                    let trials = Trials { world, targets, stop: &|| false };
                    Some(trials.first(1, &|_| plan.clone(), &|_, _| Some(()))?.execution)
                })?;
            judge(&plan, &whole, &|| false)?;
            self.failed.execution = whole;
        }
        Some(Shrunk {
            passes: self.log,
            minimal,
            is_out_of_time,
            ..Shrunk::unchanged(plan, Some(self.failed.execution))
        })
    }
}

/// The ways in which passes call [`Shrinker::consider`].
impl Shrinker<'_> {
    /// Replaces the plan, without a trial, by one that executes identically and only has further annotations.
    pub fn annotate(&mut self, plan: Plan) {
        self.plan = plan;
        (self.progress)(&self.plan, &self.failed.execution);
    }

    pub fn first_of(&mut self, plans: &[Plan]) -> Option<usize> {
        self.consider(plans.len(), self.attempts, &|index| plans[index].clone())
    }

    /// Whether any of these `count` plans fails. The current plan is not replaced.
    pub fn any_fails(&mut self, count: usize, plan: &Candidates<'_>) -> bool {
        self.first_failure(count, &|index| Some(plan(index))).is_some()
    }

    /// Removes the items of a list in the plan, such as its faults, that the failure does not need.
    pub fn thin<T: Clone + Sync>(
        &mut self,
        list: fn(&Plan) -> &[T],
        with: fn(Plan, Vec<T>) -> Plan,
    ) {
        self.thin_parts(list(&self.plan).to_vec(), &|plan, kept| with(plan.clone(), kept));
    }

    /// Minimizes `parts` by delta debugging, and returns those that the failure needs. `assemble` builds a plan from a subset.
    pub fn thin_parts<T: Clone + Sync>(
        &mut self,
        mut parts: Vec<T>,
        assemble: &(dyn Fn(&Plan, Vec<T>) -> Plan + Sync),
    ) -> Vec<T> {
        ddmin(parts.len(), self.pieces, &mut |count, removed| {
            let plan = self.plan.clone();
            let found = self.consider(count, self.attempts, &|index| {
                let removed = removed(index);
                assemble(&plan, [&parts[..removed.start], &parts[removed.end..]].concat())
            })?;
            parts.drain(removed(found));
            Some(found)
        });
        parts
    }

    /// Proposes candidates for as long as one of them is accepted.
    pub fn fixpoint(&mut self, candidates: &dyn Fn(&Plan) -> Vec<Plan>) {
        loop {
            let mut plans = candidates(&self.plan);
            plans.retain(|plan| *plan != self.plan);
            if self.first_of(&plans).is_none() {
                return;
            }
        }
    }
}

/// The sort key by which one plan is smaller than another, used among plans that fail equally often.
fn rank(plan: &Plan) -> impl Ord + Sync + use<> {
    let Size { steps, faults, operations, duration, .. } = Size::of(plan);
    (plan.kind(), steps, faults, operations, duration)
}

/// The plan in another schedule. Schedule numbers count down from the maximum, because the later measurement of the
/// failure rate counts up from 0, and would be biased by schedules that shrinking has selected for.
fn other_boot(plan: &Plan, number: usize) -> Plan {
    neighbour(plan, u64::MAX - number as u64)
}

/// A cache key that is equal for plans with identical executions in a deterministic mode.
fn identity(plan: &Plan) -> String {
    let machine =
        plan.exact.machine.as_deref().map(|own| Machine { narrowed: false, ..own.clone() });
    format!("{} {:?} {machine:?}", plan.fingerprint(), plan.exact.boot)
}

//! Derives a counterexample that is a short script: "isolate the leader; await another; write k1; read k1 at the old leader".
//!
//! A timetable names nodes and times, so it seldom fails on another boot, and verifies a fix badly. A script names roles
//! and waits for reactions. The checker's explanation says which [`events`] matter, so the first [`mod@slice`] of them often
//! fails already.
//!
//! Each candidate runs under a few schedules, and replaces the best so far only if it fails in as many. Scripts run on an
//! ordinary machine. So races are left to the search of the parent module.
//!
//! A failure in a long run may need luck, or a log of a certain length. Then its script is a state [`transfer`], or has
//! a [`repetition`].

mod events;
mod plans;
mod repetition;
mod slice;
#[cfg(test)]
mod tests;
mod transfer;
mod translate;

use super::witness::Failed;
use super::{Goal, Trials, ddmin, patterns, time};
use crate::experiment::vary::neighbour;
use crate::facts::Recorded;
use crate::plan::Plan;
use crate::plan::script::Act;
use chaos_checker::{EventType, Value};
use chaos_property::Timeline;
use events::Events;
use slice::{Pace, Slice};
use translate::translate;

/// A script is reliable if it fails in so many schedules, each with a boot of its own.
const SCHEDULES: usize = 3;
/// The number of the first of those neighbours. A measurement has others, or the search would bias it.
const FIRST_NEIGHBOUR: u64 = 1_000_000;
/// So many further violations of a run are examined, and so many trials go to the simplest of all.
const LATER_VIOLATIONS: usize = 12;
const FINDING_SIMPLE: usize = 4;
/// A script with so few steps keeps its operations and waits.
const SHORT: usize = 6;
/// One with more steps is no better than a timetable.
pub(super) const LONGEST: usize = 30;
/// The trials to find a script that fails, and those to shorten it. Shrinking a pattern by other means costs far more.
const FINDING: usize = 24;
const FINDING_IN_PATTERNS: usize = 100;
const SHORTENING: usize = 120;
/// If a long run gives no script, so many other failing executions of its plan are tried, from so many schedules.
const FURTHER_EXECUTIONS: usize = 3;
const FURTHER_SCHEDULES: usize = 40;

/// A script that shows the goal, and its execution. None if no short one fails often enough.
pub fn derive(
    plan: &Plan,
    execution: &Recorded,
    goal: &Goal,
    trials: Trials<'_>,
) -> Option<(Plan, Recorded)> {
    let is_script = plan.has_written_steps() || plan.is_derived_script();
    if is_script || plan.template.is_some() || plan.has_startup_faults() {
        return None;
    }
    let (goal, failed) = goal.starting_from(plan, execution.clone(), trials);
    let events = &Events::of(plan, &failed);
    let search = |goal| Search::new(plan, &failed, goal, events, trials);
    let own_symptom = goal.without_sibling();
    let found = search(&own_symptom).plain_script(Some(&goal));
    if found.is_some() || !plan.has_patterns() {
        return found;
    }
    let is_short = patterns::has_timetable(plan, &failed.execution);
    if !is_short
        && goal.has_sibling()
        && let found @ Some(_) = search(&goal).plain_script(None)
    {
        return found;
    }
    let found = search(&goal).script_with_backlog();
    if found.is_some() || is_short {
        return found;
    }
    if let found @ Some(_) = search(&goal).script_with_loop() {
        return found;
    }
    // Many elections in a row can reach one bug in many ways, of which some are simpler.
    let (shows, mut next) =
        (|plan: &Plan, execution: &Recorded| goal.evidence(plan, execution, trials.stop), 1);
    for _ in 0..FURTHER_EXECUTIONS {
        let other = trials.first(
            FURTHER_SCHEDULES.saturating_sub(next),
            &|index| schedule(plan, next + index),
            &shows,
        )?;
        let failed = Failed { execution: other.execution, evidence: other.what };
        let plan = &schedule(plan, next + other.index);
        let events = &Events::of(plan, &failed);
        if let found @ Some(_) =
            Search::new(plan, &failed, &goal, events, trials).plain_script(Some(&goal))
        {
            return found;
        }
        next += other.index + 1;
    }
    None
}

/// A checker explains only its first violation. The next ones appear if that read is taken to have failed.
fn later_violations(plan: &Plan, failed: &Failed, goal: &Goal, trials: Trials<'_>) -> Vec<Events> {
    let (mut rest, mut later) = (failed.clone(), Vec::new());
    while later.len() < LATER_VIOLATIONS {
        let read = events::wrong_read(plan, &rest.evidence, &Timeline::of(&rest.execution));
        let Some(end) = read.and_then(|read| Some(read.end?.index)) else { break };
        for event in rest.execution.history.iter_mut().filter(|event| event.index == end) {
            (event.kind, event.value) = (EventType::Fail, Value::Nil);
        }
        let Some(evidence) = goal.evidence(plan, &rest.execution, trials.stop) else { break };
        rest.evidence = evidence;
        later.push(Events::of(plan, &rest));
    }
    later
}

fn schedule(plan: &Plan, number: usize) -> Plan {
    if number == 0 { plan.clone() } else { neighbour(plan, FIRST_NEIGHBOUR + number as u64) }
}

struct Candidate {
    slice: Slice,
    acts: Vec<Act>,
    /// The schedules in which it fails.
    failures: Vec<usize>,
}

struct Search<'a> {
    plan: &'a Plan,
    failed: &'a Failed,
    goal: &'a Goal,
    events: &'a Events,
    trials: Trials<'a>,
    /// Candidates run under this one and the next.
    first_schedule: usize,
    /// The trials of the present stage.
    left: usize,
}

impl<'a> Search<'a> {
    fn new(
        plan: &'a Plan,
        failed: &'a Failed,
        goal: &'a Goal,
        events: &'a Events,
        trials: Trials<'a>,
    ) -> Self {
        Search { plan, failed, goal, events, trials, first_schedule: 0, left: 0 }
    }

    /// A transfer has a goal of its own, because its damaged node stays the leader, so a stale read becomes a lost write.
    /// Without that goal, no transfer is tried.
    fn plain_script(self, of_transfer: Option<&Goal>) -> Option<(Plan, Recorded)> {
        let later = later_violations(self.plan, self.failed, self.goal, self.trials);
        let (own, mut search): (_, Search<'_>) = (self.events, self);
        let slices = &mut own.slices().into_iter();
        let likely = search.find_simple(&later).or_else(|| {
            search.left = FINDING;
            search.best_of(slices.by_ref())
        });
        if likely.is_none()
            && let Some(goal) = of_transfer
            && let found @ Some(_) = (Search { goal, ..search }).script_with_transfer()
        {
            return found;
        }
        let mut best = likely.or_else(|| search.find_unlikely(slices))?;
        search.left = SHORTENING;
        search.reduce(&mut best);
        search.finish(&best)
    }

    /// None if a timetable would say more.
    fn finish(&self, best: &Candidate) -> Option<(Plan, Recorded)> {
        let is_idle = best.slice.injections.is_empty() && best.slice.requests.is_empty();
        let is_long = best.acts.len() > LONGEST && !best.slice.repeats_writes();
        if is_idle || (is_long && patterns::has_timetable(self.plan, &self.failed.execution)) {
            return None;
        }
        self.execute(&best.acts, &best.failures)
    }

    /// Runs the result again, with the whole overtime.
    fn execute(&self, acts: &[Act], failures: &[usize]) -> Option<(Plan, Recorded)> {
        let (goal, trials, script) = (self.goal, self.trials, self.plan_with(acts));
        let plan = |index: usize| schedule(&script, failures[index]);
        let shows = |plan: &Plan, execution: &Recorded| goal.evidence(plan, execution, trials.stop);
        let found = trials.first(failures.len(), &plan, &shows)?;
        Some((plan(found.index), found.execution))
    }

    /// A reliable script with one fault. The first violation of a run may be a narrow race, and a later one plain.
    fn find_simple(&mut self, later: &'a [Events]) -> Option<Candidate> {
        let first = self.events;
        self.left = FINDING_SIMPLE;
        for events in [first].into_iter().chain(later) {
            let Some(slice) = events.at_victim() else { continue };
            // A fault that did not precede the first violation would make it another finding.
            let own = &events.injections[slice.injections[0]];
            let is_suspect = first.injections.iter().any(|earlier| {
                earlier.fault.kind() == own.fault.kind()
                    && (earlier.victim == own.victim || !self.plan.target.has_roles())
            });
            self.events = events;
            if is_suspect && let Some(found) = self.attempt(slice, SCHEDULES) {
                return Some(found);
            }
        }
        self.events = first;
        None
    }

    /// Tries the remaining slices, and then those with failovers under further schedules.
    fn find_unlikely(&mut self, rest: impl Iterator<Item = Slice>) -> Option<Candidate> {
        if self.plan.has_patterns() {
            self.left += FINDING_IN_PATTERNS - FINDING;
        }
        let mut failovers = self.events.failovers();
        failovers.retain(|slice| self.least_failures(slice) == 1);
        let (mut best, mut before) = (self.best_of(rest), usize::MAX);
        while best.is_none() && self.left < before {
            before = self.left;
            self.first_schedule += SCHEDULES;
            best = self.best_of(failovers.iter().cloned());
        }
        best
    }

    /// The first slice that is reliable, or else one that fails as often as any near it.
    fn best_of(&mut self, mut slices: impl Iterator<Item = Slice>) -> Option<Candidate> {
        let mut best: Option<Candidate> = None;
        while self.left > 0
            && let Some(slice) = &slices.next()
        {
            let to_beat = best.as_ref().map_or(0, |best| best.failures.len());
            let least = self.least_failures(slice).max(to_beat + 1);
            if let Some(found) = self.attempt(slice.clone(), least) {
                if best.is_none() {
                    self.left = FINDING / 2;
                }
                // More slack helps if it has to outlast a timeout.
                let slower = Slice { pace: Pace::Timed(2), ..slice.clone() };
                best = Some(self.attempt(slower, found.failures.len() + 1).unwrap_or(found));
            }
        }
        best
    }

    /// How often a slice must fail to be better than what the other search would find.
    fn least_failures(&self, slice: &Slice) -> usize {
        // No step has an I/O point, which says more than a wait that happens to hit it.
        if slice.injections.iter().any(|index| self.events.injections[*index].is_at_point) {
            SCHEDULES
        } else if slice.injections.len() > 1 && !self.events.elections.is_empty() {
            1
        } else {
            SCHEDULES - 1
        }
    }

    fn reduce(&mut self, best: &mut Candidate) {
        let mut named = best.slice.clone();
        named.requests.retain(|index| {
            self.events.requests[*index].is_named || self.events.core.contains(index)
        });
        self.replace(best, named);
        self.thin(best, |slice| &mut slice.injections);
        if (best.acts.len() <= SHORT || best.slice.pace == Pace::Spread)
            && best.slice.requests == self.events.core
        {
            return;
        }
        self.thin(best, |slice| &mut slice.requests);
        self.replace(best, Slice { pace: Pace::Prompt, ..best.slice.clone() });
        for index in (0..best.acts.len()).rev() {
            if best.acts.len() <= SHORT || !matches!(best.acts[index], Act::Wait { .. }) {
                continue;
            }
            let acts = [&best.acts[..index], &best.acts[index + 1..]].concat();
            if let Some(failures) = self.failures(&acts, best.failures.len()) {
                (best.acts, best.failures) = (acts, failures);
            }
        }
    }

    fn thin(&mut self, best: &mut Candidate, list: fn(&mut Slice) -> &mut Vec<usize>) {
        let mut rejected = Vec::new();
        ddmin(list(&mut best.slice).len(), usize::MAX, &mut |count, part| {
            (0..count).find(|index| {
                let mut slice = best.slice.clone();
                list(&mut slice).drain(part(*index));
                let is_new = !rejected.contains(&slice);
                rejected.push(slice.clone());
                is_new && self.replace(best, slice)
            })
        });
    }

    /// Takes this slice unless it fails more rarely.
    fn replace(&mut self, best: &mut Candidate, slice: Slice) -> bool {
        if slice == best.slice {
            return false;
        }
        let Some(found) = self.attempt(slice, best.failures.len()) else { return false };
        *best = found;
        true
    }

    fn attempt(&mut self, slice: Slice, least: usize) -> Option<Candidate> {
        let mut acts = translate(self.plan, self.events, &slice);
        if slice.repeats_writes() {
            acts = plans::unroll(self.plan, self.trials.targets, &acts, slice.rounds)?;
        }
        Some(Candidate { failures: self.failures(&acts, least)?, slice, acts })
    }

    /// The schedules in which these steps fail. None as soon as they cannot be so many.
    fn failures(&mut self, acts: &[Act], least: usize) -> Option<Vec<usize>> {
        if least > SCHEDULES || self.left == 0 {
            return None;
        }
        let (goal, trials, mut plan) = (self.goal, self.trials, self.plan_with(acts));
        plan.check(trials.targets).ok()?;
        plan.limit_overtime(time::overtime_of_trials(self.plan, self.failed, goal));
        let passes = |plan: &Plan, execution: &Recorded| {
            goal.evidence(plan, execution, trials.stop).is_none().then_some(())
        };
        let (first, mut failures, mut next) = (self.first_schedule, Vec::new(), 0);
        while next < SCHEDULES && failures.len() + SCHEDULES - next >= least {
            let found = trials.first(
                SCHEDULES - next,
                &|index| schedule(&plan, first + next + index),
                &passes,
            );
            let passed = found.map_or(SCHEDULES, |found| next + found.index);
            failures.extend(first + next..first + passed);
            next = SCHEDULES.min(passed + 1);
        }
        self.left = self.left.saturating_sub(next);
        let is_cut_short = (trials.stop)() || trials.world.breakdown().is_some();
        (failures.len() >= least && !is_cut_short).then_some(failures)
    }

    fn plan_with(&self, acts: &[Act]) -> Plan {
        plans::with_steps(self.plan, self.events, acts)
    }
}

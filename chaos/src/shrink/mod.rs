//! Shrinking: a smaller plan with the same violation.
//!
//! **Delta debugging** (Zeller & Hildebrandt, *Simplifying and Isolating Failure-Inducing Input*,
//! 2002) on the [`Plan`]: a candidate is the plan with something removed. If it still fails, it replaces
//! the plan, and the search continues from there. First a short part of the run is looked for that
//! fails alone, because later trials then take little time. [`ddmin()`] removes faults and operations
//! in ever smaller pieces: only large ones at first, for the same reason. The other passes have few
//! candidates and try each: fewer nodes, clients and keys, a shorter run, milder faults, shorter scripts,
//! a simpler network.
//!
//! **Exact runs** cost seconds each, so a [`guided`] search does most of the work before these passes begin. A campaign
//! first tries to derive a [`script`], and stops at a case that is readable.
//!
//! **Chaos.** Removing one operation changes much of the run after it, and a rare race may not happen again
//! although nothing that matters was removed. In the simulator all random draws depend on the time, not on
//! how many came before, so that the rest changes little. And each candidate is tried with several seeds.
//! The seed is part of the plan, and the one that fails is kept. The first passes use few seeds, because
//! most of the work is easy. Later passes use more, until nothing can be removed. The result is 1-minimal
//! for those seeds: without any single fault or operation none of them fails.
//!
//! The search is pure: an [`Oracle`] finds the first candidate that fails, and a closure says when to
//! stop. So a plan shrinks to the same plan on any number of threads, unless the time is over before.
//! [`shrink`] runs the search in a [`World`](crate::world::World).

mod allowance;
mod candidates;
mod cluster;
mod ddmin;
#[allow(clippy::disallowed_methods, reason = "an edge: it limits the real time of a search")]
mod deadline;
mod faults;
mod goal;
mod guided;
mod machine;
mod moves;
mod operations;
mod patterns;
mod points;
pub mod script;
mod steps;
mod time;
#[allow(clippy::disallowed_methods, reason = "an edge: it measures how long trials take")]
mod trials;
mod witness;

use crate::experiment::vary::{self, Fork, reschedule};
pub use crate::interrupt::Interrupt;
pub use crate::search::Trials;
use ddmin::ddmin;
pub use deadline::Deadline;
pub use goal::Goal;
pub use trials::{Shrunk, another_seed, counterexample, measure, reduce, shrink, shrink_to};

use crate::plan::{Plan, Size};
use chaos_node::Nanos;

/// For the first rounds, which only remove: the number of seeds for each candidate, and into how many
/// pieces a list is cut at most.
const COARSE: [(usize, usize); 5] = [(1, 16), (4, 16), (16, 16), (4, 64), (16, 64)];

/// The number of seeds for each candidate in the later rounds.
const SEEDS: [usize; 5] = [1, 4, 16, 64, 256];

/// Finds out which plans fail.
trait Oracle {
    /// The first of `count` plans that still fails in the same way, if the time suffices.
    fn first(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Failure>;
}

/// A plan that fails.
#[derive(Clone, Copy, Debug)]
struct Failure {
    /// Its number among the candidates.
    index: usize,
    /// When the violation was visible, in the plan's time.
    seen: Nanos,
}

/// What a search needs.
struct Shrinker<'a> {
    oracle: &'a dyn Oracle,
    expired: &'a dyn Fn() -> bool,
    /// When the plan's violation was visible.
    seen: Nanos,
    /// Called with every smaller plan.
    progress: &'a mut dyn FnMut(&Plan),
    /// Whether the plan's script itself was violated. Then its steps are the promise that clusters of
    /// this size must keep, and only what follows the failure can be removed.
    promised: bool,
    /// Whether trials are so cheap that candidates which seldom fail are worth them.
    is_quick: bool,
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq)]
struct Smallest {
    plan: Plan,
    trials: u64,
    /// Whether nothing more can be removed; otherwise the time was over.
    minimal: bool,
}

/// Searches for a smaller plan that fails. Returns the plan itself if there is none.
fn search(plan: &Plan, shrinker: Shrinker<'_>) -> Smallest {
    let (plan, seen) = (plan.clone(), shrinker.seen);
    let mut search = Search { plan, seen, shrinker, trials: 0, seeds: 1, pieces: 1, turn: 0 };
    for (seeds, pieces) in COARSE {
        if !search.shrinker.is_quick && Size::of(&search.plan).is_readable() {
            break;
        }
        (search.seeds, search.pieces) = (seeds, pieces);
        search.remove();
    }
    search.pieces = usize::MAX;
    for seeds in SEEDS {
        search.seeds = seeds;
        while search.round() && !search.over() {}
    }
    let minimal = !search.over();
    Smallest { plan: search.plan, trials: search.trials, minimal }
}

/// The state of a search.
struct Search<'a> {
    /// The smallest plan so far.
    plan: Plan,
    /// When its violation was visible.
    seen: Nanos,
    shrinker: Shrinker<'a>,
    trials: u64,
    seeds: usize,
    /// Into how many pieces lists are cut at most.
    pieces: usize,
    /// The number of calls of the oracle: each draws its own seeds.
    turn: u64,
}

impl Search<'_> {
    /// Runs every pass once. Returns whether the plan became smaller.
    fn round(&mut self) -> bool {
        let before = self.plan.clone();
        if self.shrinker.promised {
            steps::end(self);
            operations::remove(self);
            operations::simplify(self);
        } else {
            self.pass();
        }
        // A different seed alone is no progress.
        Plan { seed: before.seed, ..self.plan.clone() } != before
    }

    fn pass(&mut self) {
        self.remove();
        operations::simplify(self);
        faults::simplify(self);
        steps::simplify(self);
        time::shorten(self);
        time::compact(self);
    }

    /// Removes operations, faults, steps and nodes until nothing more can be removed.
    fn remove(&mut self) {
        let mut before = usize::MAX;
        while !self.shrinker.promised && size(&self.plan) < before && !self.over() {
            before = size(&self.plan);
            if self.plan.has_patterns() && !self.plan.is_derived_script() {
                time::end(self);
                moves::remove(self);
                moves::remove_operations(self);
                if size(&self.plan) < before {
                    continue;
                }
            }
            if self.shrinker.is_quick {
                time::focus(self);
            } else {
                time::end(self);
                steps::submit_less(self);
                operations::remove(self);
                operations::unused_keys(self);
            }
            faults::remove(self);
            time::end(self);
            steps::remove(self);
            operations::remove(self);
            cluster::simplify(self);
        }
    }

    fn over(&self) -> bool {
        (self.shrinker.expired)()
    }

    /// Replaces the plan by the first candidate that fails, and returns its number. All candidates are
    /// tried with the plan's own seed before any is tried with another.
    fn first(&mut self, count: usize, candidate: &(dyn Fn(usize) -> Plan + Sync)) -> Option<usize> {
        self.first_of(count, self.seeds, candidate)
    }

    /// The same with this number of seeds.
    fn first_of(
        &mut self,
        count: usize,
        seeds: usize,
        candidate: &(dyn Fn(usize) -> Plan + Sync),
    ) -> Option<usize> {
        if count == 0 || self.over() {
            return None;
        }
        self.turn += 1;
        let (seed, turn) = (self.plan.seed, self.turn);
        let tried = |trial: usize| {
            let plan = candidate(trial % count);
            match trial / count {
                0 => plan,
                attempt => reschedule(plan, Fork::Start, reseeded(seed, turn, attempt)),
            }
        };
        let all = count * seeds;
        let found = self.shrinker.oracle.first(all, &tried);
        self.trials += found.map_or(all, |failure| failure.index + 1) as u64;
        let Failure { index, seen } = found?;
        (self.plan, self.seen) = (tried(index), seen);
        (self.shrinker.progress)(&self.plan);
        Some(index % count)
    }

    /// Removes all items of a list that are not needed.
    fn thin<T: Clone + Sync>(&mut self, list: fn(&mut Plan) -> &mut Vec<T>) {
        let items = list(&mut self.plan).clone();
        self.thin_parts(items, &|plan, kept| {
            let mut plan = plan.clone();
            *list(&mut plan) = kept;
            plan
        });
    }

    /// Removes all parts that are not needed. `assemble` gives a plan just these parts.
    fn thin_parts<T: Clone + Sync>(
        &mut self,
        mut parts: Vec<T>,
        assemble: &(dyn Fn(&Plan, Vec<T>) -> Plan + Sync),
    ) {
        ddmin(parts.len(), self.pieces, &mut |count, removed| {
            let plan = self.plan.clone();
            let found = self.first(count, &|index| {
                let removed = removed(index);
                assemble(&plan, [&parts[..removed.start], &parts[removed.end..]].concat())
            })?;
            parts.drain(removed(found));
            Some(found)
        });
    }

    /// Replaces the plan by candidates as long as one of them fails.
    fn fixpoint(&mut self, candidates: &dyn Fn(&Plan) -> Vec<Plan>) {
        loop {
            let mut plans = candidates(&self.plan);
            plans.retain(|plan| *plan != self.plan);
            if self.first(plans.len(), &|index| plans[index].clone()).is_none() {
                return;
            }
        }
    }
}

/// The number of things that can be removed.
fn size(plan: &Plan) -> usize {
    let Size { operations, faults, steps, .. } = Size::of(plan);
    operations + faults + steps
}

/// Equal for plans whose executions are equal in a deterministic world.
fn identity(plan: &Plan) -> String {
    format!("{} {:?} {:?}", plan.fingerprint(), plan.boot, plan.machine)
}

/// A different seed, short enough to be read aloud.
fn reseeded(seed: u64, turn: u64, attempt: usize) -> u64 {
    vary::seed(seed, &format!("shrink {turn}.{attempt}"))
}

#[cfg(test)]
mod tests;

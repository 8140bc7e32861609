//! Executes a list of plans until one has a wanted result, such as a violation. Shrinking and mutant tests use this.

use crate::experiment::Cost;
use crate::facts::Recorded;
use crate::plan::Plan;
use crate::targets::Targets;
use crate::world::{Batch, World};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

/// A backend that executes plans, and a closure that says when to stop.
#[derive(Clone, Copy)]
pub struct Trials<'a> {
    pub world: &'a dyn World,
    pub targets: &'a Targets,
    pub stop: &'a (dyn Fn() -> bool + Sync),
}

/// The first execution for which the judging function returned a result (`what`).
pub struct Found<T> {
    /// The index of the executed plan in the list of plans.
    pub index: usize,
    pub execution: Recorded,
    pub what: T,
}

/// A function that looks for something, such as a violation, in an execution of a plan.
type Judge<'a, T> = dyn Fn(&Plan, &Recorded) -> Option<T> + Sync + 'a;

impl Trials<'_> {
    /// Executes `count` plans until `judge` finds something. Returns the first finding in the order of
    /// the plans, not of time, so that the result does not depend on the number of threads.
    pub fn first<T: Send>(
        &self,
        count: usize,
        plan: &(dyn Fn(usize) -> Plan + Sync),
        judge: &Judge<'_, T>,
    ) -> Option<Found<T>> {
        self.first_of_some(count, &|index| Some(plan(index)), judge).0
    }

    /// Like `first`, but skips the indexes for which `plan` returns `None`. Also returns the costs of the executions up to the
    /// one that was found, in order. Later ones do not count, because how many of them began depends on the threads.
    pub(crate) fn first_of_some<T: Send>(
        &self,
        count: usize,
        plan: &(dyn Fn(usize) -> Option<Plan> + Sync),
        judge: &Judge<'_, T>,
    ) -> (Option<Found<T>>, Vec<Cost>) {
        let (next, end, found) = (AtomicUsize::new(0), AtomicUsize::new(count), Mutex::new(None));
        let batch =
            FirstOf { trials: self, plan, judge, next, end, found, costs: Mutex::default() };
        self.world.execute(&batch);
        let mut costs = batch.costs.into_inner().unwrap_or_else(PoisonError::into_inner);
        costs.retain(|index, _| *index <= batch.end.load(Ordering::Relaxed));
        let found = batch.found.into_inner().unwrap_or_else(PoisonError::into_inner);
        (found, costs.into_values().collect())
    }
}

struct FirstOf<'a, T> {
    trials: &'a Trials<'a>,
    plan: &'a (dyn Fn(usize) -> Option<Plan> + Sync),
    judge: &'a Judge<'a, T>,
    next: AtomicUsize,
    /// Plans from this index on are cancelled, because the list ends or an earlier plan had a result.
    end: AtomicUsize,
    found: Mutex<Option<Found<T>>>,
    costs: Mutex<BTreeMap<usize, Cost>>,
}

impl<T: Send> Batch for FirstOf<'_, T> {
    fn next(&self) -> Option<(usize, Plan)> {
        loop {
            let index = self.next.fetch_add(1, Ordering::Relaxed);
            if self.is_cancelled(index) {
                return None;
            }
            // Skip invalid candidates: for example, a target may refuse a smaller cluster.
            if let Some(plan) =
                (self.plan)(index).filter(|it| it.check(self.trials.targets).is_ok())
            {
                return Some((index, plan));
            }
        }
    }

    fn shares_boot(&self, _: usize, plan: &Plan) -> bool {
        // Candidate scripts are all executed with the same few boot seeds, so a snapshot of each boot pays off.
        plan.is_derived_script()
    }

    fn is_cancelled(&self, index: usize) -> bool {
        index >= self.end.load(Ordering::Relaxed) || (self.trials.stop)()
    }

    fn ended(&self, index: usize, plan: Plan, execution: Recorded) {
        let cost = Cost::of(&plan, &execution);
        self.costs.lock().unwrap_or_else(PoisonError::into_inner).insert(index, cost);
        let Some(what) = (self.judge)(&plan, &execution) else { return };
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        if self.end.fetch_min(index, Ordering::Relaxed) > index {
            *found = Some(Found { index, execution, what });
        }
    }
}

//! The [`Oracle`] that executes plans in a world, and the searches that need its last failed execution.

use super::allowance::Allowance;
use super::witness::Failed;
use super::{
    Failure, Goal, Oracle, Shrinker, Smallest, guided, identity, machine, patterns, points, time,
    witness,
};
use crate::facts::Recorded;
use crate::facts::machine_log::MachineLog;
use crate::faults::power_cut::UNSYNCED;
use crate::plan::{Machine, Plan, Property};
use crate::search::{Found, Trials};
use crate::world::WorldKind;
use chaos_checker::Budget;
use chaos_node::Nanos;
use chaos_property::Evidence;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most configurations that the check of a candidate may explore. A candidate that needs more is not
/// simple enough.
const MAX_CONFIGURATIONS: usize = 200_000;

/// Candidates of a search, tried in a world.
pub(super) struct Candidates<'a> {
    pub(super) trials: Trials<'a>,
    pub(super) goal: &'a Goal,
    pub(super) tries: usize,
    /// The limit for the overtime of trials.
    pub(super) overtime: Option<Nanos>,
    /// What the last plan that failed did.
    pub(super) last: Mutex<Failed>,
    /// The identities of plans that passed, where a second trial would cost much and show the same.
    pub(super) passed: Option<Mutex<BTreeSet<String>>>,
    pub(super) allowance: &'a Allowance,
}

impl Oracle for Candidates<'_> {
    fn first(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Failure> {
        let mut from = 0;
        while from < count {
            let mut found = self.once(count - from, &|index| plan(from + index))?;
            let index = from + found.index;
            if !self.trials.world.kind().is_deterministic() {
                let Some(again) = self.once(1, &|_| plan(index)) else {
                    from = index + 1;
                    continue;
                };
                found = again;
            }
            let failed = Failed { execution: found.execution, evidence: found.what };
            let seen = failed.seen(&plan(index));
            *self.last() = failed;
            return Some(Failure { index, seen });
        }
        None
    }
}

impl Candidates<'_> {
    pub(super) fn last(&self) -> MutexGuard<'_, Failed> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn first_failed(
        &self,
        count: usize,
        plan: &(dyn Fn(usize) -> Plan + Sync),
    ) -> Option<(usize, Failed)> {
        Some((self.first(count, plan)?.index, self.last().clone()))
    }

    /// Shrinks the operations, the faults and the cluster.
    pub(super) fn smallest(&self, plan: &Plan, progress: &mut dyn FnMut(&Plan)) -> Smallest {
        let kind = self.trials.world.kind();
        let unpadded = Plan { max_value_size: 0, ..plan.clone() };
        let fails_unpadded =
            plan.max_value_size > 0 && self.first(1, &|_| unpadded.clone()).is_some();
        let plan = if fails_unpadded { &unpadded } else { plan };
        let failed = self.last().clone();
        let plan = &patterns::search(
            plan,
            failed,
            &|count, plan| self.first_failed(count, plan),
            progress,
        );
        let injections = points::injections(&self.last().execution);
        let plan = &points::by_time(plan.clone(), &injections, self);
        let start = match kind == WorldKind::Exact && plan.script.is_empty() {
            true => self.guided(plan, progress),
            false if plan.is_derived_script() => plan.clone(),
            false => self.witnessed(plan),
        };
        progress(&start);
        if self.allowance.is_content_with(&start) {
            return Smallest { plan: start, trials: 0, minimal: false };
        }
        let seen = self.last().seen(&start);
        let shrinker = Shrinker {
            oracle: self,
            expired: self.trials.stop,
            seen,
            progress,
            promised: self.goal.signature.property() == Some(Property::SCRIPT),
            is_quick: kind.is_quick(),
        };
        super::search(&start, shrinker)
    }

    pub(super) fn simplest_machine(&self, plan: Plan) -> Plan {
        let ids = || MachineLog::of(&self.last().execution).ids;
        let plan = machine::search(plan, ids(), &|count, plan| {
            Some((self.first(count, plan)?.index, ids()))
        });
        let machine = Machine::of(&plan);
        let loops = MachineLog::of(&self.last().execution).loops;
        let minimal = machine.is_ordinary() || !(self.trials.stop)();
        plan.on(Machine { minimal, ..machine }).with_loops(loops)
    }

    /// The plan with only the operations around the evidence, if that fails, or else the plan itself.
    fn witnessed(&self, plan: &Plan) -> Plan {
        let cuts = witness::candidates(plan, &self.last());
        let cut = self.first(cuts.len(), &|index| cuts[index].clone());
        cut.map_or(plan, |cut| &cuts[cut.index]).clone()
    }

    /// The result of the guided search. Its last trial may exceed the allowance: without that
    /// trial the case would lack some checks.
    fn guided(&self, plan: &Plan, progress: &mut dyn FnMut(&Plan)) -> Plan {
        progress(plan);
        let failed = self.last().clone();
        let hurried = time::hurried(plan, &failed, self.goal.signature.property());
        let found = guided::search(
            &hurried,
            &failed,
            &|count, plan| self.first_failed(count, plan),
            progress,
        );
        let patient = time::unhurried(&found, plan);
        if found == hurried || found == patient {
            return patient;
        }
        let fails = self.allowance.exceed(|| self.first(1, &|_| patient.clone()).is_some());
        if fails { patient } else { found }
    }

    /// Lets power cuts damage fewer files, so that those which matter stand out.
    pub(super) fn spare_files(&self, mut plan: Plan) -> Plan {
        while self
            .last()
            .execution
            .trace
            .iter()
            .filter(|it| it.observation.event() == UNSYNCED)
            .count()
            > 1
        {
            let mut plans = super::faults::sparing_more(&plan);
            let Some(found) = self.first(plans.len(), &|index| plans[index].clone()) else { break };
            plan = plans.swap_remove(found.index);
        }
        plan
    }

    /// The first plan that fails in one of its tries.
    fn once(&self, count: usize, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<Found<Evidence>> {
        let budget = Budget {
            configurations: MAX_CONFIGURATIONS,
            expired: self.trials.stop,
            ..Budget::default()
        };
        let fails =
            |plan: &Plan, execution: &Recorded| self.goal.evidence_within(plan, execution, &budget);
        let plan = |index: usize| {
            let mut plan = plan(index);
            plan.limit_overtime(self.overtime.unwrap_or(Nanos::MAX));
            plan
        };
        let Some(passed) = &self.passed else {
            let found =
                self.trials.first(count * self.tries, &|trial| plan(trial / self.tries), &fails)?;
            return Some(Found { index: found.index / self.tries, ..found });
        };
        let (passed, mut from) = (&mut *passed.lock().unwrap_or_else(PoisonError::into_inner), 0);
        while from < count && !(self.trials.stop)() {
            let (length, begun) =
                ((count - from).min(self.allowance.left()), Mutex::new(BTreeMap::new()));
            let untried = |index: usize| {
                let plan = plan(from + index);
                let identity =
                    Some(identity(&plan)).filter(|identity| !passed.contains(identity))?;
                begun.lock().unwrap_or_else(PoisonError::into_inner).insert(index, identity);
                Some(plan)
            };
            let found = self.trials.first_of_some(length, &untried, &fails);
            // How many later ones were begun depends on the threads, so they leave no trace.
            let mut begun = begun.into_inner().unwrap_or_else(PoisonError::into_inner);
            begun.retain(|index, _| found.as_ref().is_none_or(|found| *index < found.index));
            self.allowance.spend(begun.len() + usize::from(found.is_some()));
            passed.extend(begun.into_values());
            if let Some(found) = found {
                return Some(Found { index: from + found.index, ..found });
            }
            from += length;
        }
        None
    }
}

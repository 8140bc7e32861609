//! Shrinks the machine of an exact run: first whole dimensions, then single events, then the date.

use super::{ddmin, reseeded};
use crate::experiment::vary::{Fork, reschedule};
use crate::plan::{Dimension, Machine, Plan};
use std::time::Duration;

/// Any change can hide a failure that depends on random numbers, and would then seem to be its cause. So an ordinary
/// machine is first tried with so many seeds.
const SEEDS: usize = 10;
/// One dimension may only move the run to where another one matters. So each is tried alone, with so many seeds or
/// fractions of a second.
const ATTEMPTS: usize = 25;

/// Returns the number of the first of so many plans that fails, and the ids of its events.
pub(super) type Trial<'a> =
    dyn Fn(usize, &(dyn Fn(usize) -> Plan + Sync)) -> Option<(usize, Vec<u32>)> + 'a;

struct Search<'a> {
    plan: Plan,
    /// The events that happen in it.
    ids: Vec<u32>,
    trial: &'a Trial<'a>,
}

/// `ids` are the events of the plan's execution.
pub(super) fn search(plan: Plan, ids: Vec<u32>, trial: &Trial<'_>) -> Plan {
    let machine = Machine::of(&plan);
    if machine.is_ordinary() {
        return plan;
    }
    let ordinary = plan.clone().on(Machine { events: None, ..machine.without(&Dimension::ALL) });
    let seeded = |attempt| match attempt {
        0 => ordinary.clone(),
        _ => reschedule(ordinary.clone(), Fork::Start, reseeded(plan.seed, 0, attempt)),
    };
    if let Some((attempt, _)) = trial(SEEDS, &seeded) {
        return seeded(attempt);
    }
    let mut search = Search { plan, ids, trial };
    search.single_dimension(1);
    search.dimensions();
    search.single_dimension(ATTEMPTS);
    loop {
        let before = search.machine();
        search.dimensions();
        search.events();
        if search.machine() == before {
            break;
        }
    }
    let machine = search.machine();
    let dates = machine.start.simplifications(machine.ordinary_start);
    search.first(dates.len(), &|index| Machine { start: dates[index], ..machine.clone() });
    search.plan
}

impl Search<'_> {
    fn machine(&self) -> Machine {
        Machine::of(&self.plan)
    }

    /// Continues with the first of these machines that fails.
    fn first(
        &mut self,
        count: usize,
        machine: &(dyn Fn(usize) -> Machine + Sync),
    ) -> Option<usize> {
        let plan = &self.plan;
        let candidate = |index| plan.clone().on(machine(index));
        let (index, ids) = (self.trial)(count, &candidate)?;
        (self.plan, self.ids) = (candidate(index), ids);
        Some(index)
    }

    /// Most failures need only one.
    fn single_dimension(&mut self, attempts: usize) {
        let (plan, machine) = (&self.plan, self.machine());
        let varied: Vec<_> =
            Dimension::ALL.into_iter().rev().filter(|it| machine.varies(*it)).collect();
        let candidate = |index: usize| {
            let (attempt, kept) = (index / varied.len(), index % varied.len());
            let (mut plan, mut alone) =
                (plan.clone(), machine.without(&varied[..kept]).without(&varied[kept + 1..]));
            if varied[kept] == Dimension::Clock {
                alone.start.local += Duration::from_secs(attempt as u64) / ATTEMPTS as u32;
            } else if attempt > 0 {
                let seed = reseeded(plan.seed, 1, attempt);
                (plan, alone.events) = (reschedule(plan, Fork::Start, seed), None);
            }
            plan.on(alone)
        };
        if varied.len() > 1
            && let Some((index, ids)) = (self.trial)(attempts * varied.len(), &candidate)
        {
            (self.plan, self.ids) = (candidate(index), ids);
        }
    }

    fn dimensions(&mut self) {
        for dimension in Dimension::ALL {
            let machine = self.machine();
            if machine.varies(dimension) {
                self.first(1, &|_| machine.without(&[dimension]));
            }
        }
    }

    fn events(&mut self) {
        let (machine, mut ids) = (self.machine(), self.ids.clone());
        let with = |ids: Vec<u32>| Machine { events: Some(ids), ..machine.clone() };
        ddmin(ids.len(), usize::MAX, &mut |count, part| {
            let rest = |index| [&ids[..part(index).start], &ids[part(index).end..]].concat();
            let index = self.first(count, &|index| with(rest(index)))?;
            ids = rest(index);
            Some(index)
        });
        // The kernel describes only listed events.
        if self.machine().events.is_none() && !ids.is_empty() {
            self.first(1, &|_| with(ids.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Dimension, Machine, Plan, search};
    use crate::plan::Date;
    use crate::testing::plan;

    /// Preemption has the events 0 to 99.
    fn shrunk(fails: &(dyn Fn(&Plan, &[u32]) -> bool + Sync)) -> Machine {
        let ids = |plan: &Plan| match Machine::of(plan) {
            Machine { preemption: None, .. } => Vec::new(),
            Machine { events, .. } => events.unwrap_or_else(|| (0..100).collect()),
        };
        let whole = Plan { seed: 105, preemption: true, ..plan() };
        let whole = whole.clone().on(Machine::varied(&whole, Date::UNNAMED.next_noon()));
        assert!(fails(&whole, &ids(&whole)));
        Machine::of(&search(whole.clone(), ids(&whole), &|count, plan| {
            (0..count).map(|it| (it, ids(&plan(it)))).find(|(it, ids)| fails(&plan(*it), ids))
        }))
    }

    #[test]
    fn only_the_needed_dimensions_and_events_are_left() {
        let left = shrunk(&|plan, ids| {
            Machine::of(plan).slow.is_some() && ids.contains(&7) && ids.contains(&61)
        });
        assert_eq!(left.events, Some(vec![7, 61]));
        assert!(left.without(&[Dimension::Slow, Dimension::Preemption]).is_ordinary());
    }

    #[test]
    fn a_dimension_that_only_this_seed_needs_is_removed() {
        let left = shrunk(&|plan, ids| {
            Machine::of(plan).stall.is_some() && (ids.len() == 100 || plan.seed % 4 == 0)
        });
        assert!(left.stall.is_some() && left.without(&[Dimension::Stalls]).is_ordinary());
    }

    #[test]
    fn an_event_that_only_changes_random_numbers_is_no_cause() {
        assert!(shrunk(&|plan, ids| (plan.seed + ids.len() as u64) % 3 == 1).is_ordinary());
    }
}

//! Shrinks how a deterministic run varies its virtual machine: first whole dimensions (such as preemption or the
//! clock), then single events, then the date.

use super::{MAX_SCHEDULES, Shrinker};
use crate::experiment::vary::{Fork, reschedule};
use crate::explanation::machine::MANY_EVENTS;
use crate::facts::machine_log::MachineLog;
use crate::plan::{Dimension, Machine, Plan};
use crate::shrink::{have_same_words, reseeded};
use crate::stack_trace::source_lines;
use std::time::Duration;

/// The number of seeds with which the unvaried machine is tried first. Any change can hide a failure that depends on
/// random numbers, and the removed variation would then seem to be its cause.
const SEEDS: usize = 10;
/// The number of seeds or clock offsets with which each variation of the machine is tried alone. One variation may only
/// have steered the run to where another variation matters.
const ATTEMPTS: usize = 25;

/// Returns the ids of the machine's events, such as preemptions, in the smallest failing execution so far.
type Events = fn(&Shrinker<'_>) -> Vec<u32>;

pub(super) fn simplify(shrinker: &mut Shrinker<'_>) {
    let events: Events = |shrinker| MachineLog::of(&shrinker.failed.execution).ids;
    search(shrinker, events);
    // The operations and faults of a cluster have been shrunk for one schedule, and seldom fail in another.
    if shrinker.plan.target.is_test() {
        search_another_schedule(shrinker, events);
    }
    let (machine, loops) =
        (Machine::of(&shrinker.plan), MachineLog::of(&shrinker.failed.execution).loops);
    let minimal = machine.is_ordinary() || !shrinker.is_over();
    shrinker.plan = shrinker.plan.clone().on(Machine { minimal, ..machine }).with_loops(loops);
}

fn search(shrinker: &mut Shrinker<'_>, events: Events) {
    // `narrowed` means that an earlier, interrupted search has reduced the dimensions, so go on with single events.
    if !Machine::of(&shrinker.plan).narrowed {
        if Machine::of(&shrinker.plan).is_ordinary() || make_ordinary(shrinker) {
            return;
        }
        single_dimension(shrinker, 1);
        remove_dimensions(shrinker);
        single_dimension(shrinker, ATTEMPTS);
        if shrinker.is_over() {
            return;
        }
        let machine = Machine { narrowed: true, ..Machine::of(&shrinker.plan) };
        shrinker.annotate(shrinker.plan.clone().on(machine));
    }
    loop {
        let before = Machine::of(&shrinker.plan);
        remove_dimensions(shrinker);
        remove_events(shrinker, events(shrinker));
        if Machine::of(&shrinker.plan) == before {
            break;
        }
    }
    let machine = Machine::of(&shrinker.plan);
    let dates = machine.start.simplifications(machine.ordinary_start).into_iter();
    let plans = Vec::from_iter(
        dates.map(|start| shrinker.plan.clone().on(Machine { start, ..machine.clone() })),
    );
    shrinker.first_of(&plans);
}

/// Removing an event shifts all later ones. So a race that needs one context switch can seem to need hundreds, if they have
/// led to it by chance. If many events are left, this shrinks the next schedule that fails instead, unless it fails otherwise.
fn search_another_schedule(shrinker: &mut Shrinker<'_>, events: Events) {
    if events(shrinker).len() <= MANY_EVENTS {
        return;
    }
    let (plan, failed) = (shrinker.plan.clone(), shrinker.failed.clone());
    let candidate = |index| {
        let other = reschedule(plan.clone(), Fork::Boot, reseeded(plan.id.seed, 2, index));
        let machine = Machine { narrowed: true, ..Machine::of(&other) };
        other.on(machine)
    };
    if shrinker.with_half(|shrinker| shrinker.consider(MAX_SCHEDULES, 1, &candidate)).is_none() {
        return;
    }
    // If the failure names source lines, the goal has already compared them. Otherwise compare the messages.
    let (original, other) = (&failed.evidence.summary, &shrinker.failed.evidence.summary);
    if !source_lines(original).is_empty() || have_same_words(original, other) {
        search(shrinker, events);
    } else {
        shrinker.failed = failed;
        shrinker.annotate(plan);
    }
}

/// Adopts the unvaried machine if the plan fails on it with the same seed, or with two other seeds. A single other seed
/// may hit by chance what the varied machine causes reliably, such as a port that is used twice.
fn make_ordinary(shrinker: &mut Shrinker<'_>) -> bool {
    let machine = Machine::of(&shrinker.plan).without(&Dimension::ALL);
    let ordinary = shrinker.plan.clone().on(Machine { events: None, ..machine });
    let with_seed =
        |number| reschedule(ordinary.clone(), Fork::Start, reseeded(ordinary.id.seed, 1, number));
    if shrinker.consider(1, 1, &|_| ordinary.clone()).is_some() {
        return true;
    }
    shrinker.any_fails(SEEDS - 1, &|index| with_seed(1 + index))
        && shrinker.consider(2 * SEEDS, 1, &|index| with_seed(SEEDS + index)).is_some()
}

/// Tries each varied dimension of the machine, such as the clock, alone. Most failures need only one dimension.
fn single_dimension(shrinker: &mut Shrinker<'_>, attempts: usize) {
    let (plan, machine) = (shrinker.plan.clone(), Machine::of(&shrinker.plan));
    let varied: Vec<_> =
        Dimension::ALL.into_iter().rev().filter(|it| machine.varies(*it)).collect();
    let candidate = |index: usize| {
        let (attempt, kept) = (index / varied.len(), index % varied.len());
        let (mut plan, mut alone) =
            (plan.clone(), machine.without(&varied[..kept]).without(&varied[kept + 1..]));
        if varied[kept] == Dimension::Clock {
            alone.start.local += Duration::from_secs(attempt as u64) / ATTEMPTS as u32;
        } else if attempt > 0 {
            let seed = reseeded(plan.id.seed, 1, attempt);
            (plan, alone.events) = (reschedule(plan, Fork::Start, seed), None);
        }
        plan.on(alone)
    };
    if varied.len() > 1 {
        shrinker.consider(attempts * varied.len(), 1, &candidate);
    }
}

fn remove_dimensions(shrinker: &mut Shrinker<'_>) {
    for dimension in Dimension::ALL {
        let machine = Machine::of(&shrinker.plan);
        if machine.varies(dimension) {
            shrinker.first_of(&[shrinker.plan.clone().on(machine.without(&[dimension]))]);
        }
    }
}

fn remove_events(shrinker: &mut Shrinker<'_>, ids: Vec<u32>) {
    let with =
        |plan: &Plan, ids| plan.clone().on(Machine { events: Some(ids), ..Machine::of(plan) });
    // Smaller chunks would take hundreds of executions, and still leave more events than anyone reads.
    let pieces = std::mem::replace(&mut shrinker.pieces, MANY_EVENTS);
    let ids = shrinker.thin_parts(ids, &with);
    shrinker.pieces = pieces;
    // The guest kernel describes only the events that the plan lists, so list them even if none could be removed.
    if Machine::of(&shrinker.plan).events.is_none() && !ids.is_empty() {
        shrinker.first_of(&[with(&shrinker.plan, ids)]);
    }
}

#[cfg(test)]
mod tests {
    use super::{Dimension, Machine, Plan, Shrinker, search, search_another_schedule};
    use crate::plan::Date;
    use crate::shrink::tests::{Stub, plan};
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// Preemption has the events 0 to 99.
    fn ids(plan: &Plan) -> Vec<u32> {
        match Machine::of(plan) {
            Machine { preemption: None, .. } => Vec::new(),
            Machine { events, .. } => events.unwrap_or_else(|| (0..100).collect()),
        }
    }

    type Fails<'a> = dyn Fn(&Plan, &[u32]) -> bool + Sync + 'a;

    fn shrunk(fails: &Fails<'_>) -> Machine {
        shrunk_then(fails, |_| {})
    }

    /// The failures in the second schedule have an empty message.
    fn shrunk_twice(first_message: &str, fails: &Fails<'_>) -> Machine {
        shrunk_then(fails, |shrinker| {
            shrinker.failed.evidence.summary = first_message.to_owned();
            search_another_schedule(shrinker, |shrinker| ids(&shrinker.plan));
        })
    }

    fn shrunk_then(fails: &Fails<'_>, then: impl FnOnce(&mut Shrinker<'_>)) -> Machine {
        let whole = plan(1).with_seed(105).edited(|new| new.exact.preemption = true);
        let whole = whole.clone().on(Machine::varied(&whole, Date::UNNAMED.next_noon()));
        assert!(fails(&whole, &ids(&whole)));
        let found = Stub::default().run(
            &whole,
            &|plan| fails(plan, &ids(plan)).then_some(plan.schedule.duration),
            |shrinker| {
                search(shrinker, |shrinker| ids(&shrinker.plan));
                then(shrinker);
                true
            },
        );
        Machine::of(&found.plan)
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
    fn a_failure_that_needs_most_events_keeps_only_their_dimension() {
        for schedules in [1, 2] {
            let trials = AtomicUsize::new(0);
            let fails = |_: &Plan, ids: &[u32]| {
                trials.fetch_add(1, Ordering::Relaxed);
                ids.len() > 95
            };
            let left = if schedules == 1 { shrunk(&fails) } else { shrunk_twice("", &fails) };
            assert!(left.narrowed && left.without(&[Dimension::Preemption]).is_ordinary());
            assert!(trials.into_inner() < 100 * schedules);
        }
    }

    #[test]
    fn a_failure_that_needs_all_events_by_chance_is_shrunk_in_another_schedule() {
        let fails = |plan: &Plan, ids: &[u32]| match Machine::of(plan).preemption {
            Some(105) => ids.len() == 100,
            Some(strategy) => strategy % 20 == 0 && ids.contains(&7),
            None => false,
        };
        assert_eq!(shrunk(&fails).events.unwrap().len(), 100);
        for message in ["", "20", "a.c:21: slow"] {
            assert_eq!(shrunk_twice(message, &fails).events, Some(vec![7]), "{message}");
        }
        assert_eq!(shrunk_twice("slow", &fails), shrunk(&fails));
    }

    #[test]
    fn a_failure_that_always_needs_most_events_gets_only_one_more_schedule() {
        let strategies = std::sync::Mutex::new(std::collections::BTreeSet::new());
        let left = shrunk_twice("", &|plan, ids| {
            if ids.len() < 100 {
                strategies.lock().unwrap().extend(Machine::of(plan).preemption);
            }
            ids.len() > 95
        });
        assert!(left.narrowed && left.without(&[Dimension::Preemption]).is_ordinary());
        assert_eq!(strategies.into_inner().unwrap().len(), 2);
    }

    #[test]
    fn a_dimension_that_only_this_seed_needs_is_removed() {
        let left = shrunk(&|plan, ids| {
            Machine::of(plan).stall.is_some() && (ids.len() == 100 || plan.id.seed % 4 == 0)
        });
        assert!(left.stall.is_some() && left.without(&[Dimension::Stalls]).is_ordinary());
    }

    #[test]
    fn an_event_that_only_changes_random_numbers_is_no_cause() {
        assert!(shrunk(&|plan, ids| (plan.id.seed + ids.len() as u64) % 3 == 1).is_ordinary());
    }

    #[test]
    fn one_chance_failure_of_an_ordinary_machine_hides_no_cause() {
        let rare_seed = std::sync::OnceLock::new();
        let left = shrunk(&|plan, _| {
            Machine::of(plan).stall.is_some()
                || (plan.id.seed != 105 && plan.id.seed == *rare_seed.get_or_init(|| plan.id.seed))
        });
        assert!(rare_seed.get().is_some() && left.stall.is_some());
    }
}

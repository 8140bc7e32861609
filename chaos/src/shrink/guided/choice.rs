//! Which parts the next candidate keeps: those with the best expected gain for the cost of the trial.
//!
//! Costs are estimated from the plan and never measured, so that a search is reproducible.

use super::belief::{Belief, Hypothesis};
use super::candidate::{IDLE, MARGIN};
use super::parts::{Case, Id};
use super::uniform;
use crate::plan::{Plan, Size};
use chaos_node::{Nanos, Rng};
use chaos_property::Execution;
use std::collections::BTreeSet;

/// The most operations and faults of a [readable](Size::is_readable) case.
const READABLE: (usize, usize) = (10, 3);

/// The size of the original plan, whose trial costs about 1.
#[derive(Clone, Copy)]
pub(super) struct Scale {
    size: Amounts,
    /// The seconds from the end of the faults to the end of the run.
    recovery: f64,
}

#[derive(Clone, Copy)]
struct Amounts {
    operations: f64,
    faults: f64,
    seconds: f64,
}

impl Scale {
    pub(super) fn of(plan: &Plan, execution: &Execution) -> Scale {
        let phases = execution.phases;
        let recovery = phases.end.saturating_sub(phases.healed.unwrap_or(phases.end));
        Scale { size: Amounts::of(plan), recovery: recovery.as_secs_f64() }
    }

    fn cost(&self, of: Amounts) -> f64 {
        let Scale { size, recovery } = self;
        0.12 + 0.4 * (of.seconds + recovery) / (size.seconds + recovery + 0.1)
            + 0.3 * of.operations / size.operations.max(100.0)
            + 0.15 * of.faults / size.faults.max(5.0)
    }

    /// How far a case is from the ideal. Beyond the size that a person can read, each part counts most.
    fn distance(&self, of: Amounts) -> f64 {
        let beyond = |count: f64, most: usize| match count > most as f64 {
            true => (count / most as f64).ln() + 0.3,
            false => 0.0,
        };
        let excess = beyond(of.operations, READABLE.0) + beyond(of.faults, READABLE.1);
        excess + 0.15 * (of.operations.ln_1p() + of.faults.ln_1p()) + 0.5 * self.cost(of).ln()
    }
}

impl Amounts {
    fn of(plan: &Plan) -> Amounts {
        let Size { operations, faults, duration, .. } = Size::of(plan);
        Amounts {
            operations: operations as f64,
            faults: faults as f64,
            seconds: duration.as_secs_f64(),
        }
    }
}

/// The parts to keep after so many passes. At least one fault or operation is not among them.
pub(super) fn choose(case: &Case, belief: &Belief, passes: usize, rng: &mut Rng) -> BTreeSet<Id> {
    // Some failures depend on how many operations there are, so repeated attempts differ in them.
    let spread = (passes as f64 / 4.0).min(2.5);
    let best = belief.hypotheses.each_ref().map(|it| best(case, it, spread, rng));
    // The root gives unlikely hypotheses their turn, because the model is crude.
    let odds = |place: usize| belief.hypotheses[place].weight.sqrt() * best[place].0;
    let mut left = uniform(rng) * (0..best.len()).map(odds).sum::<f64>();
    let chosen = (0..best.len()).find(|place| {
        left -= odds(*place);
        left <= 0.0
    });
    best[chosen.unwrap_or(0)].1.iter().map(|place| case.parts[*place].id).collect()
}

/// The best choice if the hypothesis is true: its score, and the places of its parts.
fn best(case: &Case, hypothesis: &Hypothesis, spread: f64, rng: &mut Rng) -> (f64, Vec<usize>) {
    let faults = case.plan.faults.len();
    let shortcuts = case.parts.len() - Id::SHORTCUTS.len();
    let [faults, operations] = [0..faults, faults..shortcuts]
        .map(|places| Ranking::of(case, hypothesis, places, spread, rng));
    let present = case.origin.scale.distance(Amounts::of(&case.plan));
    let mut best = (f64::MIN, 0, 0, 0);
    for (some, others) in
        faults.tops.iter().flat_map(|it| operations.tops.iter().map(move |other| (it, other)))
    {
        if some.count + others.count == shortcuts {
            continue;
        }
        let whim = (spread * 0.3 * (uniform(rng) - 0.5)).exp();
        for taken in 0..1_usize << Id::SHORTCUTS.len() {
            let takes: [bool; 4] = std::array::from_fn(|place| taken >> place & 1 == 1);
            let harmless = (0..takes.len()).filter(|place| takes[*place]);
            let harmless: f64 =
                harmless.map(|place| 1.0 - hypothesis.needed[shortcuts + place]).product();
            let amounts = amounts(case, some, others, takes);
            let gain = (present - case.origin.scale.distance(amounts)).max(1e-3);
            let fails = hypothesis.rate * some.suffices * others.suffices * harmless;
            let score = whim * fails * gain / case.origin.scale.cost(amounts);
            if score > best.0 {
                best = (score, some.count, others.count, taken);
            }
        }
    }
    let (score, some, others, taken) = best;
    let left = (0..Id::SHORTCUTS.len()).filter(|place| taken >> place & 1 == 0);
    let kept = faults.places[..some].iter().chain(&operations.places[..others]).copied();
    (score, kept.chain(left.map(|place| shortcuts + place)).collect())
}

/// About how large a candidate is.
fn amounts(
    case: &Case,
    faults: &Top,
    operations: &Top,
    [lead, gaps, tail, drill]: [bool; 4],
) -> Amounts {
    let end = faults.end.max(operations.end);
    let start = faults.start.min(operations.start).min(end);
    let busy = faults.busy + operations.busy + IDLE * (faults.count + operations.count) as u64;
    let idle = (end - start).saturating_sub(busy);
    let mut time = case.seen.max(end) + MARGIN;
    let saved = [start.saturating_sub(IDLE), idle * 3 / 4, case.seen.saturating_sub(end)];
    for (is_taken, saved) in [lead, gaps, tail].into_iter().zip(saved) {
        time = time.saturating_sub(saved * u64::from(is_taken));
    }
    let deaths = if drill { 0 } else { case.plan.drill.len() + case.plan.tour.len() };
    Amounts {
        operations: operations.count as f64,
        faults: (faults.count + deaths) as f64,
        seconds: time.as_secs_f64(),
    }
}

/// Faults or operations, the likeliest first.
struct Ranking {
    places: Vec<usize>,
    /// The prefixes that are worth considering.
    tops: Vec<Top>,
}

/// A prefix of a ranking.
#[derive(Clone, Copy)]
struct Top {
    count: usize,
    /// The probability that none of the others is needed.
    suffices: f64,
    start: Nanos,
    end: Nanos,
    /// The sum of their durations.
    busy: Nanos,
}

impl Ranking {
    fn of(
        case: &Case,
        hypothesis: &Hypothesis,
        places: std::ops::Range<usize>,
        spread: f64,
        rng: &mut Rng,
    ) -> Ranking {
        let key = |place: usize| {
            let needed = hypothesis.needed[place];
            (needed / (1.0 - needed) * (spread * (uniform(rng) - 0.5)).exp(), place)
        };
        let mut ranked: Vec<(f64, usize)> = places.map(key).collect();
        ranked.sort_by(|one, other| other.0.total_cmp(&one.0));
        let places: Vec<usize> = ranked.into_iter().map(|(_, place)| place).collect();
        let mut suffices = vec![1.0; places.len() + 1];
        for (count, place) in places.iter().enumerate().rev() {
            suffices[count] = suffices[count + 1] * (1.0 - hypothesis.needed[*place]);
        }
        let (start, end, busy) = (Nanos::MAX, Nanos::ZERO, Nanos::ZERO);
        let mut top = Top { count: 0, suffices: suffices[0], start, end, busy };
        let mut tops = vec![top];
        for place in &places {
            let (part, count) = (&case.parts[*place], top.count + 1);
            let (start, end) = (top.start.min(part.start), top.end.max(part.end));
            top = Top {
                count,
                suffices: suffices[count],
                start,
                end,
                busy: top.busy + (part.end - part.start),
            };
            // Steps grow with the distance from both ends.
            let step = count.min(places.len() - count) / 5;
            if count <= READABLE.0 || count > tops[tops.len() - 1].count + step {
                tops.push(top);
            }
        }
        Ranking { places, tops }
    }
}

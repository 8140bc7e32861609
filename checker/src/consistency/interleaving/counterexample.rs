//! Minimizes steps that have no order, and lists them.

use super::search::{Ordering, order};
use super::{Step, parts, short_search};
use crate::Budget;
use crate::consistency::Anomaly;
use crate::history::Operation;
use crate::linearizable::{Space, Told};

/// The moves of all searches together.
const MOVES: usize = 2_000_000;
const SHOWN: usize = 20;

pub(super) fn of<'a>(
    space: &mut Space<'_>,
    mut steps: Vec<Step<'a>>,
    mut stuck: &'a Operation,
    budget: &Budget<'_>,
) -> Anomaly {
    let (mut size, mut left) = (steps.len().div_ceil(2), MOVES);
    loop {
        let (before, mut end) = (steps.len(), steps.len());
        while end > 0 && left > 0 && !(budget.expired)() {
            let start = end.saturating_sub(size);
            let fewer = parts::with_sources(&steps, |at| !(start..end).contains(&at));
            let allowed = short_search(&fewer);
            let mut moves = allowed;
            if fewer.len() < steps.len()
                && let Ok(Ordering::StuckAt(operation)) = order(space, &fewer, budget, &mut moves)
            {
                (steps, stuck) = (fewer, operation);
            }
            left = left.saturating_sub(allowed - moves + steps.len());
            end = start;
        }
        if size == 1 && steps.len() == before {
            return listed(steps, stuck);
        }
        size = size.div_ceil(2);
    }
}

fn listed(mut steps: Vec<Step<'_>>, stuck: &Operation) -> Anomaly {
    if let [only] = steps[..] {
        return Anomaly::without_cycle(format!("no write explains {}", Told(only.operation)));
    }
    let count = steps.len();
    steps.sort_by_key(|step| step.operation.invoke_index.abs_diff(stuck.invoke_index));
    steps.truncate(SHOWN);
    steps.sort_by_key(|step| (step.operation.process, step.operation.invoke_index));
    let mut lines = vec![format!(
        "no order of these {count} operations keeps the order of each client and explains their results"
    )];
    lines.extend(steps.iter().map(|step| format!("    {}", Told(step.operation))));
    lines.extend((count > SHOWN).then(|| format!("    … and {} more", count - SHOWN)));
    lines.push("  they cannot have observed any other write".to_owned());
    Anomaly::without_cycle(lines.join("\n"))
}

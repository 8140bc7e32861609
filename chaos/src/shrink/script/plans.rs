//! Builds the plan that runs the steps of a candidate.

use super::events::Events;
use crate::plan::script::{Act, ScriptStep};
use crate::plan::{Dimension, Machine, Plan, Property};
use crate::shrink::passes::without_unused_keys;
use crate::targets::Targets;
use crate::workload::{MAX_DURATION, VALUES_PER_OPERATION};
use chaos_node::{Nanos, Rng, Value, Values};

/// The plan of the failed run with nothing but these steps.
pub(super) fn with_steps(failed: &Plan, events: &Events, acts: &[Act]) -> Plan {
    let longest = |act: &Act| match *act {
        Act::Wait { time } | Act::Await { within: time, .. } => time,
        Act::Send { within, .. } => within + failed.timeouts.operation + failed.recovery,
        _ => Nanos::from_millis(1),
    };
    let mut plan = Plan {
        script: acts.iter().map(|act| ScriptStep::new(0, act.clone())).collect(),
        duration: MAX_DURATION.min(acts.iter().map(longest).sum::<Nanos>() * 2),
        clients: Vec::new(),
        faults: Vec::new(),
        drill: Vec::new(),
        tour: Vec::new(),
        noise: Vec::new(),
        ..failed.clone()
    };
    plan.add_senders();
    if !plan.baseline.operations.is_empty() {
        let written = plan.operations().count() as u64 * VALUES_PER_OPERATION;
        plan.baseline.values_above = plan.baseline.values_above.max(written);
    }
    plan.baseline.operations.retain(|f| *f == plan.read || !events.replaces_baseline());
    if let Some(machine) = &mut plan.machine {
        let ordinary = machine.without(&Dimension::ALL);
        **machine = Machine { events: None, loops: None, minimal: false, ..ordinary };
    }
    // Balances add up only over all accounts.
    if plan.checks.contains(&Property::TRANSFERS) {
        return plan;
    }
    without_unused_keys(&plan)
}

/// Gives each write the value that a workload's `repeat` would. None if the API cannot generate one.
pub(super) fn with_new_values(
    failed: &Plan,
    targets: &Targets,
    mut acts: Vec<Act>,
) -> Option<Vec<Act>> {
    let api = targets.of(&failed.target).ok()?.profile();
    let keys = failed.baseline.timed_keys.unwrap_or(failed.final_reads.len());
    let values = &mut Values::new(failed.nodes, keys.try_into().ok()?);
    let rng = &mut Rng::stream(failed.seed, "loop");
    for act in &mut acts {
        if let Act::Send { operation, .. } = act
            && operation.op.value != Value::Nil
        {
            operation.op.value = (api.operation(&operation.op.f)?.argument)(values, rng);
        }
    }
    Some(acts)
}

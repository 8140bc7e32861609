//! Builds the plan that executes a candidate script.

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
        Act::Send { within, .. } => {
            within + failed.load.policy.timeouts.operation + failed.oracle.recovery
        }
        _ => Nanos::from_millis(1),
    };
    let mut plan = failed
        .clone()
        .with_script(acts.iter().map(|act| ScriptStep::new(0, act.clone())).collect())
        .with_duration(MAX_DURATION.min(acts.iter().map(longest).sum::<Nanos>() * 2))
        .with_clients(Vec::new())
        .with_faults(Vec::new())
        .with_drill(Vec::new())
        .with_tour(Vec::new())
        .edited(|new| new.exact.noise = Vec::new());
    plan.add_senders();
    if !plan.baseline.operations.is_empty() {
        let written = plan.operations().count() as u64 * VALUES_PER_OPERATION;
        plan.baseline.values_above = plan.baseline.values_above.max(written);
    }
    plan.baseline.operations.retain(|f| *f == plan.load.read || !events.replaces_baseline());
    if let Some(machine) = &mut plan.exact.machine {
        let ordinary = machine.without(&Dimension::ALL);
        **machine = Machine { events: None, loops: None, minimal: false, ..ordinary };
    }
    // Balances add up only over all accounts.
    if plan.oracle.checks.contains(&Property::TRANSFERS) {
        return plan;
    }
    without_unused_keys(&plan)
}

/// Gives each write a fresh value, as a `repeat` step of a workload would. `None` if the API cannot generate values.
pub(super) fn with_new_values(
    failed: &Plan,
    targets: &Targets,
    mut acts: Vec<Act>,
) -> Option<Vec<Act>> {
    let api = targets.of(&failed.target).ok()?.profile();
    let keys = failed.load.timed_keys.unwrap_or(failed.load.final_reads.len());
    let values = &mut Values::new(failed.nodes, keys.try_into().ok()?);
    let rng = &mut Rng::stream(failed.id.seed, "loop");
    for act in &mut acts {
        if let Act::Send { operation, .. } = act
            && operation.op.value != Value::Nil
        {
            operation.op.value = (api.operation(&operation.op.f)?.argument)(values, rng);
        }
    }
    Some(acts)
}

//! Aims faults at I/O points by time again, because an occurrence needs all the operations that lead up to it.

use super::Oracle;
use crate::plan::{Moment, Plan};
use chaos_node::Nanos;
use chaos_property::Execution;

/// How long before its injection a fault may begin to wait. A longer lead survives more changes of the plan, but may
/// hit an earlier point.
const LEADS_MICROS: [u64; 4] = [50_000, 8000, 2000, 500];

/// When each fault was injected, in the plan's time.
pub(super) fn injections(execution: &Execution) -> Vec<(usize, Nanos)> {
    let ready = execution.phases.ready.unwrap_or_default();
    let faults = execution.faults.iter();
    faults.filter_map(|it| Some((it.index, it.applied?.saturating_sub(ready)))).collect()
}

/// A fault keeps its occurrence if the plan does not fail without it.
pub(super) fn by_time(mut plan: Plan, injections: &[(usize, Nanos)], oracle: &dyn Oracle) -> Plan {
    for &(index, injected) in injections {
        let from =
            |lead: &u64| waiting_from(&plan, index, injected.saturating_sub(Nanos(1000 * lead)));
        let mut plans: Vec<Plan> = LEADS_MICROS.iter().map_while(from).collect();
        if let Some(found) = oracle.first(plans.len(), &|index| plans[index].clone()) {
            plan = plans.swap_remove(found.index);
        }
    }
    plan
}

/// The plan with this fault at the first point from `at` on. None if it has no occurrence to remove.
fn waiting_from(plan: &Plan, index: usize, at: Nanos) -> Option<Plan> {
    let mut fault = plan.faults.get(index)?.clone();
    match &mut fault.when {
        Moment::Point { point, .. } if point.occurrence > 1 => point.occurrence = 1,
        _ => return None,
    }
    (fault.at, fault.lasts) = (at, (fault.at + fault.lasts).saturating_sub(at));
    let mut plan = plan.clone();
    plan.faults[index] = fault;
    Some(plan)
}

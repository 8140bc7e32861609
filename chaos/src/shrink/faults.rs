//! Removes faults, and makes the others milder.

use super::Search;
use crate::faults::Fault;
use crate::plan::script::Act;
use crate::plan::{Moment, Plan, PlannedFault};
use chaos_node::Nanos;

/// Faults are not made shorter than this.
const SHORT: Nanos = Nanos::from_millis(1);

/// Removes deaths from the drill, and faults.
pub(super) fn remove(search: &mut Search<'_>) {
    search.thin(|plan| &mut plan.drill);
    search.thin(|plan| &mut plan.tour);
    search.thin(|plan| &mut plan.faults);
}

/// Makes each fault milder and shorter, without an event to wait for.
pub(super) fn simplify(search: &mut Search<'_>) {
    for index in 0..search.plan.faults.len() {
        search.fixpoint(&|plan| {
            let milder = simpler(&plan.faults[index], plan.nodes).into_iter();
            milder.map(|fault| with(plan, index, fault)).collect()
        });
    }
}

/// The plan with one of its power cuts sparing more files, in each way.
pub(super) fn sparing_more(plan: &Plan) -> Vec<Plan> {
    let cuts = plan.faults.iter().enumerate();
    let milder = cuts.filter_map(|(index, planned)| {
        let Fault::PowerCut(cut) = &planned.fault else { return None };
        Some(
            cut.sparing_more()
                .map(move |fault| with(plan, index, PlannedFault { fault, ..planned.clone() })),
        )
    });
    let mut plans: Vec<_> = milder.flatten().collect();
    for (index, step) in plan.script.iter().enumerate() {
        let Act::Inject { fault: Fault::PowerCut(cut), .. } = &step.act else { continue };
        for milder in cut.sparing_more() {
            let mut plan = plan.clone();
            if let Act::Inject { fault, .. } = &mut plan.script[index].act {
                *fault = milder;
            }
            plans.push(plan);
        }
    }
    plans
}

fn with(plan: &Plan, index: usize, fault: PlannedFault) -> Plan {
    let mut plan = plan.clone();
    plan.faults[index] = fault;
    plan
}

/// Simpler forms of a fault, the simplest first.
fn simpler(planned: &PlannedFault, nodes: u16) -> Vec<PlannedFault> {
    let mut faults: Vec<PlannedFault> = planned
        .fault
        .milder(nodes)
        .into_iter()
        .map(|fault| PlannedFault { fault, ..planned.clone() })
        .collect();
    // A point says more than the time that happens to hit it.
    if !matches!(planned.when, Moment::Anytime | Moment::Point { .. } | Moment::Startup) {
        faults.push(PlannedFault { when: Moment::Anytime, ..planned.clone() });
    }
    if planned.lasts / 2 >= SHORT {
        faults.push(PlannedFault { lasts: planned.lasts / 2, ..planned.clone() });
    }
    faults
}

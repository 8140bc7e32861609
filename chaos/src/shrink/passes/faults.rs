//! Removes faults, and makes the others milder.

use super::Shrinker;
use super::time::SHORT;
use crate::faults::Fault;
use crate::faults::power_cut::UNSYNCED;
use crate::plan::script::Act;
use crate::plan::{Moment, Plan, PlannedFault};
use chaos_property::Traced;

/// Removes faults, and parts of the run's final tests in which some nodes stay down (drill) or are cut off (tour).
pub(super) fn remove(shrinker: &mut Shrinker<'_>) {
    shrinker.thin(Plan::drill, Plan::with_drill);
    shrinker.thin(Plan::tour, Plan::with_tour);
    shrinker.thin(Plan::faults, Plan::with_faults);
}

/// Makes each fault milder and shorter, and replaces its trigger event by a fixed time.
pub(super) fn simplify(shrinker: &mut Shrinker<'_>) {
    for index in 0..shrinker.plan.faults().len() {
        shrinker.fixpoint(&|plan| {
            let milder = simpler(&plan.faults()[index], plan.nodes).into_iter();
            milder.map(|fault| with(plan, index, fault)).collect()
        });
    }
}

/// Makes power cuts damage fewer files, so that the files that matter stand out.
pub(super) fn spare_files(shrinker: &mut Shrinker<'_>) {
    let is_damage = |traced: &&Traced| traced.observation.event() == UNSYNCED;
    while shrinker.failed.execution.trace.iter().filter(is_damage).count() > 1
        && shrinker.first_of(&sparing_more(&shrinker.plan)).is_some()
    {}
}

/// All variants of the plan in which one power cut leaves more files undamaged.
fn sparing_more(plan: &Plan) -> Vec<Plan> {
    let cuts = plan.faults().iter().enumerate();
    let milder = cuts.filter_map(|(index, planned)| {
        let Fault::PowerCut(cut) = &planned.fault else { return None };
        Some(
            cut.sparing_more()
                .map(move |fault| with(plan, index, PlannedFault { fault, ..planned.clone() })),
        )
    });
    let mut plans: Vec<_> = milder.flatten().collect();
    for (index, step) in plan.script().iter().enumerate() {
        let Act::Inject { fault: Fault::PowerCut(cut), .. } = &step.act else { continue };
        for milder in cut.sparing_more() {
            let mut plan = plan.clone();
            if let Act::Inject { fault, .. } = &mut plan.script_mut()[index].act {
                *fault = milder;
            }
            plans.push(plan);
        }
    }
    plans
}

fn with(plan: &Plan, index: usize, fault: PlannedFault) -> Plan {
    let mut plan = plan.clone();
    plan.faults_mut()[index] = fault;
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
    // Keep a trigger at an I/O point, which explains more than a time that happens to hit that point.
    if !matches!(planned.when, Moment::Anytime | Moment::Point { .. } | Moment::Startup) {
        faults.push(PlannedFault { when: Moment::Anytime, ..planned.clone() });
    }
    if planned.lasts / 2 >= SHORT {
        faults.push(PlannedFault { lasts: planned.lasts / 2, ..planned.clone() });
    }
    faults
}

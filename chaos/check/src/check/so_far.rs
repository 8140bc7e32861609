//! Checks of an unfinished run, which the driver uses to decide whether to keep waiting for the cluster.

use super::anomaly::{self, Anomaly};
use super::timeliness::awaited_in;
use super::{Outcome, Property, PropertyExt, Trait, Violation, check, each_flaw, evaluate_all};
use chaos_checker::Budget;
use chaos_checker::transactions::Level;
use chaos_node::Nanos;
use chaos_plan::facts::probe::Stage;
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::Plan;
use chaos_property::{Execution, Terms, Verdict};

/// The budget of the linearizability search. It is small, because in real time other runs wait during these checks.
const CONFIGURATIONS: usize = 100_000;

/// A property that an unfinished execution already violates, regardless of what happens in the rest of the run.
pub fn final_violation(plan: &Plan, mut so_far: Recorded) -> Option<Property> {
    // Assume that each applied fault took effect: effects are recorded only at the end, and may make a loss legal.
    for fault in so_far.faults.iter_mut().filter(|fault| fault.applied.is_some()) {
        fault.effect.get_or_insert_default();
    }
    let of_safety = [
        Property::CONFIRMATION,
        Property::ELECTION_SAFETY,
        Property::MUTUAL_EXCLUSION,
        Property::OFFSETS,
        Property::QUEUE_ONCE,
    ];
    let mut plan = plan.clone();
    plan.oracle.checks.retain(|check| {
        of_safety.contains(check)
            || check.has(Trait::ComparesData)
            || check.name().parse::<Level>().is_ok()
    });
    let outcomes =
        check(&plan, &so_far, &Budget { configurations: CONFIGURATIONS, ..Budget::default() });
    let mut violations = outcomes.iter().filter_map(Outcome::violation);
    let has_final_flaw = |worst: &&Violation| {
        is_final(worst) || each_flaw(worst.property, &plan, &so_far).iter().any(is_final)
    };
    violations.find(has_final_flaw).map(|violation| violation.property)
}

/// Whether a violation is permanent: no longer wait could have resolved it.
pub fn is_final(violation: &Violation) -> bool {
    awaited_in(violation.property, &violation.flaw).is_none()
}

/// Whether the round of final reads that began at `round` lacks a write that a later round may still show.
pub fn lacks_writes(plan: &Plan, so_far: &Recorded, round: Nanos) -> bool {
    let settle = round - so_far.phases.healed.unwrap_or_default();
    let budget = Budget { configurations: CONFIGURATIONS, ..Budget::default() };
    let timeline = plan.api_timeline(so_far);
    let run = RecordedRun::new(so_far, &timeline, Terms { settle, ..plan.terms() }, &budget);
    let checks =
        plan.oracle.checks.iter().filter(|check| check.stage() == Some(Stage::Convergence));
    let mut verdicts = checks.flat_map(|check| evaluate_all(*check, plan, &run));
    verdicts
        .any(|found| matches!(found, Verdict::Invalid(evidence) if evidence.time >= Some(round)))
}

/// Whether a final read lacks an acknowledged write in a system that has shown stale reads. Only a later read can distinguish
/// replication lag from a lost write.
pub fn may_lag(plan: &Plan, so_far: &Execution) -> bool {
    plan.oracle.checks.contains(&Property::LINEARIZABLE)
        && anomaly::knows(&plan.oracle.model)
        && anomaly::possible_loss(&plan.oracle.model, so_far).is_some()
        && anomaly::proofs(&plan.oracle.model, so_far, Nanos::ZERO, plan.serving())
            .contains_key(&Anomaly::StaleRead)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{fault, history};
    use chaos_node::Nanos;
    use chaos_plan::plan::AllowedLoss;
    use chaos_property::FaultRecord;

    #[test]
    fn a_loss_is_not_final_while_a_disk_fault_may_excuse_it() {
        for (at, expected) in [(2100, None), (2500, Some(Property::LINEARIZABLE))] {
            let (mut plan, mut execution) = history("kv", "put=a put=b get=a");
            plan.oracle.allowed_loss = Some(AllowedLoss::Recent(Nanos::from_millis(200)));
            let disk = fault("disk", (at, at + 100), &[1], &[]);
            execution.faults = vec![FaultRecord { effect: None, ..disk }];
            assert_eq!(final_violation(&plan, execution.into()), expected, "{at}");
        }
    }
}

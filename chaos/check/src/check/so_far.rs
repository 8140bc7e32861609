//! What is certain while a run still waits for its cluster.

use super::{Property, Violation, check, foremost, may_be_late};
use crate::properties::confirmation;
use chaos_checker::Budget;
use chaos_checker::transactions::Level;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Plan;

/// A property that an unfinished execution violates, whatever follows.
pub fn final_violation(plan: &Plan, mut so_far: Recorded) -> Option<Property> {
    // Effects are recorded at the end of a run, and a fault with an effect may excuse a loss.
    for fault in so_far.faults.iter_mut().filter(|fault| fault.applied.is_some()) {
        fault.effect.get_or_insert_default();
    }
    let of_safety = [
        Property::CONFIRMATION,
        Property::ELECTION_SAFETY,
        Property::MUTUAL_EXCLUSION,
        Property::QUEUE_ONCE,
    ];
    let mut plan = plan.clone();
    plan.checks.retain(|check| {
        of_safety.contains(check)
            || Property::OF_DATA.contains(check)
            || check.name().parse::<Level>().is_ok()
    });
    // In real time, other runs wait during this check.
    let outcomes = check(&plan, &so_far, &Budget { configurations: 100_000, ..Budget::default() });
    let mut violations = outcomes.chunks(1).filter_map(foremost);
    violations.find(|violation| is_final(violation)).map(|violation| violation.property)
}

/// Whether no longer wait could have changed it.
pub fn is_final(violation: &Violation) -> bool {
    if violation.property == Property::CONFIRMATION {
        return confirmation::FINAL_FLAWS.contains(&violation.flaw.as_str());
    }
    !(super::is_awaited(violation.property)
        || Property::OF_OUTCOME.contains(&violation.property)
        || may_be_late(violation))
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
            plan.allowed_loss = Some(AllowedLoss::Recent(Nanos::from_millis(200)));
            let disk = fault("disk", (at, at + 100), &[1], &[]);
            execution.faults = vec![FaultRecord { effect: None, ..disk }];
            assert_eq!(final_violation(&plan, execution.into()), expected, "{at}");
        }
    }
}

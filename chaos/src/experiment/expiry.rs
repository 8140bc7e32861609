//! The runs that the search writes may last for minutes, in which a correct store may let its data expire.
//!
//! So old data that is missing is blamed only if a control without faults keeps its data for as long.

use super::control::without_faults;
use super::lab::{Lab, Purpose};
use crate::check::{Violation, foremost};
use crate::faults::Fault;
use crate::finding::{Case, Id};
use chaos_node::Nanos;

/// An ordinary run may last this long, so a system under test must keep its data for that time.
const MIN_AGE: Nanos = Nanos::from_secs(10);
/// The final reads follow the end of the faults by about this time.
const MARGIN: Nanos = Nanos::from_secs(1);
/// The operations of each client in the control.
const OPERATIONS: usize = 4;

pub(super) async fn excuse(lab: &Lab, case: Case) -> Case {
    // A workload with these asks for its data to outlive them.
    let tests_expiry =
        case.plan.all_faults().any(|fault| matches!(fault, Fault::Idle(_) | Fault::DateJump(_)));
    if tests_expiry || case.plan.lineage.is_none() || case.plan.has_written_steps() {
        return case;
    }
    let Some((&Violation { property, .. }, age)) = old_loss(&case) else { return case };
    let mut plan = without_faults(&case);
    (plan.duration, plan.checks) = (age + MARGIN, vec![property]);
    for client in &mut plan.clients {
        client.operations.truncate(OPERATIONS);
        for operation in &mut client.operations {
            operation.at = Nanos::ZERO;
        }
    }
    if lab.execute(Purpose::Expiry, plan).await.as_ref().and_then(old_loss).is_none() {
        return case;
    }
    let reason = "data is gone after a while, even without a fault. If it expires by design, \
                  raise its lifetime to an hour. Otherwise that is a bug";
    case.doubting(&[property], reason, &lab.context.accepted)
}

/// The first violation if it is missing data, and the age of that data.
fn old_loss(Case { outcomes, failures, execution, .. }: &Case) -> Option<(&Violation, Nanos)> {
    let violation = foremost(outcomes)
        .filter(|_| failures.first().is_some_and(|failure| may_be_loss(&failure.id)))?;
    let end = violation.time?.min(execution.phases.healed?);
    let oldest = violation.events.iter().min()?;
    let written = execution.history.iter().find(|event| event.index == *oldest)?.time;
    let age = end.saturating_sub(Nanos(written.0));
    (age >= MIN_AGE).then_some((violation, age))
}

fn may_be_loss(id: &Id) -> bool {
    id.is_ambiguous()
        || ["linearizable/lost-write", "linearizable/lost-update", "queue-delivery/message-lost"]
            .contains(&id.symptom())
}

//! The search leaves a store without requests for minutes, in which a correct one may let its data expire.
//!
//! So data that is missing after such a pause is blamed only if a control keeps it, which has the same pause and no fault.

use super::control::without_faults;
use super::lab::{Lab, Purpose};
use crate::check::{Violation, foremost};
use crate::faults::Fault;
use crate::finding::{Case, Id};
use chaos_checker::EventType;
use chaos_node::Nanos;

/// An ordinary outage may last this long, so a system under test must keep its data for that time.
const MIN_PAUSE: Nanos = Nanos::from_secs(30);
/// The operations of each client in the control.
const OPERATIONS: usize = 4;

pub(super) async fn excuse(lab: &Lab, case: Case) -> Case {
    // A workload with these asks for its data to outlive them.
    let tests_expiry =
        case.plan.all_faults().any(|fault| matches!(fault, Fault::Idle(_) | Fault::DateJump(_)));
    if tests_expiry || case.plan.lineage.is_none() || case.plan.has_written_steps() {
        return case;
    }
    let Some((&Violation { property, .. }, pause)) = loss_after_pause(&case) else { return case };
    let mut plan = without_faults(&case);
    (plan.duration, plan.checks) = (pause, vec![property]);
    for client in &mut plan.clients {
        client.operations.truncate(OPERATIONS);
        for operation in &mut client.operations {
            operation.at = Nanos::ZERO;
        }
    }
    if lab.execute(Purpose::Expiry, plan).await.as_ref().and_then(loss_after_pause).is_none() {
        return case;
    }
    let reason = "data is gone after minutes without requests, even without a fault. If it expires by design, \
                  raise its lifetime to an hour. Otherwise that is a bug";
    case.doubting(&[property], reason, &lab.context.accepted)
}

/// The first violation if it is missing data, and the longest time before it in which no operation succeeded.
fn loss_after_pause(
    Case { outcomes, failures, execution, .. }: &Case,
) -> Option<(&Violation, Nanos)> {
    let violation = foremost(outcomes)
        .filter(|_| failures.first().is_some_and(|failure| may_be_loss(&failure.id)))?;
    let end = violation.time?.min(execution.phases.healed?);
    let successes = execution.history.iter().filter(|event| event.kind == EventType::Ok);
    let times = Vec::from_iter(
        successes.map(|event| Nanos(event.time.0)).filter(|time| *time < end).chain([end]),
    );
    let pause = times.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max()?;
    (pause >= MIN_PAUSE).then_some((violation, pause))
}

fn may_be_loss(id: &Id) -> bool {
    id.is_ambiguous()
        || ["linearizable/lost-write", "linearizable/lost-update", "queue-delivery/message-lost"]
            .contains(&id.symptom())
}

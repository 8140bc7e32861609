//! How long a cluster took to recover from each fault.
//!
//! The time counts from the end of a fault to the next operation that succeeds. After the last fault, it counts until
//! everything that the run waits for works again. chaos only samples, so each time is an upper bound. If chaos asked
//! only long after the fault, and then found everything working, the time is unknown.

use crate::check::PropertyExt;
use chaos_checker::{Event, EventType, Value};
use chaos_node::Nanos;
use chaos_plan::diagnostic::Recovery;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::faults::before_drill;
use chaos_plan::plan::Property;
use chaos_plan::plan::{Baseline, Plan, Wait};
use chaos_property::{Execution, FaultRecord};

/// A wait after the faults that ends sooner only confirms an earlier recovery. Services take longer to observe.
const PROMPT: Nanos = Nanos::from_millis(500);
const PROMPT_SERVICES: Nanos = Nanos::from_millis(2500);

/// The recovery times in a valid run. A fault has no entry if another fault outlasts it, or begins before the cluster
/// has recovered. The last fault has no entry if a worker has not reconnected.
pub fn recoveries(plan: &Plan, execution: &Recorded) -> Vec<Recovery> {
    let period = |fault: &FaultRecord| fault.applied.zip(fault.ended.or(execution.phases.healed));
    let effective = before_drill(execution).iter().filter(|fault| fault.effect.is_some());
    let mut faults: Vec<_> = effective.filter_map(|fault| Some((period(fault)?, fault))).collect();
    faults.sort_by_key(|(period, _)| *period);
    let (mut all, mut first, mut end) = (Vec::new(), 0, Nanos::ZERO);
    for (index, ((_, own_end), _)) in faults.iter().enumerate() {
        end = end.max(*own_end);
        let served = match faults.get(index + 1) {
            Some(((next, _), _)) if *next <= end => continue,
            Some(((next, _), _)) => next_success(plan, execution, end).filter(|time| time < next),
            None => fully_recovered(plan, execution, end),
        };
        if let Some(served) = served {
            let last = faults[first..=index].iter().filter(|((_, own), _)| *own == end);
            all.extend(last.map(|(_, fault)| recovery(plan, fault, served.saturating_sub(end))));
        }
        first = index + 1;
    }
    all
}

fn recovery(plan: &Plan, fault: &FaultRecord, time: Nanos) -> Recovery {
    let roles = fault.victims.iter().filter_map(|node| plan.target.server()?.role_of(*node));
    Recovery {
        time,
        fault: fault.kind.clone(),
        services: roles.map(|role| role.name.clone()).collect(),
    }
}

fn events_since(execution: &Execution, time: Nanos) -> &[Event] {
    &execution.history[execution.history.partition_point(|it| it.time.0 < time.0)..]
}

fn successes_since(execution: &Execution, time: Nanos) -> impl DoubleEndedIterator<Item = &Event> {
    events_since(execution, time).iter().filter(|event| event.kind == EventType::Ok)
}

/// The time of the first successful operation after `since`. A test command succeeds if its value, the exit code, is 0.
fn next_success(plan: &Plan, execution: &Execution, since: Nanos) -> Option<Nanos> {
    let has_passed = |event: &&Event| plan.load.template.is_none() || event.value == Value::Int(0);
    let served = Nanos(successes_since(execution, since).find(has_passed)?.time.0);
    let first = events_since(execution, since).first()?;
    let asked = Nanos(first.time.0);
    let was_idle = first.kind == EventType::Invoke && asked > since + PROMPT;
    (!was_idle || served > asked + PROMPT).then_some(served)
}

fn fully_recovered(plan: &Plan, execution: &Recorded, since: Nanos) -> Option<Nanos> {
    let (healed, read) = (execution.phases.healed?, execution.phases.recovered?);
    let mut served = next_success(plan, execution, since);
    if read > healed + plan.oracle.settle + PROMPT {
        served = served.max(Some(read));
    }
    // For a Rust protocol with the default waits, a run samples nothing but its operations.
    let is_plain = plan.baseline == Baseline::default()
        && plan.schedule.wait == Wait::default()
        && plan.load.timed_keys.is_none();
    if is_plain && plan.target.server().is_none() {
        return served;
    }
    for (_, samples) in Samples::all(execution) {
        if samples.disconnected().next().is_some() {
            return None;
        }
        let Samples { stage, began, settled, .. } = samples;
        let prompt = if stage == Stage::Services { PROMPT_SERVICES } else { PROMPT };
        let is_first_sign = served.is_none() && stage != Stage::Reads && began <= since + PROMPT;
        if settled > began + prompt || is_first_sign {
            served = served.max(Some(settled));
        }
    }
    // Count the wait for accepted work to be done, except with leases, where it always lasts until a lease expires.
    if plan.oracle.lease.is_none()
        && plan.oracle.checks.iter().any(|check| check.stage() == Some(Stage::Drain))
    {
        served = served.max(last_work(execution, read + PROMPT));
    }
    served
}

/// When a client last received a message or found a submitted job done, at `since` or later.
pub(super) fn last_work(execution: &Execution, since: Nanos) -> Option<Nanos> {
    let is_work = |event: &&Event| !matches!(event.value, Value::Nil | Value::Bool(false));
    successes_since(execution, since).rfind(is_work).map(|event| Nanos(event.time.0))
}

/// How long a similar plan should wait after its faults to show the violation that this execution showed at `seen`.
pub fn overtime_to_show(
    plan: &Plan,
    violated: Option<Property>,
    seen: Option<Nanos>,
    execution: &Execution,
) -> Nanos {
    const MARGIN: Nanos = Nanos::from_secs(10);
    let needed = match (seen, execution.phases.healed) {
        (Some(seen), Some(healed)) if violated.is_some_and(|property| !property.is_timed()) => {
            seen.saturating_sub(healed)
        }
        _ => Nanos::ZERO,
    };
    needed.max(plan.oracle.settle + plan.time_to_recover()) * 2 + MARGIN
}

#[cfg(test)]
mod tests {
    use super::{EventType, Nanos, recoveries};
    use chaos_plan::facts::Recorded;
    use serde_json::{from_value, json};

    /// Each fault has its start and its end, and all times are seconds.
    fn recorded(faults: &[(&str, u64, u64)], successes: &[u64]) -> Recorded {
        let at = Nanos::from_secs;
        let mut execution = Recorded::default();
        for &(kind, from, to) in faults {
            let fault = json!({ "index": 0, "kind": kind, "what": "", "victims": [], "attempted": at(from), "applied": at(from), "ended": at(to), "effect": "" });
            execution.faults.push(from_value(fault).unwrap());
        }
        for &time in successes {
            let event = json!({ "index": 0, "time": at(time).0, "process": 0, "type": "ok", "f": "get", "value": 1 });
            execution.history.push(from_value(event).unwrap());
        }
        (execution.phases.healed, execution.phases.recovered) =
            (Some(at(20)), successes.last().copied().map(at));
        execution
    }

    fn times(faults: &[(&str, u64, u64)], successes: &[u64]) -> Vec<(String, u64)> {
        let all = recoveries(&crate::testing::plan(), &recorded(faults, successes));
        all.into_iter().map(|it| (it.fault, it.time.0 / Nanos::from_secs(1).0)).collect()
    }

    #[test]
    fn a_time_belongs_to_the_fault_that_ended_last() {
        let faults = [("kill", 1, 5), ("pause", 2, 3), ("links", 8, 9), ("partition", 10, 12)];
        assert_eq!(times(&faults, &[4, 7, 13, 20]), [("kill".into(), 2), ("partition".into(), 1)]);
    }

    #[test]
    fn a_pause_of_the_clients_is_no_time_to_recover() {
        let times = |asked: u64, served: u64| {
            let (mut execution, at) =
                (recorded(&[("kill", 1, 5)], &[asked, served]), Nanos::from_secs);
            execution.history[0].kind = EventType::Invoke;
            let all = recoveries(&crate::testing::plan(), &execution);
            Vec::from_iter(all.iter().map(|it| it.time.0 / at(1).0))
        };
        assert_eq!([times(5, 5), times(15, 15), times(15, 18)], [vec![0], vec![], vec![13]]);
    }

    #[test]
    fn one_success_is_no_recovery_if_the_final_reads_had_to_wait() {
        assert_eq!(times(&[("kill", 1, 5)], &[6, 52]), [("kill".into(), 47)]);
    }
}

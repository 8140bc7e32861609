//! Data that expires by design.

use super::Excess;
use crate::check::{NEVER_WRITTEN, Property, PropertyExt, Status, Violation};
use crate::experiment::excuses::{Excuse, Explanation, without_faults};
use crate::experiment::lab::Purpose;
use crate::facts::probe::{Samples, Stage};
use crate::faults::Fault;
use crate::finding::Case;
use crate::plan::{ClientPlan, PlannedOperation};
use chaos_checker::Event;
use chaos_node::Nanos;

/// Rules out expiry by design. Some runs last for minutes, in which a correct store may let its data expire. So the
/// loss of old data counts only if a control run without faults keeps its data for as long.
pub(in crate::experiment) const EXCUSE: Excuse = Excuse {
    purpose: Purpose::Expiry,
    suspects: |run| {
        let Case { plan, execution, .. } = run;
        // A workload with `idle` or date jump faults, or with an explicit duration, demands that its data survives them.
        let tests_expiry =
            plan.all_faults().any(|fault| matches!(fault, Fault::Idle(_) | Fault::DateJump(_)));
        let is_stated = plan.id.lineage.is_none() || plan.has_written_steps();
        let is_late = |healed| end_of_wait(run) >= Some(healed + MIN_AGE);
        if run.status() != Status::Invalid
            || tests_expiry
            || (is_stated && !execution.phases.healed.is_some_and(is_late))
        {
            return Vec::new();
        }
        old_data(run).map(|(property, _)| property).collect()
    },
    control: Some(|run, _| {
        let mut plan = without_faults(run);
        plan.schedule.duration = old_data(run).map(|(_, age)| age).min()? + Nanos::from_secs(1);
        plan.oracle.checks = old_data(run).map(|(property, _)| property).collect();
        let first = plan
            .operations()
            .take(16)
            .map(|planned| PlannedOperation { at: Nanos::ZERO, ..planned.clone() });
        plan.load.clients = vec![ClientPlan { operations: first.collect() }];
        Some(plan)
    }),
    explains: |run, control| {
        old_data(control).next()?;
        Some(Explanation {
            excess: old_data(run).map(|(_, age)| age).min().map(Excess::Age),
            ..Explanation::new(
                "data is gone after a while, even without a fault. If it expires by design, raise its lifetime to an \
                 hour. Otherwise that is a bug",
            )
        })
    },
};

/// The age from which data may have expired by design. An ordinary run may last this long, so younger data must be kept.
const MIN_AGE: Nanos = Nanos::from_secs(10);

/// The time by which the final reads had succeeded, and the health checks after the faults had ended.
fn end_of_wait(Case { execution, .. }: &Case) -> Option<Nanos> {
    let compared = Samples::of(execution, Stage::Operations).map(|(stamp, _)| stamp.time);
    execution.phases.recovered.max(compared)
}

/// The violated properties whose evidence involves data older than `MIN_AGE`, each with the age of that data.
fn old_data(case: &Case) -> impl Iterator<Item = (Property, Nanos)> {
    let (history, phases) = (&case.execution.history, case.execution.phases);
    // Expiry cannot explain a value that was never written.
    let may_be_loss = |violation: &&Violation| violation.flaw != NEVER_WRITTEN;
    case.violations().filter(may_be_loss).filter_map(move |violation| {
        let involved =
            Vec::from_iter(history.iter().filter(|event| violation.events.contains(&event.index)));
        // If the evidence may omit the write (it is a single read, a round of final reads, or an invariant), assume that the data
        // is as old as the history.
        let is_vague = involved.len() == 2
            || violation.property == Property::INVARIANTS
            || violation.property.stage() == Some(Stage::Convergence);
        let is_involved = |event: &Event, own: &Event| {
            own.index == event.index || (!own.value.is_nil() && own.value == event.value)
        };
        let oldest = history
            .iter()
            .find(|event| is_vague || involved.iter().any(|own| is_involved(event, own)))?;
        let end = violation.time?.min(end_of_wait(case).or(phases.healed)?);
        let age = end.saturating_sub(Nanos(oldest.time.0));
        (age >= MIN_AGE).then_some((violation.property, age))
    })
}

//! Saves time on runs that only repeat a known failure to recover.
//!
//! Once a run has waited for the maximum time without recovering, the search gives later runs a short wait. A timeout after a short
//! wait is never reported as a new violation: if the run fails as an earlier one did, it is accepted or unknown. Otherwise it is
//! executed again with the full wait.

use super::acceptance;
use super::lab::{Lab, Purpose};
use super::spent::Probe;
use crate::check::{Property, Status, is_final};
use crate::diagnostic::Diagnostic;
use crate::facts::notes::Note;
use crate::finding::{Case, Failure, Id};

/// The violated properties that a longer wait might have satisfied.
fn missed(case: &Case) -> Vec<Property> {
    case.violations()
        .filter(|violation| !is_final(violation))
        .map(|violation| violation.property)
        .collect()
}

fn missed_failures(case: &Case) -> Vec<&Failure> {
    let missed = missed(case);
    let is_missed =
        |failure: &&Failure| failure.property().is_some_and(|own| missed.contains(&own));
    case.failures.iter().filter(is_missed).collect()
}

/// Resolves a run that timed out after a shortened wait. Returns the run as accepted or unknown, or its repetition with the full wait.
pub(super) async fn after_short_wait(
    lab: &Lab,
    mut run: Case,
    diagnostics: &mut Vec<Diagnostic>,
) -> Case {
    let is_unknown =
        run.status() == Status::Unknown && Note::overdue(&run.execution).next().is_some();
    if run.plan.schedule.wait.whole_limit.is_none() || (missed(&run).is_empty() && !is_unknown) {
        return run;
    }
    let accepted = &lab.context.accepted;
    if let Some(known) = known_finding(lab, &run) {
        if !missed_failures(&run).iter().any(|failure| failure.id.is_covered_by(accepted)) {
            let reason = format!(
                "it had not recovered yet, like an earlier run with `{known}`, so chaos stopped waiting"
            );
            lab.update_spent(|spent| spent.is_repetition = true);
            let missed = missed(&run);
            return run.doubting(&missed, &reason, accepted);
        }
        let doubts = acceptance::accept(lab, &mut run).await;
        if missed_failures(&run)
            .iter()
            .all(|failure| failure.is_accepted || failure.follows.is_some())
        {
            diagnostics.extend(doubts);
            return run;
        }
    }
    let mut plan = run.plan.clone();
    plan.schedule.wait.restore();
    lab.forget(&missed_failures(&run));
    let missed = missed(&run);
    let undecided = run.doubting(&missed, "chaos stopped waiting early", accepted);
    lab.repeat(Purpose::WholeWait, &undecided, plan).await.unwrap_or(undecided)
}

/// The id of an earlier timeout that this run repeats. `None` unless each of its timeouts has the symptom and faults of an earlier one.
fn known_finding(lab: &Lab, run: &Case) -> Option<Id> {
    let (probes, mut first) = (lab.skipped(), None);
    for failure in missed_failures(run).into_iter().filter(|failure| failure.follows.is_none()) {
        let earlier = probes.iter().find_map(|probe| match probe {
            Probe::Wait(id) if id.covers(&failure.id) => Some(id),
            _ => None,
        })?;
        first.get_or_insert(earlier.clone());
    }
    first
}

/// Reports to the search which failures outlasted the full wait. The cost of that wait limits how often later runs get the full wait.
pub(super) fn record(lab: &Lab, case: &Case) {
    let causes = missed_failures(case).into_iter().filter(|failure| failure.follows.is_none());
    let waits = Vec::from_iter(causes.map(|failure| Probe::Wait(failure.id.clone())));
    if case.plan.schedule.wait.whole_limit.is_none()
        && !case.plan.has_deadline()
        && !waits.is_empty()
    {
        lab.update_spent(|spent| {
            spent.probe_cost += spent.cost;
            spent.probes.extend(waits);
        });
    }
}

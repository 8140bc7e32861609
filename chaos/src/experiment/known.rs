//! A run that repeats a known finding costs little.
//!
//! Once a run has waited in vain for its whole time, the search gives later runs a short wait. That never shows a new
//! violation. If such a run fails as an earlier one did, it is accepted or unknown. Any other is executed again with the
//! whole wait.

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

/// The case that has the verdict of a run whose wait may have been short.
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

/// An earlier failure with the same symptom and no further suspects, if each missed property of the run has one.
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

/// Reports to the search what a run has waited for in vain. Its cost limits how often later runs get the whole wait.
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

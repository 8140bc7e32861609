//! Decides whether the failures of a run are findings that its workload accepts.
//!
//! A failure is accepted if it occurs with only the faults of such a finding, and does not occur in a control without
//! them. Whatever else those trials show is [new](super::examine). A campaign repeats them only now and then for failures
//! with the same suspects, or with fewer.

use super::lab::{Lab, Purpose};
use super::needs::with_fewer_faults;
use super::spent::Probe;
use super::vary::on_behalf_of;
use crate::diagnostic::Diagnostic;
use crate::finding::needs::{Needs, without};
use crate::finding::{Case, Failure, Id};
use crate::plan::Plan;

/// So many schedules may be needed until a failure occurs again with only the accepted faults.
const SCHEDULES: usize = 8;

/// Marks the failures that are accepted. Returns the doubts that remain about them.
pub(super) async fn accept(lab: &Lab, case: &mut Case) -> Vec<Diagnostic> {
    let (accepted, mut diagnostics) = (&lab.context.accepted, Vec::new());
    accept_known(lab, case);
    // Several failures often share one.
    let mut controls: Vec<(Plan, Option<Case>)> = Vec::new();
    for index in 0..case.failures.len() {
        let failure = case.failures[index].clone();
        let candidates: Vec<&Id> = accepted.iter().filter(|id| id.covers(&failure.id)).collect();
        if failure.is_accepted || failure.follows.is_some() || candidates.is_empty() {
            continue;
        }
        let (is_exact_match, suspected) = (accepted.contains(&failure.id), failure.id.clone());
        let (began, doubts) = (lab.spent().cost, diagnostics.len());
        if candidates.iter().all(|id| !id.needs.is_empty()) {
            let plan = restricted(case, &failure, &without(&case.injected(&failure), &candidates));
            let known = controls.iter().position(|(known, _)| *known == plan);
            if known.is_none() {
                controls.push((plan.clone(), lab.execute(Purpose::FewerFaults, plan).await));
            }
            let (control, signature) =
                (&controls[known.unwrap_or(controls.len() - 1)].1, failure.signature());
            match control {
                Some(control) if control.find(&signature).is_some() => continue,
                Some(control) if control.decides(&signature) => {}
                _ if is_exact_match => {
                    diagnostics.push(Diagnostic::AcceptanceUnproven { id: failure.id.to_string() });
                }
                _ => continue,
            }
        }
        let shown = match is_exact_match {
            true => Some(failure),
            false => shown_by(lab, case, &failure, &candidates).await,
        };
        if let Some(shown) = shown {
            let own = &mut case.failures[index];
            (own.id, own.title.trigger, own.is_accepted) = (shown.id, shown.title.trigger, true);
            if own.is_unspecific {
                diagnostics.push(Diagnostic::AcceptedCrashUnspecific { id: own.id.to_string() });
            }
            if diagnostics.len() == doubts {
                lab.end_probe(Probe::Acceptance { suspected, finding: own.id.clone() }, began);
            }
        }
    }
    diagnostics
}

/// Marks the failures whose suspects the trials of an earlier run have already cleared.
pub(super) fn accept_known(lab: &Lab, case: &mut Case) {
    for probe in lab.skipped() {
        let Probe::Acceptance { suspected, finding } = probe else { continue };
        for failure in case.failures.iter_mut().filter(|failure| failure.follows.is_none()) {
            if !failure.is_accepted && finding.covers(&failure.id) && failure.id.covers(&suspected)
            {
                (failure.id, failure.is_accepted) = (finding.clone(), true);
            }
        }
    }
}

fn restricted(case: &Case, failure: &Failure, kept: &Needs) -> Plan {
    on_behalf_of(&case.plan, "fewer faults", case.restricted(failure, kept))
}

/// The failure in an execution that has only the faults of one of these findings.
async fn shown_by(
    lab: &Lab,
    case: &Case,
    failure: &Failure,
    candidates: &[&Id],
) -> Option<Failure> {
    let plans = candidates.iter().map(|id| restricted(case, failure, &id.needs)).collect();
    let mut trials = with_fewer_faults(lab, plans, 0..SCHEDULES);
    loop {
        let (_, trial) = trials.next().await?;
        let shown = trial.failures.into_iter().find(|shown| candidates.contains(&&shown.id));
        if shown.is_some() {
            return shown;
        }
    }
}

//! Decides whether the failures of a run are known findings, which its workload accepts.
//!
//! A failure is accepted if it occurs with only the faults of such a finding, and does not occur in a control without them. Any
//! other failure in those trials is [new](super::examine). Once a failure is accepted, a campaign repeats the trials only
//! occasionally for later failures that followed the same classes of faults, or fewer.

use super::lab::{Lab, Purpose};
use super::needs::with_fewer_faults;
use super::spent::Probe;
use super::vary::on_behalf_of;
use crate::diagnostic::Diagnostic;
use crate::finding::needs::{Needs, without};
use crate::finding::{Case, Failure, Id};
use crate::plan::Plan;

/// The maximum number of schedules in which to try to reproduce a failure with only the faults of an accepted finding.
const SCHEDULES: usize = 8;

/// Marks the failures that trials show to be accepted findings. Returns a warning for each acceptance that remains uncertain.
pub(super) async fn accept(lab: &Lab, case: &mut Case) -> Vec<Diagnostic> {
    let (accepted, mut diagnostics) = (&lab.context.accepted, Vec::new());
    accept_known(lab, case);
    // The controls executed so far. Several failures often need the same control.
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

/// Marks failures as accepted without new trials, if an earlier run's trials have accepted the same symptom with these faults.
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

/// Reruns the case with only the faults that each candidate finding needs. Returns the failure if a trial reproduces a candidate.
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

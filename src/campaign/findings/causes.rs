//! Chooses the findings that get a control, a search for the faults that they need, and a measurement.

use super::examiner::Examiner;
use super::subject::Subject;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEvent, Control, Finding, State};
use chaos::diagnostic::Step;
use chaos::experiment::{control, needs};
use std::collections::BTreeSet;

/// The most failures of a workload that are examined or measured. The ids of the others stay provisional.
const MAX_FINDINGS: usize = 12;

impl Examiner<'_> {
    /// One for each property that the server of a workload has violated.
    pub fn run_controls(&self, results: &mut Results) {
        let (start, mut seen) = (&self.spec.start, BTreeSet::new());
        for run in results.first_of_each_kind() {
            let (Some(violation), Some(plan)) = (run.violation(), self.spec.plan_of(&run)) else {
                continue;
            };
            let (workload, property) = (run.workload.clone(), violation.property);
            if start.workloads[start.position(&workload)].expect.is_none()
                && control::may_be_misdescribed(&plan, violation)
                && seen.insert((workload.clone(), property))
                && let Some(case) = self.case(&run)
            {
                results.emit(&CampaignEvent::Controlling {
                    workload: workload.clone(),
                    seed: run.seed,
                });
                let function = |lab| control::description(lab, case);
                if let Some(diagnosis) = self.conclude(Step::Control, &run, results, function) {
                    results.controlled(Control { workload, property, diagnosis });
                }
            }
        }
    }

    /// The failures with the fewest suspects come first, because their causes explain many others.
    pub fn find_causes(&self, results: &mut Results) {
        for workload in &self.spec.start.workloads {
            let mut symptoms = BTreeSet::new();
            for _ in 0..MAX_FINDINGS {
                let is_open =
                    |finding: &&Finding<'_>| finding.is_provisional && finding.cause.is_none();
                let next =
                    results.so_far().findings_of(workload).iter().find(is_open).map(Subject::of);
                let (Some(mut subject), false) = (next, self.interrupt.is_set()) else { break };
                results.emit(&CampaignEvent::Examining(Box::new(subject.run.clone())));
                let is_first = symptoms.insert(subject.cause.id.symptom().to_owned());
                if let Some(case) = self.case(&subject.run) {
                    let function =
                        |lab| needs::narrow(lab, case, subject.signature.clone(), is_first);
                    let narrowed = self.conclude(Step::Needs, &subject.run, results, function);
                    subject.cause.is_provisional = narrowed.is_provisional;
                    if let Some(case) = narrowed.case
                        && let Some(failure) = case.find(&subject.signature)
                    {
                        subject.learn(failure, &self.context(&subject.run).accepted);
                        subject.cause.plan = Some(Box::new(case.plan));
                    }
                }
                results.examined(subject.cause);
            }
        }
    }

    /// Measures the findings that were not shrunk in this mode, for their regressions.
    pub fn measure_findings(&self, results: &mut Results) {
        let mut findings = results.so_far().findings();
        findings.retain(|finding| {
            finding.state == State::New && finding.cause.is_none_or(|cause| cause.rate.is_none())
        });
        let subjects: Vec<_> = findings.iter().take(MAX_FINDINGS).map(Subject::of).collect();
        for mut subject in subjects {
            if let (Some(plan), false) = (self.plan_for(&subject), self.interrupt.is_set()) {
                let measurement = self.measure(&subject, plan, None, results);
                subject.measured(measurement);
                results.examined(subject.cause);
            }
        }
    }
}

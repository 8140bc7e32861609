//! Examines findings: a control run without faults, a search for the faults that each needs, and a measurement of its failure rate.

use super::examiner::Examiner;
use super::subject::Subject;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEvent, Control, Finding, State, WorkloadStart};
use chaos::diagnostic::Step;
use chaos::experiment::{WorkBudget, control, needs};
use chaos::finding::Case;
use chaos::finding::needs::{Needs, unexplained};
use chaos::plan::{Plan, Property};
use chaos::world::WorldKind;
use chaos_checker::Budget;
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// The maximum number of findings that are re-executed, shrunk or measured. The others' ids may name needless faults.
pub(super) const MAX_FINDINGS: usize = 12;

impl Examiner<'_> {
    /// For each property that a workload has violated, executes a run with one client and no faults. If that run fails
    /// too, the workload probably describes the server wrongly.
    pub fn run_controls(&self, results: &mut Results) {
        let (start, controls) = (&self.spec.start, results.so_far().controls.iter());
        let mut seen: BTreeSet<_> =
            controls.map(|control| (control.workload.clone(), control.property)).collect();
        for run in results.first_of_each_kind() {
            let (Some(violation), Some(plan)) = (run.violation(), self.spec.plan_of(&run)) else {
                continue;
            };
            let (workload, property) = (run.workload.clone(), violation.property);
            if start.workloads[start.position(&workload)].expect.is_none()
                && control::may_be_misdescribed(&plan, violation)
                && !needs_faults(results, &workload, property)
                && seen.insert((workload.clone(), property))
                && let Some(case) = self.case(&run)
            {
                results.emit(&CampaignEvent::Controlling {
                    workload: workload.clone(),
                    seed: run.seed,
                });
                let function = |lab| control::description(lab, case);
                let work = &WorkBudget::unlimited();
                if let Some(diagnosis) = self.conclude(Step::Control, &run, work, results, function)
                {
                    results.controlled(Control { workload, property, diagnosis });
                }
            }
        }
    }

    /// Finds out which faults each finding needs. Failures with the fewest suspected faults come first, because their causes
    /// explain many others.
    pub fn find_causes(&self, results: &mut Results) {
        for workload in &self.spec.start.workloads {
            for _ in 0..MAX_FINDINGS {
                let is_open =
                    |finding: &&Finding<'_>| finding.is_provisional && finding.cause.is_none();
                let next = results
                    .so_far()
                    .separate_findings_of(workload)
                    .iter()
                    .find(is_open)
                    .map(Subject::of);
                let (Some(mut subject), false) = (next, self.interrupt.is_set()) else { break };
                if let Some(run) = self.case(&subject.run) {
                    self.find_cause(&mut subject, run, results);
                }
                results.examined(subject.into_cause());
            }
            self.find_hidden_causes(workload, results);
        }
    }

    /// Looks for a second bug behind a finding. If a failure was attributed to a finding that needs a kill, but its run
    /// also had a partition, the run is repeated with only the partition.
    fn find_hidden_causes(&self, workload: &WorkloadStart, results: &mut Results) {
        for _ in 0..MAX_FINDINGS {
            let (Some((mut subject, kept)), false) =
                (next_guess(results, workload), self.interrupt.is_set())
            else {
                return;
            };
            if let Some(case) = self.with_only(kept, &subject, results)
                && let Some(failure) = case.find(&subject.signature)
            {
                subject.learn(failure, &self.context(&subject.run).accepted);
                subject.cause.plan = Some(Box::new(case.plan.clone()));
                self.find_cause(&mut subject, case, results);
            }
            results.examined(subject.into_cause());
        }
    }

    fn with_only(&self, kept: Needs, subject: &Subject, results: &mut Results) -> Option<Case> {
        let run = self.case(&subject.run)?;
        results.emit(&CampaignEvent::Examining(Box::new(subject.run.clone())));
        let function = |lab| needs::with_only(lab, run, subject.signature.clone(), kept);
        self.conclude(Step::Needs, &subject.run, &subject.work, results, function)
    }

    fn find_cause(&self, subject: &mut Subject, run: Case, results: &mut Results) {
        // The run is shrunk first, because reruns of a small counterexample are much faster.
        let small = self.shrink_early(subject, &run, results);
        results.emit(&CampaignEvent::Examining(Box::new(subject.run.clone())));
        let start = small.clone().unwrap_or(run);
        let goal = self.goal(subject);
        let shown = goal.find(&start).map_or(&goal.signature, |(signature, _)| signature);
        let function = |lab| needs::narrow(lab, start, shown.clone());
        let narrowed = self.conclude(Step::Needs, &subject.run, &subject.work, results, function);
        subject.cause.is_provisional = narrowed.is_provisional;
        subject.cause.is_shrunk &= narrowed.case.is_none();
        if let Some(case) = narrowed.case.or(small)
            && let Some(failure) = case.find(shown)
        {
            subject.learn(failure, &self.context(&subject.run).accepted);
            subject.cause.plan = Some(Box::new(case.plan));
        }
    }

    /// Shrinks a failed deterministic run before the search for the faults that it needs. None if the shrunk run needs
    /// other faults, or if a finding that the workload lists under `accept` could explain it.
    fn shrink_early(
        &self,
        subject: &mut Subject,
        run: &Case,
        results: &mut Results,
    ) -> Option<Case> {
        if self.world.kind() != WorldKind::Exact || self.spec.options.no_shrink {
            return None;
        }
        let found = self.search(subject, (&run.plan, Some(run.execution.clone())), results);
        subject.cause.passes.extend(&found.passes);
        let accepted = self.context(&subject.run).accepted;
        let case = Case::check(found.plan, found.execution?, &accepted, &Budget::default());
        let id = &self.goal(subject).find(&case)?.1.id;
        subject.cause.is_shrunk =
            id.needs_no_more_than(&subject.cause.id) && !id.is_covered_by(&accepted);
        subject.cause.is_shrunk.then_some(case)
    }

    /// Measures how often each new finding reproduces, unless that is known. Verifying a fix needs that rate.
    pub fn measure_findings(&self, results: &mut Results) {
        let mut findings = results.so_far().separate_findings();
        findings.retain(|finding| {
            finding.state == State::New
                && finding.cause.is_none_or(|cause| cause.rate.is_none() && !cause.is_known)
        });
        let subjects: Vec<_> = findings.iter().take(MAX_FINDINGS).map(Subject::of).collect();
        for mut subject in subjects {
            if let (Some(plan), false) = (self.plan_for(&subject), self.interrupt.is_set()) {
                let measurement = self.measure(&subject, (plan, None), Nanos::MAX, results);
                subject.measured(measurement);
                results.examined(subject.into_cause());
            }
        }
    }
}

/// The next failure that was attributed to a finding without a rerun, and its faults that this finding does not need.
fn next_guess(results: &Results, workload: &WorkloadStart) -> Option<(Subject, Needs)> {
    let mut groups = results.so_far().groups_of(workload);
    groups.retain(|group| group.state == State::New);
    let (open, known): (Vec<_>, Vec<_>) = groups.iter().partition(|group| group.is_provisional);
    let known = known.iter().map(|finding| finding.id.clone()).collect();
    let mut open = open.iter().filter(|group| group.cause.is_none());
    open.find_map(|group| Some((Subject::of(group), unexplained(&group.id, &known)?)))
}

/// Whether shrinking has shown that each violation of a property needs faults. A run without faults is then needless.
fn needs_faults(results: &Results, workload: &str, property: Property) -> bool {
    let mut findings = results.so_far().separate_findings();
    findings.retain(|finding| {
        finding.workload.name == workload && finding.failure.property() == Some(property)
    });
    let has_script = |finding: &Finding<'_>| {
        let plan = finding.cause.and_then(|cause| cause.plan.as_deref());
        let is_known = finding.cause.is_some_and(|cause| cause.is_known);
        finding.id.size() > 0
            && !finding.is_provisional
            && (is_known || plan.is_some_and(Plan::is_derived_script))
    };
    !findings.is_empty() && findings.iter().all(has_script)
}

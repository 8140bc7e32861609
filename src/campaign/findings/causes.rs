//! After the runs: finds out which faults each finding needs, and how often its plan fails.

use crate::campaign::Campaign;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEvent, Cause, Finding, RunRecord, State};
use crate::report::folder::read_without_messages;
use chaos::finding::{Case, Examiner, Failure, Id, Rate, Signature};
use chaos::plan::Plan;
use chaos::shrink::Trials;
use chaos::world::WorldKind;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The most failures of a workload that are examined or measured. The others keep their suspects.
const MOST: usize = 12;

/// The limit for one measurement. It cannot be repeated after the fix, so a slow system must get enough samples.
const MEASURING: Duration = Duration::from_secs(300);

/// A finding that is being worked on.
pub struct Subject {
    pub run: RunRecord,
    pub failure: Failure,
    pub signature: Signature,
    pub cause: Cause,
}

impl Subject {
    pub fn of(finding: &Finding<'_>) -> Subject {
        let (run, failure) = (finding.example.clone(), finding.failure.clone());
        let cause = finding.cause.cloned().unwrap_or_else(|| Cause {
            workload: run.workload.clone(),
            seed: run.seed,
            suspected: failure.id.clone(),
            id: failure.id.clone(),
            title: finding.title.clone(),
            plan: None,
            rate: None,
        });
        // The id of an older release's failure does not have its anomaly or crash site.
        let signature = match failure.property() {
            Some(property) if run.failures.is_empty() => Signature::any(property),
            _ => finding.saved().signature(),
        };
        Subject { run, failure, signature, cause }
    }

    /// Takes the needs and the title from a smaller case. What the run has proven stays, and so does that it is new.
    pub fn learn(&mut self, failure: &Failure, accepted: &BTreeSet<Id>) {
        let (mut id, mut title) = (failure.id.clone(), failure.title.clone());
        if id.is_ambiguous() || accepted.contains(&id) {
            id = self.cause.id.with_needs_of(&id);
            title.headline.clone_from(&self.cause.title.headline);
        }
        if id.needs_no_more_than(&self.cause.id) && !accepted.contains(&id) {
            (self.cause.id, self.cause.title) = (id, title);
        }
    }
}

impl Campaign {
    /// The failures with the fewest suspects come first, because their causes explain many others.
    pub fn find_causes(&self, trials: Trials<'_>, results: &mut Results) {
        let limit =
            Duration::from_secs(if trials.world.kind() == WorldKind::Exact { 180 } else { 30 });
        for workload in &self.start.workloads {
            let (accepted, mut symptoms) = (&self.accepted(&workload.name), BTreeSet::new());
            for _ in 0..MOST {
                let is_open = |it: &&Finding<'_>| {
                    it.state == State::New && it.cause.is_none() && it.id.size() > 0
                };
                let next =
                    results.so_far().findings_of(workload).iter().find(is_open).map(Subject::of);
                let Some(mut subject) = next else { break };
                results.emit(&CampaignEvent::Examining(Box::new(subject.run.clone())));
                let began = Instant::now();
                let stop = &|| (trials.stop)() || began.elapsed() > limit;
                let examiner = Examiner { trials: Trials { stop, ..trials }, accepted };
                let is_first = symptoms.insert(subject.cause.id.symptom().to_owned());
                if let Some(case) = self.case(&subject.run)
                    && let Some(case) = examiner.narrow(&case, &subject.signature, is_first)
                    && let Some(failure) = case.find(&subject.signature)
                {
                    subject.learn(failure, accepted);
                    subject.cause.plan = Some(Box::new(case.plan));
                }
                if (trials.stop)() {
                    return;
                }
                results.examined(subject.cause);
            }
        }
    }

    fn case(&self, run: &RunRecord) -> Option<Case> {
        let saved = read_without_messages(&self.start.out.join(run.folder.as_ref()?)).ok()?;
        let (plan, failures) = (self.plan_of(run)?, run.failures.clone());
        Some(Case { plan, execution: saved.execution, outcomes: saved.outcomes, failures })
    }

    /// The best plan so far for a finding.
    pub fn plan_for(&self, subject: &Subject) -> Option<Plan> {
        let mut plan =
            subject.cause.plan.as_deref().cloned().or_else(|| self.plan_of(&subject.run))?;
        // In a trial another test may fail before it.
        if plan.target.is_test() {
            plan.focus = subject.failure.kind.flaw().map(str::to_owned);
        }
        Some(plan)
    }

    /// Measures the findings that were not shrunk in this mode, for their regressions.
    pub fn measure_findings(&self, trials: Trials<'_>, results: &mut Results) {
        let is_open = |it: &&Finding<'_>| {
            it.state == State::New && it.cause.is_none_or(|it| it.rate.is_none())
        };
        let subjects: Vec<_> = results
            .so_far()
            .findings()
            .iter()
            .filter(is_open)
            .take(MOST)
            .map(Subject::of)
            .collect();
        for mut subject in subjects {
            let Some(plan) = self.plan_for(&subject) else { continue };
            results.emit(&CampaignEvent::Measuring(Box::new(subject.run.clone())));
            let examiner = Examiner { trials, accepted: &self.accepted(&plan.workload) };
            subject.cause.rate = measure(&plan, &subject.signature, examiner, Duration::ZERO);
            subject.cause.plan = Some(Box::new(plan));
            results.examined(subject.cause);
        }
    }
}

/// How often the neighbours of a plan fail. A system that took long to shrink gets more time.
pub fn measure(
    plan: &Plan,
    signature: &Signature,
    Examiner { trials, accepted }: Examiner<'_>,
    shrinking: Duration,
) -> Option<Rate> {
    let least = Duration::from_secs(if trials.world.kind().is_quick() { 2 } else { 12 });
    let began = Instant::now();
    let time = least.max(shrinking / 3);
    let stop = &|| (trials.stop)() || began.elapsed() > time.max(MEASURING);
    let examiner = Examiner { trials: Trials { stop, ..trials }, accepted };
    Some(examiner.measure(plan, signature, &|| began.elapsed() < time)).filter(|rate| rate.of > 0)
}

//! The end of a campaign: an example of each finding is shrunk, and saved beside its run with the data needed to verify a fix.

use super::causes::MAX_FINDINGS;
use super::elsewhere;
use super::examiner::Examiner;
use super::recalled::Interrupted;
use super::subject::Subject;
use crate::campaign::config::sources::Sources;
use crate::campaign::store::results::Results;
use crate::campaign::worlds::trials::TrialWorld;
use crate::record::{CampaignEvent, Finding, ShrunkRun, State};
use crate::report::folder::link_shrunk;
use crate::report::stored::reproducer::Reproducer;
use chaos::check::{check, foremost};
use chaos::diagnostic::Step;
use chaos::experiment::WorkBudget;
use chaos::explanation::counterexample_size;
use chaos::explanation::machine::{explanation, narrowed_dimensions};
use chaos::facts::Recorded;
use chaos::finding::{Case, Failure, Responder, Signature};
use chaos::plan::{Plan, Size, Wait};
use chaos::shrink::{self, Deadline, Shrunk, Trials};
use chaos::workload::steps_of;
use chaos::world::{World, WorldKind};
use chaos_checker::Budget;
use chaos_node::Nanos;
use chaos_os::sync::lock;
use chaos_property::Repeat;
use std::collections::BTreeSet;
use std::io;
use std::sync::Mutex;

impl Examiner<'_> {
    /// Shrinks one run of each finding. Shrinking may show that two findings are the same, so the list is rebuilt after each finding.
    pub fn shrink_findings(&self, results: &mut Results) {
        // A violation that the workload declares with `expect` gets only one counterexample per property.
        let key = |finding: &Finding<'_>| match finding.state {
            State::New => finding.id.to_string(),
            _ => finding.id.property().to_owned(),
        };
        self.shrink_further(results);
        let mut done = BTreeSet::new();
        for _ in 0..MAX_FINDINGS {
            let mut findings = results.so_far().findings();
            findings.retain(|finding| !matches!(finding.state, State::Accepted(_)));
            let mut candidates = Vec::from_iter(&findings);
            // A variant that needs other faults is the likeliest to be a second bug, so it gets a counterexample too.
            for main in &findings {
                let differs = |variant: &&Finding<'_>| !main.id.needs_no_more_than(&variant.id);
                candidates.extend(main.variants.iter().filter(differs));
            }
            candidates
                .retain(|own| own.cause.is_none_or(|cause| !cause.is_known || cause.is_shrunk));
            done.extend(candidates.iter().filter(|own| own.shrunk.is_some()).map(|own| key(own)));
            let next = candidates.into_iter().find(|finding| done.insert(key(finding)));
            match next.map(Subject::of) {
                // After Ctrl-C, a finding that is already shrunk is still saved.
                Some(mut subject) if !self.interrupt.is_set() || subject.cause.is_shrunk => {
                    if let Some((shrunk, unsaved)) = self.shrink(&mut subject, results) {
                        results.examined(subject.into_cause());
                        results.shrunk(shrunk, unsaved);
                    }
                }
                _ => return,
            }
        }
    }

    /// Gives a new budget to each counterexample that a resumed campaign had left unfinished. The result goes to a new folder, and
    /// replaces the old one only once its failure rate is measured.
    fn shrink_further(&self, results: &mut Results) {
        let mut findings = results.so_far().separate_findings();
        findings.retain(|finding| finding.shrunk.is_some());
        for mut subject in Vec::from_iter(findings.iter().map(Subject::of)) {
            if self.interrupted(&subject).is_none() || self.interrupt.is_set() {
                continue;
            }
            let trials = subject.cause.passes.trials();
            subject.folder_name = format!("{}-{trials}", subject.folder_name);
            (subject.work, subject.cause.is_shrunk) = (WorkBudget::of_finding(0), false);
            if let Some((shrunk, None)) = self.shrink(&mut subject, results)
                && shrunk.rate.is_some()
            {
                results.examined(subject.into_cause());
                results.shrunk(shrunk, None);
            }
        }
    }

    fn interrupted(&self, subject: &Subject) -> Option<&Interrupted> {
        self.resumed.iter().find(|earlier| earlier.cause.key() == subject.cause.key())
    }

    fn deadline(&self, subject: &Subject) -> Deadline {
        Deadline::for_shrinking(self.world, &subject.work, self.interrupt).within(self.time_limit())
    }

    /// Shrinks a plan that shows a finding, in the campaign's execution mode. Continues from an interrupted attempt.
    pub(super) fn search(
        &self,
        subject: &mut Subject,
        start: (&Plan, Option<Recorded>),
        results: &mut Results,
    ) -> Shrunk {
        let mut start = start;
        if let Some(Interrupted { cause, needs_shrinking, is_minimal }) = self.interrupted(subject)
            && let Some(plan) = cause.plan.as_deref()
        {
            (subject.cause.id, subject.cause.title) = (cause.id.clone(), cause.title.clone());
            if !needs_shrinking && self.world.kind().is_deterministic() {
                let trials = Trials { world: self.world, targets: self.targets, stop: &|| false };
                let found = shrink::reproduce(plan, &self.goal(subject), trials);
                return Shrunk { minimal: *is_minimal, ..found };
            }
            start = (plan, None);
        }
        if self.world.kind().is_deterministic() {
            announce(subject, None, results);
        }
        let (shared, wait) = (Mutex::new(&mut *results), start.0.schedule.wait);
        let mut needs = None;
        let progress = &mut |plan: &Plan, execution: &Recorded| {
            if !plan.target.is_test() {
                self.save_provisional(subject, (plan, wait), execution, &mut lock(&shared));
                return announce(subject, Some(plan), &mut lock(&shared));
            }
            let now = plan.exact.machine.as_deref().and_then(narrowed_dimensions);
            if let Some(text) = now.as_ref().filter(|_| now != needs) {
                let (run, needs) = (Box::new(subject.run.clone()), text.clone());
                lock(&shared).emit(&CampaignEvent::Narrowed { run, needs });
            }
            needs = now;
        };
        let found = shrink::shrink_to(
            start,
            &self.goal(subject),
            &TrialWorld::shown(
                self.world,
                &self.with_work(&subject.work, &|event| lock(&shared).emit(event)),
            ),
            self.targets,
            &self.deadline(subject),
            progress,
        );
        self.report_if_stopped(&found, subject, results);
        subject.cause.recovers_slowly |= found.recovers_slowly;
        if let Some(proof) = &found.proof {
            subject.learn(proof, &self.context(&subject.run).accepted);
        }
        found
    }

    /// Saves the smallest case so far where the counterexample will be, because exact trials are slow. The saved plan has the
    /// `whole` wait, so that its replay cannot blame a slow recovery.
    fn save_provisional(
        &self,
        subject: &Subject,
        (plan, whole): (&Plan, Wait),
        execution: &Recorded,
        results: &mut Results,
    ) {
        let (WorldKind::Exact, Some(folder)) = (self.world.kind(), &subject.run.folder) else {
            return;
        };
        let checks = Vec::from_iter(subject.signature.property());
        let outcomes = check(&plan.clone().with_checks(checks), execution, &Budget::default());
        let folder = Some(folder.join(&subject.folder_name));
        let plan = &plan.clone().edited(|new| new.schedule.wait.overtime = whole.overtime);
        // An error recurs when the final counterexample is saved, and is reported then.
        if let (saved, None) = self.store().save(plan, execution, outcomes, folder) {
            results.emit(&CampaignEvent::Provisional { replay: saved.replay });
        }
    }

    fn report_if_stopped(
        &self,
        found: &Shrunk,
        Subject { run, .. }: &Subject,
        results: &mut Results,
    ) {
        if (found.is_out_of_time || self.world.breakdown().is_some())
            && !results.so_far().is_expected(&run.workload)
        {
            self.report_unfinished(Step::Shrinking, run, results);
        }
    }

    /// Shrinks, saves and measures. Returns the counterexample and any error of saving.
    fn shrink(
        &self,
        subject: &mut Subject,
        results: &mut Results,
    ) -> Option<(ShrunkRun, Option<io::Error>)> {
        let Examiner { world, targets, interrupt, .. } = *self;
        let plan = self.plan_for(subject)?;
        let (run, goal, deadline) =
            (subject.run.clone(), &self.goal(subject), &self.deadline(subject));
        let mut again = None;
        if !world.kind().is_deterministic() && !subject.cause.is_known {
            announce(subject, None, results);
            again = elsewhere::again(&plan, goal, targets, interrupt, &mut |plan, _| {
                announce(subject, Some(plan), results);
            });
        }
        let (found, elsewhere) = match again {
            Some(again) => {
                Examiner { world: &*again.world, ..*self }.report_if_stopped(
                    &again.shrunk,
                    subject,
                    results,
                );
                let replays = Some(shrink::measure(&plan, goal, world, targets, deadline));
                (Shrunk { replays, ..again.shrunk }, Some((again.world, again.options)))
            }
            None if subject.cause.is_shrunk => {
                (shrink::reproduce(&plan, goal, Trials { world, targets, stop: &|| false }), None)
            }
            None => (self.search(subject, (&plan, None), results), None),
        };
        subject.cause.passes.extend(&found.passes);
        let there = match &elsewhere {
            Some((world, options)) => Examiner { world: &**world, options, ..*self },
            None => *self,
        };
        let (small, is_expected) =
            (found.plan.clone(), results.so_far().is_expected(&run.workload));
        let is_short = there.world.kind() == WorldKind::Exact && !subject.cause.recovers_slowly;
        let overtime = if is_short { found.short_wait(goal) } else { Nanos::MAX };
        let (mut shrunk, mut unsaved) = there.smaller(subject, &plan, found, results);
        if let Some(folder) = &shrunk.folder
            && !is_expected
        {
            results.emit(&CampaignEvent::Shrunk(Box::new(shrunk.clone())));
            let original =
                if world.kind() == WorldKind::Exact { self.spec.plan_of(&run) } else { Some(plan) };
            let original = if elsewhere.is_none() { original } else { None };
            let measured = match subject.cause.is_known {
                true => subject.measured_earlier(small),
                false => there.measure(subject, (small, original), overtime, results),
            };
            let reproducer =
                Reproducer { finding: subject.saved(&measured), plan: measured.plan.clone() };
            let folder = self.spec.start.out.join(folder);
            let sources = Sources::scan(&measured.plan.target, targets, Some(self.spec.began));
            unsaved = unsaved
                .or(reproducer.write(&folder).err())
                .or(sources.and_then(|sources| sources.write(&folder).err()));
            (shrunk.rate, shrunk.rejected_rate) = (measured.rate, measured.rejected);
            if shrunk.rate.is_some() {
                results.emit(&CampaignEvent::Shrunk(Box::new(shrunk.clone())));
            }
            if elsewhere.is_none() {
                subject.measured(measured);
            }
        }
        Some((shrunk, unsaved))
    }

    /// Records what the counterexample's failure leads to, and how it differs from that of the original run.
    fn compare(
        &self,
        subject: &Subject,
        case: &Case,
        (shown, failure): (&Signature, &Failure),
        shrunk: &mut ShrunkRun,
    ) {
        shrunk.leads_to = case.leads_to(failure);
        if let Some(now) = Responder::of(case, shown)
            && let Some(run) = self.case(&subject.run)
            && let Some(before) = Responder::of(&run, &subject.signature)
            && before != now
        {
            shrunk.responders = Some([before, now]);
        }
        // If the failure has become the consequence of another one, the counterexample is about that one.
        let mut causes = case.failures.iter();
        let cause = causes.find(|cause| Some(cause.id.symptom()) == failure.follows.as_deref());
        let first = cause.unwrap_or(failure);
        shrunk.other_symptom =
            (!subject.signature.matches(first)).then(|| first.title.headline.clone());
    }

    /// Checks the result of shrinking, and saves it in the folder of the original run. Returns its record and any error of
    /// saving.
    fn smaller(
        &self,
        subject: &mut Subject,
        plan: &Plan,
        found: Shrunk,
        results: &mut Results,
    ) -> (ShrunkRun, Option<io::Error>) {
        let (world, stop) = (self.world, &|| self.interrupt.is_set());
        let is_same =
            found.plan.clone().edited(|new| new.exact.machine = plan.exact.machine.clone())
                == world.complete(plan.clone());
        let mut shrunk = ShrunkRun {
            workload: subject.run.workload.clone(),
            seed: subject.run.seed,
            kind: subject.failure.kind.clone(),
            suspected: Some(subject.failure.id.clone()),
            rate: None,
            rejected_rate: None,
            steps: steps_of(&found.plan),
            summary: String::new(),
            other_symptom: None,
            responders: None,
            leads_to: BTreeSet::new(),
            cause: Vec::new(),
            is_test: plan.target.is_test(),
            unshrunk: is_same && !plan.target.is_test() && subject.cause.plan.is_none(),
            unfinished: !found.minimal && found.execution.is_some(),
            size: Size::of(&found.plan),
            replays: found.replays,
            simulated: world.kind() == WorldKind::Sim
                && self.spec.options.world.kind() != WorldKind::Sim,
            exact: None,
            folder: None,
            replay: subject.run.replay.clone(),
        };
        let Some(execution) = found.execution else { return (shrunk, None) };
        let accepted = self.context(&subject.run).accepted;
        let case = Case::check(found.plan, execution, &accepted, &Budget::default());
        shrunk.size = counterexample_size(&case.plan, &case.execution, &case.outcomes);
        let mut title = None;
        if let Some((shown, failure)) = self.goal(subject).find(&case) {
            shrunk.summary.clone_from(&failure.summary);
            self.compare(subject, &case, (shown, failure), &mut shrunk);
            subject.learn(failure, &accepted);
            // The counterexample's report shows only its main violation, so it gets the finding's title only if
            // that violation is the finding's.
            let shown = foremost(&case.outcomes).map(|violation| violation.property);
            if shrunk.other_symptom.is_none() && failure.property() == shown {
                title = Some(subject.cause.title.to_string());
            }
        }
        let execution = TrialWorld::shown(world, &results.emitter()).record_unless(
            &case.plan,
            case.execution,
            stop,
        );
        shrunk.cause = explanation(&case.plan, &execution);
        let time = foremost(&case.outcomes).and_then(|violation| violation.time);
        if !shrunk.steps.is_empty() && time.is_some() && time < execution.phases.ready {
            shrunk.cause.push(
                "it fails before the first step, when chaos tries each operation at each node"
                    .to_owned(),
            );
        }
        shrunk.exact = execution.exact.as_ref().map(|it| it.repeat == Repeat::Alike);
        let Some(folder) = &subject.run.folder else { return (shrunk, None) };
        let name = &subject.folder_name;
        let (saved, mut unsaved) =
            self.store().save(&case.plan, &execution, case.outcomes, Some(folder.join(name)));
        if saved.folder.is_some() {
            (shrunk.folder, shrunk.replay) = (saved.folder, saved.replay);
            unsaved =
                link_shrunk(&self.spec.start.out.join(folder), name, &shrunk, title.as_deref())
                    .err()
                    .map(io::Error::from);
        }
        (shrunk, unsaved)
    }
}

/// Reports the smallest plan so far, or with None that shrinking begins.
fn announce(subject: &Subject, smallest: Option<&Plan>, results: &mut Results) {
    let run = Box::new(subject.run.clone());
    results.emit(&CampaignEvent::Shrinking { run, size: smallest.map(Size::of) });
}

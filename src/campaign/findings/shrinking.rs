//! The end of a campaign: an example of each finding is shrunk, and saved beside its run with what verifies a fix.

use super::causes::{Subject, measure};
use super::elsewhere;
use crate::campaign::Campaign;
use crate::campaign::config::options::WorldOptions;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEvent, SavedFinding, ShrunkRun, State};
use crate::report::folder::{SHRUNK, link_shrunk};
use crate::report::reproducer::Reproducer;
use chaos::check::check;
use chaos::finding::{Case, Examiner, Rate};
use chaos::plan::{Plan, Size};
use chaos::shrink::{self, Deadline, Goal, Interrupt, Shrunk, Trials};
use chaos::story::machine::explanation;
use chaos::targets::Targets;
use chaos::world::{World, WorldKind};
use chaos_checker::Budget;
use chaos_node::fnv1a;
use chaos_property::Repeat;
use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

/// The most findings that are shrunk.
const MOST: usize = 8;

impl Campaign {
    /// Shrinking may show that two findings are one, so the list is read again after each.
    pub fn shrink_findings(
        &self,
        world: &dyn World,
        targets: &Targets,
        interrupt: &Interrupt,
        results: &mut Results,
    ) {
        let mut done = BTreeSet::new();
        for _ in 0..MOST {
            let mut findings = results.so_far().findings();
            findings.retain(|it| it.shrunk.is_none() && !matches!(it.state, State::Accepted(_)));
            // One example is enough for a violation that is expected.
            let next = findings.iter().find(|it| {
                done.insert(if it.state == State::New {
                    it.id.to_string()
                } else {
                    it.id.property().to_owned()
                })
            });
            match next.map(Subject::of) {
                Some(subject) if !interrupt.is_set() => {
                    self.shrink(subject, world, targets, interrupt, results);
                }
                _ => return,
            }
        }
    }

    fn shrink(
        &self,
        mut subject: Subject,
        world: &dyn World,
        targets: &Targets,
        interrupt: &Interrupt,
        results: &mut Results,
    ) {
        let Some(plan) = self.plan_for(&subject) else { return };
        let run = Box::new(subject.run.clone());
        let mut emit = |size| results.emit(&CampaignEvent::Shrinking { run: run.clone(), size });
        emit(None);
        let progress = &mut |plan: &Plan| emit(Some(Size::of(plan)));
        let (began, deadline) = (Instant::now(), &Deadline::for_shrinking(world, interrupt));
        let goal =
            &Goal::new(subject.failure.kind.clone(), None).showing(subject.signature.clone());
        let again = match world.kind().is_deterministic() {
            true => None,
            false => elsewhere::again(&plan, goal, targets, interrupt, progress),
        };
        let (found, elsewhere, options) = match again {
            Some(again) => {
                let replays = Some(shrink::measure(&plan, &goal.kind, world, targets, deadline));
                (Shrunk { replays, ..again.shrunk }, Some(again.world), again.options)
            }
            None => (
                shrink::shrink_to((&plan, None), goal, world, targets, deadline, progress),
                None,
                self.options.world.clone(),
            ),
        };
        let trials = Trials {
            world: elsewhere.as_deref().unwrap_or(world),
            targets,
            stop: &|| interrupt.is_set(),
        };
        let (small, took) = (found.plan.clone(), began.elapsed());
        let (mut shrunk, mut unsaved) = self.smaller(&mut subject, &plan, found, trials, &options);
        if let Some(folder) = &shrunk.folder
            && !results.so_far().is_expected(&run.workload)
        {
            let examiner = Examiner { trials, accepted: &self.accepted(&run.workload) };
            results.emit(&CampaignEvent::Measuring(run));
            let reproducer =
                reproducer(&subject, small, elsewhere.is_none().then_some(plan), examiner, took);
            shrunk.rate = reproducer.finding.before;
            unsaved = unsaved.or(reproducer.write(&self.start.out.join(folder)).err());
            if elsewhere.is_none() {
                (subject.cause.plan, subject.cause.rate) =
                    (Some(Box::new(reproducer.plan)), shrunk.rate);
            }
        }
        results.examined(subject.cause);
        results.shrunk(shrunk, unsaved);
    }

    /// Saves the smaller case of a run, which was found in the world of these trials.
    fn smaller(
        &self,
        subject: &mut Subject,
        plan: &Plan,
        found: Shrunk,
        Trials { world, stop, .. }: Trials<'_>,
        options: &WorldOptions,
    ) -> (ShrunkRun, Option<io::Error>) {
        let is_same = Plan { machine: plan.machine.clone(), ..found.plan.clone() }
            == world.complete(plan.clone());
        let mut shrunk = ShrunkRun {
            workload: subject.run.workload.clone(),
            seed: subject.run.seed,
            kind: subject.failure.kind.clone(),
            suspected: Some(subject.failure.id.clone()),
            rate: None,
            summary: String::new(),
            cause: Vec::new(),
            is_test: plan.target.is_test(),
            unshrunk: is_same && !plan.target.is_test() && subject.cause.plan.is_none(),
            unfinished: !found.minimal && found.execution.is_some(),
            size: Size::of(&found.plan),
            replays: found.replays,
            simulated: world.kind() == WorldKind::Sim
                && self.options.world.kind() != WorldKind::Sim,
            exact: None,
            folder: None,
            replay: subject.run.replay.clone(),
        };
        let Some(execution) = found.execution else { return (shrunk, None) };
        let (outcomes, accepted) =
            (check(&found.plan, &execution, &Budget::default()), self.accepted(&plan.workload));
        let case = Case::new(found.plan, execution, outcomes, &accepted);
        if let Some(failure) = case.find(&subject.signature) {
            shrunk.summary.clone_from(&failure.summary);
            subject.learn(failure, &accepted);
        }
        let execution = world.record_unless(&case.plan, case.execution, stop);
        shrunk.cause = explanation(&case.plan, &execution);
        shrunk.exact = execution.exact.as_ref().map(|it| it.repeat == Repeat::Alike);
        let Some(folder) = &subject.run.folder else { return (shrunk, None) };
        let is_first = subject.run.failures().first() == Some(&subject.failure);
        let name = match is_first {
            true => SHRUNK.to_owned(),
            false => {
                format!("{SHRUNK}-{:08x}", fnv1a(subject.failure.id.symptom().as_bytes()) as u32)
            }
        };
        let (saved, mut unsaved) =
            self.save(&case.plan, &execution, case.outcomes, Some(folder.join(name)), options);
        if saved.folder.is_some() {
            (shrunk.folder, shrunk.replay) = (saved.folder, saved.replay);
            if is_first {
                unsaved =
                    link_shrunk(&self.start.out.join(folder), &shrunk).err().map(io::Error::from);
            }
        }
        (shrunk, unsaved)
    }
}

/// A minimal plan may fail only under its own schedule. Then the original, which has more chances, verifies a fix better.
fn reproducer(
    subject: &Subject,
    small: Plan,
    original: Option<Plan>,
    examiner: Examiner<'_>,
    shrinking: Duration,
) -> Reproducer {
    const FEW_PASSES: u64 = 50;
    let passes = |rate: Option<Rate>| rate.and_then(Rate::passes_needed).unwrap_or(u64::MAX);
    let Subject { signature, cause, .. } = subject;
    let (mut before, mut plan) = (measure(&small, signature, examiner, shrinking), small);
    if let Some(original) = original
        && original != plan
        && passes(before) > FEW_PASSES
    {
        let rate = measure(&original, signature, examiner, shrinking);
        if passes(rate) < passes(before) {
            (before, plan) = (rate, original);
        }
    }
    let (id, title) = (cause.id.clone(), cause.title.to_string());
    Reproducer {
        finding: SavedFinding { id, title, before, needs_proof: signature.needs_proof },
        plan,
    }
}

//! The end of a campaign: the first failure of each kind is shrunk, and saved beside its run.

use super::options::WorldOptions;
use super::results::Results;
use super::{Campaign, races};
use crate::record::{CampaignEvent, RunRecord, ShrunkRun};
use crate::report::folder::{SHRUNK, link_shrunk};
use chaos::check::{check, foremost};
use chaos::plan::{Plan, Size};
use chaos::shrink::{self, Deadline, Interrupt, Shrunk};
use chaos::story::machine::explanation;
use chaos::targets::Targets;
use chaos::world::{World, WorldKind};
use chaos_checker::Budget;
use chaos_node::fnv1a;
use chaos_property::{Exactness, Repeat};
use std::io;

impl Campaign {
    /// Shrinks the first failure of each kind.
    pub(super) fn shrink_failures(
        &self,
        world: &dyn World,
        targets: &Targets,
        interrupt: &Interrupt,
        results: &mut Results,
    ) {
        // On real processes a trial takes as long as the run.
        let is_test = self.start.workloads.iter().all(|workload| workload.test);
        let kinds = if world.kind().is_quick() || is_test { 8 } else { 3 };
        let runs =
            if is_test { results.most_frequent_kinds() } else { results.first_of_each_kind() };
        for run in runs.into_iter().take(kinds) {
            let Some(plan) = self.plan_of(&run) else { continue };
            let (workload, seed) = (run.workload.clone(), run.seed);
            let mut emit = |size| {
                let workload = workload.clone();
                results.emit(&CampaignEvent::Shrinking { workload, seed, size });
            };
            emit(None);
            let deadline = Deadline::for_shrinking(world, interrupt);
            let mut progress = |plan: &Plan| emit(Some(Size::of(plan)));
            let (shrunk, unsaved) =
                self.shrink((run, plan), world, targets, (&deadline, interrupt), &mut progress);
            results.shrunk(shrunk, unsaved);
            if interrupt.is_set() {
                return results.interrupted();
            }
        }
    }

    fn shrink(
        &self,
        (run, mut plan): (RunRecord, Plan),
        world: &dyn World,
        targets: &Targets,
        (deadline, interrupt): (&Deadline, &Interrupt),
        progress: &mut dyn FnMut(&Plan),
    ) -> (ShrunkRun, Option<io::Error>) {
        // In a trial another test may fail before it.
        plan.focus = run.violation().filter(|_| plan.target.is_test()).map(|it| it.flaw.clone());
        let kind = run.kind.clone().unwrap_or_default();
        if !world.kind().is_deterministic()
            && let Some(again) = races::again(&plan, &kind, targets, interrupt, progress)
        {
            let replays = Some(shrink::measure(&plan, &kind, world, targets, deadline));
            let found = Shrunk { replays, ..again.shrunk };
            return self.smaller(run, &plan, found, (&*again.world, &again.options), interrupt);
        }
        let found = shrink::shrink(&plan, &kind, world, targets, deadline, progress);
        self.smaller(run, &plan, found, (world, &self.options.world), interrupt)
    }

    /// Saves the smaller case of a run, which was found in this world.
    fn smaller(
        &self,
        run: RunRecord,
        plan: &Plan,
        found: Shrunk,
        (world, options): (&dyn World, &WorldOptions),
        interrupt: &Interrupt,
    ) -> (ShrunkRun, Option<io::Error>) {
        let RunRecord { workload, seed, kind, folder, replay, focus, .. } = run;
        let size = Size::of(&found.plan);
        let (summary, unshrunk) = (
            String::new(),
            !plan.target.is_test()
                && Plan { machine: plan.machine.clone(), ..found.plan.clone() }
                    == world.complete(plan.clone()),
        );
        let shrunk = ShrunkRun {
            workload,
            seed,
            kind: kind.unwrap_or_default(),
            summary,
            cause: Vec::new(),
            is_test: plan.target.is_test(),
            unshrunk,
            unfinished: !found.minimal && found.execution.is_some(),
            size,
            replays: found.replays,
            simulated: world.kind() == WorldKind::Sim
                && self.options.world.kind() != WorldKind::Sim,
            exact: None,
            folder: None,
            replay,
        };
        let Some(execution) = found.execution else { return (shrunk, None) };
        let outcomes = check(&found.plan, &execution, &Budget::default());
        let summary = foremost(&outcomes).map(|violation| violation.summary.clone());
        let shrunk = ShrunkRun {
            cause: explanation(&found.plan, &execution),
            summary: summary.unwrap_or_default(),
            ..shrunk
        };
        let execution = world.record_unless(&found.plan, execution, &|| interrupt.is_set());
        let shrunk = ShrunkRun { exact: execution.exact.as_ref().map(is_alike), ..shrunk };
        let name = focus.as_ref().map_or(SHRUNK.to_owned(), |test| {
            format!("{SHRUNK}-{:08x}", fnv1a(test.as_bytes()) as u32)
        });
        let small = folder.as_ref().map(|folder| folder.join(name));
        let (saved, unsaved) = self.save(&found.plan, &execution, outcomes, small, options);
        match (folder, saved.folder) {
            (Some(folder), Some(small)) => {
                let linked = match focus {
                    None => link_shrunk(&self.start.out.join(folder), &shrunk),
                    Some(_) => Ok(()),
                };
                let shrunk = ShrunkRun { folder: Some(small), replay: saved.replay, ..shrunk };
                (shrunk, linked.err().map(io::Error::from))
            }
            _ => (shrunk, unsaved),
        }
    }
}

fn is_alike(exact: &Exactness) -> bool {
    exact.repeat == Repeat::Alike
}

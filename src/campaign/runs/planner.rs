//! Hands out the plans of a campaign: saved failures, and what the [search](chaos::search) of each workload proposes.
//!
//! A run whose plan depends on results that are still missing waits, and later runs go first. A resumed campaign
//! repeats its proposals with the stored results, and so continues as it would have.

use crate::campaign::config::order::{Order, Turn};
use crate::campaign::config::source::Source;
use crate::campaign::config::spec::Spec;
use crate::record::RunRecord;
use chaos::diagnostic::Diagnostic;
use chaos::experiment::values;
use chaos::facts::machine_log::Sighting;
use chaos::finding::Failure;
use chaos::plan::Plan;
use chaos::search::{Progress, Search, Slot};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Fewer runs only try a workload out, and end before the list of situations begins.
const MIN_RUNS: u64 = 3;

pub struct Planner<'a> {
    spec: &'a Spec,
    /// Also those that are done.
    turns: Box<dyn Iterator<Item = Turn> + Send>,
    /// By workload.
    searches: Vec<Search>,
    /// The runs that are done and have feedback or failures.
    recalled: BTreeMap<Turn, RunRecord>,
    waiting: VecDeque<Turn>,
    most_waiting: usize,
    /// The workloads that get no further run.
    finished: BTreeSet<usize>,
    /// With `-n auto`, about how many runs each workload will have.
    estimates: BTreeMap<usize, u64>,
}

impl<'a> Planner<'a> {
    pub fn new(spec: &'a Spec, recalled: BTreeMap<Turn, RunRecord>, jobs: usize) -> Planner<'a> {
        let search = |index: usize| match spec.searched().get(index) {
            Some(workload) if !spec.options.random => {
                let (world, shard) = (spec.options.world.kind(), spec.order.shard);
                let (index, shards) = (shard.number(0) as usize, shard.of() as usize);
                let search = Search::of_shard(workload, world, index, shards);
                match &spec.surroundings.search {
                    Some(new_runs) if !new_runs.needs_list => search.without_list(),
                    _ => search,
                }
            }
            _ => Search::default(),
        };
        Planner {
            spec,
            turns: Order { done: BTreeSet::new(), ..spec.order.clone() }.turns(),
            searches: (0..spec.order.workloads).map(search).collect(),
            recalled,
            waiting: VecDeque::new(),
            most_waiting: 2 * jobs,
            finished: BTreeSet::new(),
            estimates: BTreeMap::new(),
        }
    }

    /// The next run, with its plan unless that is [`Spec::plan`].
    pub fn next(&mut self) -> Option<(Turn, Option<Plan>)> {
        loop {
            let turn = self.next_ready()?;
            if self.spec.options.is_auto() && !self.is_saved(turn) && self.runs_left(turn) == 0 {
                self.finish(turn.workload);
                continue;
            }
            let proposed = self.propose(turn);
            if !self.spec.order.done.contains(&turn) {
                return Some((turn, proposed));
            } else if self.observes(turn) {
                let (run, mut plan) =
                    (self.recalled.remove(&turn), proposed.unwrap_or_else(|| self.spec.plan(turn)));
                plan.baseline.observe =
                    run.as_ref().and_then(|run| run.observed).unwrap_or_default();
                let (feedback, progress, failures) =
                    run.map(|run| (run.feedback, run.progress, run.failures)).unwrap_or_default();
                self.observe(turn, &plan, feedback, progress, &failures);
            }
        }
    }

    fn runs_left(&mut self, turn: Turn) -> u64 {
        let slot = self.slot(turn);
        let left = self.searches[turn.workload].runs_left(slot);
        self.estimates.insert(turn.workload, turn.number + left);
        left
    }

    /// With `-n auto`, about how many runs the campaign will have.
    pub fn estimate(&self) -> Option<u64> {
        self.spec.options.is_auto().then(|| self.estimates.values().sum())
    }

    /// The trial that follows this run, if later runs need to know how long values may be.
    pub fn value_trial(&self, run: &Plan) -> Option<Plan> {
        let turn = self.spec.start.turn(&run.workload, run.id());
        if self.is_short()
            || !self.searches[turn.workload].needs_value_size()
            || self.slot(turn).index > 0
        {
            return None;
        }
        values::plan(&self.spec.searched()[turn.workload], run)
    }

    fn is_short(&self) -> bool {
        self.spec.order.runs.is_some_and(|runs| runs < MIN_RUNS)
    }

    /// What the searches have tried and left out, each with the name of its workload.
    pub fn conclude(&mut self) -> Vec<(&'a str, Diagnostic)> {
        let Source::Workloads(workloads) = &self.spec.source else { return Vec::new() };
        let (options, mut all) = (&self.spec.options, Vec::new());
        for (search, workload) in std::mem::take(&mut self.searches).into_iter().zip(workloads) {
            let could_have_list = options.world.exact
                && workload.is_external
                && workload.sampling.has_list()
                && !workload.target.is_clientless()
                && !workload.faults.is_empty();
            if options.is_auto() || (could_have_list && !self.is_short()) {
                all.extend(
                    search.conclude().into_iter().map(|diagnostic| (&*workload.name, diagnostic)),
                );
            }
        }
        all
    }

    fn next_ready(&mut self) -> Option<Turn> {
        if self.finished.len() == self.searches.len() {
            return None;
        }
        loop {
            if self.has_ready() {
                return self.waiting.pop_front();
            }
            match (self.waiting.len() < self.most_waiting).then(|| self.turns.next()).flatten() {
                Some(turn) if self.finished.contains(&turn.workload) => {}
                Some(turn) if self.must_wait(turn) => {
                    self.waiting.push_back(turn);
                }
                Some(turn) => return Some(turn),
                None => return None,
            }
        }
    }

    fn must_wait(&self, turn: Turn) -> bool {
        let (search, slot) = (&self.searches[turn.workload], self.slot(turn));
        // With `-n auto` no run goes ahead, because the campaign may end before it.
        !self.is_saved(turn)
            && (self.spec.options.is_auto() || search.depends(slot) || !search.is_ready(slot))
    }

    fn has_ready(&self) -> bool {
        self.waiting
            .front()
            .is_some_and(|turn| self.searches[turn.workload].is_ready(self.slot(*turn)))
    }

    fn propose(&mut self, turn: Turn) -> Option<Plan> {
        let slot = (!self.is_saved(turn)).then(|| self.slot(turn))?;
        let plan = self.searches[turn.workload].propose(slot)?;
        // A child has the boot and the machine of its parent.
        Some(if plan.boot.is_some() { plan } else { self.spec.assign_boot(plan, turn) })
    }

    /// Hands out no more runs of this workload.
    pub fn finish(&mut self, workload: usize) {
        self.finished.insert(workload);
        self.waiting.retain(|turn| turn.workload != workload);
    }

    pub fn observes(&self, turn: Turn) -> bool {
        self.searches[turn.workload].observes()
    }

    pub fn observe(
        &mut self,
        turn: Turn,
        plan: &Plan,
        reached: Vec<Sighting>,
        progress: Progress,
        failures: &[Failure],
    ) {
        let slot = self.slot(turn);
        for failure in failures {
            self.searches[turn.workload].observe_failure(slot, &failure.id);
        }
        self.searches[turn.workload].observe(slot, plan, reached, progress);
    }

    fn is_saved(&self, turn: Turn) -> bool {
        self.spec.order.first.contains(&turn)
            || (self.spec.start.verifies.is_some() && turn.number == 0)
    }

    fn slot(&self, Turn { workload, number }: Turn) -> Slot {
        // A saved failure with the seed of a step of the sweep delays that step.
        let is_earlier = |it: &&Turn| it.workload == workload && (1..number).contains(&it.number);
        Slot {
            number: number - self.spec.order.first.iter().filter(is_earlier).count() as u64,
            index: number / self.spec.order.shard.of(),
            seed: self.spec.start.seed.wrapping_add(number),
        }
    }
}

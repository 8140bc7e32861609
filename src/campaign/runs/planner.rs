//! Hands out the plans of a campaign: saved failures, and what the [search](chaos::search) of each workload proposes.
//!
//! A run whose plan depends on results that are still missing waits, and later runs go first. A resumed campaign
//! repeats its proposals with the stored results, and so continues as it would have.

use crate::campaign::config::order::{Order, Turn};
use crate::campaign::config::source::Source;
use crate::campaign::config::spec::Spec;
use crate::record::RunRecord;
use chaos::facts::machine_log::Sighting;
use chaos::finding::Failure;
use chaos::plan::Plan;
use chaos::search::{Search, Slot};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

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
}

impl<'a> Planner<'a> {
    pub fn new(spec: &'a Spec, recalled: BTreeMap<Turn, RunRecord>, jobs: usize) -> Planner<'a> {
        let search = |index: usize| match &spec.source {
            Source::Workloads(all) if !spec.options.random => {
                Search::new(&all[index], spec.options.world.kind())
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
        }
    }

    /// The next run, with its plan unless that is [`Spec::plan`].
    pub fn next(&mut self) -> Option<(Turn, Option<Plan>)> {
        loop {
            let turn = self.next_ready()?;
            let proposed = self.propose(turn);
            if !self.spec.order.done.contains(&turn) {
                return Some((turn, proposed));
            } else if self.observes(turn) {
                let (run, mut plan) =
                    (self.recalled.remove(&turn), proposed.unwrap_or_else(|| self.spec.plan(turn)));
                plan.baseline.observe =
                    run.as_ref().and_then(|run| run.observed).unwrap_or_default();
                let (feedback, failures) =
                    run.map(|run| (run.feedback, run.failures)).unwrap_or_default();
                self.observe(turn, &plan, feedback, &failures);
            }
        }
    }

    fn next_ready(&mut self) -> Option<Turn> {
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
        !self.is_saved(turn) && (search.depends(slot) || !search.is_ready(slot))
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

    /// Hands out no more runs of this workload. Another one must remain, because the turns may have no end.
    pub fn finish(&mut self, workload: usize) {
        self.finished.insert(workload);
        assert!(self.finished.len() < self.searches.len(), "the campaign stops instead");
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
        failures: &[Failure],
    ) {
        let slot = self.slot(turn);
        for failure in failures {
            self.searches[turn.workload].observe_failure(slot, &failure.id);
        }
        self.searches[turn.workload].observe(slot, plan, reached);
    }

    fn is_saved(&self, turn: Turn) -> bool {
        self.spec.order.first.contains(&turn)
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

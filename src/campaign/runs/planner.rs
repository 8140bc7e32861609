//! Hands out the plans of a campaign: saved failures, and what the [search](chaos::search) of each workload proposes.
//!
//! A run whose plan depends on results that are still missing waits, and other workloads go first. A resumed campaign
//! feeds its stored results to a new search, and so gets the same plans as without the interruption.

use crate::campaign::config::order::{MIN_CAMPAIGN_RUNS, Order, Turn};
use crate::campaign::config::source::Source;
use crate::campaign::config::spec::Spec;
use crate::record::{Listings, RunRecord};
use chaos::diagnostic::Diagnostic;
use chaos::experiment::{Probe, values};
use chaos::plan::Plan;
use chaos::search::{self, Estimate, Progress, RunResult, Scope, Search, Slot, is_reference};
use chaos::workload::Workload;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

pub struct Planner<'a> {
    spec: &'a Spec,
    /// All runs of the campaign in their order, including those that finished before it was resumed.
    turns: Box<dyn Iterator<Item = Turn> + Send>,
    /// The search of each workload, by its index. A workload without a search samples each plan from its seed.
    searches: BTreeMap<usize, Search>,
    /// The records of the runs that finished before the campaign was resumed, if the search needs their results.
    recalled: BTreeMap<Turn, RunRecord>,
    waiting: VecDeque<Turn>,
    most_waiting: usize,
    /// The workloads that get no further run.
    finished: BTreeSet<usize>,
    /// With `-n auto`, the estimate of each workload.
    estimates: BTreeMap<usize, Estimate>,
}

impl<'a> Planner<'a> {
    pub fn new(spec: &'a Spec, recalled: BTreeMap<Turn, RunRecord>, jobs: usize) -> Planner<'a> {
        let scope = Scope {
            shard: spec.order.shard.number(0),
            shards: spec.order.shard.of(),
            is_auto: spec.options.is_auto(),
            has_list: spec.source.new_runs().is_none_or(|new_runs| new_runs.needs_list),
            seed: spec.start.seed,
        };
        let searched = if spec.options.random { &[] } else { spec.source.searched() };
        let world = spec.options.world.kind();
        let search = |workload: &Workload| match spec.start.remembered(&workload.name) {
            Some(memory) => Search::continuing(workload, world, scope, &memory.search),
            None => Search::new(workload, world, scope),
        };
        Planner {
            spec,
            turns: Order { done: BTreeSet::new(), ..spec.order.clone() }.turns(),
            searches: searched.iter().map(search).enumerate().collect(),
            recalled,
            waiting: VecDeque::new(),
            most_waiting: 2 * jobs,
            finished: BTreeSet::new(),
            estimates: BTreeMap::new(),
        }
    }

    /// The next run to execute, with the plan that the search proposes. Without a proposal the run gets [`Spec::plan`].
    pub fn next(&mut self) -> Option<(Turn, Option<Plan>)> {
        loop {
            let turn = self.next_ready()?;
            if self.is_over(turn) {
                self.finish(turn.workload);
            } else if !self.spec.order.done.contains(&turn) {
                return Some((turn, self.propose(turn)));
            } else if let Some(run) = self.recalled.remove(&turn)
                && run.informs_search()
            {
                let mut plan = self.propose(turn).unwrap_or_else(|| self.spec.plan(turn));
                plan.schedule.start.observe = run.observed.unwrap_or_default();
                self.observe(turn, result(&plan, &run));
            } else {
                self.observe(turn, None);
            }
        }
    }

    /// Whether a campaign with `-n auto` has tried everything for this workload, so that this run is not needed.
    fn is_over(&mut self, turn: Turn) -> bool {
        let Some(search) = self.searches.get(&turn.workload) else { return false };
        if !self.spec.options.is_auto() || self.is_saved(turn) {
            return false;
        }
        self.estimates.insert(turn.workload, search.estimate(turn.number));
        search.is_over(turn.number)
    }

    /// With `-n auto`, the estimate of the whole campaign.
    pub fn estimate(&self) -> Option<Estimate> {
        let sum = |part: fn(&Estimate) -> u64| self.estimates.values().map(part).sum();
        let (runs, storing) = (sum(|own| own.runs), sum(|own| own.storing));
        self.spec.options.is_auto().then_some(Estimate { runs, storing })
    }

    /// The plan of an extra execution that finds the largest value that clients can write. Only a first run gets one.
    pub fn value_trial(&self, run: &Plan) -> Option<Plan> {
        let turn = self.spec.start.turn(&run.id.workload, run.run_id());
        if self.is_short()
            || !self.searches.get(&turn.workload)?.needs_value_size()
            || self.slot(turn).index > 0
        {
            return None;
        }
        values::plan(&self.spec.source.searched()[turn.workload], run)
    }

    /// The fault scenarios that a run is to try, and the optional extra tests that it skips. See [`Search::task`].
    pub fn task(&self, run: &Plan) -> Option<(Progress, Vec<Probe>)> {
        let turn = self.spec.start.turn(&run.id.workload, run.run_id());
        let (progress, mut skipped) = self.searches.get(&turn.workload)?.task(self.slot(turn))?;
        // The extra throughput test can only yield a warning, so the first runs skip it in favor of faults.
        if turn.number < search::MIN_RUNS.min(self.spec.order.runs.unwrap_or(u64::MAX) / 2) {
            skipped.push(Probe::Throughput);
        }
        Some((progress, skipped))
    }

    fn is_short(&self) -> bool {
        self.spec.order.runs.is_some_and(|runs| runs < MIN_CAMPAIGN_RUNS)
    }

    /// The diagnostics on which fault scenarios were tried and which were not, each with the name of its workload, and the lists
    /// that a state remembers.
    pub fn conclude(&mut self) -> (Vec<(&'a str, Diagnostic)>, Listings) {
        let (options, mut all, mut listings) = (&self.spec.options, Vec::new(), Listings::new());
        let Source::Search(workloads) = &self.spec.source else { return (all, listings) };
        for (search, workload) in std::mem::take(&mut self.searches).into_values().zip(workloads) {
            let (diagnostics, listing) = search.conclude();
            let could_have_list = workload.is_external && !workload.faults.is_empty();
            if options.is_auto() || (could_have_list && !self.is_short()) {
                all.extend(diagnostics.into_iter().map(|diagnostic| (&*workload.name, diagnostic)));
            }
            if self.spec.start.memory.is_some() {
                listings.insert(workload.name.clone(), listing);
            }
        }
        (all, listings)
    }

    fn next_ready(&mut self) -> Option<Turn> {
        if self.finished.len() == self.spec.order.workloads {
            return None;
        }
        // The runs of one workload stay in order.
        let (mut blocked, mut place) = (BTreeSet::new(), 0);
        while place < self.most_waiting {
            let Some(&turn) = self.waiting.get(place) else {
                let turn = self.turns.find(|turn| !self.finished.contains(&turn.workload))?;
                self.waiting.push_back(turn);
                continue;
            };
            if !blocked.contains(&turn.workload) && self.is_ready(turn) {
                return self.waiting.remove(place);
            }
            blocked.insert(turn.workload);
            place += 1;
        }
        None
    }

    fn is_ready(&mut self, turn: Turn) -> bool {
        let slot = self.slot(turn);
        self.is_saved(turn)
            || self.searches.get_mut(&turn.workload).is_none_or(|search| search.is_ready(slot))
    }

    fn propose(&mut self, turn: Turn) -> Option<Plan> {
        let (slot, is_saved) = (self.slot(turn), self.is_saved(turn));
        // A saved failure keeps its plan. The search sees it only if it is the first run, which measures the system.
        if is_saved && slot.index > 0 {
            return None;
        }
        let search = self.searches.get_mut(&turn.workload)?;
        let mut plan = search.propose(slot)?;
        // A plan that was derived from an earlier run already has that run's boot seed and virtual machine settings.
        if plan.exact.boot.is_none() {
            // The reference run gets the ordinary machine of a first run, which is the same in every night.
            let turn = if is_reference(&plan) { Turn { number: 0, ..turn } } else { turn };
            plan = self.spec.assign_boot(plan, turn);
            if let Some(boot) = &mut plan.exact.boot {
                boot.disks = boot.disks.max(search.disks());
            }
        }
        Some(plan)
    }

    /// Hands out no more runs of this workload.
    pub fn finish(&mut self, workload: usize) {
        self.finished.insert(workload);
        self.waiting.retain(|turn| turn.workload != workload);
    }

    pub fn observes(&self, turn: Turn) -> bool {
        self.searches.get(&turn.workload).is_some_and(Search::observes)
    }

    pub fn observe(&mut self, turn: Turn, result: Option<RunResult>) {
        let slot = self.slot(turn);
        if let Some(search) = self.searches.get_mut(&turn.workload) {
            search.observe(slot, result);
        }
    }

    fn is_saved(&self, turn: Turn) -> bool {
        self.spec.order.first.contains(&turn)
            || (self.spec.source.is_verification() && turn.number == 0)
    }

    fn slot(&self, Turn { number, .. }: Turn) -> Slot {
        let seed = self.spec.start.seed.wrapping_add(number);
        Slot { index: number / self.spec.order.shard.of(), seed }
    }
}

/// What the search learns from a run.
pub fn result(plan: &Plan, run: &RunRecord) -> Option<RunResult> {
    run.informs_search().then(|| RunResult {
        plan: plan.clone().with_clients(Vec::new()),
        reached: run.feedback.clone(),
        progress: run.progress.clone(),
        failures: run.failures.iter().map(|failure| failure.id.clone()).collect(),
    })
}

//! The search for failures: which plans a campaign runs.
//!
//! The [`generators`] only propose plans. The [`schedule`] divides the campaign's budget among them, and the [`ledger`]
//! records which situations (a fault with its victim, timing, load and stored data) have been tried.
//!
//! Results are applied ("folded") in the order of the runs. The plan of run N ignores the latest results, and how many
//! it ignores depends only on N. So the plans do not depend on how many runs execute at once. In real time and in the
//! simulator, no plan depends on a result.

mod actions;
mod allowed;
mod feedback;
mod generators;
mod ledger;
mod limits;
mod listed;
mod memory;
mod new_points;
mod schedule;
mod scripts;
mod situation;
mod state;
#[cfg(test)]
mod tests;

pub use feedback::{Progress, RunResult, feedback};
pub use generators::reference::{
    NAME as REFERENCE, ROUNDS as REFERENCE_ROUNDS, Reference, is_reference,
};
pub use generators::situations::{NAME as LIST, SWEEP, sweep_length};
pub use ledger::Estimate;
pub use memory::{Listing, Memory};
pub use new_points::PointsBefore;
pub(crate) use scripts::simulated as simulated_scripts;

use crate::diagnostic::Diagnostic;
use crate::experiment::Probe;
use crate::faults::slow_link;
use crate::plan::{Disks, Lineage, Plan};
use crate::workload::{Workload, draw};
use crate::world::WorldKind;
use chaos_node::Nanos;
use generators::{Finished, Proposal, random, reference};
use ledger::{EntryId, Status};
use schedule::{Charge, Schedule};
use situation::Data;
use state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The minimum number of runs with `-n auto`. These first runs have the same plans as in a campaign with a fixed number of runs.
pub const MIN_RUNS: u64 = 12;

/// The indexes of the simulated runs whose plans the search may write. All others are sampled from their seeds, because the
/// simulator executes thousands of runs, and a campaign must store each plan that no seed reproduces.
const SIMULATED: Range<u64> = 100..1100;

/// System-wide tests, such as of throughput, are repeated only while they cost at most the runs' cost divided by this.
const PROBE_DIVISOR: u64 = 10;

/// The minimum of the shortened wait for recovery, which runs get once an earlier run has failed to recover within the full wait.
const SHORT_WAIT: Nanos = Nanos::from_secs(10);

/// The position and the seed of a run in a campaign.
#[derive(Clone, Copy, Debug)]
pub struct Slot {
    /// The index among the runs of this shard, from 0.
    pub index: u64,
    pub seed: u64,
}

/// The part of the search that one campaign, or one shard of it, covers.
#[derive(Clone, Copy, Debug)]
pub struct Scope {
    /// The index of this shard, from 0.
    pub shard: u64,
    pub shards: u64,
    /// Whether the campaign (`-n auto`) ends once it has tried all fault scenarios on its to-do list.
    pub is_auto: bool,
    /// Whether the search also tries each fault with other loads, timings and data sizes, and at I/O points.
    pub has_list: bool,
    /// The campaign's first seed, which decides where the search continues after the sweep.
    pub seed: u64,
}

impl Scope {
    pub const WHOLE: Scope = Scope { shard: 0, shards: 1, is_auto: false, has_list: true, seed: 0 };
}

/// The kinds of fault that the search injects besides the default faults, which seeds sample.
pub fn added_kinds(workload: &Workload, world: WorldKind) -> BTreeSet<&'static str> {
    let mut kinds = BTreeSet::new();
    for fault in listed::all(workload, world) {
        if workload.implied_faults.contains(&fault.form().kind()) {
            kinds.insert(fault.form().kind());
        }
        kinds.extend(fault.latency(workload).map(|latency| latency.kind()));
    }
    if scripts::has_slow_links(workload, world) {
        kinds.insert(slow_link::KIND.name);
    }
    kinds
}

/// The state of the search for one workload. It proposes the plan of each run, and learns from the results.
pub struct Search {
    state: State,
    schedule: Schedule,
    /// Whether later plans depend on the results of earlier runs, which is possible only in deterministic mode.
    observes: bool,
    /// The runs that were proposed and whose results have not been applied yet, by their index.
    running: BTreeMap<u64, Running>,
    /// The number of results that have been applied, which is also the index of the next one to apply.
    folded: u64,
    results: BTreeMap<u64, Option<RunResult>>,
    probed: Vec<Probe>,
    probe_cost: u64,
    /// The longest time from the end of the faults to the end of a valid run.
    slowest_recovery: Nanos,
}

struct Running {
    charge: Charge,
    tries: Vec<EntryId>,
    data: Data,
    skipped_probes: Vec<Probe>,
}

impl Search {
    pub fn new(workload: &Workload, world: WorldKind, scope: Scope) -> Search {
        Search::begin(State::new(workload, world, scope))
    }

    /// A search that begins with what earlier nights have never attempted, and goes on with what they attempted longest ago.
    pub fn continuing(
        workload: &Workload,
        world: WorldKind,
        scope: Scope,
        memory: &Memory,
    ) -> Search {
        let mut state = State::new(workload, world, scope);
        state.recall(memory);
        Search::begin(state)
    }

    fn begin(mut state: State) -> Search {
        let schedule = Schedule(generators::open(&mut state));
        Search::with(state, schedule)
    }

    fn with(state: State, schedule: Schedule) -> Search {
        Search {
            schedule,
            observes: state.world == WorldKind::Exact && !allowed::all(&state.workload).is_empty(),
            state,
            running: BTreeMap::new(),
            folded: 0,
            results: BTreeMap::new(),
            probed: Vec::new(),
            probe_cost: 0,
            slowest_recovery: Nanos::ZERO,
        }
    }

    /// Whether the search needs the result of every run, including the coverage that the run reached.
    pub fn observes(&self) -> bool {
        self.observes
    }

    /// Whether the maximum size of values should be measured after the first run, by [`values`](crate::experiment::values).
    pub fn needs_value_size(&self) -> bool {
        let State { workload, world, scope, faults, .. } = &self.state;
        scope.has_list
            && !faults.is_empty()
            && limits::of_data(workload, *world, Data::Long).is_none()
    }

    /// The kind of disks that the search's faults need. Plans that all use this kind can share one boot of the cluster.
    pub fn disks(&self) -> Disks {
        let troubles = self.state.faults.iter().filter_map(|fault| fault.form().trouble());
        troubles.map(Disks::needed_for).max().unwrap_or(Disks::Reliable)
    }

    /// Applies the results that the plan of this slot depends on. Returns false if one of them has not arrived yet.
    pub fn is_ready(&mut self, Slot { index, .. }: Slot) -> bool {
        // A plan ignores the most recent results. That window grows with the index, so that more runs can execute at once.
        let horizon = index.saturating_sub(1 + (index / 4).min(256));
        // Before the campaign ends, apply all results, because the latest ones may add situations to try.
        while self.observes
            && (self.folded < horizon || (self.folded < index && self.is_over(index)))
        {
            let Some(result) = self.results.remove(&self.folded) else { return false };
            self.fold(self.folded, result);
            self.folded += 1;
        }
        self.state.ledger.refill();
        true
    }

    /// Whether `-n auto` ends before the run with this index, which must [be ready](Search::is_ready).
    pub fn is_over(&self, index: u64) -> bool {
        self.state.scope.is_auto && self.estimate(index).runs == index
    }

    /// The estimate for all of `-n auto`, before the run with this index.
    pub fn estimate(&self, index: u64) -> Estimate {
        let left = self.state.ledger.left();
        Estimate { runs: MIN_RUNS.max(index + left.runs), ..left }
    }

    /// The plan for a slot, or `None` if it is to be sampled from the slot's seed. The slot must [be ready](Search::is_ready).
    pub fn propose(&mut self, Slot { index, seed }: Slot) -> Option<Plan> {
        let state = &self.state;
        // The first run has the plan of its seed, so that `--seed 7 -n 1` repeats that run of any campaign.
        let is_reference = index == reference::INDEX && state.has_reference();
        let is_open = state.world != WorldKind::Sim || SIMULATED.contains(&index) || is_reference;
        let follows_list = (state.scope.is_auto && index >= MIN_RUNS)
            || (state.has_memory && state.ledger.runs(Status::Pending) > 0);
        let is_eligible = |generator: &str| match index {
            _ if is_reference => generator == REFERENCE,
            _ if index == 0 || !is_open => generator == random::NAME,
            _ => !follows_list || state.ledger.next(generator).is_some(),
        };
        let (proposal, charge) = self.schedule.propose(state, seed, is_eligible)?;
        let Proposal { mut plan, strategy, parent, mut tries, data } = proposal;
        // A child replays its parent, which was within the limits already.
        if parent.is_none() && state.bounds().next().is_some() {
            let is_sampled = plan.is_none() && charge.generator == random::NAME;
            plan = plan.or_else(|| is_sampled.then(|| draw::plan(&state.workload, seed)));
            plan = plan.map(|plan| state.within_limits(plan));
        }
        if !self.observes && is_open {
            self.schedule.settle(charge, feedback::estimate(state, plan.as_ref()));
        }
        if plan.is_none() && charge.generator != random::NAME {
            for id in tries.drain(..) {
                self.state.ledger.retry(id);
            }
        }
        for id in &tries {
            self.state.ledger.set(*id, Status::Running);
        }
        let may_repeat = self.probe_cost * PROBE_DIVISOR <= self.schedule.total();
        if self.observes || (is_open && self.schedule.0.len() > 1) {
            let skipped_probes = if may_repeat { Vec::new() } else { self.probed.clone() };
            self.running.insert(index, Running { charge, tries, data, skipped_probes });
        }
        let lineage = Some(Lineage { id: seed, strategy: strategy.to_owned(), parent });
        let mut plan = plan?.with_lineage(lineage);
        plan.skip_long_window();
        if !may_repeat && self.probed.iter().any(|probe| matches!(probe, Probe::Wait(_))) {
            plan.schedule.wait.shorten(SHORT_WAIT.max(self.slowest_recovery * 2));
        }
        (index > 0).then_some(plan)
    }

    /// The names of the fault scenarios that a run is to try, and the system-wide tests (`Probe`) that it skips because
    /// earlier runs did them. `None` unless the search tracks the run's result.
    pub fn task(&self, slot: Slot) -> Option<(Progress, Vec<Probe>)> {
        let Running { charge, tries, skipped_probes, .. } = self.running.get(&slot.index)?;
        let entries = tries.iter().map(|id| self.state.ledger[*id].name.clone()).collect();
        let generator = Some(charge.generator.to_owned());
        Some((Progress { generator, entries, ..Progress::default() }, skipped_probes.clone()))
    }

    /// Receives the result of a slot. `result` is `None` for a run that the search did not plan.
    pub fn observe(&mut self, slot: Slot, result: Option<RunResult>) {
        if self.observes {
            self.results.insert(slot.index, result);
        } else {
            self.fold(slot.index, result);
        }
    }

    fn fold(&mut self, index: u64, result: Option<RunResult>) {
        let Some(mut result) = result else { return };
        result.reached.retain(|sighting| self.state.reach(sighting));
        let (run, progress) = (self.running.remove(&index), &result.progress);
        let (tries, data) =
            run.as_ref().map_or((&[][..], Data::Tiny), |run| (&run.tries, run.data));
        let ledger = &mut self.state.ledger;
        for (place, &id) in tries.iter().enumerate() {
            match progress.episodes.get(place) {
                _ if ledger[id].status == Status::Excluded => {}
                Some(true) => ledger.set(id, Status::Tried),
                _ if !self.observes => ledger.set(id, Status::Missed),
                // The run ended before it got to this entry's fault, so the entry was never attempted.
                None if !progress.episodes.is_empty() => ledger.set(id, Status::Pending),
                _ => ledger.retry(id),
            }
        }
        if self.observes && tries.len() > 1 {
            let tried = progress.episodes.iter().take(tries.len()).filter(|is_tried| **is_tried);
            ledger.record_shared(tries.len(), tried.count());
        }
        ledger.writes = ledger.writes.max(progress.writes);
        ledger.outage = ledger.outage.max(progress.outage);
        match (data, &progress.episodes[..]) {
            _ if !progress.limits.is_empty() => {}
            (Data::Aged(idle), [true, ..]) => ledger.idle = ledger.idle.max(idle),
            (Data::Megabytes(count), [true, ..]) => ledger.megabytes = ledger.megabytes.max(count),
            _ => {}
        }
        if !self.observes {
            return;
        }
        if let Some(run) = &run {
            self.schedule.settle(run.charge, progress.spent.cost);
        }
        self.learn(progress);
        self.schedule.observe(&mut self.state, &Finished { result: &result, tries, data });
    }

    /// Learns from a run: finished system-wide tests, recovery time, maximum value size, and the pace of a job queue.
    fn learn(&mut self, progress: &Progress) {
        self.probe_cost += progress.spent.probe_cost;
        self.slowest_recovery = self.slowest_recovery.max(progress.recovery);
        for probe in &progress.spent.probes {
            if !self.probed.contains(probe) {
                self.probed.push(probe.clone());
            }
        }
        for limit in &progress.limits {
            self.state.add_limit(limit);
        }
        let State { workload, ledger, value_size, .. } = &mut self.state;
        *value_size = value_size.or(progress.value_size);
        ledger.excluded.extend(progress.value_size.and_then(limits::of_values));
        if workload.is_default.rate && self.folded == 0 {
            // Limit the default request rate to half the measured capacity, so that the system can catch up after an outage.
            workload.every = workload.every.max(progress.backlog_pace.unwrap_or_default() * 2);
            workload.choices.every = vec![workload.every];
        }
    }

    /// Ends the search. Returns diagnostics on which fault scenarios were tried, which are left and which were ruled out, and the list.
    pub fn conclude(mut self) -> (Vec<Diagnostic>, Listing) {
        for (index, result) in std::mem::take(&mut self.results) {
            self.fold(index, result);
        }
        let State { ledger, mut discoveries, .. } = self.state;
        // A point that no attempt has reached is probably gone from the program.
        discoveries.retain(|(_, ids)| ids.iter().any(|id| ledger[*id].status != Status::Missed));
        let points = discoveries.into_iter().map(|(discovery, _)| discovery).collect();
        (ledger.summary(), Listing { entries: ledger.reach(), points })
    }
}

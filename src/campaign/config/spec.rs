//! All that is fixed before the first run of a campaign, and the plans and experiments that follow from it.

use super::changes::NOTHING_CHANGED;
use super::options::CampaignOptions;
use super::order::{Order, Shard, Turn};
use super::regressions;
use super::source::Source;
use super::sources::Sources;
use super::verifying::use_programs;
use crate::record::{CampaignStart, RunRecord};
use crate::report::folder::read_plan;
use chaos::experiment::verification::{Claim, Effort, Verification};
use chaos::experiment::{Context, NeededFaults, Watch, Witness, WorkBudget, vary};
use chaos::finding::Signature;
use chaos::plan::{Boot, Lineage, Plan};
use chaos::shrink::Interrupt;
use chaos::workload::{Workload, draw};
use chaos::world::World;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::SystemTime;

/// The number of runs with fresh seeds that look for a saved failure again after its own plan has passed.
const REGRESSION_SEEDS: u64 = 3;

pub struct Spec {
    pub options: CampaignOptions,
    pub source: Source,
    /// The workloads' files, in order.
    pub files: Vec<PathBuf>,
    pub start: CampaignStart,
    pub order: Order,
    /// By workload index, how many deterministic runs start from one snapshot of the booted cluster, if measured.
    pub sharers: BTreeMap<usize, u64>,
    /// When the campaign began. The programs under test were built before this time.
    pub began: SystemTime,
}

impl Spec {
    pub fn stops_at_violation(&self) -> bool {
        self.options.fail_fast || self.options.until_fail
    }

    pub fn context(&self, workload: usize) -> Context {
        let first = match self.options.seed {
            _ if !self.source.systems()[workload].has_containers() => None,
            Some(_) => Some(self.plan(Turn { workload, number: 0 })),
            // Only a verification, not a replay, gets a fault-free run to see which containers exit by themselves.
            None => self.source.new_runs().map(|_| self.plan(Turn { workload, number: 1 })),
        };
        let start = &self.start.workloads[workload];
        let loaded = self.source.searched().get(workload);
        Context {
            world: self.options.world.kind(),
            accepted: start.accepted.keys().cloned().collect(),
            expected: start.expect,
            watch: first.as_ref().map(Watch::new),
            may_drill: loaded.is_some_and(|own| own.drill != Some(false) && own.expect.is_none()),
            may_pause: loaded.is_some_and(Workload::pauses_replicas),
            work: WorkBudget::unlimited(),
            controls: std::sync::Mutex::default(),
        }
    }

    /// If this plan tests the fix of a saved failure, that failure's title and what must hold for it to count as fixed.
    pub fn claim(&self, plan: &Plan) -> Option<(String, Claim)> {
        match &self.source {
            Source::Search(workloads) => self.regression_claim(plan, workloads),
            Source::Replay(_) => None,
            Source::Verification(counterexample, surroundings) => {
                Some((surroundings.finding.title.clone(), surroundings.claim(counterexample)))
            }
        }
    }

    fn regression_claim(&self, plan: &Plan, workloads: &[Workload]) -> Option<(String, Claim)> {
        let unchanged = self.start.regressions().iter().filter(|tried| !tried.changed);
        let mut all = unchanged.map(|tried| &tried.regression);
        let saved =
            all.find(|saved| saved.seed == plan.run_id() && saved.workload == plan.id.workload)?;
        // A fix is verified once. From then on its plan is an ordinary run.
        let known = self.start.remembered(&saved.workload).map_or_default(|own| &own.findings[..]);
        let is_fixed = |id| known.iter().any(|known| known.is_fixed && known.is(id));
        if saved.finding.as_ref().is_some_and(|found| is_fixed(&found.id)) {
            return None;
        }
        let (title, signature, before, mut witnesses) = match &saved.finding {
            Some(found) => {
                (found.title.clone(), found.signature(), found.before, found.witnesses.clone())
            }
            None => (
                saved.kind.to_string(),
                Signature::any(saved.kind.property()?),
                None,
                BTreeSet::new(),
            ),
        };
        if witnesses.is_empty() && signature.property() == Some(chaos::check::Property::TESTS) {
            witnesses.extend(plan.load.focus.as_deref().and_then(Witness::of_failed_command));
        }
        let (workload, effort) =
            (&workloads[self.start.position(&plan.id.workload)], Effort::REGRESSION);
        let original = regressions::original(saved, workload);
        let originals =
            Vec::from_iter(original.map(|plan| self.options.world.machine.restore(plan, None)));
        let new_run = |number| {
            let seed = vary::seed(plan.id.seed, &format!("new run {number}"));
            self.options.world.assign_boot(draw::plan(workload, seed), number)
        };
        let new_runs = (0..REGRESSION_SEEDS).map(new_run).collect();
        let earlier = Verification::default();
        let found_in = saved.finding.as_ref().and_then(|found| found.sources.clone());
        let is_unchanged = found_in.is_some() && found_in == Sources::digest(&workload.target);
        let (points, objection) = (None, is_unchanged.then(|| NOTHING_CHANGED.to_owned()));
        let faults = saved.finding.as_ref().map(|found| NeededFaults::of(&found.id, plan));
        let claim = Claim {
            signature,
            before,
            witnesses,
            faults: faults.unwrap_or_default(),
            originals,
            new_runs,
            earlier,
            effort,
            points,
            objection,
        };
        Some((title, claim))
    }

    /// The plan that a run had, unless it could not be stored. The seed of the cluster's startup comes from the run's
    /// record, because a resumed campaign may assign those seeds differently.
    pub fn plan_of(&self, run: &RunRecord) -> Option<Plan> {
        if run.lineage.is_some() {
            return read_plan(&self.start.out.join(run.folder.as_ref()?).join("plan.json")).ok();
        }
        let mut plan =
            self.plan(self.start.turn(&run.workload, run.seed)).with_saved_boot(run.boot);
        plan.exact.machine.clone_from(&run.machine);
        plan.schedule.start.observe = run.observed.unwrap_or_default();
        Some(plan)
    }

    pub fn plan(&self, turn: Turn) -> Plan {
        match &self.source {
            Source::Search(workloads) => {
                let seed = self.start.seed.wrapping_add(turn.number);
                let workload = &workloads[turn.workload];
                let mut saved = self.start.regressions().iter().map(|tried| &tried.regression);
                let saved = saved.find(|it| it.seed == seed && it.workload == workload.name);
                let plan = saved.and_then(|saved| regressions::plan(saved, workload));
                let plan = plan.unwrap_or_else(|| draw::plan(workload, seed));
                match saved {
                    Some(saved) if self.options.world.exact => self
                        .options
                        .world
                        .machine
                        .restore(plan.with_saved_boot(saved.boot), saved.machine.as_deref()),
                    Some(_) => plan,
                    None => self.assign_boot(plan, turn),
                }
            }
            Source::Replay(plan) | Source::Verification(plan, _) => match self.source.searched() {
                [workload] if turn.number > 0 => {
                    let id = self.start.seed.wrapping_add(turn.number);
                    // A workload file and a seed cannot reproduce this plan. `lineage` makes the campaign save it.
                    let lineage =
                        Some(Lineage { id, strategy: "new run".to_owned(), parent: None });
                    self.assign_boot(draw::plan(workload, id).with_lineage(lineage), turn)
                }
                _ => Plan::clone(plan),
            },
        }
    }

    /// Measures how long each workload's cluster takes to boot, to decide how many deterministic runs start from one
    /// snapshot of it. Every shard measures the campaign's first seed, so all decide alike. Rust protocols boot at
    /// once, and all runs of a test command share one snapshot, so neither is measured.
    pub fn measure_boots(&mut self, world: &dyn World, interrupt: &Interrupt) {
        if !self.options.world.exact || self.order.runs == Some(1) {
            return;
        }
        let mut sharers = BTreeMap::new();
        for (index, workload) in self.source.searched().iter().enumerate() {
            if workload.is_external && !workload.target.is_test() {
                let turn = Turn { workload: index, number: 0 };
                let first = self.assign_boot(draw::plan(workload, self.start.seed), turn);
                let work = world.boot_work(&first, &|| interrupt.is_set());
                sharers.insert(index, work.map_or(1, Boot::sharers));
            }
        }
        self.sharers = sharers;
    }

    pub fn sharers(&self, workload: usize) -> u64 {
        self.sharers.get(&workload).copied().unwrap_or(1)
    }

    pub fn assign_boot(&self, mut plan: Plan, turn: Turn) -> Plan {
        let mut world = &self.options.world;
        if let Source::Verification(present, surroundings) = &self.source
            && let Some(new_runs) = &surroundings.search
        {
            use_programs(present, &mut plan);
            world = &new_runs.saved.options.world;
        }
        world.assign_shared_boot(plan, turn.number, self.sharers(turn.workload))
    }
}

impl CampaignStart {
    pub(crate) fn turn(&self, workload: &str, seed: u64) -> Turn {
        Turn { workload: self.position(workload), number: seed.wrapping_sub(self.seed) }
    }

    /// The order of the runs that the options ask for, saved failures first.
    pub(crate) fn order(&self, options: &CampaignOptions, done: BTreeSet<Turn>) -> Order {
        let known = self.regressions().iter().map(|tried| &tried.regression);
        let first = known.map(|known| self.turn(&known.workload, known.seed));
        let first = first.filter(|turn| turn.workload < self.workloads.len()).collect();
        Order {
            workloads: self.workloads.len(),
            runs: options.fixed_runs(),
            // Without a number of runs, the second workload would never begin.
            sequential: options.sequential && options.runs.is_some(),
            first,
            shard: options.shard.unwrap_or(Shard::WHOLE),
            done,
        }
    }
}

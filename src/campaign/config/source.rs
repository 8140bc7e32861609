//! Where the plans of a campaign come from, and which of them share a boot.

use super::options::CampaignOptions;
use super::order::{Order, Shard, Turn};
use super::regressions;
use crate::campaign::Campaign;
use crate::record::{CampaignStart, RunRecord, WorkloadStart};
use crate::report::folder::read_plan;
use chaos::check::possible_gaps;
use chaos::plan::{Boot, Plan, Property, TargetPlan};
use chaos::search;
use chaos::shrink::Interrupt;
use chaos::workload::{Workload, draw};
use chaos::world::World;
use std::collections::BTreeSet;
use std::num::NonZeroU64;

/// Where plans come from.
pub enum Source {
    /// Each run draws its plan from a workload and a seed.
    Workloads(Vec<Workload>),
    /// All runs repeat one plan.
    Plan(Box<Plan>),
}

impl Source {
    pub fn workloads(&self, options: &CampaignOptions) -> Vec<WorkloadStart> {
        match self {
            Source::Workloads(workloads) => workloads
                .iter()
                .map(|own| WorkloadStart {
                    name: own.name.clone(),
                    target: own.target.name.clone(),
                    expect: own.expect,
                    requested: own.requested.clone(),
                    faults: own.fault_names(),
                    clientless: own.target.is_clientless()
                        && !own.target.is_test()
                        && !own.target.is_election()
                        && own.templates.is_empty()
                        && !own.checks.contains(&Property::SUITE),
                    test: own.target.is_test(),
                    diagnostics: own.diagnostics.clone(),
                    // Neither the simulator nor older releases count reactions.
                    possible_gaps: match own.sampling.has_patterns()
                        && !options.world.kind().is_quick()
                    {
                        true => possible_gaps(own),
                        false => BTreeSet::new(),
                    },
                    accepted: own.accepted.clone(),
                    allowed_warnings: own.allowed_warnings.clone(),
                    sweep: Some(search::sweep_length(own, options.world.kind()))
                        .filter(|it| it.0 > 0 && !options.random),
                })
                .collect(),
            // A replay asks whether a violation comes back, expected or not.
            Source::Plan(plan) => vec![WorkloadStart {
                name: plan.workload.clone(),
                target: plan.target.name.clone(),
                faults: plan.all_faults().map(|fault| fault.kind().to_owned()).collect(),
                clientless: plan.target.is_clientless()
                    && plan.template.is_none()
                    && !plan.target.is_election(),
                test: plan.target.is_test(),
                ..WorkloadStart::default()
            }],
        }
    }

    pub fn systems(&self) -> Vec<&TargetPlan> {
        match self {
            Source::Workloads(workloads) => workloads.iter().map(|own| &own.target).collect(),
            Source::Plan(plan) => vec![&plan.target],
        }
    }

    pub fn sizes(&self) -> BTreeSet<u16> {
        match self {
            Source::Workloads(workloads) => workloads.iter().flat_map(Workload::sizes).collect(),
            Source::Plan(plan) => BTreeSet::from([plan.nodes]),
        }
    }

    /// The seed that a replay of the plan needs on its command line.
    pub fn seed_of(&self, plan: &Plan, options: &CampaignOptions) -> Option<u64> {
        match self {
            Source::Workloads(_) => Some(plan.seed),
            Source::Plan(_) => options.seed,
        }
    }
}

impl Campaign {
    /// The plan that a run had, unless it could not be stored. A resumed campaign may have runs of a release that chose other boots.
    pub fn plan_of(&self, run: &RunRecord) -> Option<Plan> {
        if run.lineage.is_some() {
            return read_plan(&self.start.out.join(run.folder.as_ref()?).join("plan.json")).ok();
        }
        let mut plan =
            self.plan(self.start.turn(&run.workload, run.seed)).with_saved_boot(run.boot);
        plan.machine.clone_from(&run.machine);
        plan.baseline.observe = run.observed.unwrap_or_default();
        Some(plan)
    }

    pub fn plan(&self, turn: Turn) -> Plan {
        match &self.source {
            Source::Workloads(workloads) => {
                let seed = self.start.seed.wrapping_add(turn.number);
                let workload = &workloads[turn.workload];
                let mut saved = self.start.regressions.iter().map(|tried| &tried.regression);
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
            Source::Plan(plan) => Plan::clone(plan),
        }
    }

    /// Every shard measures the boot of the campaign's first seed, so all decide alike. A protocol that chaos hosts boots
    /// at once, and all runs of a test share one boot anyway.
    pub fn measure_boots(&mut self, world: &dyn World, interrupt: &Interrupt) {
        let Source::Workloads(workloads) = &self.source else { return };
        if !self.options.world.exact || self.order.runs == Some(1) {
            return;
        }
        for (index, workload) in workloads.iter().enumerate() {
            if workload.is_external && !workload.target.is_test() {
                let first =
                    self.options.world.assign_boot(draw::plan(workload, self.start.seed), 0);
                let work = world.boot_work(&first, &|| interrupt.is_set());
                self.sharers.insert(index, work.map_or(1, Boot::sharers));
            }
        }
    }

    pub fn sharers(&self, workload: usize) -> u64 {
        self.sharers.get(&workload).copied().unwrap_or(1)
    }

    pub fn assign_boot(&self, plan: Plan, turn: Turn) -> Plan {
        self.options.world.assign_shared_boot(plan, turn.number, self.sharers(turn.workload))
    }
}

impl CampaignStart {
    /// The place of a run in the campaign.
    pub(crate) fn turn(&self, workload: &str, seed: u64) -> Turn {
        Turn { workload: self.position(workload), number: seed.wrapping_sub(self.seed) }
    }

    /// The order of the runs that the options ask for, saved failures first.
    pub(crate) fn order(&self, options: &CampaignOptions, done: BTreeSet<Turn>) -> Order {
        let known = self.regressions.iter().map(|tried| &tried.regression);
        let first = known.map(|known| self.turn(&known.workload, known.seed));
        let first = first.filter(|turn| turn.workload < self.workloads.len()).collect();
        let unlimited = options.until_fail || options.budget.is_some();
        Order {
            workloads: self.workloads.len(),
            runs: options.runs.map(NonZeroU64::get).or((!unlimited).then_some(1)),
            // Without a number of runs, the second workload would never begin.
            sequential: options.sequential && options.runs.is_some(),
            first,
            shard: options.shard.unwrap_or(Shard::WHOLE),
            done,
        }
    }
}

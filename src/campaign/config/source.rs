//! Where the plans of a campaign come from.

use super::options::CampaignOptions;
use crate::record::WorkloadStart;
use chaos::plan::{Plan, Property, TargetPlan};
use chaos::search;
use chaos::workload::Workload;
use chaos::workload::possible_gaps;
use std::collections::BTreeSet;

/// Where plans come from.
pub enum Source {
    /// Each run draws its plan from a workload and a seed.
    Workloads(Vec<Workload>),
    /// All runs repeat one plan.
    Plan(Box<Plan>),
}

/// Those of the workload, and those that the search adds to the defaults.
fn fault_names(workload: &Workload, options: &CampaignOptions) -> BTreeSet<String> {
    let mut names = workload.fault_names();
    if workload.is_external && !options.random {
        let added = search::added_kinds(workload, options.world.kind());
        names.extend(added.into_iter().map(str::to_owned));
    }
    names
}

impl Source {
    pub fn workloads(&self, options: &CampaignOptions) -> Vec<WorkloadStart> {
        match self {
            Source::Workloads(workloads) => workloads
                .iter()
                .map(|own| WorkloadStart {
                    name: own.name.clone(),
                    target: own.target.name.clone(),
                    nodes: own.sizes().into_iter().collect(),
                    mutant: own.target.mutant.clone(),
                    expect: own.expect,
                    requested: own.requested.clone(),
                    faults: fault_names(own, options),
                    clientless: own.target.is_clientless()
                        && !own.target.is_test()
                        && !own.target.is_election()
                        && own.templates.is_empty()
                        && !own.checks.contains(&Property::SUITE),
                    needs_effect: own.script.is_empty() && own.sampling.needs_effect(),
                    has_only_steps: !own.script.is_empty() && own.clients == 0,
                    test: own.target.is_test(),
                    diagnostics: own.diagnostics.clone(),
                    unchecked: chaos::workload::unchecked(own),
                    // Neither the simulator nor older releases count reactions.
                    possible_gaps: match own.sampling.counts_reactions()
                        && !options.world.kind().is_quick()
                    {
                        true => possible_gaps(own),
                        false => BTreeSet::new(),
                    },
                    accepted: own.accepted.clone(),
                    allowed_warnings: own.allowed_warnings.clone(),
                    sweep: Some((search::sweep_length(own, options.world.kind()), 0))
                        .filter(|it| it.0 > 0 && !options.random),
                })
                .collect(),
            // A replay asks whether a violation reproduces, expected or not.
            Source::Plan(plan) => vec![WorkloadStart {
                name: plan.workload.clone(),
                target: plan.target.name.clone(),
                nodes: BTreeSet::from([plan.nodes]),
                mutant: plan.target.mutant.clone(),
                faults: (plan.all_faults().map(|fault| fault.kind()))
                    .chain(plan.script.iter().filter_map(|step| step.act.fault_kind()))
                    .map(str::to_owned)
                    .collect(),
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

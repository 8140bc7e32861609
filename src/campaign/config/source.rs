//! Where the plans of a campaign come from.

use super::options::CampaignOptions;
use super::verifying::{NewRuns, Surroundings};
use crate::record::WorkloadStart;
use chaos::diagnostic::Diagnostic;
use chaos::plan::{Plan, Property, TargetPlan};
use chaos::search;
use chaos::workload::Workload;
use chaos::workload::possible_gaps;
use std::collections::BTreeSet;

/// The kind of a campaign, with all that it needs to make its plans. [`CampaignKind`](crate::record::CampaignKind) has the
/// part that reports show.
pub enum Source {
    /// Each run gets its plan from a workload and a seed.
    Search(Vec<Workload>),
    /// All runs repeat one plan.
    Replay(Box<Plan>),
    /// Verifies a fix: the first run replays the counterexample, and the others get new plans.
    Verification(Box<Plan>, Box<Surroundings>),
}

/// The names of the faults that a search may inject: the workload's own, and those that the search adds to the defaults.
fn fault_names(workload: &Workload, options: &CampaignOptions) -> BTreeSet<String> {
    let mut names = workload.fault_names();
    if workload.is_external && !options.random {
        let added = search::added_kinds(workload, options.world.kind());
        names.extend(added.into_iter().map(str::to_owned));
    }
    names
}

/// Describes a replayed plan as a workload, for reports. It has no `expect`, so a reproduced violation is a failure.
fn replayed(plan: &Plan) -> WorkloadStart {
    WorkloadStart {
        name: plan.id.workload.clone(),
        target: plan.target.name.clone(),
        nodes: BTreeSet::from([plan.nodes]),
        mutant: plan.target.mutant.clone(),
        faults: (plan.all_faults().map(|fault| fault.kind()))
            .chain(plan.script().iter().filter_map(|step| step.act.fault_kind()))
            .chain(plan.scenario().map(|_| "those of `scenario`"))
            .map(str::to_owned)
            .collect(),
        clientless: plan.target.is_clientless()
            && plan.load.template.is_none()
            && plan.scenario().is_none()
            && !plan.target.is_election(),
        has_scenario: plan.scenario().is_some(),
        test: plan.target.is_test(),
        ..WorkloadStart::default()
    }
}

impl Source {
    pub fn workloads(&self, options: &CampaignOptions) -> Vec<WorkloadStart> {
        match self {
            Source::Search(workloads) => workloads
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
                        && own.target.scenario.is_none()
                        && !own.oracle.checks.contains(&Property::SUITE),
                    needs_effect: own.script.is_empty() && own.sampling.needs_effect(),
                    has_only_steps: !own.script.is_empty() && own.clients == 0,
                    has_scenario: own.target.scenario.is_some(),
                    test: own.target.is_test(),
                    diagnostics: own.diagnostics.clone(),
                    unchecked: chaos::workload::unchecked(own),
                    // A warning such as "no failover was tested" needs failover counts, which the simulator lacks.
                    possible_gaps: match own.sampling.counts_reactions()
                        && !options.world.kind().is_quick()
                    {
                        true => possible_gaps(own),
                        false => BTreeSet::new(),
                    },
                    accepted: own.accepted.clone(),
                    allowed_warnings: own.allowed_warnings.clone(),
                    sweep: Some(search::sweep_length(own, options.world.kind()))
                        .filter(|length| *length > 0 && !options.random),
                })
                .collect(),
            Source::Replay(plan) => vec![replayed(plan)],
            Source::Verification(plan, surroundings) => {
                let mut start = replayed(plan);
                start.accepted = surroundings.accepted.clone();
                start.diagnostics.extend(surroundings.remark.clone());
                match &surroundings.search {
                    Some(search) => start.faults.extend(search.workload.fault_names()),
                    None => start.diagnostics.extend([Diagnostic::NoNewRuns]),
                }
                vec![start]
            }
        }
    }

    pub fn systems(&self) -> Vec<&TargetPlan> {
        match self {
            Source::Search(workloads) => workloads.iter().map(|own| &own.target).collect(),
            Source::Replay(plan) | Source::Verification(plan, _) => vec![&plan.target],
        }
    }

    /// The sizes of all clusters that the campaign may start.
    pub fn sizes(&self) -> BTreeSet<u16> {
        let mut sizes: BTreeSet<_> = self.searched().iter().flat_map(Workload::sizes).collect();
        match self {
            Source::Search(_) => {}
            Source::Replay(plan) => sizes.extend([plan.nodes]),
            Source::Verification(plan, surroundings) => {
                sizes.extend(surroundings.originals.iter().chain([&**plan]).map(|plan| plan.nodes));
            }
        }
        sizes
    }

    /// The workloads from which new plans are made. A replay has none.
    pub fn searched(&self) -> &[Workload] {
        match self {
            Source::Search(workloads) => workloads,
            Source::Replay(_) | Source::Verification(..) => {
                self.new_runs().map_or_default(|runs| std::slice::from_ref(&runs.workload))
            }
        }
    }

    /// When a fix is verified, the new randomized runs that follow the replay of the counterexample.
    pub fn new_runs(&self) -> Option<&NewRuns> {
        match self {
            Source::Verification(_, surroundings) => surroundings.search.as_ref(),
            Source::Search(_) | Source::Replay(_) => None,
        }
    }

    pub fn is_verification(&self) -> bool {
        matches!(self, Source::Verification(..))
    }

    /// The seed that a replay of the plan needs on its command line.
    pub fn seed_of(&self, plan: &Plan, options: &CampaignOptions) -> Option<u64> {
        match self {
            Source::Search(_) => Some(plan.id.seed),
            Source::Replay(_) | Source::Verification(..) => options.seed,
        }
    }
}

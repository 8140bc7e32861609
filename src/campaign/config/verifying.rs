//! The plans that a verification tries after the counterexample, and the findings that do not count meanwhile.

use super::options::{CampaignOptions, WorldOptions};
use super::saved::SavedOptions;
use super::workloads::WorkloadText;
use crate::campaign::failure::Failure;
use crate::platform;
use crate::record::SavedFinding;
use crate::report::folder::read_plan;
use crate::report::start_of;
use chaos::experiment::vary;
use chaos::experiment::verification::Effort;
use chaos::finding::Id;
use chaos::plan::Plan;
use chaos::search::{Search, Slot, churn_plan};
use chaos::targets::Targets;
use chaos::workload::{Workload, draw};
use std::collections::BTreeMap;
use std::path::Path;

/// What `chaos replay --verify` finds in the campaign around a counterexample.
#[derive(Default)]
pub struct Surroundings {
    /// The other plans that have shown the failure.
    pub originals: Vec<Plan>,
    pub new_runs: Vec<Plan>,
    /// What the workload file accepts now, except for the finding itself.
    pub accepted: BTreeMap<Id, String>,
}

impl Surroundings {
    /// `plan` is the one that was measured, with the programs and images that are tested now.
    pub fn of(
        finding: &SavedFinding,
        plan: &Plan,
        options: &CampaignOptions,
        targets: &Targets,
    ) -> Result<Surroundings, Failure> {
        let folder = options
            .workloads
            .first()
            .and_then(|folder| folder.canonicalize().ok())
            .unwrap_or_default();
        let mut found = Surroundings {
            originals: originals(&folder, plan, &options.world),
            ..Surroundings::default()
        };
        let campaign = folder.ancestors().find_map(|folder| {
            let start = start_of(folder).ok()?;
            let saved = SavedOptions::of(&start, folder).ok()?;
            let text = saved.workloads.into_iter().nth(start.position(&plan.workload))?;
            Some((saved.options, text))
        });
        if let Some((mut saved, mut text)) = campaign {
            let load =
                |text: &WorkloadText| text.load(saved.mutant.as_deref(), &saved.node_args, targets);
            if text.file.is_file() {
                let mut current = WorkloadText::read(text.file.clone())?;
                current.apply(&saved)?;
                found.accepted = load(&current)?.accepted;
                found.accepted.retain(|id, _| !id.covers(&finding.id) && !finding.id.covers(id));
            }
            // New runs come from the stored text, because a weaker workload is no fix.
            text.pinned = plan.target.server.as_ref().and_then(|server| server.pinned.clone());
            let mut workload = load(&text)?;
            platform::complete(&mut workload, &options.world, &options.out)?;
            saved.world = WorldOptions { machine: saved.world.machine, ..options.world.clone() };
            found.new_runs = new_runs(&workload, plan, &saved, Effort::REQUESTED);
        }
        for plans in [&mut found.originals, &mut found.new_runs] {
            for other in plans {
                use_programs(plan, other);
            }
        }
        found.originals.retain(|other| {
            other.fingerprint() != plan.fingerprint() || other.machine != plan.machine
        });
        Ok(found)
    }
}

/// The plans of a counterexample, and of the run that was shrunk to it.
fn originals(folder: &Path, measured: &Plan, world: &WorldOptions) -> Vec<Plan> {
    let plans =
        folder.ancestors().take(2).filter_map(|folder| read_plan(&folder.join("plan.json")).ok());
    let in_this_mode = |plan: Plan| match plan.boot.is_some() && world.exact {
        true => world.machine.restore(plan, None),
        false => world.assign_boot(plan, 0),
    };
    plans.filter(|plan| plan.workload == measured.workload).map(in_this_mode).collect()
}

fn use_programs(present: &Plan, plan: &mut Plan) {
    plan.target.server.clone_from(&present.target.server);
    plan.target.program.clone_from(&present.target.program);
    plan.baseline.startup = present.baseline.startup;
    if present.target.is_test() {
        plan.template.clone_from(&present.template);
    }
}

/// Half of them are the first runs of a campaign with other seeds, which have its patterns. The others are random.
/// The runs of churn follow them.
pub fn new_runs(
    workload: &Workload,
    saved: &Plan,
    options: &CampaignOptions,
    effort: Effort,
) -> Vec<Plan> {
    // The failure may need long values.
    let max_value_size =
        workload.padded_write().and(workload.max_value_size.or(Some(saved.max_value_size)));
    let workload = &Workload {
        sampling: workload.sampling.without_list(),
        max_value_size,
        ..workload.clone()
    };
    let mut search = match options.random {
        true => Search::default(),
        false => Search::new(workload, options.world.kind()),
    };
    let plan = |run: u64| {
        let seed = vary::seed(saved.seed, &format!("new run {run}"));
        let slot = Slot { number: run / 2, index: run / 2, seed };
        let proposed =
            if run % 2 == 1 && !search.depends(slot) { search.propose(slot) } else { None };
        options.world.assign_boot(proposed.unwrap_or_else(|| draw::plan(workload, seed)), run)
    };
    let churn = |turn: u64| {
        let seed = vary::seed(saved.seed, &format!("churn {turn}"));
        Some(
            options
                .world
                .assign_boot(churn_plan(workload, options.world.kind(), turn, seed)?, turn),
        )
    };
    let churn_runs = if options.random { 0 } else { effort.churn_runs };
    (0..effort.new_runs as u64).map(plan).chain((1..=churn_runs).filter_map(churn)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_replicated_system_gets_further_runs_of_churn() {
        for (nodes, random, further) in [(3, false, 10), (1, false, 0), (3, true, 0)] {
            let text = format!("target: raft\nnodes: {nodes}");
            let workload =
                &chaos::workload::load("w.yaml", &text, &crate::targets::builtin()).unwrap();
            let world = WorldOptions { sim: true, ..WorldOptions::default() };
            let options = &CampaignOptions { random, world, ..CampaignOptions::default() };
            let plans = new_runs(workload, &draw::plan(workload, 1), options, Effort::REQUESTED);
            let churn = &plans[Effort::REQUESTED.new_runs..];
            assert_eq!(churn.len(), further, "{text}");
            assert!(churn.iter().all(Plan::has_patterns));
        }
    }
}

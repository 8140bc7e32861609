//! What a verification tries after the counterexample, and the findings that do not count meanwhile.

use super::options::{CampaignOptions, WorldOptions};
use super::saved::SavedOptions;
use super::workloads::WorkloadText;
use crate::campaign::failure::Failure;
use crate::platform;
use crate::record::SavedFinding;
use crate::report::folder::read_plan;
use crate::report::start_of;
use chaos::experiment::growth;
use chaos::experiment::verification::Verification;
use chaos::faults::{Fault, Source, kill};
use chaos::finding::Id;
use chaos::finding::needs::is_needed;
use chaos::plan::Plan;
use chaos::plan::rounds::MIN_REPETITIONS;
use chaos::search;
use chaos::targets::Targets;
use chaos::workload::Workload;
use chaos::world::WorldKind;
use std::collections::BTreeMap;
use std::path::Path;

/// What `chaos replay --verify` finds in the campaign around a counterexample.
#[derive(Default)]
pub struct Surroundings {
    /// The other plans that have shown the failure, and its run with larger amounts.
    pub originals: Vec<Plan>,
    pub search: Option<NewRuns>,
    /// What passed before an interruption.
    pub earlier: Verification,
    /// What the workload file accepts now, except for the finding itself.
    pub accepted: BTreeMap<Id, String>,
}

/// The search of the campaign that found the failure, with only the faults that it needs.
pub struct NewRuns {
    pub workload: Workload,
    /// The campaign's description, with only this workload.
    pub saved: SavedOptions,
    /// The number of runs without `-n`.
    pub default_count: u64,
    /// Whether the failure was found in a listed situation, or needs long values or many operations. Otherwise those do not bear on it.
    pub needs_list: bool,
}

fn needs_list(counterexample: &Plan, originals: &[Plan]) -> bool {
    let is_listed = |plan: &Plan| {
        plan.max_value_size > 0
            || plan.lineage.as_ref().is_some_and(|lineage| lineage.strategy == search::LIST)
    };
    // Half a fix may only raise the number of operations that the failure needs.
    counterexample.operations().count() >= MIN_REPETITIONS
        || originals.iter().chain([counterexample]).any(is_listed)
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
        if let Some(mut saved) =
            folder.ancestors().find_map(|folder| description(folder, &plan.workload))
        {
            let CampaignOptions { mutant, node_args, .. } = &saved.options;
            let load = |text: &WorkloadText| text.load(mutant.as_deref(), node_args, targets);
            let text = &mut saved.workloads[0];
            if text.file.is_file() {
                let mut current = WorkloadText::read(text.file.clone())?;
                current.apply(&saved.options)?;
                found.accepted = load(&current)?.accepted;
                found.accepted.retain(|id, _| !id.covers(&finding.id) && !finding.id.covers(id));
            }
            // New runs come from the stored text, because a weaker workload is no fix.
            text.pinned = plan.target.server.as_ref().and_then(|server| server.pinned.clone());
            let mut workload = load(text)?;
            platform::complete(&mut workload, &options.world, &options.out)?;
            keep_needed_faults(&mut workload, &finding.id);
            saved.options.world =
                WorldOptions { machine: saved.options.world.machine, ..options.world.clone() };
            let needs_list = needs_list(plan, &found.originals);
            let is_certain = finding.before.is_some_and(|rate| rate.failed == rate.of);
            let default_count = match options.world.kind() {
                // Simulations and tests are cheaper than clusters, and their failures are rarer.
                WorldKind::Sim => 200,
                _ if workload.target.is_test() => 30,
                // The first runs have fault sequences, which soon find a failure that every schedule showed.
                _ if is_certain && !needs_list => search::MIN_RUNS / 2,
                _ => search::MIN_RUNS,
            };
            found.search = Some(NewRuns { workload, saved, default_count, needs_list });
        }
        for original in &mut found.originals {
            use_programs(plan, original);
        }
        found.originals.extend(found.originals.last().and_then(growth::larger));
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

pub(super) fn use_programs(present: &Plan, plan: &mut Plan) {
    plan.target.server.clone_from(&present.target.server);
    plan.target.program.clone_from(&present.target.program);
    plan.baseline.startup = present.baseline.startup;
    if present.target.is_test() {
        plan.template.clone_from(&present.template);
    }
}

/// The description of the campaign in this folder, with only this workload. A verification passes on that of its campaign.
fn description(folder: &Path, workload: &str) -> Option<SavedOptions> {
    let start = start_of(folder).ok()?;
    let mut saved: SavedOptions =
        serde_json::from_value(start.recipe.clone().or(start.inherited_recipe.clone())?).ok()?;
    saved.workloads = vec![saved.workloads.into_iter().nth(start.position(workload))?];
    Some(saved)
}

/// A failure that needs none keeps all, because faults widen races.
fn keep_needed_faults(workload: &mut Workload, finding: &Id) {
    // A restart may have come from a power cut, if `kill` does not hit that node.
    let kills_any = !workload.target.has_roles()
        && workload.faults.iter().any(|source| source.kind == kill::KIND.name);
    let needs_any_restart = is_needed(kill::KIND.name, finding) && !kills_any;
    let stays = |source: &Source| {
        is_needed(source.kind, finding)
            || (needs_any_restart && source.forms().iter().any(Fault::kills))
    };
    if workload.faults.iter().any(stays) {
        workload.faults.retain(stays);
    }
    workload.implied_faults.retain(|kind| is_needed(kind, finding));
}

#[cfg(test)]
mod tests {
    use super::{Plan, needs_list};
    use chaos::plan::ClientPlan;

    #[test]
    fn a_counterexample_with_many_operations_needs_the_list() {
        let plan = chaos::testing::plan();
        let with = |count| {
            let operations = vec![plan.read_of(&"x".into()); count];
            Plan { clients: vec![ClientPlan { operations }], ..plan.clone() }
        };
        assert!(needs_list(&with(20), &[]) && !needs_list(&with(19), &[with(500)]));
    }

    #[test]
    fn new_runs_have_the_faults_that_a_finding_needs() {
        for (faults, id, expected) in [
            ("kill: {}, power-cut: {}", "x@restart", "kill"),
            ("kill: {}, partition: {}", "x@network", "partition pause"),
            ("power-cut: {}", "x@restart+network", "power-cut pause"),
            ("kill: {}", "x", "kill pause"),
        ] {
            let text = &format!("target: raft\nfaults: [{faults}, pause: {{}}]");
            let mut workload =
                chaos::workload::load("w.yaml", text, &crate::targets::builtin()).unwrap();
            super::keep_needed_faults(&mut workload, &id.parse().unwrap());
            assert_eq!(
                Vec::from_iter(workload.faults.iter().map(|source| source.kind)).join(" "),
                expected
            );
        }
    }
}

//! Prepares the verification of a fix: what it takes from the edited workload, and what runs after the counterexample.

use super::changes::Changes;
use super::options::{CampaignOptions, WorldOptions};
use super::stored::SavedOptions;
use super::workloads::WorkloadText;
use super::{further_restarts, regressions, shipped};
use crate::campaign::failure::{Blame, Failure};
use crate::platform;
use crate::record::{CampaignKind, SavedFinding};
use crate::report::folder::{read_plan, read_without_messages};
use crate::report::start_of;
use crate::report::stored::{is_campaign, is_run};
use anyhow::{Context, anyhow};
use chaos::diagnostic::Diagnostic;
use chaos::experiment::verification::{Claim, Effort, KnownPoints, Verification};
use chaos::experiment::{NeededFaults, growth};
use chaos::facts::machine_log::MachineLog;
use chaos::faults::{Fault, Source, kill};
use chaos::finding::Id;
use chaos::finding::needs::is_needed;
use chaos::plan::Plan;
use chaos::plan::rounds::MIN_REPETITIONS;
use chaos::search::{self, PointsBefore};
use chaos::targets::Targets;
use chaos::workload::{Workload, draw};
use chaos::world::WorldKind;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// What `chaos replay --verify` finds in the campaign around a counterexample.
pub struct Surroundings {
    pub finding: SavedFinding,
    /// The other plans that have shown the failure, and a variant of the original run with more operations and data.
    pub originals: Vec<Plan>,
    pub search: Option<NewRuns>,
    /// The result of the re-executions that passed before the verification was interrupted.
    pub earlier: Verification,
    /// The known findings under `accept` in the present workload file, except for the finding being verified.
    pub accepted: BTreeMap<Id, String>,
    /// A diagnostic that names the changes of the workload file that the verification ignores.
    pub remark: Option<Diagnostic>,
    pub points: Option<Arc<dyn KnownPoints>>,
    /// See [`Changes::objection`].
    pub objection: Option<String>,
}

/// The workload of a counterexample's campaign, with the `target` and the `accept` that its file has now. All other keys
/// stay as they were stored, because a weaker workload is no fix.
struct Merged {
    /// The campaign's stored options, with only this workload.
    saved: SavedOptions,
    has_new_target: bool,
    accepted: BTreeMap<Id, String>,
    remark: Option<Diagnostic>,
}

impl Merged {
    /// Reads the workload of the campaign that contains a counterexample's folder. None if no campaign contains it.
    fn around(folder: &Path, plan: &Plan, targets: &Targets) -> Result<Option<Merged>, Failure> {
        let folder = folder.canonicalize().unwrap_or_default();
        let campaigns = folder.ancestors().filter(|above| is_campaign(above));
        let mut all =
            campaigns.filter_map(|above| description(above, &plan.id.workload).transpose());
        let Some(saved) = all.next().transpose()? else { return Ok(None) };
        let mut merged =
            Merged { saved, has_new_target: false, accepted: BTreeMap::new(), remark: None };
        let file = merged.saved.workloads[0].file.clone();
        let detail = if file.is_file() {
            let ignored = merged.update(WorkloadText::read(file.clone())?, targets)?;
            (!ignored.is_empty()).then(|| {
                let (file, keys) = (file.display(), ignored.join("`, `"));
                format!("{file} has another `{keys}` now, but the verification uses the stored one")
            })
        } else {
            (shipped::text(&file).is_none() && !plan.target.is_test()).then(|| {
                format!(
                    "{} was not found, so the verification uses its stored `target`",
                    file.display()
                )
            })
        };
        merged.remark = detail.map(|detail| Diagnostic::StoredWorkload { detail });
        Ok(Some(merged))
    }

    /// Takes `target` and `accept` from the present workload file. Returns the other keys that differ from the stored ones.
    fn update(
        &mut self,
        mut present: WorkloadText,
        targets: &Targets,
    ) -> Result<Vec<String>, Failure> {
        let CampaignOptions { mutant, node_args, .. } = &self.saved.options;
        present.apply(&self.saved.options)?;
        self.accepted = present.load(mutant.as_deref(), node_args, targets)?.accepted;
        let text = &mut self.saved.workloads[0];
        let keys = |text: &WorkloadText| {
            let keys = serde_saphyr::from_str::<Map<String, Value>>(&text.text);
            keys.with_context(|| text.file.display().to_string()).usage()
        };
        let (mut stored, present) = (keys(text)?, keys(&present)?);
        let names = stored.keys().chain(present.keys());
        let mut changed: BTreeSet<_> =
            names.filter(|key| stored.get(*key) != present.get(*key)).cloned().collect();
        changed.remove("accept");
        self.has_new_target = changed.remove("target");
        if self.has_new_target {
            stored.insert("target".to_owned(), present["target"].clone());
            (text.text, text.project) = (format!("{}\n", Value::Object(stored)), None);
        }
        Ok(Vec::from_iter(changed))
    }

    fn load(&self, targets: &Targets) -> Result<Workload, Failure> {
        let CampaignOptions { mutant, node_args, .. } = &self.saved.options;
        self.saved.workloads[0].load(mutant.as_deref(), node_args, targets)
    }
}

/// Gives the counterexample in this folder the `target` that its workload has now.
pub fn with_present_target(
    mut plan: Plan,
    folder: &Path,
    targets: &Targets,
) -> Result<Plan, Failure> {
    let merged = Merged::around(folder, &plan, targets)?;
    let Some(merged) = merged.filter(|merged| merged.has_new_target) else { return Ok(plan) };
    let unfit = |why: &str| {
        let file = merged.saved.workloads[0].file.display();
        Failure::Usage(anyhow!(
            "{file}: the counterexample does not fit the present `target`: {why}. Run a new campaign instead"
        ))
    };
    let workload = merged
        .load(targets)
        .map_err(|(Failure::Usage(why) | Failure::Unavailable(why))| unfit(&why.to_string()))?;
    let new = draw::plan(&workload, plan.id.seed);
    plan.target = regressions::present_target(&plan, &new, &workload)
        .ok_or_else(|| unfit("it has another system, API or number of nodes"))?;
    if plan.target.has_test_command() {
        let only_test = plan.only_test();
        plan.load.template = new.load.template;
        plan.select_test(only_test);
    }
    plan.check(targets).map_err(|why| unfit(&why))?;
    Ok(plan)
}

/// The randomized runs that look for a failure again after its fix: the original workload, with only the needed faults.
pub struct NewRuns {
    pub workload: Workload,
    /// The campaign's stored options, with only this workload.
    pub saved: SavedOptions,
    /// The number of new runs if the command line has no `-n`.
    pub default_count: u64,
    /// Whether the new runs work through the search's list of scenarios (fault, timing, load and data size). They do if
    /// the failure was found in such a scenario, or needs long values or many operations.
    pub needs_list: bool,
}

fn needs_list(counterexample: &Plan, originals: &[Plan]) -> bool {
    let is_listed = |plan: &Plan| {
        plan.load.max_value_size > 0
            || plan.id.lineage.as_ref().is_some_and(|lineage| lineage.strategy == search::LIST)
    };
    // An incomplete fix may only raise the number of operations that the failure needs.
    counterexample.operations().count() >= MIN_REPETITIONS
        || originals.iter().chain([counterexample]).any(is_listed)
}

impl Surroundings {
    /// Reads the campaign around a counterexample. `plan` is the plan whose failure rate was measured, with the programs and
    /// images that are tested now.
    pub fn of(
        (finding, changes): (&SavedFinding, &Changes),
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
            finding: finding.clone(),
            originals: originals(&folder, plan, &options.world)?,
            search: None,
            earlier: Verification::default(),
            accepted: BTreeMap::new(),
            remark: None,
            points: None,
            objection: changes.objection(),
        };
        if let Some(mut merged) = Merged::around(&folder, plan, targets)? {
            merged.saved.workloads[0].pinned =
                plan.target.server().and_then(|server| server.pinned.clone());
            let mut workload = merged.load(targets)?;
            let mut saved = merged.saved;
            (found.accepted, found.remark) = (merged.accepted, merged.remark);
            found.accepted.retain(|id, _| !id.covers(&finding.id) && !finding.id.covers(id));
            platform::complete(&mut workload, &options.world, &options.out)?;
            keep_needed_faults(&mut workload, &finding.id);
            found.points = options.world.exact.then(|| points_before(&folder, &workload));
            saved.options.world =
                WorldOptions { machine: saved.options.world.machine, ..options.world.clone() };
            let needs_list = needs_list(plan, &found.originals);
            let is_certain = finding.before.is_some_and(|rate| rate.failed == rate.of);
            let default_count = match options.world.kind() {
                // Simulations and tests are cheaper than clusters, and their failures are rarer.
                WorldKind::Sim => 200,
                _ if workload.target.is_test() => 30,
                // The first runs are scripted fault sequences, which soon find a failure that reproduced every time.
                _ if is_certain && !needs_list => search::MIN_RUNS / 2,
                _ => search::MIN_RUNS,
            };
            found.search = Some(NewRuns { workload, saved, default_count, needs_list });
        }
        for original in &mut found.originals {
            use_programs(plan, original);
            original.target.mutant.clone_from(&plan.target.mutant);
            original.target.options.clone_from(&plan.target.options);
        }
        found.originals.extend(found.originals.last().and_then(growth::larger));
        found.originals.retain(|other| {
            other.fingerprint() != plan.fingerprint() || other.exact.machine != plan.exact.machine
        });
        Ok(found)
    }

    /// What the re-executions of the counterexample must show for its failure to count as fixed.
    pub fn claim(&self, counterexample: &Plan) -> Claim {
        Claim {
            signature: self.finding.signature(),
            before: self.finding.before,
            witnesses: self.finding.witnesses.clone(),
            faults: NeededFaults::of(&self.finding.id, counterexample),
            originals: self.originals.clone(),
            new_runs: match &self.search {
                Some(search) if is_needed(kill::KIND.name, &self.finding.id) => {
                    further_restarts::plans(counterexample, &search.workload)
                }
                _ => Vec::new(),
            },
            earlier: self.earlier.clone(),
            effort: Effort::REQUESTED,
            points: self.points.clone(),
            objection: self.objection.clone(),
        }
    }
}

/// The plans of a counterexample, and of the run that was shrunk to it.
fn originals(folder: &Path, measured: &Plan, world: &WorldOptions) -> Result<Vec<Plan>, Failure> {
    let runs = folder.ancestors().take(2).filter(|run| is_run(run));
    let plans = runs.map(|run| read_plan(&run.join("plan.json")));
    let plans = plans.collect::<Result<Vec<_>, _>>().usage()?.into_iter();
    let in_this_mode = |plan: Plan| match plan.exact.boot.is_some() && world.exact {
        true => world.machine.restore(plan, None),
        false => world.assign_boot(plan, 0),
    };
    Ok(plans.filter(|plan| plan.id.workload == measured.id.workload).map(in_this_mode).collect())
}

pub(super) fn use_programs(present: &Plan, plan: &mut Plan) {
    plan.target.system.clone_from(&present.target.system);
    plan.target.scenario.clone_from(&present.target.scenario);
    plan.schedule.wait.startup = present.schedule.wait.startup;
    if present.target.has_test_command() {
        let only_test = plan.only_test();
        plan.load.template.clone_from(&present.load.template);
        plan.select_test(only_test);
    }
}

/// The file writes and message sends at which faults could be injected in a counterexample and its unshrunk run.
fn points_before(folder: &Path, workload: &Workload) -> Arc<dyn KnownPoints> {
    let runs = folder.ancestors().take(2).filter_map(|run| read_without_messages(run).ok());
    let reached = runs.flat_map(|run| MachineLog::of(&run.execution).points).collect();
    Arc::new(PointsBefore { workload: workload.clone(), reached })
}

/// The stored options of the campaign in this folder, with only this workload. A verification has those of its search.
fn description(folder: &Path, workload: &str) -> Result<Option<SavedOptions>, Failure> {
    let start = start_of(folder).usage()?;
    let recipe = match &start.kind {
        CampaignKind::Search { recipe, .. } => recipe,
        CampaignKind::Verification(verification) => &verification.recipe,
        CampaignKind::Replay { .. } => &None,
    };
    let Some(recipe) = recipe else { return Ok(None) };
    let mut saved = SavedOptions::read(recipe, folder)?;
    let own = std::mem::take(&mut saved.workloads).into_iter().nth(start.position(workload));
    Ok(own.map(|own| SavedOptions { workloads: vec![own], ..saved }))
}

/// Removes the faults that a finding does not need from the workload. If it needs none, all stay, because faults make races more
/// likely.
fn keep_needed_faults(workload: &mut Workload, finding: &Id) {
    // If the finding needs a restart and `kill` cannot hit every node, other killing faults, such as power cuts, stay.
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
    use super::needs_list;
    use chaos::plan::ClientPlan;

    #[test]
    fn a_counterexample_with_many_operations_needs_the_list() {
        let plan = chaos::testing::plan();
        let with = |count| {
            let operations = vec![plan.read_of(&"x".into()); count];
            plan.clone().with_clients(vec![ClientPlan { operations }])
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

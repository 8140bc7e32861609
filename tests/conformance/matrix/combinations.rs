//! Samples combinations of habits and defects, and runs each against a plan of the search, with all of its trials.
//!
//! Without a defect no run may be violated. With one that took effect no run may be valid.

use super::service::{Defect, Service, Traits};
use super::{checked, cluster, status, workload};
use crate::cli_support::Home;
use crate::harness::{self, Need, Tier};
use crate::setup::{Check, ensure};
use chaos::check::Status;
use chaos::experiment::{Context, Experiment, Trial, examine};
use chaos::finding::Case;
use chaos::plan::Plan;
use chaos::search::{LIST, RunResult, SWEEP, Scope, Search, Slot};
use chaos::workload::{Workload, draw};
use chaos::world::WorldKind;
use chaos_node::Rng;
use libtest_mimic::Arguments;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

pub(super) fn trials(arguments: &Arguments) -> Vec<libtest_mimic::Trial> {
    let trial = |name: &str, tier, seeds: Range<u64>| {
        harness::trial(arguments, &format!("matrix::{name}"), tier, &[], move || {
            Ok(hold(seeds.clone())?)
        })
    };
    let mut all = vec![
        trial("some_combinations", Tier::Quick, 0..300),
        trial("combinations_below_5000", Tier::Slow, 0..5000),
        trial("combinations_from_5000", Tier::Slow, 5000..10_000),
    ];
    for tens in 0..10 {
        let (name, needs) = (format!("matrix::campaigns_{tens}"), &[Need::Kernel, Need::Python]);
        let test = move || Ok(campaigns(tens * 10..tens * 10 + 10)?);
        all.push(harness::trial(arguments, &name, Tier::Slow, needs, test));
    }
    all
}

/// The seeds whose campaigns exit with 2, each with the reason.
const UNKNOWN: &[(u64, &str)] =
    &[(53, LEASE_FROM_BOOT), (73, LEASE_FROM_BOOT), (77, EXPIRY_IN_RESTART), (82, EXPIRY_AT_QUOTA)];
const LEASE_FROM_BOOT: &str = "after a kill in the first boot, a lease blocks all writes until the last health checks, \
    which the history lacks";
const EXPIRY_IN_RESTART: &str = "a restart takes twice the lifetime of data, so no run can show that data survives a restart of all nodes";
const EXPIRY_AT_QUOTA: &str = "jobs expire while a run waits at the quota. That loss ends the wait, so only the \
    lifetime gets a control, and a shorter run does not help";

fn campaigns(seeds: Range<u64>) -> Check {
    let wrong = Vec::from_iter(seeds.filter_map(|seed| campaign(seed).err()));
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

/// An exact campaign of the program must exit with 1 if that has a defect, and otherwise with 0.
fn campaign(seed: u64) -> Check {
    let (mut traits, home) = (Traits::sample(seed), Home::new());
    // The program loses its recent writes when n1 restarts, so no other node may accept any while that is dead.
    traits.redirects |= traits.writes_behind && traits.nodes > 1;
    home.write("service.py", include_str!("service.py"));
    home.write("traits.json", &serde_json::to_string(&traits).unwrap());
    home.write("w.yaml", &traits.workload("exec /usr/bin/python3 -S service.py"));
    // A program that writes behind has no write that could deadlock on a full disk.
    traits.defect.take_if(|defect| *defect == Defect::Deadlocks && traits.writes_behind);
    let is_unknown = UNKNOWN.iter().any(|(own, _)| *own == seed);
    let code = if is_unknown { 2 } else { i32::from(traits.defect.is_some()) };
    let ended =
        home.uncached("run w.yaml --exact -n auto --fail-fast --no-shrink -j 1 --seed 1", &[]);
    println!("seed {seed}: {}: {traits:?}", ended.status);
    ensure!(ended.status.code() == Some(code), "seed {seed}: {traits:?}: {ended}");
    Ok(())
}

/// The plans of `-n auto`, if each run is valid.
fn plans(workload: &Workload, first_seed: u64) -> Vec<Plan> {
    let mut search =
        Search::new(workload, WorldKind::Exact, Scope { is_auto: true, ..Scope::WHOLE });
    let mut plans = Vec::new();
    for index in 0.. {
        let slot = Slot { index, seed: first_seed + index };
        assert!(search.is_ready(slot));
        if search.is_over(index) {
            break;
        }
        let plan = search.propose(slot).unwrap_or_else(|| draw::plan(workload, slot.seed));
        let (mut progress, _) = search.task(slot).unwrap_or_default();
        progress.episodes = vec![true; progress.entries.len().max(1)];
        progress.spent.cost = 100 + plan.operations().count() as u64;
        let result =
            RunResult { plan: plan.clone(), reached: Vec::new(), progress, failures: Vec::new() };
        search.observe(slot, Some(result));
        plans.push(plan);
    }
    // A model has no threshold that thousands of writes could reach.
    plans.retain(|plan| plan.operations().count() < 2000);
    plans
}

fn execute(workload: &Workload, traits: &Traits, plan: Plan) -> (Case, Service) {
    let mut service = Service::new(traits);
    let execution = cluster::execute(&plan, workload.profile, &mut service);
    (checked(plan, execution), service)
}

/// The run after its controls and drills.
fn examined(workload: &Workload, traits: &Traits, run: Case) -> Case {
    let context = Context { may_drill: true, may_pause: true, ..Context::new(WorldKind::Exact) };
    let mut experiment = Experiment::new(&Arc::new(context), |lab| examine(lab, run, None));
    loop {
        if let Some(conclusion) = experiment.conclusion() {
            return conclusion.value.case;
        }
        let Trial { id, plan } = experiment.propose(0).unwrap();
        experiment.observe(id, execute(workload, traits, plan).0);
    }
}

/// Whether the run has given chaos the chance to see the defect.
fn took_effect(traits: &Traits, run: &Case, service: &Service) -> bool {
    let plan = &run.plan;
    // Random faults may repair a node by chance, but a list of situations must look before it restarts one.
    let is_listed =
        plan.id.lineage.as_ref().is_some_and(|lineage| [LIST, SWEEP].contains(&&*lineage.strategy));
    // Writes are demanded only if the baseline has them.
    let has_writes = plan.baseline.operations.len() > 1;
    match traits.defect {
        None => false,
        Some(Defect::Forgets) => service.has_shown_loss,
        Some(Defect::FailsMostWrites | Defect::KeepsLease) => service.is_broken() && has_writes,
        Some(Defect::Deadlocks | Defect::StopsSaving) => {
            service.is_broken() || (service.was_repaired && is_listed)
        }
        Some(Defect::HangsUnderLoad) => {
            service.is_broken() && service.hung_at <= run.execution.phases.healed
        }
    }
}

fn hold(seeds: Range<u64>) -> Check {
    let (mut known, mut counts, mut wrong) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for seed in seeds {
        let (traits, first_seed) = (Traits::sample(seed), seed / 1000 * 1000);
        let text = traits.workload("service");
        let (workload, plans) = known.entry((text.clone(), first_seed)).or_insert_with(|| {
            let workload = workload(&text);
            let plans = plans(&workload, first_seed);
            (workload, plans)
        });
        let plan = Rng::stream(seed, "plan").pick(plans).unwrap().clone();
        let (run, service) = execute(workload, &traits, plan.clone());
        let mut has_effect = took_effect(&traits, &run, &service);
        let case = examined(workload, &traits, run);
        // A repetition with less has the verdict, and leaves its later episodes to other runs.
        if case.plan != plan && status(&case) == Status::Valid {
            let (repetition, service) = execute(workload, &traits, case.plan.clone());
            has_effect = took_effect(&traits, &repetition, &service);
        }
        let found = status(&case);
        *counts.entry((traits.defect.is_some(), has_effect, found)).or_insert(0) += 1;
        if (traits.defect.is_none() && found == Status::Invalid)
            || (has_effect && found == Status::Valid)
        {
            let violations = Vec::from_iter(case.failures.iter().map(|failure| &failure.summary));
            wrong.push(format!("seed {seed} is {found:?}: {traits:?}: {violations:?}"));
        }
    }
    println!("by whether there is a defect, whether it took effect, and the verdict: {counts:?}");
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    // A rule that makes all runs unknown would satisfy both demands.
    let count = |key| counts.get(&key).copied().unwrap_or(0);
    ensure!(
        count((false, false, Status::Valid)) > 2 * count((false, false, Status::Unknown)),
        "{counts:?}"
    );
    ensure!(
        count((true, true, Status::Invalid)) > 2 * count((true, true, Status::Unknown)),
        "{counts:?}"
    );
    Ok(())
}

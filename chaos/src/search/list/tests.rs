//! These campaigns execute nothing: a function makes up the result of each plan.

use crate::diagnostic::Diagnostic;
use crate::facts::machine_log::{Feature, Sighting};
use crate::plan::Plan;
use crate::plan::script::Act;
use crate::search::{LIST, Progress, Search, Slot};
use crate::workload::{Workload, draw, load};
use crate::world::WorldKind;
use chaos_node::{Nanos, NodeId};

fn workload(keys: &str) -> Workload {
    let text = format!(
        "target: raft\nnodes: 1\noperations: {{ get: 1, put: 1 }}\nchecks: [linearizable]\n{keys}"
    );
    let loaded = load("w", &text, &crate::test_targets()).unwrap();
    Workload { is_external: true, assumed_timeout: Some(Nanos::from_secs(3)), ..loaded }
}

fn slot(number: u64) -> Slot {
    Slot { number, index: number, seed: 100 + number }
}

fn episodes(plan: &Plan) -> Vec<&str> {
    let is_listed = plan.lineage.as_ref().is_some_and(|lineage| lineage.strategy == LIST);
    let names = plan.script.iter().filter_map(|step| match &step.act {
        Act::Pattern { name } if is_listed => Some(name.as_str()),
        _ => None,
    });
    names.collect()
}

fn valid(plan: &Plan) -> Progress {
    let episodes = vec![true; episodes(plan).len()];
    Progress { episodes, has_verdict: true, value_size: Some(1_000_000), ..Progress::default() }
}

/// A pool of threads does three operations in any order.
fn pool() -> Vec<Sighting> {
    let operations = ["write:a", "rename:a", "remove:b"];
    let classes =
        operations.iter().flat_map(|after| operations.map(|before| format!("{after}>{before}")));
    let sighting = |class: String| Sighting {
        feature: Feature::Point(class.try_into().unwrap()),
        node: NodeId(1),
        occurrence: 1,
        previous: None,
        at: Nanos::from_millis(400),
        count: 1,
    };
    classes.map(sighting).collect()
}

/// Runs until the list is done. Results come as late as possible, or at once.
fn campaign(
    workload: &Workload,
    result: fn(&Plan) -> Progress,
    are_late: bool,
) -> (Vec<Plan>, Vec<Diagnostic>) {
    let (mut search, mut plans, mut observed) =
        (Search::new(workload, WorldKind::Exact), Vec::<Plan>::new(), 0);
    for number in 0..200 {
        while observed < number && !(are_late && search.is_ready(slot(number))) {
            let plan = &plans[observed as usize];
            search.observe(slot(observed), plan, pool(), result(plan));
            observed += 1;
        }
        if search.runs_left(slot(number)) == 0 {
            return (plans, search.conclude());
        }
        let plan =
            search.propose(slot(number)).unwrap_or_else(|| draw::plan(workload, slot(number).seed));
        assert_eq!(plan.check(&crate::test_targets()), Ok(()));
        plans.push(plan);
    }
    panic!("the list has no end");
}

#[test]
fn each_fault_meets_each_moment_load_and_kind_of_data() {
    let (plans, diagnostics) = campaign(&workload(""), valid, false);
    assert!(plans == campaign(&workload(""), valid, true).0);
    let names: Vec<_> = plans.iter().flat_map(episodes).collect();
    for condition in [
        "during a restart",
        "after a restart",
        "saturation",
        "light",
        "idle",
        "long",
        "tiny",
        "thousands",
    ] {
        for fault in ["kill", "pause"] {
            assert!(
                names.iter().any(|name| name.starts_with(fault) && name.contains(condition)),
                "{fault}, {condition}"
            );
        }
    }
    assert!(
        matches!(diagnostics[..], [Diagnostic::SituationsTried { tried, total, .. }] if tried == total)
    );
    assert_eq!(plans.iter().map(|plan| plan.max_value_size).max(), Some(1_000_000));
}

#[test]
fn a_thread_pool_does_not_multiply_the_points_and_power_cuts_are_repeated() {
    for (fault, expected) in [("kill", 5), ("power-cut", 15)] {
        let (plans, _) = campaign(&workload(&format!("faults: [{fault}: {{}}]")), valid, false);
        assert_eq!(
            plans.iter().flat_map(episodes).filter(|name| name.contains("I/O point")).count(),
            expected
        );
    }
}

#[test]
fn a_fault_that_always_fails_does_not_end_the_list() {
    let fails_at_pause =
        |plan: &Plan| match episodes(plan).iter().position(|name| name.starts_with("pause")) {
            Some(index) => {
                Progress { episodes: vec![true; index + 1], is_violated: true, ..valid(plan) }
            }
            None => valid(plan),
        };
    let (plans, _) = campaign(&workload(""), fails_at_pause, false);
    let reached = plans
        .iter()
        .flat_map(|plan| episodes(plan).into_iter().take_while(|name| !name.starts_with("pause")));
    let kills: Vec<_> = reached.filter(|name| name.starts_with("kill")).collect();
    for condition in ["during a restart", "saturation", "light", "idle", "long", "thousands"] {
        assert!(kills.iter().any(|name| name.contains(condition)), "{condition}");
    }
}

#[test]
fn unknown_runs_have_tried_nothing_and_still_end_the_list() {
    let (_, diagnostics) = campaign(&workload(""), |_| Progress::default(), false);
    assert!(
        matches!(&diagnostics[0], Diagnostic::SituationsTried { tried: 0, examples, .. } if !examples.is_empty())
    );
}

#[test]
fn stated_keys_hold_and_are_named() {
    let (plans, diagnostics) = campaign(
        &workload("clients: 2\nkeys: 1\nmax_value_size: 0B\nfaults: [pause: {}]"),
        valid,
        false,
    );
    for plan in &plans {
        assert_eq!((plan.clients.len(), plan.final_reads.len(), plan.max_value_size), (2, 1, 0));
        assert!(plan.all_faults().all(|fault| fault.kind() == "pause"));
    }
    let limits = diagnostics[1].to_string();
    assert!(
        ["`clients`", "`keys`", "`max_value_size`"].iter().all(|key| limits.contains(key)),
        "{limits}"
    );
    let (plans, diagnostics) = campaign(&workload("duration: 2500ms"), valid, false);
    assert!(plans.iter().all(|plan| plan.script.is_empty()));
    assert_eq!(diagnostics[0].to_string(), "`duration` rules out the list of situations");
}

#[test]
fn an_accepted_finding_does_not_override_swarm_false() {
    let leaves_faults_out = |swarm| {
        let keys = format!(
            "swarm: {swarm}\nduration: 2s\naccept: {{ linearizable/lost-write@restart: known }}"
        );
        let mut search = Search::new(&workload(&keys), WorldKind::Sim);
        let mut plans = (0..40).filter_map(|number| search.propose(slot(number)));
        plans.any(|plan| plan.lineage.unwrap().strategy == crate::search::repeats::NAME)
    };
    assert_eq!([true, false].map(leaves_faults_out), [true, false]);
}

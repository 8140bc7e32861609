//! The Raft scenarios hold for the correct target, and each fails for one of its mutants.

use crate::cli_support::Home;
use chaos::check::{Status, check};
use chaos::workload::{draw, load};
use chaos::world::sim;
use chaos_checker::Budget;
use chaos_cli::targets::builtin;

macro_rules! scenario {
    ($name:literal) => {
        ($name, include_str!(concat!("../../workloads/raft/", $name, ".yaml")))
    };
}

/// The results for the first seeds of a scenario.
fn statuses(
    (name, text): (&str, &str),
    mutant: Option<&str>,
    seeds: u64,
) -> impl Iterator<Item = Status> {
    let targets = builtin();
    let mut workload = load(name, text, &targets).expect("the scenario is right");
    workload.target.mutant = mutant.map(str::to_owned);
    (1..=seeds).map(move |seed| {
        let plan = draw::plan(&workload, seed);
        plan.check(&targets).expect("the plan can be executed");
        Status::of(&check(&plan, &sim::execute(&plan, &targets), &Budget::default()))
    })
}

/// Each scenario with a mutant that violates it, and the number of seeds within which it fails.
const ALL: [((&str, &str), &str, u64); 40] = [
    (scenario!("backup"), "no-backtrack", 2),
    (scenario!("basic-agree"), "heartbeat-skips-commit", 3),
    (scenario!("concurrent-starts"), "heartbeat-skips-commit", 3),
    (scenario!("count"), "heartbeat-storm", 2),
    (scenario!("fail-agree"), "no-backtrack", 5),
    (scenario!("fail-no-agree"), "commit-not-capped", 10),
    (scenario!("figure-8"), "commit-old-term", 2),
    (scenario!("figure-8-unreliable"), "commit-old-term", 2),
    (scenario!("follower-failure"), "commit-old-term", 10),
    (scenario!("initial-election"), "heartbeat-keeps-timer", 5),
    (scenario!("kv-basic"), "dedupe-by-client", 2),
    (scenario!("kv-concurrent"), "dedupe-by-client", 2),
    (scenario!("kv-everything"), "no-dedupe", 6),
    (scenario!("kv-one-partition"), "answer-before-commit", 5),
    (scenario!("kv-partitions-many-clients"), "answer-before-commit", 6),
    (scenario!("kv-partitions-one-client"), "answer-before-commit", 8),
    (scenario!("kv-restarts"), "ack-before-sync", 6),
    (scenario!("kv-restarts-partitions"), "no-dedupe", 8),
    (scenario!("kv-snapshots"), "no-install-snapshot", 3),
    (scenario!("kv-snapshots-everything"), "no-dedupe", 6),
    (scenario!("kv-unreliable"), "answer-before-commit", 4),
    (scenario!("kv-unreliable-one-key"), "no-dedupe", 6),
    (scenario!("leader-failure"), "commit-old-term", 10),
    (scenario!("many-elections"), "reset-timer-always", 10),
    (scenario!("persist-1"), "ack-before-sync", 5),
    (scenario!("persist-2"), "heartbeat-skips-prev-check", 5),
    (scenario!("persist-3"), "no-backtrack", 5),
    (scenario!("re-election"), "no-step-down", 10),
    (scenario!("rejoin"), "no-backtrack", 5),
    (scenario!("reliable-churn"), "commit-old-term", 2),
    (scenario!("rpc-bytes"), "send-whole-log", 2),
    (scenario!("snapshot-all-crash"), "ack-before-sync", 6),
    (scenario!("snapshot-basic"), "log-not-trimmed", 3),
    (scenario!("snapshot-init"), "ack-before-sync", 10),
    (scenario!("snapshot-install"), "no-install-snapshot", 2),
    (scenario!("snapshot-install-crash"), "no-install-snapshot", 2),
    (scenario!("snapshot-install-unreliable"), "no-backtrack", 3),
    (scenario!("snapshot-install-unreliable-crash"), "no-backtrack", 3),
    (scenario!("unreliable-agree"), "double-vote", 30),
    (scenario!("unreliable-churn"), "no-backtrack", 2),
];

/// For the simulator only, because TCP makes no progress with so much loss.
const VOTES_AGAIN: ((&str, &str), &str, u64) =
    (("raft-votes-again", include_str!("../../workloads/raft-votes-again.yaml")), "no-regrant", 5);

/// These take too long for a test.
const LONG: [&str; 4] = ["figure-8", "figure-8-unreliable", "reliable-churn", "unreliable-churn"];

#[test]
fn all_scenarios_of_the_folder_are_tested() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/workloads/raft");
    let files = std::fs::read_dir(folder).expect("the scenarios").flatten();
    let files = files.filter_map(|file| file.file_name().into_string().ok());
    let mut files: Vec<String> =
        files.filter_map(|file| Some(file.strip_suffix(".yaml")?.to_owned())).collect();
    files.sort();
    assert_eq!(files, ALL.map(|((name, _), ..)| name));
}

#[test]
fn scenarios_hold_for_the_correct_target() {
    for (scenario, ..) in ALL.iter().filter(|((name, _), ..)| !LONG.contains(name)) {
        let bad = |status: &Status| *status != Status::Valid;
        assert_eq!(statuses(*scenario, None, 3).position(|one| bad(&one)), None, "{}", scenario.0);
    }
}

#[test]
fn each_scenario_fails_for_a_mutant() {
    for (scenario, mutant, seeds) in ALL.into_iter().chain([VOTES_AGAIN]) {
        let mut statuses = statuses(scenario, Some(mutant), seeds);
        assert!(statuses.any(|one| one == Status::Invalid), "{} with {mutant}", scenario.0);
    }
}

/// The steps begin directly after a response, and after the kill of busy nodes.
#[test]
fn a_step_counts_nothing_from_before_its_start() {
    let home = Home::with(
        "target: raft\nnodes: 3\nrecovery: 5m\nsteps: [submit: { count: 100 }, wait: 3ms, kill: { nodes: [all] }, \
         count, no-commit: 100ms, messages: { most: 0 }]",
    );
    home.write(
        "alone.yaml",
        "target: raft\nnodes: 1\nrecovery: 5m\ntimeouts: { attempt: 1m, operation: 1m }\n\
         steps: [submit: { count: 1 }, committed: 1m, no-commit: 100ms]",
    );
    let run = ["run", "w.yaml", "alone.yaml", "--seed", "1", "--no-shrink", "-n"];
    home.chaos(&[&run[..], &["50", "--sim"]].concat()).code(0);
    home.chaos(&[&run[..], &["5"]].concat()).code(0);
}

//! What was written for the last release keeps working, and what any release has saved can be opened.
//!
//! `tests/promises` has what each release wrote, in a folder with the name of its commit. Never change those files.
//! `words.txt` has the options, keys and names of the last release. Programs in Rust are in the `promises.rs` of each library.

use crate::cli_support::{Ended, Home, repository};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const VERSIONS: [&str; 9] = [
    "cf0f6e1", "210cc40", "d423be8d", "fb16be2d", "db2eda94", "8fa84cdb", "abeb2777", "b5b0cf49",
    "21208234",
];
/// Those that saved runs of real processes.
const LATER_VERSIONS: [&str; 2] = ["210cc40", "d423be8d"];

/// A home with a copy of what a version wrote.
fn saved(version: &str) -> Home {
    let home = Home::new();
    copy(&repository("tests/promises").join(version), home.path());
    home
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("room");
    for entry in fs::read_dir(from).expect("a folder").flatten() {
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() { copy(&from, &to) } else { fs::copy(&from, &to).map(drop).expect("room") }
    }
}

#[test]
fn every_word_of_earlier_versions_is_known() {
    let home = Home::new();
    let words = fs::read_to_string(repository("tests/promises/words.txt")).expect("the words");
    let mut checked = 0;
    for line in words.lines() {
        let (command, words) = line.split_once(':').expect("a command and its words");
        let args: Vec<&str> = command.split(' ').skip(1).collect();
        let out = home.chaos(&args).code(0).out;
        let is_known = |c: char| !c.is_alphanumeric() && !"-_".contains(c);
        let known: BTreeSet<&str> = out.split(is_known).collect();
        for word in words.split_whitespace() {
            assert!(known.contains(word), "`{command}` knows no `{word}` any more");
            checked += 1;
        }
    }
    assert!(checked > 500, "{checked}");
}

#[test]
fn saved_failures_come_back() {
    for version in VERSIONS {
        let home = saved(version);
        // In the simulator, where each plan still takes the same course.
        home.chaos(&["replay", "run"]).code(1);
        assert!(home.chaos(&["logs", "run"]).code(0).out.contains("leader"), "{version}");
        home.chaos(&["export", "run", "--as", "perfetto"]).code(0);
        let args = ["run", "small.yaml", "--sim", "-n", "1", "--seed", "1", "--no-shrink"];
        let ended = home.chaos(&args).code(1);
        assert!(ended.out.contains("\n1 known failure, 1 still failing\n"), "{version}: {ended}");
    }
}

#[test]
fn a_stored_measurement_verifies_a_fix() {
    for home in ["db2eda94", "8fa84cdb", "abeb2777", "b5b0cf49", "21208234"].map(saved) {
        assert!(home.chaos(&["replay", "run", "--verify"]).code(1).out.contains("✗ not fixed"));
        let workload = home.read("small.yaml");
        home.write("small.yaml", &workload.replace(", mutant: ack-before-sync", ""));
        let ended = home.chaos(&["run", "small.yaml", "--sim", "--seed", "1"]).code(0);
        assert!(ended.out.contains("✓ fixed"), "{ended}");
    }
}

#[test]
fn saved_runs_of_real_processes_can_be_read() {
    for home in LATER_VERSIONS.map(saved) {
        for run in ["real-time", "exact"] {
            assert!(home.chaos(&["logs", run]).code(0).out.contains("leader"), "{run}");
            let history = home.chaos(&["export", run, "--as", "jepsen"]).code(0);
            assert!(history.out.contains(":invoke"), "{history}");
            assert!(home.chaos(&["check", run]).code(1).out.contains("NOT linearizable"), "{run}");
        }
    }
}

/// In real time the violation may or may not reproduce, but the plan must run.
#[test]
fn the_plan_of_a_saved_real_time_run_is_executed() {
    for home in LATER_VERSIONS.map(saved) {
        let ended = home.chaos(&["replay", "real-time", "-n", "1", "--out", "out"]);
        assert!(matches!(ended.status.code(), Some(1..=3)), "{ended}");
        let run = home.runs("out").remove(0);
        assert!(run["seed"] == 12 && run["operations"]["ok"].as_u64() > Some(0), "{run}");
    }
}

/// The program and the kernel are not those that were recorded, so the schedule may differ. This violation
/// does not depend on it: all nodes are killed right after a write.
#[test(needs(Kernel))]
fn a_saved_exact_run_reproduces() {
    for home in LATER_VERSIONS.map(saved) {
        let ended = home.chaos(&["replay", "exact", "--build", "current"]).code(1);
        assert!(ended.out.contains("✗ log-durability") && ended.out.contains("--exact"), "{ended}");
    }
}

/// That release stored no boots: forty consecutive seeds shared one.
#[test(needs(Kernel))]
fn an_exact_regression_without_a_boot_gets_the_one_that_it_had() {
    let home = saved("d423be8d");
    let ended =
        home.chaos(&["run", "small.yaml", "--exact", "--seed", "12", "--no-shrink"]).code(1);
    assert!(ended.out.contains("\n1 known failure, 1 still failing\n"), "{ended}");
    assert_eq!(home.runs("reports")[0]["boot"], 0);
}

/// To keep the pack small, its chaos and its kernel are scripts.
#[test]
fn a_pack_is_handed_to_the_build_in_it() {
    let home = saved("d423be8d");
    let mut replay = home.command(&["replay", "bug.chaospack", "--trust"]);
    let replay = replay.env("XDG_CACHE_HOME", home.path().join("cache")).output();
    let ended = Ended::from(replay.unwrap()).code(1);
    assert!(ended.out.starts_with("the packed chaos got: replay "), "{ended}");
    for file in ["plan.json", "history.jsonl", "trace.jsonl", "faults.jsonl"] {
        let read = |run: &Path| fs::read_to_string(run.join(file)).unwrap();
        assert_eq!(read(&home.campaign("reports")), read(&home.path().join("exact")));
    }
}

/// Its plan takes another course than in that version.
#[test]
fn a_run_that_cannot_come_back_can_still_be_read() {
    let home = saved("d8fd55d");
    assert!(home.chaos(&["logs", "run"]).code(0).out.contains("leader"));
    home.chaos(&["export", "run", "--as", "jepsen"]).code(0);
    let ended = home.chaos(&["replay", "run"]).code(3);
    assert!(ended.out.contains("the saved failure did not reproduce: linearizable\n"), "{ended}");
}

#[test]
fn an_interrupted_campaign_goes_on() {
    for version in VERSIONS {
        let home = saved(version);
        let journal = home.path().join("campaign/runs.jsonl");
        let before = fs::read_to_string(&journal).expect("a journal");
        let finished: Vec<&str> =
            before.split_inclusive('\n').filter(|line| line.ends_with('\n')).collect();
        let ended: Ended = home.chaos(&["run", "--resume", "campaign"]).code(1);
        assert!(ended.last_line().ends_with(" took effect"), "{version}: {ended}");
        let after = fs::read_to_string(&journal).expect("a journal");
        assert!(after.starts_with(&finished.concat()), "{version}: finished runs stay");
        let seeds = after.lines().map(|line| {
            let run: Value = serde_json::from_str(line).expect("a whole line");
            run["seed"].as_u64().expect("a seed")
        });
        assert_eq!(seeds.collect::<BTreeSet<_>>(), (1..=24).collect(), "{version}");
    }
}

#[test(needs(Python))]
fn a_node_of_the_users_own_gets_nothing_that_it_does_not_know() {
    let home = saved("d8fd55d");
    let node = home.path().join("node.py").display().to_string();
    // With most seeds, our own Raft gets options that this node does not know.
    home.write(
        "w.yaml",
        &format!(
            "target: {{ name: raft, program: [python3, '{node}'] }}\nnodes: 1\nduration: 300ms\n\
             operations: {{ get: 1, put: 1 }}\nfaults: []\nchecks: [linearizable, no-crash]\n"
        ),
    );
    let ended = home.chaos(&["run", "w.yaml", "-n", "8", "--seed", "1"]).code(0);
    assert!(ended.last_line().starts_with("✓ 8 runs valid"), "{ended}");
}

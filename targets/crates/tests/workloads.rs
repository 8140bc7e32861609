//! The targets in the simulator: those that must be clean are, and a known bug is found.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "it runs the program")]

use std::process::Command;

/// Runs a workload. Returns whether the program is content with what it found, and what it said.
fn run(workload: &str, runs: &str, more: &[&str]) -> (bool, String) {
    let reports = env!("CARGO_TARGET_TMPDIR");
    let file = format!("{}/workloads/{workload}.yaml", env!("CARGO_MANIFEST_DIR"));
    let ended = Command::new(env!("CARGO_BIN_EXE_chaos-crates"))
        .args(["run", &file, "-n", runs, "--seed", "1", "--sim", "--no-shrink", "--out", reports])
        .args(more)
        .output()
        .unwrap();
    (ended.status.success(), String::from_utf8_lossy(&ended.stdout).into_owned())
}

fn succeeds(workload: &str, runs: &str) {
    let (content, said) = run(workload, runs, &[]);
    assert!(content, "{said}");
}

#[test]
fn raft_rs_is_clean_under_all_faults() {
    succeeds("raft-rs", "20");
}

#[test]
fn raft_rs_is_clean_while_members_change() {
    succeeds("raft-rs-members", "10");
}

#[test]
#[ignore = "slow: cargo test -p chaos-crates -- --ignored"]
fn a_forgotten_vote_of_raft_rs_is_found() {
    let (content, said) = run("raft-rs", "50", &["--mutant", "forget-vote"]);
    assert!(!content && said.contains("✗ election-safety"), "{said}");
}

#[test]
fn omnipaxos_is_clean_if_messages_arrive_in_order() {
    succeeds("omnipaxos", "20");
}

#[test]
fn snapshots_of_omnipaxos_are_not() {
    succeeds("omnipaxos-snapshots", "30");
}

#[test]
fn openraft_is_clean_under_all_faults() {
    succeeds("openraft", "20");
}

#[test]
#[ignore = "slow: cargo test -p chaos-crates -- --ignored"]
fn a_forgotten_vote_of_openraft_is_found() {
    let (content, said) = run("openraft", "50", &["--mutant", "forget-vote"]);
    assert!(!content && said.contains("✗ "), "{said}");
}

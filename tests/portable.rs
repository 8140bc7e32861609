//! The program without its backend, as macOS gets it: `cargo test --no-default-features`, or `.ci/run portable`.

#![cfg(not(backend))]
#![allow(clippy::disallowed_methods, reason = "it starts the program on real files")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod cli_support;

use cli_support::{CALM, Ended, Home, names, repository};
use std::fs;

const NOTE: &str = "using the simulator (--sim)";
/// Saved by a build with the backend: a simulated, a real-time and an exact run, a campaign and a pack.
const SAVED: &str = "tests/promises/d423be8d";

fn chaos(home: &Home, line: &str) -> Ended {
    home.chaos(&line.split(' ').collect::<Vec<_>>())
}

/// Asserts that a command names what needs Linux and how to get it, and does nothing else.
#[track_caller]
fn needs_linux(home: &Home, line: &str, what: &str) {
    let before = names(home.path());
    let ended = chaos(home, line).code(69);
    assert!(ended.err.contains(&format!("{what} needs Linux")), "{line}: {ended}");
    assert!(ended.err.contains("a Linux virtual machine or container"), "{line}: {ended}");
    assert!(!ended.err.contains(NOTE) && ended.out.is_empty(), "{line}: {ended}");
    assert_eq!(names(home.path()), before, "{line}");
}

#[test]
fn the_simulator_is_the_default_and_that_is_reported() {
    let home = Home::with(&fs::read_to_string(repository("workloads/raft-kv.yaml")).unwrap());
    let implied = chaos(&home, "run w.yaml -n 5 --seed 1 -j 1 --out implied").code(0);
    assert_eq!(implied.err.matches(NOTE).count(), 1, "{implied}");
    let named = chaos(&home, "run w.yaml -n 5 --seed 1 -j 1 --out named --sim").code(0);
    assert!(!named.err.contains(NOTE), "{named}");
    let runs = home.runs("implied");
    assert_eq!(runs.iter().filter(|run| run["trace_hash"].is_string()).count(), 5);
    assert_eq!(runs, home.runs("named"));
}

#[test]
fn a_failure_is_shrunk_reported_and_replayed() {
    let home = Home::like(SAVED);
    let found = chaos(&home, "run small.yaml --until-fail --seed 1 --no-regressions").code(1);
    assert!(found.replay().ends_with("/shrunk --sim"), "{found}");
    assert!(home.campaign("reports").join("index.html").is_file());
    home.shell(found.replay()).code(1);
    let shrunk = chaos(&home, "shrink run --until-readable").code(1);
    assert!(shrunk.out.contains("shrunk to "), "{shrunk}");
}

#[test]
fn plans_workloads_and_mutants_default_to_the_simulator() {
    let home = Home::like(SAVED);
    home.write("w.yaml", CALM);
    for (line, code) in [
        ("replay run/plan.json", 1),
        ("replay w.yaml --seed 1", 0),
        ("shrink run/plan.json --until-readable", 1),
        ("mutants raft --workload small.yaml --only ack-before-sync --bases 1 --time 0s", 0),
    ] {
        let ended = chaos(&home, line).code(code);
        assert!(ended.err.contains(NOTE), "{line}: {ended}");
    }
}

#[test]
fn shards_are_merged_whether_or_not_they_name_the_simulator() {
    let home = Home::with(CALM);
    chaos(&home, "run w.yaml -n 4 --seed 1 --shard 1/2 --out 1").code(0);
    chaos(&home, "run w.yaml -n 4 --seed 1 --shard 2/2 --out 2 --sim").code(0);
    let merged = chaos(&home, "merge 1 2 --format json").code(0);
    assert_eq!(merged.json()["runs"]["valid"], 4, "{merged}");
}

#[test]
fn what_a_build_with_the_backend_saved_can_be_used() {
    let home = Home::like(SAVED);
    for run in ["run", "real-time", "exact"] {
        assert!(home.chaos(&["logs", run]).code(0).out.contains("leader"), "{run}");
        let history = home.chaos(&["export", run, "--as", "jepsen"]).code(0);
        assert!(history.out.contains(":invoke"), "{history}");
        assert!(home.chaos(&["check", run]).code(1).out.contains("NOT linearizable"), "{run}");
    }
    chaos(&home, "replay run").code(1);
    let ended = chaos(&home, "replay real-time --sim --out simulated");
    assert!(home.runs("simulated")[0]["trace_hash"].is_string(), "{ended}");
}

#[test]
fn a_campaign_is_resumed_only_if_it_was_simulated() {
    let home = Home::like(SAVED);
    let file = home.path().join("campaign/campaign.json");
    let simulated = fs::read_to_string(&file).unwrap();
    let mut real: serde_json::Value = serde_json::from_str(&simulated).unwrap();
    *real.pointer_mut("/start/recipe/args/world/sim").unwrap() = false.into();
    fs::write(&file, real.to_string()).unwrap();
    needs_linux(&home, "run --resume campaign", "a campaign of real processes");
    fs::write(&file, simulated).unwrap();
    let ended = chaos(&home, "run --resume campaign").code(1);
    assert!(ended.out.contains("24 runs"), "{ended}");
}

#[test]
fn subcommands_that_need_linux_keep_their_help() {
    let home = Home::new();
    for line in ["init", "test true", "why run", "pack run", "doctor", "kernel", "cache"] {
        let name = line.split(' ').next().unwrap();
        needs_linux(&home, line, &format!("`chaos {name}`"));
        let help = home.chaos(&[name, "--help"]).code(0);
        assert!(help.out.contains(&format!("Usage: chaos {name}")), "{help}");
    }
}

#[test]
fn options_and_saved_runs_of_real_processes_need_linux() {
    let home = Home::like(SAVED);
    for (line, what) in [
        ("run small.yaml --exact", "`--exact`"),
        ("run small.yaml --isolation loopback", "`--isolation`"),
        ("run small.yaml --data-dir disk", "`--data-dir`"),
        ("run small.yaml --images images", "`--images`"),
        ("run small.yaml --cpus 2", "`--cpus` or `--vary-first`"),
        ("mutants raft --exact", "`--exact`"),
        ("replay run --exact", "`--exact`"),
        ("replay run --until 1s", "`--until`"),
        ("replay run --rebuild", "`--rebuild`"),
        ("replay run --env A=1", "`--env`"),
        ("replay real-time", "a saved run of real processes"),
        ("shrink exact", "a saved run of real processes"),
        ("replay bug.chaospack --trust", "a pack"),
    ] {
        needs_linux(&home, line, what);
    }
}

#[test]
fn targets_that_cannot_be_simulated_need_linux() {
    for (workload, what) in [
        ("target: etcd", "the target `etcd`"),
        ("target: { name: raft, program: [./node] }", "a target with `program`"),
        ("target: { run: ./server, client: redis }", "a target with `run`"),
        ("target: { client: maelstrom }", "a target with `client`"),
        ("target: { compose: compose.yaml }", "a target with `compose`"),
        ("services:\n  web: { image: nginx, ports: !reset [] }", "a Compose project"),
        ("{\"services\": {\"web\": {\"image\": \"nginx\"}}}", "a Compose project"),
    ] {
        let home = Home::with(workload);
        for line in ["run w.yaml", "run w.yaml --sim", "replay w.yaml --seed 1"] {
            needs_linux(&home, line, what);
        }
    }
    needs_linux(&Home::with("target: raft\npreemption: true"), "run w.yaml", "`preemption`");
    needs_linux(&Home::new(), "run maelstrom/echo", "with `client`");
}

#[test]
fn the_saved_plan_of_a_server_needs_linux() {
    let home = Home::like(SAVED);
    let text = home.read("run/plan.json");
    let mut plan: serde_json::Value = serde_json::from_str(&text).unwrap();
    plan["target"]["server"] = serde_json::json!({ "run": "./server", "client": "redis", "api": "kv", "patience": 10_000_000_000_u64 });
    home.write("server.json", &plan.to_string());
    needs_linux(&home, "replay server.json", "a server");
    needs_linux(&home, "shrink server.json --sim", "a server");
}

#[test]
fn an_error_in_a_workload_is_still_a_usage_error() {
    for workload in ["target: rafft", "target: [", "target: raft\nnodez: 3", "[]", ""] {
        let ended = chaos(&Home::with(workload), "run w.yaml").code(64);
        assert!(!ended.err.contains("Linux"), "{ended}");
    }
}

#[test]
fn workloads_that_need_linux_are_listed_with_their_descriptions() {
    let ended = chaos(&Home::new(), "list").code(0);
    assert!(ended.words().contains("maelstrom/broadcast nodes for Maelstrom"), "{ended}");
}

//! Servers that spin or compute without system calls.

use crate::cli_support::Home;
use serde_json::Value;
use std::fs;
use std::process::Command;

/// Runs the server, which must be valid and deterministic. Returns the loops of its plan.
fn loops(work: &str, preemption: bool) -> Vec<Value> {
    let home = Home::with(&format!(
        "
target: {{ run: ./server {work}, leader: 'leads in term (.)' }}
nodes: 1
faults: []
duration: 5s
preemption: {preemption}"
    ));
    home.write("server.go", include_str!("loops/server.go"));
    let built = Command::new("go").args(["build", "server.go"]).current_dir(home.path()).status();
    assert!(built.unwrap().success());
    home.uncached("run w.yaml --exact --seed 1 --keep", &[]).code(0);
    let run = home.campaign("reports").join("runs/1");
    let read = |name| fs::read_to_string(run.join(name)).unwrap();
    assert!(read("verdict.json").contains("\"alike\""));
    assert!(read("nodes/n1/stderr.log").contains("done"));
    home.uncached("replay", &[run.to_str().unwrap()]).code(0);
    let plan: Value = serde_json::from_str(&read("plan.json")).unwrap();
    plan["machine"]["loops"].as_array().cloned().unwrap_or_default()
}

#[test(slow, needs(Kernel, Program("go")))]
fn time_passes_in_a_polling_loop_during_and_after_the_boot() {
    for preemption in [false, true] {
        assert_eq!(loops("poll poll", preemption)[0]["boot"], 1);
        assert!(loops("idle poll", preemption)[0]["boot"].is_null());
    }
}

#[test(slow, needs(Kernel, Program("go")))]
fn time_passes_in_a_loop_that_counts() {
    assert_eq!(loops("count idle", false).len(), 1);
}

#[test(slow, needs(Kernel, Program("go")))]
fn a_long_computation_restarts_neither_the_boot_nor_the_run() {
    assert!(loops("hash hash", false).is_empty());
}

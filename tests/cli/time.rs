//! `--run-timeout`, overloaded machines, and arguments for programs.

use crate::cli_support::{CALM, Home};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::process::Stdio;
use std::time::{Duration, Instant};

/// These workloads have time bounds: on the recovery, and on steps of a script.
const HASTY: &str = "target: raft\nnodes: 3\nduration: 600ms\nrecovery: 1s\nfaults: []\n";
/// chaos itself carries the delayed packets, so a commit is always under way when it stops.
const SCRIPT: &str = "target: raft\nnodes: 3\nrecovery: 1s\nnetwork: { delay: 10ms }\nsteps:\n  \
                      - await-leader: { within: 1s }\n  \
                      - repeat: { times: 100, steps: [submit: { count: 1 }, committed: 1s] }\n";

#[test]
fn a_run_beyond_its_timeout_is_unknown() {
    let home = Home::with("target: raft\nnodes: 3\nduration: 60s\n");
    for world in [&["--sim"][..], &[]] {
        let args = ["run", "w.yaml", "-n", "2", "--run-timeout", "1500ms", "--out", "out"];
        let args = match world {
            [] => args.to_vec(),
            _ => [&args[..4], &["--run-timeout", "1ms", "--sim"]].concat(),
        };
        let ended = home.chaos(&args).code(2);
        assert!(
            ended.out.contains("the run was given up because it took longer than 1"),
            "{ended}"
        );
        assert!(ended.out.contains("unknown 2 runs"), "{ended}");
    }
    let was_cut_short =
        |run: &serde_json::Value| run["cluster_time"].as_u64().unwrap() < 60_000_000_000;
    assert!(home.runs("out").iter().all(was_cut_short));
    assert_eq!(home.runs("out").iter().filter(|run| run["folder"].is_string()).count(), 2);
    home.chaos(&["run", "w.yaml", "--run-timeout", "soon"]).code(64);
}

#[test]
fn an_unfinished_run_violates_no_time_bound() {
    let home =
        Home::with("target: { name: raft, mutant: no-backtrack }\nnodes: 5\nduration: 20s\n");
    let args = ["run", "w.yaml", "-n", "20", "--seed", "1", "--run-timeout", "1ms", "--sim"];
    let ended = home.chaos(&args).code(2);
    assert!(ended.out.contains("unknown 20 runs"), "{ended}");
}

/// SIGSTOP simulates an overloaded machine. Then properties that depend on time are unknown, and the run is repeated.
#[test]
fn a_stopped_tester_never_causes_a_violation() {
    let home = Home::with(HASTY);
    home.write("script.yaml", SCRIPT);
    let args = ["run", "w.yaml", "script.yaml", "-n", "4", "-j", "4", "--no-shrink"];
    let mut command = home.command(&args);
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut tester = command.spawn().expect("the program starts");
    let pid = Pid::from_raw(tester.id().cast_signed());
    let began = Instant::now();
    let status = loop {
        if let Some(status) = tester.try_wait().expect("a child") {
            break status;
        }
        assert!(began.elapsed() < crate::cli_support::PATIENCE, "it does not come to its end");
        std::thread::sleep(Duration::from_millis(400));
        let _ = kill(pid, Signal::SIGSTOP);
        std::thread::sleep(Duration::from_millis(1500));
        let _ = kill(pid, Signal::SIGCONT);
    };
    let runs = home.runs("reports");
    assert_eq!(runs.len(), 8);
    assert!(runs.iter().all(|run| run["status"] != "invalid"), "{runs:#?}");
    // A repetition may stall as well. Both executions are saved.
    let is_valid = runs.iter().all(|run| run["status"] == "valid");
    assert_eq!(status.code(), Some(if is_valid { 0 } else { 2 }));
    let repeated = runs.iter().find(|run| run.to_string().contains("repeated-after-stall"));
    let folder = home.campaign("reports").join(repeated.unwrap()["folder"].as_str().unwrap());
    let trials = std::fs::read_to_string(folder.join("trials.jsonl")).unwrap();
    assert_eq!(trials.matches(r#""purpose":"after-stall""#).count(), 1, "{trials}");
    let first = std::fs::read_to_string(folder.join("trials/1/verdict.json")).unwrap();
    assert!(first.contains("the machine was overloaded"), "{first}");
    assert!(folder.join("verdict.json").exists());
}

#[test]
fn arguments_after_two_dashes_reach_the_program() {
    let home = Home::new();
    let program = crate::cli_support::program().display();
    let node = home.write(
        "node.sh",
        &format!("#!/bin/sh\necho \"$1 $2\" >&2\nshift 2\nexec '{program}' \"$@\"\n"),
    );
    let run = std::process::Command::new("chmod").arg("+x").arg(&node).status();
    assert!(run.is_ok_and(|status| status.success()));
    let own = format!("target: {{ name: raft, program: ['{}'] }}", node.display());
    home.write("w.yaml", &CALM.replace("target: raft", &own));
    home.write("own.yaml", CALM);
    home.chaos(&["run", "w.yaml", "--keep", "--", "--level", "very high"]).code(0);
    let folder = home.campaign("reports").join("runs");
    let seed = crate::cli_support::names(&folder).remove(0);
    let said = std::fs::read_to_string(folder.join(&seed).join("nodes/n1/stderr.log"));
    assert!(said.as_ref().is_ok_and(|said| said.contains("--level very high")), "{said:?}");
    let ended = home.chaos(&["run", "own.yaml", "--sim", "--", "--level"]).code(64);
    assert!(ended.err.contains("own.yaml: its target has no `program`"), "{ended}");
    let plan = folder.join(&seed).display().to_string();
    home.chaos(&["replay", &plan, "--out", "again"]).code(0);
    home.chaos(&["replay", &plan, "--", "--level"]).code(64);
}

//! Shrinking of failures, and `chaos mutants`.

use crate::cli_support::{Ended, Home, names, repository};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;
use std::process::Stdio;
use std::thread::sleep;
use std::time::Duration;

fn raft() -> Home {
    Home::with(&fs::read_to_string(repository("workloads/raft-kv.yaml")).expect("a workload"))
}

fn faults(plan: &std::path::Path) -> usize {
    let text = fs::read_to_string(plan.join("plan.json")).expect("a plan");
    let plan: serde_json::Value = serde_json::from_str(&text).expect("a whole plan");
    plan["faults"].as_array().expect("faults").len()
}

#[test(slow)]
fn a_counterexample_is_the_same_if_chaos_is_stopped_and_continued_or_has_more_cpus() {
    let counterexample = |jobs: &str, pause: Duration| {
        let home = raft();
        let args =
            ["run", "w.yaml", "--sim", "-n8", "--seed=1", "--mutant=commit-not-capped", jobs];
        let mut child =
            home.command(&args).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let pid = Pid::from_raw(child.id().cast_signed());
        while child.try_wait().unwrap().is_none() {
            kill(pid, Signal::SIGSTOP).unwrap();
            sleep(pause);
            kill(pid, Signal::SIGCONT).unwrap();
            sleep(Duration::from_millis(20));
        }
        let ended = Ended::from(child.wait_with_output().unwrap()).code(1);
        let folder = ended.replay().split_whitespace().nth(2).unwrap();
        assert!(ended.words().contains("minimal counterexample"), "{ended}");
        ["plan.json", "history.jsonl", "trace.jsonl"]
            .map(|file| home.read(format!("{folder}/{file}")))
    };
    assert!(
        counterexample("-j1", Duration::from_millis(100)) == counterexample("-j3", Duration::ZERO)
    );
}

#[test]
fn a_campaign_shrinks_the_first_failure_of_each_kind() {
    let home = raft();
    let args = ["run", "w.yaml", "--sim", "-n", "30", "--seed", "1", "--mutant", "no-backtrack"];
    let ended = home.chaos(&args).code(1);
    let line = ended.replay();
    let shrunk = line.split_whitespace().nth(2).expect("the folder of the shrunk run");
    let shrunk = home.path().join(shrunk);
    assert!(faults(&shrunk) < faults(shrunk.parent().expect("the run")), "{ended}");

    let again = home.shell(&format!("{line} --out again")).code(1);
    let property = ended.out.lines().find_map(|line| line.strip_prefix("✗ "));
    let property = property.and_then(|line| line.split(' ').next()).expect("what was violated");
    assert!(again.out.contains(&format!("✗ {property}")), "{again}");
}

#[test]
fn shrinking_is_deterministic() {
    let home = raft();
    let args = ["run", "w.yaml", "--sim", "-n", "30", "--seed", "1", "--mutant", "no-noop"];
    home.chaos(&[&args[..], &["--fail-fast", "--no-shrink"]].concat()).code(1);
    let run = home.runs("reports").into_iter().find(|run| run["status"] == "invalid");
    let run = home.campaign("reports").join(run.expect("a failure")["folder"].as_str().unwrap());
    assert!(!names(&run).contains(&"shrunk".to_owned()));
    let run = run.display().to_string();
    for (jobs, out) in [("1", "one"), ("3", "three")] {
        let args = ["shrink", &run, "--sim", "--time", "10m", "-j", jobs, "--out", out];
        let ended = home.chaos(&args).code(1);
        assert!(ended.out.contains("nothing more can be removed"), "{ended}");
        home.shell(ended.last_line()).code(1);
    }
    let plan = |out| fs::read(home.campaign(out).join("plan.json")).expect("a plan");
    assert!(plan("one") == plan("three"), "threads must not matter");
}

#[test(slow)]
fn failures_on_real_processes_are_replayed_to_shrink_them() {
    let home = Home::with(
        "target: raft\nnodes: 3\nsteps:\n  - await-leader: { within: 5s }\n  - submit: { count: 3 }\n  \
         - no-commit: 500ms\n  - wait: 1s\n  - heal\n",
    );
    let args = [
        "shrink",
        "w.yaml",
        "--seed",
        "1",
        "--until-readable",
        "--time",
        "30m",
        "-j",
        "4",
        "--out",
        "few",
    ];
    let ended = home.chaos(&args).code(1);
    assert!(ended.out.contains("shrunk to "), "{ended}");
    let again = home.shell(&format!("{} --out again", ended.last_line())).code(1);
    assert!(again.out.contains("✗ script"), "{again}");

    let args = ["run", "w.yaml", "-n", "2", "--seed", "1", "-j", "2"];
    let ended = home.chaos(&args).code(1);
    // How far it gets, and how many replays there is time for, depends on the machine.
    let words = ended.words();
    let (shrunk, replays) = words.split_once(" it reproduced in ").expect("replays");
    assert!(
        ["minimal counterexample: ", "counterexample so far: "]
            .iter()
            .any(|it| shrunk.contains(it))
            && !replays.starts_with("0 of "),
        "{ended}"
    );
    // Every seed shows it there.
    assert!(shrunk.contains("in the simulator"), "{ended}");
}

#[test]
fn valid_runs_and_missing_folders_cannot_be_shrunk() {
    let home = raft();
    let seed = ["shrink", "w.yaml", "--seed", "1"];
    let valid = home.chaos(&[&seed[..], &["--sim"]].concat()).code(64);
    assert!(valid.err.contains("nothing to shrink"), "{valid}");
    let nowhere = home.chaos(&["shrink", "nowhere", "--sim"]).code(64);
    assert!(nowhere.err.contains("nowhere"), "{nowhere}");
    assert_eq!(names(home.path()), ["w.yaml"], "nothing is left behind");
}

#[test]
fn mutants_prints_a_table_or_json() {
    let home = Home::new();
    let few = ["mutants", "raft", "--sim", "-n", "30", "--bases", "3", "--only", "no-noop"];
    let table = home.chaos(&few).code(0);
    assert!(table.out.contains("1 of 1 found from every base seed"), "{table}");
    let json = home.chaos(&[&few[..], &["--json", "--time", "0s"]].concat()).code(0);
    let row: serde_json::Value = serde_json::from_str(&json.out).expect("one line");
    assert_eq!((&row["mutant"], &row["check"]), (&"no-noop".into(), &"linearizable".into()));

    let none = ["--only", "no-noop", "-n", "1", "--bases", "3", "--seed", "2", "--time", "0s"];
    let none = home.chaos(&[&["mutants", "raft", "--sim"], &none[..]].concat()).code(1);
    assert!(none.out.contains(">1"), "{none}");
    let unknown = home.chaos(&["mutants", "raft", "--sim", "--only", "no-nop"]).code(64);
    assert!(unknown.err.contains("no-noop"), "{unknown}");
    let nobody = home.chaos(&["mutants", "raaft", "--sim"]).code(64);
    assert!(nobody.err.contains("unknown target `raaft`, expected one of: raft"), "{nobody}");
    let workload = repository("workloads/bully.yaml").display().to_string();
    let other = home.chaos(&["mutants", "raft", "--sim", "--workload", &workload]).code(64);
    assert!(other.err.contains("bully is for `bully`, not for `raft`"), "{other}");
}

#[test(slow)]
fn mutants_are_found_on_processes() {
    let home = Home::new();
    let few = ["mutants", "bully", "-n", "20", "--bases", "1", "--only", "bully-no-quorum"];
    let table = home.chaos(&[&few[..], &["-j", "4", "--time", "0s"]].concat()).code(0);
    assert!(table.out.contains("1 of 1 found from every base seed"), "{table}");
}

//! A valid verdict must mean something, and a correct server must not be blamed.

use crate::cli_support::{Ended, Home, names, repository};
use serde_json::Value;
use std::fs;

const CLIENT: &str = "client: { http: { get: 'GET /${key}', put: 'PUT /${key}' } }";
const CALM: &str = "duration: 200ms\nrate: 30/s\nfaults: []\nchecks: [linearizable, no-crash]";
const PANIC: &str = "thread 'raft' panicked at src/node.rs:1:1:\nlog has a hole";

/// A home with `quirks.py`, and a workload with these keys of the target and of the file.
fn home(target: &str, more: &str) -> Home {
    let home = Home::with(&format!("target: {{ {target}, {CLIENT} }}\n{more}\n"));
    fs::copy(repository("tests/services/quirks.py"), home.path().join("quirks.py")).unwrap();
    home
}

fn run(home: &Home, more: &[&str]) -> Ended {
    home.chaos(&[&["run", "w.yaml", "--seed", "1", "--no-shrink", "--out", "o"], more].concat())
}

/// A server that logs this text and keeps serving.
fn logging(text: &str, keys: &str) -> Home {
    let home =
        home("run: python3 quirks.py log, patience: 60s", &format!("nodes: 1\n{CALM}\n{keys}"));
    home.write("log.txt", text);
    home
}

#[test(needs(Namespaces, Python))]
fn a_panic_in_a_live_process_fails_the_run() {
    // More follows than a log keeps.
    let ended = run(&logging(&format!("{PANIC}\n{}", "noise\n".repeat(400_000)), ""), &[]).code(1);
    let said = "n1 logged a panic and kept running: thread 'raft' panicked at src/node.rs:1:1: log has a hole";
    assert!(ended.out.contains("✗ no-crash") && ended.words().contains(said), "{ended}");
}

#[test(needs(Namespaces, Python))]
fn a_logged_crash_can_be_allowed_or_made_a_warning() {
    let allowed = run(&logging(PANIC, "logged_crashes: { allow: [a hole] }"), &[]).code(0);
    assert!(!allowed.out.contains("errors in logs"), "{allowed}");
    run(&logging(PANIC, "logged_crashes: { allow: [another] }"), &[]).code(1);
    let warned = run(&logging(PANIC, "logged_crashes: false"), &[]).code(0);
    assert!(warned.out.contains("errors in logs in 1 run"), "{warned}");
}

#[test(needs(Namespaces, Python))]
fn a_traceback_is_counted_and_its_log_is_kept() {
    let home = logging("Traceback (most recent call last):\n  File \"a.py\"\nKeyError: 'x'", "");
    let ended = run(&home, &["--format", "json"]).code(0);
    let report: Value = serde_json::from_str(&ended.out).unwrap();
    assert_eq!(report["logged_errors"], 1);
    let log = home.run_file("o", "nodes/n1/stderr.log");
    assert!(log.contains("KeyError: 'x'"), "{log}");
}

#[test(needs(Namespaces, Python))]
fn a_log_cannot_command_a_ci_runner_and_paths_are_quoted() {
    let command = "::error::from-the-server-and-long-enough-to-start-a-new-line-of-the-summary";
    let home = logging(&format!("panic: ##[error]x {command}"), "");
    let mut chaos = home.command(&["run", "w.yaml", "--no-shrink", "--out", "my reports"]);
    let ended = Ended::from(chaos.output().unwrap()).code(1);
    assert!(ended.out.contains("from-the-server") && !ended.out.contains("##["), "{ended}");
    assert!(ended.out.lines().all(|line| !line.trim_start().starts_with("::")), "{ended}");
    assert_eq!(ended.out.matches("chaos open 'my reports/").count(), 2, "{ended}");
}

#[test]
fn faults_that_nobody_noticed_are_named() {
    let with = |lasts: &str| {
        let fault = format!("pause: {{ victims: [leader], every: 200ms, lasts: {lasts} }}");
        let workload = format!("target: raft\nswarm: false\nfaults: [{fault}]");
        run(&Home::with(&workload), &["--sim", "-n", "3"]).code(0).words()
    };
    let said = "no fault caused a failed request, a retry or a leader change";
    assert!(with("2ms").contains(said) && with("2ms").contains("has `lasts`"));
    assert!(!with("600ms").contains(said));
}

#[test(needs(Namespaces, Python))]
fn the_only_fault_hits_a_role_that_allows_it() {
    let roles = "patience: 60s, roles: [{ name: app, run: python3 quirks.py, faults: [] }, \
                 { name: peer, nodes: 2, run: python3 quirks.py peer }]";
    let home = home(
        roles,
        "duration: 300ms\nrate: 10/s\nfaults: [pause: { every: 100ms }]\nchecks: [no-crash]",
    );
    run(&home, &["-n", "4"]).code(0);
    let runs = home.runs("o");
    assert!(runs.len() == 4 && runs.iter().all(|run| run["faults"]["applied"] != 0), "{runs:#?}");
}

#[test]
fn a_role_names_its_nodes_unless_the_word_has_a_meaning() {
    let roles = "roles: [{ name: app, run: x }, { name: leader, run: x }]";
    let ended = run(&home(roles, "faults: [kill: { victims: [db] }]"), &[]).code(64);
    assert!(ended.err.contains("The services are: app, n2"), "{ended}");
}

#[test(needs(Namespaces, Python))]
fn nodes_have_names_a_fixed_port_and_ipv6_loopback() {
    let roles = "patience: 60s, roles: [{ name: app, port: 9001, run: python3 quirks.py names fixed-port }, \
                 { name: peer, run: python3 quirks.py peer, ready: listening }]";
    run(&home(roles, CALM), &["-n", "2", "-j", "1"]).code(0);
}

/// In virtual time, where a busy machine cannot be the reason.
#[test(slow, needs(Kernel, Python))]
fn a_server_that_cannot_be_reached_is_told_where_it_listens() {
    let says = |target: &str, wanted: &str| {
        let home = home(&format!("{target}, patience: 2s"), &format!("nodes: 1\n{CALM}"));
        let ended = run(&home, &["--exact"]).code(2);
        assert!(ended.words().contains(wanted), "{ended}");
    };
    says(
        "run: python3 quirks.py localhost fixed-port",
        "n1 listens on 127.0.0.1:9001: clients cannot reach",
    );
    says("run: python3 quirks.py fixed-port", "n1 listens on 0.0.0.0:9001: add `port: 9001`");
    says("run: python3 quirks.py, ready: serving", "but no line matched `ready`");
}

#[test(slow, needs(Kernel, Python))]
fn a_machine_without_power_closes_no_connection() {
    let is_closed_by = |fault: &str| {
        let roles = "roles: [{ name: app, run: python3 quirks.py watch }, \
                     { name: peer, run: python3 quirks.py peer, ready: listening }]";
        let faults = format!("faults: [{fault}: {{ victims: [peer], every: 1s }}]");
        let home = home(roles, &format!("swarm: false\nrate: 5/s\nduration: 4s\n{faults}"));
        run(&home, &["--exact", "--keep"]).code(0);
        let log = home.campaign("o").join("runs/1/nodes/n1/stderr.log");
        fs::read_to_string(log).unwrap().contains("the connection was closed")
    };
    assert!(is_closed_by("kill"));
    assert!(!is_closed_by("power-cut"));
}

#[test(needs(Namespaces, Python))]
fn a_campaign_resumes_from_another_directory() {
    let home = home("run: python3 quirks.py, patience: 60s", &format!("nodes: 1\n{CALM}"));
    let out = home.path().join("o").display().to_string();
    home.chaos(&["run", "w.yaml", "-n", "2", "--out", &out, "--budget", "1ns"]).code(2);
    let elsewhere = home.path().join("elsewhere");
    fs::create_dir(&elsewhere).unwrap();
    let campaign = format!("../o/{}", names(&home.path().join("o"))[0]);
    let mut resume = home.command(&["run", "--resume", &campaign, "--budget", "1h"]);
    let ended = Ended::from(resume.current_dir(elsewhere).output().unwrap());
    assert!(ended.code(0).last_line().starts_with("✓ 2 runs valid"));
}

#[test(needs(Namespaces))]
fn a_resumed_campaign_does_not_run_the_files_of_another_directory() {
    let home = Home::with(
        "{ target: raft, duration: 300ms, invariants: [{ name: own, check: sh c.sh }] }",
    );
    home.write("c.sh", "echo wrong; exit 1");
    home.uncached("run w.yaml --sim -n 2 --no-shrink --out o --budget 1ns", &[]).code(2);
    let elsewhere = home.path().join("elsewhere");
    fs::create_dir(&elsewhere).unwrap();
    fs::write(elsewhere.join("c.sh"), "true").unwrap();
    let campaign = format!("../o/{}", names(&home.path().join("o"))[0]);
    let mut resume = home.command(&["run", "--resume", &campaign, "--budget", "1h"]);
    Ended::from(resume.current_dir(elsewhere).output().unwrap()).code(1);
}

#[test(needs(Namespaces, Python))]
fn a_campaign_whose_faults_all_fail_is_unknown() {
    let keys = "nodes: 1\nrate: 10/s\nduration: 1s\nchecks: [no-crash]\nswarm: false";
    let fault = "faults: [command: { run: 'echo no such replica; exit 3', every: 100ms }]";
    let home = home("run: python3 quirks.py, patience: 60s", &format!("{keys}\n{fault}"));
    let ended = run(&home, &["--junit", "j.xml"]).code(2);
    assert!(ended.last_line().starts_with("unknown after 1 run"), "{ended}");
    let files = [home.path().join("j.xml"), home.campaign("o").join("index.html")];
    for report in files.map(|path| fs::read_to_string(path).unwrap()).into_iter().chain([ended.out])
    {
        assert!(report.contains("(exit status: 3): no such replica"), "{report}");
    }
}

#[test]
fn a_check_that_had_nothing_to_check_is_unknown() {
    let with = |keys: &str| {
        let workload = format!("target: raft\nchecks: [linearizable, availability]\n{keys}");
        run(&Home::with(&workload), &["--sim"])
    };
    assert!(with("").code(0).words().contains("operations ✓ availability "));
    with("variants: [skip_checks: [availability]]").code(0);
    // Then no majority counts as connected.
    let asked = with("network: { loss: 1% }").code(2);
    assert!(
        asked.out.contains("`availability` is in `checks`, but had nothing to check"),
        "{asked}"
    );
}

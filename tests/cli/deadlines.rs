//! Slow is not dead: only a `recovery` that the user has stated is a deadline.

use crate::cli_support::{Ended, Home, repository};
use crate::diagnostics::{codes, reports};
use std::fs;

const SET: &str = "api: set, client: { http: { add: POST /, read: GET / } }";
const JOBS: &str = "client: { http: { submit: POST /, confirm: 'GET /${value}' } }";
const RESTART: &str = "clients: 1\nrate: 8/s\nsteps: [wait: 1s, kill: { nodes: [shop] }, wait: 100ms, start: { nodes: [shop] }]";

fn home(quirk: &str, client: &str, keys: &str) -> Home {
    let roles = format!("roles: [{{ name: shop, run: python3 -S sluggish.py {quirk} }}]");
    let home =
        Home::with(&format!("target: {{ {roles}, patience: 60s, {client} }}\n{RESTART}\n{keys}"));
    fs::copy(repository("tests/services/sluggish.py"), home.path().join("sluggish.py")).unwrap();
    home
}

fn run(quirk: &str, client: &str, keys: &str) -> Ended {
    home(quirk, client, keys).chaos(&[
        "run",
        "w.yaml",
        "--exact",
        "--seed=1",
        "--no-shrink",
        "--format=json",
    ])
}

#[test(slow, needs(Kernel, Python))]
fn every_report_has_the_time_of_a_late_recovery() {
    let reports = reports(&home("writes 40", SET, ""), "--exact --deny-warnings -v", 0);
    for report in &reports {
        let text = report.replace("<code>", "`").replace("</code>", "`");
        assert!(text.contains("served again 4"), "{report}");
        assert!(text.contains("after the `kill` fault of shop ended"), "{report}");
    }
    assert!(reports[1..].iter().all(|it| it.matches("kill of shop").count() == 1), "{reports:?}");
    let row = &serde_json::from_str::<serde_json::Value>(&reports[0]).unwrap()["recovery"][0];
    assert!(
        row["services"][0] == "shop" && row["longest"].as_u64() > Some(40_000_000_000),
        "{row}"
    );
}

#[test(slow, needs(Kernel, Python))]
fn one_attempt_may_outlast_the_default_but_no_stated_or_expected_deadline() {
    let slow = "timeouts: { attempt: 8s, operation: 9s }";
    run("hangs 1", SET, slow).code(0);
    run("hangs 1", SET, &format!("{slow}\nrecovery: 3s")).code(1);
    assert_eq!(run("reads 9", SET, "expect: recovery").code(0).json()["runs"]["invalid"], 1);
}

#[test(slow, needs(Kernel, Python))]
fn late_work_is_not_lost_work() {
    run("jobs 90", JOBS, "").code(0);
    let late = run("jobs 90", JOBS, "recovery: 30s").code(1).json();
    assert_eq!(late["failures"][0]["kind"], "confirmation: done-too-late");
    let lost = run("jobs 9999", JOBS, "").code(1).json();
    assert_eq!(lost["failures"][0]["kind"], "confirmation: never-confirmed");
}

#[test(slow, needs(Kernel, Python))]
fn a_refusal_is_blamed_on_a_fault_only_after_a_control() {
    let full = run("full 3", SET, "").code(0);
    assert!(codes(&full).contains(&"warning limit-found".to_owned()), "{full}");
    run("full 3", &SET.replace("http:", "refused: [422], http:"), "").code(0);
    run("refuses 9999", SET, "").code(1);
}

/// A busy machine makes the first run unknown instead of violated.
#[test(slow, needs(Namespaces, Kernel, Python))]
fn in_real_time_an_exact_run_settles_that_waiting_is_in_vain() {
    let home = home("reads 9999", SET, "timeouts: { attempt: 3s, operation: 3s }");
    let ended =
        home.chaos(&["run", "w.yaml", "-n2", "-j1", "--seed=1", "--no-shrink", "--format=json"]);
    assert_eq!(home.runs("reports")[1]["status"], "unknown", "its own plan has not had the time");
    assert_eq!(ended.json()["runs"]["valid"], 0, "{ended}");
    assert!(codes(&ended).contains(&"note wait-shortened".to_owned()), "{ended}");
}

#[test]
fn a_protocol_with_long_intervals_gets_more_time_to_agree_unless_settle_is_stated() {
    let run = |target: &str, keys: &str| {
        let home = Home::with(&format!(
            "target: {{ name: {target}, options: {{ interval: 4s }} }}\n{keys}"
        ));
        home.uncached("run w.yaml --sim -n 30 --seed 1 --no-shrink --fail-fast", &[])
    };
    for target in ["gossip", "multicast"] {
        run(target, "").code(0);
        run(target, "settle: 3s").code(1);
    }
}

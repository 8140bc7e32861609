//! No stored file and no output has a variable, or what a login returned.

mod planted;

use crate::cli_support::{Ended, Home, repository};
use std::fs;
use std::process::Command;

const WORKLOAD: &str = "
target:
  run: /usr/bin/python3 -S indiscreet.py
  env: [WORKERS, WORD]
  setup:
    - { request: 'POST /login pw=${WORD}', capture: { access: /access } }
    - { run: echo madeup-by-command | tr a-z A-Z, capture: { other: { pattern: '.+' } } }
  client:
    headers: { X-Who: '${access}' }
    http: { submit: 'POST /orders?as=${other}', confirm: 'GET /orders/${value}' }
nodes: 1
clients: 1
rate: 10/s
recovery: 3s
";
const RESTART: &str = "steps: [wait: 1s, kill: { nodes: [n1] }, start: { nodes: [n1] }]";
/// How all secrets start, also in Base64.
const TRACES: [&str; 2] = ["MADEUP", "TUFERVVQ"];

fn home(workload: &str) -> Home {
    let home = Home::with(workload);
    fs::copy(repository("tests/services/indiscreet.py"), home.path().join("indiscreet.py"))
        .unwrap();
    home
}

/// Also asserts that the command leaks nothing.
fn chaos(home: &Home, line: &str) -> Ended {
    let mut command = home.command(&Vec::from_iter(line.split(' ')));
    command.env("WORD", r#"MADEUP p@ss/"wörd"&!"#).env("WORKERS", "1");
    let ended = Ended::from(command.output().expect("the program starts"));
    for trace in TRACES {
        assert!(!ended.out.contains(trace) && !ended.err.contains(trace), "{ended}");
        let mut grep = Command::new("grep");
        grep.args(["-r", trace, "reports", "junit.xml"]).current_dir(home.path());
        Ended::from(grep.output().expect("grep starts")).code(1);
    }
    ended
}

const RUN: &str = "run w.yaml --exact --seed 1 --no-shrink --keep --junit junit.xml";

#[test(slow, needs(Kernel, Python))]
fn a_valid_run_stores_no_secret() {
    chaos(&home(&format!("{WORKLOAD}faults: []")), &format!("{RUN} --format json")).code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_failure_shows_no_secret_and_replays() {
    let home = home(&format!("{WORKLOAD}{RESTART}"));
    let found = chaos(&home, RUN).code(1);
    assert!(found.words().contains(r#"404 ["***", "sid=***""#), "{found}");
    assert!(found.words().contains("GET /orders/1"), "{found}");
    let run = home.campaign("reports").join(home.runs("reports")[0]["folder"].as_str().unwrap());
    chaos(&home, &format!("replay {}", run.display())).code(1);
}

#[test(slow, needs(Kernel, Python))]
fn a_setup_that_fails_shows_no_secret() {
    for (old, new, shown) in [
        ("/access", "/other", r#"{"refresh": "***", "access": "***"#),
        ("echo madeup", "echo no $WORD; exit 1; ", "no ***"),
    ] {
        let ended = chaos(&home(&WORKLOAD.replace(old, new)), RUN).code(2);
        assert!(ended.words().contains(shown), "{ended}");
    }
}

#[test(slow, needs(Kernel))]
fn the_debug_log_has_no_secret_and_does_not_reach_a_test() {
    let home = Home::new();
    let test =
        ["test", "-n", "1", "--", "sh", "-c", r#"echo "$RUST_TOKEN"; [ "$RUST_LOG" = info ]"#];
    for (filter, logs) in [("info,chaos=trace", true), ("info", false)] {
        let output =
            home.command(&test).env("RUST_LOG", filter).env("RUST_TOKEN", "hunter-22").output();
        let ended = Ended::from(output.unwrap()).code(0);
        assert_eq!(ended.err.contains("DEBUG chaos_backend"), logs, "{ended}");
        assert!(!ended.err.contains("hunter-22"), "{ended}");
    }
}

#[test(slow, needs(Kernel))]
fn the_last_lines_of_a_suspect_node_show_no_secret() {
    let home = home(
        "target: { run: echo wrong $WORD; sleep 99, env: [WORD], client: redis, patience: 1s }",
    );
    let ended = chaos(&home, RUN).code(2);
    assert!(ended.words().contains("no TCP port: `wrong ***`"), "{ended}");
}

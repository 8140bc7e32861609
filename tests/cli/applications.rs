//! An application with data of its own: the baseline, the control, and what the reports show of its requests.

use crate::cli_support::{Ended, Home, repository};
use std::fs;

const RESTART: &str = "steps: [kill: { nodes: [n1] }, start: { nodes: [n1] }]";

fn run(quirk: &str, keys: &str) -> (Home, Ended) {
    let home = Home::with(&format!(
        "target:
  run: /usr/bin/python3 orders.py {quirk}
  api: set
  client:
    headers: {{ Authorization: Bearer made-up }}
    http: {{ add: POST /orders, list: {{ request: GET /orders, value: /orders }} }}
nodes: 1
{keys}"
    ));
    fs::copy(repository("tests/services/orders.py"), home.path().join("orders.py")).unwrap();
    let ended = home.chaos(&["run", "w.yaml", "--exact", "--seed", "1", "--no-shrink"]);
    (home, ended)
}

#[test(slow, needs(Kernel, Python))]
fn data_from_before_the_run_is_valid_and_must_stay() {
    run("", RESTART).1.code(0);
    let ended = run("forgets", RESTART).1.code(1);
    assert!(
        ended.words().contains(r#""sample" existed before the run, and is missing"#),
        "{ended}"
    );
    assert!(!ended.out.contains("One client"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn writes_must_work_again() {
    let (home, ended) = run("read-only", RESTART);
    let ended = ended.code(1);
    let page = home.run_file("reports", "report.html");
    assert!(page.contains("POST /orders 1001 → 201"));
    assert!(ended.words().contains("`add` succeeded at n1 before the faults"), "{ended}");
    assert!(ended.words().contains("channel closed"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_failure_without_faults_names_its_cause_and_shows_the_requests() {
    let (home, ended) = run("pages", "faults: []\nrate: 20/s\nduration: 2s");
    let ended = ended.code(1);
    for said in [
        "was acknowledged at",
        "the list has pages of 6",
        r#"GET /orders → 200 {"orders": ["sample","#,
    ] {
        assert!(ended.words().contains(said), "{said}: {ended}");
    }
    for page in ["index.html", "runs/1/report.html"] {
        let page = fs::read_to_string(home.campaign("reports").join(page)).unwrap();
        assert!(
            page.contains("→ POST /orders")
                && page.contains("← 201")
                && page.contains("Bearer ***")
        );
        assert!(!page.contains("made-up"));
    }
    let merged = home.chaos(&["merge", "reports", "--out", "merged"]).code(1);
    assert!(merged.words().contains("the list has pages of 6"), "{merged}");
}

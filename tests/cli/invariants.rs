//! Invariants of the workload, and clients that retry.

use crate::cli_support::Home;

const FIXED: [&str; 4] = ["--", "python3", "store.py", "fixed"];

fn example() -> Home {
    Home::like("examples/invariants")
}

#[test(slow, needs(Kernel, Python))]
fn a_check_program_and_a_pattern_each_find_the_overselling() {
    let (home, line) =
        (example(), "run stock.yaml --exact --seed 1 -j 1 -n 10 --fail-fast --no-shrink");
    let checked = home.uncached(line, &[]).code(1);
    assert!(checked.words().contains("\"no overselling\" does not hold: 2"), "{checked}");
    home.uncached("run stock.yaml --exact --seed 1", &FIXED).code(0);
    let workload = home.read("stock.yaml");
    home.write("stock.yaml", &workload.replace("./not_oversold.py", "'true'"));
    let logged = home.uncached(line, &[]).code(1);
    assert!(
        logged.words().contains("does not hold: n1 logged: ASSERTION FAILED: 21 of k1"),
        "{logged}"
    );
}

#[test(slow, needs(Kernel, Python))]
fn patterns_that_had_no_line_to_check_are_named() {
    let home = example();
    let workload = home.read("stock.yaml");
    let warnings = |run: &str| {
        home.write(
            "stock.yaml",
            &workload.replace("run: python3 store.py", &format!("run: {run}")),
        );
        home.uncached("run stock.yaml --exact --seed 1 --format json", &[]).code(0).json()["warnings"].to_string()
    };
    let silent = warnings("python3 store.py fixed >/dev/null 2>&1");
    assert!(silent.contains("`never_logged` had nothing to check"), "{silent}");
    let one = warnings(
        "echo term 1; python3 store.py fixed\n  promises: { 'term (.)': term >= $1, 'votd (.)': vote = $1 }",
    );
    assert!(
        one.contains("matched `votd (.)`")
            && !one.contains("term")
            && !one.contains("never_logged"),
        "{one}"
    );
}

#[test(slow, needs(Kernel, Python))]
fn a_retried_request_keeps_its_id_and_may_take_effect_only_once() {
    let (home, line) = (example(), "run charge.yaml --exact --seed 1 -j 1 --no-shrink");
    let twice = home.uncached(line, &["-n", "10", "--fail-fast"]).code(1);
    assert!(twice.out.contains("✗ linearizable"), "{twice}");
    home.uncached(line, &[&["-n", "2"][..], &FIXED].concat()).code(0);
}

#[test]
fn a_violation_of_a_check_is_shrunk_and_a_broken_check_is_unknown() {
    let run = |command: &[&str], check: &str| {
        let keys = "target: raft\nnodes: 3\nduration: 300ms\nfaults: []\noperations: { put: 1 }";
        let home =
            Home::with(&format!("{keys}\ninvariants: [{{ name: few puts, check: sh check.sh }}]"));
        home.write("check.sh", check);
        home.chaos(&[command, &["w.yaml", "--sim", "--seed", "1"]].concat())
    };
    let shrunk =
        run(&["shrink", "--time", "30m"], "[ $(grep -c put) -lt 1 ] || { echo a put; exit 1; }")
            .code(1);
    assert!(
        shrunk.words().contains("\"few puts\" does not hold: a put shrunk to 1 operation "),
        "{shrunk}"
    );
    let broken = run(&["run"], "echo no jq >&2; exit 3").code(2);
    assert!(
        broken.words().contains("the check of `few puts` failed (exit status: 3): no jq"),
        "{broken}"
    );
}

/// The case needs a hundred operations, and trying to remove each of them uses up the budget.
#[test(slow)]
fn an_unfinished_counterexample_is_not_called_minimal_and_resuming_shrinks_it_further() {
    let keys =
        "target: raft\nnodes: 3\nrate: 200/s\nduration: 1s\nfaults: []\nchecks: [invariants]";
    let home = Home::with(&format!(
        "{keys}\ninvariants: [{{ name: short, check: test -e fixed || test $(wc -l) -lt 200 || ! echo long }}]"
    ));
    let ended = home.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "-j", "1"]).code(1);
    assert!(!ended.out.contains("minimal") && ended.out.contains("chaos shrink "), "{ended}");
    let resume = format!("run --resume {}", home.campaign("reports").display());
    let resumed = || {
        let ended = home.uncached(&resume, &[]).code(1);
        let (finding, _) = ended.out.split_once("\nreport ").unwrap();
        assert!(finding.contains("--verify") && finding.matches('✗').count() == 1, "{ended}");
        (ended.err.contains("shrinking seed 1"), finding.to_owned())
    };
    let (has_shrunk, finding) = resumed();
    assert!(has_shrunk);
    home.write("fixed", "");
    assert_eq!(resumed(), (false, finding));
}

#[test(needs(Namespaces, Python))]
fn a_pattern_sees_a_last_line_without_its_line_break() {
    let home = example();
    let workload = home.read("stock.yaml");
    let (target, _) = workload.split_once("\nnodes:").unwrap();
    let run = "run: printf BAD; python3 store.py fixed >/dev/null 2>&1";
    let keys =
        "nodes: 1\nfaults: []\nduration: 100ms\ninvariants: [{ name: good, never_logged: BAD }]";
    home.write("w.yaml", &format!("{}\n{keys}", target.replace("run: python3 store.py", run)));
    let ended = home.chaos(&["run", "w.yaml", "--no-shrink"]).code(1);
    assert!(ended.words().contains("n1 logged: BAD"), "{ended}");
}

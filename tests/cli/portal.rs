//! Logins, orders, conditions, pages, weaker guarantees and a project's own suite.

use crate::cli_support::{Ended, Home, repository};
use std::fs;

const RESTART: &str = "clients: 2\nsteps: [wait: 1s, kill: { nodes: [n1] }, wait: 300ms, start: { nodes: [n1] }, wait: 1s]";
const CALM: &str = "faults: []\nduration: 2s";
const ORDERS: &str = r#"
  setup: [{ request: POST /login, capture: { token: /access_token } }]
  client:
    headers: { Authorization: 'Bearer ${token}' }
    http:
      submit: 'POST /orders {"note": "${value}"}'
      confirm: { request: 'GET /orders/${id}', until: { /status: paid } }"#;
const NOTES: &str = "
  client: { value: /text, http: { get: 'GET /notes/${key}', put: 'PUT /notes/${key}' } }";

fn home(quirks: &str, target: &str, keys: &str) -> Home {
    let rate = if target.contains("client:") { "rate: 15/s" } else { "" };
    let home = Home::with(&format!(
        "target:\n  run: exec /usr/bin/python3 -S portal.py {quirks}{target}\nnodes: 1\n{rate}\n{keys}"
    ));
    fs::copy(repository("tests/services/portal.py"), home.path().join("portal.py")).unwrap();
    home
}

fn run(home: &Home, flags: &[&str]) -> Ended {
    home.chaos(&[&["run", "w.yaml", "--exact", "--seed", "1", "--no-shrink"], flags].concat())
}

fn says(ended: &Ended, words: &str) {
    assert!(ended.words().contains(words) || ended.err.contains(words), "{words}: {ended}");
}

#[test(slow, needs(Kernel, Python))]
fn clients_log_in_again_and_no_token_is_saved() {
    let home = home("expires", ORDERS, RESTART);
    run(&home, &["--keep"]).code(0);
    let trace = home.run_file("reports", "trace.jsonl");
    assert!(trace.contains("401 log in") && !trace.contains("secret-"));
}

#[test(slow, needs(Kernel, Python))]
fn a_lost_order_is_found_although_its_id_is_given_to_the_next() {
    says(&run(&home("forgets", ORDERS, RESTART), &[]).code(1), "got the same id");
}

#[test(slow, needs(Kernel, Python))]
fn the_trial_survives_a_slow_unique_write_and_a_handler_that_throws() {
    run(&home("strict", ORDERS, CALM), &[]).code(0);
}

#[test(slow, needs(Kernel, Python))]
fn forms_pass_on_cookies_and_captured_values() {
    let forms = r#"
  setup:
    - { request: GET /signin, capture: { csrf: { pattern: 'value="(.*?)"' } }, login: true }
    - { request: 'POST /signin csrf=${csrf}', login: true }
  client:
    http:
      submit:
        - { request: POST /carts, capture: { cart: /cart } }
        - 'PUT /carts/${cart} item=${value}'
        - 'POST /carts/${cart}/checkout'
      confirm: { request: 'GET /orders/${id}', until: { /note: '${value}' } }"#;
    run(&home("expires", forms, RESTART), &[]).code(0);
    run(&home("closes", forms, CALM), &[]).code(0);
}

#[test(slow, needs(Kernel, Python))]
fn wrong_rules_are_reported_before_any_fault() {
    for (old, new, said) in [
        (
            "POST /login",
            "POST /login wrong",
            "step 1 of `setup`: POST /login wrong → 403 wrong password",
        ),
        ("/access_token", "/jwt", "`token` cannot be captured"),
        ("[{", "[run: echo no table; exit 3, {", "(exit status: 3): no table"),
        ("paid", "payed", "a first submission is never confirmed"),
        (
            "orders/${id}', until: { /status: paid }",
            "page', until: 'note ${value}'",
            "GET /page → 200, and nothing matches `note 100000`",
        ),
        (
            "orders/${id}",
            "page",
            "or else check `confirm` and its `until`: GET /page → 200 (HTML) no order no order",
        ),
        ("orders/${id}", "orders/1", "a submission that was never made counts as done"),
    ] {
        let home = home("", &(ORDERS.replace(old, new) + "\n  patience: 2s"), "");
        says(&run(&home, &["-n", "2", "-j", "1"]).code(2), said);
        assert_eq!(
            home.runs("reports").len(),
            if said.contains("submission") || said.contains("/page") { 2 } else { 1 },
            "{said}"
        );
    }
}

#[test]
fn errors_in_the_keys_are_reported() {
    for (old, new, said) in [
        ("POST /login,", "POST /login, run: a,", "expected either `request` or `run`"),
        ("POST /login,", "POST /login, in: db,", "unknown service `db`"),
        ("POST /login,", "'POST /login ${token}',", "no earlier step captures `${token}`"),
        ("/access_token", "access_token", "expected a place such as"),
        ("{ token:", "{ tokn:", "the variable `token` is not set"),
        ("{ /status: paid }", "'('", "not a regular expression"),
        ("${id}", "${order}", "unknown place `${order}`"),
        ("  client:", "  test_results: r.xml\n  client:", "needs a command that writes them"),
        ("  client:", "  tests: make\n  client:", "they exclude `client`"),
    ] {
        says(&run(&home("", &ORDERS.replace(old, new), ""), &[]).code(64), said);
    }
    let by_id = NOTES.replacen("${key}", "${id}", 1);
    says(&run(&home("", &by_id, ""), &[]).code(64), "`submit`");
    says(&run(&home("", NOTES, "consistency: eventuall"), &[]).code(64), "unknown consistency");
    says(&run(&home("", ORDERS, "consistency: eventual"), &[]).code(64), "is not checked");
}

#[test(slow, needs(Kernel, Python))]
fn a_condition_on_the_body_decides_success() {
    says(&run(&home("errors", NOTES, CALM), &[]).code(1), "`ok: { /errors: null }`");
    run(&home("errors", &NOTES.replace("value:", "ok: { /errors: null }, value:"), CALM), &[])
        .code(0);
}

#[test(slow, needs(Kernel, Python))]
fn lists_follow_links_and_cursors() {
    let list = |rule: &str| {
        format!(
            "\n  api: set\n  client: {{ value: /items, http: {{ add: POST /list, list: {rule} }} }}"
        )
    };
    run(&home("link", &list("GET /list"), CALM), &[]).code(0);
    run(&home("", &list("{ request: 'GET /list?from=${next}', next: /cursor }"), CALM), &[])
        .code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_cache_may_lag_if_the_workload_says_so_but_must_catch_up() {
    says(&run(&home("lags", NOTES, CALM), &[]).code(1), "If reads may lag, add `consistency:");
    let weaker = |level: &str| format!("consistency: {level}\nkeys: 3\n{RESTART}");
    run(&home("lags", NOTES, &weaker("monotonic-reads")), &[]).code(0);
    says(
        &run(&home("lags", NOTES, &weaker("read-your-writes")), &[]).code(1),
        "✗ read-your-writes",
    );
    let stuck = home("lags stuck", NOTES, &format!("consistency: eventual\n{RESTART}"));
    says(&run(&stuck, &[]).code(1), "✗ eventual");
    let plan = stuck.run_file("reports", "plan.json");
    assert!(plan.contains("k20"), "the keys do not move on");
}

const SUITE: &str = "
from urllib.request import urlopen
def test_a(): urlopen('http://localhost:8000/a')
def test_b(): urlopen('http://localhost:8000/b')
def test_never(): assert False";

#[test(slow, needs(Kernel, PythonModule("pytest")))]
fn a_test_that_passed_before_the_faults_must_pass_after_them() {
    let steps = "recovery: 1s\nsteps: [kill: { nodes: [n1] }, wait: 3s, start: { nodes: [n1] }]";
    for (quirk, code) in [("", 0), ("broken", 1)] {
        let home = home(quirk, "\n  port: 8000", steps);
        home.write("test_api.py", SUITE);
        let ended = run(&home, &["--tests", "/usr/bin/python3 -m pytest -q"]).code(code);
        says(&ended, "test_never failed before the faults in at least one run");
        assert!(!ended.out.contains("printed: [tests]"), "{ended}");
        assert!(
            !ended.out.contains("no test runner") && !ended.out.contains("no connection"),
            "{ended}"
        );
        if code == 1 {
            says(&ended, "test_b passes before the faults, and fails after n1 was down for 3 s");
        }
    }
}

#[test(slow, needs(Kernel, Python))]
fn faults_begin_in_the_middle_of_a_slow_suite() {
    let home = home("", "\n  tests: sleep 60", "faults: []");
    let ended = run(&home, &["--keep"]).code(2);
    says(&ended, "no test runner reported a test");
    says(&ended, "the suite made no connection");
    let history = home.run_file("reports", "history.jsonl");
    let time =
        |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["time"].as_u64().unwrap();
    let [call, end] = history.lines().map(time).collect::<Vec<_>>()[..] else {
        panic!("{history}")
    };
    assert!((4..59).contains(&((end - call) / 1_000_000_000)), "{history}");
}

#[test(slow, needs(Kernel, Python))]
fn a_suite_must_pass_twice_without_faults() {
    let ended = run(&home("", "\n  tests: mkdir $HOME/once", ""), &["-n", "3", "-j", "1"]).code(2);
    says(&ended, "the suite fails without any fault when it runs a second time");
}

#[test(slow, needs(Namespaces, Python))]
fn init_reads_the_description_that_a_project_serves_and_tries_its_workload() {
    let home = home("", "", "");
    let ended = home.chaos(&["init", "--try", "--run", "exec /usr/bin/python3 -S portal.py"]);
    let written = home.read("workload.yaml");
    assert!(
        written.contains("capture: { token: /access_token }") && written.contains("confirm:"),
        "{ended}"
    );
    // A busy machine can make the trial unknown.
    assert!(
        ended.out.contains("works    `setup`, `confirm`, `submit`")
            || ended.out.contains("overloaded"),
        "{ended}"
    );
    home.write("workload.yaml", &written.replace("POST /login", "POST /logon"));
    says(&home.chaos(&["init", "--try"]).code(2), "POST /logon");
}

#[test(slow, needs(Namespaces, Python))]
fn init_finds_a_description_behind_a_redirect_and_notices_graphql() {
    for (quirk, said) in
        [("moved", "come from GET /shop/swagger.json"), ("graphql", "serves GraphQL at /graphql")]
    {
        let run = format!("exec /usr/bin/python3 -S portal.py {quirk}");
        says(&home("", "", "").chaos(&["init", "--try", "--run", &run]), said);
    }
}

#[test(slow, needs(Kernel, PythonModule("psycopg2")))]
fn the_shop_of_the_guide_loses_an_order_until_it_is_fixed() {
    let home = Home::new();
    std::os::unix::fs::symlink(repository("examples"), home.path().join("examples")).unwrap();
    let run = |name: &str, runs| {
        let flags = "--exact --seed 1 --fail-fast --no-shrink -j 1";
        home.uncached(&format!("run examples/orders/{name}.yaml -n {runs} {flags}"), &[])
    };
    says(&run("lost", 10).code(1), r#""status": "charging""#);
    run("fixed", 2).code(0);
}

#[test(slow, needs(Kernel, Namespaces, Mounts, Python))]
fn each_execution_of_a_suite_must_write_its_own_report() {
    let home =
        home("", "\n  tests: test -e r.xml || cp good.xml r.xml\n  test_results: r.xml", CALM);
    home.write("good.xml", r#"<testcase name="a"/>"#);
    for ended in [run(&home, &[]), home.chaos(&["run", "w.yaml"])] {
        says(&ended.code(2), "a second time: the command wrote no JUnit XML");
    }
    assert!(!home.path().join("r.xml").exists());
}

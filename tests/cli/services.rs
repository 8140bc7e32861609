//! Services as people bring them: HTTP for each client API, roles, and the way to the first verdict.

use crate::cli_support::{Ended, Home, repository};
use std::fs;

const ADD: &str = r#"'POST /items/${key} {"sku": "${value}"}'"#;
const LIST: &str = "{ request: 'GET /items/${key}', value: /all, each: /sku }";
const REMOVE: &str = "'DELETE /items/${key}/${id}'";
const NOTES: &str = r#"create: 'POST /notes {"text": "${value}"}', put: 'PUT /notes/${id} {"text": "${value}"}', get: { request: 'GET /notes/${id}', value: /text }"#;

/// A folder with the service.
fn home() -> Home {
    let home = Home::new();
    fs::copy(repository("tests/services/service.py"), home.path().join("server.py")).expect("room");
    home
}

fn with_token(home: &Home, args: &[&str]) -> Ended {
    home.command(args).env("TOKEN", "secret").output().expect("the program starts").into()
}

fn describe(home: &Home, api: &str, rules: &str, more: &str) {
    let client = format!("{{ http: {{ {rules} }}, headers: {{ Authorization: '${{TOKEN}}' }} }}");
    let target = format!("{{ api: {api}, env: [TOKEN], patience: 60s, client: {client} }}");
    home.write(
        "w.yaml",
        &format!("target: {target}\nnodes: 1\nduration: 500ms\nfaults: []\n{more}"),
    );
}

/// The correct service is valid, and the broken one violates the property.
fn judges(api: &str, rules: &str, property: &str) {
    let home = home();
    describe(&home, api, rules, &format!("recovery: 1s\nchecks: [{property}]\n"));
    let run = |runs, command| {
        let args = ["run", "w.yaml", "--exact", "--no-shrink", "--seed=1", "--fail-fast", "-j1"];
        with_token(&home, &[&args[..], &["-n", runs, "--", command]].concat())
    };
    run("1", "python3 server.py").code(0);
    let found = run("20", "python3 server.py broken").code(1);
    assert!(found.out.contains(&format!("✗ {property}")), "{found}");
}

#[test(slow, needs(Kernel, Python))]
fn notes_with_ids_from_the_server() {
    judges("kv", NOTES, "linearizable");
}

#[test(slow, needs(Kernel, Python))]
fn carts_logs_and_counters() {
    judges("set", &format!("add: {ADD}, remove: {REMOVE}, list: {LIST}"), "linearizable");
    judges("log", &format!("append: {ADD}, read: {LIST}"), "linearizable");
    judges("records", &format!("append: {ADD}, read: {LIST}"), "record-append");
    let one =
        r#"add: 'POST /items/one {"sku": 1}', read: { request: GET /items/one, value: /count }"#;
    judges("counter", one, "linearizable");
}

#[test(slow, needs(Kernel, Python))]
fn queues() {
    let next = "{ request: 'GET /next/${key}', value: /sku, id: /receipt }";
    judges("queue", &format!("enqueue: {ADD}, dequeue: {next}, ack: {REMOVE}"), "queue-delivery");
}

/// The only client has at most one request under way when the power fails.
#[test(slow, needs(Kernel, Python))]
fn dequeues_during_a_power_cut_excuse_no_loss() {
    for (quirk, code) in [("", 0), ("drops", 1)] {
        let home = Home::with(&format!(
            "
target:
  run: /usr/bin/python3 -S jobs.py {quirk}
  api: pop-queue
  client: {{ http: {{ enqueue: POST /put, dequeue: POST /get }} }}
nodes: 1
clients: 1
rate: 20/s
operations: {{ enqueue: 3, dequeue: 1 }}
duration: 20s
swarm: false
faults: [power-cut: {{ every: 8s, lasts: 6s }}]"
        ));
        fs::copy(repository("tests/services/jobs.py"), home.path().join("jobs.py")).unwrap();
        let ended =
            home.chaos(&["run", "w.yaml", "--exact", "--seed", "1", "--no-shrink"]).code(code);
        assert_eq!(ended.words().contains("✗ queue-delivery"), code == 1, "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn locks() {
    let rules =
        "acquire: 'PUT /locks/a/${value}', release: 'DELETE /locks/a/${value}', holder: GET /";
    judges("lock", rules, "linearizable");
}

#[test(slow, needs(Kernel, Python))]
fn banks_and_transactions() {
    let transfer = r#"'POST /accounts {"from": "${from}", "to": "${to}", "amount": ${amount}}'"#;
    judges("bank", &format!("transfer: {transfer}, balances: GET /accounts"), "constant-total");
    judges("txn", "txn: POST /txn, get: GET /", "serializable");
}

#[test(needs(Namespaces, Python))]
fn timeouts_follow_a_slow_server() {
    let home = home();
    describe(&home, "kv", NOTES, "keys: 1\nrecovery: 30s\n");
    let ended = with_token(&home, &["run", "w.yaml", "--", "python3 server.py slow"]);
    assert!(home.runs("reports")[0]["operations"]["ok"].as_u64() > Some(0), "{ended}");
}

const ROLES: &str = r#"
target:
  roles:
    - name: app
      run: 'echo "db at $CHAOS_DB_IPS, files: $(ls $CHAOS_SHARED)"; python3 server.py'
      faults: []
    - name: db
      run: 'sleep 0.2; touch $CHAOS_SHARED/db; echo "old, files: $(ls $CHAOS_DATA)."; touch $CHAOS_DATA/a; echo up; sleep 99'
      upgrade: 'echo "new, files: $(ls $CHAOS_DATA)."; sleep 99'
      ready: ^up
  version: echo shop 1.2
  patience: 60s
  client: { http: { get: 'GET /${key}' } }
duration: 300ms
settle: 2s
swarm: false
faults:
  - upgrade: { every: 50ms, lasts: 1ms }
"#;

#[test(slow, needs(Kernel, Python))]
fn roles_start_in_order_and_only_allowed_faults_strike_them() {
    for (more, last) in [
        ("", "new, files: a."),
        ("  - wipe: { victims: [all], every: 100ms, lasts: 1ms }", "new, files: ."),
    ] {
        let home = home();
        home.write("w.yaml", &format!("{ROLES}{more}"));
        let ended =
            home.chaos(&["run", "w.yaml", "--seed", "1", "--keep", "--no-shrink", "--exact"]);
        assert!(ended.err.contains("under test: shop 1.2"), "{ended}");
        let read = |file| home.run_file("reports", file);
        let (app, db) = (read("nodes/n1/stderr.log"), read("nodes/n2/stderr.log"));
        assert!(app.starts_with("db at 10.") && app.matches(", files: db").count() == 1, "{app}");
        assert!(!read("history.jsonl").contains("n2"), "clients talk to the first role");
        assert!(db.trim_end().ends_with(last), "{db}");
    }
}

#[test(needs(Namespaces, Python))]
fn a_new_project_gets_a_verdict_and_replays_from_another_folder() {
    let home = home();
    home.chaos(&["init", "--client", "notes"]).code(0);
    assert!(home.chaos(&["init"]).code(64).err.contains("exists already"));
    let text = home.read("workload.yaml");
    home.write(
        "workload.yaml",
        &(text.replace("duration: 5s", "duration: 300ms") + "faults: []\n"),
    );
    home.chaos(&["run", "workload.yaml", "--seed", "1", "--keep"]).code(0);
    let (run, elsewhere) = (home.campaign("reports").join("runs/1"), Home::new());
    elsewhere.chaos(&["replay", run.to_str().expect("UTF-8")]).code(0);
    assert_eq!(elsewhere.runs("reports").len(), 1);
}

#[test]
fn every_kind_of_service_gets_a_workload_that_loads() {
    for kind in ["kv", "notes", "cart", "counter", "queue", "lock", "redis"] {
        let home = Home::new();
        home.write("compose.yaml", "services: { web: { build: . }, db: { image: postgres } }");
        home.chaos(&["init", "--client", kind, "--run", "./a: '{b}' # c"]).code(0);
    }
    assert!(Home::new().chaos(&["init"]).code(64).err.contains("add --run COMMAND"));
}

#[test]
fn shipped_workloads_run_in_any_folder_and_a_file_comes_first() {
    let home = Home::new();
    for name in ["raft-kv", "workloads/raft-kv.yaml", "raft/basic-agree"] {
        home.chaos(&["run", name, "--sim", "--seed", "2"]).code(0);
    }
    assert!(home.chaos(&["run", "raft-vk"]).code(64).err.contains("did you mean `raft-kv`?"));
    home.write("raft-kv", "target: nonsense");
    assert!(home.chaos(&["run", "raft-kv"]).code(64).err.contains("`nonsense`"));
}

#[test]
fn mistakes_in_the_description_are_named() {
    for (target, said) in [
        ("run: x, client: { http: { get: GET /${key} } }", "quote it"),
        ("run: x, client: { http: { get: 'GET /${kye}' } }", "unknown place `${kye}`"),
        ("run: x, client: { http: { get: 'GET /${id}' } }", "needs a rule for `create`"),
        ("run: x, client: { http: { add: 'PUT /' } }", "those of `api: kv`"),
        ("run: x, client: { http: { get: 'GET /' }, value: v }", "such as `/data/value`"),
        ("run: x, client: redis, env: [NOT_SET]", "`NOT_SET` is not set"),
        ("run: x, client: redis, upgrade: y", "no node would be upgraded"),
        ("run: x, client: redis, roles: [{ name: a, run: x }]", "belong to a role"),
        ("client: redis, roles: [{ name: a, run: x, nodes: 0 }]", "at least 1 node"),
        ("client: redis, roles: [{ name: a, run: x, faults: [kil] }]", "unknown fault `kil`"),
    ] {
        let ended = Home::with(&format!("target: {{ {target} }}")).chaos(&["run", "w.yaml"]);
        assert!(ended.err.contains(said), "{said}: {ended}");
        ended.code(64);
    }
}

#[test(needs(Namespaces, Python))]
fn a_line_of_a_log_can_be_a_promise() {
    let home = home();
    for (term, code) in [(4, 0), (2, 1)] {
        let run = format!("echo at term 3; echo at term {term}; python3 server.py");
        let rest = r"client: { http: { get: 'GET /${key}' } }, promises: { 'term (\d+)': term >= $1 }, patience: 60s";
        home.write("w.yaml", &format!("target: {{ run: '{run}', {rest} }}\nnodes: 1\nduration: 100ms\nfaults: []\nchecks: [promises]"));
        home.chaos(&["run", "w.yaml", "--no-shrink"]).code(code);
    }
}

/// Consumers die all the time, and a new one takes longer to start than an operation may take.
#[test(slow, needs(Kernel, Python))]
fn the_start_of_a_client_program_does_not_count() {
    let home = home();
    home.write(
        "client.py",
        r#"
import json, os, sys, time
time.sleep(1.5)
for request in map(json.loads, sys.stdin):
    if request["f"] == "enqueue": os.makedirs("q/" + request["value"])
    if request["f"] == "ack": os.rmdir("q/" + request["value"])
    first = min(os.listdir("q"), default=None) if request["f"] == "dequeue" else None
    print(json.dumps({"id": request["id"], "ok": first}), flush=True)
"#,
    );
    home.write("w.yaml", "target: { run: sleep 99, client: python3 client.py, api: queue, patience: 60s }\nnodes: 1\nclients: 1\nkeys: 1\nfaults: []\noperations: { enqueue: 1, abandon: 1 }");
    fs::create_dir(home.path().join("q")).expect("room");
    home.chaos(&["run", "w.yaml", "--exact", "--seed", "1", "--no-shrink"]).code(0);
    assert_eq!(home.runs("reports")[0]["operations"]["info"], 0);
}

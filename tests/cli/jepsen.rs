//! What ports of Jepsen's tests need: client programs and consoles, own operations, and nodes that join and leave.

use crate::cli_support::{Ended, Home};
use serde_json::{Value, json};

const RULES: &str = "{ tcp: { get: 'get ${key}', put: 'put ${key} ${value}' }, missing: none }";
const CALM: &str = "nodes: 1\nclients: 1\nrate: 10/s\nfaults: []\n";

/// `keys` may begin with further ones of the target.
fn store(client: &str, keys: &str) -> Home {
    let home = Home::like("tests/cli/jepsen");
    home.write("w.yaml", &format!("target:\n  run: /usr/bin/python3 -S store.py $CHAOS_FIRST_BOOT\n  client: {client}\n{keys}"));
    home
}

fn program(habit: &str) -> String {
    format!("/usr/bin/python3 -S client.py '{habit}'")
}

fn run(home: &Home) -> Ended {
    home.uncached("run w.yaml --exact --seed 1 -j 1 --no-shrink --no-regressions --keep", &[])
}

/// A failed campaign prints its statistics only then.
fn run_verbose(home: &Home) -> Ended {
    home.uncached("run w.yaml --exact --seed 1 -j 1 --no-shrink --no-regressions --keep -v", &[])
}

fn saved(home: &Home, file: &str) -> String {
    home.run_file("reports", file)
}

fn completions(home: &Home, kind: &str) -> Vec<Value> {
    let history = saved(home, "history.jsonl");
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    events.filter(|event| event["type"] == kind).collect()
}

#[test(slow, needs(Kernel, Python))]
fn only_requests_to_a_paused_node_time_out_and_sticky_clients_stay_there() {
    let steps = "nodes: 3\nclients: 3\nrate: 30/s\nsteps:
  - inject: { fault: { pause: {} }, nodes: [n2] }
  - await: { for: writes, count: 60, not: [n2], within: 15s }";
    for (client, sticky) in [(program("pass"), false), (RULES.to_owned(), true)] {
        let home = store(&client, &format!("sticky: {sticky}\n{steps}"));
        run(&home).code(0);
        let unknown = completions(&home, "info");
        assert!(
            !unknown.is_empty() && unknown.iter().all(|event| event["node"] == "n2"),
            "{unknown:?}"
        );
        // The probe and the reader are clients 3 and 4.
        let is_at_home = |event: &Value| match event["process"].as_u64().unwrap() % 5 {
            client @ 0..3 => event["node"] == format!("n{}", client + 1),
            _ => true,
        };
        assert_eq!(completions(&home, "ok").iter().all(is_at_home), sticky);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_late_response_is_recorded() {
    let home = store(&program(r#"time.sleep(2 * (request["id"] == 8))"#), CALM);
    run(&home).code(0);
    assert_eq!(completions(&home, "ok").len(), completions(&home, "invoke").len());
}

#[test(slow, needs(Kernel, Python))]
fn the_error_of_a_client_that_dies_hangs_or_prints_garbage_shows_the_exchange() {
    for (habit, said) in [
        ("1 / 0", r#"ended on `get "k1"`: ZeroDivisionError"#),
        ("time.sleep(999)", r#"did not respond in time to `get "k1"`"#),
        ("print(dir, flush=True)", r#"answered `<built-in function dir>` to `get "k1"`"#),
        (r#"request["id"] = 0"#, "has another `id`"),
    ] {
        let ended = store(&program(habit), CALM)
            .uncached("run w.yaml --exact --seed 1 -j 1 -n 50", &[])
            .code(2);
        assert!(
            ended.words().contains(said) && ended.words().contains("unknown[client-"),
            "{ended}"
        );
    }
}

#[test(slow, needs(Kernel, Python))]
fn the_result_of_an_own_operation_reaches_the_check_and_no_built_in_one() {
    let rules = RULES.replace("{ get", "{ stats: { request: stats x, value: '' }, get");
    let beside = "operations: { get: 1, put: 1, stats: 1 }";
    for (client, keys, forbidden, code) in [
        (program("pass"), beside, "0.7", 0),
        (rules, beside, "0.5", 1),
        (
            program(r#"assert request["f"] in ("stats", "dump")"#),
            "  api: none\noperations: { stats: 1 }\nread: dump",
            "0.7",
            0,
        ),
    ] {
        let home = store(
            &client,
            &format!(
                "{keys}\n{CALM}invariants: [{{ name: load, check: '! grep -Fm1 {forbidden}' }}]"
            ),
        );
        run(&home).code(code);
        let stats = completions(&home, "ok").into_iter().find(|event| event["f"] == "stats");
        assert_eq!(stats.unwrap()["value"], json!([["load", "0.5"]]));
    }
}

#[test]
fn errors_in_own_operations_and_consoles_name_their_fix() {
    for (client, keys, said) in [
        ("./client", "operations: { gte: 1 }", "did you mean `get`"),
        ("./client", "operations: { PUT: 1 }", "did you mean `put`"),
        ("./client", "operations: { enqueue: 1 }", "unknown operation `enqueue`"),
        ("./client", "operations: { '<b>old': 1 }", "expected letters"),
        ("./client", "  api: none\noperations: { scan: 1 }", "add `read: NAME`"),
        ("redis", "operations: { scan: 1 }", "unknown operation `scan`"),
        (RULES, "operations: { scan: 1 }", "no way to do `scan`"),
        ("{ console: true, tcp: { get: a } }", "", "needs rules in `command`"),
        ("{ console: true, command: { get: 'cli ${key}' } }", "", "move `${key}`"),
        (
            r#"{ console: true, command: { get: { request: cli, input: "a\nexit" } } }"#,
            "",
            "of one line",
        ),
    ] {
        let ended = store(client, keys).chaos(&["run", "w.yaml"]).code(64);
        assert!(ended.err.contains(said), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_console_stays_open_whatever_else_it_prints() {
    // A banner or a trailer that is taken for a response gives a value that nobody wrote.
    for (is_open, prompt, trailer) in
        [(true, "db> ", ""), (true, "", ""), (true, "", "OK, 1 row"), (false, "", "")]
    {
        let console =
            format!(r#"/usr/bin/python3 -S client.py console "$1" "{prompt}" "{trailer}""#);
        let script = if is_open { console } else { format!("{console} 2>/dev/null | tail -1") };
        let rule = |input: &str| json!({ "request": format!("sh -c '{script}' - ${{address}}"), "input": input });
        let rules = json!({ "get": rule("get ${key}"), "put": rule("put ${key} ${value}") });
        let home = store(
            &json!({ "console": is_open, "command": rules, "missing": "none" }).to_string(),
            CALM,
        );
        let ended = run(&home).code(0);
        assert_eq!(ended.words().contains("costly-clients"), !is_open, "{ended}");
        assert_eq!(completions(&home, "ok").len(), completions(&home, "invoke").len());
    }
}

#[test(slow, needs(Kernel, Python))]
fn nodes_join_a_founder_that_serves_and_again_when_they_have_lost_their_data() {
    let home = store(RULES, "  first_boot: { bootstrap: slow, join: join $CHAOS_ID }\nnodes: 2\nclients: 1\nrate: 5/s\nsteps:
  - inject: { fault: { kill: { victims: [n1], lasts: 10ms } } }
  - wait: 1s
  - inject: { fault: { wipe: { victims: [n1], lasts: 10ms } } }
  - wait: 1s");
    run(&home).code(0);
    let starts =
        |node| saved(&home, &format!("nodes/{node}/stderr.log")).replace("arguments: ", "");
    assert_eq!(starts("n1"), "slow alone\nfounded\njoin n1 founded\n");
    assert_eq!(starts("n2"), "join n2 founded\n");
}

#[test(slow, needs(Kernel, Python, Program("busybox")))]
fn a_node_may_exit_only_while_a_command_owns_its_downtime() {
    let panic = "run: echo panic now | busybox nc $CHAOS_IP $CHAOS_PORT";
    for (keys, code) in [
        (panic.to_owned(), 1),
        (format!("{panic}, restart: true"), 0),
        ("run: 'true', restart: true, heal: 'cd $CHAOS_DATA; rm state; mkdir state'".to_owned(), 1),
        (format!("{panic}, restart: true, heal: 'false', timeout: 1s"), 2),
    ] {
        let steps =
            format!("[inject: {{ fault: {{ command: {{ {keys}, lasts: 200ms }} }} }}, wait: 1s]");
        let ended = run(&store(RULES, &format!("nodes: 1\nclients: 1\nrate: 5/s\nsteps: {steps}")))
            .code(code);
        assert_eq!(ended.words().contains("✗ no-crash"), code == 1, "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_history_that_leaves_the_guest_in_parts_is_whole_and_reproduces() {
    let habit = r#"ask = ("x" * 100000).format"#;
    let keys = "  api: none\noperations: { dump: 1 }\nread: dump\nduration: 12s\ninvariants: [{ name: a, check: 'grep -c invoke; exit 1' }]";
    let home = store(&program(habit), &format!("{keys}\n{CALM}"));
    run(&home).code(1);
    let indexes = Vec::from_iter(
        completions(&home, "ok").iter().map(|event| event["index"].as_u64().unwrap()),
    );
    assert!(
        indexes.len() > 100
            && indexes.is_sorted()
            && indexes.last() == Some(&(indexes.len() as u64 * 2 - 1))
    );
    assert!(saved(&home, "verdict.json").contains("alike"));
}

#[test(slow, needs(Kernel, Python))]
fn after_a_restart_an_own_operation_must_work_and_a_broken_client_is_not_the_servers_fault() {
    let keys = "operations: { get: 1, put: 1, stats: 1 }\ninvariants: [{ name: a, check: 'true' }]\nnodes: 1\nrecovery: 2s
steps: [inject: { fault: { command: { run: touch broken, restart: true, lasts: 10ms } } }, wait: 1s]";
    let is_broken = r#"__import__("os").path.exists("broken")"#;
    for (habit, code, said) in [
        (
            format!(r#"request["address"] += "9" * ({is_broken} and request["f"] == "stats")"#),
            1,
            "✗ recovery",
        ),
        (format!(r#"socket.gethostbyname("n1"); assert not {is_broken}"#), 2, "client-exits"),
    ] {
        let ended = run_verbose(&store(&program(&habit), keys)).code(code);
        assert!(ended.words().contains(said) && ended.words().contains("1 restart"), "{ended}");
    }
}

#[test(slow, needs(Kernel))]
fn same_set_reads_each_node_that_serves() {
    for (at_n1, at_n2, code) in
        [("", "", 0), ("head -3", "", 1), ("", "head -3", 1), ("false", "", 0)]
    {
        let home = Home::with("target:
  run: sleep 999
  api: set
  client: { command: { add: 'sh add ${key} ${value}', read: 'sh read ${key} ${node}' }, redirect: 1 }
nodes: 2\nkeys: 1\nrate: 10/s\noperations: { add: 1 }\nfaults: []\nchecks: [same-set]\nsettle: 100ms");
        home.write("add", "echo $2 >> $1");
        home.write("read", &format!("case $2 in n1) f='{at_n1}';; *) f='{at_n2}';; esac; touch $1; all=$(${{f:-cat}} $1) && echo [$all] | tr ' ' ,"));
        let ended = run_verbose(&home);
        assert_eq!(ended.words().contains("✗ same-set"), code == 1, "{ended}");
        assert!(
            ended.words().contains(if code == 0 { "✓ same-set" } else { "same-set (" }),
            "{ended}"
        );
    }
}

#[test(slow, needs(Kernel))]
fn same_set_waits_for_a_node_without_missing_a_stated_deadline() {
    for (at_n2, code) in [("[ $(cat asked | wc -l) -gt 4 ] && echo []", 1), ("false", 0)] {
        let home = Home::with("target:
  run: sleep 999
  api: set
  client: { command: { add: 'sh add ${value}', read: 'sh read-${node}' }, redirect: 1 }
nodes: 2\nkeys: 1\nrate: 10/s\noperations: { add: 1 }\nfaults: []\nchecks: [same-set, recovery]\nsettle: 100ms\nrecovery: 3s");
        home.write("add", "echo $1 >> set; : > asked");
        home.write("read-n1", "touch set; echo [$(cat set)] | tr ' ' ,");
        home.write("read-n2", &format!("echo >> asked; {at_n2}"));
        let ended = run_verbose(&home);
        assert_eq!(ended.words().contains("✗ same-set"), code == 1, "{ended}");
        assert!(
            ended.words().contains(if code == 0 { "✓ same-set" } else { "same-set (" })
                && !ended.words().contains("✗ recovery"),
            "{ended}"
        );
    }
}

/// An example of the guide is valid, and violates a property after these edits of a file.
fn example(name: &str, keys: &str, file: &str, edits: &[(&str, &str)], property: &str) {
    let home = Home::like("examples/jepsen");
    home.write("w.yaml", &(home.read(name) + keys));
    run(&home).code(0);
    for (old, new) in edits {
        assert!(home.read(file).contains(old), "{old}");
        home.write(file, &home.read(file).replace(old, new));
    }
    let ended = run(&home).code(1);
    assert!(ended.words().contains(&format!("✗ {property}")), "{ended}");
}

#[test(slow, needs(Kernel, Program("etcd"), Program("etcdctl")))]
fn the_example_of_membership_changes() {
    let edits = [
        ("run: sh member.sh remove", "run: 'true'"),
        ("heal: ", "heal: echo --force-new-cluster > $CHAOS_DATA/flags # "),
    ];
    example("members.yaml", "", "w.yaml", &edits, "no-crash");
}

#[test(slow, needs(Kernel, Program("etcd"), Program("etcdctl")))]
fn the_example_of_joining() {
    let edits = [("$(sh member.sh add)", "--initial-cluster $CHAOS_ID=http://$CHAOS_IP:2380")];
    example("joins.yaml", "", "w.yaml", &edits, "election-safety");
}

#[test(slow, needs(Kernel, Program("etcd"), PythonModule("etcd3")))]
fn the_example_of_watches() {
    let steps =
        "steps: [wait: 1s, kill: { nodes: [n1] }, wait: 4s, start: { nodes: [n1] }, wait: 8s]";
    example(
        "watches.yaml",
        steps,
        "watch.py",
        &[("events[-1].mod_revision + 1", "0")],
        "invariants",
    );
}

#[test(slow, needs(Kernel, Program("etcd"), PythonModule("etcd3")))]
fn the_example_of_a_grpc_console() {
    let steps = "steps: [cut: { nodes: [follower], as: away }, send: { op: put, not: [away] }, send: { op: get, to: away }]";
    example(
        "grpc.yaml",
        steps,
        "console.py",
        &[("serializable=False", "serializable=True")],
        "linearizable",
    );
}

#[test(slow, needs(Kernel, Program("pg_ctlcluster"), PythonModule("psycopg2")))]
fn the_example_of_list_append() {
    let edits = [(" -c default_transaction_isolation=serializable", "")];
    example("append.yaml", "", "w.yaml", &edits, "serializable");
}

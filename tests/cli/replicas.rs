//! Clusters on localhost, and their elections.

use crate::cli_support::{Home, repository};
use std::fs;

fn probed(faults: &str) -> Home {
    let home = Home::with(&format!(
        "
target:
  run: /usr/bin/python3 -S probe.py $CHAOS_NUMBER
  localhost: [[8001, 9001], [8002, 9002]]
  client: /usr/bin/python3 -S probe.py client
  api: unique-ids
  patience: 1m
clients: 1
rate: 2/s
{faults}"
    ));
    home.write("probe.py", include_str!("replicas/probe.py"));
    home
}

#[test(needs(Namespaces, Python))]
fn a_client_reaches_a_node_on_localhost_and_the_next_run_finds_its_ports_free() {
    let home = probed("faults: []\nduration: 500ms\ntimeouts: { attempt: 1m, operation: 1m }");
    home.chaos(&["run", "w.yaml", "-n", "2", "-j", "1"]).code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_peer_outside_the_shared_localhost_is_named_and_no_violation() {
    for (hosts, ports, code, said) in [
        ("::1", "5002", 2, "n1 cannot reach n2 at `[::1]:5002`"),
        ("127.0.1.1", "5002", 2, "n1 cannot reach n2 at `127.0.1.1:5002`"),
        ("127.0.0.1", "6002", 2, "add 5002 to those of n2"),
        ("127.0.0.1", "[6002, 5002]", 0, "agreement"),
        ("::1 127.0.0.1", "5002", 0, "agreement"),
        ("", "5002", 1, "agreement"),
    ] {
        let home = Home::with(&format!(
            "
target:
  run: /usr/bin/python3 -S follow.py $CHAOS_NUMBER {hosts}
  localhost: [5001, {ports}]
  follows: follows (.)
faults: []"
        ));
        home.write("follow.py", include_str!("replicas/follow.py"));
        let ended = home.uncached("run w.yaml --exact --seed 1 --no-shrink", &[]).code(code);
        assert!(ended.words().contains(said), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn on_localhost_a_partition_is_silent_and_a_dead_peer_refuses() {
    let home = probed(
        "steps: [wait: 1s, cut: { nodes: [n1] }, wait: 2s, heal, wait: 1s, kill: { nodes: [n2] }, wait: 1s, start: { nodes: [n2] }, wait: 1s]",
    );
    home.uncached("run w.yaml --exact --seed 1 --keep", &[]).code(0);
    let log = home.run_file("reports", "nodes/n1/stderr.log");
    let mut lines = log.lines();
    for wanted in ["echo 30000 127.0.0.1 9002", "imeout", "read 200000", "Refused", "read 200000"] {
        assert!(lines.any(|line| line.contains(wanted)), "{wanted}: {log}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn on_localhost_both_switches_inject_faults_and_capture_packets() {
    // The kernel forges the resets, and the tester splits the segments.
    let home = probed(
        "
steps:
  - inject: { fault: { split: { from: n2, share: 100%, lasts: 2s } } }
  - wait: 3s
  - inject: { fault: { reset: { victims: [n2], share: 100%, lasts: 1s } } }
  - wait: 2s",
    );
    home.uncached("run w.yaml --exact --seed 1 --keep", &[]).code(0);
    let run = home.campaign("reports").join("runs/1");
    let log = fs::read_to_string(run.join("nodes/n1/stderr.log")).unwrap();
    let (before, after) = log.split_once("ConnectionResetError").expect(&log);
    assert!(before.matches("read 200000").count() > 5 && !before.contains("imeout"), "{log}");
    assert!(after.contains("read 200000"), "{log}");
    let logs = ["logs", run.to_str().unwrap(), "--topics", "send", "--width", "400"];
    let story = home.chaos(&logs).code(0).words();
    assert!(story.contains("→n1 RST (injected by a fault)"), "{story}");
    assert!(
        story.contains("dropped by fault 1") && !story.contains("dropped by fault 0"),
        "{story}"
    );
}

#[test(slow, needs(Kernel, Python))]
fn an_election_without_clients_is_checked_and_a_wrong_rule_is_no_violation() {
    let read = |name| fs::read_to_string(repository("examples/election").join(name)).unwrap();
    let workload = read("bully.yaml").replace("python3", "/usr/bin/python3 -S")
        + "recovery: 10s\nsteps: [wait: 1s, cut: { nodes: [n3] }, wait: 4s, heal]";
    for (old, new, code, said) in [
        ("", "", 1, "n1, n2 followed n2, and n3 followed n3"),
        ("NUMBER", "NUMBER --fixed", 0, "agreement"),
        ("$CHAOS_NUMBER", "${CHAOS_ID#n}", 2, "names: '${number}'"),
        (
            "follows: 'the coordinator is (\\d+)'",
            "leader: coordinator",
            2,
            "nothing says who still leads",
        ),
        ("follows: 'the", "leader: coordinator\n  follows: 'no", 2, "check `follows`"),
        ("recovery: 10s", "nodes: 2", 64, "one entry for each of the 2 nodes"),
    ] {
        let home = Home::with(&workload.replace(old, new));
        home.write("bully.py", &read("bully.py"));
        let ended = home.uncached("run w.yaml --exact --seed 1 --no-shrink", &[]).code(code);
        assert!(ended.words().contains(said) || ended.err.contains(said), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_status_request_shows_two_leaders_of_a_term() {
    for (term, violated) in [("7", "election-safety"), ("$CHAOS_NUMBER", "termination")] {
        let home = Home::with(&format!(
            "
target:
  run: cd $CHAOS_DATA; echo [true,{term}] > status; exec /usr/bin/python3 -Sm http.server $CHAOS_PORT
  status: {{ request: GET /status, leads: {{ /0: true }}, term: /1 }}
nodes: 2
duration: 500ms
faults: []"
        ));
        let ended = home.uncached("run w.yaml --exact --seed 1 --no-shrink -v", &[]).code(1);
        assert!(ended.out.contains(&format!("✗ {violated}")), "{ended}");
        assert_eq!(ended.words().contains("election-safety (2 elections)"), term != "7", "{ended}");
    }
}

#[test(slow, needs(Kernel))]
fn a_leader_that_has_become_sleep_may_have_exited() {
    let home = Home::with(
        "target: { run: exec sh node.sh, ready: ^up, leader: '^leads (\\d+)', steps_down: ^down }\n\
         nodes: 2\nchecks: [one-leader]\nsteps: [wait: 3s]",
    );
    for (seconds, code) in [(1, 2), (999, 1)] {
        let first = format!("sh -c 'echo leads 1; exec sleep {seconds}'");
        let node = format!("if [ $CHAOS_ID = n1 ]; then {first}; else sleep 1.1; echo leads 2; fi");
        home.write("node.sh", &format!("echo up; {node}; exec sleep 9999"));
        home.uncached("run w.yaml --exact -n 1 --seed 1 --no-shrink", &[]).code(code);
    }
}

//! Bugs that need many bytes, nodes that start apart, or a name that vanishes; and the cost of a known finding.

use crate::cli_support::{Ended, Home, says};
use serde_json::Value;

const STORE: &str = "client: { tcp: { get: '${key}', put: '${key} ${value}' }, missing: none }";
const SEARCH: &str = "-n auto --fail-fast --no-shrink";

fn run(workload: &str, flags: &str) -> (Home, Ended) {
    let home = Home::with(workload);
    home.write("node.py", include_str!("dimensions/node.py"));
    let ended = home.uncached(format!("run w.yaml --exact --seed 1 -j 1 {flags}").trim_end(), &[]);
    (home, ended)
}

fn node(arguments: &str) -> String {
    format!("run: exec /usr/bin/python3 -S node.py {arguments}")
}

#[test(slow, needs(Kernel, Python))]
fn the_name_of_a_dead_leader_vanishes() {
    let election = |variant: &str, keys: &str| {
        let run = node(&format!("standby {variant}"));
        format!("target: {{ {run}, leader: I lead, steps_down: I follow }}\nnodes: 3\n{keys}")
    };
    says(&run(&election("bug", ""), SEARCH).1.code(1), "termination/no-leader@vanish");
    let steps = |fault: &str| {
        format!(
            "steps: [wait: 2s, inject: {{ fault: {{ {fault}: {{}} }}, nodes: [n1], as: old }}, \
             await: {{ for: leader, not: [n1], within: 30s }}, end: old, await: {{ for: leader, nodes: [n1], within: 30s }}, wait: 2s]"
        )
    };
    run(&election("bug", &steps("vanish")), "--no-shrink").1.code(1);
    run(&election("bug", &steps("kill")), "").1.code(0);
    run(&election("fixed", &steps("vanish")), "").1.code(0);
}

#[test(slow, needs(Kernel, Python))]
fn the_nodes_of_a_role_meet_at_a_paused_dependency() {
    let search = |variant: &str| {
        let (app, db) = (node(&format!("app {variant}")), node("registry"));
        let roles =
            format!("[{{ name: app, nodes: 2, {app} }}, {{ name: db, {db}, ready: listening }}]");
        let keys = "duration: 1s\nrate: 10/s\nfaults: [pause: {}]";
        run(&format!("target: {{ roles: {roles}, {STORE} }}\n{keys}"), SEARCH).1
    };
    says(&search("bug").code(1), "pause of db in the first boot");
    search("fixed").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_node_that_gives_up_on_a_late_peer_does_not_lower_the_baseline() {
    let search = |variant: &str| {
        let target = format!("{{ {}, {STORE} }}", node(&format!("replica {variant}")));
        let keys = "nodes: 2\nduration: 1s\nrate: 10/s\nfaults: [pause: {}]";
        run(&format!("target: {target}\n{keys}"), "-n 5 --fail-fast --no-shrink").1
    };
    says(&search("bug").code(1), "recovery/did-not-serve");
    search("fixed").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_disk_that_fills_up_without_a_fault_is_no_violation() {
    let target = format!("{{ {}, {STORE}, disk: 256MiB }}", node("hoarder"));
    let workload = format!("target: {target}\nnodes: 1\nfaults: [disk: {{ kinds: [slow] }}]");
    says(&run(&workload, "-n 1").1.code(2), "is full without a fault: add `disk: 512MiB`");
}

#[test(slow, needs(Kernel, Python))]
fn a_crash_hits_the_rotation_of_a_large_log() {
    let workload =
        format!("target: {{ {}, {STORE} }}\nnodes: 1\nfaults: [kill: {{}}]", node("log"));
    says(&run(&workload, SEARCH).1.code(1), "lost-write@restart");
}

fn stuck(keys: &str) -> (Vec<Value>, Ended) {
    let keys =
        format!("nodes: 1\nkeys: 2\nrate: 20/s\nmax_value_size: 0B\nfaults: [kill: {{}}]\n{keys}");
    let (home, ended) =
        run(&format!("target: {{ {}, {STORE} }}\n{keys}", node("stuck")), "-n 8 --no-shrink");
    (home.runs("reports"), ended)
}

#[test(slow, needs(Kernel, Python))]
fn a_repetition_stops_waiting_and_is_unknown_or_accepted() {
    let (runs, found) = stuck("");
    says(&found.code(1), "like an earlier run with `recovery/did-not-serve@restart`");
    let is_repetition = |run: &&Value| run["progress"]["spent"]["is_repetition"] == true;
    assert!(runs.iter().filter(is_repetition).all(|run| run["status"] == "unknown"));
    let (runs, accepted) = stuck("accept: { recovery/did-not-serve@restart: known }");
    accepted.code(0);
    let has_trials = |run: &&Value| run["progress"]["spent"]["probe_cost"].as_u64() > Some(0);
    let failed = Vec::from_iter(runs.iter().filter(|run| run["status"] == "invalid"));
    assert!(failed.iter().copied().filter(has_trials).count() < failed.len(), "{runs:?}");
}

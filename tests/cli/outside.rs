//! Responses that a specification defines: Redis's redirects, and an HTTP body without a length.

use crate::cli_support::Home;
use std::fs;

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_redis_cluster_is_followed_through_moved_and_ask() {
    let target = "{ run: sh migrating.sh, client: redis, ready: joined, patience: 60s }";
    let home =
        Home::with(&format!("target: {target}\nnodes: 3\nkeys: 5\nduration: 1s\nfaults: []"));
    home.write("migrating.sh", include_str!("outside/migrating.sh"));
    home.uncached("run w.yaml --exact --seed 1 --keep --deny-warnings", &[]).code(0);
    let history = home.run_file("reports", "history.jsonl");
    assert!(history.contains(r#""ok""#), "{history}");
    assert!(!history.contains(r#""info""#) && !history.contains(r#""fail""#), "{history}");
    let log = fs::read(home.campaign("reports").join("runs/1/nodes/n1/stderr.log")).unwrap();
    assert!(String::from_utf8_lossy(&log).contains("\nOK\nOK\n"), "no slot migrates");
}

#[test(slow, needs(Kernel, Program("node")))]
fn a_body_that_a_kill_may_have_truncated_is_unknown_but_a_status_counts() {
    let run = |habit: &str| {
        let home = Home::with(&format!(
            "target:
  run: node lengthless.js {habit}
  client: {{ http: {{ get: 'GET /${{key}}', put: 'GET /${{key}}/${{value}}' }} }}
nodes: 1
keys: 1
clients: 4
duration: 5s
swarm: false
timeouts: {{ attempt: 1s, operation: 2s }}
faults: [kill: {{ every: 1s, lasts: 100ms }}]"
        ));
        home.write("lengthless.js", include_str!("outside/lengthless.js"));
        let ended = home.uncached("run w.yaml --exact --seed 1 -n 1 --keep --no-shrink", &[]);
        (home, ended)
    };
    let (_home, correct) = run("stores");
    correct.code(0);
    let (_home, broken) = run("forgets");
    assert!(broken.code(1).out.contains("linearizable"));
}

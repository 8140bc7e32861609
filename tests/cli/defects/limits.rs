//! Quotas, sessions that expire, slow starts and weaker promises. Each correct server has a broken twin.

use super::evidence::STORE;
use super::{RESTART, TCP, run, says, server};
use crate::cli_support::Home;

const KILL: &str = "kill: { nodes: [n1] }, start: { nodes: [n1] }";

#[test(slow, needs(Kernel, Python))]
fn a_quota_is_a_limit_unless_only_a_fault_brings_it() {
    let limited = |habits: &str, declared: &str, rate: u32| {
        let rules = "http: { get: 'GET /get', put: 'GET /put/-/${value}' }";
        let keys = format!(
            "nodes: 1\nrate: {rate}/s\nduration: 3s\nswarm: false\nfaults: [kill: {{ every: 1s, lasts: 10ms }}]"
        );
        let client = format!("{{ {rules}, refused: [{declared}] }}");
        run(&server(&format!("limits.py {habits}"), &client, &keys), "--exact")
    };
    for declared in ["429", ""] {
        says(&limited("quota", declared, 80).code(0), "warning[limit-found] `get` worked after");
    }
    limited("quota", "429", 5).code(0);
    let client = "{ http: { get: 'GET /get', put: 'GET /put/-/${value}' }, refused: [429] }";
    let keys = format!("nodes: 1\nsteps: [send: {{ op: put }}, {KILL}]");
    let stuck = run(&server("limits.py stuck", client, &keys), "--exact").code(1);
    says(&stuck, "n1 declined `GET /get`: 429 no requests left");
    says(&limited("quota fails", "", 80).code(1), "✗ recovery");
}

#[test(slow, needs(Kernel, Python))]
fn an_expired_token_is_renewed_or_else_unknown() {
    let campaign = |habits: &str, step: &str, name: &str| {
        let client = format!(
            "{{ http: {{ get: 'GET /get/${{{name}}}', put: 'GET /put/${{{name}}}/${{value}}' }} }}\n  \
             setup: [{{ {step}, capture: {{ {name}: '(until-\\d+)' }} }}]"
        );
        let keys = format!("nodes: 1\nsteps: [{KILL}, wait: 25s]");
        run(&server(&format!("limits.py expires {habits}"), &client, &keys), "--exact")
    };
    let command = "run: /usr/bin/python3 -S limits.py token";
    campaign("", "request: GET /login", "ticket").code(0);
    campaign("", command, "token").code(0);
    says(&campaign("forgets", command, "token").code(1), "lost-write");
    says(&campaign("", command, "ticket").code(2), "add `login: true`");
    campaign("", &format!("{command}, login: true"), "ticket").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_repeated_login_does_not_carry_the_expired_token() {
    let client = "{ headers: { Authorization: '${token}' }, \
                  http: { get: 'GET /get/${token}', put: 'GET /put/${token}/${value}' } }\n  \
                  setup: [{ request: GET /login, capture: { token: '(until-\\d+)' } }]";
    let keys = format!("nodes: 1\nsteps: [{KILL}, wait: 25s]");
    run(&server("limits.py expires strict", client, &keys), "--exact").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_session_that_ends_with_a_restart_is_unknown_if_no_step_is_known_to_log_in() {
    let campaign = |habit: &str, key: &str| {
        let client = format!(
            "{{ http: {{ get: 'GET /get/${{k}}', put: 'GET /put/${{k}}/${{value}}' }} }}\n  \
             setup: [{{ request: GET /hello, capture: {{ k: '(until-\\d+)' }}{key} }}]"
        );
        let keys = format!("nodes: 1\nsteps: [send: {{ op: put }}, {KILL}]");
        run(&server(&format!("limits.py evicts {habit}"), &client, &keys), "--exact")
    };
    says(&campaign("", "").code(2), "give them `login: true`");
    campaign("", ", login: true").code(0);
    says(&campaign("", ", login: false").code(1), "✗ recovery");
    says(&campaign("forgets", "").code(1), "✗ recovery");
}

#[test(slow, needs(Kernel, Python))]
fn a_session_that_expires_during_a_slow_restart_is_unknown() {
    let client = "{ http: { get: 'GET /get/${ticket}', put: 'GET /put/${ticket}/${value}' } }\n  \
                  setup: [{ request: GET /login, login: false, capture: { ticket: '(until-\\d+)' } }]";
    let keys = "nodes: 1\nsteps: [send: { op: put }, kill: { nodes: [n1] }, wait: 10ms]";
    let workload = server("limits.py expires", client, keys).replace("exec", "sleep 30; exec");
    says(&run(&workload, "--exact").code(2), "[refused-without-faults]");
}

#[test(slow, needs(Kernel, Python))]
fn the_search_outwaits_the_window_after_a_restart() {
    let campaign = |habit: &str, runs: &str| {
        let keys = "nodes: 1\nmay_lose: 31s\nfaults: [kill: {}]";
        let workload = server(&format!("habits.py store flush lazy {habit}"), STORE, keys);
        run(&workload, &format!("--exact --fail-fast -n {runs}"))
    };
    says(&campaign("once", "auto").code(1), "before the next crash, and `may_lose` is 31s");
    says(&campaign("", "9 -v").code(0), "a crash may lose its last 31s");
}

#[test(slow, needs(Kernel, Python))]
fn the_search_exposes_a_store_that_saves_only_at_the_next_write() {
    let keys = "nodes: 1\nmay_lose: 31s\nrate: 20/s\nfaults: [kill: {}]";
    let workload = server("habits.py store trails", STORE, keys);
    says(&run(&workload, "--exact --fail-fast -n auto").code(1), "`may_lose` is 31s");
}

#[test(slow, needs(Kernel))]
fn a_failover_may_lose_only_the_stated_time() {
    // n1 copies the data to the standby n2, which takes over when n1 is silent for a second.
    const NODE: &str = "mkdir -p live copy
case $CHAOS_ID in
  *1) while sleep 0.3; do touch beat; [ -e promoted ] || cp -r live/. copy; done;;
  *) sleep 1; while rm beat; do sleep 1; done; touch promoted; rm -f live/*; cp -r copy/. live; exec sleep 999;;
esac";
    const WORKLOAD: &str = "target:
  run: sh node.sh
  client:
    missing: none
    command:
      get: sh -c 'cat live/$1 2>/dev/null || echo none' - ${key}
      put: sh -c 'echo $2 > live/$1' - ${key} ${value}
nodes: 2
keys: 1
may_lose: 1s
checks: [linearizable]
steps:
  - wait: 2s
  - send: { op: put }
  - wait: 2s
  - send: { op: put }
  - inject: { fault: { pause: { lasts: 3s } }, nodes: [n1] }
  - wait: 3s
  - send: { op: get }";
    let run = |node: &str, workload: &str| {
        let home = Home::new();
        home.write("node.sh", node);
        home.write("w.yaml", workload);
        home.uncached("run w.yaml --exact -n 1 --seed 1 --no-shrink", &[])
    };
    run(NODE, WORKLOAD).code(0);
    run(NODE, &WORKLOAD.replace("may_lose: 1s\n", "")).code(1);
    says(&run(&NODE.replace("cp -r live/. copy", ":"), WORKLOAD).code(1), "before the next fault");
}

#[test(slow, needs(Kernel, Python))]
fn a_window_that_excuses_everything_is_reported() {
    let campaign = |keys: &str, wait: &str| {
        let steps = format!("[send: {{ op: put }}, wait: {wait}, {KILL}]");
        let keys = format!("nodes: 1\nkeys: 1\nsteps: {steps}\n{keys}");
        run(&server("habits.py store", STORE, &keys), "--exact --deny-warnings -v")
    };
    let keys = "may_lose: 2s\nchecks: [linearizable]";
    says(&campaign(keys, "1s").code(2), "[durability-untested]");
    campaign(keys, "3s").code(1);
    says(&campaign("may_lose: 24h", "3s").code(0), "a crash may lose everything");
}

#[test(slow, needs(Kernel, Python))]
fn a_slow_start_is_waited_for_in_virtual_time() {
    let campaign = |delay: u32, program: &str, key: &str| {
        let workload = server(&format!("store.py {program}"), TCP, RESTART)
            .replace("exec", &format!("sleep {delay}; echo up; exec"))
            .replace("patience: 60s", key);
        run(&workload, "--exact")
    };
    for (delay, key) in [(15, ""), (120, ""), (120, "ready: up")] {
        campaign(delay, "correct", key).code(0);
    }
    says(&campaign(15, "forgets", "").code(1), "lost-write");
    says(&campaign(9999, "correct", "").code(2), "if it needs longer, raise `patience`");
}

#[test(slow, needs(Kernel, Python))]
fn a_script_may_wait_for_longer_than_the_default_duration() {
    let keys = "nodes: 1\nsteps: [repeat: { times: 2, steps: [wait: 70s] }]";
    run(&server("store.py correct", TCP, keys), "--exact").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn an_error_from_before_the_last_success_makes_no_suspect() {
    let campaign = |log: &str| {
        let rules = "{ http: { get: 'GET /get', put: 'GET /put/-/${value}' } }";
        let keys = format!("nodes: 1\nrecovery: 2s\nsteps: [send: {{ op: put }}, {KILL}]");
        let workload = server("limits.py stuck fails", rules, &keys);
        run(&workload.replace("exec", &format!("{log}; exec")), "--exact").code(1)
    };
    let early = campaign("test -e $CHAOS_DATA/used || echo ERROR no table");
    assert!(!early.out.contains("suspect-nodes"), "{early}");
    says(&campaign("echo ERROR no table"), "suspect-nodes");
}

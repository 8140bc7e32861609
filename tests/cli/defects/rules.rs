//! The rules of a verdict on real processes. `tests/conformance/matrix` crosses them with each other.

use super::{run, says, server};
use crate::cli_support::Ended;

const CLIENT: &str = "{ http: { get: 'GET /get', put: 'GET /put/${value}' }, redirect: 421 }";
const RESTART: &str =
    "nodes: 1\nkeys: 1\nsteps: [send: { op: put }, kill: { nodes: [n1] }, start: { nodes: [n1] }]";

fn register(habits: &str, keys: &str, flags: &str) -> Ended {
    run(&server(&format!("rules.py {habits}"), CLIENT, keys), &format!("--exact {flags}"))
}

#[test(slow, needs(Kernel, Python))]
fn one_success_among_failures_is_no_recovery() {
    register("", RESTART, "").code(0);
    says(&register("fails", RESTART, "").code(1), "An operation keeps failing");
}

#[test(slow, needs(Kernel, Python))]
fn a_redirect_does_not_excuse_a_silent_leader() {
    let ended = register("leads hangs", "nodes: 3\nkeys: 1\nfaults: []", "").code(1);
    says(&ended, "recovery/did-not-serve");
    says(&ended, "n1 stopped responding");
    for wrong in ["last fault", "not the leader", "quota"] {
        assert!(!ended.words().contains(wrong), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_lease_ends_when_the_date_advances() {
    says(&register("lease", RESTART, "-v").code(0), "note[date-advanced]");
    says(&register("keeps", RESTART, "").code(1), "the old process holds the lock");
    register("lease", &format!("{RESTART}\nrecovery: 5s"), "").code(1);
}

#[test(slow, needs(Kernel, Python))]
fn the_baseline_does_not_use_up_a_quota() {
    let keys = &format!("{RESTART}\nrecovery: 2s");
    register("quota", keys, "").code(0);
    says(&register("quota forgets", keys, "").code(1), "lost-write");
}

#[test(slow, needs(Kernel, Python))]
fn a_quota_that_the_load_uses_up_is_no_violation() {
    let steps = "steps: [wait: 2s, kill: { nodes: [n1] }, start: { nodes: [n1] }]";
    let keys = format!("nodes: 1\nkeys: 1\nclients: 2\nrecovery: 2s\n{steps}");
    says(&register("fills", &keys, "").code(0), "warning[limit-found] `put` worked after");
}

#[test(slow, needs(Kernel, Python))]
fn a_refusal_that_no_lighter_load_avoids_is_no_ban() {
    let steps = "steps: [wait: 1s, inject: { fault: { pause: { lasts: 4s } } }, wait: 5s]";
    let keys = format!("nodes: 1\nkeys: 1\nclients: 2\nrate: 20/s\nrecovery: 2s\n{steps}");
    for habits in ["bans 429", "bans 503"] {
        says(&register(habits, &keys, "").code(1), "recovery/did-not-serve");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_renewal_must_work_again() {
    let client = "{ http: { acquire: 'GET /acquire/${value}', release: 'GET /release/${value}', \
                  renew: 'GET /renew/${value}', holder: 'GET /get' } }";
    let steps = "steps: [kill: { nodes: [n1] }, start: { nodes: [n1] }]";
    let lock = |habits: &str| {
        let target = format!(
            "{{ run: /usr/bin/python3 -S rules.py {habits}, api: lock, client: {client} }}"
        );
        let keys = "nodes: 1\nkeys: 1\nlease: 1s\nrecovery: 2s\nchecks: [recovery]";
        run(&format!("target: {target}\n{keys}\n{steps}"), "--exact")
    };
    lock("grants").code(0);
    says(&lock("grants never-renews").code(1), "`renew` succeeded");
}

#[test(slow, needs(Kernel, Python))]
fn a_script_is_checked_whatever_the_checks_are() {
    let keys = "nodes: 1\nchecks: [no-crash]\nsteps: [kill: { nodes: [n1] }, await: { for: listening, within: 1s }]";
    says(&register("", keys, "").code(1), "✗ script");
}

#[test(slow, needs(Kernel, Python))]
fn a_node_that_exits_in_some_first_boots_has_crashed() {
    let keys = "nodes: 1\nfaults: []\nduration: 100ms";
    says(
        &register("races", keys, "-n 12 --fail-fast").code(1),
        "no-crash/the-table-exists-already",
    );
    says(&register("exits", keys, "").code(2), "ended before the cluster served");
}

#[test(slow, needs(Kernel, Python))]
fn a_step_can_name_a_role_and_submit_to_a_server() {
    let roles = "roles: [{ name: app, nodes: 1, run: /usr/bin/python3 -S rules.py }, { name: idle, nodes: 2, run: sleep 999 }]";
    let steps = "steps: [kill: { nodes: [idle] }, submit: { count: 3 }, committed: 2s]";
    let ended =
        run(&format!("target: {{ {roles}, client: {CLIENT} }}\nkeys: 1\n{steps}"), "--exact");
    says(&ended.code(0), "2 faults took effect");
}

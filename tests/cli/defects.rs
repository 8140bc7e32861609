//! Broken and correct servers, end to end. `tests/conformance/matrix` has all APIs and defects, without processes.
//!
//! Where a campaign gives advice, the test follows it.

mod evidence;
mod hiding;
mod limits;
mod proxy;
mod refusals;
mod rules;

use crate::cli_support::{Ended, Home, says};

const TCP: &str =
    "{ tcp: { get: '${key}', put: '${key} ${value}' }, missing: missing, redirect: elsewhere }";
const CLIENTS: [&str; 4] = [
    TCP,
    "{ http: { get: 'GET /${key}', put: 'GET /${key}/${value}' }, missing: missing }",
    "{ command: { get: 'bash ask ${ip} ${key}', put: 'bash ask ${ip} ${key} ${value}' }, missing: missing }",
    "/usr/bin/python3 -S store.py client",
];
/// The baseline has the writes, so the verdict does not depend on the speed of the machine.
const RESTART: &str = "nodes: 1\nkeys: 1\nsteps: [kill: { nodes: [n1] }, wait: 10ms]";
const BRIEF: &str = "keys: 1\nduration: 300ms\nrate: 30/s\nfaults: []";

fn run(workload: &str, flags: &str) -> Ended {
    let home = Home::with(workload);
    home.write("store.py", include_str!("defects/store.py"));
    home.write("store.pl", include_str!("defects/store.pl"));
    home.write("leader.py", include_str!("defects/leader.py"));
    home.write("habits.py", include_str!("defects/habits.py"));
    home.write("limits.py", include_str!("defects/limits.py"));
    home.write("rules.py", include_str!("defects/rules.py"));
    home.write("serial.py", include_str!("defects/serial.py"));
    home.write("front.py", include_str!("defects/front.py"));
    home.write("mirror.py", include_str!("defects/mirror.py"));
    home.write(
        "ask",
        "exec 3<>/dev/tcp/$1/$CHAOS_PORT && echo $2 $3 >&3 && read <&3 && echo $REPLY",
    );
    home.chaos(&Vec::from_iter(
        format!("run w.yaml --seed 1 -j 1 --no-shrink {flags}").split_whitespace(),
    ))
}

fn server(program: &str, client: &str, keys: &str) -> String {
    format!(
        "target:\n  run: exec /usr/bin/python3 -S {program}\n  client: {client}\n  patience: 60s\n{keys}"
    )
}

#[test(slow, needs(Kernel, Namespaces, Python))]
fn each_kind_of_client_notices_a_loss_in_each_mode() {
    let keys = &format!("{RESTART}\ntimeouts: {{ attempt: 30s, operation: 30s }}");
    for client in CLIENTS {
        for mode in ["", "--exact"] {
            run(&server("store.py correct", client, keys), mode).code(0);
            says(&run(&server("store.py forgets", client, keys), mode).code(1), "✗ linearizable");
        }
    }
}

#[test(slow, needs(Kernel, Python))]
fn the_positive_control_warns_of_data_that_no_fault_reaches() {
    let campaign = |program| {
        run(&server(program, TCP, &format!("nodes: 1\n{BRIEF}")), "--exact -n 3 --deny-warnings")
    };
    says(&campaign("store.py shared").code(2), "[loss-unnoticed]");
    let ended = campaign("store.py correct").code(0);
    assert!(!ended.out.contains("loss-un"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_script_without_clients_has_a_positive_control() {
    let campaign = |program| run(&server(program, TCP, RESTART), "--exact -n 3").code(0);
    says(&campaign("store.py shared"), "[loss-unnoticed]");
    let ended = campaign("store.py correct");
    assert!(!ended.out.contains("loss-un"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_forbidden_line_does_not_satisfy_the_positive_control() {
    let keys = format!("nodes: 1\n{BRIEF}\ninvariants: [{{ name: once, never_logged: again }}]");
    let workload = server("store.py shared", TCP, &keys)
        .replace("exec", "mkdir $CHAOS_SHARED/started || echo again; exec");
    says(&run(&workload, "--exact -n 3").code(0), "[loss-unnoticed]");
}

#[test(slow, needs(Kernel, Python))]
fn a_cluster_that_never_formed_is_unknown() {
    let keys = &format!("nodes: 3\nclients: 9\n{BRIEF}");
    says(&run(&server("store.py correct", TCP, keys), "--exact").code(2), "never formed: n2, n3");
    run(&server("mirror.py 1", TCP, keys), "--exact").code(0);
    for (candidate, code) in [("true", 0), ("[ $CHAOS_ID = n1 ]", 2)] {
        let node = format!(
            "{candidate} && exec 9>$CHAOS_SHARED/lock && mkdir $CHAOS_SHARED/won && echo I lead; sleep 999"
        );
        let target = format!("{{ run: '{node}', leader: I lead, steps_down: I resign }}");
        run(&format!("target: {target}\nnodes: 2\nfaults: []"), "--exact").code(code);
    }
}

#[test(slow, needs(Kernel, Python))]
fn only_a_stated_settle_is_a_deadline() {
    let eventual = |program, keys| {
        run(
            &server(program, TCP, &format!("{RESTART}\nconsistency: eventual\n{keys}")),
            "--exact -v",
        )
    };
    says(&eventual("store.py lags", "").code(0), "note[late-convergence]");
    says(&eventual("store.py lags", "settle: 5s").code(1), "✗ eventual");
    says(&eventual("store.py forgets", "").code(1), "360.000 s after the last fault");
}

#[test(slow, needs(Kernel, Python))]
fn what_survives_a_dead_peer_must_survive_a_silent_one() {
    let paused = |timeout, keys| {
        let keys =
            &format!("nodes: 3\nkeys: 1\nclients: 2\nrate: 5/s\nfaults: [pause: {{}}]\n{keys}");
        run(&server(&format!("mirror.py {timeout}"), TCP, keys), "--exact -n 2 -v")
    };
    let stuck = paused(9999, "").code(1);
    says(&stuck, "recovery/did-not-serve@network");
    says(&stuck, "look for a call without a timeout");
    says(&paused(9999, "consistency: eventual").code(1), "recovery/did-not-serve@network");
    let late = paused(40, "checks: [availability]").code(0);
    says(&late, "note[late-failover]");
    says(&late, "note[reaction-missed]");
    says(&paused(40, "checks: [availability]\nfailover: 9s").code(1), "✗ availability");
    says(&paused(120, "checks: [availability]\nfailover: 45s").code(1), "✗ availability");
}

#[test(slow, needs(Kernel))]
fn two_leaders_without_terms_may_overlap_but_not_stay() {
    let elect = |keys: &str, seconds: u32| {
        let node = format!(
            "echo I lead; sleep {seconds}; [ $CHAOS_ID = n1 ] || echo I resign; exec sleep 9999"
        );
        run(
            &format!(
                "target: {{ run: '{node}', leader: I lead, steps_down: I resign }}\nnodes: 2\nfaults: []\n{keys}"
            ),
            "--exact -v",
        )
    };
    says(&elect("", 9999).code(1), "termination/split-brain");
    let late = elect("", 40).code(0);
    says(&late, "the longest overlap of running leaders was");
    says(&late, "not checked: election safety");
    says(&elect("checks: [one-leader]", 40).code(1), "✗ one-leader");
}

#[test(slow, needs(Kernel))]
fn an_election_must_end_with_one_leader_that_stays_alone() {
    let once = "mkdir $CHAOS_DATA/led && echo I lead; exec sleep 999";
    let recurring = "while echo I lead; sleep 2; [ $CHAOS_ID = n2 ]; do echo I resign; sleep 2; done; sleep 999";
    for (node, faults, id) in [
        (once, "steps: [kill: { nodes: [all] }]", "no-leader"),
        (recurring, "faults: []", "split-brain"),
    ] {
        let workload = format!(
            "target: {{ run: '{node}', leader: I lead, steps_down: I resign }}\nnodes: 2\nrecovery: 9s\n{faults}"
        );
        says(&run(&workload, "--exact").code(1), &format!("termination/{id}"));
    }
}

#[test(slow, needs(Kernel, Namespaces, Python))]
fn a_leader_that_exits_below_a_supervisor_is_no_second_leader() {
    let elect = |node: &str, keys: &str, mode| {
        let node = node.replace("APP", "/usr/bin/python3 -S leader.py");
        let target = format!("{{ run: '{node}', leader: I lead, steps_down: I resign }}");
        run(
            &format!("target: {target}\nnodes: 2\nfaults: []\nduration: 2s\nrecovery: 2s\n{keys}"),
            mode,
        )
    };
    let looped = "while :; do APP exits; sleep 0.5; done";
    for keys in ["", "checks: [one-leader]"] {
        for node in [looped, "exec APP supervises"] {
            says(&elect(node, keys, "--exact").code(2), "Let its supervisor print");
        }
        elect(&looped.replace("sleep", "echo I resign; sleep"), keys, "--exact").code(0);
        elect(&looped.replace("exits", "usurps"), keys, "--exact").code(1);
    }
    elect(looped, "", "").code(2);
}

#[test(slow, needs(Kernel, Python))]
fn a_sole_leader_that_exits_below_a_supervisor_is_reported() {
    let elect = |then: &str| {
        let node = format!("/usr/bin/python3 -S leader.py exits; {then} sleep 9999");
        let target = format!("{{ run: '{node}', leader: I lead, steps_down: I resign }}");
        run(
            &format!("target: {target}\nnodes: 1\nfaults: []\nduration: 2s\nrecovery: 2s"),
            "--exact",
        )
    };
    says(&elect("").code(0), "warning[leader-unconfirmed]");
    elect("echo I resign;").code(1);
}

#[test(slow, needs(Kernel, Python, Program("redis-server")))]
fn the_lock_of_the_guide_has_two_holders_unless_redis_keeps_it() {
    let home = Home::like("examples/lock");
    let campaign = |runs| {
        home.uncached("run redis.yaml --exact --fail-fast --seed 1 -j 1 --no-shrink -n", &[runs])
    };
    // Only some kills meet a holder, and which ones do depends on the machine.
    says(&campaign("auto").code(1), "mutual-exclusion/two-holders@restart");
    let workload = include_str!("../../examples/lock/redis.yaml");
    home.write("redis.yaml", &workload.replace("appendonly no", "appendonly yes"));
    campaign("3").code(0);
}

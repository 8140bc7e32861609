//! What counts as evidence, and how long a run waits for it. Each defect has a correct twin.

use super::{BRIEF, run, says, server};

pub(super) const STORE: &str =
    "{ http: { get: 'GET /get/${key}', put: 'GET /put/${key}/${value}' }, value: /v }";
const LOCK: &str = "{ http: { acquire: 'GET /acquire/${key}/${value}', release: 'GET /release/${key}/${value}', \
                    holder: 'GET /holder/${key}' }, value: /v }\n  api: lock";
const QUEUE: &str = "{ http: { enqueue: 'GET /enqueue/${value}', dequeue: 'GET /dequeue' }, value: /v }\n  api: pop-queue";
const JOBS: &str = "{ http: { submit: 'GET /submit/${value}', confirm: { request: 'GET /confirm/${value}', until: { /v: true } } } }";
const CLIENT: &str = "/usr/bin/python3 -S habits.py client";
const KILLS: &str =
    "nodes: 1\nrate: 30/s\nduration: 4s\nswarm: false\nfaults: [kill: { every: 1s, lasts: 10ms }]";

#[test(slow, needs(Kernel, Python))]
fn a_lock_is_blamed_only_for_what_chaos_understood() {
    let lock = |habit: &str, client: &str, faults: &str| {
        let keys = format!("nodes: 1\nlease: 1s\nrate: 30/s\nswarm: false\nfaults: [{faults}]");
        run(&server(&format!("habits.py lock {habit}"), client, &keys), "--exact")
    };
    assert!(!lock("", LOCK, "").code(0).out.contains("release-ignored"));
    says(&lock("keeps", LOCK, "").code(0), "warning[release-ignored]");
    let unexplained = &LOCK.replace(", value: /v", "");
    says(
        &lock("", unexplained, "pause: {}").code(2),
        "no response to `acquire` was understood before any fault",
    );
    lock("", unexplained, "").code(2);
    says(
        &lock("", &format!("{CLIENT} null\n  api: lock"), "").code(2),
        "must return true or false",
    );
}

#[test(slow, needs(Kernel, Python))]
fn a_client_that_hangs_without_faults_is_not_the_servers_failure() {
    let steps = "nodes: 1\nkeys: 1\nrecovery: 10s\nsteps: [send: { op: put, key: k1, value: '7' }]";
    let keys = &format!("{steps}\nchecks: [linearizable, recovery]\noperations: {{ get: 1 }}");
    run(&server("habits.py store", CLIENT, keys), "--exact").code(0);
    says(
        &run(&server("habits.py store", &format!("{CLIENT} hangs"), keys), "--exact").code(2),
        "[client-unresponsive]",
    );
}

#[test(slow, needs(Kernel, Python))]
fn a_crash_may_lose_only_the_stated_time() {
    for (habit, promise, code) in [("", "may_lose: 200ms", 0), ("never", "may_lose: 9s", 1)] {
        let keys = KILLS.replace("30/s", "100/s") + "\n" + promise;
        run(
            &server(&format!("habits.py store flush {habit}"), STORE, &keys),
            "--exact -n 2 --fail-fast",
        )
        .code(code);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_queue_that_may_lose_messages_must_work_again_and_repeat_none() {
    let queue = |habit: &str, promise: bool| {
        let keys =
            format!("{KILLS}\noperations: {{ enqueue: 3, dequeue: 1 }}\nat_most_once: {promise}");
        run(&server(&format!("habits.py broker {habit}"), QUEUE, &keys), "--exact")
    };
    says(&queue("", false).code(1), "message-lost");
    assert!(!queue("", true).code(0).out.contains("lost-without-faults"));
    says(&queue("half", true).code(0), "warning[lost-without-faults]");
    says(&queue("deaf", true).code(1), "message-lost");
    says(&queue("twice", true).code(1), "delivered-twice");
}

#[test(slow, needs(Kernel, Python))]
fn a_fraction_of_the_throughput_is_a_warning() {
    says(
        &run(&server("habits.py pool shrinks", JOBS, KILLS), "--exact").code(0),
        "warning[throughput-lost]",
    );
    assert!(
        !run(&server("habits.py pool", JOBS, KILLS), "--exact")
            .code(0)
            .out
            .contains("throughput-lost")
    );
}

#[test(slow, needs(Kernel, Python))]
fn a_final_violation_ends_the_wait_unless_it_may_be_accepted() {
    let workload = server("habits.py pool forgets", JOBS, KILLS);
    let ended = run(&workload, "--exact").code(1);
    assert!(
        ended.out.contains("confirmed-then-undone") && !ended.out.contains("never-confirmed"),
        "{ended}"
    );
    let accepted = workload + "\naccept: { confirmation/confirmed-then-undone@restart: known }";
    says(&run(&accepted, "--exact").code(1), "never-confirmed");
}

#[test(slow, needs(Kernel, Python))]
fn a_silent_replica_behind_another_role_must_be_survived() {
    for (habit, code) in [("waits", 1), ("", 0)] {
        let python = "exec /usr/bin/python3 -S habits.py";
        let roles = format!(
            "[{{ name: web, run: {python} proxy {habit} }}, {{ name: db, nodes: 2, run: {python} store }}]"
        );
        let keys = "keys: 1\nrate: 5/s\nduration: 6s\nswarm: false\nfaults: [pause: { victims: [n2], every: 1s, lasts: 1500ms }]";
        run(&format!("target: {{ roles: {roles}, client: {STORE} }}\n{keys}"), "--exact")
            .code(code);
    }
}

#[test(slow, needs(Kernel, Program("flock")))]
fn a_dead_leader_must_be_replaced() {
    for (flag, code) in [("-n", 1), ("", 0)] {
        let node =
            format!("exec 9>$CHAOS_SHARED/lock; flock {flag} 9 && echo I lead; exec sleep 9999");
        run(
            &format!("target: {{ run: '{node}', leader: I lead, steps_down: I resign }}\nnodes: 2"),
            // The second run cuts off the leader, which has no effect on nodes that send nothing.
            "--exact -n 3",
        )
        .code(code);
    }
}

#[test(slow, needs(Kernel))]
fn a_silent_child_that_exits_excuses_no_second_leader() {
    let target = "{ run: 'timeout 1 tail -f /dev/null & echo I lead; exec sleep 999', leader: I lead, steps_down: I resign }";
    says(
        &run(&format!("target: {target}\nnodes: 2\nfaults: []\nrecovery: 2s"), "--exact").code(1),
        "split-brain",
    );
}

#[test(slow, needs(Kernel, Python))]
fn time_passes_while_a_thread_of_python_spins() {
    run(&server("habits.py store spin", STORE, &format!("nodes: 1\n{BRIEF}")), "--exact --keep")
        .code(0);
}

#[test(slow, needs(Kernel, Python))]
fn copies_of_a_single_server_are_named() {
    let keys = "rate: 30/s\nfaults: []";
    says(
        &run(&server("habits.py store", STORE, keys), "--exact").code(1),
        "the 5 nodes never talked",
    );
    run(&server("habits.py store", STORE, &format!("{keys}\nnodes: 1")), "--exact").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn no_node_is_named_if_the_client_chooses_it() {
    let client = super::CLIENTS[2].replace("bash ask ${ip}", "env ALL=${addresses} bash ask n1");
    let ended = run(
        &server("store.py forgets", &client, &super::RESTART.replace("nodes: 1", "nodes: 2")),
        "--exact",
    )
    .code(1);
    assert!(!ended.words().contains("served by"), "{ended}");
}

#[test(slow, needs(Kernel, Namespaces, Python))]
fn a_response_to_localhost_reaches_the_port_that_asked() {
    let node = "import os, socket; s = socket.socket(type=2); first = os.environ['CHAOS_ID'] == 'n1'; s.settimeout(None if first else 0.2)
    if first: s.bind(('127.0.0.1', 6001))
    while first: s.sendto(b'I lead', ('127.0.0.1', s.recvfrom(9)[1][1]))
    while True:
      try: s.sendto(b'?', ('127.0.0.1', 6001)); print(s.recv(9)); os.execlp('sleep', 'sleep', '999')
      except OSError: pass";
    let workload = format!(
        "target:\n  localhost: [6001, 6002]\n  leader: I lead\n  steps_down: I resign\n  patience: 60s\n  run: |\n    exec /usr/bin/python3 -Sc \"{node}\"\nfaults: []\nduration: 100ms"
    );
    for mode in ["", "--exact"] {
        run(&workload, mode).code(0);
    }
}

#[test(slow, needs(Kernel, Python))]
fn clients_that_give_up_leave_no_half_open_connections() {
    let keys = "nodes: 1\nclients: 32\nrate: 200/s\nchecks: [recovery]\n\
                steps: [kill: { nodes: [n1] }, start: { nodes: [n1] }, wait: 9s]";
    run(&server("serial.py", super::TCP, keys), "--exact").code(0);
}

//! Bugs that stay hidden if a run spares a program something that a real machine does.

use crate::cli_support::{Home, says};

/// n2 must time out during the long partition, and not during or after the brief one.
fn times_out(program: &str, brief: &str, long: &str) {
    for (outage, code) in [(brief, 0), (long, 1)] {
        let home = Home::with(&format!(
            "target: {{ run: exec /usr/bin/python3 -Su node.py, leader: I lead }}
nodes: 2
checks: [no-crash]
steps: [wait: 1500ms, cut: {{ nodes: [n1] }}, wait: {outage}, heal, wait: 1m]"
        ));
        home.write("node.py", program);
        let ended = home.uncached("run w.yaml --exact --seed 1 --no-shrink", &[]).code(code);
        assert_eq!(ended.words().contains("TimeoutError"), code == 1, "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn tcp_gives_up_only_after_minutes() {
    times_out(include_str!("kindness/sender.py"), "3m", "5m");
}

#[test(slow, needs(Kernel, Python))]
fn a_closed_socket_retransmits_its_data() {
    times_out(include_str!("kindness/closer.py"), "30s", "2m");
}

/// A campaign must find the defect in the named situation, and the store without it must pass the same plan.
fn finds(defect: &str, fault: &str, situation: &str) {
    let home = Home::with(&format!(
        "target:
  run: exec /usr/bin/python3 -S store.py $(cat defect)
  client: {{ tcp: {{ get: 'GET ${{key}}', put: 'SET ${{key}} ${{value}}' }}, missing: none }}
nodes: 1
keys: 3
max_value_size: 0B
faults: [{fault}: {{}}]"
    ));
    home.write("store.py", include_str!("kindness/store.py"));
    home.write("defect", defect);
    let line = "run w.yaml --exact -n auto --seed 1 -j 1 --fail-fast --no-shrink";
    let ended = home.uncached(line, &[]).code(1);
    says(&ended, situation);
    let replay = ended.out.lines().find_map(|line| line.split_once("replay  chaos "));
    home.write("defect", "none");
    says(&home.uncached(replay.unwrap().1, &[]).code(3), "1 run without the saved failure");
}

#[test(slow, needs(Kernel, Python))]
fn a_power_cut_loses_what_the_first_boot_did_not_flush() {
    finds("unflushed-label", "power-cut", "before the first boot is flushed");
}

#[test(slow, needs(Kernel, Python))]
fn time_passes_after_a_restart() {
    finds("breaks-later", "kill", "after 40s without requests");
}

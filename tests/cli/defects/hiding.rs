//! A mild failure, a process that exits, or a follower's response hides no serious failure.

use super::run;
use crate::cli_support::{Ended, says};

fn set(defect: &str, keys: &str) -> Ended {
    let client =
        "{ tcp: { add: 'add ${value}', read: { request: read, value: '' } }, redirect: elsewhere }";
    let target = format!("{{ run: exec perl store.pl {defect}, api: set, client: {client} }}");
    run(&format!("target: {target}\nkeys: 1\nclients: 1\nrate: 40/s\n{keys}"), "--exact")
}

#[test(slow, needs(Kernel, Program("perl")))]
fn an_accepted_loss_of_unacknowledged_values_covers_no_lost_write() {
    let keys = "nodes: 1\nsettle: 100ms\nchecks: [same-set]\noperations: { add: 1, read: 1 }
steps: [wait: 1s, kill: { nodes: [n1] }, start: { nodes: [n1] }]
accept: { same-set/lost-value: An add that failed may vanish. }";
    says(&set("doubts", keys).code(0), "An unacknowledged value is read, and then lost");
    says(&set("loses", keys).code(1), "same-set/lost-write");
}

#[test(slow, needs(Kernel, Program("perl")))]
fn the_node_that_hangs_is_named() {
    let ended = set("hangs", "nodes: 3\nfaults: []\nduration: 2s\nrecovery: 5s").code(1);
    says(&ended, "n1 stopped responding");
    for wrong in ["last fault", "elsewhere", "quota"] {
        assert!(!ended.words().contains(wrong), "{ended}");
    }
}

/// The jump of the date ends the wait for the drill's first victim, and only the wait for the second one is in vain.
#[test(slow, needs(Kernel, Program("perl")))]
fn the_date_jump_hides_no_wait_for_an_absent_peer() {
    let keys = "nodes: 5\nfaults: []\nduration: 200ms\ndrill: true\nchecks: [recovery]";
    says(&set("waits", keys).code(1), "A majority does not serve");
}

/// n1 leads from the start. n2 leads from the sixth second on, and n1 then steps down if it `yields`.
fn election(helper: &str, yields: bool, keys: &str) -> Ended {
    let node = format!(
        "if [ $CHAOS_ID = n2 ]; then sleep 6; echo I lead; else {helper} sleep 0.5; echo I lead; sleep 5; \
         {yields} && echo I resign; fi; exec sleep 9999"
    );
    let target = format!("{{ run: '{node}', leader: I lead, steps_down: I resign }}");
    let steps = "steps: [wait: 3s, cut: { nodes: [n1] }, wait: 6s]";
    let checks = "checks: [one-leader, termination]";
    run(&format!("target: {target}\nnodes: 2\n{checks}\n{steps}\n{keys}"), "--exact")
}

#[test(slow, needs(Kernel))]
fn a_process_that_exits_before_any_fault_excuses_no_second_leader() {
    let keys = "recovery: 2s";
    let early = "(echo ready; sleep 2) &";
    says(&election(early, false, keys).code(1), "✗ one-leader");
    election(early, true, keys).code(0);
    let during_fault = format!("{early} (echo ready; sleep 5) &");
    says(&election(&during_fault, false, keys).code(2), "Let its supervisor print");
}

/// No node ever leads again after its restart, so chaos advances the date. The node then exits.
#[test(slow, needs(Kernel))]
fn a_control_without_the_date_jump_decides_about_a_later_failure() {
    let exits = |condition: &str| {
        let node = format!(
            "mkdir $CHAOS_DATA/led && echo I lead && exec sleep 9999; start=$(date +%s); sleep 400; \
             [ $(($(date +%s) - start)) -gt {condition} ] && exit 3; exec sleep 9999"
        );
        let target = format!("{{ run: '{node}', leader: I lead, steps_down: I resign }}");
        let keys = "nodes: 1\nchecks: [termination, no-crash]\nsteps: [kill: { nodes: [n1] }]";
        run(&format!("target: {target}\n{keys}"), "--exact").code(1)
    };
    says(&exits("0"), "✗ no-crash");
    let expired = exits("3600");
    assert!(!expired.words().contains("✗ no-crash"), "{expired}");
}

#[test(slow, needs(Kernel))]
fn two_leaders_that_outlast_the_date_jump_overlapped_before_it() {
    let ended = election("", false, "").code(1);
    says(&ended, "one-leader/two-leaders-at-a-time");
}

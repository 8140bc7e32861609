//! Which faults a simulated cluster has noticed.

use crate::world::sim::execute;
use chaos_check::check::noticed;
use chaos_plan::faults::NodeSpec;
use chaos_plan::faults::before_drill;
use chaos_plan::plan::Plan;
use chaos_plan::plan::ReadNodes;
use chaos_workload::{draw, load};

fn plan(faults: &str) -> Plan {
    let text = format!("target: raft\nswarm: false\ndrill: true\nduration: 1s\nfaults: [{faults}]");
    draw::plan(&load("w.yaml", &text, &crate::test_targets()).unwrap(), 1)
}

fn with(faults: &str) -> Option<bool> {
    let plan = plan(faults);
    noticed(&plan, &execute(&plan, &crate::test_targets()))
}

#[test]
fn a_long_partition_tests_nodes_that_respond_from_their_own_state() {
    let unseen = |lasts: &str, read_each_node| {
        let plan = plan(&format!("partition: {{ every: 100ms, lasts: {lasts} }}"));
        let mut execution = execute(&plan, &crate::test_targets());
        (execution.history, execution.trace) = (Vec::new(), Vec::new());
        let nodes = if read_each_node { ReadNodes::Each } else { ReadNodes::Any };
        noticed(&plan.edited(|new| new.load.read_nodes = nodes), &execution)
    };
    assert_eq!(unseen("800ms", true), Some(true));
    assert_eq!(unseen("800ms", false), Some(false));
    assert_eq!(unseen("60ms", true), Some(false));
}

#[test]
fn the_drill_is_no_evidence() {
    let plan = plan("pause: { every: 200ms, lasts: 2ms }");
    let plan = plan.with_drill(vec![NodeSpec::Leader]);
    let mut execution = execute(&plan, &crate::test_targets());
    assert_eq!(before_drill(&execution).len() + 1, execution.faults.len());
    assert_eq!(noticed(&plan, &execution), Some(false));
    // Without the end of the recovery, the leader's death is a fault like any other.
    execution.phases.recovered = None;
    assert_eq!(noticed(&plan, &execution), Some(true));
}

#[test]
fn only_a_fault_that_outlasts_a_timeout_is_noticed() {
    assert_eq!(with(""), None);
    assert_eq!(with("pause: { victims: [leader], every: 200ms, lasts: 2ms }"), Some(false));
    assert_eq!(with("pause: { victims: [leader], every: 200ms, lasts: 600ms }"), Some(true));
}

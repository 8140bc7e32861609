//! The links that each network fault changes.

use crate::nemesis::Nemesis;
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::slow_link::SlowLink;
use chaos_plan::faults::{NodeSpec, Order, View, no_limits};
use chaos_plan::plan::Plan;
use chaos_workload::{draw, load};

#[test]
fn only_the_links_of_the_leader_get_slow() {
    let text = "target: raft\nnodes: 3\nswarm: false\nfaults:
  - slow-link: { victims: [leader], delay: 7ms, when: anytime }";
    let workload = load("w.yaml", text, &crate::test_targets()).expect("it is valid");
    let mut plan: Plan = draw::plan(&workload, 1);
    let (victims, delay) = (NodeSpec::Leader, Nanos::from_millis(7));
    assert!(plan.faults().iter().all(|fault| fault.fault == SlowLink { victims, delay }.into()));
    plan.set_faults(plan.faults()[..1].to_vec());
    let mut nemesis = Nemesis::new(&plan, no_limits);
    let at = nemesis.next().expect("the fault is to come");
    let orders = nemesis.act(at, &View { leader: Some(NodeId(2)) });
    let slow = |order: &Order| match order {
        Order::Degrade { from, to, params, .. } if params.delay == delay => (from.0, to.0),
        other => panic!("unexpected: {other:?}"),
    };
    assert_eq!(orders.iter().map(slow).collect::<Vec<_>>(), [(1, 2), (2, 1), (2, 3), (3, 2)]);
    assert_eq!(nemesis.heal(at), [Order::Lift { fault: 0 }]);
}

/// The links that the first injection changes.
fn links(fault: &str) -> Vec<(u16, u16)> {
    let text = format!("target: raft\nnodes: 3\nswarm: false\nfaults: [{fault}]");
    let plan = draw::plan(&load("w.yaml", &text, &crate::test_targets()).unwrap(), 1);
    let mut nemesis = Nemesis::new(&plan, no_limits);
    let link = |order| match order {
        Order::Cut { from, to, .. } | Order::Degrade { from, to, .. } => (from.0, to.0),
        Order::Tamper { from: Some(from), to: Some(to), .. } => (from.0, to.0),
        Order::Reset { from, to, .. } => (from.0, to.0),
        other => panic!("unexpected: {other:?}"),
    };
    nemesis.act(nemesis.next().unwrap(), &View::default()).into_iter().map(link).collect()
}

#[test]
fn each_network_fault_touches_only_the_named_links() {
    for kind in ["partition", "links", "reset", "split", "http"] {
        assert_eq!(links(&format!("{kind}: {{ between: [n3, n1] }}")), [(1, 3), (3, 1)], "{kind}");
        assert_eq!(links(&format!("{kind}: {{ from: n3, to: n1 }}")), [(3, 1)], "{kind}");
        assert_eq!(links(&format!("{kind}: {{ to: n2 }}")), [(1, 2), (3, 2)], "{kind}");
    }
}

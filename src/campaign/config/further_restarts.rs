//! A fix may repair only the memory of a service that the counterexample never restarts. So a verification also runs the
//! counterexample with a final restart of each such service.

use chaos::faults::kill::{self, Kill};
use chaos::faults::{Fault, NodeSpec};
use chaos::plan::Plan;
use chaos::plan::script::{Act, NodeRef, ScriptStep};
use chaos::workload::Workload;
use chaos_node::{Nanos, NodeId};
use std::collections::BTreeSet;

const DOWNTIME: Nanos = Nanos::from_secs(1);

/// One plan for each role that the workload may kill, and that no step of the counterexample names as a victim.
pub(super) fn plans(counterexample: &Plan, workload: &Workload) -> Vec<Plan> {
    let (Some(server), true) = (counterexample.target.server(), counterexample.is_derived_script())
    else {
        return Vec::new();
    };
    let role = |node: NodeId| server.role_of(node).map(|role| &role.name);
    let mut restarted = BTreeSet::new();
    for step in counterexample.script() {
        if let Act::Inject { fault, .. } = &step.act
            && fault.kills()
        {
            restarted.extend(step.act.references().filter_map(|victim| match victim {
                NodeRef::Spec(NodeSpec::Node(node)) => role(*node),
                _ => None,
            }));
        }
    }
    let kills = Vec::from_iter(workload.faults.iter().flat_map(|source| source.forms()));
    let may_kill = |node: NodeId| {
        let is_victim = |fault: &Fault| matches!(fault, Fault::Kill(Kill { victims }) if [NodeSpec::One, NodeSpec::Node(node)].contains(victims));
        server.exposes(node, kill::KIND.name) && kills.iter().any(is_victim)
    };
    let mut plans = Vec::new();
    for node in (1..=counterexample.nodes).map(NodeId).filter(|node| may_kill(*node)) {
        if role(node).is_some_and(|role| restarted.insert(role)) {
            plans.push(with_restart(counterexample, node));
        }
    }
    plans
}

fn with_restart(counterexample: &Plan, node: NodeId) -> Plan {
    let (fault, name) = (Kill { victims: NodeSpec::Node(node) }.into(), "restart".to_owned());
    let acts = [
        Act::Heal,
        Act::Inject { fault, draw: 0, on: None, lasts: None, name: Some(name.clone()) },
        Act::Wait { time: DOWNTIME },
        Act::End { name },
    ];
    let mut script = counterexample.script().to_vec();
    script.extend(acts.map(|act| ScriptStep::new(0, act)));
    let duration = counterexample.schedule.duration + DOWNTIME * 2;
    counterexample.clone().with_script(script).with_duration(duration)
}

#[cfg(test)]
mod tests {
    use super::{Act, Kill, NodeId, NodeRef, NodeSpec, ScriptStep, plans};
    use chaos::plan::script::Selection;
    use chaos::workload::{draw, load};

    #[test]
    fn each_other_role_is_restarted_if_the_workload_may_kill_it() {
        for (faults, expected) in [
            ("kill: {}", &[1, 2][..]),
            ("kill: { victims: [cache, chunk] }", &[2]),
            ("pause: {}", &[]),
        ] {
            let text = format!(
                "target:
  roles: [{{ name: master, run: a }}, {{ name: cache, run: b }}, {{ name: chunk, nodes: 2, run: c }}]
  client: redis
faults: [{faults}]"
            );
            let targets = crate::targets::builtin();
            let workload = load("w.yaml", &text, &targets).unwrap();
            let nodes = vec![NodeRef::Spec(NodeSpec::Node(NodeId(4)))];
            let (fault, on) =
                (Kill { victims: NodeSpec::One }.into(), Some(Selection { nodes, not: vec![] }));
            let kill = Act::Inject { fault, draw: 0, on, lasts: None, name: None };
            let plan = draw::plan(&workload, 1).with_faults(vec![]).with_clients(vec![]);
            let further = plans(&plan.with_script(vec![ScriptStep::new(0, kill)]), &workload);
            let victims = further.iter().map(|plan| plan.all_faults().last().unwrap().clone());
            let expected =
                expected.iter().map(|node| Kill { victims: NodeSpec::Node(NodeId(*node)) }.into());
            assert!(victims.eq(expected), "{faults}");
        }
    }
}

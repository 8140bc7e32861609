//! Removes nodes and simplifies the network.

use super::Shrinker;
use crate::faults::NodeSpec;
use crate::faults::links::plainer;
use crate::network::LinkParams;
use crate::plan::Plan;
use crate::plan::script::NodeRef;
use chaos_node::NodeId;

pub(super) fn simplify(shrinker: &mut Shrinker<'_>) {
    shrinker.fixpoint(&fewer_nodes);
    shrinker.fixpoint(&|plan| {
        let perfect = Plan { network: LinkParams::default(), ..plan.clone() };
        let plainer = plainer(plan.network).into_iter();
        let plainer = plainer.map(|network| Plan { network, ..plan.clone() });
        std::iter::once(perfect).chain(plainer).collect()
    });
}

/// Smaller clusters with an odd number of nodes: an even number tolerates no more failures.
fn fewer_nodes(plan: &Plan) -> Vec<Plan> {
    // A script may need a node that it names.
    let named = |node: &NodeRef| matches!(node, NodeRef::Spec(NodeSpec::Node(_)));
    if plan.script.iter().any(|step| step.act.references().any(named)) {
        return Vec::new();
    }
    (1..plan.nodes).step_by(2).map(|nodes| of(plan, nodes)).collect()
}

/// The plan with fewer nodes. Names of removed nodes are replaced, and faults without victims are removed.
fn of(plan: &Plan, nodes: u16) -> Plan {
    let named = |node: NodeId| NodeId((node.0 - 1) % nodes + 1);
    let mut plan = Plan { nodes, ..plan.clone() };
    for operation in plan.clients.iter_mut().flat_map(|client| &mut client.operations) {
        operation.first = operation.first.map(named);
    }
    for fault in &mut plan.faults {
        if let Some(NodeSpec::Node(node)) = fault.fault.victims_mut() {
            *node = named(*node);
        }
    }
    plan.faults.retain(|fault| fault.fault.is_possible(nodes));
    plan.drill.retain(|victim| victim.count(nodes) > 0);
    plan.drill.truncate(usize::from(NodeSpec::Minority.count(nodes)));
    plan
}

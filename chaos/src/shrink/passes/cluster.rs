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
        let perfect = plan.clone().edited(|new| new.schedule.network = LinkParams::default());
        let plainer = plainer(plan.schedule.network).into_iter();
        let plainer =
            plainer.map(|network| plan.clone().edited(|new| new.schedule.network = network));
        std::iter::once(perfect).chain(plainer).collect()
    });
}

/// Smaller clusters with an odd number of nodes: an even number tolerates no more failures.
fn fewer_nodes(plan: &Plan) -> Vec<Plan> {
    // A script may need a node that it names.
    let named = |node: &NodeRef| matches!(node, NodeRef::Spec(NodeSpec::Node(_)));
    if plan.script().iter().any(|step| step.act.references().any(named)) {
        return Vec::new();
    }
    (1..plan.nodes).step_by(2).map(|nodes| of(plan, nodes)).collect()
}

/// The plan with fewer nodes. References to removed nodes go to remaining nodes, and impossible faults are dropped.
fn of(plan: &Plan, nodes: u16) -> Plan {
    let named = |node: NodeId| NodeId((node.0 - 1) % nodes + 1);
    let mut plan = Plan { nodes, ..plan.clone() };
    for operation in plan.load.clients.iter_mut().flat_map(|client| &mut client.operations) {
        operation.first = operation.first.map(named);
    }
    for fault in plan.faults_mut() {
        if let Some(NodeSpec::Node(node)) = fault.fault.victims_mut() {
            *node = named(*node);
        }
    }
    plan.retain_faults(|fault| fault.fault.is_possible(nodes));
    let victims = plan.drill().iter().copied().filter(|victim| victim.count(nodes) > 0);
    let victims = victims.take(NodeSpec::Minority.count(nodes).into()).collect();
    plan.with_drill(victims)
}

//! A container whose main process is the whole test, behind a lone `first_` command.
//!
//! Some such drivers end with a final check and exit, and others never do. SDKs report only the first evaluation of
//! each assertion, so an endless driver looks like one that hangs before its check. The user must declare it.

use crate::process::cluster::services::inspect::service;
use crate::process::cluster::state::Cluster;
use chaos::notes::{CommandEnd, CommandResult, Note};
use chaos::plan::Plan;
use chaos_node::NodeId;
use tokio::time::sleep;

pub(super) struct MainDriver {
    node: NodeId,
    /// The evaluations of assertions during the boot, which do not show that it works.
    earlier: u64,
}

impl MainDriver {
    /// The `first_` command must follow.
    pub(super) fn begin(cluster: &mut Cluster, plan: &Plan) -> Option<MainDriver> {
        let node = plan.template.as_ref()?.main_driver()?;
        cluster.node(node).service.as_mut()?.begin_driving();
        cluster.context.read_assertions();
        Some(MainDriver { node, earlier: cluster.context.assertions.evaluations() })
    }

    /// Waits for it after the faults, and records its result like that of a test command.
    pub(super) async fn finish(self, cluster: &mut Cluster, plan: &Plan) -> Result<(), String> {
        let MainDriver { node, earlier } = self;
        let is_endless = service(&cluster.nodes[node]).lifecycle.is_permanent;
        let (limit, name) = (plan.timeouts.operation, plan.target.names().of(node));
        if !is_endless && !plan.checks.is_empty() {
            // A failed assertion does not end the wait, because it may be accepted and precede another one.
            let is_over =
                |cluster: &Cluster| cluster.nodes[node].is_over() || cluster.has_crashed();
            cluster.set_overdue(None);
            cluster.until(sleep(limit.into()), is_over).await?;
        }
        cluster.context.read_assertions();
        let has_worked = is_endless && cluster.context.assertions.evaluations() > earlier;
        let result = if service(&cluster.nodes[node]).is_done || has_worked {
            CommandResult::Passed
        } else if cluster.has_crashed() {
            CommandResult::Inconclusive(format!(
                "the driver `{name}` did not finish before a crash"
            ))
        } else if is_endless {
            CommandResult::Inconclusive(format!(
                "no assertion was evaluated after the driver `{name}` began: raise `duration`"
            ))
        } else {
            CommandResult::Inconclusive(format!(
                "the driver `{name}` still ran {limit} after the faults: raise `timeouts.operation`, or add \
                 `x-chaos-job: false` to its service if it never exits"
            ))
        };
        let end = CommandEnd {
            command: name,
            client: None,
            is_setup: false,
            result,
            subtests: [].into(),
        };
        cluster.record(node, Note::Command(end));
        Ok(())
    }
}

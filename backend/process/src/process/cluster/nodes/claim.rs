//! The processes that may have logged that their node leads.
//!
//! A leader that exits below a supervisor logs nothing, and its node runs on. All processes of a node share its output,
//! so any that had written something when the line was read may have printed it.

use super::node::Node;
use crate::process::NodeProcess;
use crate::process::cluster::context::Context;
use crate::process::stat::is_alive;

pub(super) struct Claimants(Vec<i32>);

impl Claimants {
    /// Without the processes that chaos has started, whose exit is that of the node.
    pub(super) fn of(node: &Node, context: &mut Context) -> Claimants {
        let (all, own) = (node.processes.iter().flat_map(NodeProcess::processes), node.leaders());
        let pids = Vec::from_iter(all.filter(|pid| !own.contains(pid) && may_have_written(*pid)));
        pids.iter().for_each(|pid| context.watch_exit(*pid));
        Claimants(pids)
    }

    /// Whether one has exited since the last call.
    pub(super) fn has_lost_one(&mut self) -> bool {
        let before = self.0.len();
        self.0.retain(|pid| is_alive(*pid));
        self.0.len() < before
    }
}

/// True if the kernel does not say, because a claim that ends too late would be a false alarm.
fn may_have_written(pid: i32) -> bool {
    let counters = std::fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
    !counters.lines().any(|line| line == "wchar: 0")
}

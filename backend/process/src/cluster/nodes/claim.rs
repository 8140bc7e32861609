//! The processes that may have logged that their node leads.
//!
//! If a leader process exits below a supervisor, nothing is logged and the node keeps running. All processes of a node
//! share one log, so any process that had written something when the line was read may be the leader.

use super::node::Node;
use crate::NodeProcess;
use crate::cluster::context::Context;
use crate::stat::is_alive;

pub(super) struct Claimants {
    /// The possible leader processes, except those that chaos itself started, whose exit is the exit of the node.
    pids: Vec<i32>,
    /// Whether a process that chaos itself started may have logged the election too.
    includes_own: bool,
}

impl Claimants {
    pub(super) fn of(node: &Node, context: &mut Context) -> Claimants {
        let (all, own) = (node.processes.iter().flat_map(NodeProcess::processes), node.leaders());
        let mut writers = Vec::from_iter(all.filter(|pid| may_have_written(*pid)));
        // Prefer live processes: an unreaped zombie may have exited long before the election.
        if writers.iter().any(|pid| is_alive(*pid)) {
            writers.retain(|pid| is_alive(*pid));
        }
        let (own, pids): (Vec<_>, Vec<_>) = writers.into_iter().partition(|pid| own.contains(pid));
        pids.iter().for_each(|pid| context.watch_exit(*pid));
        Claimants { pids, includes_own: !own.is_empty() }
    }

    /// Whether any of the possible leader processes has exited since the last call.
    pub(super) fn has_lost_one(&mut self) -> bool {
        let before = self.pids.len();
        self.pids.retain(|pid| is_alive(*pid));
        self.pids.len() < before
    }

    pub(super) fn has_survivor(&self) -> bool {
        self.includes_own || !self.pids.is_empty()
    }
}

/// Whether a process has written any bytes. True if unknown, since a missed exit of a leader would be a false alarm.
fn may_have_written(pid: i32) -> bool {
    let counters = std::fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
    !counters.lines().any(|line| line == "wchar: 0")
}

//! The processes that may have logged that their node leads.
//!
//! A leader that exits below a supervisor logs nothing, and its node runs on. All processes of a node share its output,
//! so any that had written something when the line was read may have printed it.

use super::node::Node;
use crate::process::NodeProcess;
use crate::process::stat::{is_alive, program};

pub(super) struct Claimants(Vec<Claimant>);

struct Claimant {
    pid: i32,
    may_print: bool,
    /// Whether the kernel says that it has written something. Then even `sleep` may have printed the line before its `exec`.
    has_written: bool,
}

impl Claimants {
    /// Without the processes that chaos has started, whose exit is that of the node.
    pub(super) fn of(node: &Node) -> Claimants {
        let (all, own) = (node.processes.iter().flat_map(NodeProcess::processes), node.leaders());
        // A fork may be about to execute `sleep`, so it counts only from the next check on.
        let claimant = |pid| {
            let written = has_written(pid);
            let has_written = written == Some(true);
            let may_print = program(pid).is_some_and(|name| has_written || name != "sleep");
            (written != Some(false)).then_some(Claimant { pid, may_print, has_written })
        };
        Claimants(all.filter(|pid| !own.contains(pid)).filter_map(claimant).collect())
    }

    /// Whether one has exited since the last call.
    pub(super) fn has_lost_one(&mut self) -> bool {
        let mut has_lost = false;
        self.0.retain_mut(|claimant| {
            let name = program(claimant.pid);
            if name.is_none() && !is_alive(claimant.pid) {
                has_lost |= claimant.may_print;
                return false;
            }
            claimant.may_print = true;
            claimant.has_written || name.as_deref() != Some("sleep")
        });
        has_lost
    }
}

/// None if the kernel does not say.
fn has_written(pid: i32) -> Option<bool> {
    let counters = std::fs::read_to_string(format!("/proc/{pid}/io")).ok()?;
    Some(!counters.lines().any(|line| line == "wchar: 0"))
}

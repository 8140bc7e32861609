//! What nodes and chaos have observed in a run so far.

use chaos::network::Sent;
use chaos_node::NodeId;
use chaos_property::{Execution, Traced};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Recorder {
    trace: Vec<Traced>,
    reached: BTreeSet<String>,
    /// By node and start.
    sent: BTreeMap<(NodeId, u32), Sent>,
    /// The first reason why the run cannot be checked.
    trouble: Option<String>,
}

impl Recorder {
    pub fn observe(&mut self, traced: Traced) {
        self.trace.push(traced);
    }

    pub fn trace(&self) -> &[Traced] {
        &self.trace
    }

    pub fn reach(&mut self, mark: String) {
        self.reached.insert(mark);
    }

    pub fn count_sent(&mut self, node: NodeId, start: u32, sent: Sent) {
        self.sent.insert((node, start), sent);
    }

    /// The messages of all nodes so far, if they print them.
    pub fn sent(&self) -> Option<Sent> {
        self.sent.values().copied().reduce(Sent::and)
    }

    pub fn inconclusive(&mut self, reason: String) {
        self.trouble.get_or_insert(reason);
    }

    /// Adds the record to the driver's part of an execution.
    pub fn complete(mut self, driven: Execution) -> Execution {
        // The observations of different nodes came through different pipes.
        self.trace.sort_by_key(|traced| (traced.time, traced.node));
        Execution { trace: self.trace, reached: self.reached, trouble: self.trouble, ..driven }
    }
}

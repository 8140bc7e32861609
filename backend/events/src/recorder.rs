//! What nodes and chaos have observed in a run so far.

use chaos_network::Sent;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::notes::Note;
use chaos_plan::facts::{Payload, Recorded};
use chaos_property::{Execution, Traced};
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Recorder {
    /// Only its trace, marks and facts.
    recorded: Recorded,
    /// By node and start.
    sent: BTreeMap<(NodeId, u32), Sent>,
    /// The first reason why the run cannot be checked.
    trouble: Option<String>,
    /// Whether a part of the history that has left the guest showed that the client works.
    pub has_working_client: bool,
    pub has_failed_assertion: bool,
}

impl Recorder {
    pub fn observe(&mut self, traced: Traced) {
        self.recorded.trace.push(traced);
    }

    pub fn record(&mut self, time: Nanos, node: NodeId, payload: Payload) {
        self.has_failed_assertion |=
            matches!(&payload, Payload::Note(Note::Assertion(hit)) if hit.is_violation());
        self.recorded.record(time, node, payload);
    }

    pub fn trace(&self) -> &[Traced] {
        &self.recorded.trace
    }

    pub fn reach(&mut self, mark: String) {
        self.recorded.reached.insert(mark);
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

    /// See [`Recorded::split_off`].
    pub fn split_off(&mut self, history: Vec<chaos_checker::Event>) -> Recorded {
        self.recorded.split_off(history)
    }

    /// Adds the record to the driver's part of an execution.
    pub fn complete(mut self, driven: Execution) -> Recorded {
        // The observations of different nodes came through different pipes.
        self.recorded.sort();
        let Recorded { execution: Execution { trace, reached, .. }, facts } = self.recorded;
        Recorded { execution: Execution { trace, reached, trouble: self.trouble, ..driven }, facts }
    }
}

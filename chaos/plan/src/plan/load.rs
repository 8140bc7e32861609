//! What the clients of a run do: their operations, how they retry, and the final reads.

use super::script::{Act, ScriptStep};
use super::template::Template;
use super::{Plan, PlannedOperation, Timeouts};
use chaos_node::{Nanos, NodeId, Op, Value};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Load {
    pub clients: Vec<ClientPlan>,
    pub policy: ClientPolicy,
    /// Clients [pad](chaos_client::padding) their values to at most this many bytes. 0 means no padding.
    pub max_value_size: u32,
    /// The test commands that the operations name, if the target has no client API.
    pub template: Option<Template>,
    /// If several tests fail, the name (as a [flaw](crate::facts::notes::flaw)) of the test whose failure is reported.
    pub focus: Option<String>,
    /// The keys that are read at the end of the run.
    pub final_reads: Vec<Value>,
    /// If chaos has added keys to `final_reads`, the number of the workload's own keys, which come first. The
    /// cluster counts as recovered once those are read, and each further read gets a fresh deadline.
    pub timed_keys: Option<usize>,
    pub read_nodes: ReadNodes,
    /// The name of the operation that reads a key, and so shows that the cluster serves.
    pub read: String,
    /// The operation, if any, that writes a value to test that the cluster serves while some nodes stay down.
    pub write: Option<String>,
    /// The names of the operations that the consistency model does not cover.
    pub unmodelled: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientPlan {
    /// The client's operations. Each starts at its planned time, or later if the previous one has not completed.
    pub operations: Vec<PlannedOperation>,
}

/// How clients choose a node, wait for it and retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientPolicy {
    pub timeouts: Timeouts,
    /// How often a client repeats a write whose outcome is unknown.
    pub retries: u32,
    /// Whether each client uses only [its own node](Plan::home_of).
    pub sticky: bool,
}

/// The nodes at which the final reads are made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadNodes {
    /// Each key is read once, at any node.
    Any,
    /// Each key is read at any node, and then at every node. A node may legitimately refuse its own read.
    AnyThenEach,
    /// Each key is read at every node, because each node responds from its local state.
    Each,
}

impl Plan {
    /// The only node that this client uses, if `sticky` is set. The client that does the final reads may use any node.
    pub fn home_of(&self, client: usize) -> Option<NodeId> {
        (self.load.policy.sticky && client < self.load.clients.len())
            .then(|| NodeId(client as u16 % self.serving() + 1))
    }

    pub fn reads_each_node(&self) -> bool {
        self.load.read_nodes == ReadNodes::Each
    }

    pub fn tries_each_node(&self) -> bool {
        self.load.read_nodes == ReadNodes::AnyThenEach
    }

    /// Whether the final reads are read-only transactions.
    pub fn reads_in_transactions(&self) -> bool {
        chaos_node::is_transaction(&self.load.read)
    }

    /// The operation that reads a key.
    pub fn read_of(&self, key: &Value) -> PlannedOperation {
        let value =
            if self.reads_in_transactions() { chaos_node::read_only(key) } else { Value::Nil };
        let op = Op { f: self.load.read.clone(), key: key.clone(), value };
        PlannedOperation {
            at: Nanos::ZERO,
            op,
            first: None,
            stays: false,
            once: false,
            patient: false,
            direct: false,
        }
    }

    /// The final reads. They show whether the cluster serves again, and which data it has kept.
    pub fn last_reads(&self) -> Vec<PlannedOperation> {
        let anywhere = self.load.final_reads.iter().map(|key| self.read_of(key));
        let at_each_node = anywhere.clone().flat_map(|read| {
            (1..=self.serving()).map(move |node| PlannedOperation {
                first: Some(NodeId(node)),
                stays: self.reads_each_node(),
                ..read.clone()
            })
        });
        match self.load.read_nodes {
            ReadNodes::Any => anywhere.collect(),
            ReadNodes::AnyThenEach => anywhere.chain(at_each_node).collect(),
            ReadNodes::Each => at_each_node.collect(),
        }
    }

    /// How many of the final reads must succeed within the time to recover.
    pub fn timed_reads(&self) -> usize {
        self.own_keys().len() * if self.reads_each_node() { self.serving().into() } else { 1 }
    }

    /// The keys of the final reads, without those that chaos has added.
    pub fn own_keys(&self) -> &[Value] {
        &self.load.final_reads
            [..self.load.final_reads.len().min(self.load.timed_keys.unwrap_or(usize::MAX))]
    }

    /// The operations that must succeed after each kill in the final test with nodes down: the final reads, and a
    /// write. The write needs a majority, and the reads after the next kill show whether it was lost.
    pub fn after_death(&self, death: usize) -> Vec<PlannedOperation> {
        let mut operations = self.last_reads();
        if let (Some(write), Some(key)) = (&self.load.write, self.load.final_reads.first()) {
            // Write to a key that no transaction reads, or a transaction would see a value that no transaction wrote.
            let unused = Value::from(chaos_node::behaviour::Probe::KEY);
            let key = if self.reads_in_transactions() { &unused } else { key };
            // The value is unique, because clients only write smaller numbers.
            let value = Value::Text((10_000_000 + death).to_string());
            let op = Op { f: write.clone(), key: key.clone(), value };
            operations.push(PlannedOperation { op, ..self.read_of(key) });
        }
        operations
    }

    /// The total number of operations in the script's `submit` steps.
    pub fn submitted(&self) -> usize {
        let count = |step: &ScriptStep| match &step.act {
            Act::Submit { operations, .. } => operations.len(),
            Act::Scenario(_) => super::script::SCENARIO_SUBMITTED,
            _ => 0,
        };
        self.script().iter().map(count).sum()
    }
}

//! Puts a library that replicates a log under test.
//!
//! Consensus libraries such as raft-rs and omnipaxos own their log. They want to be ticked, fed with
//! messages and asked what to do next. [`Library`] is that interface in five functions. [`Replicated`]
//! makes a node of it, and brings the rest:
//!
//! * a journal on the node's disk: all records of one step survive a crash, or none of them,
//! * a key/value store with client sessions, which executes each command once,
//! * replies to clients, and redirects to the leader,
//! * a seed for the library's random timeouts,
//! * observations of roles, terms and applied commands, so that faults can strike the leader and
//!   the properties `election-safety` and `state-machine-safety` can be checked.
//!
//! `targets/crates` has two examples to copy.
//!
//! The parts are useful alone, too: [`records`] for files that survive torn writes, [`Journal`] for a
//! file of such records, and [`Machine`] for the store. `targets/raft` and `targets/multi-paxos` use
//! them.

mod journal;
mod kv;
mod machine;
mod node;
pub mod records;

pub use journal::Journal;
pub use kv::Function;
pub use machine::Machine;
pub use node::Replicated;

use chaos_node::{NodeId, OperationId, Request, Role, decode};

/// A replica of a log, as a library implements it.
///
/// After each call of another function, [`Library::drain`] is called once.
pub trait Library: Send {
    /// Some time has passed: see [`Replicated::new`].
    fn tick(&mut self);

    /// A message from another node arrived. It may be lost, late, reordered or repeated.
    fn step(&mut self, from: NodeId, message: &[u8]);

    /// Replicates a command. Only called if [`Standing::role`] was `Leader` after the last call.
    /// Returns false if the command was refused, so that it is certainly never applied.
    fn propose(&mut self, command: Vec<u8>) -> bool;

    /// What to do since the last call.
    fn drain(&mut self) -> Output;

    /// The state behind its decisions, for the story of a failure: see [`chaos_node::Node::variables`].
    fn variables(&self) -> Vec<(String, String)> {
        Vec::new()
    }
}

/// What a library gets when its node starts, for the first time or after a crash.
pub struct Start {
    /// This node.
    pub id: NodeId,
    /// All nodes of the cluster including this one, in order.
    pub nodes: Vec<NodeId>,
    /// For random timeouts. A library with a random number generator of its own would make runs that
    /// cannot be repeated.
    pub seed: u64,
    /// What it persisted before, in order.
    pub records: Vec<Vec<u8>>,
}

/// What to do after a call. The parts happen in this order.
#[derive(Default)]
pub struct Output {
    /// Records to append to the journal. All of them are durable before anything else happens.
    pub persist: Vec<Vec<u8>>,
    /// Messages to other nodes.
    pub send: Vec<(NodeId, Vec<u8>)>,
    /// What to do with the state. After a start, it is empty.
    pub apply: Vec<Apply>,
    /// The node's place in the cluster.
    pub standing: Standing,
}

/// The client operation in a command, for [`chaos_node::Target::carries`].
#[must_use]
pub fn operation(command: &[u8]) -> Option<OperationId> {
    decode::<Request>(command).ok().map(|request| request.id())
}

/// A change of a node's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Apply {
    /// Execute the next command of the log. Its bytes are those of [`Library::propose`].
    Command(Vec<u8>),
    /// Forget everything: a snapshot replaces the state. Its commands follow, from the first one on.
    Reset,
}

/// A node's place in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standing {
    /// Its role.
    pub role: Role,
    /// The term of the role. If several nodes can lead in a term of the library, combine it with the
    /// node, and do not check `election-safety`.
    pub term: u64,
    /// The node that clients should ask, if it is known.
    pub leader: Option<NodeId>,
}

impl Default for Standing {
    fn default() -> Standing {
        Standing { role: Role::Follower, term: 0, leader: None }
    }
}

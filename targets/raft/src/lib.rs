//! Raft, as a replicated key/value store.
//!
//! Implements Diego Ongaro and John Ousterhout, *In Search of an Understandable Consensus Algorithm*
//! (extended version, 2014), here "the paper", and Ongaro's dissertation *Consensus: Bridging
//! Theory and Practice* (Stanford, 2014), here "the thesis". The README of this crate lists the
//! features, the deviations, the options and the mutants.
//!
//! The nodes of a cluster replicate a *log* of commands, and each node applies the log to its own
//! copy of the store. Time is divided into *terms*. A term has at most one *leader*, and only the
//! leader appends to the log. Once an entry can no longer be lost, it is *committed*: nodes apply it,
//! and its client gets the result. Raft guarantees five properties (paper, figure 3):
//!
//! * **Election Safety**: at most one leader per term. A leader needs votes from a majority, and a
//!   node syncs its vote before it sends it (`election`).
//! * **Leader Append-Only**: a leader never overwrites or deletes entries in its log (`replication`).
//! * **Log Matching**: if two logs contain an entry with the same index and term, they are identical
//!   up to that entry. AppendEntries names the preceding entry, and a follower without that entry
//!   rejects the message (`follower`).
//! * **Leader Completeness**: the log of every later leader contains all committed entries. A
//!   majority stores a committed entry, and these nodes do not vote for a less up-to-date log. A
//!   leader commits entries of older terms only together with one of its own term (`replication`).
//! * **State Machine Safety**: no two nodes apply different entries at the same index. Nodes apply
//!   committed entries in order (`commit`).
//!
//! `node` holds a node's state and dispatches events. `storage` persists it in files of records,
//! which `restore` reads after a crash. `client` handles requests. `leader` and `peer` are the state
//! that a leader keeps for reads and for each follower.

mod client;
mod commit;
mod election;
mod follower;
mod leader;
mod log;
mod mark;
mod membership;
mod message;
mod mutant;
mod node;
mod peer;
mod promises;
mod quorum;
mod replication;
mod restore;
mod settings;
mod storage;
mod types;
mod variables;
mod votes;

use chaos_node::{
    ConfigError, KEY_VALUE, Node, NodeConfig, NodeId, Operation, OperationId, Profile, Promise,
    Target, Value,
};
use mark::Mark;
use mutant::Mutant;
use settings::Settings;

/// Those of a key/value store, and a change of the cluster's members. Only workloads that name it have it.
const OPERATIONS: &[Operation] = &{
    let [get, put, append, cas, delete] = *KEY_VALUE.operations else { panic!("five operations") };
    let members = Operation::new(membership::RECONFIGURE, 0, |values, rng| values.nodes(rng));
    [get, put, append, cas, delete, Operation { once: true, ..members.unmodelled() }]
};

/// Raft, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct Raft;

impl Target for Raft {
    fn name(&self) -> &'static str {
        "raft"
    }

    fn about(&self) -> &'static str {
        "Raft: a replicated key/value store with snapshots, client sessions and linearizable reads"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn marks(&self) -> Vec<chaos_node::Mark> {
        Mark::all()
    }

    fn profile(&self) -> Profile {
        let checks = &[
            "linearizable",
            "election-safety",
            "leader-append-only",
            "log-matching",
            "leader-completeness",
            "state-machine-safety",
            "commit-rule",
            "no-crash",
            "recovery",
            "availability",
            "leadership",
            "promises",
            "log-durability",
        ];
        Profile { operations: OPERATIONS, checks, spare: Some(Settings::spare), ..KEY_VALUE }
    }

    fn variety(&self) -> Vec<(&'static str, Vec<Value>)> {
        settings::variety()
    }

    fn slow_variety(&self) -> &'static [(&'static [&'static str], chaos_node::Nanos)] {
        &settings::SLOW_VARIETY
    }

    fn conditions(&self) -> &'static [(&'static str, &'static str)] {
        &[
            ("availability", "check_quorum"),
            // Without pre-votes, a node that hears nothing starts elections for ever.
            ("availability", "pre_vote"),
            ("leadership", "check_quorum"),
            ("leadership", "pre_vote"),
        ]
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::RaftNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        message::Message::parse(message).ok().map(|message| message.to_string())
    }

    fn timers(&self) -> &'static [&'static str] {
        &["election", "heartbeat"]
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        message::Message::parse(message).map_or(Vec::new(), |message| message.requests())
    }

    fn implies(
        &self,
        (_, to): (NodeId, NodeId),
        message: &[u8],
        promise: &mut dyn FnMut(Promise<'_>),
    ) {
        promises::implied(to, message, promise);
    }
}

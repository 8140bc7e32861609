//! Gossip: each node tells random others what it knows, until all nodes know everything.
//!
//! Alan Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (PODC 1987), compare
//! two ways. A node tells a *rumor* to a few random nodes. Those to whom it is new do the same. Some
//! nodes may never hear it. *Anti-entropy* compares the whole state of two nodes, again and again, so
//! in the end nothing is missed.
//!
//! Robbert van Renesse et al., *Efficient Reconciliation and Flow Control for Anti-Entropy Protocols*
//! (LADIS 2008), make the comparison cheap, and Cassandra uses it. Each node owns a part of the state
//! and gives each of its changes the next *version*. So one number says how much of that part another
//! node knows. A restart begins a new *generation*. In each round a node
//!
//! 1. sends `Syn` with a digest of its state, one number for each node, to a random node,
//! 2. gets an `Ack` with what it misses, and with the numbers of what the other one misses,
//! 3. sends that in `Ack2`.
//!
//! Each round also raises the node's own version, as a heartbeat. A node that misses heartbeats of
//! another one suspects it, by the φ-accrual detector of Naohiro Hayashibara et al. (SRDS 2004).
//!
//! `state` has the versions and what to send, `node` the rounds, `detector` the suspicion, and
//! `convergence` the property.

mod convergence;
mod detector;
mod message;
mod mutant;
mod node;
mod settings;
mod state;

use chaos_node::{
    ConfigError, Nanos, Node, NodeConfig, Operation, OperationId, Profile, Target, Value,
};
use chaos_property::Definition;
use message::Message;
use mutant::Mutant;
use settings::Settings;

/// The properties that only this system has.
pub const PROPERTIES: &[&Definition] = &[&convergence::PROPERTY];

/// Gossip, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct Gossip;

/// Each node has its own value of each key. `get` returns all of them that the asked node knows:
/// `[["n1", "7"], ["n3", "5"]]`.
const STATES: Profile = Profile {
    name: "states",
    operations: &[
        anywhere(Operation::new("set", 30, |values, _| values.write())),
        anywhere(Operation::new("delete", 10, |values, _| values.delete())),
        anywhere(Operation::read("get", 50)),
        // The nodes that the asked node does not suspect.
        Operation::question("alive", 10),
    ],
    read: "get",
    write: Some("set"),
    model: None,
    checks: &["convergence", "no-crash", "recovery"],
    spare: None,
};

const fn anywhere(operation: Operation) -> Operation {
    Operation { anywhere: true, ..operation }
}

impl Target for Gossip {
    fn name(&self) -> &'static str {
        "gossip"
    }

    fn about(&self) -> &'static str {
        "gossip as in Cassandra: anti-entropy with versions, or rumors that some nodes never hear"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn settle(&self) -> Nanos {
        Nanos::from_secs(3)
    }

    fn profile(&self) -> Profile {
        STATES
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::GossipNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        Message::parse(message).map(|message| message.to_string())
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        Message::parse(message).map_or(Vec::new(), |message| message.operations())
    }
}

/// A node's copy of `key` of the node `owner`. The item is called `n2/k1`, for example.
fn item(owner: chaos_node::NodeId, key: &str, value: Value) -> chaos_node::Observation {
    chaos_node::Observation::Stored { item: format!("{owner}/{key}"), value }
}

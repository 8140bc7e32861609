//! Multi-Paxos: a replicated log, and a key/value store that applies it.
//!
//! After Leslie Lamport, *Paxos Made Simple* (2001), §3, with the names of Robbert van Renesse and Deniz
//! Altınbüken, *Paxos Made Moderately Complex* (2015). Each place of the log is an *instance* of Paxos.
//! A node that misses the leader runs phase 1 once, for all instances. With promises from a majority it
//! leads, and each command takes only phase 2: one round trip.
//!
//! Instances run side by side, so a later one can be chosen before an earlier one. If the leader then
//! fails, the log has a *hole*. Replicas apply commands in order, so they wait at the hole. The new
//! leader must fill it: it proposes the accepted value that a promise reports, or a no-op if there is
//! none. Without `fill_holes` it forgets the no-ops, and no later command is ever applied.
//!
//! * `acceptor` promises and accepts, and is durable.
//! * `leader` is the proposer: it gets elected, and leads.
//! * `replica` knows the chosen commands and applies them.
//! * `node` connects them with clients and timers.
//! * `check` has the property that only this system has.

mod acceptor;
mod check;
mod leader;
mod mark;
mod message;
mod mutant;
mod node;
mod replica;
mod settings;

pub use check::PROPERTIES;

use chaos_node::{
    ConfigError, KEY_VALUE, Node, NodeConfig, OperationId, Options, Profile, Target, Value,
    minority,
};
use mark::Mark;
use message::Message;
use mutant::Mutant;
use settings::Settings;

/// Multi-Paxos, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct MultiPaxos;

impl Target for MultiPaxos {
    fn name(&self) -> &'static str {
        "multi-paxos"
    }

    fn about(&self) -> &'static str {
        "Multi-Paxos: a key/value store on a log that one leader writes, with or without no-ops"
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
            "one-value",
            "state-machine-safety",
            "no-hole",
            "no-crash",
            "recovery",
            "promises",
        ];
        Profile { checks, spare: Some(minority), ..KEY_VALUE }
    }

    fn variety(&self) -> Vec<(&'static str, Vec<Value>)> {
        vec![("batch", vec![Value::Int(1), Value::Int(10)])]
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn vocabulary(&self, _: &Options) -> &'static [(&'static str, &'static str)] {
        &[("term", "ballot")]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::MultiPaxosNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        Message::parse(message).map(|message| message.to_string())
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        Message::parse(message).map_or(Vec::new(), |message| message.operations())
    }
}

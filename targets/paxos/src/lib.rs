//! Basic Paxos: nodes agree on one value, although some of them fail.
//!
//! After Leslie Lamport, *Paxos Made Simple* (2001), §2. Each key is a decree of its own, and each
//! node is a proposer, an acceptor and a learner. A *ballot* (the paper's numbered proposal) has two
//! phases:
//!
//! 1. The proposer sends `Prepare`. An acceptor answers with a `Promise`: it ignores lower ballots
//!    from now on, and it reports the last proposal that it accepted.
//! 2. With promises from a majority, the proposer sends `Accept` with the reported value of the
//!    highest ballot. If none was reported, it is free to propose its own client's value. An acceptor
//!    accepts it unless it has promised a higher ballot, and tells all learners.
//!
//! A value that a majority accepted in one ballot is *chosen*: each later majority has an acceptor
//! that reports it, so each higher ballot proposes it again.
//!
//! Safety does not need luck, but progress does (§2.4): two proposers can outbid each other for ever,
//! each with a higher ballot before the other one ends phase 2. By default, a proposer that was
//! outbid waits for a random time first. Without `backoff` it does not.
//!
//! `acceptor` decides and is durable, `learner` counts, and `node` is the proposer, which serves
//! clients. `check` has the property that only this system has.

mod acceptor;
mod check;
mod learner;
mod message;
mod mutant;
mod node;
mod settings;

pub use check::PROPERTIES;

use chaos_node::{
    CONSENSUS, ConfigError, Node, NodeConfig, OperationId, Profile, Target, minority,
};
use message::Envelope;
use mutant::Mutant;
use settings::Settings;

/// Lamport's basic Paxos, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct Paxos;

impl Target for Paxos {
    fn name(&self) -> &'static str {
        "paxos"
    }

    fn about(&self) -> &'static str {
        "Lamport's basic Paxos: one decision per key, with or without random back-off"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn profile(&self) -> Profile {
        let checks = &["linearizable", "one-value", "progress", "no-crash", "recovery", "promises"];
        Profile { checks, spare: Some(minority), ..CONSENSUS }
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::PaxosNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        Envelope::parse(message).map(|envelope| envelope.to_string())
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        Envelope::parse(message)
            .and_then(|envelope| envelope.message.operation())
            .into_iter()
            .collect()
    }
}

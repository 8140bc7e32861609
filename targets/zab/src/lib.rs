//! ZAB, the protocol by which ZooKeeper keeps its replicas equal.
//!
//! After F. Junqueira, B. Reed and M. Serafini, *Zab: High-performance broadcast for primary-backup
//! systems* (DSN 2011), and for the election A. Medeiros, *ZooKeeper's atomic broadcast protocol: Theory
//! and practice* (2012). A *proposal* is a client's command with a *zxid*: the epoch of the leader that
//! proposed it, and its number in that epoch. A node passes through four phases:
//!
//! 0. **Election**: a *looking* node votes for the node with the latest history, by (epoch, zxid, id). It
//!    follows the node that a quorum votes for, or that already leads a quorum.
//! 1. **Discovery**: the leader asks a quorum for the last epoch that each has *accepted*, and chooses a
//!    later one. A follower that accepts it ignores the leaders of earlier epochs.
//! 2. **Synchronization**: each follower gets the history of the leader, drops what the leader does not have,
//!    and only then enters the new epoch. With a quorum of them, the leader is established, and all of its
//!    history is committed.
//! 3. **Broadcast**: the leader proposes each command, and commits it when a quorum has stored it.
//!
//! *Observers* follow a leader without a vote.
//!
//! `node` dispatches events. `election` is phase 0, `leader` and `follower` are the two sides of the others,
//! and `history` is what a node keeps on its disk.

mod election;
mod follower;
mod history;
mod leader;
mod mark;
mod message;
mod mutant;
mod node;
mod settings;

use chaos_node::{ConfigError, KEY_VALUE, Node, NodeConfig, OperationId, Options, Profile, Target};
use mark::Mark;
use message::Message;
use mutant::Mutant;
use settings::Settings;

/// ZAB, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct Zab;

impl Target for Zab {
    fn name(&self) -> &'static str {
        "zab"
    }

    fn about(&self) -> &'static str {
        "ZAB, as in ZooKeeper: a replicated key/value store with fast leader election and observers"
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
            "log-matching",
            "leader-completeness",
            "state-machine-safety",
            "no-crash",
            "recovery",
            "promises",
        ];
        Profile { checks, spare: Some(Settings::spare), ..KEY_VALUE }
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn vocabulary(&self, _: &Options) -> &'static [(&'static str, &'static str)] {
        &[("term", "epoch")]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::ZabNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        Message::parse(message).map(|message| message.to_string())
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        Message::parse(message).map_or(Vec::new(), |message| message.operations())
    }
}

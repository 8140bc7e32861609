//! Leader election on a ring: the live node with the highest id gets its own token back, and leads.
//!
//! Implements Ernest Chang and Rosemary Roberts, *An Improved Algorithm for Decentralized
//! Extrema-Finding in Circular Configurations of Processes* (Communications of the ACM 22, 1979). A
//! node that misses the leader becomes a *participant* and sends a token with its id to its
//! successor. Nodes with lower ids become participants and forward the token. A participant with a
//! higher id discards it. A node that receives its own token leads, and announces that around the
//! ring.
//!
//! The paper assumes that nodes and messages never fail. Here, a node acknowledges each token; without
//! an acknowledgement, the sender skips that node. A token can still be lost: its holder crashes, or
//! all links fail. Then all nodes are participants, discard lower tokens, and wait forever. That is
//! `variant: plain`. In `variant: retry`, a participant starts again after a timeout.
//!
//! `node` implements the election, `token` the forwarding of tokens.

mod message;
mod node;
mod settings;
mod token;

use chaos_node::{ConfigError, Nanos, Node, NodeConfig, Operation, Options, Profile, Target};
use settings::{Settings, TOKEN_LOST};

/// Chang and Roberts' election, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct Ring;

impl Target for Ring {
    fn name(&self) -> &'static str {
        "ring"
    }

    fn about(&self) -> &'static str {
        "Chang and Roberts' election on a ring, plain or with the cure for lost tokens"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        vec![TOKEN_LOST]
    }

    fn settle(&self) -> Nanos {
        Nanos::from_secs(2)
    }

    fn profile(&self) -> Profile {
        const OPERATIONS: &[Operation] = &[Operation::question("who", 100)];
        let checks = &["agreement", "validity", "termination", "no-crash", "recovery"];
        Profile {
            name: "who",
            operations: OPERATIONS,
            read: "who",
            write: None,
            model: None,
            checks,
            spare: None,
        }
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn vocabulary(&self, _: &Options) -> &'static [(&'static str, &'static str)] {
        &[("term", "epoch")]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::RingNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        message::Message::parse(message).map(|message| message.to_string())
    }
}

/// Describes a message between nodes, for a trace. `None` if the bytes are not a message.
pub fn describe(message: &[u8]) -> Option<String> {
    Ring.describe(message)
}

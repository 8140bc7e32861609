//! Reliable multicast: a message to all nodes, which all of them deliver in an order that makes sense.
//!
//! Kenneth Birman, André Schiper and Pat Stephenson, *Lightweight Causal and Atomic Group Multicast*
//! (ACM Transactions on Computer Systems 9, 1991). A node *delivers* a message when it hands it to its
//! application. That may be later than its arrival:
//!
//! * **Causal order** (CBCAST): a reply never comes before the message that it answers. Each message
//!   carries a *vector clock*: how many messages of each node its sender had delivered. A message waits
//!   in the *hold-back queue* until the receiver has delivered these, too.
//! * **Total order** (ABCAST): all nodes deliver the same messages in the same order. One node, the
//!   *sequencer*, marks each message with its place in the order, and the others wait for the mark.
//!
//! The paper builds on links that lose nothing. Here links lose messages and nodes restart, so each node
//! says now and then how much it has received, and others send what it misses again.
//!
//! `clock` has the vector clock, `node` the protocol, and `check` the properties.

mod check;
mod clock;
mod message;
mod mutant;
mod node;
mod settings;

pub use check::PROPERTIES;

use chaos_node::{ConfigError, Nanos, Node, NodeConfig, Operation, OperationId, Profile, Target};
use message::Message;
use mutant::Mutant;
use settings::Settings;

/// Causal and total order multicast, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct Multicast;

/// `send` sends a new value to all nodes. `read` returns the last values that the asked node delivered.
const GROUP: Profile = Profile {
    name: "group",
    operations: &[
        // A second attempt would send another message.
        Operation { once: true, anywhere: true, ..Operation::new("send", 70, |v, _| v.write()) },
        Operation { anywhere: true, ..Operation::read("read", 30) },
    ],
    read: "read",
    write: Some("send"),
    model: None,
    checks: &["causal-order", "delivery", "no-crash", "recovery"],
    spare: None,
};

impl Target for Multicast {
    fn name(&self) -> &'static str {
        "multicast"
    }

    fn about(&self) -> &'static str {
        "reliable multicast: causal order by vector clocks, total order by a sequencer"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn settle(&self) -> Nanos {
        Nanos::from_secs(3)
    }

    fn profile(&self) -> Profile {
        GROUP
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::MulticastNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        Message::parse(message).map(|message| message.to_string())
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        match Message::parse(message) {
            Some(Message::Data(data)) => vec![data.by],
            _ => Vec::new(),
        }
    }
}

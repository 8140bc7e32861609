//! The Bully algorithm: the live node with the highest id becomes the leader, and serves locks.
//!
//! Implements Hector Garcia-Molina, *Elections in a Distributed Computing System* (IEEE Transactions
//! on Computers C-31, 1982). A node that misses the leader sends ELECTION to all nodes with higher
//! ids. A node that receives ELECTION replies ANSWER and starts its own election. A node that gets no
//! ANSWER in time wins, and sends COORDINATOR to all. A recovering node starts an election at once,
//! and thereby "bullies" a lower leader. The paper assumes that nodes never pause and that messages
//! arrive in bounded time. Without these assumptions a silent node can be alive, and the algorithm
//! fails. Hence three variants:
//!
//! * `plain`: the original. Both sides of a partition elect a leader, and a highest node that keeps
//!   failing and recovering takes over each time.
//! * `precheck`: a node asks whether the others miss the leader too, and starts an election only if a
//!   majority does. Nodes follow a leader with any id. That prevents the repeated takeovers.
//! * `quorum`: the winner asks all nodes for a promise. A node gives one promise per *epoch*, and the
//!   winner leads only with promises from a majority. That prevents two leaders.
//!
//! The leader serves locks with fencing tokens, and sends the whole lock table with every
//! COORDINATOR. In `quorum`, it answers a client once a majority has stored the table, and a promise
//! carries the table of its sender, so that a new leader has all acknowledged changes.
//!
//! `election` and `leader` implement the algorithm, `client` the requests, `table` the locks.

mod client;
mod election;
mod leader;
mod mark;
mod message;
mod mutant;
mod node;
mod promises;
mod settings;
mod table;

use chaos_node::{
    ConfigError, FENCED_LOCK, Nanos, Node, NodeConfig, NodeId, Operation, Options, Profile,
    Promise, Target, Value,
};
use mark::Mark;
use mutant::Mutant;
use settings::Settings;

/// The Bully algorithm, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct Bully;

impl Target for Bully {
    fn name(&self) -> &'static str {
        "bully"
    }

    fn about(&self) -> &'static str {
        "the Bully election, plain, with precheck or with quorum; its leader hands out fenced locks"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn marks(&self) -> Vec<chaos_node::Mark> {
        Mark::all()
    }

    fn settle(&self) -> Nanos {
        Nanos::from_secs(2)
    }

    fn profile(&self) -> Profile {
        const OPERATIONS: &[Operation] = &[
            FENCED_LOCK.operations[0],
            FENCED_LOCK.operations[1],
            FENCED_LOCK.operations[2],
            Operation::question("who", 60),
        ];
        let checks = &[
            "linearizable",
            "election-safety",
            "one-leader",
            "agreement",
            "termination",
            "no-crash",
            "recovery",
        ];
        Profile { operations: OPERATIONS, checks, ..FENCED_LOCK }
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn vocabulary(&self, _: &Options) -> &'static [(&'static str, &'static str)] {
        &[("term", "epoch")]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::BullyNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        message::Message::parse(message).map(|message| message.to_string())
    }

    fn describe_option(&self, name: &str, value: &Value) -> Option<&'static str> {
        Some(match (name, &*value.plain()) {
            ("variant", "plain") => "the highest node that runs takes the lead",
            ("variant", "precheck") => {
                "a node first asks the others, and starts an election only if a majority misses the leader"
            }
            ("variant", "quorum") => {
                "a leader needs durable promises for its epoch from a majority"
            }
            _ => return None,
        })
    }

    fn describe_result(&self, function: &str, result: &Value) -> Option<String> {
        Some(match (function, result) {
            ("who", Value::List(pair)) => {
                format!("{} in epoch {}", pair.first()?.plain(), pair.get(1)?)
            }
            (_, Value::Int(token)) => format!("token {token}"),
            ("acquire", Value::Bool(false)) => "held by another".to_owned(),
            ("release", Value::Bool(false)) | ("holder", Value::Nil) => "not held".to_owned(),
            ("release", Value::Nil) => "released".to_owned(),
            _ => return None,
        })
    }

    fn timers(&self) -> &'static [&'static str] {
        &["election", "heartbeat"]
    }

    fn implies(
        &self,
        link: (NodeId, NodeId),
        message: &[u8],
        promise: &mut dyn FnMut(Promise<'_>),
    ) {
        if let Some(message) = message::Message::parse(message) {
            promises::implied(link, &message, promise);
        }
    }
}

/// Describes a message between nodes, for a trace. `None` if the bytes are not a message.
pub fn describe(message: &[u8]) -> Option<String> {
    Bully.describe(message)
}

//! The elections of MongoDB's replica sets, in their two versions.
//!
//! After MongoDB's manual, *Replica Set Elections*, and S. Zhou and S. Mu, *Fault-Tolerant Replication with
//! Pull-Based Consensus in MongoDB* (NSDI 2021). Every member sends heartbeats to every other. A member that sees
//! no *primary* first asks in a dry run whether it would win, and then for votes. A primary that sees no majority
//! steps down, and all are read-only until the next election. A member with a higher *priority* takes over.
//!
//! * `pv0`, the old version: a member votes once in 30 seconds, and may veto a candidate. If a new primary dies
//!   at once, the members cannot elect another until the 30 seconds are over.
//! * `pv1`: a member votes once in a *term*, as in Raft. The next term can begin at once.
//!
//! There is no data here, only elections. An *arbiter* votes but never stands.

mod message;
mod mutant;
mod node;
mod settings;

use chaos_node::{ConfigError, Nanos, Node, NodeConfig, Operation, Options, Profile, Target};
use mutant::Mutant;
use settings::Settings;

/// MongoDB's elections, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct MongoDb;

impl Target for MongoDb {
    fn name(&self) -> &'static str {
        "mongodb"
    }

    fn about(&self) -> &'static str {
        "the elections of MongoDB's replica sets, with locks (pv0) or with terms (pv1)"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn settle(&self) -> Nanos {
        Nanos::from_secs(8)
    }

    fn profile(&self) -> Profile {
        const OPERATIONS: &[Operation] = &[Operation::question("who", 100)];
        let checks =
            &["election-safety", "agreement", "validity", "termination", "no-crash", "recovery"];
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
        &[("leader", "primary"), ("follower", "secondary")]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::Member::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        message::Message::parse(message).map(|message| message.to_string())
    }
}

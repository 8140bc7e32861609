//! The Google File System's control and data path: leases, versions, record appends.
//!
//! After Sanjay Ghemawat, Howard Gobioff and Shun-Tak Leung, *The Google File System* (SOSP 2003).
//! One *master* (n1) keeps the namespace and the list of each file's chunks; *chunkservers* keep
//! the replicas of the chunks. The master grants a *lease* of a chunk (§3.1) to one of its
//! replicas, the *primary*, which puts mutations in order; the others, the *secondaries*, follow.
//! Data first goes along a chain of chunkservers (§3.2). Then the primary is asked to append it: it
//! gives the mutation a serial number and an offset, applies it, and answers when all replicas have
//! applied it (§3.3). A failed append is retried, so a record is in the file *at least once*;
//! readers skip the remains of failed ones. A *write* at an offset works the same way, one chunk at
//! a time. A *snapshot* (§3.4) copies a directory, and its chunks are shared until one of them
//! changes. A chunk's *version* (§4.5) grows with each lease; a replica with an older version is
//! stale and never read. A *shadow master* (§5.1.3) follows the operation log and answers reads.
//!
//! Leases need clocks with bounded *rates*: see [`Gfs`].
//!
//! * `api` says what clients can do; `client` serves them, as the paper's client library does.
//! * `master` has the operation log (`oplog`), the namespace with its locks (`locks`), leases
//!   (`lease`), snapshots (`snapshot`) and the shadow master (`shadow`).
//! * `chunkserver` has the replicas (`replica`) and the roles of `primary` and `secondary`.
//! * `check` has the properties that only this system has.

mod api;
mod check;
mod chunkserver;
mod client;
mod mark;
mod master;
mod message;
mod mutant;
mod node;
mod promises;
mod record;
mod settings;

pub use check::PROPERTIES;

use chaos_node::{ConfigError, Node, NodeConfig, NodeId, Options, Profile, Promise, Target, Value};
use mark::Mark;
use mutant::Mutant;
use settings::Settings;

/// The Google File System's leases, as a system under test.
///
/// A lease of length `lease` lasts `lease · (1 - drift)` for its holder, counted from when it sent
/// the message that the grant answers, and `lease · (1 + drift)` for the master, counted from the
/// grant. So two leases are never valid at once while every clock runs within `1 ± drift` of true
/// time. If the holder's clock jumps ahead, its lease only ends early; if the master's clock does,
/// two leases can overlap.
#[derive(Clone, Copy, Debug, Default)]
pub struct Gfs;

impl Target for Gfs {
    fn name(&self) -> &'static str {
        "gfs-lease"
    }

    fn about(&self) -> &'static str {
        "the Google File System's leases: one primary per chunk, versions, record appends"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn marks(&self) -> Vec<chaos_node::Mark> {
        Mark::all()
    }

    fn profile(&self) -> Profile {
        api::FILES
    }

    fn variety(&self) -> Vec<(&'static str, Vec<Value>)> {
        settings::variety()
    }

    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        Settings::read(config).map(drop)
    }

    fn vocabulary(&self, options: &Options) -> &'static [(&'static str, &'static str)] {
        const WORDS: &[(&str, &str)] = &[
            ("follower", "chunkserver"),
            ("leader", "master"),
            ("term", "incarnation"),
            ("resource", "chunk"),
            ("epoch", "version"),
        ];
        // A shadow master is a follower too.
        if options.0.contains_key("shadows") { &WORDS[1..] } else { WORDS }
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(Box::new(node::GfsNode::new(config, settings)))
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        describe(message)
    }

    fn describe_result(&self, function: &str, result: &Value) -> Option<String> {
        api::describe_result(function, result)
    }

    fn timers(&self) -> &'static [&'static str] {
        &["heartbeat", "retry"]
    }

    fn implies(&self, _: (NodeId, NodeId), message: &[u8], promise: &mut dyn FnMut(Promise<'_>)) {
        if let Some(message) = message::Message::parse(message) {
            promises::implied(&message, promise);
        }
    }
}

/// Describes a message between nodes for a trace; none if the bytes are no message.
pub fn describe(message: &[u8]) -> Option<String> {
    message::Message::parse(message).map(|message| message.to_string())
}

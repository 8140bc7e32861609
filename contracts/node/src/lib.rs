//! The contract between a node under test and the world that runs it.
//!
//! A node is a *sans-IO* state machine: it uses no clock, socket, thread or file. Each call reports
//! an event ([`Node::start`], [`Node::receive`], [`Node::timeout`], [`Node::request`]), and the node
//! adds an ordered list of [`Action`]s to its [`Context`]. The same node therefore runs unchanged as
//! a real process and in a deterministic simulator.
//!
//! **Order is the contract.** Actions take effect in order, and no action after an
//! [`Action::Sync`] takes effect before all writes in front of it are durable. To persist before
//! answering, add a sync and then the reply.
//!
//! **A crash loses all writes since the last sync**, in every world.
//!
//! ```
//! use chaos_node::{Context, Message, Nanos, Node, NodeId, Reply, Request, Ticket, Timer};
//!
//! /// Answers every request with its own argument.
//! struct Echo;
//!
//! impl Node for Echo {
//!     fn start(&mut self, _ctx: &mut Context<'_>) {}
//!     fn receive(&mut self, _ctx: &mut Context<'_>, _from: NodeId, _message: &[u8]) {}
//!     fn timeout(&mut self, _ctx: &mut Context<'_>, _timer: Timer) {}
//!     fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
//!         ctx.reply(ticket, Reply::Ok(request.op.value));
//!     }
//! }
//! ```

mod action;
mod api;
mod client;
mod codec;
mod context;
mod derived;
mod disk;
mod implied;
mod marks;
mod mutants;
mod observation;
mod promise;
mod rng;
mod target;
mod time;
mod value;

pub use action::{Action, Ticket, Timer};
pub use api::{
    ACCOUNTS, APIS, Argument, BALANCES, BANK, BROADCAST, CONSENSUS, COUNTER, ECHO, FENCED_LOCK,
    GROW_COUNTER, GROW_SET, KAFKA, KEY_VALUE, LOCK, LOG, Operation, Profile, QUEUE,
    REGISTER_TRANSACTION, REGISTER_TRANSACTIONS, SET, SUBMIT, Spare, TRANSACTION, TRANSACTIONS,
    TRANSFER, UNIQUE_IDS, UP_DOWN_COUNTER, Values, is_transaction, minority,
};
#[doc(hidden)]
pub use api::{
    KEY_VALUE_AND_WHO, LOST_COMMIT, behaviour, commits, is_compare_and_set, is_removal, read_only,
};
pub use client::{Op, OperationId, Reply, Request};
pub use codec::{DecodeError, decode, encode};
pub use context::Context;
pub use derived::Derived;
pub use disk::{Disk, MemoryDisk};
pub use implied::Implications;
pub use marks::Mark;
pub use observation::{Digest, LeaseFact, Observation, Role};
pub use promise::{Promise, Stance};
pub use rng::{Rng, TimedRng, fnv1a};
pub use target::{ConfigError, Mutant, NodeConfig, Options, Target};
pub use time::{BadTime, Nanos};
pub use value::Value;

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// The name of a node: `n1`, `n2`, … Numbering starts at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u16);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("n")?;
        match f.width() {
            None => f.write_str(self.0.format_into(&mut std::fmt::NumBuffer::new())),
            Some(_) => self.0.fmt(f),
        }
    }
}

/// A text that is not the name of a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a node such as n1, found `{0}`")]
pub struct BadNodeId(pub String);

impl FromStr for NodeId {
    type Err = BadNodeId;

    /// Accepts only what [`fmt::Display`] prints: `n1`, not `n01` or `n0`.
    fn from_str(text: &str) -> Result<NodeId, BadNodeId> {
        let number = text.strip_prefix('n').and_then(|digits| digits.parse().ok());
        match number.map(NodeId) {
            Some(id) if id.0 > 0 && id.to_string() == text => Ok(id),
            Some(_) | None => Err(BadNodeId(text.to_owned())),
        }
    }
}

/// A message between nodes, as bytes: see [`encode`] and [`decode`].
pub type Message = Vec<u8>;

/// A node under test: a state machine that turns events into actions.
///
/// A call is not atomic: the node may crash between any two of the call's actions.
///
/// A node should panic when one of its invariants is broken. The world reports the panic as a failure
/// of the system under test.
pub trait Node: Send {
    /// Called first, on the initial start and after every crash. The disk is as the crash left it.
    fn start(&mut self, ctx: &mut Context<'_>);

    /// A message from another node arrived. Messages may be lost, delayed, duplicated and reordered.
    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]);

    /// An armed timer expired. It is no longer armed.
    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer);

    /// A client sent a request. To answer it, now or later, reply to `ticket`.
    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request);

    /// The state behind the node's decisions, as names and values, such as `("vote", "n2")`. The story of a failure
    /// shows which step changed them. `now` is the node's own time.
    ///
    /// The simulator asks after each step, but only when it repeats a run for its report. If a name contains a key of
    /// the workload or a leased resource, stories about other keys and resources leave that variable out.
    fn variables(&self, now: Nanos) -> Vec<(String, String)> {
        let _ = now;
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use super::NodeId;

    #[test]
    fn a_node_has_one_name() {
        assert_eq!("n12".parse(), Ok(NodeId(12)));
        for text in ["", "n", "12", "n0", "n01", "n+1", "n-1", "N1", "n1 ", "n65536"] {
            assert!(text.parse::<NodeId>().is_err(), "{text}");
        }
    }
}

//! The protocol between clients and nodes.
//!
//! On the wire, each message is one line of JSON. The world adds an `id` that matches replies to
//! requests:
//!
//! ```text
//! → {"id":1,"session":7,"sequence":3,"f":"put","key":"x","value":"1"}
//! ← {"id":1,"ok":null}
//! ```

use crate::{NodeId, Value};
use serde::{Deserialize, Serialize};

/// An operation that a client requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Op {
    /// The function's name: `get`, `put`, `acquire`, …
    pub f: String,
    /// The key or resource, if the target has any.
    #[serde(default)]
    pub key: Value,
    /// The argument.
    #[serde(default)]
    pub value: Value,
}

/// An operation with an identity, so that a target can execute it once although it is sent again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The client's session, unique in a run.
    pub session: u64,
    /// The operation's number in its session, from 1. A retry keeps its number.
    pub sequence: u64,
    /// The operation.
    pub op: Op,
}

/// Identifies an operation within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OperationId {
    /// The client's session.
    pub session: u64,
    /// The operation's number in its session, from 1.
    pub sequence: u64,
}

impl Request {
    /// The operation's identity.
    pub fn id(&self) -> OperationId {
        OperationId { session: self.session, sequence: self.sequence }
    }
}

/// A node's reply to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reply {
    /// The operation was executed; its result.
    Ok(Value),
    /// A *definite* error: the operation was not executed and never will be.
    Fail(String),
    /// An *indefinite* error: the operation may have been executed, or may be later.
    Info(String),
    /// The operation was not executed; try this node instead, or any other.
    Redirect(Option<NodeId>),
}

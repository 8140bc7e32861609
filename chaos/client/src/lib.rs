//! Clients, without their sockets.
//!
//! [`Session`] decides which node to ask, when to give up, and what is known of the outcome.
//! [`Recorder`] records the history. Each world carries the requests and answers itself.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

mod history;
mod numbers;
mod operation;
pub mod padding;
mod session;
mod stored;

pub use history::{Recorder, SharedTexts};
pub use numbers::{Clients, Sessions, sessions};
pub use operation::{PlannedOperation, Timeouts};
pub use session::{Attempt, Completion, Session, Todo};
pub use stored::{GaveUp, after_node, lacks_response};

use chaos_node::OperationId;

/// The `node` of a write that no client sent, and that stands for data which the cluster had from the start.
pub const INITIAL_STATE: &str = "initial state";

/// Identifies a request to a server across its retries. An operation may need further requests, with other `step`s. It has
/// the form of a UUID, which many servers demand.
pub fn request_id(OperationId { session, sequence }: OperationId, step: u16) -> String {
    format!("{:08x}-{step:04x}-4000-8{:03x}-{sequence:012x}", session as u32, session >> 32)
}

/// Converts a node's value to one of the checker, which does not know nodes.
pub fn to_checker(value: &chaos_node::Value) -> chaos_checker::Value {
    match value {
        chaos_node::Value::Nil => chaos_checker::Value::Nil,
        chaos_node::Value::Bool(yes) => chaos_checker::Value::Bool(*yes),
        chaos_node::Value::Int(number) => chaos_checker::Value::Int(*number),
        chaos_node::Value::Text(text) => chaos_checker::Value::Text(text.as_str().into()),
        chaos_node::Value::List(values) => {
            chaos_checker::Value::list(values.iter().map(to_checker))
        }
    }
}

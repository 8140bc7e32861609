//! What a node can do.

use crate::{Message, Nanos, NodeId, Observation, Reply};

/// One of a node's timers. Arming an armed timer replaces its expiry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timer(pub u32);

/// Identifies a client's request for the reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// A side effect that a node asks for. Actions take effect in order; see the [crate] documentation.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Send a message to another node. It may never arrive.
    Send {
        /// The receiver.
        to: NodeId,
        /// The encoded message.
        message: Message,
    },
    /// Call [`crate::Node::timeout`] after this time.
    Arm {
        /// The timer to arm.
        timer: Timer,
        /// Measured by the node's own clock.
        after: Nanos,
    },
    /// Cancel a timer.
    Disarm(Timer),
    /// Answer a client.
    Reply {
        /// The request's ticket. Ignored if the client is gone.
        ticket: Ticket,
        /// The result.
        reply: Reply,
    },
    /// Replace a file's content. Creates the file if it is missing.
    Write {
        /// The file's name: letters, digits, `.`, `_` and `-`.
        file: String,
        /// The new content.
        bytes: Vec<u8>,
    },
    /// Append to a file. Creates the file if it is missing.
    Append {
        /// The file's name.
        file: String,
        /// The bytes to append.
        bytes: Vec<u8>,
    },
    /// Keep only the first `len` bytes of a file. Does not extend a shorter file.
    Truncate {
        /// The file's name.
        file: String,
        /// The new length in bytes.
        len: u64,
    },
    /// Rename a file atomically, replacing any file with the new name.
    Rename {
        /// The old name.
        from: String,
        /// The new name.
        to: String,
    },
    /// Make all earlier writes durable. Later actions wait for it.
    Sync,
    /// Report a fact about the node's internal state to the tester.
    Observe(Observation),
}

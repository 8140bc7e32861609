//! `queue`: work queues, one per key, whose consumers acknowledge what they have done.

use super::{Operation, Profile};
use crate::Value;

/// Work queues, one per key. At the end of a run they are emptied.
pub const QUEUE: Profile = Profile {
    name: "queue",
    operations: &[
        Operation::new("enqueue", 50, |values, _| Value::Text(values.fresh().to_string()))
            .unmodelled(),
        // Returns a message, or nil. A second attempt would hide that the first one may have taken one.
        Operation { once: true, ..Operation::read("dequeue", 48).unmodelled() },
        // Follows each `dequeue` that returned a message, at the same node. The message is its argument.
        Operation::new("ack", 0, |_, _| Value::Nil).unmodelled(),
        // A `dequeue` after which the consumer dies.
        Operation::new("abandon", 2, |_, _| Value::Nil).unmodelled(),
    ],
    read: "dequeue",
    write: None,
    model: None,
    checks: &["queue-delivery", "no-crash", "recovery"],
    spare: None,
};

/// Queues without acknowledgements: `dequeue` removes its message.
pub(super) const POP_QUEUE: Profile =
    Profile { name: "pop-queue", operations: QUEUE.operations.split_at(2).0, ..QUEUE };

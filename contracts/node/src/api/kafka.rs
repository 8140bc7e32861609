//! `kafka`: append-only logs with offsets, one per key, as Kafka has them.

use super::broadcast::number;
use super::{Api, Operation, Profile, Returns};

/// The read that moves its consumer on.
pub const POLL: &str = "poll";

/// Append-only logs, one per key. Each message gets an offset, and offsets may have gaps. Consumers poll
/// from an offset on, and commit how far they have come.
pub const KAFKA: Profile = Profile {
    name: "kafka",
    operations: &[
        // Returns the offset of the new message.
        Operation {
            anywhere: true,
            ..Operation::new("send", 50, |values, _| number(values)).unmodelled()
        },
        // Returns the first offset that was asked for, and `[offset, message]` for each message. A consumer
        // goes on behind the last message that it got, or else behind the committed offset.
        Operation::read(POLL, 40).unmodelled(),
        // Commits the offset of the last message that the consumer got.
        Operation::new("commit", 10, |_, _| crate::Value::Nil).unmodelled(),
        // Polls the whole log.
        Operation::read("read", 0).unmodelled().of_own_state(),
    ],
    read: "read",
    write: None,
    model: None,
    checks: &["offsets", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] = &[Api::new(
    KAFKA,
    &[
        ("send", Returns::Verbatim),
        (POLL, Returns::Verbatim),
        ("commit", Returns::Verbatim),
        ("read", Returns::Verbatim),
    ],
)];

//! Facts that a node reports about its internal state, to check invariants there.
//!
//! The world adds the node, the true time and the node's own time. A program in any language
//! reports the same facts as lines of JSON on its standard output, each after the word `@chaos`:
//! `@chaos {"role":{"role":"leader","term":3}}`.

use crate::{Nanos, NodeId, Value, rng::fnv1a};
use serde::{Deserialize, Serialize};

/// A node's role in an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Stands for election.
    Candidate,
    /// Leads the cluster.
    Leader,
}

/// A digest of a log up to and including one entry. Equal digests mean equal prefixes, except with a
/// probability of 2⁻⁶⁴ per pair.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Digest(pub u64);

impl Digest {
    /// The digest of the empty log.
    pub const EMPTY: Digest = Digest(0);

    /// The digest after appending one entry.
    #[must_use]
    pub fn then(self, term: u64, command: &[u8]) -> Digest {
        let mixed = (self.0 ^ fnv1a(command)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        let folded = (mixed ^ (mixed >> 33) ^ term).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
        Digest(folded ^ (folded >> 29))
    }
}

/// A fact about a node's internal state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Observation {
    /// The node's role or term changed.
    Role {
        /// The new role.
        role: Role,
        /// The term (epoch, ballot, …) of the role.
        term: u64,
    },
    /// The node accepts another leader from now on. That may be the node itself.
    Follows {
        /// The leader, or `None` if the node knows none.
        leader: Option<NodeId>,
        /// The leader's term (epoch, ballot, …).
        term: u64,
    },
    /// The node started with this snapshot, or with index 0 if it has none. `Appended` reports the
    /// log entries after it.
    Restored {
        /// The index of the snapshot's last entry.
        index: u64,
        /// That entry's term.
        term: u64,
        /// The digest of the log up to it.
        digest: Digest,
    },
    /// The node appended an entry to its log.
    Appended {
        /// The entry's index.
        index: u64,
        /// The entry's term.
        term: u64,
        /// The digest of the log up to and including it.
        digest: Digest,
    },
    /// The node removed entries from the end of its log.
    Truncated {
        /// The first removed index.
        from: u64,
    },
    /// The node replaced its log and state with another node's snapshot.
    Installed {
        /// The index of the snapshot's last entry.
        index: u64,
        /// That entry's term.
        term: u64,
        /// The digest of the log up to it.
        digest: Digest,
    },
    /// The node removed the entries up to this one, because its own snapshot contains them.
    Compacted {
        /// The index of the snapshot's last entry.
        index: u64,
    },
    /// The node knows that all entries up to this one are committed.
    Committed {
        /// The last committed index.
        index: u64,
        /// The node's current term.
        term: u64,
    },
    /// The node's state machine applied an entry.
    Applied {
        /// The entry's index.
        index: u64,
        /// The entry's term.
        term: u64,
        /// The digest of the log up to and including it.
        digest: Digest,
    },
    /// A fact about a lease.
    Lease(LeaseFact),
    /// A line for the node's log.
    Note {
        /// The subject in one word: `vote`, `snapshot`, `client`, …
        topic: String,
        /// The text.
        text: String,
    },
    /// The node started a ballot to get a value chosen. Of two ballots for a decree, the higher one
    /// makes the lower one fail.
    Ballot {
        /// The decision that the ballot is about: a key, or an index of a log.
        decree: Value,
        /// The ballot's number.
        ballot: u64,
    },
    /// The node learned which value was chosen. A restarted node may report it again.
    Chosen {
        /// The decision: a key, or an index of a log.
        decree: Value,
        /// The chosen value.
        value: Value,
    },
    /// The node's replica of an item has this value from now on. After a restart, it has none until
    /// the node reports one.
    Stored {
        /// The item, such as a key.
        item: String,
        /// Its value; nil if it was deleted.
        value: Value,
    },
    /// The node sent a message to its whole group. After `Restored`, it first reports what it sent and
    /// delivered earlier and still remembers.
    Sent {
        /// The message's name. No other message of the run has it.
        message: String,
    },
    /// The node handed a message of its group to the application.
    Delivered {
        /// The message's name.
        message: String,
    },
}

impl Observation {
    /// The name of the event, for faults that wait for it: the topic of a note, the role that the node
    /// takes, the kind of a lease's fact, and otherwise the name in JSON.
    #[must_use]
    #[inline]
    pub fn event(&self) -> &str {
        match self {
            Observation::Role { role: Role::Follower, .. } => "follower",
            Observation::Role { role: Role::Candidate, .. } => Observation::CANDIDATE,
            Observation::Role { role: Role::Leader, .. } => Observation::LEADER,
            Observation::Follows { .. } => "follows",
            Observation::Restored { .. } => "restored",
            Observation::Appended { .. } => "appended",
            Observation::Truncated { .. } => "truncated",
            Observation::Installed { .. } => "installed",
            Observation::Compacted { .. } => "compacted",
            Observation::Committed { .. } => "committed",
            Observation::Applied { .. } => "applied",
            Observation::Lease(LeaseFact::Held { .. }) => "held",
            Observation::Lease(LeaseFact::Ended { .. }) => "ended",
            Observation::Lease(LeaseFact::Fenced { .. }) => "fenced",
            Observation::Lease(LeaseFact::Mutated { .. }) => "mutated",
            Observation::Note { topic, .. } => topic,
            Observation::Ballot { .. } => "ballot",
            Observation::Chosen { .. } => "chosen",
            Observation::Stored { .. } => "stored",
            Observation::Sent { .. } => "sent",
            Observation::Delivered { .. } => "delivered",
        }
    }

    /// The event of a node that stands for election.
    pub const CANDIDATE: &str = "candidate";
    /// The event of a node that begins to lead.
    pub const LEADER: &str = "leader";
}

/// A fact about a lease. Only the lease's holder may change its *resource*, such as a chunk, a key or
/// a shard. Each new lease of a resource has a larger *epoch*: a version, a fencing token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaseFact {
    /// The node acquired or extended a lease. The lease ends at `until`, with `Ended`, or when the
    /// node restarts.
    Held {
        /// The resource.
        resource: u64,
        /// The lease's epoch.
        epoch: u64,
        /// Its expiry by the node's own clock.
        until: Nanos,
    },
    /// The node gave up a lease.
    Ended {
        /// The resource.
        resource: u64,
        /// The lease's epoch.
        epoch: u64,
    },
    /// From now on, the node rejects mutations under leases older than this epoch.
    Fenced {
        /// The resource.
        resource: u64,
        /// The oldest accepted epoch.
        epoch: u64,
    },
    /// The node durably changed its replica of a resource.
    Mutated {
        /// The resource.
        resource: u64,
        /// The epoch of the lease under which the mutation was ordered.
        epoch: u64,
        /// The mutation's position in the order of that epoch.
        serial: u64,
        /// A digest of the mutation.
        digest: Digest,
        /// When the node decided to apply it, by its own clock.
        at: Nanos,
    },
}

#[cfg(test)]
mod tests {
    use super::{Digest, Observation, Role};

    #[test]
    fn reads_as_documented_in_json() {
        let text = r#"{"role":{"role":"leader","term":3}}"#;
        let observation = Observation::Role { role: Role::Leader, term: 3 };
        assert_eq!(serde_json::from_str::<Observation>(text).unwrap(), observation);
        assert_eq!(serde_json::to_string(&observation).unwrap(), text);
    }

    #[test]
    fn digests_tell_order_term_and_content_apart() {
        let log = |entries: &[(u64, &str)]| {
            entries.iter().fold(Digest::EMPTY, |d, (term, c)| d.then(*term, c.as_bytes()))
        };
        assert_eq!(log(&[(1, "a"), (1, "b")]), log(&[(1, "a"), (1, "b")]));
        assert_ne!(log(&[(1, "a"), (1, "b")]), log(&[(1, "b"), (1, "a")]));
        assert_ne!(log(&[(1, "a")]), log(&[(2, "a")]));
        assert_ne!(log(&[(1, "")]), Digest::EMPTY);
    }
}

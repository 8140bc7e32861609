//! The messages between nodes.
//!
//! These are the RPCs of the paper (figures 2 and 13) as one-way messages: RequestVote,
//! AppendEntries and InstallSnapshot with their replies, and PreVote of the thesis (§9.6). A
//! heartbeat is an AppendEntries without entries. `round` serves ReadIndex (thesis §6.4): a leader
//! numbers its rounds of heartbeats, and a reply repeats the number.
//!
//! A node drops messages that no correct node can send: malformed bytes, decreasing terms,
//! absurdly large numbers.

use crate::storage::Snapshot;
use crate::types::{Entry, Index, Position, Term};
use chaos_node::{OperationId, Request, decode};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt;

/// Terms and indexes stay below this limit, so that arithmetic on them cannot overflow.
const LIMIT: u64 = 1 << 48;

/// The number of a round of heartbeats within a term.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub(crate) struct Round(pub(crate) u64);

impl Round {
    pub(crate) fn next(self) -> Round {
        Round(self.0 + 1)
    }
}

/// A message, with the sender's current term.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Message<'a> {
    pub(crate) term: Term,
    pub(crate) body: Body<'a>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Body<'a> {
    /// Asks for a pre-vote for the next term. `last` is the candidate's last log entry.
    PreVote {
        last: Position,
    },
    /// Whether the sender would vote for the candidate in the term `campaign`.
    PreVoteReply {
        campaign: Term,
        granted: bool,
    },
    /// RequestVote. `last` is the candidate's last log entry.
    Vote {
        last: Position,
    },
    VoteReply {
        granted: bool,
    },
    /// AppendEntries: the entries after `prev`, or none.
    Append {
        prev: Position,
        entries: Cow<'a, [Entry]>,
        commit: Index,
        round: Round,
    },
    /// InstallSnapshot, for a follower that needs trimmed entries.
    Install {
        snapshot: Cow<'a, Snapshot>,
        round: Round,
    },
    /// The reply to AppendEntries and InstallSnapshot.
    AppendReply {
        round: Round,
        outcome: Outcome,
    },
    /// The reply to a leader of an earlier term. The message's term deposes it.
    Outdated,
}

/// The result of an AppendEntries or InstallSnapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// The follower's log durably matches the leader's up to this index.
    Matched(Index),
    /// The follower's log does not contain `prev`.
    Conflict(Conflict),
}

/// Lets the leader skip all entries of a conflicting term at once (end of paper §5.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Conflict {
    /// The index of the rejected `prev`.
    pub(crate) prev: Index,
    /// The term of the follower's entry at `prev`, or `None` if its log is shorter.
    pub(crate) term: Option<Term>,
    /// The follower's first index of that term, or the index after its log.
    pub(crate) first: Index,
}

impl Message<'_> {
    /// Decodes a message, and rejects messages that no correct node can send.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Message<'static>, String> {
        let message: Message<'static> = decode(bytes).map_err(|error| error.to_string())?;
        if message.is_possible() { Ok(message) } else { Err("impossible message".to_owned()) }
    }

    /// The client requests in the message's entries.
    pub(crate) fn requests(&self) -> Vec<OperationId> {
        let Body::Append { entries, .. } = &self.body else { return Vec::new() };
        let request = |entry: &Entry| decode::<Request>(&entry.command.0).ok();
        entries.iter().filter_map(request).map(|request| request.id()).collect()
    }

    fn is_possible(&self) -> bool {
        let reasonable = |position| is_reasonable(position, self.term);
        self.term.0 < LIMIT
            && match &self.body {
                Body::PreVote { last } | Body::Vote { last } => reasonable(*last),
                Body::Append { prev, entries, .. } => can_follow(*prev, entries, self.term),
                Body::Install { snapshot, .. } => {
                    let at = snapshot.last.at;
                    reasonable(at) && at.index > Index::ZERO && snapshot.quorum.is_possible()
                }
                Body::AppendReply { outcome: Outcome::Matched(index), .. } => index.0 < LIMIT,
                Body::AppendReply { outcome: Outcome::Conflict(conflict), .. } => {
                    conflict.prev.max(conflict.first).0 < LIMIT
                }
                Body::PreVoteReply { .. } | Body::VoteReply { .. } | Body::Outdated => true,
            }
    }
}

/// Whether a message of this term can name the position.
fn is_reasonable(position: Position, term: Term) -> bool {
    position.term <= term
        && position.index.0 < LIMIT
        && (position.index == Index::ZERO) == (position.term == Term(0))
}

/// Whether the leader of this term can have the entries after `prev`.
fn can_follow(prev: Position, entries: &[Entry], term: Term) -> bool {
    let mut least = prev.term.max(Term(1));
    for entry in entries {
        let is_unknown = entry.is_configuration() && entry.quorum().is_none();
        if is_unknown || !(least..=term).contains(&entry.term) {
            return false;
        }
        least = entry.term;
    }
    is_reasonable(prev, term)
}

impl fmt::Display for Message<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let yes = |granted: &bool| if *granted { "yes" } else { "no" };
        write!(f, "t{} ", self.term)?;
        match &self.body {
            Body::PreVote { last } => write!(f, "PreVote last={last}"),
            Body::PreVoteReply { campaign, granted } => {
                write!(f, "PreVoteReply for=t{campaign} {}", yes(granted))
            }
            Body::Vote { last } => write!(f, "RequestVote last={last}"),
            Body::VoteReply { granted } => write!(f, "VoteReply {}", yes(granted)),
            Body::Append { prev, entries, commit, round } => {
                write!(f, "AppendEntries prev={prev} commit={commit} round={}", round.0)?;
                write!(f, " entries=[{}]", Indexed(prev.index, entries))
            }
            Body::Install { snapshot, round } => {
                let (last, len) = (snapshot.last.at, snapshot.image.0.len());
                write!(f, "InstallSnapshot last={last} bytes={len} round={}", round.0)
            }
            Body::AppendReply { round, outcome } => {
                write!(f, "AppendReply {outcome} round={}", round.0)
            }
            Body::Outdated => write!(f, "Outdated"),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Matched(index) => write!(f, "matched={index}"),
            Outcome::Conflict(Conflict { prev, term: Some(term), first }) => {
                write!(f, "conflict at={prev} term={term} first={first}")
            }
            Outcome::Conflict(Conflict { prev, term: None, first }) => {
                write!(f, "conflict at={prev} end={first}")
            }
        }
    }
}

struct Indexed<'a>(Index, &'a [Entry]);

impl fmt::Display for Indexed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (offset, entry) in self.1.iter().enumerate() {
            let gap = if offset == 0 { "" } else { " " };
            write!(f, "{gap}{}@{}", self.0.plus(offset + 1), entry.term)?;
        }
        Ok(())
    }
}

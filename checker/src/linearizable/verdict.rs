//! The three answers: valid, invalid and unknown. Unknown never counts as valid.

use std::fmt;

use serde::Serialize;

use super::Violation;
use crate::history::{Bare, Value};

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase", tag = "verdict")]
pub enum Verdict {
    /// Every partition has a linearization.
    Valid(Valid),
    /// Some partition has none.
    Invalid(Box<Violation>),
    /// Some partition could not be decided, and none is invalid.
    Unknown(Unknown),
}

/// The size of what was checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Valid {
    /// The number of independent objects.
    pub partitions: usize,
    /// The number of operations, without failed ones and those that carry no information.
    pub operations: usize,
}

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Unknown {
    /// The partition that could not be decided.
    pub key: Option<Value>,
    /// The reason.
    pub reason: Reason,
}

/// Why a partition could not be decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "reason")]
#[non_exhaustive]
pub enum Reason {
    /// The search needed more configurations than the budget allows.
    Configurations {
        /// The budget.
        limit: usize,
    },
    /// The search needed more memory than the budget allows.
    Bytes {
        /// The budget.
        limit: usize,
    },
    /// Time was up.
    Time,
    /// A violation was found, but a second search did not confirm it.
    Unconfirmed,
    /// More operations were open at once than the search supports.
    Concurrency {
        /// How many were open.
        pending: usize,
        /// How many are supported.
        limit: usize,
    },
    /// The object of an operation showed only in its result. No check gives up for this reason any more.
    LatePartition,
    /// The history is linearizable if the order within each client or `drain` is ignored where operations overlap. The
    /// search that keeps this order ran out of time or memory.
    OwnOrder,
}

impl Verdict {
    /// Whether every partition has a linearization.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        matches!(self, Verdict::Valid(_))
    }

    /// Whether a violation was found.
    #[must_use]
    pub fn is_invalid(&self) -> bool {
        matches!(self, Verdict::Invalid(_))
    }

    /// Combines the verdicts on two independent parts. Invalid outranks unknown, and unknown
    /// outranks valid. Of two violations the one that completes first in the history stays.
    #[must_use]
    pub fn and(self, other: Verdict) -> Verdict {
        match (self, other) {
            (Verdict::Invalid(first), Verdict::Invalid(second)) => {
                let completed = |violation: &Violation| violation.operation.complete_index;
                let second_is_earlier = completed(&second) < completed(&first);
                Verdict::Invalid(if second_is_earlier { second } else { first })
            }
            (invalid @ Verdict::Invalid(_), _) | (_, invalid @ Verdict::Invalid(_)) => invalid,
            (unknown @ Verdict::Unknown(_), _) | (_, unknown @ Verdict::Unknown(_)) => unknown,
            (Verdict::Valid(first), Verdict::Valid(second)) => Verdict::Valid(Valid {
                partitions: first.partitions + second.partitions,
                operations: first.operations + second.operations,
            }),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Verdict::Valid(Valid { partitions, operations }) => {
                write!(f, "linearizable ({operations} operations, {partitions} objects)")
            }
            Verdict::Invalid(violation) => write!(f, "NOT linearizable: {violation}"),
            Verdict::Unknown(unknown) => write!(f, "unknown: {unknown}"),
        }
    }
}

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(key) = &self.key {
            write!(f, "key {}: ", Bare(key))?;
        }
        write!(f, "{}", self.reason)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Configurations { limit } => write!(f, "more than {limit} configurations"),
            Reason::Bytes { limit } => write!(f, "more than {limit} bytes of memory"),
            Reason::Unconfirmed => f.write_str("a violation was found but could not be confirmed"),
            Reason::LatePartition => {
                f.write_str("only its result names the object of an operation")
            }
            Reason::OwnOrder => f.write_str(
                "the search that keeps each client's own order at equal timestamps, and the order within each \
                 `drain`, ran out of time or memory: record finer times, and one operation for each dequeue",
            ),
            Reason::Time => f.write_str("the time was up"),
            Reason::Concurrency { pending, limit } => {
                write!(
                    f,
                    "{pending} operations are open at once, but at most {limit} are supported"
                )
            }
        }
    }
}

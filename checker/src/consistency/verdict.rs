//! The result of a consistency check.

use std::fmt;

use serde::Serialize;

use crate::history::{Operation, Value};
use crate::linearizable::Told;

/// Whether a history satisfies a consistency model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Finding {
    /// It does.
    Valid,
    /// It does not.
    Invalid(Box<Anomaly>),
    /// Undecided.
    Unknown(Undecided),
}

/// Why a history violates a consistency model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Anomaly {
    /// A summary.
    pub sentence: String,
    /// Operations that must each precede the next, and the last the first. Empty for violations
    /// without a cycle.
    pub cycle: Vec<Link>,
}

/// An operation in a cycle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Link {
    /// The operation.
    pub operation: Operation,
    /// Why it must precede the next one.
    pub relation: Relation,
}

/// Why one operation must precede another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Relation {
    /// It is earlier in the same session.
    Session,
    /// The other one read its value.
    ReadBy,
    /// This read must see both writes, and observed the other one. So the other one is later.
    HiddenFrom(Box<Operation>),
    /// It read the value that the other one overwrites.
    Overwritten,
}

/// Why a check is undecided.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "reason")]
#[non_exhaustive]
pub enum Undecided {
    /// Several writes may have produced a value that was read.
    Ambiguous {
        /// The key.
        key: Option<Value>,
        /// The value.
        value: String,
    },
    /// The check supports only reads, writes, appends and successful comparisons.
    NotARegister {
        /// The operation.
        operation: Box<Operation>,
    },
    /// The budget allows no more memory or configurations.
    Space,
    /// The time limit was reached.
    Time,
    /// The history shows neither a violation nor that the guarantee held.
    NoEvidence {
        /// What it lacks.
        why: String,
    },
}

impl Finding {
    /// Whether the history satisfies the consistency model.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        matches!(self, Finding::Valid)
    }

    /// Whether the history violates the consistency model.
    #[must_use]
    pub fn is_invalid(&self) -> bool {
        matches!(self, Finding::Invalid(_))
    }
}

impl Anomaly {
    pub(crate) fn without_cycle(sentence: String) -> Anomaly {
        Anomaly { sentence, cycle: Vec::new() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Finding::Valid => f.write_str("valid"),
            Finding::Invalid(anomaly) => write!(f, "violated: {anomaly}"),
            Finding::Unknown(why) => write!(f, "unknown: {why}"),
        }
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.sentence)?;
        for Link { operation, relation } in &self.cycle {
            writeln!(f, "    {}\n      {relation}", Told(operation))?;
        }
        // The last relation leads back to the first operation.
        match self.cycle.first() {
            Some(first) => writeln!(f, "    {}", Told(&first.operation)),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Relation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Relation::Session => f.write_str("precedes, in the same session:"),
            Relation::ReadBy => f.write_str("was read by:"),
            Relation::HiddenFrom(read) => {
                write!(f, "must precede the write that was observed by {}:", Told(read))
            }
            Relation::Overwritten => f.write_str("read the value that was later overwritten by:"),
        }
    }
}

impl fmt::Display for Undecided {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Undecided::Ambiguous { key, value } => {
                write!(f, "the value {value}")?;
                if let Some(key) = key {
                    write!(f, " of key {key}")?;
                }
                f.write_str(" was read and may come from several writes")
            }
            Undecided::NotARegister { operation } => {
                write!(f, "`{operation}` does not show which write it observed")
            }
            Undecided::Space => {
                f.write_str("more memory or configurations needed than the budget allows")
            }
            Undecided::NoEvidence { why } => f.write_str(why),
            Undecided::Time => f.write_str("the time limit was reached"),
        }
    }
}

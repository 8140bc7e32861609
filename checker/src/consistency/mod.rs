//! Consistency models weaker than linearizability: sequential consistency, causal consistency and
//! the session guarantees. Each is checked separately, so that a system can be tested against what
//! it promises.
//!
//! A *session* is the sequence of operations of one process. An operation with an unknown outcome
//! follows the earlier operations of its session, but precedes none, because it may take effect at
//! any later time.
//!
//! * **Sequential** (Lamport 1979): there is one order of all operations on all keys that agrees
//!   with the order of every session and explains all results.
//! * The **session guarantees** (Terry et al., *Session guarantees for weakly consistent replicated
//!   data*, 1994): there is one order of all writes, and each read has a *view*, a set of writes. A
//!   read returns the last write of its key in its view. The guarantees require that views contain
//!   certain writes. With *read your writes* these are the earlier writes of the session; with
//!   *monotonic reads*, the writes that its earlier reads saw. The other two concern each write in
//!   the view: with *monotonic writes* the view also contains the writer's earlier writes; with
//!   *writes follow reads*, the writes that the writer had read. These precede it in the order.
//! * **Causal**: all four together, with one order of writes for all sessions (Brzeziński, Sobaniec
//!   & Wawrzyniak, *From session causality to causal consistency*, 2004).
//!
//! Only a session whose view grows can observe a violation of the last two guarantees. So they are
//! checked together with monotonic reads.
//!
//! # Method
//!
//! It helps to know which write each read observed. This is the case if no value that was
//! read was written twice. A text to which others were appended shows several writes at once,
//! see `versions`.
//!
//! The session guarantees can then be decided in polynomial time, see `session`. Sequential
//! consistency is NP-hard even so (Gibbons & Korach 1997); `sequential` searches for an order
//! within the budget.
//!
//! Otherwise the session guarantees are [`Undecided::Ambiguous`], and sequential consistency takes
//! the slower search of `interleaving`.
//!
//! A linearizable history satisfies all these models, whatever its values. So
//! [`Kind::check_consistency`] tries that first.
//!
//! [`Kind::check_consistency`]: crate::Kind::check_consistency

mod graph;
mod interleaving;
mod reads_from;
mod sequential;
mod session;
mod verdict;
mod versions;

use std::fmt;
use std::str::FromStr;

use thiserror::Error;

pub use verdict::{Anomaly, Finding, Link, Relation, Undecided};

use crate::Budget;
use crate::history::History;
use crate::linearizable::Space;
use crate::rules::{NotInModel, Rules};

/// Checks a history against a consistency model weaker than linearizability.
///
/// ```
/// use chaos_checker::{Budget, Consistency, check_consistency, read_jsonl, rules::Register};
///
/// let log = r#"
/// {"index":0,"time":0,"process":0,"type":"invoke","f":"write","value":1}
/// {"index":1,"time":1,"process":0,"type":"ok","f":"write","value":1}
/// {"index":2,"time":2,"process":1,"type":"invoke","f":"read"}
/// {"index":3,"time":3,"process":1,"type":"ok","f":"read","value":null}
/// "#;
/// let history = read_jsonl(log.as_bytes())?;
/// // A stale read, which sequential consistency allows.
/// let (model, budget) = (Register::default(), Budget::default());
/// assert!(check_consistency(&model, &history, Consistency::Sequential, &budget)?.is_valid());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// [`NotInModel`] if the model does not have one of the operations.
pub fn check_consistency<M: Rules>(
    model: &M,
    history: &History,
    level: Consistency,
    budget: &Budget<'_>,
) -> Result<Finding, NotInModel> {
    check_in(Space::new(model), history, level, budget)
}

/// Like [`check_consistency`], with a model that is already behind numbers.
pub(crate) fn check_in(
    space: Space<'_>,
    history: &History,
    level: Consistency,
    budget: &Budget<'_>,
) -> Result<Finding, NotInModel> {
    budget.spend(|budget| {
        let fresh = space.fresh();
        let reads_from = reads_from::ReadsFrom::of(space, history, budget)?;
        if let Some(guarantees) = level.guarantees() {
            return Ok(match reads_from {
                Ok(reads_from) => session::check(&reads_from, guarantees, budget),
                Err(finding) => finding,
            });
        }
        let finding = match reads_from.and_then(reads_from::ReadsFrom::with_sources_of_appends) {
            Ok(reads_from) => sequential::check(&reads_from, budget),
            Err(finding) => finding,
        };
        match finding {
            Finding::Unknown(Undecided::Ambiguous { .. } | Undecided::NotARegister { .. }) => {
                interleaving::check(fresh, history, budget)
            }
            finding => Ok(finding),
        }
    })
}

/// A consistency model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Consistency {
    /// One order of all operations agrees with the order of every session.
    Sequential,
    /// The four session guarantees together.
    Causal,
    /// Reads see the earlier writes of their session.
    ReadYourWrites,
    /// Reads see everything that earlier reads of their session saw.
    MonotonicReads,
    /// A read that sees a write also sees the earlier writes of the writer's session.
    MonotonicWrites,
    /// A read that sees a write also sees what the writer's session had read before.
    WritesFollowReads,
}

/// An unknown name of a consistency model.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("no consistency model `{0}`: there are {all}", all = Consistency::ALL.map(Consistency::name).join(", "))]
pub struct UnknownConsistency(pub String);

/// The session guarantees to check together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Guarantees {
    read_your_writes: bool,
    monotonic_reads: bool,
    monotonic_writes: bool,
    writes_follow_reads: bool,
}

impl Consistency {
    /// All consistency models, strongest first.
    pub const ALL: [Consistency; 6] = [
        Consistency::Sequential,
        Consistency::Causal,
        Consistency::ReadYourWrites,
        Consistency::MonotonicReads,
        Consistency::MonotonicWrites,
        Consistency::WritesFollowReads,
    ];

    /// The name, as in `--consistency`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Consistency::Sequential => "sequential",
            Consistency::Causal => "causal",
            Consistency::ReadYourWrites => "read-your-writes",
            Consistency::MonotonicReads => "monotonic-reads",
            Consistency::MonotonicWrites => "monotonic-writes",
            Consistency::WritesFollowReads => "writes-follow-reads",
        }
    }

    /// `None` for sequential consistency, which is not a combination of session guarantees.
    fn guarantees(self) -> Option<Guarantees> {
        use Consistency as C;
        (self != C::Sequential).then_some(Guarantees {
            read_your_writes: matches!(self, C::Causal | C::ReadYourWrites),
            monotonic_reads: self != C::ReadYourWrites,
            monotonic_writes: matches!(self, C::Causal | C::MonotonicWrites),
            writes_follow_reads: matches!(self, C::Causal | C::WritesFollowReads),
        })
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Consistency {
    type Err = UnknownConsistency;

    fn from_str(name: &str) -> Result<Consistency, UnknownConsistency> {
        let found = Consistency::ALL.into_iter().find(|level| level.name() == name);
        found.ok_or_else(|| UnknownConsistency(name.to_owned()))
    }
}

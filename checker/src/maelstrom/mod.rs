//! The workloads of [Maelstrom](https://github.com/jepsen-io/maelstrom) that promise something other
//! than linearizability or isolation.
//!
//! The remaining ones have ordinary models: `lin-kv` and `unique-ids` a [`Kind`],
//! `txn-list-append` and `txn-rw-register` those of [`transactions`](crate::transactions).

mod counter;
mod echo;
mod final_reads;
#[doc(hidden)]
pub mod guarantees;
mod kafka;
mod set;

use std::fmt;

use crate::consistency::{Anomaly, Undecided};
use crate::linearizable::Told;
use crate::{Budget, Finding, Format, History, Kind, NotInModel, Operation, Outcome};

/// A workload of Maelstrom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Workload {
    /// An eventually consistent set with `broadcast` and `read`.
    Broadcast,
    /// An eventually consistent set with `add` and `read`.
    GSet,
    /// An eventually consistent counter with `add` and `read`.
    GCounter,
    /// The same with negative amounts.
    PnCounter,
    /// `echo` returns its argument.
    Echo,
    /// Logs with offsets: `send`, `poll`, `assign` and `crash`.
    Kafka,
}

impl Workload {
    /// All of them.
    pub const ALL: &[Workload] =
        &[Self::Broadcast, Self::GSet, Self::GCounter, Self::PnCounter, Self::Echo, Self::Kafka];

    /// The name, as in `--model`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Broadcast => "broadcast",
            Self::GSet => "g-set",
            Self::GCounter => "g-counter",
            Self::PnCounter => "pn-counter",
            Self::Echo => "echo",
            Self::Kafka => "kafka",
        }
    }

    /// What [`check`](Self::check) requires, in words.
    #[must_use]
    pub fn guarantee(self) -> &'static str {
        match self {
            Self::Broadcast | Self::GSet => set::GUARANTEE,
            Self::GCounter | Self::PnCounter => counter::GUARANTEE,
            Self::Echo => echo::GUARANTEE,
            Self::Kafka => kafka::GUARANTEE,
        }
    }

    /// The workload that produced a history. `add` and `read` also belong to linearizable objects, so
    /// they count only in EDN with final reads.
    #[must_use]
    pub fn detect(format: Format, history: &History) -> Option<Workload> {
        let all = history.operations();
        let decrements = |one: &Operation| one.input.as_int().is_some_and(i64::is_negative);
        Self::ALL.iter().copied().filter(|workload| workload.misfit(all).is_none()).find(
            |workload| {
                let is = |kind| {
                    // A pause before the last reads means nothing in the files of other tools.
                    (format == Format::Edn || all.iter().any(|one| one.is_final))
                        && !final_reads::attempted(all).is_empty()
                        && Kind::detect(format, history) == kind
                };
                match workload {
                    // Reads alone fit no other model if they return lists.
                    Self::Broadcast => all.iter().any(|one| one.f != "read") || is(None),
                    Self::Echo => !all.is_empty(),
                    Self::GSet => is(Some(Kind::Set)),
                    Self::GCounter => is(Some(Kind::Counter)) && !all.iter().any(decrements),
                    Self::PnCounter => is(Some(Kind::Counter)),
                    Self::Kafka => {
                        all.iter().any(|one| kafka::arguments(one, &one.input).is_some())
                    }
                }
            },
        )
    }

    /// Checks the [guarantee](Self::guarantee).
    ///
    /// # Errors
    /// [`NotInModel`] if the workload does not have one of the operations.
    pub fn check(self, history: &History, budget: &Budget<'_>) -> Result<Finding, NotInModel> {
        let all = history.operations();
        if let Some(operation) = self.misfit(all) {
            let expected = format!("expected {}, without a `key`", self.operations().join(" or "));
            return Err(NotInModel::new(self.name(), operation, expected));
        }
        let checked = budget.spend(|budget| match self {
            Self::Broadcast | Self::GSet => set::check(all),
            Self::GCounter | Self::PnCounter => counter::check(all, budget),
            Self::Echo => echo::check(all),
            Self::Kafka => kafka::check(all),
        });
        match checked {
            Ok(()) => Ok(Finding::Valid),
            Err(Stop::Violation(anomaly)) => Ok(Finding::Invalid(Box::new(anomaly))),
            Err(Stop::Unknown(why)) => Ok(Finding::Unknown(why)),
            Err(Stop::Misfit(operation, why)) => Err(NotInModel::new(self.name(), operation, why)),
        }
    }

    /// What [`check`](Self::check) cannot see in this history.
    #[must_use]
    pub fn remark(self, history: &History) -> Option<&'static str> {
        (self == Self::Kafka && history.operations().iter().any(kafka::is_unrecorded)).then_some("the file omits the results of some polls, so the end of each log is not checked for loss")
    }

    fn operations(self) -> &'static [&'static str] {
        match self {
            Self::Broadcast => &["broadcast", "read"],
            Self::GSet | Self::GCounter | Self::PnCounter => &["add", "read"],
            Self::Echo => &["echo"],
            Self::Kafka => &["send", "poll", "assign", "crash"],
        }
    }

    fn misfit(self, all: &[Operation]) -> Option<&Operation> {
        all.iter().find(|one| one.key.is_some() || !self.operations().contains(&one.f.as_str()))
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Why a history does not pass.
enum Stop<'a> {
    Violation(Anomaly),
    Unknown(Undecided),
    Misfit(&'a Operation, &'static str),
}

fn violation(sentence: String, evidence: &[&Operation]) -> Stop<'static> {
    let mut lines = vec![sentence];
    lines.extend(evidence.iter().map(|operation| format!("    {}", Told(operation))));
    lines.dedup();
    Stop::Violation(Anomaly::without_cycle(lines.join("\n")))
}

fn no_evidence(why: impl Into<String>) -> Stop<'static> {
    Stop::Unknown(Undecided::NoEvidence { why: why.into() })
}

fn succeeded(operation: &Operation) -> bool {
    operation.outcome == Outcome::Ok
}

fn return_time(operation: &Operation) -> String {
    let (call, ret) = operation.span();
    ret.unwrap_or(call)
}

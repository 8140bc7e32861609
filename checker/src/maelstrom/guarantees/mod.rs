//! The guarantees of Maelstrom's workloads, independent of the format of a history.
//!
//! They have two callers: [`Workload`](super::Workload) for Maelstrom's own files, and the properties of `chaos` for its
//! runs. A caller decodes its operations, chooses the final reads, and formats the anomalies that it gets back.

pub mod counter;
pub mod log;
pub mod set;

use crate::{Operation, Outcome, Value};

/// A reference to an operation of a history.
pub trait Recorded: Copy {
    /// The logical client.
    fn process(self) -> u64;

    /// Whether it took effect.
    fn outcome(self) -> Outcome;

    /// The position of its invocation among the events.
    fn invoked(self) -> u64;

    /// The position of its completion.
    fn completed(self) -> Option<u64>;

    /// Whether it returned or timed out before the other one was called.
    fn precedes(self, other: Self) -> bool {
        self.completed().is_some_and(|end| end < other.invoked())
    }
}

impl Recorded for &Operation {
    fn process(self) -> u64 {
        self.process
    }

    fn outcome(self) -> Outcome {
        self.outcome
    }

    fn invoked(self) -> u64 {
        self.invoke_index
    }

    fn completed(self) -> Option<u64> {
        self.complete_index
    }
}

/// Checks successful echoes, each with its request and its response. Returns whether there was any.
///
/// # Errors
/// The first echo whose response differs from its request, with that response.
pub fn check_echoes<'a, O>(
    echoes: impl Iterator<Item = (O, &'a Value, &'a Value)>,
) -> Result<bool, (O, &'a Value)> {
    let mut has_any = false;
    for (echo, request, response) in echoes {
        if request != response {
            return Err((echo, response));
        }
        has_any = true;
    }
    Ok(has_any)
}

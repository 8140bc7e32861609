//! A limit of the system under test that a run has exceeded, with the amounts at which it failed and passed.

use crate::quantities::{count, span};
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Among limits of one kind, the tightest sorts first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Limit {
    /// Data was gone at the age `failed`, also without faults. A run that lasted for `passed` lost none.
    Lifetime { failed: Nanos, passed: Nanos },
    /// `operation` was refused once `failed` operations had succeeded, also without faults. A run with `passed` was served.
    Quota { failed: u64, passed: u64, operation: String },
    /// `operation` was refused for the time `lasted`, but not when the load was divided by `divisor`.
    Ban { divisor: std::cmp::Reverse<u64>, lasted: Nanos, operation: String },
}

impl Limit {
    pub fn is_same_kind(&self, other: &Limit) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Limit::Lifetime { failed, passed } => write!(
                f,
                "data lasted {}, but not {}, even without faults. Older data was not tested",
                span(*passed),
                span(*failed)
            ),
            Limit::Quota { failed, passed, operation } => write!(
                f,
                "`{operation}` worked after {}, but was refused after {failed}, even without faults. \
                 More operations were not tested",
                count(*passed, "operation")
            ),
            Limit::Ban { divisor, lasted, operation } => write!(
                f,
                "`{operation}` was refused for {} under the full load, but not under 1/{} of it. \
                 The full load was not tested",
                span(*lasted),
                divisor.0
            ),
        }
    }
}

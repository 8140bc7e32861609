//! The kinds of plans. A stored plan has no field for its kind, which is derived from its script.

use super::Plan;
use super::script::{Act, ScriptStep};

/// How a plan specifies its faults. The variants are ordered from the easiest to the hardest to read as a counterexample.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlanKind {
    /// A script that chaos has derived from a failure. It has only steps that a user could write in a workload.
    Derived,
    /// Operations and faults at fixed times.
    Timetable,
    /// A script that the user wrote, in the workload's `steps`.
    Written,
    /// A script that the search generated, with steps that only chaos uses.
    Generated,
}

impl Plan {
    pub fn kind(&self) -> PlanKind {
        let is_internal = |step: &ScriptStep| {
            step.scaled
                || matches!(step.act, Act::Episode { .. } | Act::Load { .. } | Act::Drill { .. })
        };
        match self.script().first() {
            None => PlanKind::Timetable,
            Some(step) if step.line > 0 => PlanKind::Written,
            Some(_) if self.script().iter().any(is_internal) => PlanKind::Generated,
            Some(_) => PlanKind::Derived,
        }
    }

    pub fn has_generated_steps(&self) -> bool {
        matches!(self.kind(), PlanKind::Derived | PlanKind::Generated)
    }

    pub fn has_written_steps(&self) -> bool {
        self.kind() == PlanKind::Written
    }

    pub fn is_derived_script(&self) -> bool {
        self.kind() == PlanKind::Derived
    }
}

//! The kinds of plans. A stored plan has no field for its kind, so it follows from the steps.

use super::Plan;
use super::script::{Act, ScriptStep};

/// In the order in which a reader of a counterexample prefers them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlanKind {
    /// Steps that chaos has derived from a failure. A workload could have each of them.
    Derived,
    /// Operations and faults at fixed times.
    Timetable,
    /// The `steps` of a workload.
    Written,
    /// The scripts of the search.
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

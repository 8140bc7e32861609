//! Checked runs for tests, beside the plans of [`chaos_plan::testing`].

mod runs;

pub use chaos_plan::testing::*;
pub use runs::{Sample, hostile, spoil, stale_read, two_leaders};

use chaos_checker::Budget;
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::Plan;
use chaos_property::{Definition, Timeline, Verdict};

/// Judges an execution of a plan by one property.
pub fn judge(
    property: &Definition,
    plan: &Plan,
    execution: &(impl Clone + Into<Recorded>),
) -> Verdict {
    let execution = &execution.clone().into();
    let (timeline, budget) = (&Timeline::of(execution), &Budget::default());
    let run = RecordedRun::new(execution, timeline, plan.terms(), budget);
    crate::properties::check(property, &run)
}

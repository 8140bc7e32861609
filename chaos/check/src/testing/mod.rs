//! Checked runs for tests, beside the plans of [`chaos_plan::testing`].

mod runs;

pub use chaos_plan::testing::*;
pub use runs::{Sample, hostile, spoil, stale_read, two_leaders};

use crate::check::{Property, PropertyExt, evaluate};
use chaos_checker::Budget;
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::Plan;
use chaos_property::{Definition, Timeline, Verdict};

/// Judges an execution of a plan by one property.
pub fn judge(
    property: &'static Definition,
    plan: &Plan,
    execution: &(impl Clone + Into<Recorded>),
) -> Verdict {
    let execution = &execution.clone().into();
    let (timeline, budget) = (&Timeline::of(execution), &Budget::default());
    let run = RecordedRun::new(execution, timeline, plan.terms(), budget);
    let is_it = |known: &&Property| std::ptr::eq(known.definition(), property);
    let property = *Property::all().iter().find(is_it).unwrap_or(&Property::defined_by(property));
    crate::check::timeliness::judge(property, plan, &run, evaluate(property, plan, &run))
}

//! The simulated world: the same nodes, plans, link rules and checks, in virtual time.
//!
//! A run is a **discrete-event simulation** on one thread. Events happen in the order of their
//! virtual times, and in the order in which they were scheduled if their times are equal. So the
//! whole execution is a pure function of the program and the plan: the same plan gives the same
//! bytes, and a hash of all events proves it.
//!
//! What is simulated:
//! * **Network**: [`chaos_network::Links`] decide about each message. There is no TCP in between,
//!   so nodes see loss, duplicates and reordering. Messages take 100 µs to 500 µs if the workload
//!   states no delay, because a network without delay hides races.
//! * **Disks**: a crash loses what was not synced, or tears it (`disk`).
//! * **Crashes** happen between two steps of a node, or between two actions of a step.
//! * **Pauses** hold back all events of a node until it resumes. So does a step that takes time,
//!   because the node or its disk is slow.
//! * **Clocks** run at their own rates and jump (`chaos_network::clock`). Timers follow them.

mod clients;
mod disk;
mod faults;
mod implied;
mod machine;
mod messages;
#[cfg(test)]
mod noticed_tests;
mod queue;
mod run;
#[allow(clippy::disallowed_methods, reason = "it limits the real time of a run")]
mod simulator;
mod steps;

#[cfg(test)]
mod tests;

pub use simulator::Simulator;

use chaos_plan::facts::Recorded;
use chaos_plan::plan::{ClusterSpec, Plan};
use chaos_plan::targets::Targets;
use run::Run;

/// Runs the plan's cluster in virtual time.
///
/// # Panics
/// If the plan does not pass [`Plan::check`].
pub fn execute(plan: &Plan, targets: &Targets) -> Recorded {
    execute_unless(plan, targets, &|| false).expect("it is never stopped")
}

/// Like [`execute`], and records every step of a node and every message between nodes as well.
///
/// # Panics
/// If the plan does not pass [`Plan::check`].
pub fn execute_recorded(plan: &Plan, targets: &Targets) -> Recorded {
    boot_and_run(plan, targets, true, &|| false).expect("it is never stopped")
}

/// Like [`execute`], but ends without a result when `stop`, which is called now and then, returns
/// true.
///
/// # Panics
/// If the plan does not pass [`Plan::check`].
pub fn execute_unless(plan: &Plan, targets: &Targets, stop: &dyn Fn() -> bool) -> Option<Recorded> {
    boot_and_run(plan, targets, false, stop)
}

fn boot_and_run(
    plan: &Plan,
    targets: &Targets,
    records_messages: bool,
    stop: &dyn Fn() -> bool,
) -> Option<Recorded> {
    let target = targets.find(&plan.target.name).and_then(|target| target.hosted());
    let target = target.expect("the simulator gets plans of targets that chaos hosts");
    Run::boot(ClusterSpec::of(plan), target, records_messages, stop)?.execute(plan, stop)
}

//! Ends the overtime of a run whose verdict it could not change.

use crate::process::cluster::state::Cluster;
use chaos_check::check::{allowed_loss, final_violation};
use chaos_plan::facts::probe::Stage;
use chaos_plan::plan::{AllowedLoss, Plan, Property};
use chaos_property::Execution;
use chaos_run::driver::Driver;

pub(super) fn look_for_violation(cluster: &Cluster, plan: &Plan, driver: &Driver<'_>) {
    if !plan.baseline.ends_at_violation || cluster.overtime.violated.get().is_some() {
        return;
    }
    let recorder = &cluster.context.recorder;
    let reported = [
        (Property::INVARIANTS, cluster.nodes.have_forbidden_line()),
        (Property::ASSERTIONS, recorder.has_failed_assertion),
    ];
    let reported = reported
        .into_iter()
        .find(|(property, is_violated)| *is_violated && plan.checks.contains(property));
    cluster.overtime.violated.set(reported.map(|(property, _)| property).or_else(|| {
        final_violation(
            plan,
            Execution { trace: recorder.trace().to_vec(), ..driver.so_far()? }.into(),
        )
    }));
}

/// For a driver that is in overtime.
pub(super) fn end_needless_wait(cluster: &mut Cluster, plan: &Plan, driver: &mut Driver<'_>) {
    look_for_violation(cluster, plan, driver);
    let is_decided = cluster.is_decided();
    let has_delivered = || {
        plan.allowed_loss == Some(AllowedLoss::Messages)
            && driver.so_far().as_ref().is_some_and(allowed_loss::has_delivered)
    };
    if driver.overdue(cluster.now()).is_some_and(|overdue| overdue.stage == Stage::Drain)
        && (is_decided || has_delivered())
    {
        driver.end_drain();
    }
    if is_decided {
        driver.end_overtime();
    }
}

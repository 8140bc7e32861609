//! Resolves the key `recovery` into the values that depend on it.

use super::defaults::Defaults;
use super::file::File;
use chaos_check::check::PropertyExt;
use chaos_node::Nanos;
use chaos_notation::units::Time;
use chaos_plan::plan::{Overtime, TargetPlan};

pub(super) struct RecoveryTimes {
    /// The expected recovery time. Exceeding it is a violation only if `overtime` is None or has a deadline.
    pub usual: Nanos,
    pub extends_defaults: bool,
    pub overtime: Option<Overtime>,
    /// The longest timeout that the system may have, which long faults outlast.
    pub assumed_timeout: Option<Nanos>,
    /// The startup time that containers' health checks allow, filled in later. None if the file states `recovery`.
    pub startup: Option<Nanos>,
}

impl RecoveryTimes {
    pub(super) fn of(
        file: &File,
        defaults: &Defaults,
        target: &TargetPlan,
        is_external: bool,
    ) -> RecoveryTimes {
        let (usual, has_deadline) =
            (file.recovery.map_or(defaults.recovery, |Time(time)| time), file.recovery.is_some());
        let expects_lateness =
            file.expect.as_ref().is_some_and(|property| property.value.definition().timed);
        // Only external programs get extra time to recover: chaos knows the timeouts of the Rust protocols it hosts.
        let may_be_slow = target.server().is_some() || (is_external && !has_deadline);
        RecoveryTimes {
            usual,
            extends_defaults: target.server().is_none() && !is_external && !expects_lateness,
            overtime: (may_be_slow && !target.is_test() && !expects_lateness)
                .then_some(Overtime { limit: Overtime::LIMIT, has_deadline }),
            assumed_timeout: match defaults.timeout {
                Some(timeout) if usual == defaults.recovery => Some(timeout),
                // A system that must recover within `usual` cannot have a timeout longer than that.
                _ => (is_external || usual > Defaults::USUAL.recovery).then_some(usual),
            },
            startup: (!has_deadline).then_some(Nanos::ZERO),
        }
    }
}

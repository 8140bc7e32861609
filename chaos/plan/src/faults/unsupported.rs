//! The reasons why a world lacks a fault.
//!
//! [`FaultRecord`] is public and can get no field for them, so its description ends with one of these constants.

use chaos_property::FaultRecord;

pub const ONLY_EXACT: &str = "only in exact runs";
pub const ONLY_X86: &str = "only on x86-64";
pub const ONLY_REAL: &str = "only on real processes";
pub const ONLY_SIMULATED: &str = "only in the simulator";
pub const ONLY_UNMODIFIED: &str = "only for unmodified programs";
pub const NO_STARTUP: &str = "only real processes have a startup";

/// Whether a fault was left out for one of these reasons.
pub fn is_left_out(fault: &FaultRecord) -> bool {
    let all = [ONLY_EXACT, ONLY_X86, ONLY_REAL, ONLY_SIMULATED, ONLY_UNMODIFIED, NO_STARTUP];
    fault.applied.is_none() && all.iter().any(|reason| fault.what.ends_with(reason))
}

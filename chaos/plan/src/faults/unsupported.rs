//! The reasons why a world lacks a fault.

pub const ONLY_EXACT: &str = "only in exact runs";
pub const ONLY_X86: &str = "only on x86-64";
pub const ONLY_REAL: &str = "only on real processes";
pub const ONLY_SIMULATED: &str = "only in the simulator";
pub const ONLY_UNMODIFIED: &str = "only for unmodified programs";
pub const NO_STARTUP: &str = "only real processes have a startup";

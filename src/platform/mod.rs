//! The boundary to the backend and `chaos-host`, which need Linux. No other module names those crates.
//!
//! `build.rs` sets `cfg(backend)` on Linux with the default feature `backend`. Then this module is `linux`, and otherwise
//! `portable`, which has only the simulator. Campaigns call the functions that both have. Modules that need more, such as
//! `cli::linux`, `server` and `why`, are compiled only with the backend.

#[cfg(backend)]
mod linux;
#[cfg(not(backend))]
mod portable;

#[cfg(backend)]
pub use linux::*;
#[cfg(not(backend))]
pub use portable::*;

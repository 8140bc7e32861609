//! The boundary to the crates of the feature `backend`, which need Linux. No other module names them. `backend/os` and
//! `backend/coverage` are not among them: they build on any Unix, and any module may use them.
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

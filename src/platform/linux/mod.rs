//! The platform with the backend.

pub mod containers;
mod kernel;
mod workloads;
mod world;

pub use chaos_backend::{antithesis, compose, container, exact, image, process};
pub use chaos_host as host;
pub use workloads::{check_target, complete, targets, workload_text};
pub use world::{
    check_simulated, check_world, open_exact, open_processes, suit, versions, warnings,
};

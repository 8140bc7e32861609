//! The platform with the backend.

pub mod containers;
mod kernel;
mod workloads;
mod world;

pub use chaos_backend_exact as exact;
pub use chaos_backend_formats::{compose, test_output};
pub use chaos_backend_process::{self as process, antithesis, container, image};
pub use chaos_backend_sys::process::{remove_env, set_env};
pub use chaos_host as host;
pub use containers::image_files;
pub use workloads::{check_target, complete, targets, workload_text};
pub use world::{
    check_simulated, check_world, kernel_file, open_exact, open_processes, programs, suit,
    versions, warnings,
};

//! Safe wrappers of the Linux interfaces that `std` and `nix` lack. `unsafe` is denied everywhere else.

#![allow(unsafe_code, reason = "this module exists to contain it")]

pub mod allocator;
#[cfg(target_arch = "x86_64")]
pub mod clock_shim;
pub mod container;
pub mod descriptors;
pub mod disk;
pub mod isolate;
pub mod packet;
pub mod process;
pub mod random;
pub mod seccomp;
pub mod switch;
pub mod user_namespace;

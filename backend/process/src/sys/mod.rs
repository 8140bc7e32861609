//! Safe wrappers of the Linux interfaces that `std` and `nix` lack. `unsafe` is denied in the rest of the crate.

#![allow(unsafe_code, reason = "this module exists to contain it")]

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

//! Safe wrappers of the Linux interfaces that `std` and `nix` lack. `unsafe` is denied in the rest of the backend.
//!
//! Nothing here is a stable API.

#![cfg(target_os = "linux")]
#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]
#![allow(clippy::disallowed_methods, reason = "an edge: it makes system calls")]
#![allow(unsafe_code, reason = "this crate exists to contain it")]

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
pub mod waits;

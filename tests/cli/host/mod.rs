//! Tests the host as a real process, through its sockets, files and signals.
//!
//! The hosted node is `examples/host_probe.rs`, which does what its clients tell it.

mod clients;
mod disk;
mod exits;
mod peers;
mod support;

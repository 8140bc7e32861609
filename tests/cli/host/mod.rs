//! Tests the host as a real process, through its sockets, files and signals.
//!
//! The hosted node is [`probe`], which does what its clients tell it.

mod clients;
mod disk;
mod exits;
mod peers;
mod probe;
mod support;

pub(crate) use probe::main as run_as_probe;

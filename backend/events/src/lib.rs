//! The event loop of real clusters: timers, the output of nodes, the tasks of clients, and the record of what they observe.
//!
//! Each message of a run passes through it, so every profile optimizes it. Generic code and an `async fn` are compiled in
//! the crate that uses them, so this one offers boxed futures and `poll` functions. Nothing here is a stable API.

#![cfg(target_os = "linux")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]
#![allow(clippy::disallowed_methods, reason = "an edge: it uses pipes, sockets and the clock")]

mod connection;
mod events;
mod output;
mod recorder;
mod tasks;
mod timers;

pub use connection::Connection;
pub use events::{Events, Input, News, TICK, Timer, Watched};
pub use output::{Event, Source, lines};
pub use recorder::Recorder;
pub use tasks::{Tasks, before, block_on};

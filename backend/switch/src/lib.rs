//! The network between real nodes: a switch that forwards, delays, drops and rewrites their frames.
//!
//! `chaos-backend-process` creates the namespaces and connects them to it.
//!
//! Nothing here is a stable API.

#![cfg(target_os = "linux")]
#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]
#![allow(clippy::disallowed_methods, reason = "an edge: it uses sockets and a thread")]

pub mod addresses;
mod bypass;
pub mod devices;
pub mod loopback;
pub mod middlebox;
mod offload;
mod recording;
pub mod relay;
pub mod rtnl;
pub mod switch;

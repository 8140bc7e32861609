//! Single connections for the clients of systems under test.
//!
//! They have no pool and no retries: both would hide from a client whether its request was sent.

#![allow(clippy::disallowed_methods, reason = "clients have sockets")]

pub mod http;
pub mod resp;
mod tls;

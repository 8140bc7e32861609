//! Makes the text of programs under test safe to store and to print: without secrets, escape sequences or line breaks.
//!
//! It reads each byte of logs, responses and packets, so every profile optimizes it. Nothing here is a stable API.

#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod escapes;
pub mod known_secrets;
pub mod secret_names;
pub mod secrets;
mod spellings;
pub mod text;

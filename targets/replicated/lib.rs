//! This crate has moved to `contracts/replicated`.

pub use contract::*;

//! This crate has moved to `contracts/system`.

pub use contract::*;

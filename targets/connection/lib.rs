//! This crate has moved to `contracts/connection`.

pub use contract::*;

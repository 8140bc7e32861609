//! This crate has moved to `contracts/node`.

pub use contract::*;

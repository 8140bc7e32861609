//! This crate has moved to `contracts/transactions`.

pub use contract::*;

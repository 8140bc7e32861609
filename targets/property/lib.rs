//! This crate has moved to `contracts/property`.

pub use contract::*;

//! This crate has moved to `contracts/script`.

pub use contract::*;

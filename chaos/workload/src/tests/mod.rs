//! Tests of `chaos-plan` on the plans that workloads give.

mod boots;
mod faults;
mod parts;

//! Code shared by the tests, the example `measure` and the fuzz targets.

#![allow(dead_code, unreachable_pub, reason = "each binary uses a part")]

pub mod counterexample;
pub mod fuzz;
pub mod hard;
pub mod models;
pub mod oracle;
pub mod random;
pub mod simulated;
pub mod transactions;

/// The number of random cases that a test runs: `default`, multiplied by the environment variable
/// `CHAOS_TEST_FACTOR`. The defaults suit a debug build; set the variable for long runs.
#[allow(clippy::disallowed_methods, reason = "tests may read their environment")]
pub fn cases(default: u64) -> u64 {
    match std::env::var("CHAOS_TEST_FACTOR") {
        Ok(factor) => default * factor.parse::<u64>().expect("CHAOS_TEST_FACTOR is a number"),
        Err(_) => default,
    }
}

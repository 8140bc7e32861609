//! The tests of the checker, in one binary because compiling and linking many takes minutes.
//!
//! Tests on random histories run few cases by default. `CHAOS_TEST_FACTOR=20` runs 20 times as
//! many, for example every night.

mod common;

mod budget;
mod consistency;
mod counterexamples;
mod explanations;
mod forms;
mod fuzz;
mod hints;
mod interleavings;
mod laws;
mod maelstrom;
mod online;
mod operations;
mod oracle;
mod promises;
mod recorded;
mod rollback;
mod ties;
mod transactions;
mod unknown_outcomes;

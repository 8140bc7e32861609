//! The command line as a user sees it: each test starts the program in a folder of its own.
//!
//! A test declares what it requires of the machine with `#[test(needs(...))]`: see `tests/harness`.

#![allow(clippy::disallowed_methods, reason = "it starts the program on real files")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

#[macro_use]
extern crate chaos_test_attribute;

#[path = "../cli_support/mod.rs"]
mod cli_support;
#[path = "../harness/mod.rs"]
mod harness;

mod actions;
mod antithesis;
mod applications;
mod bounds;
mod campaign;
mod changes;
mod clients;
mod clusters;
mod compose;
mod coverage;
mod deadlines;
mod defects;
mod diagnostics;
mod dimensions;
mod dropped_evidence;
mod exact;
mod exact_host;
mod exact_inputs;
mod exact_kernel;
mod export;
mod faults;
mod findings;
mod fork_server;
mod histories;
mod host;
mod http;
mod images;
mod init;
mod invariants;
mod isolation;
#[cfg(backend)]
mod jepsen;
mod kernel_source;
mod kindness;
mod lagging_reads;
mod leaves_nothing;
mod logs;
mod machine;
mod maelstrom;
mod manual;
mod mistakes;
mod models;
mod nights;
mod open;
mod ordinary_user;
mod outputs;
mod outside;
mod own_scenarios;
mod pages;
mod parts;
mod portal;
mod promises;
mod raft;
mod regressions;
mod replays;
mod replicas;
mod reports;
mod saved_builds;
mod scenarios;
mod search;
mod secrets;
mod sequences;
mod serve;
mod services;
mod shipped;
mod shrink;
mod situations;
mod skips;
mod stories;
mod systems;
mod test_command;
mod ties;
mod time;
mod traffic;
mod transactions;
mod variants;
mod verdicts;
mod verification;
mod workflows;
mod working_directory;
mod workloads;
mod workspace;

fn main() -> std::process::ExitCode {
    host::run_as_probe().unwrap_or_else(harness::main)
}

//! The command line as a user sees it: each test starts the program in a folder of its own.

#![allow(clippy::disallowed_methods, reason = "it starts the program on real files")]

#[path = "../cli_support/mod.rs"]
mod cli_support;

mod campaign;
mod clusters;
mod exact;
mod export;
mod histories;
mod leaves_nothing;
mod maelstrom;
mod manual;
mod mistakes;
mod open;
mod ordinary_user;
mod parts;
mod promises;
mod raft;
mod regressions;
mod replays;
mod reports;
mod serve;
mod services;
mod shrink;
mod systems;
mod time;
mod workflows;
mod workloads;

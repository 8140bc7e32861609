//! The tests of the published crates, in one binary.

mod little_raft;
mod omnipaxos;
mod openraft;
mod workloads;

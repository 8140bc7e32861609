//! What a campaign runs: its options, workloads and saved failures, and the plans that follow from them.

mod boots;
pub mod changes;
mod further_restarts;
pub mod machine;
pub mod options;
pub mod order;
pub mod origin;
pub mod regressions;
pub mod replay_command;
pub mod seed;
pub mod shipped;
pub mod source;
pub mod sources;
pub mod spec;
pub mod state;
pub mod stored;
pub mod test_mode;
pub mod verifying;
pub mod workloads;

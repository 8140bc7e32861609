//! Nodes for Maelstrom: programs in any language that read and write messages as lines of JSON on their
//! standard input and output. <https://github.com/jepsen-io/maelstrom/blob/main/doc/protocol.md>
//!
//! A [`bridge`] runs beside each node, and carries its messages over the network of the cluster. So all faults
//! strike as usual. The [`hub`] in the tester hosts the [`services`]. The [`client`] knows the workloads.

#[allow(clippy::disallowed_methods, reason = "an edge: it starts the node and has sockets")]
pub mod bridge;
mod client;
mod hub;
mod names;
mod services;
mod topology;

pub(super) use client::{check, connect, offers};
pub(super) use hub::open;

use chaos_node::{BROADCAST, ConfigError, Options, Profile};
use chaos_system::{Place, Process};

/// The longest message, in bytes.
const LONGEST: u64 = 16 << 20;

/// Checks the options of a workload.
pub(super) fn check_options(
    api: &Profile,
    options: &Options,
    nodes: u16,
) -> Result<(), ConfigError> {
    match api.name == BROADCAST.name {
        true => {
            options.known(&[topology::OPTION, names::OPTION])?;
            topology::topology(options, usize::from(nodes)).map(drop)
        }
        false => {
            options.known(&[names::OPTION])?;
            names::Names::of_options(options).map(drop)
        }
    }
}

/// Starts the bridge, which starts the user's command.
pub(super) fn launch(run: &str, api: &Profile, at: &Place, process: Process) -> Process {
    let program = std::env::current_exe().unwrap_or_default();
    let script = "exec \"$CHAOS\" maelstrom \"$RUN\"";
    let process = Process { args: vec!["-c".to_owned(), script.to_owned()], ..process }
        .env("CHAOS", program.to_string_lossy())
        .env("CHAOS_HUB", hub::socket(at).to_string_lossy())
        .env("FIRST_NODE", names::first(&at.options))
        .env("RUN", run);
    match topology::topology(&at.options, at.addresses.len()) {
        Ok(topology) if api.name == BROADCAST.name => {
            process.env("TOPOLOGY", serde_json::json!(topology).to_string())
        }
        _ => process,
    }
}

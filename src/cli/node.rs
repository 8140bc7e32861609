//! `chaos node` and `chaos maelstrom`: host one node as a real process.

use super::args::NodeArgs;
use super::exit::ExitCode;
use crate::host::{self, HostConfig};
use crate::server::maelstrom::bridge;
use chaos::targets::Targets;
use std::process;

/// The command line with which the tester starts nodes. Building the parser for all others would take a third of a start.
pub(super) fn usual_args() -> Option<NodeArgs> {
    let words = std::env::args_os().skip(1).map(|word| word.into_string().ok());
    let [command, target, flag, config] = words.collect::<Option<Vec<_>>>()?.try_into().ok()?;
    let is_usual = command == "node" && flag == "--config" && !target.starts_with('-');
    (is_usual && config.starts_with('{')).then_some(NodeArgs { target, config })
}

pub(super) fn node(args: &NodeArgs, targets: &Targets) -> process::ExitCode {
    let Some(target) = targets.find(&args.target).and_then(|target| target.hosted()) else {
        let hosted = targets.iter().filter_map(|target| target.hosted());
        let known: Vec<&str> = hosted.map(|target| target.name()).collect();
        eprintln!("unknown target `{}`, expected one of: {}", args.target, known.join(", "));
        return ExitCode::Usage.into();
    };
    let hosted = HostConfig::from_json(&args.config).and_then(|config| host::run(target, config));
    match hosted {
        Ok(()) => process::ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            process::ExitCode::from(error.exit_code())
        }
    }
}

/// `chaos maelstrom`: runs a node of the user's beside its bridge.
pub(super) fn maelstrom(command: &str) -> process::ExitCode {
    match bridge::run(command) {
        Ok(code) => process::ExitCode::from(u8::try_from(code).unwrap_or(1)),
        Err(error) => {
            eprintln!("{error:#}");
            process::ExitCode::FAILURE
        }
    }
}

//! `chaos node` and `chaos maelstrom`: host one node as a real process.

use crate::cli::args::NodeArgs;
use crate::cli::exit::ExitCode;
use crate::platform::host::{self, HostConfig};
use crate::platform::process::fork_server;
use crate::server::maelstrom::bridge;
use chaos::targets::Targets;
use std::process;

/// Returns only in the nodes that it forks, and when the tester is gone.
pub(super) fn serve_forks(targets: &Targets) -> process::ExitCode {
    match fork_server::serve() {
        Ok(Some([target, config])) => node(&NodeArgs { target, config }, targets),
        Ok(None) | Err(_) => ExitCode::Usage.into(),
    }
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

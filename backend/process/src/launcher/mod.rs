//! How the nodes of a target start, and how to talk to them. No other code knows the kinds of targets.
//!
//! | launcher | nodes |
//! | --- | --- |
//! | [`Hosted`] | Rust protocols inside chaos itself, or a `program:` that behaves like it |
//! | `system` | known software such as etcd |
//! | `command` | the user's server, as `run` or `roles` describe it |
//! | `container` | the same with images, or a Compose project |
//! | `test` | none: the command of `chaos test` runs by itself |

mod client_process;
mod command;
mod consoles;
mod container;
mod contract;
mod hosted;
mod link;
mod program;
mod runner;
mod system;
mod test;

pub(crate) use contract::{Group, Output, Site, Software, Start, Symptoms};
pub use contract::{Habits, Launcher};
pub use hosted::Hosted;
pub(crate) use link::Link;
pub(crate) use program::ClientFailures;

use crate::{Kind, NodeCommand, find_program};
use chaos_node::NodeId;
use chaos_plan::plan::{TargetKind, TargetPlan};
use chaos_plan::targets::Targets;
use chaos_run::world::Storage;
use chaos_system::System;
use std::io;
use std::sync::Arc;

/// Why the nodes of a target cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum LaunchError {
    #[error("the target's program is empty")]
    Empty,
    #[error("the target's program {0}: {1}")]
    Program(String, io::Error),
    /// The machine lacks a program or an image that the target needs.
    #[error("{0}")]
    Missing(String),
}

/// Whether the nodes of a target reach their disks through the host of Rust protocols, or directly through the kernel. The
/// target's programs need not be installed.
pub fn storage(plan: &TargetPlan, targets: &Targets) -> Storage {
    system(plan, targets).map_or(Storage::Hosted, |_| Storage::Kernel)
}

/// The name of the external program that keeps a target from running in the simulator, if it has one.
pub fn unsimulated(plan: &TargetPlan, targets: &Targets) -> Option<String> {
    let program = plan.program().map(|words| words.first().map_or("", String::as_str));
    let program = program.map(|program| format!("the target's program {program}"));
    let program = program.or(plan.scenario.as_ref().map(|_| "a scenario".to_owned()));
    program.or_else(|| Some(system(plan, targets)?.name().to_owned()))
}

fn system(plan: &TargetPlan, targets: &Targets) -> Option<Arc<dyn System>> {
    targets.of(plan).ok()?.system()
}

/// The command for a program of the host that tests a cluster. The program gets the environment variables of `node`, and a
/// temporary directory that no fault affects.
pub(crate) fn on_host(
    software: &dyn Software,
    site: &Site,
    node: NodeId,
    words: &[String],
    kind: Kind,
) -> NodeCommand {
    let (place, program) = (site.place(node), words.first().map_or("", String::as_str));
    let path = std::env::var_os("PATH").unwrap_or_default();
    let usual = [
        ("PATH", path),
        ("HOME", place.drive.clone().into()),
        ("TMPDIR", place.drive.clone().into()),
    ];
    let own =
        software.environment(place).into_iter().map(|(name, value)| (name.into(), value.into()));
    NodeCommand {
        folder: std::env::current_dir().ok(),
        args: words.iter().skip(1).map(Into::into).collect(),
        env: usual.into_iter().map(|(name, value)| (name.into(), value)).chain(own).collect(),
        ..NodeCommand::new(find_program(program).unwrap_or_else(|_| program.into()), kind)
    }
}

/// Selects the launcher for a target.
///
/// # Errors
/// If a program is missing.
pub fn launcher(plan: &TargetPlan, targets: &Targets) -> Result<Arc<dyn Launcher>, LaunchError> {
    let Some(system) = system(plan, targets) else { return Ok(Arc::new(hosted(plan, targets)?)) };
    let system = system::Installed::find(system).map_err(LaunchError::Missing)?;
    Ok(match plan.kind() {
        TargetKind::Known | TargetKind::Program(_) => Arc::new(system),
        TargetKind::Test(plan) => Arc::new(test::Test { system, plan: plan.clone() }),
        TargetKind::Commands(server) => {
            Arc::new(command::Commands { system, server: server.clone() })
        }
        TargetKind::Containers(server) => {
            let missing =
                |error| LaunchError::Missing(format!("the images are not in the cache: {error}"));
            let commands = command::Commands { system, server: server.clone() };
            Arc::new(container::Containers::new(commands).map_err(missing)?)
        }
    })
}

fn hosted(plan: &TargetPlan, targets: &Targets) -> Result<Hosted, LaunchError> {
    let target = targets.find(&plan.name).and_then(|target| target.hosted());
    let target =
        target.ok_or_else(|| LaunchError::Missing(format!("unknown target `{}`", plan.name)))?;
    let (path, args) = match plan.kind() {
        TargetKind::Program([]) => return Err(LaunchError::Empty),
        TargetKind::Program([word, args @ ..]) => (
            find_program(word).map_err(|error| LaunchError::Program(word.clone(), error))?,
            args.to_vec(),
        ),
        _ => {
            let missing =
                |error| LaunchError::Missing(format!("the path of chaos itself: {error}"));
            (std::env::current_exe().map_err(missing)?, Vec::new())
        }
    };
    Ok(Hosted { profile: target.profile(), path, args })
}

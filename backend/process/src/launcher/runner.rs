//! Runs a project's command-line client, once for each request.

use super::client_process::ClientProcess;
use super::contract::Site;
use crate::{Kind, NodeCommand, find_program};
use chaos_node::NodeId;
use chaos_system::{Process, Runner};
use std::io;
use std::path::PathBuf;
use std::process::Output;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Bytes of standard output that are read.
const LONGEST: u64 = 1 << 20;
/// A process closes its output just before it exits.
const POLL: Duration = Duration::from_millis(1);

pub(super) fn runner(site: Rc<Site>, node: NodeId) -> Runner {
    Rc::new(move |process, input| Box::pin(run(site.clone(), node, process, input)))
}

async fn run(site: Rc<Site>, node: NodeId, process: Process, input: String) -> io::Result<Output> {
    let name = &process.program;
    let (child, mut stdin, output) = command(&site, node, &process)
        .and_then(|command| ClientProcess::start(&site, &command))
        .map_err(|error| io::Error::other(format!("cannot start `{name}`: {error}")))?;
    // If it has exited without reading, its output says why.
    let _ = stdin.write_all(input.as_bytes()).await;
    drop(stdin);
    let mut stdout = Vec::new();
    if output.take(LONGEST).read_to_end(&mut stdout).await? as u64 == LONGEST {
        return Err(io::Error::other(format!(
            "`{name}` printed more than 1 MiB; if it prompts forever, end its `input` with the line that quits it"
        )));
    }
    loop {
        if let Some(status) = child.try_wait() {
            return Ok(Output { status, stdout, stderr: child.stderr() });
        }
        tokio::time::sleep(POLL).await;
    }
}

/// It resolves the names of nodes, and has temporary files that no fault reaches.
pub(super) fn command(site: &Site, node: NodeId, process: &Process) -> io::Result<NodeCommand> {
    let (drive, path) =
        (site.place(node).drive.as_os_str(), std::env::var_os("PATH").unwrap_or_default());
    let usual = [("PATH", path.as_os_str()), ("HOME", drive), ("TMPDIR", drive)];
    let usual = usual.into_iter().map(|(name, value)| (name.into(), value.to_owned()));
    let own = process.env.iter().map(|(name, value)| (name.into(), value.into()));
    Ok(NodeCommand {
        folder: std::env::current_dir().ok(),
        args: process.args.iter().map(Into::into).collect(),
        env: usual.chain(own).collect(),
        binds: hosts(site),
        ..NodeCommand::new(find_program(&process.program)?, Kind::Client)
    })
}

/// The mount that lets a client resolve the names of nodes.
pub(super) fn hosts(site: &Site) -> Vec<(PathBuf, PathBuf)> {
    let place = Some(PathBuf::from("/etc/hosts")).filter(|path| path.exists());
    Vec::from_iter(site.arena.hosts_of_clients().zip(place))
}

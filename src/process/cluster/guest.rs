//! What differs inside the guest of an exact run: messages take time, and somebody may look at a node.

use super::state::Cluster;
use crate::process::{Kind, NodeCommand, NodeProcess, find_program};
use chaos::network::LinkParams;
use chaos_node::{Nanos, NodeId};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::thread::{Builder, sleep};
use tokio::sync::oneshot;

/// The machine of an exact run.
#[derive(Debug)]
pub struct Guest {
    /// How all messages are delayed, besides what the plan says.
    pub(super) links: LinkParams,
    question: Option<Question>,
    /// Whether the run reached the moment of the question.
    pub(super) is_due: bool,
    /// What the command of the question printed.
    pub printed: Vec<u8>,
}

/// A command to run in a node at a moment of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Question {
    /// In the time of the run.
    pub at: Nanos,
    /// The node: n1 by default.
    pub node: Option<NodeId>,
    /// The program and its arguments.
    pub words: Vec<String>,
}

impl Guest {
    pub fn new(links: LinkParams, question: Option<Question>) -> Guest {
        Guest { links, question, is_due: false, printed: Vec::new() }
    }

    /// Returns at the moment of the question, or never.
    ///
    /// A thread waits for it, in every run. A timer among those of the tester would change when the tester
    /// wakes up, and so the run that is looked at.
    pub(super) fn moment(&self, now: Nanos) -> impl Future<Output = Result<(), String>> + use<> {
        let wait =
            self.question.as_ref().map_or(Nanos::MAX, |question| question.at).saturating_sub(now);
        let (alarm, moment) = oneshot::channel();
        let waiting = Builder::new().name("chaos-question".to_owned()).spawn(move || {
            sleep(wait.into());
            let _ = alarm.send(());
        });
        async move {
            waiting.map_err(|error| format!("cannot wait for a moment of the run: {error}"))?;
            moment.await.map_err(|error| error.to_string())
        }
    }

    /// Runs the command of the question in its node. The tester stands still meanwhile, and computing takes no time.
    pub(super) fn answer(&mut self, cluster: &Cluster) {
        let Some(Question { node, words, .. }) = self.question.as_ref().filter(|_| self.is_due)
        else {
            return;
        };
        let node = node.unwrap_or(NodeId(1));
        let printed = command(cluster, node, words)
            .and_then(|it| cluster.site.arena.spawn(node, &it))
            .and_then(output);
        self.printed = printed.unwrap_or_else(|error| {
            format!("cannot run `{}` in {node}: {error}\n", words.join(" ")).into_bytes()
        });
    }
}

/// Its environment has the node's address, and the variables of the node's program.
fn command(cluster: &Cluster, node: NodeId, words: &[String]) -> io::Result<NodeCommand> {
    let (program, args) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let place = cluster.site.place(node);
    let mut env = cluster.launcher.software().environment(place);
    let facts = [
        ("NODE", node.to_string()),
        ("ADDRESS", place.ip().to_string()),
        ("PORT", place.port(0).to_string()),
    ];
    env.extend(facts.map(|(name, value)| (name.to_owned(), value)));
    let env = env.into_iter().map(|(name, value)| (name.into(), value.into()));
    Ok(NodeCommand {
        program: find_program(program)?,
        args: args.iter().map(OsString::from).collect(),
        env: env.chain([("PATH".into(), std::env::var_os("PATH").unwrap_or_default())]).collect(),
        folder: None,
        kind: Kind::System { ordinary_user: false },
        intercepted: false,
    })
}

/// All that a process prints until it has ended.
fn output(mut process: NodeProcess) -> io::Result<Vec<u8>> {
    let mut printed = Vec::new();
    let Some(stdout) = process.take_stdout() else { return Ok(printed) };
    let mut stdout = File::from(stdout);
    loop {
        match stdout.read_to_end(&mut printed) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                poll(&mut [PollFd::new(stdout.as_fd(), PollFlags::POLLIN)], PollTimeout::NONE)?;
            }
            read => return read.map(|_| printed),
        }
    }
}

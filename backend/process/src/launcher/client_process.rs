//! A process that is a client, and what all of them have cost.

use super::contract::Site;
use crate::{NodeCommand, NodeProcess};
use chaos_node::Nanos;
use chaos_plan::diagnostic::Diagnostic;
use std::cell::Cell;
use std::io;
use std::ops::Deref;
use std::rc::Rc;
use std::time::Duration;
use tokio::net::unix::pipe;

/// A process that stays open has so long for a response, even if its timeout is shorter. Then it is replaced.
pub(super) const HANG: Duration = Duration::from_secs(3);
/// The same while the time of its start is unknown.
pub(super) const START: Duration = Duration::from_secs(10);

/// The clients of a cluster that have exited.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientCosts {
    processes: u64,
    cpu: Nanos,
}

impl ClientCosts {
    /// Reports clients that cost far more than the nodes, unless that is only the first start of each.
    pub fn diagnostic(self, nodes: Nanos) -> Option<Diagnostic> {
        let is_much = self.processes >= 25 || self.cpu > Nanos::from_secs(5);
        (is_much && self.cpu > nodes * 2).then(|| Diagnostic::CostlyClients {
            percent: self.cpu.0 * 100 / (self.cpu + nodes).0,
            processes: self.processes,
        })
    }
}

/// Dropping it kills it.
#[derive(Debug)]
pub(super) struct ClientProcess {
    process: NodeProcess,
    costs: Rc<Cell<ClientCosts>>,
}

impl ClientProcess {
    /// Also returns its standard input and output.
    pub(super) fn start(
        site: &Site,
        command: &NodeCommand,
    ) -> io::Result<(ClientProcess, pipe::Sender, pipe::Receiver)> {
        let mut process = site.arena.spawn_client(command)?;
        let missing = || io::Error::other("a pipe is missing");
        let input = pipe::Sender::from_owned_fd(process.take_stdin().ok_or_else(missing)?)?;
        let output =
            process.take_terminal().or_else(|| process.take_stdout()).ok_or_else(missing)?;
        let output = pipe::Receiver::from_owned_fd_unchecked(output)?;
        Ok((ClientProcess { process, costs: site.client_costs.clone() }, input, output))
    }
}

impl Deref for ClientProcess {
    type Target = NodeProcess;

    fn deref(&self) -> &NodeProcess {
        &self.process
    }
}

impl Drop for ClientProcess {
    fn drop(&mut self) {
        self.process.kill();
        let ClientCosts { processes, cpu } = self.costs.get();
        self.costs.set(ClientCosts { processes: processes + 1, cpu: cpu + self.process.cpu() });
    }
}

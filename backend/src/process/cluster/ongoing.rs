//! What goes on beside the nodes: shutdowns, failing lookups, the commands of faults, and health checks.

use super::dns::NameServer;
use super::fault_commands::Outcome;
use super::node::Phase;
use super::state::{Cluster, News, Timer};
use crate::process::Signalled;
use chaos::faults::command::Stage;
use chaos_node::{Nanos, NodeId, Observation};

/// How often the tester serves DNS queries and looks after commands during those faults.
const POLL: Nanos = Nanos::from_millis(10);

impl Cluster {
    /// Kills a node, or what is left of it. If it was asked to exit, `outcome` says what became of that.
    pub(super) fn kill_node(
        &mut self,
        id: NodeId,
        outcome: &str,
        has_lost_power: bool,
    ) -> Signalled {
        let (now, node) = (self.now(), self.node(id));
        let (fault, signalled, crashed) = (
            node.shutdown().map(|it| it.fault),
            node.kill(now, has_lost_power),
            node.crashed.is_some(),
        );
        self.news.push_back(News::Down { node: id, crashed });
        if let Some(fault) = fault {
            self.outcomes.entry(fault).or_default().push(Ok(format!("{id} {outcome}")));
            self.news.push_back(News::Executed { fault, node: id });
        }
        signalled
    }

    pub(super) fn serve_lookups(&mut self) {
        let servers = self.nodes.iter_mut().filter_map(|node| node.name_server.as_mut());
        servers.for_each(|server| server.serve(&mut self.harm));
    }

    /// Starts the health checks that are due, and notes each change of a status.
    pub(super) fn check_health(&mut self) {
        for id in self.site.spec.node_ids() {
            let Cluster { site, launcher, nodes, awaits_health, .. } = self;
            let node = &mut nodes[usize::from(id.0) - 1];
            let check = node.service.as_ref().and_then(|it| it.lifecycle.check.as_ref());
            let runs = matches!(node.phase, Phase::Up) && !node.is_held();
            let Some(check) = check.filter(|_| runs) else { continue };
            let now = site.arena.now();
            if node.health.poll(check, now) {
                let text = node
                    .health
                    .status()
                    .err()
                    .unwrap_or_else(|| "its health check passed".to_owned());
                self.note(id, Observation::Note { topic: "health".to_owned(), text });
            } else if node.health.is_due(check, *awaits_health, now)
                && launcher.can_exec(site, id)
                && let Some(command) = launcher.exec(site, id, &check.argv)
                && let Some(process) = node.health.begin(check, site.arena.spawn(id, &command), now)
            {
                node.adopt(&process);
            }
        }
    }

    pub(super) fn poll_faults(&mut self) {
        self.serve_lookups();
        for mut command in std::mem::take(&mut self.fault_commands) {
            let (fault, node) = (command.fault, command.node);
            let outcome = match command.poll(
                &self.site,
                &*self.launcher,
                &mut self.nodes[usize::from(node.0) - 1],
            ) {
                None => {
                    self.fault_commands.push(command);
                    continue;
                }
                Some(Outcome::Succeeded(Stage::Run)) => {
                    Some(Ok(format!("it succeeded for {node}")))
                }
                Some(Outcome::Succeeded(Stage::Heal)) => None,
                Some(Outcome::Failed(how)) => Some(Err(format!("for {node} it {how}"))),
                Some(Outcome::Inconclusive(reason)) => {
                    self.inconclusive(reason);
                    None
                }
            };
            self.outcomes.entry(fault).or_default().extend(outcome);
            self.news.push_back(News::Executed { fault, node });
        }
        self.timers.cancel(|timer| matches!(timer, Timer::Poll));
        let mut servers = self.nodes.iter().filter_map(|node| node.name_server.as_ref());
        if !self.fault_commands.is_empty() || servers.any(NameServer::is_faulty) {
            self.after(POLL, Timer::Poll);
        }
    }
}

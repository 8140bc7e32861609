//! What goes on beside the nodes: shutdowns, the commands of faults, and health checks.

use super::fault_commands::Outcome;
use super::node::{Node, Phase};
use super::state::{Cluster, News, Timer};
use crate::container::Check;
use crate::process::Signalled;
use crate::process::sockets::listeners;
use chaos::faults::command::Stage;
use chaos_node::{Nanos, NodeId, Observation};

/// How often the tester looks after the commands of faults.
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
                && !is_too_early(node, check, now)
                && launcher.can_exec(site, id)
                && let Some(command) = launcher.exec(site, id, &check.argv)
                && let Some(process) = node.health.begin(check, site.arena.spawn(id, &command), now)
            {
                node.adopt(&process);
            }
        }
    }

    pub(super) fn poll_faults(&mut self) {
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
        if !self.fault_commands.is_empty() {
            self.after(POLL, Timer::Poll);
        }
    }
}

/// A check that runs before Docker would run it must wait until the server listens. RabbitMQ's would otherwise create the
/// server's cookie file, as root.
fn is_too_early(node: &Node, check: &Check, now: Nanos) -> bool {
    let has_ports = node.service.as_ref().is_some_and(|it| !it.lifecycle.ports.is_empty());
    has_ports
        && now < node.started + check.first_delay()
        && node.leaders().into_iter().all(|pid| listeners(pid).is_empty())
}

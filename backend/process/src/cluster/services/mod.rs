//! Watches the nodes that are services: their health checks, limits and traffic.

mod activity;
mod healthcheck;
pub(super) mod inspect;
mod limits;
mod upgrade;

use super::context::Context;
use super::nodes::{Node, Nodes};
use crate::sockets::segments_sent;
use activity::Activity;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::notes::ServiceState;
use chaos_plan::facts::probe::{Probe, Sample};
use healthcheck::HealthCheck;
use inspect::{Health, Processes, closed, exit, ports, processes, service};
use limits::{OutOfMemory, Usage};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Services {
    monitors: BTreeMap<NodeId, Monitor>,
    /// Whether chaos waits for health checks to pass, and so runs them more often.
    awaits_health: bool,
    /// Whether the last change of a version was an upgrade, and not a rollback.
    is_upgrading: Option<bool>,
}

#[derive(Default)]
struct Monitor {
    health: HealthCheck,
    usage: Usage,
    activity: Activity,
}

impl Services {
    pub(super) fn new(nodes: &Nodes) -> Services {
        let monitors = nodes.iter().map(|node| (node.id, Monitor::default())).collect();
        Services { monitors, awaits_health: true, is_upgrading: None }
    }

    fn monitor(&mut self, id: NodeId) -> &mut Monitor {
        self.monitors.entry(id).or_default()
    }

    /// Forgets the health and the resource usage of a node that is about to start.
    pub(super) fn reset(&mut self, id: NodeId, now: Nanos) {
        let monitor = self.monitor(id);
        (monitor.health, monitor.usage) = (HealthCheck::new(now), Usage::default());
    }

    /// Ends the frequent health checks of the boot. From here on, checks run at their configured intervals.
    pub(super) fn booted(&mut self) {
        self.awaits_health = false;
    }

    /// Forgets the results of all health checks, and runs them often until they pass.
    pub(super) fn await_health(&mut self, now: Nanos) {
        for monitor in self.monitors.values_mut() {
            monitor.health = HealthCheck::new(now);
        }
        self.awaits_health = true;
    }

    pub(super) fn check_health(&mut self, context: &mut Context, nodes: &mut Nodes) {
        let is_awaited = self.awaits_health || nodes.iter().any(Node::awaits_dependencies);
        for node in nodes.iter_mut() {
            self.monitor(node.id).health.tick(context, node, is_awaited);
        }
    }

    /// Enforces a container's CPU and memory limits. The caller must kill a node that is out of memory.
    pub(super) fn enforce_limits(
        &mut self,
        context: &Context,
        node: &mut Node,
    ) -> Option<OutOfMemory> {
        self.monitor(node.id).usage.enforce(context, node)
    }

    /// Whether a node is a finished job, or runs and passes both the caller's test `listens` and its health check.
    pub(super) fn health(&self, node: &Node, listens: Health, now: Nanos) -> Health {
        let service = service(node);
        if service.is_done {
            return Ok(());
        } else if !node.has_processes() || service.may_be_looping(now) {
            return Err(exit(node));
        }
        // Require the port too: while a database initializes, a temporary server passes the usual health checks.
        listens?;
        service.lifecycle.check.as_ref().map_or(Ok(()), |_| self.monitors[&node.id].health.status())
    }

    /// Samples a service's health: what works now, and why each missing port, process or peer in `required` does not.
    pub(super) fn samples(
        &self,
        node: &Node,
        required: &ServiceState,
        peers: BTreeSet<String>,
        now: Nanos,
    ) -> Vec<Sample> {
        let service = service(node);
        let runs = if service.is_done {
            Ok(())
        } else if !node.has_processes() || service.may_be_looping(now) {
            Err(exit(node))
        } else if service.baseline.is_job {
            Err(format!("it is a job, but did not exit{}", node.log_end()))
        } else {
            Ok(())
        };
        let mut all = vec![Sample::new(Probe::Runs, node.id, runs)];
        if service.is_done {
            return all;
        }
        let mut present =
            ServiceState { peers, ..self.state(node, processes(node)) }.samples(node.id);
        for earlier in required.samples(node.id) {
            if let Some(index) = present.iter().position(|sample| *sample == earlier) {
                all.push(present.swap_remove(index));
                continue;
            }
            let reason = match &earlier.probe {
                Probe::Port(port) => closed(node, *port),
                Probe::Process(name) => format!(
                    "a process `{name}` that ran before the faults is gone{}",
                    node.log_end()
                ),
                Probe::Connection(peer) => format!("it has no connection to {peer}"),
                _ => format!(
                    "it kept sending before the faults, and is silent now{}",
                    node.log_end()
                ),
            };
            all.push(Sample::new(earlier.probe, node.id, Err(reason)));
        }
        all.extend(present);
        if service.lifecycle.check.is_some() {
            all.push(Sample::new(
                Probe::HealthCheck,
                node.id,
                self.monitors[&node.id].health.status(),
            ));
        }
        all
    }

    /// Samples the traffic of the services without ports. `restarts` discards the earlier samples.
    pub(super) fn sample_activity(&mut self, nodes: &Nodes, restarts: bool, now: Nanos) {
        for node in nodes.iter() {
            let Some(service) = &node.service else { continue };
            // Skip sidecars too, because the kernel counts TCP segments per network namespace, which they share.
            if !service.baseline.ports.is_empty() || service.lifecycle.is_sidecar {
                continue;
            }
            let activity = &mut self.monitor(node.id).activity;
            if restarts {
                *activity = Activity::default();
            }
            if let Some(segments) = node.leaders().first().copied().and_then(segments_sent) {
                activity.sample(segments, now);
            }
        }
    }

    /// The present state of a service: its ports, its programs among `processes`, and whether it polls.
    pub(super) fn state(&self, node: &Node, processes: Processes) -> ServiceState {
        let mut state = ServiceState {
            is_job: service(node).is_done,
            is_permanent: service(node).lifecycle.is_permanent,
            ports: ports(node),
            polls: !service(node).is_done
                && service(node).baseline.ports.is_empty()
                && self.monitors[&node.id].activity.is_sustained(),
            ..ServiceState::default()
        };
        processes.into_iter().for_each(|(_, name)| *state.programs.entry(name).or_default() += 1);
        state
    }
}

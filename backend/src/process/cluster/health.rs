//! Boots services in the order of their dependencies, and checks their health again after the faults.
//!
//! A service is healthy if its health check passes, or else if it listens on its ports, or else if it keeps running. Checks
//! run only at these two times, and as often as it takes: their `interval` and `retries` would only make runs longer.

use super::node::Node;
use super::service::Service;
use super::state::Cluster;
use crate::container::{Check, Condition};
use crate::process::NodeProcess;
use crate::process::sockets::listeners;
use chaos::check::{HEALTHY, UNHEALTHY};
use chaos::story::text::shortened;
use chaos_node::{Nanos, NodeId, Observation};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::net::SocketAddr;
use tokio::time::sleep;

const POLL: Nanos = Nanos::from_millis(100);
/// The longest pause between two checks.
const INTERVAL: Nanos = Nanos::from_secs(1);
/// A service that does not listen after so long may never do so.
const GRACE: Nanos = Nanos::from_secs(10);
/// Checks get so long even if the time to recover is over.
const LEAST: Nanos = Nanos::from_secs(3);
/// After so many restarts and so much time, a service will not start.
const HOPELESS: (u32, Nanos) = (6, Nanos::from_secs(20));
/// Bytes of a check's output that are kept.
const MOST_OUTPUT: usize = 4 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Boot,
    Recovery,
}

/// The error says why a node is not healthy yet.
type Health = Result<(), String>;

/// Starts all nodes, and waits until they are healthy. The error says why nothing can be tested.
pub(super) async fn boot(cluster: &mut Cluster) -> Result<(), String> {
    let timeout = cluster.launcher.software().habits().boot_timeout;
    let mut checkers: Vec<Checker> = cluster.nodes.iter().map(|_| Checker::default()).collect();
    loop {
        let health = poll(cluster, &mut checkers, Phase::Boot);
        if let Some(node) = cluster.nodes.iter().find(|node| node.crashed.is_some()) {
            let reason = format!("{} did not start: {}", node.id, exit(node));
            // Nothing was tested, so this is no crash.
            cluster.end_nodes();
            return Err(reason);
        }
        let due = cluster.site.spec.node_ids().filter(|id| may_start(cluster, *id, &health));
        let due: Vec<NodeId> = due.collect();
        due.iter().try_for_each(|id| cluster.start(*id).map(drop))?;
        let started = cluster.nodes.iter().zip(&health).filter(|(node, _)| node.starts > 0);
        let late = started.filter_map(|(node, health)| Some((node, health.as_ref().err()?)));
        let late: Vec<(&Node, &String)> = late.collect();
        let loops = late.iter().all(|(node, _)| service(node).restarts >= HOPELESS.0);
        let have_started = cluster.nodes.iter().all(|node| node.starts > 0);
        match late.first() {
            None if have_started => return booted(cluster),
            None if cluster.now() > timeout => {
                return Err("some containers never started".to_owned());
            }
            Some((node, why)) if due.is_empty() && loops && cluster.now() > HOPELESS.1 => {
                return Err(format!("{} did not start: {why}", node.id));
            }
            Some((node, why)) if cluster.now() > timeout => {
                let advice = "if it needs longer, raise `patience`";
                return Err(format!(
                    "{} was not healthy within {timeout}: {why}; {advice}",
                    node.id
                ));
            }
            _ => _ = cluster.until(sleep(POLL.into()), |_| false).await?,
        }
    }
}

fn booted(cluster: &mut Cluster) -> Result<(), String> {
    if cluster.nodes.iter().all(|node| service(node).is_done) {
        return Err("all containers exited before any fault".to_owned());
    }
    for node in &mut cluster.nodes {
        let ports = reachable(&addresses(node));
        node.service.iter_mut().for_each(|service| service.booted(&ports));
    }
    Ok(())
}

fn may_start(cluster: &Cluster, id: NodeId, health: &[Health]) -> bool {
    let server = cluster.site.spec.target.server.as_ref();
    let is_met = |(role, condition): &(String, Condition)| {
        let has_role = |node: &&Node| {
            server.and_then(|it| it.role_of(node.id)).is_some_and(|it| it.name == *role)
        };
        cluster.nodes.iter().filter(has_role).all(|node| {
            let needed = service(node);
            match condition {
                _ if node.starts == 0 => false,
                Condition::Completed => needed.is_done,
                Condition::Healthy => health[usize::from(node.id.0) - 1].is_ok(),
                // Docker does not wait. But the race that follows would decide the run before any fault.
                Condition::Started => {
                    needed.lifecycle.ports.is_empty()
                        || needed.is_done
                        || needed.has_served
                        || cluster.now() > needed.started + GRACE
                }
            }
        })
    };
    let node = &cluster.nodes[usize::from(id.0) - 1];
    node.starts == 0 && service(node).lifecycle.needs.iter().all(is_met)
}

/// Waits until all nodes are healthy, one has crashed, or the time is over. Notes the health of each.
pub(super) async fn recover(cluster: &mut Cluster, deadline: Nanos) -> Result<(), String> {
    if cluster.nodes.iter().any(|node| node.service.is_none()) {
        return Ok(());
    }
    let deadline = deadline.max(cluster.now() + LEAST);
    let mut checkers: Vec<Checker> = cluster.nodes.iter().map(|_| Checker::default()).collect();
    let (health, has_crashed) = loop {
        let health = poll(cluster, &mut checkers, Phase::Recovery);
        let has_crashed = cluster.nodes.iter().any(|node| node.crashed.is_some());
        if has_crashed || health.iter().all(Result::is_ok) || cluster.now() > deadline {
            break (health, has_crashed);
        }
        cluster.until(sleep(POLL.into()), |_| false).await?;
    };
    for (id, health) in cluster.site.spec.node_ids().zip(health) {
        let (topic, text) = match health {
            Ok(()) => (HEALTHY, evidence(service(cluster.node(id))).to_owned()),
            // It did not get its time.
            Err(_) if has_crashed && cluster.node(id).crashed.is_none() => continue,
            Err(why) => (UNHEALTHY, why),
        };
        cluster.note(id, Observation::Note { topic: topic.to_owned(), text });
    }
    Ok(())
}

/// What shows that a service is healthy.
fn evidence(service: &Service) -> &'static str {
    match service {
        Service { is_done: true, .. } => "it has finished",
        _ if service.lifecycle.check.is_some() => "its health check passed",
        _ if !service.ports.is_empty() => "it listens",
        _ => "it runs",
    }
}

fn service(node: &Node) -> &Service {
    node.service.as_ref().expect("all nodes of a cluster are services, or none")
}

fn poll(cluster: &mut Cluster, checkers: &mut [Checker], phase: Phase) -> Vec<Health> {
    let ids = cluster.site.spec.node_ids();
    let of = |(id, checker): (NodeId, &mut Checker)| {
        let node = &cluster.nodes[usize::from(id.0) - 1];
        let addresses = addresses(node);
        let listens = listens(node, &addresses, cluster.now(), phase);
        let health = health(cluster, node, listens, checker, phase);
        let has_served = checker.has_passed || !reachable(&addresses).is_empty();
        cluster.node(id).service.iter_mut().for_each(|service| service.has_served |= has_served);
        health
    };
    ids.zip(checkers).map(of).collect()
}

fn health(
    cluster: &Cluster,
    node: &Node,
    listens: Health,
    checker: &mut Checker,
    phase: Phase,
) -> Health {
    let (service, now) = (service(node), cluster.now());
    let is_steady = service.is_steady(now) || !cluster.launcher.is_container(node.id);
    if service.is_done {
        return Ok(());
    } else if node.processes.is_empty() || (!is_steady && service.last_exit.is_some()) {
        return Err(exit(node));
    } else if service.lifecycle.is_job {
        return Err(format!("it did not exit, and others wait for that{}", node.log_end()));
    } else if phase == Phase::Boot && service.lifecycle.announces && !node.ready {
        return Err(format!("no line matched `ready`{}", node.log_end()));
    }
    // First the port: while a database initializes itself, a temporary server passes the usual checks.
    listens?;
    match &service.lifecycle.check {
        Some(check) if is_steady || !service.is_revived => checker.poll(cluster, node, check),
        None if is_steady || (node.ready && phase == Phase::Boot) => Ok(()),
        _ => Err(exit(node)),
    }
}

/// Whether a node listens as it should: at the boot on its ports, and later on the same as then.
fn listens(node: &Node, addresses: &BTreeSet<SocketAddr>, now: Nanos, phase: Phase) -> Health {
    let (service, open) = (service(node), reachable(addresses));
    let (wanted, published) = (&service.lifecycle.ports, &service.lifecycle.published);
    let is_late = now > service.started + GRACE;
    let closed = match phase {
        Phase::Recovery => service.ports.difference(&open).next(),
        // A debugger's port may never open.
        Phase::Boot if is_late && published.iter().any(|port| open.contains(port)) => None,
        Phase::Boot if !published.is_empty() => published.iter().find(|port| !open.contains(port)),
        Phase::Boot if wanted.iter().any(|port| open.contains(port)) => None,
        // Its configuration may name another port than its image.
        Phase::Boot if is_late && !(open.is_empty() && service.lifecycle.must_listen) => None,
        Phase::Boot => wanted.first(),
    };
    let others: Vec<String> = addresses.iter().map(SocketAddr::to_string).collect();
    match (closed, &others[..]) {
        (None, _) => Ok(()),
        (Some(port), []) => Err(format!("it does not listen on port {port}{}", node.log_end())),
        (Some(port), _) => {
            Err(format!("it does not listen on 0.0.0.0:{port}, but on {}", others.join(", ")))
        }
    }
}

/// Why a node does not run, or not for long.
fn exit(node: &Node) -> String {
    match (&node.crashed, &service(node).last_exit) {
        (Some(crash), _) => {
            format!(
                "it exited ({}): {}",
                crash.status,
                crash.telling_line().unwrap_or("it printed nothing")
            )
        }
        (None, Some(exit)) => {
            format!("it exited {} times, last with {exit}", service(node).restarts)
        }
        (None, None) => "it has only just started".to_owned(),
    }
}

/// Where a node listens, if it has ports.
fn addresses(node: &Node) -> BTreeSet<SocketAddr> {
    let leader = node.leaders().first().copied();
    leader.filter(|_| !service(node).lifecycle.ports.is_empty()).map(listeners).unwrap_or_default()
}

/// The ports that other nodes can reach.
fn reachable(addresses: &BTreeSet<SocketAddr>) -> BTreeSet<u16> {
    addresses.iter().filter(|it| !it.ip().is_loopback()).map(SocketAddr::port).collect()
}

/// Repeats the health check of a node until it passes.
#[derive(Default)]
struct Checker {
    /// The start of the node that it is about.
    start: u32,
    /// With its output, and the time at which it began.
    running: Option<(NodeProcess, File, Nanos)>,
    output: Vec<u8>,
    has_passed: bool,
    failure: Option<String>,
    pause: Nanos,
    next: Nanos,
}

impl Checker {
    fn poll(&mut self, cluster: &Cluster, node: &Node, check: &Check) -> Health {
        let now = cluster.now();
        if self.start != node.starts {
            *self = Checker { start: node.starts, ..Checker::default() };
        }
        if let Some((process, output, began)) = &self.running {
            let status = process.try_wait();
            let _ = output.take(1 << 20).read_to_end(&mut self.output);
            self.output.drain(..self.output.len().saturating_sub(MOST_OUTPUT));
            match status {
                Some(status) if status.success() => (self.running, self.has_passed) = (None, true),
                Some(status) => self.fail(&format!("failed ({status})"), now),
                None if now > *began + check.timeout => {
                    self.fail(&format!("took longer than {}", check.timeout), now);
                }
                None => {}
            }
        } else if !self.has_passed && now >= self.next {
            let command = cluster.launcher.exec(&cluster.site, node.id, &check.argv);
            let command = command.expect("only containers have health checks");
            match cluster.site.arena.spawn(node.id, &command) {
                Ok(mut process) => {
                    self.running = process.take_stdout().map(|it| (process, it.into(), now));
                }
                Err(error) => self.fail(&format!("did not start ({error})"), now),
            }
        }
        match &self.failure {
            _ if self.has_passed => Ok(()),
            failure => {
                Err(format!("its health check {}", failure.as_deref().unwrap_or("did not finish")))
            }
        }
    }

    fn fail(&mut self, how: &str, now: Nanos) {
        let output = String::from_utf8_lossy(&std::mem::take(&mut self.output)).into_owned();
        let last =
            output.trim_end().lines().last().map(|line| format!(": {}", shortened(line, 300)));
        (self.running, self.failure) = (None, Some(format!("{how}{}", last.unwrap_or_default())));
        self.pause = (self.pause * 2).clamp(POLL, INTERVAL);
        self.next = now + self.pause;
    }
}

//! How the phases wait. While they do, the cluster handles its timers and the output of its nodes.
//!
//! [`Cluster::wait`] waits for a condition, [`Cluster::until`] for a future, and [`Cluster::sleep`] for a time.
//!
//! Virtual time is cheap, so a deterministic run extends its boot deadlines for a *slow start*: a node that runs but
//! does not listen yet. A node that listens and does not serve gets no extension, since a wrong workload is likelier.

use crate::cluster::context::TICK;
use crate::cluster::nodes::Node;
use crate::cluster::state::Cluster;
use chaos_network::Endpoint;
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::Overtime;
use chaos_run::driver::Pace;
use std::pin::pin;
use tokio::time::sleep;

/// How long a [wait](Cluster::wait) may take, and when it checks its condition.
#[derive(Clone, Copy)]
pub(super) enum Limit {
    /// A duration that is never extended. The condition is checked after each event.
    Time(Nanos),
    /// A deadline of the boot. The condition is polled, because no event shows that a node has opened a port.
    Polled(Nanos),
    /// A boot deadline for a condition that nodes announce in their output. Until the deadline, the condition is
    /// checked after each event, and a crash ends the wait only if the condition says so.
    Announced(Nanos),
}

impl Cluster {
    /// Waits until the condition holds, a node crashes or the limit passes. Returns whether the condition was met.
    ///
    /// In virtual time, a boot deadline is extended until one boot timeout after the last node began to listen.
    pub(super) async fn wait(
        &mut self,
        limit: Limit,
        is_done: impl Fn(&Cluster) -> bool,
    ) -> Result<bool, String> {
        let is_over = |cluster: &Cluster| cluster.has_crashed() || is_done(cluster);
        let deadline = match limit {
            Limit::Time(time) => {
                let has_timed_out = self.until(sleep(time.into()), is_over).await?.is_some();
                return Ok(!has_timed_out && !self.has_crashed());
            }
            Limit::Polled(deadline) => deadline,
            Limit::Announced(deadline) => {
                self.until(sleep(deadline.saturating_sub(self.now()).into()), &is_done).await?;
                deadline
            }
        };
        while !is_over(self) && self.now() < deadline {
            self.sleep(TICK).await?;
        }
        let mut extended = self.now() + self.boot_timeout();
        while self.extends_deadlines() && !is_over(self) && self.now() < extended {
            if self.silent_node().is_some() {
                extended = self.now() + self.boot_timeout();
            }
            self.sleep(Pace::Poll.pause(self.now())).await?;
        }
        Ok(is_done(self))
    }

    /// Waits for the result of `work`. Returns `None` as soon as `is_pointless` holds, which is checked after each event.
    pub(super) async fn until<T>(
        &mut self,
        work: impl Future<Output = T>,
        is_pointless: impl Fn(&Cluster) -> bool,
    ) -> Result<Option<T>, String> {
        let mut work = pin!(work);
        while !is_pointless(self) {
            tokio::select! {
                biased;
                done = &mut work => return Ok(Some(done)),
                stepped = self.step() => stepped?,
            }
        }
        Ok(None)
    }

    /// Lets this much time pass, even if a node crashes.
    pub(super) async fn sleep(&mut self, time: Nanos) -> Result<(), String> {
        self.until(sleep(time.into()), |_| false).await.map(drop)
    }

    /// After a request of the boot has timed out, waits for nodes that do not listen yet. Returns whether more than
    /// `known` nodes listen by then, so that the request is worth another try, and updates `known` if so.
    pub(super) async fn await_new_listener(&mut self, known: &mut usize) -> Result<bool, String> {
        let has_grown = |cluster: &Cluster| cluster.nodes.listening() > *known;
        let has_more =
            self.extends_deadlines() && self.wait(Limit::Polled(Nanos::ZERO), has_grown).await?;
        if has_more {
            *known = self.nodes.listening();
        }
        Ok(has_more)
    }

    /// How long one step of the boot may take. For a user's server that is `patience`.
    pub(super) fn boot_timeout(&self) -> Nanos {
        self.context.launcher.software().habits().boot_timeout
    }

    /// Whether the boot may wait longer for slow nodes: only in virtual time, and only up to a fixed limit.
    pub(super) fn allows_slow_start(&self) -> bool {
        self.context.site.world.is_deterministic() && self.now() < Overtime::LIMIT
    }

    /// If a fault has hit the boot, deadlines are not extended here, because the driver then waits for the recovery.
    fn extends_deadlines(&self) -> bool {
        self.allows_slow_start() && !self.faults.have_hit_boot()
    }

    /// The first running node that is [needed](Cluster::needs) and listens on no TCP port.
    pub(super) fn silent_node(&self) -> Option<NodeId> {
        let mut running = self.nodes.iter().filter(|node| node.starts() > 0 && !node.is_over());
        running.find(|node| self.needs(node) && !node.listens()).map(|node| node.id)
    }

    /// Whether clients, chaos or another node wait for this node. Any other node may be a bystander without ports.
    pub(super) fn needs(&self, node: &Node) -> bool {
        let site = &self.context.site;
        node.id.0 <= site.spec.sessions.nodes
            || !node.is_ready()
            || site.arena.with_traffic(|links| links.has_traffic(Endpoint::of(node.id)))
    }
}

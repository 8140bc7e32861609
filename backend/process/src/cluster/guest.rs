//! The cluster of a deterministic run, inside User-Mode Linux (the guest). It boots before its plan is known, its
//! messages get artificial delays, and it can pause so that the user can inspect a node.

use super::console::{Console, Question};
use super::phases::checkpoints::{Alarm, Host};
use super::phases::probe::Served;
use super::phases::{boot, ending, run};
use super::state::Cluster;
use crate::launcher::Launcher;
use crate::{ArenaError, Arenas, Recording};
use chaos_backend_switch::addresses::local_ports;
use chaos_network::LinkParams;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::{ClusterSpec, Plan};
use chaos_run::world::WorldKind;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

/// The cluster of a deterministic run, inside User-Mode Linux.
pub struct Guest {
    cluster: Cluster,
    /// The result of the boot.
    served: Result<Option<Served>, String>,
}

/// How a run has ended.
pub enum Outcome {
    Executed(Box<Recorded>, Recording),
    Paused(Box<Guest>),
}

impl Guest {
    /// Creates a cluster in which no node runs yet. Messages of the boot get `delays`, besides those of the network.
    ///
    /// # Errors
    /// If no network can be acquired for the cluster.
    pub fn new(
        spec: ClusterSpec,
        delays: LinkParams,
        arenas: &Arenas,
        launcher: Arc<dyn Launcher>,
    ) -> Result<Guest, ArenaError> {
        let arena = arenas.acquire_with(
            spec.links().everywhere(delays),
            launcher.fixed_addresses(&spec),
            local_ports(&spec),
        )?;
        arena.start_capture();
        let (cluster, prepared) = boot::prepare(spec, arena, launcher, WorldKind::Exact);
        Ok(Guest { cluster, served: prepared.map(|()| None) })
    }

    /// The time of the run.
    pub fn now(&self) -> Nanos {
        self.cluster.now()
    }

    /// Boots the cluster, and returns whether it serves. Returns `None` if the time `pause` comes first.
    ///
    /// # Errors
    /// If the timer for the pause cannot be set.
    pub async fn boot(&mut self, pause: Nanos) -> io::Result<Option<bool>> {
        let pause = self.alarm(pause)?;
        if self.served.is_ok() {
            self.served = tokio::select! {
                biased;
                _ = pause.rung() => return Ok(None),
                served = boot_warm(&mut self.cluster) => served,
            };
        }
        Ok(Some(matches!(self.served, Ok(Some(_)))))
    }

    /// Runs the first part of a plan and the parts that `host` sends, until the time `pause`. Messages get `delays`.
    ///
    /// # Errors
    /// If the timer for the pause cannot be set.
    pub async fn run(
        mut self,
        plan: &Plan,
        host: &mut dyn Host,
        delays: LinkParams,
        pause: Nanos,
    ) -> io::Result<Outcome> {
        let (pause, mut driver) = (self.alarm(pause)?, None);
        let mut work = Box::pin(async {
            let Some(booted) = self.served.clone()? else { return Ok(()) };
            let Some(served) = adopt(&mut self.cluster, booted, plan, delays).await? else {
                return Ok(());
            };
            run::run(&mut self.cluster, plan, served, Some(host), &mut driver).await
        });
        let ended = tokio::select! {
            biased;
            _ = pause.rung() => None,
            ended = &mut work => Some(ended),
        };
        let Some(ended) = ended else {
            // Leak the future instead of dropping it, so that the clients stay connected during the pause.
            std::mem::forget(work);
            return Ok(Outcome::Paused(Box::new(self)));
        };
        drop(work);
        ended.unwrap_or_else(|reason| self.cluster.inconclusive(reason));
        let (execution, recording) = ending::finish(self.cluster, plan, driver);
        Ok(Outcome::Executed(Box::new(execution), recording))
    }

    /// Creates an alarm that rings at this time of the run.
    fn alarm(&self, at: Nanos) -> io::Result<Alarm> {
        let alarm = Alarm::new()?;
        alarm.set(self.cluster.context.site.arena.epoch() + at)?;
        Ok(alarm)
    }

    /// Starts a command in a node of the paused cluster.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn console(&self, question: &Question) -> io::Result<Console<'_>> {
        Console::open(&self.cluster.context, question)
    }
}

async fn boot_warm(cluster: &mut Cluster) -> Result<Option<Served>, String> {
    let served = boot::boot(cluster).await?;
    if served.is_some() && !cluster.context.site.spec.is_scripted {
        boot::warm_up(cluster).await?;
    }
    Ok(served)
}

/// Applies a plan's seed, keys and message delays to a cluster that has booted without knowing the plan.
async fn adopt(
    cluster: &mut Cluster,
    booted: Served,
    plan: &Plan,
    delays: LinkParams,
) -> Result<Option<Served>, String> {
    let site = Rc::get_mut(&mut cluster.context.site).expect("the boot has no clients left");
    let python_coverage = site.spec.python_coverage.clone();
    site.spec = ClusterSpec { disks: site.spec.disks, python_coverage, ..ClusterSpec::of(plan) };
    site.arena.with_links(|links, _| {
        cluster.traffic.remember_boot(links, &cluster.nodes);
        links.replace(site.spec.links().everywhere(delays));
    });
    let (sessions, probing) = (site.spec.sessions, cluster.context.launcher.probing());
    // Send test requests again: the plan may have new keys, and its message delays change the latencies.
    if probing.adapts_timeouts || probing.creates_keys {
        return boot::probe(cluster, cluster.now(), Some(booted.writes)).await;
    }
    boot::flush_disks(cluster)?;
    Ok(Some(Served { sessions, ..booted }))
}

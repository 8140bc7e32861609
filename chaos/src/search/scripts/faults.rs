//! The faults that one generated script may use, grouped by their purpose: crash, outage, disk error or slowdown.
//!
//! A run has only one kind of crash, kill or power cut (swarm testing). So a system that fails after every power cut
//! still has runs that show its other bugs.

use crate::faults::disk::DiskTrouble::{Broken, Full, Slow, Unreadable};
use crate::faults::vanish::Vanish;
use crate::faults::{Fault, NodeSpec};
use crate::search::allowed;
use crate::search::listed::may_vanish;
use crate::workload::Workload;
use crate::workload::draw::weighted;
use crate::world::{Storage, WorldKind};
use chaos_node::{NodeId, Rng};

pub(super) struct Faults {
    /// The nodes that the script injects faults into: all nodes, or those of one role.
    pub(super) replicas: Vec<NodeId>,
    /// `of_any` has the faults that may hit any single replica, and `of_all` those that may hit all nodes at once.
    of_any: Vec<Fault>,
    of_all: Vec<Fault>,
    /// The kind of the run's crashes.
    crash: Option<&'static str>,
    /// Whether outages may be crashes. A node that keeps running costs no restart, and still believes that it leads.
    pub(super) has_restarts: bool,
    pub(super) disk_errors: Vec<Fault>,
    /// A kill that also removes the node's host name. It replaces some of the kills that last until a failover.
    pub(super) vanish: Option<Fault>,
    /// Faults such as slow links, which widen race windows without taking a node down. They choose their own victims.
    pub(super) mild: Vec<Fault>,
}

impl Faults {
    /// Samples the faults of one run, for the nodes that have the same role as `first`.
    pub(super) fn sample(
        workload: &Workload,
        world: WorldKind,
        first: NodeId,
        rng: &mut Rng,
    ) -> Faults {
        let mut allowed = allowed::of_any_target(workload);
        // A system may tolerate faults only as long and as far apart as its workload says.
        allowed.retain(|it| it.source.has_default_length && it.source.has_default_interval);
        let limits =
            world.limits(if workload.is_external { Storage::Kernel } else { Storage::Hosted });
        let works = |fault: &Fault| fault.trouble().and_then(limits).is_none();
        let on = |victims| -> Vec<Fault> {
            let mut faults = Vec::new();
            for fault in allowed.iter().flat_map(|it| it.on(victims)).filter(works) {
                if !faults.contains(&fault) {
                    faults.push(fault);
                }
            }
            faults
        };
        let mut nodes: Vec<NodeId> = (1..=workload.nodes).map(NodeId).collect();
        let role = |node| workload.target.server()?.role_of(node);
        nodes.retain(|node| role(*node) == role(first));
        let mut of_any = on(NodeSpec::Node(first));
        for &node in &nodes {
            let own = on(NodeSpec::Node(node));
            of_any.retain(|fault| fault.aimed_at(node).is_some_and(|it| own.contains(&it)));
        }
        let of_all = on(NodeSpec::All);
        let crash = pick(of_any.iter().chain(&of_all), as_crash, rng).map(|it| it.kind());
        let has_restarts = rng.below(3) == 0;
        let mut mild = Vec::new();
        for source in &allowed {
            let forms: Vec<_> = source.forms().filter(|it| works(it) && is_mild(it)).collect();
            mild.extend(rng.pick(&forms).copied().cloned());
        }
        let mut disk_errors: Vec<_> =
            of_any.iter().filter(|it| is_disk_error(it)).cloned().collect();
        rng.shuffle(&mut disk_errors);
        let vanish =
            may_vanish(workload, &allowed, first).then(|| Vanish { victims: NodeSpec::One }.into());
        Faults { vanish, replicas: nodes, of_any, of_all, crash, has_restarts, disk_errors, mild }
    }

    pub(super) fn prefer_power_cut(&mut self) {
        let mut all = self.of_any.iter().chain(&self.of_all);
        self.crash =
            all.find(|it| matches!(it, Fault::PowerCut(_))).map(Fault::kind).or(self.crash);
    }

    /// Samples a fault that makes one replica unreachable. `None` if there is only one replica.
    pub(super) fn outage(&self, rng: &mut Rng) -> Option<Fault> {
        if self.replicas.len() == 1 {
            return None;
        }
        let preferred = self.of_any.iter().filter(|it| self.has_restarts || !it.kills());
        let outage =
            pick(preferred, as_outage, rng).or_else(|| pick(self.of_any.iter(), as_outage, rng))?;
        Some(self.sometimes_vanishing(outage, rng))
    }

    /// Replaces half of the kills by `vanish`. Sampling `vanish` separately would make crashes more frequent.
    fn sometimes_vanishing(&self, outage: Fault, rng: &mut Rng) -> Fault {
        match (&outage, &self.vanish) {
            (Fault::Kill(_), Some(vanish)) if rng.below(2) == 0 => vanish.clone(),
            _ => outage,
        }
    }

    pub(super) fn isolation(&self) -> Option<Fault> {
        self.of_any.iter().find(|fault| matches!(fault, Fault::Partition(_))).cloned()
    }

    pub(super) fn pause(&self) -> Option<Fault> {
        self.of_any.iter().find(|fault| matches!(fault, Fault::Pause(_))).cloned()
    }

    /// The fault that peers take longest to notice: a partition if allowed, or else a pause, or else a crash.
    pub(super) fn silence(&self) -> Option<Fault> {
        self.isolation().or_else(|| self.pause()).or_else(|| self.outage(&mut Rng::new(0)))
    }

    /// Samples a fault that deposes a leader. It is mostly a partition, in which the old leader still accepts writes.
    pub(super) fn deposition(&self, rng: &mut Rng) -> Option<Fault> {
        if rng.below(2) == 0 { self.silence() } else { self.outage(rng) }
    }

    /// Samples a crash of one replica. Kills are mixed in, because they leave unflushed data for a power cut to lose.
    pub(super) fn any_crash(&self, rng: &mut Rng) -> Option<Fault> {
        if rng.below(2) == 0 { self.kill().or_else(|| self.crash()) } else { self.crash() }
    }

    pub(super) fn has_outage(&self) -> bool {
        self.outage(&mut Rng::new(0)).is_some()
    }

    /// This run's kind of crash, kill or power cut, for a single replica.
    pub(super) fn crash(&self) -> Option<Fault> {
        self.of_any.iter().find(|it| Some(it.kind()) == self.crash).cloned()
    }

    pub(super) fn crash_of_all(&self) -> Option<Fault> {
        self.of_all.iter().find(|it| Some(it.kind()) == self.crash).cloned()
    }

    pub(super) fn can_crash(&self) -> bool {
        self.crash.is_some()
    }

    /// A plain kill of a single replica, whichever kind of crash this run has.
    pub(super) fn kill(&self) -> Option<Fault> {
        self.of_any.iter().find(|fault| matches!(fault, Fault::Kill(_))).cloned()
    }

    pub(super) fn kill_of_all(&self) -> Option<Fault> {
        self.of_all.iter().find(|fault| matches!(fault, Fault::Kill(_))).cloned()
    }

    /// How many replicas may be down while a majority remains.
    pub(super) fn spare(&self) -> usize {
        (self.replicas.len() - 1) / 2
    }
}

fn pick<'a>(
    faults: impl Iterator<Item = &'a Fault>,
    weight: fn(&Fault) -> u32,
    rng: &mut Rng,
) -> Option<Fault> {
    let weights: Vec<_> = faults.map(|it| (it, weight(it))).filter(|it| it.1 > 0).collect();
    (!weights.is_empty()).then(|| weighted(&weights, rng).clone())
}

fn as_outage(fault: &Fault) -> u32 {
    match fault {
        Fault::Partition(_) => 6,
        Fault::Pause(_) => 5,
        Fault::Kill(_) => 6,
        Fault::PowerCut(_) | Fault::Terminate(_) => 1,
        _ => 0,
    }
}

fn as_crash(fault: &Fault) -> u32 {
    match fault {
        Fault::PowerCut(_) => 3,
        Fault::Kill(_) => 2,
        _ => 0,
    }
}

pub(super) fn is_disk_error(fault: &Fault) -> bool {
    matches!(fault, Fault::Disk(disk) if matches!(disk.trouble, Full | Broken | Unreadable))
}

fn is_mild(fault: &Fault) -> bool {
    match fault {
        Fault::Links(_) | Fault::Slow(_) | Fault::SlowLink(_) | Fault::Split(_) => true,
        Fault::Disk(disk) => matches!(disk.trouble, Slow { .. }),
        _ => false,
    }
}

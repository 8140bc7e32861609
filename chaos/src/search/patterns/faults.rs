//! The faults of one run with patterns, by the purpose that they serve.
//!
//! A run has one fault for each purpose (swarm testing). So a system that fails after every power cut still has runs
//! that show its other bugs.

use crate::faults::disk::DiskTrouble::{Broken, Full, Slow, Unreadable};
use crate::faults::{Fault, NodeSpec};
use crate::search::allowed;
use crate::workload::Workload;
use crate::workload::draw::weighted;
use crate::world::{Storage, WorldKind};
use chaos_node::{NodeId, Rng};

pub(super) struct Faults {
    /// The nodes that patterns aim at: all, or those of one role.
    pub(super) replicas: Vec<NodeId>,
    /// Makes any one of them unreachable.
    pub(super) outage: Option<Fault>,
    /// Kills any one of them.
    pub(super) crash: Option<Fault>,
    /// Kills all nodes.
    pub(super) crash_of_all: Option<Fault>,
    /// The plain kill of any one, as a drill has it.
    pub(super) kill: Option<Fault>,
    pub(super) disk_errors: Vec<Fault>,
    /// Those that widen windows without taking a node down. They have their own victims.
    pub(super) mild: Vec<Fault>,
}

impl Faults {
    pub(super) fn sample(workload: &Workload, world: WorldKind, rng: &mut Rng) -> Faults {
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
        let role = |node| workload.target.server.as_ref()?.role_of(node);
        let exposed: Vec<_> =
            nodes.iter().filter(|it| !on(NodeSpec::Node(**it)).is_empty()).collect();
        let first = rng.pick(&exposed).map_or(NodeId(1), |node| **node);
        nodes.retain(|node| role(*node) == role(first));
        let mut of_any = on(NodeSpec::Node(first));
        for &node in &nodes {
            let own = on(NodeSpec::Node(node));
            of_any.retain(|fault| fault.aimed_at(node).is_some_and(|it| own.contains(&it)));
        }
        let crash = pick(&of_any, as_crash, rng);
        let mut of_all = on(NodeSpec::All);
        of_all.retain(|fault| crash.as_ref().is_none_or(|it| it.kind() == fault.kind()));
        let mut mild = Vec::new();
        for source in &allowed {
            let forms: Vec<_> = source.forms().filter(|it| works(it) && is_mild(it)).collect();
            mild.extend(rng.pick(&forms).copied().cloned());
        }
        let mut disk_errors: Vec<_> =
            of_any.iter().filter(|it| is_disk_error(it)).cloned().collect();
        rng.shuffle(&mut disk_errors);
        Faults {
            outage: if nodes.len() > 1 { pick(&of_any, as_outage, rng) } else { None },
            crash,
            crash_of_all: pick(&of_all, as_crash, rng),
            kill: of_any.iter().find(|fault| matches!(fault, Fault::Kill(_))).cloned(),
            replicas: nodes,
            disk_errors,
            mild,
        }
    }

    pub(super) fn can_crash(&self) -> bool {
        self.crash.is_some() || self.crash_of_all.is_some()
    }

    /// How many replicas may be missing from a majority.
    pub(super) fn spare(&self) -> usize {
        (self.replicas.len() - 1) / 2
    }
}

fn pick(faults: &[Fault], weight: fn(&Fault) -> u32, rng: &mut Rng) -> Option<Fault> {
    let weights: Vec<_> = faults.iter().map(|it| (it, weight(it))).filter(|it| it.1 > 0).collect();
    (!weights.is_empty()).then(|| weighted(&weights, rng).clone())
}

/// A node that keeps running costs no restart, and still believes that it leads.
fn as_outage(fault: &Fault) -> u32 {
    match fault {
        Fault::Partition(_) => 6,
        Fault::Pause(_) => 4,
        Fault::Kill(_) => 3,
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

fn is_disk_error(fault: &Fault) -> bool {
    matches!(fault, Fault::Disk(disk) if matches!(disk.trouble, Full | Broken | Unreadable))
}

fn is_mild(fault: &Fault) -> bool {
    match fault {
        Fault::Links(_) | Fault::Slow(_) | Fault::SlowLink(_) | Fault::Split(_) => true,
        Fault::Disk(disk) => matches!(disk.trouble, Slow { .. }),
        _ => false,
    }
}

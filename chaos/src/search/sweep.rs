//! The sweep: each service or role fails alone, in each of the ways in which services commonly fail.
//!
//! Random faults overlap and are mostly short. So ten runs may never take the database down for longer than its
//! clients retry. The sweep follows the first run, which keeps the plan of its seed.

use super::allowed::{self, Allowed};
use super::{Slot, Strategy};
use crate::faults::{Fault, NodeSpec, kill, partition, pause};
use crate::plan::{Moment, Plan, PlannedFault};
use crate::workload::{MOST_OPERATIONS, Workload, draw, longest_timeout};
use crate::world::WorldKind;
use chaos_node::{Nanos, NodeId, Rng};

pub const NAME: &str = "sweep";

struct Sweep {
    workload: Workload,
    /// The faults of each run, which begin together, with their lengths.
    steps: Vec<Vec<(Fault, Nanos)>>,
}

pub(super) fn open(workload: &Workload, _: WorldKind) -> Option<Box<dyn Strategy>> {
    let steps = steps(workload);
    (!steps.is_empty()).then(|| Box::new(Sweep { workload: workload.clone(), steps }) as _)
}

/// The number of its runs.
pub fn length(workload: &Workload) -> u64 {
    steps(workload).len() as u64
}

fn steps(workload: &Workload) -> Vec<Vec<(Fault, Nanos)>> {
    let mut allowed = allowed::all(workload);
    allowed.retain(|it| it.source.has_default_length);
    let brief = |kind: &str, victims| {
        let aimed = |it: &Allowed| Some((it.on(victims).pop()?, it.source.lasts));
        allowed.iter().filter(|it| it.source.kind == kind).find_map(aimed)
    };
    let long = |kind, victims| {
        brief(kind, victims)
            .map(|(fault, usual)| (fault, longest_timeout(workload).unwrap_or(usual) * 3))
    };
    let kill = kill::KIND.name;
    let ways: [&dyn Fn(NodeSpec) -> Option<Vec<_>>; 5] = [
        &|it| Some(vec![long(kill, it)?]),
        &|it| Some(vec![brief(kill, it)?]),
        &|it| Some(vec![long(partition::KIND.name, it)?]),
        &|it| Some(vec![long(pause::KIND.name, it)?]),
        // All restart, and it starts late.
        &|it| {
            Some(vec![long(kill, it)?, brief(kill, NodeSpec::All).filter(|_| workload.nodes > 1)?])
        },
    ];
    let victims = victims(workload, brief(kill, NodeSpec::Leader).is_some());
    ways.into_iter().flat_map(|way| victims.iter().copied().filter_map(way)).collect()
}

/// The first node of each role, those that others depend on first. Among equals the leader matters most.
fn victims(workload: &Workload, has_leader: bool) -> Vec<NodeSpec> {
    let Some(server) = workload.target.server.as_ref().filter(|it| it.roles.len() > 1) else {
        return vec![if has_leader && workload.nodes > 1 {
            NodeSpec::Leader
        } else {
            NodeSpec::Node(NodeId(1))
        }];
    };
    (1..=workload.nodes)
        .rev()
        .map(NodeId)
        .filter(|it| server.replica_of(*it) == 1)
        .map(NodeSpec::Node)
        .collect()
}

impl Strategy for Sweep {
    fn name(&self) -> &'static str {
        NAME
    }

    fn claims(&self, slot: Slot) -> bool {
        (1..=self.steps.len() as u64).contains(&slot.number)
    }

    fn propose(&mut self, Slot { number, seed, .. }: Slot) -> Option<(Plan, Option<u64>)> {
        let (step, mut rng) = (&self.steps[number as usize - 1], Rng::stream(seed, NAME));
        let mut workload = draw::choose(&self.workload, seed);
        let quarter = workload.duration.saturating_sub(workload.calm) / 4;
        let at = rng.time(quarter / 2..=quarter);
        if workload.has_default_duration {
            let needed = at + step[0].1 + quarter + workload.calm;
            workload.duration = needed.min(workload.every * MOST_OPERATIONS);
        }
        let room = workload.duration.saturating_sub(workload.calm + at);
        let planned = |(fault, lasts): &(Fault, Nanos)| PlannedFault {
            at,
            when: Moment::Anytime,
            lasts: room.min(*lasts),
            fault: fault.clone(),
            draw: rng.next_u64(),
        };
        Some((draw::with_faults(&workload, seed, step.iter().map(planned).collect()), None))
    }
}

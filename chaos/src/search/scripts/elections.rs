//! Fault sequences for elections without clients.

use super::builder::{Builder, LEADER, all};
use crate::faults::{NodeSpec, ladder};
use crate::plan::script::{Act, Condition, FAILOVER, NodeRef, Selection, except};
use crate::search::listed::long_outage;
use crate::search::situation::{Episode, Victim, Watch};
use crate::world::WorldKind;
use chaos_node::Nanos;

const OLD: &str = "old";
/// The wait for a new leader in deterministic mode, where an idle cluster gets this far in little CPU time.
const LONGEST_LEASE: Nanos = Nanos::from_secs(330);

/// Deposes leaders: each stays unreachable until another node leads, however long its lease is, and then returns.
pub(super) fn build(builder: &mut Builder<'_>, world: WorldKind, turn: u64) {
    let least = if world.is_deterministic() { LONGEST_LEASE } else { Nanos::ZERO };
    builder.reaction = builder.reaction.max(least);
    // A later failover may repair the damage of an earlier one, so some runs have only one.
    let rounds = 1 + turn % 3;
    for round in 0..rounds {
        let preferred = match turn % 4 {
            0 => builder.faults.silence(),
            1 => builder.faults.pause(),
            2 => builder.faults.vanish.clone(),
            _ => None,
        };
        let Some(outage) = preferred.or_else(|| builder.faults.outage(&mut builder.rng)) else {
            return;
        };
        builder.mark("failover", round, rounds);
        builder.hit(&outage, LEADER, all(), OLD);
        builder.require(Condition::Leader, except(&[OLD]));
        builder.end(OLD);
        let time = ladder(FAILOVER / 100, FAILOVER / 2, &mut builder.rng);
        builder.wait(time);
        builder.scale_last();
    }
}

/// Injects a fault at an I/O point. Without clients only an election causes I/O, so nodes first stay down until their
/// leases expire.
pub(super) fn at_point(builder: &mut Builder<'_>, episode: &Episode, watch: &Watch) {
    let outage = long_outage(builder.workload, episode.lasts);
    let may_hit_all = builder.faults.crash_of_all().is_some();
    match builder.faults.kill() {
        Some(kill) if may_hit_all => builder.hit_all(&kill, OLD),
        Some(kill) => builder.hit(&kill, LEADER, all(), OLD),
        None => {}
    }
    builder.wait(outage);
    // Even if all nodes are watched, the fault hits only the first node that reaches the I/O point.
    let victims = if may_hit_all && watch.peer.is_none() { NodeSpec::All } else { NodeSpec::One };
    let on = builder.replica(NodeRef::Spec(victims), all());
    let of = match watch.peer {
        Some(Victim::Node(node)) => {
            Selection { nodes: vec![NodeRef::Spec(NodeSpec::Node(node))], ..all() }
        }
        _ => on.clone(),
    };
    builder.push(Act::Watch { of, points: vec![watch.point.clone()] });
    builder.end(OLD);
    builder.wait(outage);
    builder.inject(&episode.fault, Some(on), OLD);
    builder.wait(episode.lasts);
    builder.end(OLD);
}

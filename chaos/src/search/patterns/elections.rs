//! Churn without clients: each leader is absent until another node leads, however long its lease is, and then returns.

use super::builder::{Builder, LEADER, all};
use crate::faults::ladder;
use crate::plan::script::{Act, Condition, FAILOVER, except};
use crate::world::WorldKind;
use chaos_node::Nanos;

const OLD: &str = "old";
/// An idle cluster takes little CPU time to get this far in an exact run.
const LONGEST_LEASE: Nanos = Nanos::from_secs(330);

pub(super) fn build(builder: &mut Builder<'_>, world: WorldKind, turn: u64) {
    let least = if world.is_deterministic() { LONGEST_LEASE } else { Nanos::ZERO };
    let within = builder.reaction.max(least);
    // A later failover may repair the damage of an earlier one, so some runs have only one.
    let rounds = 1 + turn % 3;
    for round in 0..rounds {
        let pause = builder.faults.pause().filter(|_| turn.is_multiple_of(2));
        let Some(outage) = pause.or_else(|| builder.faults.outage(&mut builder.rng)) else {
            return;
        };
        builder.mark("failover", round, rounds);
        builder.hit(&outage, LEADER, all(), OLD);
        builder.push(Act::Await {
            condition: Condition::Leader,
            of: except(&[OLD]),
            within,
            optional: false,
        });
        builder.end(OLD);
        let time = ladder(FAILOVER / 100, FAILOVER / 2, &mut builder.rng);
        builder.wait(time);
        builder.scale_last();
    }
}

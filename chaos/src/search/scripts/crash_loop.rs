//! Crash loops: one node crashes many times in a run, each time at other I/O points.
//!
//! A round restarts the node, reads what it should have kept, and writes fresh keys. As soon as the node reaches one of
//! the round's I/O points, it crashes again, often during its recovery or the next compaction. A replica may miss many
//! writes while it is down, so that its recovery includes a state transfer.
//!
//! The I/O points come from earlier runs, so each crash loop discovers new points for later loops.

use super::builder::{Builder, all, only};
use crate::faults::NodeSpec;
use crate::plan::IoPoint;
use crate::plan::script::{Act, Condition, NodeRef, except};
use chaos_node::{Nanos, Rng};

const CRASHES_PER_EPISODE: usize = 5;
/// The most I/O points in one crash loop. The guest kernel can watch at most 32 at a time.
pub(super) const MOST_POINTS: usize = 24;
const VICTIM: &str = "victim";

pub(super) fn build(builder: &mut Builder<'_>, points: &[(IoPoint, u64)], episodes: u64) {
    let Some(crash) = builder.faults.crash() else { return };
    let has_peers = builder.faults.replicas.len() > 1;
    let mut unused = Vec::new();
    for episode in 0..episodes {
        builder.mark("crash loop", episode, episodes);
        let key = builder.hot_key();
        builder.await_with_writes(Condition::Writes(1), &key, &all());
        let writes = builder.lasting_writes(4);
        builder.work(writes, all());
        let falls_behind = has_peers && !builder.one_in(4);
        let victim = if falls_behind { NodeRef::Follower } else { NodeRef::Spec(NodeSpec::Leader) };
        builder.hit(&crash, victim, all(), VICTIM);
        for round in 0..CRASHES_PER_EPISODE {
            if falls_behind && (round == 0 || builder.one_in(2)) {
                let writes = builder.lasting_writes(128);
                builder.work(writes, except(&[VICTIM]));
            }
            let points = deal(points, &mut unused, &mut builder.rng);
            builder.push(Act::Watch { of: only(VICTIM), points });
            restart_and_read(builder);
            // Without a write, no fsync follows the recovery.
            let count = builder.rng.below(3);
            let mut writes = builder.lasting_writes(count);
            if !falls_behind && builder.one_in(2) {
                // Send enough writes to trigger a compaction.
                writes.extend((0..64).map(|_| builder.write(&key)));
            }
            builder.work(writes, all());
            interrupt(builder, falls_behind);
        }
        restart_and_read(builder);
        builder.read_back(only(VICTIM));
    }
}

/// Picks the I/O points for one crash: a point that the run has not used yet, and some others, preferably rare ones.
fn deal(points: &[(IoPoint, u64)], unused: &mut Vec<usize>, rng: &mut Rng) -> Vec<IoPoint> {
    if unused.is_empty() {
        unused.extend(0..points.len());
        rng.shuffle(unused);
    }
    let Some(next) = unused.pop() else { return Vec::new() };
    let most = points.iter().map(|(_, count)| *count).max().unwrap_or(0);
    let mut dealt = Vec::new();
    for (index, (point, count)) in points.iter().enumerate() {
        if index == next || rng.below(if count * 4 < most { 4 } else { 8 }) == 0 {
            dealt.push(point.clone());
        }
    }
    dealt
}

fn interrupt(builder: &mut Builder<'_>, may_isolate: bool) {
    let isolation =
        if may_isolate && builder.one_in(3) { builder.faults.isolation() } else { None };
    let Some(fault) = isolation.or_else(|| builder.faults.any_crash(&mut builder.rng)) else {
        return;
    };
    builder.inject(&fault, Some(only(VICTIM)), VICTIM);
    builder.load(Vec::new(), all());
    builder.wait(Nanos::from_millis(if fault.kills() { 10 } else { 1500 }));
}

fn restart_and_read(builder: &mut Builder<'_>) {
    builder.end(VICTIM);
    builder.await_listening(only(VICTIM));
    builder.await_service(&all());
    if builder.faults.replicas.len() > 1 {
        // The peers must notice the restarted node before it can catch up.
        builder.wait(Nanos::from_millis(300));
    }
    let reads = builder.latest_reads(4);
    builder.work(reads, only(VICTIM));
}

//! Fault sequences that end with a restart, and then read the data that should have survived it.

use super::Sequence;
use super::builder::{Builder, DOWNTIME, LEADER, ONE, all, only};
use super::faults::Faults;
use crate::faults::Fault;
use crate::plan::script::{Condition, NodeRef, except};
use chaos_node::Nanos;

const CRASHED: &str = "crashed";
const FAULTY: &str = "faulty";
const SILENT: &str = "silent";
/// A wait that outlasts the usual interval of a store's background flushes.
const BACKGROUND: Nanos = Nanos::from_millis(1500);

pub(super) const AFTER_ACKNOWLEDGEMENT: Sequence = Sequence {
    name: "crash after an acknowledgement",
    rounds: 3,
    is_possible: Faults::can_crash,
    build: after_acknowledgement,
};

/// A disk error, more writes, and a crash. Disk errors are cheap to inject, so several precede one restart.
pub(super) const DISK_ERROR: Sequence = Sequence {
    name: "disk errors and a crash",
    rounds: 2,
    is_possible: |it| it.can_crash() && !it.disk_errors.is_empty(),
    build: disk_error,
};

/// A second fault while a node reads its files, or catches up.
pub(super) const DURING_RECOVERY: Sequence = Sequence {
    name: "fault during a recovery",
    rounds: 3,
    is_possible: |it| it.crash().is_some(),
    build: during_recovery,
};

fn after_acknowledgement(builder: &mut Builder<'_>) {
    let count = builder.rng.within(1..=4);
    let writes = builder.lasting_writes(count + 4);
    builder.load(writes, all());
    builder.await_at_most(
        Condition::Writes(count as u32),
        all(),
        builder.workload.policy.timeouts.operation * count,
    );
    if builder.one_in(4) {
        let time = builder.up_to(100);
        builder.wait(time);
    }
    crash_and_read(builder, LEADER);
}

fn disk_error(builder: &mut Builder<'_>) {
    let error = next_disk_error(builder);
    let mut victim = if builder.one_in(2) { LEADER } else { ONE };
    // A node may exit at each disk error, and a restart costs more in a cluster, so a cluster gets fewer errors.
    let most = if builder.faults.replicas.len() > 1 { 3 } else { 8 };
    for _ in 0..builder.rng.within(1..=most) {
        builder.hit(&error, victim, all(), FAULTY);
        victim = NodeRef::Named(FAULTY.to_owned());
        provoke_error(builder);
        builder.end(FAULTY);
        builder.await_listening(only(FAULTY));
        if builder.one_in(3) {
            // Wait instead of writing: a write might repair the damage, whereas a background retry may mask it.
            builder.wait(BACKGROUND);
            continue;
        }
        // This wait is optional, because a store may rightly refuse all writes until it restarts.
        let (key, time) = (builder.hot_key(), builder.workload.policy.timeouts.operation);
        builder.probe(&all(), time, |it, _| it.write(&key));
        builder.await_at_most(Condition::Writes(1), all(), time);
        let writes = builder.lasting_writes(3);
        builder.work(writes, all());
    }
    crash_and_read(builder, victim);
}

/// Makes the node with the faulty disk use it: for an election, for a few writes, or in the background.
fn provoke_error(builder: &mut Builder<'_>) {
    if let Some(outage) = builder.faults.outage(&mut builder.rng)
        && builder.one_in(3)
    {
        builder.load(Vec::new(), all());
        builder.hit(&outage, LEADER, except(&[FAULTY]), SILENT);
        builder.await_at_most(Condition::Leader, except(&[SILENT]), BACKGROUND * 2);
        return builder.end(SILENT);
    } else if builder.one_in(4) {
        builder.load(Vec::new(), all());
        return builder.wait(BACKGROUND);
    }
    let count = builder.rng.within(1..=3);
    let operations =
        if builder.one_in(3) { builder.mixed(count * 16) } else { builder.lasting_writes(count) };
    builder.work(operations, all());
}

/// Cycles through the kinds of disk error, so that even a short campaign injects each kind.
fn next_disk_error(builder: &mut Builder<'_>) -> Fault {
    builder.faults.disk_errors.rotate_left(1);
    builder.faults.disk_errors[0].clone()
}

fn during_recovery(builder: &mut Builder<'_>) {
    let Some(crash) = builder.faults.crash() else { return };
    builder.hit(&crash, ONE, all(), CRASHED);
    builder.wait(DOWNTIME);
    if builder.faults.spare() > 0 {
        let (others, key) = (except(&[CRASHED]), builder.hot_key());
        builder.await_with_writes(Condition::Writes(1), &key, &others);
        let count = 8 << builder.rng.within(0..=3);
        let operations = builder.mixed(count);
        builder.work(operations, others);
    }
    builder.load(Vec::new(), all());
    let is_disk_error = !builder.faults.disk_errors.is_empty() && !builder.one_in(3);
    let second = if is_disk_error { next_disk_error(builder) } else { crash };
    let key = builder.hot_key();
    // Inject before or after the port opens: most servers read their files before that, and join their peers after.
    let is_early = builder.one_in(2);
    let progress = |builder: &mut Builder<'_>, time| {
        if is_early {
            builder.await_at_most(Condition::Listening, only(CRASHED), time);
        } else {
            builder.probe(&only(CRASHED), time, |it, _| it.read(&key));
            builder.await_at_most(Condition::Operations(1), only(CRASHED), time);
        }
    };
    builder.end(CRASHED);
    if !is_early {
        builder.await_listening(only(CRASHED));
    }
    if !is_disk_error || builder.one_in(2) {
        let time = builder.up_to(2000);
        progress(builder, time);
    }
    builder.inject(&second, Some(only(CRASHED)), FAULTY);
    if is_disk_error {
        progress(builder, Nanos::from_secs(2));
    }
    builder.wait(DOWNTIME);
    builder.end(FAULTY);
    read_after_restart(builder);
}

/// Crashes `victim` or all nodes, restarts them, and reads the latest writes back.
fn crash_and_read(builder: &mut Builder<'_>, victim: NodeRef) {
    match (builder.faults.crash(), builder.faults.crash_of_all()) {
        (one, Some(of_all)) if one.is_none() || !builder.one_in(3) => {
            builder.inject(&of_all, None, CRASHED);
        }
        (Some(one), _) => builder.hit(&one, victim, all(), CRASHED),
        (None, _) => return,
    }
    builder.load(Vec::new(), all());
    builder.wait(DOWNTIME);
    builder.end(CRASHED);
    read_after_restart(builder);
}

fn read_after_restart(builder: &mut Builder<'_>) {
    builder.await_listening(only(CRASHED));
    builder.await_service(&all());
    builder.read_back(only(CRASHED));
}

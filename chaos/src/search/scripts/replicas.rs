//! Fault sequences in which one replica is unreachable, and the others must serve without it.

use super::Sequence;
use super::builder::{Builder, LEADER, ONE, all, leader, only};
use super::faults::Faults;
use crate::faults::{Fault, NodeSpec};
use crate::plan::script::{Act, Condition, NodeRef, except};
use crate::plan::{PlannedOperation, Property};
use chaos_node::{Nanos, Op, Value};

const OLD: &str = "old";
const BEHIND: &str = "behind";
const SECOND: &str = "second";

/// The leader is unreachable until it is replaced, and then receives reads and writes.
pub(super) const FAILOVER: Sequence =
    Sequence { name: "failover", rounds: 5, is_possible: Faults::has_outage, build: failover };

/// A replica falls behind, returns, and is then part of the only majority.
pub(super) const CATCH_UP: Sequence =
    Sequence { name: "catch-up", rounds: 3, build: catch_up, ..FAILOVER };

fn failover(builder: &mut Builder<'_>) {
    let Some(outage) = builder.faults.outage(&mut builder.rng) else { return };
    let (others, key) = (except(&[OLD]), builder.hot_key());
    let is_isolated = matches!(outage, Fault::Partition(_));
    if matches!(outage, Fault::Pause(_)) && builder.one_in(2) {
        // After these reads no request is in flight, and each client keeps a connection to the leader.
        let reads = read_by_each(builder, &key);
        builder.work(reads, leader());
    }
    builder.hit(&outage, LEADER, all(), OLD);
    if is_isolated {
        // The isolated leader appends entries that the next leader lacks.
        let count = builder.rng.within(1..=3);
        let writes = builder.lasting_writes(count);
        send_to_old(builder, writes);
    }
    if builder.one_in(4) {
        disturb_election(builder);
    }
    builder.await_with_writes(Condition::Leader, &key, &others);
    if builder.one_in(5) {
        // Skip the recovery, so that the next fault hits a leader that has committed little or nothing.
        let time = builder.up_to(50);
        builder.wait(time);
        builder.end(OLD);
        builder.is_hurried = true;
        return;
    }
    builder.await_with_writes(Condition::Writes(1), &key, &others);
    if is_isolated {
        // Ask the isolated leader at once, because it may soon notice that it was deposed.
        ask_old(builder, &key);
    }
    let count = builder.rng.within(2..=16);
    let operations = builder.mixed(count);
    builder.work(operations, others);
    if matches!(outage, Fault::Pause(_)) {
        // When the paused leader resumes, it finds these requests before it hears of its successor.
        ask_old(builder, &key);
    }
    builder.end(OLD);
    builder.await_listening(only(OLD));
    builder.read_back(only(OLD));
}

fn read_by_each(builder: &mut Builder<'_>, key: &Value) -> Vec<PlannedOperation> {
    (0..builder.workload.clients).map(|_| builder.read(key)).collect()
}

fn ask_old(builder: &mut Builder<'_>, key: &Value) {
    let mut operations = read_by_each(builder, key);
    // The old leader may wrongly acknowledge this write when it learns of another entry at the same log index.
    let patient = builder.may_be_patient();
    operations.insert(1, PlannedOperation { patient, ..builder.lasting_writes(1).remove(0) });
    send_to_old(builder, operations);
}

/// Sends operations to the deposed leader, and waits only briefly, because it may never respond.
fn send_to_old(builder: &mut Builder<'_>, mut operations: Vec<PlannedOperation>) {
    // Keep this short: the majority gets no requests meanwhile, which must not look like an outage.
    let time = (builder.workload.policy.timeouts.attempt / 3).min(Nanos::from_millis(200));
    let most = time / 2 / operations.len() as u64;
    for operation in &mut operations {
        (operation.at, operation.stays, operation.once) = (operation.at.min(most), true, true);
    }
    builder.load(operations, only(OLD));
    builder.await_at_most(Condition::Idle, all(), time);
}

/// A voter has a disk error while it votes, or crashes just after it has.
fn disturb_election(builder: &mut Builder<'_>) {
    let faults: Vec<_> =
        builder.faults.disk_errors.iter().chain(&builder.faults.crash()).cloned().collect();
    let Some(fault) = builder.rng.pick(&faults) else { return };
    let (others, key) = (except(&[OLD]), builder.hot_key());
    let time = builder.rng.time(Nanos::from_millis(100)..=Nanos::from_secs(3));
    builder.probe(&others, time, |it, _| it.write(&key));
    if fault.kills() {
        builder.await_at_most(Condition::Leader, others.clone(), time);
        builder.hit(fault, ONE, others, SECOND);
        builder.wait(Nanos::from_millis(10));
    } else {
        builder.hit(fault, ONE, others.clone(), SECOND);
        builder.await_at_most(Condition::Leader, others, time);
    }
    builder.end(SECOND);
}

/// Lets a follower fall behind, and then makes it part of the only majority. After a failover among three replicas,
/// only the first leader then has all writes, so it must lead again.
fn catch_up(builder: &mut Builder<'_>) {
    let Some(outage) = builder.faults.outage(&mut builder.rng) else { return };
    let crash = if builder.one_in(3) { builder.faults.crash() } else { None };
    let among = if builder.faults.spare() > 0 { except(&[OLD]) } else { all() };
    builder.hit(crash.as_ref().unwrap_or(&outage), NodeRef::Follower, among, BEHIND);
    let (others, key) = (except(&[BEHIND]), builder.hot_key());
    builder.await_with_writes(Condition::Writes(1), &key, &others);
    // In some runs, the follower misses enough writes to need a snapshot.
    let count = 8 << builder.rng.within(0..=5);
    let mut operations = builder.mixed(count / 4);
    operations.extend((count / 4..count).map(|_| builder.write(&key)));
    operations.extend(builder.lasting_writes(3));
    builder.work(operations, others);
    builder.end(BEHIND);
    if builder.one_in(2) {
        builder.await_listening(only(BEHIND));
        let time = builder.up_to(1000);
        builder.wait(time);
    }
    needs(builder, &outage, BEHIND);
}

/// Takes down replicas until the only majority includes the victim of the fault `name`, or that node is alone.
pub(super) fn needs(builder: &mut Builder<'_>, outage: &Fault, name: &str) {
    let mut names = vec![name.to_owned()];
    let victim = if builder.one_in(4) { ONE } else { LEADER };
    for number in 1..=builder.faults.spare().max(1) {
        let next = format!("absent-{number}");
        builder.hit(outage, victim.clone(), except(&names), &next);
        names.push(next);
    }
    let key = builder.hot_key();
    if builder.faults.spare() > 0 && builder.one_in(3) {
        // Before the lagging node has caught up, take down the new leader, and bring another node back.
        let left = except(&names[1..]);
        builder.await_with_writes(Condition::Leader, &key, &left);
        builder.hit(outage, LEADER, except(&names), "successor");
        if let Some(crash) = builder.faults.crash()
            && !builder.one_in(3)
        {
            builder.inject(&crash, Some(only(name)), SECOND);
            builder.wait(Nanos::from_millis(10));
            builder.end(SECOND);
        }
        builder.end(&std::mem::replace(&mut names[1], "successor".to_owned()));
    }
    let left = except(&names[1..]);
    builder.await_with_writes(Condition::Writes(1), &key, &left);
    builder.read_back(only(name));
    let operations = builder.mixed(10);
    builder.work(operations, left);
    for name in &names[1..] {
        builder.end(name);
    }
    builder.await_listening(all());
}

/// Early in the run, kills a minority and tests reads and a write. If the cluster serves, it must pass the same test
/// (the drill) after all other faults. If not, the drill is skipped, because the workload has not asked for it.
pub(super) fn prepare_drill(builder: &mut Builder<'_>) {
    let workload = builder.workload;
    let is_used = |f| workload.operations.iter().any(|(it, weight)| it.f == f && *weight > 0);
    let is_open = workload.drill.is_none() && !workload.tour && workload.profile.spare.is_none();
    // Skip the test if the workload sets a recovery deadline, which says nothing about how long a failover may take.
    let can_wait = workload.overtime.is_some_and(|it| !it.has_deadline);
    let asks_each_node =
        workload.read.own_state || workload.oracle.checks.contains(&Property::EVENTUAL);
    let is_suitable = is_open
        && can_wait
        // The test leaves nodes dead, which would violate `health`.
        && !workload.oracle.checks.contains(&Property::HEALTH)
        && !asks_each_node
        && is_used(workload.read.f)
        && workload.profile.write.is_some_and(is_used)
        && builder.faults.replicas.len() == usize::from(workload.nodes)
        && builder.faults.spare() > 0;
    let (true, Some(kill)) = (is_suitable, builder.faults.kill()) else { return };

    let mut victims: Vec<_> = builder.faults.replicas.iter().copied().map(NodeSpec::Node).collect();
    builder.rng.shuffle(&mut victims);
    victims.truncate(builder.faults.spare());
    builder.begin("control of the drill", 0, 1);
    let mut left = all();
    for &victim in &victims {
        builder.hit(&kill, NodeRef::Spec(victim), all(), OLD);
        left.not.push(NodeRef::Spec(victim));
    }
    let keys = if workload.read.keyless { vec![Value::Nil] } else { workload.all_keys() };
    builder.await_with_writes(Condition::Writes(1), &keys[0], &left);
    let read = |key: &Value| {
        let op = Op { f: workload.read.f.to_owned(), key: key.clone(), value: Value::Nil };
        PlannedOperation { op, ..builder.read(key) }
    };
    let reads = keys.iter().map(read).collect();
    builder.read_all(reads, left);
    builder.push(Act::Drill { victims });
    builder.end(OLD);
    builder.await_listening(all());
}

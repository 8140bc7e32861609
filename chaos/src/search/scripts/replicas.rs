//! The sequences in which some replicas must do without another.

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

/// The leader is silent until it is replaced, and then gets reads and writes.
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
        // Then no request is under way, and each client keeps a connection to the leader.
        let reads = read_by_each(builder, &key);
        builder.work(reads, leader());
    }
    builder.hit(&outage, LEADER, all(), OLD);
    if is_isolated {
        // Its log gets entries that the next leader lacks.
        let count = builder.rng.within(1..=3);
        let writes = builder.lasting_writes(count);
        send_to_old(builder, writes);
    }
    if builder.one_in(4) {
        disturb_election(builder);
    }
    builder.await_with_writes(Condition::Leader, &key, &others);
    if builder.one_in(5) {
        // The next fault finds a leader that has committed little or nothing.
        let time = builder.up_to(50);
        builder.wait(time);
        builder.end(OLD);
        builder.is_hurried = true;
        return;
    }
    builder.await_with_writes(Condition::Writes(1), &key, &others);
    if is_isolated {
        // It may be about to notice.
        ask_old(builder, &key);
    }
    let count = builder.rng.within(2..=16);
    let operations = builder.mixed(count);
    builder.work(operations, others);
    if matches!(outage, Fault::Pause(_)) {
        // It finds these requests before it hears of its successor.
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
    // It may acknowledge this write when it learns of another one at the same place of its log.
    let patient = builder.may_be_patient();
    operations.insert(1, PlannedOperation { patient, ..builder.lasting_writes(1).remove(0) });
    send_to_old(builder, operations);
}

/// It does not wait for responses, which may never come.
fn send_to_old(builder: &mut Builder<'_>, mut operations: Vec<PlannedOperation>) {
    // The majority gets no requests meanwhile, which must not look like an outage.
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

/// After a failover among three replicas, only the first leader has all writes in the end, so it must lead again.
fn catch_up(builder: &mut Builder<'_>) {
    let Some(outage) = builder.faults.outage(&mut builder.rng) else { return };
    let crash = if builder.one_in(3) { builder.faults.crash() } else { None };
    let among = if builder.faults.spare() > 0 { except(&[OLD]) } else { all() };
    builder.hit(crash.as_ref().unwrap_or(&outage), NodeRef::Follower, among, BEHIND);
    let (others, key) = (except(&[BEHIND]), builder.hot_key());
    builder.await_with_writes(Condition::Writes(1), &key, &others);
    // Far enough for a snapshot, in some runs.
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

/// Leaves only a majority with the node of this name, or only that node of two.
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
        // Before it has caught up, its majority loses the new leader and regains another node.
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

/// The control of a drill that the workload has not asked for: the same deaths, reads and write, before other faults.
/// A cluster that passes it must pass the drill too, and any other gets none.
pub(super) fn prepare_drill(builder: &mut Builder<'_>) {
    let workload = builder.workload;
    let is_used = |f| workload.operations.iter().any(|(it, weight)| it.f == f && *weight > 0);
    let is_open = workload.drill.is_none() && !workload.tour && workload.profile.spare.is_none();
    // A deadline for the recovery says nothing about the time of a failover.
    let can_wait = workload.overtime.is_some_and(|it| !it.has_deadline);
    let asks_each_node =
        workload.read.own_state || workload.oracle.checks.contains(&Property::EVENTUAL);
    let is_suitable = is_open
        && can_wait
        // A drill leaves nodes dead.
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

//! `may_lose`: at a crash or a failover, each key may roll back to a value that it had within the allowed window.
//!
//! [`rollback`] checks that, and calls both events a crash. This file decides which faults can cause a crash, and when
//! each window begins. chaos cannot see a failover, so in a store with a standby any fault may have caused one.

use super::Excused;
use crate::check::{NO_TRAFFIC, anomaly};
use crate::properties::{linearizable, refusals};
use chaos_checker::linearizable::rollback::{self, Crash, Explained};
use chaos_client::INITIAL_STATE;
use chaos_consensus::evidence::At;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::faults::{Outage, command, disk, idle, is_sudden_death, outage};
use chaos_plan::plan::{AllowedLoss, Plan};
use chaos_property::{Execution, FaultRecord, Operation, Run, Verdict};
use chaos_text::text::{bare, shortened};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn check(plan: &Plan, run: &Run<'_>, window: Nanos) -> Verdict {
    let can_fail_over = can_fail_over(plan, run.execution);
    let crashes = |with_failovers| crashes(plan, run.execution, window, with_failovers);
    let (plain, crashes) = (crashes(false), crashes(can_fail_over));
    let events = refusals::as_reads(&run.execution.history, run.terms.model);
    let usual = || linearizable::check_events(run, &events);
    let Ok((kind, history)) = linearizable::history(&run.terms, &events) else { return usual() };
    if crashes.is_empty() || run.timeline.operations.iter().all(|one| one.ok().is_none()) {
        return usual();
    }
    let explain = |crashes: &[Crash]| rollback::check(kind, &history, crashes, run.budget);
    // Try without failovers first: they multiply the choices of the search, and most histories are valid without them.
    if plain != crashes && matches!(explain(&plain), Ok(Explained::All)) {
        return Verdict::Valid;
    }
    match explain(&crashes) {
        Ok(Explained::All) => Verdict::Valid,
        Ok(Explained::Not(wrong)) => {
            let is_wrong = |one: &&Operation<'_>| {
                (one.call.process, one.call.time) == (wrong.process, wrong.call)
                    && one.end.map(|end| end.time) == wrong.ret
            };
            match run.timeline.operations.iter().rfind(is_wrong) {
                Some(found) => violation(run, found, &crashes, window, can_fail_over),
                None => usual(),
            }
        }
        Ok(Explained::Unknown) => Verdict::Unknown(
            "`may_lose` allows too many histories to check: use more `keys` or fewer `clients`"
                .to_owned(),
        ),
        Err(error) => Verdict::Unknown(error.to_string()),
    }
}

fn violation(
    run: &Run<'_>,
    wrong: &Operation<'_>,
    crashes: &[Crash],
    window: Nanos,
    can_fail_over: bool,
) -> Verdict {
    let cause = if can_fail_over { "fault" } else { "crash" };
    let (model, end) = (run.terms.model, wrong.end.unwrap_or(wrong.call));
    let earlier = &crashes[..crashes.partition_point(|crash| crash.from < end.time)];
    let is_safe = |write: &Operation<'_>| !is_recent(write, earlier);
    let missed = anomaly::missed_write(model, &run.timeline.operations, wrong, &is_safe);
    let corrupt = anomaly::corrupt_read(model, run.execution).map(|read| read.call.index);
    let (flaw, why) = match missed {
        _ if corrupt == Some(wrong.call.index) => {
            (anomaly::NEVER_WRITTEN, "which no client wrote".to_owned())
        }
        Some(write) => {
            let acknowledged = anomaly::ended(&write);
            let age = match earlier.iter().find(|crash| crash.to >= write.call.time) {
                Some(crash) => {
                    let age = At(Nanos(crash.from.0).saturating_sub(acknowledged));
                    format!("{age} before the next {cause}, and `may_lose` is {window}")
                }
                None => "and no node has crashed since".to_owned(),
            };
            let (f, value, at) = (&write.call.f, &write.call.value, At(acknowledged));
            ("stale-or-lost-value", format!("but {f} {value} was acknowledged at {at}, {age}"))
        }
        None => (
            "impossible-result",
            format!("which is impossible even if each {cause} lost its last {window} (`may_lose`)"),
        ),
    };
    let result = end.error.clone().unwrap_or_else(|| end.value.to_string());
    let result = shortened(&result, 80);
    let (f, key, at) = (&wrong.call.f, wrong.key(), At(anomaly::ended(wrong)));
    let summary =
        format!("{f} {} by client {} returned {result} at {at}, {why}", bare(&key), end.process);
    Verdict::contradicted(flaw, summary, &Vec::from_iter(missed.iter().chain([wrong])))
}

/// Whether one of these crashes was allowed to lose the write.
fn is_recent(write: &Operation<'_>, crashes: &[Crash]) -> bool {
    let end = write.end.unwrap_or(write.call).time;
    crashes.iter().any(|crash| crash.since <= end && write.call.time <= crash.to)
}

pub(super) fn excused(plan: &Plan, execution: &Execution, window: Nanos) -> Excused {
    let crashes = crashes(plan, execution, window, can_fail_over(plan, execution));
    let mut writes = plan.api_timeline(execution).operations;
    writes.retain(|write| {
        write.call.f != plan.load.read
            && write.ok().is_some_and(|end| end.node.as_deref() != Some(INITIAL_STATE))
            && crashes.last().is_some_and(|last| write.call.time <= last.to)
    });
    Excused {
        promise: AllowedLoss::Recent(window),
        acknowledged: writes.len() as u64,
        excused: writes.iter().filter(|write| is_recent(write, &crashes)).count() as u64,
        without_fault: 0,
    }
}

/// The periods in which a fault may have rolled data back, in order of time. Overlapping periods are cut into pieces.
fn crashes(plan: &Plan, execution: &Execution, window: Nanos, with_failovers: bool) -> Vec<Crash> {
    let (faults, mut spans) = (of_store(plan, execution), Vec::new());
    for fault in &faults {
        let (Some(from), kind) = (fault.applied, fault.kind.as_str()) else { continue };
        // After a signal, a disk error or the user's command, a process may exit at any time.
        let may_exit = outage(fault) == Some(Outage::Killed)
            || ([disk::KIND.name, command::KIND.name].contains(&kind) && fault.effect.is_some());
        if is_sudden_death(fault) {
            spans.push((from, from));
        } else if may_exit {
            spans.push((from, fault.ended.unwrap_or(Nanos::MAX).max(from)));
        } else if with_failovers {
            // A failover that began during the fault may finish just after it.
            spans.push((from, fault.ended.map_or(Nanos::MAX, |ended| ended.max(from) + window)));
        }
    }
    let ends = BTreeSet::from_iter(spans.iter().flat_map(|(from, to)| [*from, *to]));
    let mut pieces = BTreeMap::new();
    for (from, to) in spans {
        let within = ends.range(from..=to).copied();
        for piece in within.clone().zip(within.skip(usize::from(from < to))) {
            pieces.insert(piece, start_of(window, piece.0, &faults));
        }
    }
    let time = |time: Nanos| chaos_checker::Nanos(time.0);
    let crash = |((from, to), since)| Crash { since: time(since), from: time(from), to: time(to) };
    pieces.into_iter().map(crash).collect()
}

/// The nodes that serve clients or exchange traffic with another node.
fn members(plan: &Plan, execution: &Execution) -> BTreeSet<NodeId> {
    let notes = execution.trace.iter().filter(
        |traced| matches!(&traced.observation, Observation::Note { topic, .. } if topic == NO_TRAFFIC),
    );
    let silent = BTreeSet::from_iter(notes.map(|traced| traced.node));
    let all = (1..=plan.nodes).map(NodeId);
    all.filter(|node| node.0 <= plan.serving() || !silent.contains(node)).collect()
}

/// Whether one node could take over from another. If clients talk to only one node, nothing can replace that node, so
/// an application with one database has no standby.
fn can_fail_over(plan: &Plan, execution: &Execution) -> bool {
    let has_single_entry = plan.serving() == 1 && !plan.target.has_client_program();
    members(plan, execution).len() >= 2 + usize::from(has_single_entry)
}

/// The faults of the store's [members], and of the links between them.
fn of_store<'a>(plan: &Plan, execution: &'a Execution) -> Vec<&'a FaultRecord> {
    let members = members(plan, execution);
    let takes_part = |node: &NodeId| members.contains(node);
    let concerns = |fault: &&FaultRecord| {
        let cuts = fault.cut.iter().any(|(from, to)| takes_part(from) && takes_part(to));
        fault.kind != idle::KIND.name
            && (cuts || prolongs(fault) || fault.victims.iter().any(takes_part))
    };
    execution.faults.iter().filter(concerns).collect()
}

/// Whether a fault found its node already dead or paused. It then has no victim, but prolongs that outage.
fn prolongs(fault: &FaultRecord) -> bool {
    fault.applied.is_none() && outage(fault).is_some() && fault.detail.skipped.is_none()
}

/// When the `window` of writes that a crash at `time` may lose begins. Time under faults does not use up the window,
/// because a node cannot flush or replicate while it or its peer is down, paused, cut off or without a disk.
fn start_of(window: Nanos, time: Nanos, faults: &[&FaultRecord]) -> Nanos {
    let span = |fault: &&FaultRecord| {
        Some((
            fault.ended.unwrap_or(time),
            fault.applied.or(prolongs(fault).then_some(fault.attempted))?,
        ))
    };
    let mut spans = Vec::from_iter(faults.iter().filter_map(span));
    spans.sort_unstable();
    let (mut time, mut left) = (time, window);
    for (to, from) in spans.into_iter().rev() {
        let healthy = time.saturating_sub(to);
        if healthy >= left {
            break;
        }
        (time, left) = (time.min(from), left - healthy);
    }
    time.saturating_sub(left)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::check;
    use crate::finding::Case;
    use crate::testing::{fault, history};
    use chaos_plan::facts::Recorded;

    #[test]
    fn only_the_time_without_faults_counts() {
        let at = Nanos::from_millis;
        for (span, start) in
            [((100, 700), 800), ((500, 900), 400), ((500, 1200), 300), ((1100, 1200), 800)]
        {
            let pause = fault("pause", span, &[1], &[]);
            assert_eq!(start_of(at(200), at(1000), &[&pause]), at(start), "{span:?}");
        }
    }

    /// The operations are a second apart, the window is 200 ms, and each fault lasts 100 ms.
    #[test]
    fn a_crash_may_lose_its_window_and_nothing_else() {
        const LOST: &str = "linearizable/lost-write";
        for (operations, kind, times, expected) in [
            ("put=a put=b get=a", "kill", &[2100][..], ""),
            ("put=a put=b get=a", "kill", &[2500], LOST),
            ("put=a put=b get=a", "pause", &[2100], LOST),
            ("put=a put=b get=null", "kill", &[2100], LOST),
            ("put=a put=b get=a", "kill", &[1100, 2500], LOST),
            ("put=a put=b get=a", "kill", &[1950], LOST),
            ("put=a put=b get=a", "terminate", &[1950, 1990], ""),
            ("put=a put=b put=c get=a", "kill", &[2100, 3100], ""),
            ("put=a put=b get=b get=a", "kill", &[2100, 3500], LOST),
            ("put=a put=b get=a get=b", "kill", &[3100], "linearizable/stale-read"),
            ("put=a put=b get=z", "kill", &[2100], "linearizable/value-never-written"),
        ] {
            let found = symptom(1, operations, kind, times);
            assert_eq!(found, expected, "{operations}, {kind} at {times:?}");
        }
    }

    #[test]
    fn a_failover_may_lose_its_window_and_nothing_else() {
        for (operations, time, is_allowed) in [
            ("put=a put=b get=a", 2100, true),
            ("put=a put=b get=a", 1850, true),
            ("put=a put=b get=a", 1500, false),
            ("put=a put=b get=a", 2500, false),
            ("put=a put=b get=null", 2100, false),
            ("put=a put=b get=b get=a", 2100, false),
            ("put=a put=b get=a get=b", 2100, false),
        ] {
            for kind in ["pause", "partition", "slow-link"] {
                let found = symptom(2, operations, kind, &[time]);
                assert_eq!(found.is_empty(), is_allowed, "{operations}, {kind} at {time}: {found}");
            }
        }
    }

    /// What a history violates, with faults of n1 at these times.
    fn symptom(nodes: u16, operations: &str, kind: &str, times: &[u64]) -> String {
        let (mut plan, mut execution) = history("kv", operations);
        plan.nodes = nodes;
        plan.oracle.allowed_loss = Some(AllowedLoss::Recent(Nanos::from_millis(200)));
        execution.nodes = vec![Default::default(); nodes.into()];
        execution.faults = times.iter().map(|at| fault(kind, (*at, at + 100), &[1], &[])).collect();
        let execution = Recorded::from(execution);
        let outcomes = check(&plan, &execution, &Default::default());
        let case = Case::new(plan, execution, outcomes, &BTreeSet::new());
        case.failures.iter().map(|one| one.id.symptom()).collect()
    }
}

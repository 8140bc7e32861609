//! A system that recovers only a fraction of its throughput gets a warning.
//!
//! A slow end of a run may also come from retries with backoff, or from more data. So such a run is repeated with and
//! without its faults, and after a rest both get the same burst of writes. Only virtual time is steady enough for that.

use super::lab::{Lab, Purpose};
use super::spent::Probe;
use super::vary::on_behalf_of;
use crate::check::Status;
use crate::diagnostic::Diagnostic;
use crate::finding::Case;
use crate::plan::{Plan, PlannedOperation};
use crate::world::WorldKind;
use chaos_checker::Value;
use chaos_node::{APIS, LOCK, Nanos, Op, Rng, SUBMIT, Values};
use chaos_property::{Execution, FaultRecord, Operation, Timeline};
use std::collections::BTreeMap;

/// The smallest slowdown, as a factor, that is reported.
const FACTOR: u64 = 3;
/// The idle time before the burst, in which connection pools and circuit breakers can recover.
const REST: Nanos = Nanos::from_secs(30);
/// The number of slow operations at the end of a run from which its throughput is measured.
const SAMPLES: usize = 10;
/// The number of writes in a burst.
const BURST: usize = 200;
/// The range of durations that are measured for a burst. A shorter delay may be a single reconnection.
const SHORTEST: Nanos = Nanos::from_secs(1);
const LONGEST: Nanos = Nanos::from_secs(60);

pub(super) async fn compare(lab: &Lab, run: &Case) -> Option<Diagnostic> {
    let is_searched = lab.context.world == WorldKind::Exact && !run.plan.has_written_steps();
    if !is_searched
        || run.status() != Status::Valid
        || run.execution.faults.is_empty()
        || !ends_slowly(&run.execution)?
    {
        return None;
    }
    let (began, plan) = (lab.begin_probe(&Probe::Throughput)?, with_burst(run)?);
    let rates = async {
        let after = rate(&lab.execute(Purpose::Throughput, plan.clone()).await?)?;
        let calm = plan.with_faults(Vec::new());
        Some((rate(&lab.execute(Purpose::Throughput, calm).await?)?, after))
    };
    let rates = rates.await;
    lab.end_probe(Probe::Throughput, began);
    let (before, after) = rates?;
    let factor = before / after.max(1);
    (factor >= FACTOR).then(|| Diagnostic::ThroughputLost {
        factor,
        before,
        after,
        run: run.plan.run_id(),
    })
}

/// Whether the last requests of some kind were much slower than before the faults, or a backlog drained slowly.
fn ends_slowly(execution: &Execution) -> Option<bool> {
    let (ready, healed) = (execution.phases.ready?.0, execution.phases.healed?.0);
    let operations = Timeline::of(execution).operations;
    let mut latencies = BTreeMap::<_, [Vec<u64>; 2]>::new();
    for operation in &operations {
        let (call, Some(end)) = (operation.call.time.0, operation.ok()) else { continue };
        let meets = |fault: &FaultRecord| {
            fault.attempted.0 <= end.time.0 && fault.ended.is_none_or(|over| call <= over.0)
        };
        if !execution.faults.iter().any(meets) {
            latencies.entry(&operation.call.f).or_default()[usize::from(call >= ready)]
                .push(end.time.0 - call);
        }
    }
    let is_slower = latencies.values().any(|[baseline, later]| {
        let usual = baseline.iter().min().map(|fastest| *fastest.max(&(SHORTEST.0 / BURST as u64)));
        usual
            .zip(later.last_chunk::<SAMPLES>())
            .is_some_and(|(usual, last)| last.iter().all(|time| *time > usual * FACTOR))
    });
    Some(is_slower || time_per_late_job(&operations, healed).is_some())
}

/// The average time per job while the system worked off its backlog after the faults. `None` if the run had no backlog.
pub fn backlog_pace(plan: &Plan, execution: &Execution) -> Option<Nanos> {
    if plan.load.read != SUBMIT.read {
        return None;
    }
    time_per_late_job(&Timeline::of(execution).operations, execution.phases.healed?.0)
}

fn time_per_late_job(operations: &[Operation<'_>], healed: u64) -> Option<Nanos> {
    let mut late = Vec::from_iter(
        confirmations(operations).into_values().filter(|time| *time > healed + SHORTEST.0),
    );
    if late.len() < SAMPLES {
        return None;
    }
    late.sort_unstable();
    let middle_half = Nanos(late[late.len() * 3 / 4] - late[late.len() / 4]);
    // A backlog that is done within a second shows only that a worker was absent, and not that it is slow.
    (middle_half > SHORTEST).then(|| middle_half * 2 / late.len() as u64)
}

/// When each job was first seen done.
fn confirmations<'a>(operations: &[Operation<'a>]) -> BTreeMap<&'a Value, u64> {
    let confirms = operations.iter().rev().filter(|operation| operation.call.f == SUBMIT.read);
    confirms
        .filter_map(|confirm| {
            Some((
                &confirm.call.value,
                confirm.ok().filter(|end| end.value == Value::Bool(true))?.time.0,
            ))
        })
        .collect()
}

fn with_burst(Case { plan: run, execution, .. }: &Case) -> Option<Plan> {
    let server = run.target.server()?;
    // A lock API gets no burst, because its clients wait for each other.
    let api = APIS.iter().find(|api| api.name == server.api && api.name != LOCK.name)?;
    let mut plan = run
        .as_executed(execution)
        .with_drill(Vec::new())
        .with_tour(Vec::new())
        .with_checks(Vec::new());
    let write = api
        .operations
        .iter()
        .find(|known| !known.reads && plan.operations().any(|planned| planned.op.f == known.f))?;
    plan.end_faults_at(plan.schedule.duration);
    let at = execution.phases.end - execution.phases.ready? + REST;
    let (mut values, mut rng) = (
        Values::new(plan.nodes, 1).above(plan.baseline.values_above + 1000),
        Rng::stream(plan.id.seed, "burst"),
    );
    for (client, key) in
        (0..plan.load.clients.len()).cycle().zip(run.load.final_reads.iter().cycle()).take(BURST)
    {
        let op = Op {
            f: write.f.to_owned(),
            key: key.clone(),
            value: (write.argument)(&mut values, &mut rng),
        };
        plan.load.clients[client].operations.push(PlannedOperation { at, op, ..run.read_of(key) });
    }
    if api.name == SUBMIT.name {
        // Poll with `confirm` at growing intervals. Every other `confirm` asks about one of the latest jobs.
        let times = std::iter::successors(Some(SHORTEST), |time| {
            Some(*time + *time / 20).filter(|next| *next < LONGEST)
        });
        let confirm = run.read_of(run.load.final_reads.first()?);
        plan.load
            .clients
            .first_mut()?
            .operations
            .extend(times.map(|time| PlannedOperation { at: at + time, ..confirm.clone() }));
    }
    (plan.schedule.duration, plan.schedule.wait.overtime) = (at + LONGEST, None);
    Some(on_behalf_of(run, "throughput", plan))
}

/// The throughput of the burst in writes per minute: the best average up to any write in its second half. A job counts when confirmed.
fn rate(Case { plan, execution, .. }: &Case) -> Option<u64> {
    let span =
        (execution.phases.ready? + plan.schedule.duration - LONGEST).0..execution.phases.healed?.0;
    let operations = Timeline::of(execution).operations;
    let confirmed = confirmations(&operations);
    let is_in_burst = |write: &&Operation<'_>| {
        span.contains(&write.call.time.0) && write.call.f != SUBMIT.read && write.ok().is_some()
    };
    let writes = Vec::from_iter(operations.iter().filter(is_in_burst));
    let rate = |(count, write): (u64, &&Operation<'_>)| {
        let done = if write.call.f == SUBMIT.name {
            *confirmed.get(&write.call.value)?
        } else {
            write.ok()?.time.0
        };
        Some(count * Nanos::from_secs(60).0 / (done - span.start).max(SHORTEST.0))
    };
    (1..).zip(&writes).skip(writes.len() / 2).filter_map(rate).max()
}

/// The median duration of the successful operations whose times of call and response `counts` accepts.
pub(crate) fn median_latency(
    execution: &Execution,
    counts: impl Fn(Nanos, Nanos) -> bool,
) -> Option<Nanos> {
    let latency = |operation: &Operation<'_>| {
        let (call, end) = (Nanos(operation.call.time.0), Nanos(operation.ok()?.time.0));
        counts(call, end).then(|| end - call)
    };
    let mut all = Vec::from_iter(Timeline::of(execution).operations.iter().filter_map(latency));
    all.sort_unstable();
    all.get(all.len() / 2).copied()
}

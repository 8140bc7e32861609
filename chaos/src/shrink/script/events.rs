//! The faults, requests and elections that preceded a violation. Times count from the start of the run.

use crate::faults::before_drill;
use crate::faults::partition::{Partition, Shape};
use crate::faults::{Fault, was_injected};
use crate::plan::{IoPoint, Moment, Plan};
use crate::shrink::failed::{Failed, Happened, happened};
use chaos_checker::EventType;
use chaos_node::{Nanos, NodeId, Op, Role, Value};
use chaos_property::{Evidence, Execution, Operation, Timeline};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The events of a failed run from which scripts are built. Each list is in order of time.
pub(super) struct Events {
    pub(super) injections: Vec<Injection>,
    pub(super) requests: Vec<Request>,
    /// The leader changes. Empty if the system has no leader that changes.
    pub(super) elections: Vec<Election>,
    /// Whether several nodes acknowledged writes before any fault, and no node reports that it leads. Then an inferred
    /// election may only mean that clients went to another node.
    pub(super) hides_leader: bool,
    /// The indexes of the fewest requests that could show the violation, such as a write and the read that misses it.
    pub(super) core: Vec<usize>,
    /// The keys whose final reads never succeeded, although no node has crashed.
    pub(super) unreadable: BTreeSet<Value>,
    pub(super) ready: Nanos,
    /// When the violation was visible, or when the faults ended if that was earlier.
    pub(super) end: Nanos,
}

/// A fault at one node. A fault of several nodes yields one `Injection` per node, so that a script can spare some.
pub(super) struct Injection {
    /// The index of the fault's record.
    pub(super) record: usize,
    pub(super) fault: Fault,
    pub(super) draw: u64,
    /// None if the fault cannot be aimed at a node.
    pub(super) victim: Option<NodeId>,
    /// For a partition that does not just isolate one node: the node whose isolation may have the same effect.
    pub(super) isolates: Option<NodeId>,
    pub(super) from: Nanos,
    pub(super) until: Nanos,
    /// The I/O point that triggered the fault, and the time at which the wait for that point began.
    pub(super) point: Option<(IoPoint, Nanos)>,
}

pub(super) struct Request {
    pub(super) op: Op,
    /// The response, or nil if the request did not succeed.
    pub(super) result: chaos_checker::Value,
    /// The node that the client tried last.
    pub(super) node: Option<NodeId>,
    pub(super) call: Nanos,
    pub(super) end: Nanos,
    /// When the request's follow-up operations, such as the release of a lock, had completed.
    pub(super) released: Nanos,
    pub(super) is_ok: bool,
    /// Whether its response said that it had no effect.
    pub(super) is_refused: bool,
    pub(super) is_read: bool,
    pub(super) is_direct: bool,
    pub(super) once: bool,
    /// Whether the checker's explanation of the violation names this request.
    pub(super) is_named: bool,
}

impl Request {
    /// Whether this request is a read that returned the value of `write` while that write was still in flight.
    pub(super) fn meets(&self, write: &Request) -> bool {
        self.is_read
            && (self.end < write.end || !write.is_ok)
            && self.op.key == write.op.key
            && !self.result.is_nil()
            && self.result == crate::client::to_checker(&write.op.value)
    }
}

pub(super) struct Election {
    pub(super) time: Nanos,
    pub(super) node: NodeId,
    /// The request that revealed the leader, if nodes do not report it.
    pub(super) write: Option<usize>,
}

impl Events {
    pub(super) fn of(plan: &Plan, failed: &Failed) -> Events {
        let execution = &*failed.execution;
        let (timetable, timeline) = (plan.as_executed(execution), Timeline::of(execution));
        let healed = execution.phases.healed.unwrap_or(execution.phases.end);
        let end = failed.evidence.time.map_or(healed, |seen| seen.min(healed));
        let mut requests = requests(&timetable, failed, &timeline);
        let elections = elections(execution, &timeline, &requests);
        requests.retain(|request| request.call <= end);
        let mut events = Events {
            injections: Vec::new(),
            core: core(plan, failed, &timeline, &requests),
            hides_leader: elections.iter().all(|election| election.write.is_some())
                && has_several_writers(plan, execution, &timeline),
            unreadable: unreadable(plan, failed, &timeline),
            requests,
            elections,
            ready: execution.phases.ready.unwrap_or_default(),
            end,
        };
        events.elections.retain(|election| election.time <= end);
        events.add_injections(plan, &timetable, execution);
        events
    }

    /// Whether to omit the health-check writes before the script, so that it cannot fail by a write that is not a step.
    pub(super) fn replaces_baseline(&self) -> bool {
        let reveals_leader = self.elections.iter().any(|election| election.write.is_some());
        (!reveals_leader && self.core.iter().any(|index| !self.requests[*index].is_read))
            || self.requests.first().is_some_and(|request| request.call < self.ready)
    }

    pub(super) fn acknowledged_writes(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter(|request| request.is_ok && !request.is_read)
    }

    /// An acknowledged write for a script to repeat: preferably the API's plain write, and on a key other than `key`.
    pub(super) fn write_beside(&self, plan: &Plan, key: Option<&Value>) -> Option<&Request> {
        self.acknowledged_writes().min_by_key(|write| {
            (Some(&write.op.f) != plan.load.write.as_ref(), Some(&write.op.key) == key)
        })
    }

    /// Whether a fault like `other` preceded the violation. A script with another kind would show a different finding.
    pub(super) fn has_fault_like(&self, plan: &Plan, other: &Injection) -> bool {
        self.injections.iter().any(|own| {
            own.fault.kind() == other.fault.kind()
                && (own.victim == other.victim || !plan.target.has_roles())
        })
    }

    pub(super) fn hits_leader(&self, fault: &Injection) -> bool {
        self.leader_at(fault.from)
            .is_some_and(|leader| fault.victim.or(fault.isolates) == Some(leader))
    }

    /// The node that was elected last before this time.
    pub(super) fn leader_at(&self, time: Nanos) -> Option<NodeId> {
        let last = self.elections.iter().rfind(|election| election.time <= time);
        last.or(self.elections.first()).map(|election| election.node)
    }

    /// Collects the run's faults, except those that had no effect and those that no script step can describe.
    fn add_injections(&mut self, plan: &Plan, timetable: &Plan, execution: &Execution) {
        let names = plan.target.aliases();
        let records = before_drill(execution).iter().filter(|record| !record.victims.is_empty());
        for (place, record) in records.enumerate() {
            let index = if plan.has_generated_steps() { place } else { record.index };
            let Some((planned, from)) = timetable.faults().get(index).zip(record.applied) else {
                continue;
            };
            let is_void = record.ended == Some(from) && !planned.fault.kills();
            if !was_injected(record)
                || is_void
                || from > self.end
                || planned.fault.entry(&names).is_none()
            {
                continue;
            }
            let (mut fault, mut isolates) = (planned.fault.clone(), None);
            if let Fault::Partition(Partition { shape, between: None, .. }) = fault {
                let is_alone = [Shape::One, Shape::Leader, Shape::Halves].contains(&shape);
                if is_alone && record.victims.len() == 1 {
                    fault = Partition::of(Shape::One).into();
                } else {
                    let leader = self.leader_at(from).filter(|node| record.victims.contains(node));
                    isolates = leader.or(Some(record.victims[0]));
                }
            }
            let victims = match fault.aimed_at(NodeId(1)) {
                Some(_) => record.victims.iter().copied().map(Some).collect(),
                None => vec![None],
            };
            self.injections.extend(victims.into_iter().map(|victim| Injection {
                record: record.index,
                fault: fault.clone(),
                draw: planned.draw,
                victim,
                isolates,
                from,
                until: record.ended.unwrap_or(Nanos::MAX),
                point: match &planned.when {
                    Moment::Point { node, point } if victim == Some(*node) => {
                        Some((IoPoint { occurrence: 1, ..point.clone() }, record.attempted))
                    }
                    _ => None,
                },
            }));
        }
        self.injections.sort_by_key(|injection| injection.from);
    }
}

fn ended(operation: &Operation<'_>) -> Nanos {
    Nanos(operation.end.unwrap_or(operation.call).time.0)
}

fn is_read(plan: &Plan, operation: &Operation<'_>) -> bool {
    operation.call.f == plan.load.read && !plan.reads_in_transactions()
}

fn requests(timetable: &Plan, failed: &Failed, timeline: &Timeline<'_>) -> Vec<Request> {
    let mut planned = happened(timetable, &failed.execution, timeline).into_iter().peekable();
    let (mut requests, mut last_of_client) = (Vec::<Request>::new(), BTreeMap::new());
    for operation in &timeline.operations {
        let (call, end) = (operation.call, ended(operation));
        let mut events = [Some(call), operation.end].into_iter().flatten();
        let is_named = events.any(|event| failed.evidence.events.contains(&event.index));
        if let Some(Happened { planned, .. }) =
            planned.next_if(|next| next.operation.call.index == call.index)
        {
            last_of_client.insert(call.process, requests.len());
            requests.push(Request {
                op: planned.op,
                result: operation.ok().map_or(chaos_checker::Value::Nil, |end| end.value.clone()),
                node: planned.first,
                call: Nanos(call.time.0),
                end,
                released: end,
                is_ok: operation.ok().is_some(),
                is_refused: operation.end.is_some_and(|end| end.kind == EventType::Fail),
                is_read: is_read(timetable, operation),
                is_direct: planned.direct,
                once: planned.once,
                is_named,
            });
        } else if is_named && let Some(request) = of_baseline(timetable, failed, operation) {
            requests.push(request);
        } else if let Some(&index) = last_of_client.get(&call.process) {
            requests[index].released = end;
            requests[index].is_named |= is_named;
        }
    }
    requests
}

/// Turns a health-check write from before the faults into a request, so that the script has every write that it needs.
fn of_baseline(plan: &Plan, failed: &Failed, operation: &Operation<'_>) -> Option<Request> {
    let (call, end) = (operation.call, ended(operation));
    if end > failed.execution.phases.ready?
        || call.value.is_nil()
        || !plan.baseline.operations.contains(&call.f)
    {
        return None;
    }
    let op = json!({ "f": call.f, "key": call.key, "value": call.value });
    Some(Request {
        op: serde_json::from_value(op).ok()?,
        result: chaos_checker::Value::Nil,
        node: Some(operation.ok()?.node.as_ref()?.parse().ok()?),
        call: Nanos(call.time.0),
        end,
        released: end,
        is_ok: true,
        is_refused: false,
        is_read: false,
        is_direct: false,
        once: false,
        is_named: true,
    })
}

fn elections(
    execution: &Execution,
    timeline: &Timeline<'_>,
    requests: &[Request],
) -> Vec<Election> {
    let reigns = timeline.roles.iter().filter(|span| span.role == Role::Leader);
    let reported: Vec<_> =
        reigns.map(|span| Election { time: span.from, node: span.node, write: None }).collect();
    if reported.is_empty() {
        inferred_elections(requests, execution.faults.len())
    } else {
        reported
    }
}

/// Infers leaders from who acknowledges writes. Empty if that never changes, or more often than faults explain.
pub(super) fn inferred_elections(requests: &[Request], faults: usize) -> Vec<Election> {
    let mut writes = Vec::from_iter(requests.iter().enumerate());
    writes.retain(|(_, request)| request.is_ok && !request.is_read);
    writes.sort_by_key(|(_, write)| write.end);
    let mut elections = Vec::<Election>::new();
    for (index, write) in writes {
        let Some(node) = write.node else { continue };
        let led_at = |time: Nanos| {
            let earlier = &elections[..elections.partition_point(|election| election.time <= time)];
            earlier.last().is_some_and(|election| election.node == node)
        };
        // A deposed leader may acknowledge a write when it learns that its successor has committed it.
        if !led_at(write.call) && !led_at(write.end) {
            elections.push(Election { time: write.end, node, write: Some(index) });
        }
    }
    // The end of a fault may cause an election too.
    let most = 1 + faults + faults / 4;
    if (2..=most).contains(&elections.len()) { elections } else { Vec::new() }
}

fn has_several_writers(plan: &Plan, execution: &Execution, timeline: &Timeline<'_>) -> bool {
    let first_fault = execution.faults.iter().filter_map(|record| record.applied).min();
    let writes = timeline.operations.iter().filter(|operation| {
        !is_read(plan, operation) && first_fault.is_none_or(|time| ended(operation) <= time)
    });
    BTreeSet::from_iter(writes.filter_map(|write| write.ok()?.node.as_ref())).len() > 1
}

fn unreadable(plan: &Plan, failed: &Failed, timeline: &Timeline<'_>) -> BTreeSet<Value> {
    let Execution { phases, nodes, .. } = &*failed.execution;
    let (Some(healed), None) = (phases.healed, phases.recovered) else { return BTreeSet::new() };
    if !failed.evidence.events.is_empty() || nodes.iter().any(|node| node.crashed.is_some()) {
        return BTreeSet::new();
    }
    let successes = timeline.operations.iter().filter(|operation| operation.ok().is_some());
    let late = successes.filter(|operation| operation.call.time.0 >= healed.0);
    let readable = Vec::from_iter(late.map(Operation::key));
    let keys = plan.load.final_reads.iter();
    keys.filter(|key| !readable.contains(&crate::client::to_checker(key))).cloned().collect()
}

/// The read that shows a violation, if the checker's explanation ends with a read.
pub(super) fn wrong_read<'a>(
    plan: &Plan,
    evidence: &Evidence,
    timeline: &Timeline<'a>,
) -> Option<Operation<'a>> {
    let is_witness = |operation: &Operation<'_>| {
        operation.ok().is_some() && evidence.events.contains(&operation.call.index)
    };
    let last = timeline.operations.iter().copied().filter(is_witness).max_by_key(ended);
    last.filter(|last| is_read(plan, last))
}

fn core(plan: &Plan, failed: &Failed, timeline: &Timeline<'_>, requests: &[Request]) -> Vec<usize> {
    let Some(read) = wrong_read(plan, &failed.evidence, timeline) else {
        return requests.iter().position(|request| request.is_named).into_iter().collect();
    };
    let call = Nanos(read.call.time.0);
    let has_key = |request: &Request| crate::client::to_checker(&request.op.key) == read.key();
    let is_earlier =
        |write: &Request| has_key(write) && write.is_ok && !write.is_read && write.end <= call;
    let writes = (0..requests.len()).filter(|index| is_earlier(&requests[*index]));
    let is_misread = |write: &Request| {
        has_key(write)
            && write.is_named
            && write.is_refused
            && read.ok().is_some_and(|end| end.value == crate::client::to_checker(&write.op.value))
    };
    let misread = requests.iter().position(is_misread);
    let write = misread.or_else(|| writes.max_by_key(|index| requests[*index].is_named));
    // If the wrong read was a final read, it needs no step, because final reads follow every script.
    let own = requests.iter().position(|own| own.is_named && own.is_read && own.call == call);
    write.into_iter().chain(own).collect()
}

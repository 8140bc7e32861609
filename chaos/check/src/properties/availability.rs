//! Availability: while a majority of nodes is healthy and connected, clients are served, whatever
//! happens to the other nodes.
//!
//! The majority gets the time to elect a leader (`failover`), and clients the time of an operation to
//! find it. Only then is silence a violation, and only if a client was waiting. The classic case is a
//! leader that is heard but hears nothing: its followers elect no other, so it must step down (thesis
//! §6.2).

use super::connections::{Connections, Span};
use chaos_client::GaveUp;
use chaos_consensus::evidence::{At, last_roles, named, role};
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::RecordedRun;
use chaos_plan::plan::Plan;
use chaos_property::{Definition, Fact, Operation, Run, Terms, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "availability",
    about: "clients are served while a majority of nodes is connected",
    demands: "While a majority of nodes is healthy and connected, the cluster must serve within \
        `failover` plus the time for one operation. For your own server, reads alone do not count.",
    source: "Ongaro 2014 §6.2",
    timed: true,
    check: |run| check(run, &Connections::of(run)),
};

pub(crate) fn of_plan(plan: &Plan, run: &RecordedRun<'_>) -> Verdict {
    match plan.failover_limit() {
        None if plan.target.server().is_none() => check(run, &Connections::of_plan(plan, run)),
        None => with_writes(plan, run),
        limit => {
            let terms = Terms { failover: run.terms.failover.and(limit), ..run.terms };
            with_writes(plan, &Run { terms, ..**run })
        }
    }
}

fn check(run: &Run<'_>, connections: &Connections<'_>) -> Verdict {
    let Some(failover) = run.terms.failover else { return Verdict::Valid };
    let phases = run.execution.phases;
    let (Some(ready), Some(healed)) = (phases.ready, phases.healed) else {
        return Verdict::Unknown("the faults never ended".to_owned());
    };
    let allowed = failover + run.terms.operation;
    let calls = run.timeline.operations.iter().map(|op| Nanos(op.call.time.0));
    let last_call = calls.filter(|time| *time < healed).max();
    let end =
        last_call.filter(|_| run.execution.faults.iter().any(chaos_plan::faults::may_overrun));
    for silence in silences(run, ready, end.unwrap_or(healed)) {
        for from in connections.beginnings(silence) {
            let (asked, to) = (from + failover, from + allowed);
            if to > silence.1 {
                continue;
            }
            let Some(nodes) = connections.majority(None, (from, to)) else { continue };
            // Only a script sends an operation to just one node.
            let counts = |op| run.execution.script.is_none() || may_reach(op, &nodes);
            if !run.timeline.operations.iter().any(|op| waits(op, asked) && counts(op)) {
                continue;
            }
            return refuted(run, silence, (from, to), &named(&nodes));
        }
    }
    Verdict::Valid
}

/// Many servers of users read from their own state, so their writes must be served too. One write may just have gone to a
/// node that is absent, so this takes several.
pub fn with_writes(plan: &Plan, run: &Run<'_>) -> Verdict {
    const ATTEMPTS: usize = 6;
    const LATE_ATTEMPTS: usize = 3;
    let connections = Connections::of_plan(plan, run).with_startups(run);
    let (verdict, healed) =
        (check(run, &connections), run.execution.phases.healed.unwrap_or_default());
    let (Verdict::Valid, Some(failover)) = (&verdict, run.terms.failover) else { return verdict };
    let is_write = |operation: &&Operation<'_>| {
        !operation.call.value.is_nil() && operation.call.time.0 < healed.0
    };
    let writes: Vec<_> = run.timeline.operations.iter().filter(is_write).collect();
    let is_served = |write: &&Operation<'_>| {
        write.ok().is_some() || (write.failed() && write.end.and_then(GaveUp::of).is_none())
    };
    for unserved in writes.split(is_served).filter(|unserved| unserved.len() >= ATTEMPTS) {
        let calls: Vec<_> = unserved.iter().map(|write| Nanos(write.call.time.0)).collect();
        for from in connections.beginnings((calls[0], calls[calls.len() - 1])) {
            let later = calls.iter().filter(|call| **call >= from).skip(ATTEMPTS - 1);
            let Some(last) = later.filter(|call| **call >= from + failover).nth(LATE_ATTEMPTS - 1)
            else {
                continue;
            };
            let to = *last + run.terms.operation;
            let Some(nodes) = connections.majority(None, (from, to)) else { continue };
            let nodes = named(&nodes);
            let summary = format!(
                "no write was served from {} to {} although {nodes} were connected",
                At(from),
                At(*last)
            );
            let facts = vec![
                Fact::at(from, format!("from now on no fault disturbed {nodes}")),
                Fact::at(*last, "a write still failed".to_owned()),
            ];
            return Verdict::refuted("majority-did-not-serve", summary, facts);
        }
    }
    Verdict::Valid
}

/// The times between two operations that were acknowledged one after the other.
fn silences(run: &Run<'_>, ready: Nanos, healed: Nanos) -> Vec<Span> {
    let served = run.timeline.operations.iter().filter_map(Operation::ok);
    let mut served: Vec<Nanos> = served.map(|ok| Nanos(ok.time.0)).collect();
    served.retain(|time| (ready..healed).contains(time));
    served.extend([ready, healed]);
    served.sort_unstable();
    served.array_windows().map(|&[from, to]| (from, to)).collect()
}

/// Whether the client waited for the answer at this time.
fn waits(operation: &Operation<'_>, time: Nanos) -> bool {
    let ended = operation.end.map_or(Nanos::MAX, |end| Nanos(end.time.0));
    Nanos(operation.call.time.0) <= time && time < ended
}

/// False if its only attempt went to another node, as when churn writes to a deposed leader.
fn may_reach(operation: &Operation<'_>, majority: &[NodeId]) -> bool {
    let Some(end) = operation.end else { return true };
    let is_single = matches!(GaveUp::of(end), Some(GaveUp::TriedOnce | GaveUp::Unexplained));
    let node = end.node.as_deref().and_then(|name| name.parse::<NodeId>().ok());
    !is_single || node.is_none_or(|node| majority.contains(&node))
}

fn refuted(run: &Run<'_>, silence: Span, connected: Span, nodes: &str) -> Verdict {
    let summary = format!(
        "no client was served from {} to {} although {nodes} were connected",
        At(silence.0),
        At(silence.1)
    );
    let roles = last_roles(run.timeline, connected.1).into_values();
    let mut facts: Vec<Fact> = roles.map(role).collect();
    facts.extend([
        Fact::at(silence.0, "clients were served for the last time".to_owned()),
        Fact::at(connected.0, format!("from now on no fault disturbed {nodes}")),
        Fact::at(connected.1, "still no client was served".to_owned()),
    ]);
    Verdict::refuted("majority-did-not-serve", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Clients, fault, invalid, is_unknown, is_valid, judge, plan};
    use chaos_checker::{EventType, Value};
    use chaos_node::Nanos;
    use chaos_plan::faults::NodeSpec;
    use chaos_plan::faults::slow_link::SlowLink;
    use chaos_plan::plan::{Moment, PlannedFault, Rules};
    use chaos_property::{Execution, FaultRecord, NodeRecord, Phases, Verdict};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    /// Clients are served until 1 s and from `again` on. Half a second is allowed for a failover, and
    /// another one for clients to find the leader.
    fn run(again: u64, faults: &[FaultRecord]) -> Execution {
        let mut clients = Clients::default();
        let get = ("get", "x", Value::Nil);
        clients.did(0, (900, 1000), get.clone(), Ok(1.into()));
        for call in (1000..again).step_by(500) {
            clients.did(1, (call, call + 499), get.clone(), Err(EventType::Info));
        }
        clients.did(0, (again - 10, again), get, Ok(1.into()));
        Execution {
            history: clients.done(),
            faults: faults.to_vec(),
            nodes: vec![NodeRecord::default(); 5],
            phases: Phases {
                ready: Some(Nanos::ZERO),
                healed: Some(MS(again + 10)),
                end: MS(9000),
                ..Phases::default()
            },
            ..Execution::default()
        }
    }

    fn check(execution: &Execution) -> Verdict {
        let mut plan = plan().edited(|new| new.oracle.failover = Some(MS(500)));
        plan.load.policy.timeouts.operation = MS(500);
        judge(&PROPERTY, &plan, execution)
    }

    /// n1 hears nothing.
    fn deaf(from: u64, to: u64) -> FaultRecord {
        fault("partition", (from, to), &[1], &[(2, 1), (3, 1), (4, 1), (5, 1)])
    }

    #[test]
    fn a_connected_majority_must_serve() {
        let violation = invalid(check(&run(2400, &[deaf(1100, 2300)])));
        let wanted = "no client was served from 1.000 s to 2.400 s although n2, n3, n4 and n5 were connected";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn it_gets_the_time_for_an_election_and_an_operation() {
        is_valid(&check(&run(1999, &[deaf(1100, 2300)])));
    }

    #[test]
    fn without_a_connected_majority_nothing_is_demanded() {
        let slow = |from, to| fault("slow", (from, to), &[2, 3], &[]);
        is_valid(&check(&run(2400, &[deaf(1100, 2300), slow(900, 1500)])));
        invalid(check(&run(2400, &[deaf(1100, 2300), slow(900, 1390)])));
    }

    #[test]
    fn a_node_is_not_connected_while_delayed_messages_are_in_flight() {
        let verdict = |delay| {
            let slow_link = SlowLink { victims: NodeSpec::All, delay: MS(delay) }.into();
            let (at, lasts, when) = (MS(900), MS(200), Moment::Anytime);
            let faults = vec![PlannedFault { at, when, lasts, fault: slow_link, draw: 0 }];
            let mut plan = plan().with_faults(faults).edited(|new| {
                new.id.rules = Rules::CURRENT;
                new.oracle.failover = Some(MS(500));
            });
            plan.load.policy.timeouts.operation = MS(500);
            let records = [fault("slow-link", (900, 1100), &[1, 2, 3, 4, 5], &[])];
            let execution = run(2400, &records).into();
            crate::check::with_run(&plan, &execution, |run| super::of_plan(&plan, run))
        };
        is_valid(&verdict(1000));
        invalid(verdict(100));
    }

    #[test]
    fn a_restarted_server_counts_once_it_has_had_the_time_to_recover() {
        let mut plan = plan().edited(|new| {
            new.oracle.failover = Some(MS(500));
            new.oracle.recovery = MS(3000);
        });
        plan.load.policy.timeouts.operation = MS(500);
        let faults = [deaf(1100, 8000), fault("kill", (900, 1100), &[2, 3], &[])];
        let served_at = |time| {
            crate::check::with_run(&plan, &run(time, &faults).into(), |run| {
                super::with_writes(&plan, run)
            })
        };
        is_valid(&served_at(5000));
        invalid(served_at(5200));
    }

    #[test]
    fn a_single_attempt_outside_the_majority_proves_nothing() {
        let unanswered = |error: &str, node: &str| {
            let mut execution = run(2400, &[deaf(1100, 2300)]);
            for end in execution.history.iter_mut().filter(|event| event.kind == EventType::Info) {
                (end.error, end.node) = (Some(error.into()), Some(node.into()));
            }
            invalid(check(&execution));
            check(&Execution { script: Some(chaos_property::ScriptEnd::Passed), ..execution })
        };
        is_valid(&unanswered("tried once: no answer", "n1"));
        invalid(unanswered("tried once: no answer", "n2"));
        invalid(unanswered("timed out: no answer", "n1"));
    }

    #[test]
    fn silence_without_a_waiting_client_proves_nothing() {
        let mut idle = run(2400, &[]);
        idle.history.retain(|event| event.process == 0);
        is_valid(&check(&idle));
    }

    #[test]
    fn a_busy_machine_decides_nothing() {
        let busy = Execution { lag: MS(400), ..run(2400, &[]) };
        is_unknown(&check(&busy), "the machine was overloaded");
    }
}

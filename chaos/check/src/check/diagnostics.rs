//! Collects the diagnostics of one run: warnings and hints that accompany its verdict.

use super::{Property, Recovery, Status};
use crate::properties::{availability, leadership, locks, overlap};
use chaos_checker::transactions::reads_a_value;
use chaos_checker::{Budget, Event, EventType, Value};
use chaos_client::INITIAL_STATE;
use chaos_node::{Nanos, Observation, is_transaction};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::Note;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::Plan;
use chaos_property::{Run, Timeline, Verdict};
use std::collections::BTreeSet;

/// All diagnostics of a run: those that the backend recorded, and those derived from its history and its recovery times.
pub fn diagnostics(
    plan: &Plan,
    execution: &Recorded,
    status: Status,
    recoveries: &[Recovery],
) -> BTreeSet<Diagnostic> {
    let observed = execution.trace.iter().map(|traced| &traced.observation);
    let mut all = BTreeSet::new();
    // Warn of empty reads only if clients were planned to read. The reads that chaos adds only test that the cluster serves.
    let has_reads = plan.operations().any(|it| is_read(&it.op.f) || is_transaction(&it.op.f));
    if has_reads && reads_nothing(&execution.history) {
        all.insert(Diagnostic::NothingRead);
    }
    if status == Status::Unknown && was_overloaded(plan, execution) {
        all.insert(Diagnostic::Overloaded);
    }
    if status != Status::Invalid && Note::stalled(execution).is_some() {
        all.insert(Diagnostic::LateUnderLoad);
    }
    if plan.target.server().is_none() && plan.has_deadline() {
        return all;
    }
    all.extend(Note::diagnostics(execution));
    if status == Status::Valid {
        all.retain(|diagnostic| !matches!(diagnostic, Diagnostic::SuspectNodes { .. }));
    }
    all.retain(|diagnostic| {
        !matches!(diagnostic, Diagnostic::DateAdvanced { has_helped: false, .. })
    });
    // Warn of unconnected nodes only in a failed run: nodes that pass their checks together evidently share state.
    all.retain(|diagnostic| {
        status == Status::Invalid || !matches!(diagnostic, Diagnostic::NodesUnconnected { .. })
    });
    if status == Status::Valid
        && !plan.has_deadline()
        && let Some(slowest) = recoveries.iter().max()
        && slowest.time > plan.oracle.settle + plan.oracle.recovery
    {
        all.insert(Diagnostic::LateRecovery { slowest: slowest.clone() });
    }
    if status == Status::Valid {
        all.extend(super::with_run(plan, execution, |run| tolerated(plan, run)));
    }
    let Some(server) = plan.target.server() else { return all };
    all.extend(without_result(plan, &execution.history));
    if plan.oracle.invariants.iter().any(|it| it.never_logged.is_some())
        && execution.nodes.iter().all(|node| node.stderr.is_empty())
    {
        all.insert(Diagnostic::NothingLogged);
    }
    for (pattern, template) in &server.promises {
        if !observed.clone().filter_map(Observation::promise).any(|it| fits(template, it)) {
            all.insert(Diagnostic::PromiseUnmatched { pattern: pattern.clone() });
        }
    }
    all
}

/// Warns of user-defined operations that never succeeded, and of operations of a client program whose outcome was always unknown.
fn without_result(plan: &Plan, history: &[Event]) -> Vec<Diagnostic> {
    const ENOUGH: usize = 3;
    let lacks_result = |f: &&String| {
        let count =
            |kind| history.iter().filter(|event| event.kind == kind && event.f == **f).count();
        let is_suspect = plan.target.is_own_operation(f)
            || (plan.target.has_client_program()
                && count(EventType::Info) >= ENOUGH
                && count(EventType::Fail) == 0);
        // A nil value does not count as a result: with a wrong URL path, every response says that the key does not exist.
        let rules = plan.target.server().and_then(|server| server.http());
        let has_value =
            rules.and_then(|rules| rules.operations().get(*f)?.details()?.value.as_ref()).is_some();
        let is_result = |event: &Event| {
            event.kind == EventType::Ok && event.f == **f && !(has_value && event.value.is_nil())
        };
        is_suspect && !history.iter().any(is_result)
    };
    let names = BTreeSet::from_iter(history.iter().map(|event| &event.f));
    names
        .into_iter()
        .filter(lacks_result)
        .map(|f| Diagnostic::OperationUntested { name: f.clone() })
        .collect()
}

/// Warnings for a valid run, about behaviour that the checks tolerate but a user may want to know of.
fn tolerated(plan: &Plan, run: &RecordedRun<'_>) -> Vec<Diagnostic> {
    let (mut all, checks) = (super::membership::outsiders(plan, run), |property| {
        plan.oracle.checks.contains(&property)
    });
    all.extend(
        super::timeliness::time_to_converge(run.execution)
            .map(|time| Diagnostic::LateConvergence { time }),
    );
    if let Some((_, samples)) = Samples::of(run.execution, Stage::Services) {
        all.extend(samples.disconnected().map(|(worker, service)| Diagnostic::ConnectionLost {
            worker: plan.target.names().of(worker),
            service: service.to_owned(),
        }));
    }
    if plan.target.server().is_some() && overlap::ends_in_doubt(run) {
        all.push(Diagnostic::LeaderUnconfirmed);
    }
    if plan.oracle.lease.is_some_and(|lease| locks::ignores_releases(run, lease)) {
        all.push(Diagnostic::ReleaseIgnored);
    } else if checks(Property::MUTUAL_EXCLUSION) && locks::has_needless_refusal(run) {
        all.push(Diagnostic::NeedlessRefusal);
    }
    if plan.failover_limit().is_some()
        && let Some(limit) = plan.failover()
    {
        let is_late = |verdict| matches!(verdict, Verdict::Invalid(_));
        if (checks(Property::AVAILABILITY) && is_late(availability::with_writes(plan, run)))
            || (checks(Property::LEADERSHIP) && is_late(leadership::of_plan(plan, run, None)))
        {
            all.push(Diagnostic::LateFailover { limit });
        }
    }
    if let Some(server) = plan.target.server()
        && overlap::is_visible(server)
        && let Some(longest) = overlap::longest(server, run)
    {
        let nodes = longest.nodes.map(|node| plan.target.names().of(node)).into();
        all.push(Diagnostic::LeaderOverlap { time: longest.length, nodes, run: plan.run_id() });
    }
    all
}

/// Whether the host's scheduling lag was too high for even the shortest time limit that a property may have.
fn was_overloaded(plan: &Plan, execution: &Recorded) -> bool {
    let (timeline, budget) = (&Timeline::default(), &Budget::default());
    let run = Run { execution, timeline, terms: plan.terms(), budget };
    run.were_clients_late(Nanos::ZERO)
}

/// Whether a promise (a durable commitment that a node logged) matches a template, in which `$1` matches any text.
fn fits(template: &str, promise: &str) -> bool {
    let is_name = |c: char| c.is_alphanumeric() || "_{}".contains(c);
    let mut parts = template.split('$');
    let start = promise.strip_prefix(parts.next().unwrap_or_default());
    let after = |rest, part: &str| Some(str::split_once(rest, part.trim_start_matches(is_name))?.1);
    start.and_then(|rest| parts.try_fold(rest, after)).is_some()
}

/// Whether reads succeeded, but no write did, or all reads were empty. Such a run shows little, because a server that stores
/// nothing satisfies weak isolation levels.
fn reads_nothing(history: &[Event]) -> bool {
    let (mut has_read, mut has_found, mut has_written) = (false, false, false);
    let is_own = |event: &&Event| event.node.as_deref() != Some(INITIAL_STATE);
    for event in history.iter().filter(|event| event.kind == EventType::Ok).filter(is_own) {
        if is_transaction(&event.f) {
            (has_read, has_written) = (true, true);
            has_found |= reads_a_value(&event.value);
        } else if is_read(&event.f) {
            has_read = true;
            has_found |= !is_empty(&event.value);
        } else {
            has_written = true;
        }
        if has_found && has_written {
            return false;
        }
    }
    has_read
}

fn is_read(f: &str) -> bool {
    matches!(f, "get" | "read")
}

fn is_empty(value: &Value) -> bool {
    value.is_nil() || value.as_list().is_some_and(<[Value]>::is_empty)
}

#[cfg(test)]
mod tests {
    use super::{fits, reads_nothing};

    #[test]
    fn a_promise_fits_only_its_own_template() {
        assert!(
            fits("vote in term $2 = $1", "vote in term 3 = n2") && fits("${a} >= $1", "term >= 3")
        );
        assert!(
            !fits("vote in term $2 = $1", "term >= 3") && !fits("$1 vote = $2", "n1 term >= 3")
        );
    }

    #[test]
    fn a_write_and_a_read_that_is_not_empty_are_needed() {
        let (put, found) = (("put", "1"), ("get", "1"));
        for (operations, expected) in [
            (&[found][..], true),
            (&[put, ("get", "null")], true),
            (&[("add", "1"), ("read", "[]")], true),
            (&[("txn", r#"[["w",1,2],["r",1,null]]"#)], true),
            (&[put, ("get", "null"), found], false),
            (&[("txn", r#"[["append",1,2],["r",1,[2]]]"#)], false),
            (&[("generate", "7")], false),
        ] {
            let event = |(f, value): &(&str, &str)| {
                let line = format!(
                    r#"{{"index":0,"time":0,"process":0,"type":"ok","f":"{f}","value":{value}}}"#
                );
                serde_json::from_str(&line).unwrap()
            };
            let history: Vec<_> = operations.iter().map(event).collect();
            assert_eq!(reads_nothing(&history), expected, "{operations:?}");
        }
    }
}

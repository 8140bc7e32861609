//! Guarantees for caches and read replicas, whose reads may lag (Terry et al., *Session Guarantees for Weakly
//! Consistent Replicated Data*, 1994).
//!
//! Writes still take effect in an order that fits real time. A session is one client, whichever node it asks. One
//! write is older than another only if it was acknowledged before that one was called.

use super::excuses::may_undo;
use super::flaws::{LOST_WRITE, ranked, worst};
use super::linearizable::check_events;
use super::refusals::as_reads;
use chaos_checker::{Event, Value};
use chaos_consensus::evidence::At;
use chaos_node::{Nanos, is_compare_and_set};
use chaos_property::{Definition, Evidence, Operation, Run, Verdict};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) static EVENTUAL: Definition = Definition {
    name: "eventual",
    about: "reads may lag, but each node has the last writes once it has settled",
    demands: "A read may return any value that was written. Once `settle` has passed after the last fault, each node \
        must return the latest one.",
    source: "Vogels 2009",
    timed: true,
    check: |run| worst(eventual(run)),
};

pub(crate) static READ_YOUR_WRITES: Definition = Definition {
    name: "read-your-writes",
    about: "a client never reads a value that is older than its own write",
    demands: "After a client's write was acknowledged, its reads must show that write or a later one.",
    source: "Terry et al. 1994",
    timed: false,
    check: |run| session(run, Guarantee::ReadYourWrites),
};

pub(crate) static MONOTONIC_READS: Definition = Definition {
    name: "monotonic-reads",
    about: "a client never reads a value that is older than one it has read",
    demands: "After a client has read a write, its reads must show that write or a later one.",
    source: "Terry et al. 1994",
    timed: false,
    check: |run| session(run, Guarantee::MonotonicReads),
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
}

fn is_read(operation: &Operation<'_>) -> bool {
    ["get", "read"].contains(&operation.call.f.as_str())
}

pub(crate) fn eventual(run: &Run<'_>) -> Vec<Verdict> {
    let settled = match run.end_of_settle() {
        Ok(time) => time,
        Err(reason) => return vec![Verdict::Unknown(reason)],
    };
    let is_final = |read: &Operation<'_>| read.call.time.0 >= settled.0;
    let reads = run.timeline.operations.iter().filter(|it| is_read(it) && it.ok().is_some());
    let reads: Vec<_> = reads.filter(|read| is_final(read)).collect();
    if reads.is_empty() {
        return vec![Verdict::Unknown("no read succeeded after the time to settle".to_owned())];
    }
    let mut all = ranked(never_written(run).into_iter().chain([with_reads(run, is_final)]));
    if !all.is_empty() {
        all = ranked(lost_write(run, &reads).into_iter().chain(all));
    }
    for verdict in &mut all {
        if let Verdict::Invalid(evidence) = verdict
            && evidence.time >= Some(settled)
        {
            let waited = At(run.terms.settle);
            evidence.summary = format!("{waited} after the last fault: {}", evidence.summary);
        }
    }
    all
}

/// The last acknowledged write that all final reads of its key lack. One that only some of them lack may just be late.
fn lost_write<'a>(run: &Run<'a>, final_reads: &[&Operation<'a>]) -> Option<Verdict> {
    let writes = Writes::of(run)?;
    let mut by_key: BTreeMap<Value, Vec<&Operation<'a>>> = BTreeMap::new();
    for read in final_reads {
        by_key.entry(read.key()).or_default().push(read);
    }
    run.timeline.operations.iter().rev().find_map(|write| {
        let (value, end, reads) = (written(write)?, write.ok()?, by_key.get(&write.key())?);
        let lacks = |read: &&Operation<'a>| {
            // A value that nobody wrote is corrupt, not old.
            let is_old = |found: &'a Value| !writes.sources(read, found).is_empty();
            write.is_before(read)
                && writes.misses(read, (value, write))
                && (run.terms.model == "set" || values(read).iter().all(is_old))
        };
        reads.iter().all(lacks).then(|| {
            let (f, key, at) = (&write.call.f, write.key(), At(Nanos(end.time.0)));
            let summary = format!(
                "no node returns {value} for {key}, although that `{f}` was acknowledged at {at}"
            );
            Verdict::contradicted(LOST_WRITE, summary, &[write, reads[reads.len() - 1]])
        })
    })
}

/// Whether all writes and only these reads are linearizable.
fn with_reads(run: &Run<'_>, keeps: impl Fn(&Operation<'_>) -> bool) -> Verdict {
    let dropped = run.timeline.operations.iter().filter(|it| is_read(it) && !keeps(it));
    let dropped: BTreeSet<u64> =
        dropped.flat_map(|it| [Some(it.call), it.end]).flatten().map(|it| it.index).collect();
    let all = as_reads(&run.execution.history, run.terms.model);
    let kept: Vec<Event> = all.iter().filter(|it| !dropped.contains(&it.index)).cloned().collect();
    check_events(run, &kept)
}

/// The end of a sentence about a history that is not linearizable, if only its reads lag. After any fault, a stale read may as
/// well be a lost write that a later one has covered, and a weaker level would hide that.
pub(crate) fn hint(run: &Run<'_>, violation: &Evidence) -> Option<&'static str> {
    if run.execution.faults.iter().any(|it| it.applied.is_some() && it.applied <= violation.time) {
        return None;
    }
    let reads = run.timeline.operations.iter().filter(|it| is_read(it) && it.ok().is_some());
    let last: BTreeMap<Value, u64> = reads.map(|read| (read.key(), read.call.index)).collect();
    let is_last = |read: &Operation<'_>| last.get(&read.key()) == Some(&read.call.index);
    Writes::of(run).filter(|_| never_written(run).is_none())?;
    // A history can refute a level, but a shrunk one is too short to show that a level holds.
    (with_reads(run, is_last) == Verdict::Valid).then_some(
        ". If reads may lag, add `consistency: eventual`, or a stronger level that your system promises",
    )
}

/// The operations that may have taken effect, by key and value.
#[derive(Default)]
struct Writes<'a> {
    /// Deleting a key writes nil.
    written: BTreeMap<(Value, &'a Value), Vec<&'a Operation<'a>>>,
    /// The removes of each element of a set, whatever their outcome.
    removed: BTreeMap<(Value, &'a Value), Vec<&'a Operation<'a>>>,
}

/// The value or the element that an operation may have written.
fn written<'a>(operation: &Operation<'a>) -> Option<&'a Value> {
    let (call, is_refused) = (operation.call, |end: &Event| end.value == Value::Bool(false));
    match call.f.as_str() {
        _ if operation.failed() => None,
        "put" | "add" | "delete" => Some(&call.value),
        f if is_compare_and_set(f) && !operation.ok().is_some_and(is_refused) => {
            call.value.as_list()?.last()
        }
        _ => None,
    }
}

impl<'a> Writes<'a> {
    /// None unless each value that is read names the writes that it can come from.
    fn of(run: &Run<'a>) -> Option<Writes<'a>> {
        let mut writes = Writes::default();
        for operation in &run.timeline.operations {
            let key = operation.key();
            match (operation.call.f.as_str(), written(operation)) {
                ("append", _) => return None,
                ("remove", _) => {
                    writes.removed.entry((key, &operation.call.value)).or_default().push(operation);
                }
                (_, Some(value)) => writes.written.entry((key, value)).or_default().push(operation),
                _ => {}
            }
        }
        ["kv", "set"].contains(&run.terms.model).then_some(writes)
    }

    /// Those that a read can have got this value from.
    fn sources(&self, read: &Operation<'a>, value: &'a Value) -> Vec<&'a Operation<'a>> {
        let all = self.written.get(&(read.key(), value)).into_iter().flatten();
        all.filter(|write| !read.is_before(write)).copied().collect()
    }

    /// Whether a read's result shows a state from before this write of this value.
    fn misses(&self, read: &Operation<'a>, (value, write): (&'a Value, &Operation<'_>)) -> bool {
        let Some(end) = read.ok() else { return false };
        match end.value.as_list() {
            Some(elements) => {
                let mut removes = self.removed.get(&(read.key(), value)).into_iter().flatten();
                !elements.contains(value) && !removes.any(|it| may_undo(it, write, read))
            }
            None => self.sources(read, &end.value).iter().all(|source| source.is_before(write)),
        }
    }
}

/// The value of a read, or the elements of its set.
fn values<'a>(read: &Operation<'a>) -> &'a [Value] {
    match read.ok().filter(|_| is_read(read)).map(|end| &end.value) {
        None | Some(Value::Nil) => &[],
        Some(value) => value.as_list().unwrap_or(std::slice::from_ref(value)),
    }
}

fn never_written(run: &Run<'_>) -> Option<Verdict> {
    let writes = Writes::of(run)?;
    run.timeline.operations.iter().find_map(|read| {
        let value = values(read).iter().find(|value| writes.sources(read, value).is_empty())?;
        let summary =
            format!("a read of {} returned {value}, which nobody had written", read.key());
        Some(Verdict::contradicted("value-never-written", summary, &[read]))
    })
}

/// A write that a client knows of, and the operation by which it does.
#[derive(Clone, Copy)]
struct Known<'a> {
    write: &'a Operation<'a>,
    by: &'a Operation<'a>,
}

fn session(run: &Run<'_>, guarantee: Guarantee) -> Verdict {
    let Some(writes) = Writes::of(run) else {
        return Verdict::Unknown("it needs the model `kv` without `append`, or `set`".to_owned());
    };
    let mut sessions: BTreeMap<(u64, Value), BTreeMap<&Value, Known<'_>>> = BTreeMap::new();
    for operation in run.timeline.operations.iter().filter(|it| it.ok().is_some()) {
        let known = sessions.entry((operation.call.process, operation.key())).or_default();
        let is_missed =
            |(value, it): &(&&Value, &Known<'_>)| writes.misses(operation, (value, it.write));
        if is_read(operation)
            && let Some((value, known)) = known.iter().find(is_missed)
        {
            return went_back(operation, value, *known);
        }
        if guarantee == Guarantee::ReadYourWrites {
            known.extend(
                written(operation).map(|it| (it, Known { write: operation, by: operation })),
            );
        }
        for value in values(operation).iter().filter(|_| guarantee == Guarantee::MonotonicReads) {
            if let [write] = writes.sources(operation, value)[..] {
                known.entry(value).or_insert(Known { write, by: operation });
            }
        }
        // For a register, the write that was called last is the strictest.
        if run.terms.model == "kv" {
            let latest = known.values().map(|it| it.write.call.index).max();
            known.retain(|_, it| Some(it.write.call.index) == latest);
        }
    }
    match run.timeline.operations.iter().any(|it| is_read(it) && it.ok().is_some()) {
        true => Verdict::Valid,
        false => Verdict::Unknown("no read succeeded".to_owned()),
    }
}

fn went_back(read: &Operation<'_>, value: &Value, Known { write, by }: Known<'_>) -> Verdict {
    let (client, key, at) = (read.call.process, read.key(), At(Nanos(read.call.time.0)));
    let (flaw, did, operations) = match is_read(by) {
        true => ("read-went-back", "read", vec![write, by, read]),
        false => ("own-write-missing", "wrote", vec![write, read]),
    };
    let found = match values(read) {
        [older] if read.ok().is_some_and(|end| end.value.as_list().is_none()) => {
            format!("the older {older}")
        }
        _ => "a state without it".to_owned(),
    };
    let summary =
        format!("client {client} {did} {value} at key {key}, and at {at} it read {found}");
    Verdict::contradicted(flaw, summary, &operations)
}

#[cfg(test)]
mod tests {
    use super::{EVENTUAL, MONOTONIC_READS, READ_YOUR_WRITES};
    use crate::check::{Property, check, each_flaw, foremost};
    use crate::testing::{Clients, judge, plan};
    use chaos_checker::{Budget, EventType, Value};
    use chaos_node::Nanos;

    use chaos_property::{Execution, Verdict};

    /// Operations one after the other, each as its client, name and value. The faults end before the last.
    fn history(operations: &[(u64, &str, &str)]) -> Execution {
        let mut execution = Clients::execution(|clients| {
            for (at, &(client, f, value)) in (10..).step_by(10).zip(operations) {
                let (argument, result) = match f {
                    "get" => (Value::Nil, value.into()),
                    "read" => (
                        Value::Nil,
                        Value::List(
                            Vec::from_iter(value.split_whitespace().map(Into::into)).into(),
                        ),
                    ),
                    _ => (value.into(), Value::Nil),
                };
                clients.did(client, (at, at + 1), (f, "k", argument), Ok(result));
            }
        });
        let last = Nanos(execution.history[execution.history.len() - 2].time.0);
        (execution.phases.healed, execution.phases.end) = (Some(last), last);
        execution
    }

    fn held(model: &str, operations: &[(u64, &str, &str)]) -> [bool; 3] {
        let plan = plan().edited(|new| new.oracle.model = model.to_owned());
        [&EVENTUAL, &READ_YOUR_WRITES, &MONOTONIC_READS].map(|level| {
            let verdict = judge(level, &plan, &history(operations));
            assert!(!matches!(verdict, Verdict::Unknown(_)), "{verdict:?}");
            verdict == Verdict::Valid
        })
    }

    #[test]
    fn each_level_of_a_register_allows_its_own_stale_reads() {
        let after =
            |reads: &[_]| held("kv", &[&[(0, "put", "1"), (0, "put", "2")], reads].concat());
        assert_eq!(after(&[(1, "get", "1"), (1, "get", "2")]), [true, true, true]);
        assert_eq!(after(&[(0, "get", "1"), (0, "get", "2")]), [true, false, true]);
        assert_eq!(
            after(&[(1, "get", "2"), (1, "get", "1"), (1, "get", "2")]),
            [true, true, false]
        );
        assert_eq!(after(&[(1, "get", "1")]), [false, true, true]);
        assert_eq!(after(&[(1, "get", "7"), (2, "get", "2")]), [false, true, true]);
    }

    #[test]
    fn a_write_is_lost_only_if_no_final_read_has_it() {
        let flaws = |first, second| {
            let mut execution =
                history(&[(0, "put", "1"), (0, "put", "2"), (1, "get", first), (1, "get", second)]);
            execution.phases.healed = Some(Nanos(execution.history[4].time.0));
            let all = each_flaw(Property::EVENTUAL, &plan(), &execution.into());
            Vec::from_iter(all.iter().map(|violation| violation.flaw.as_str())).join(" ")
        };
        assert_eq!(flaws("2", "2"), "");
        assert_eq!(flaws("2", "1"), "stale-or-lost-value");
        assert_eq!(flaws("1", "1"), "lost-write stale-or-lost-value");
        assert_eq!(flaws("7", "7"), "value-never-written");
    }

    #[test]
    fn an_element_may_go_only_if_it_was_removed() {
        let after =
            |rest: &[_]| held("set", &[&[(0, "add", "1"), (1, "read", "1")], rest].concat());
        assert_eq!(after(&[(2, "read", ""), (2, "read", "1")]), [true, true, true]);
        assert_eq!(after(&[(0, "read", ""), (2, "read", "1")]), [true, false, true]);
        assert_eq!(after(&[(1, "read", "")]), [false, true, false]);
        assert_eq!(
            after(&[(2, "remove", "1"), (0, "read", ""), (1, "read", "")]),
            [true, true, true]
        );
    }

    #[test]
    fn a_violation_of_linearizability_advises_a_weaker_level_if_reads_only_lag() {
        let mut plan = plan().with_checks(vec![Property::LINEARIZABLE]);
        plan.target.system = chaos_plan::plan::System::Server(
            serde_json::from_str(r#"{ "api": "kv", "patience": 1 }"#).unwrap(),
        );
        let summary = |last| {
            let history =
                history(&[(0, "put", "1"), (0, "put", "2"), (0, "get", "1"), (1, "get", last)]);
            foremost(&check(&plan, &history.into(), &Budget::default())).unwrap().summary.clone()
        };
        assert!(summary("2").contains("`consistency: eventual`"));
        assert!(!summary("1").contains("consistency"));
    }

    #[test]
    fn a_remove_that_failed_or_preceded_the_add_excuses_nothing() {
        let (add, remove, read) = ((0, "add", "1"), (2, "remove", "1"), (0, "read", ""));
        assert_eq!(held("set", &[remove, add, read]), [false, false, true]);
        let plan = plan().edited(|new| new.oracle.model = "set".to_owned());
        let mut execution = history(&[add, remove, read]);
        execution.history[3].kind = EventType::Info;
        assert_eq!(judge(&READ_YOUR_WRITES, &plan, &execution), Verdict::Valid);
        execution.history[3].kind = EventType::Fail;
        assert!(matches!(judge(&READ_YOUR_WRITES, &plan, &execution), Verdict::Invalid(_)));
    }
}

//! Lost commits. No isolation level but the strictest forbids an empty snapshot, so every level also requires that
//! committed writes are there in the end. A write is lost if the final reads lack it for the whole time to recover.

use chaos_checker::Value as Recorded;
use chaos_node::commits::{Commit, Ledger, Write, state_in};
use chaos_node::{LOST_COMMIT, Nanos, Value, is_transaction, read_only};
use chaos_property::{Operation, Run, Verdict};
use std::collections::{BTreeMap, BTreeSet};

struct FinalRead<'a> {
    operation: &'a Operation<'a>,
    state: Value,
}

pub(super) fn is_final_read(run: &Run<'_>, operation: &Operation<'_>) -> bool {
    run.execution.phases.healed.is_some_and(|healed| invoked(operation) >= healed)
        && owned(&operation.call.value) == read_only(&owned(&operation.key()))
}

pub(super) fn check(run: &Run<'_>, is_strict: bool) -> Verdict {
    let (mut ledger, mut verdict) = (Ledger::new(is_strict), Verdict::Valid);
    let mut reads: BTreeMap<Value, Vec<FinalRead<'_>>> = BTreeMap::new();
    for (id, operation) in run.timeline.operations.iter().enumerate() {
        let Some(end) = operation.ok().filter(|end| is_transaction(&end.f)) else { continue };
        let (key, result) = (owned(&operation.key()), owned(&end.value));
        if !is_final_read(run, operation) {
            let node = end.node.as_ref().and_then(|node| node.parse().ok());
            let (invoked, acknowledged) = (invoked(operation), Nanos(end.time.0));
            ledger.record(Commit { id, invoked, acknowledged, node }, &result);
        } else if let Some(state) = state_in(&result, &key).cloned() {
            reads.entry(key).or_default().push(FinalRead { operation, state });
        } else {
            verdict = Verdict::Unknown(format!(
                "the final read of {key} returned {result} instead of its step"
            ));
        }
    }
    for (key, reads) in &reads {
        let Some(last) = reads.last() else { continue };
        let spans_wait = |read: &FinalRead<'_>| {
            invoked(read.operation) + run.terms.recovery <= invoked(last.operation)
        };
        let start = reads.iter().rposition(spans_wait);
        let window = &reads[start.unwrap_or(0)..];
        let Some(write) = missing_in_all(&ledger, key, window) else { continue };
        if start.is_some() {
            return lost(run, key, write, &window[0], last);
        }
        verdict = Verdict::Unknown(format!(
            "the final read of {key} lacks the committed value {}, and the run ended too early to \
             distinguish a lagging replica from a lost commit",
            write.value
        ));
    }
    verdict
}

/// The first write that was committed before these reads, and that each of them lacks.
fn missing_in_all<'a>(
    ledger: &'a Ledger,
    key: &Value,
    reads: &[FinalRead<'_>],
) -> Option<&'a Write> {
    let (first, later) = reads.split_first()?;
    let mut writes = ledger.missing(key, &first.state);
    writes.retain(|write| write.commit.acknowledged <= invoked(first.operation));
    for read in later {
        let missing = ledger.missing(key, &read.state);
        let missing: BTreeSet<_> = missing.iter().map(|write| &write.value).collect();
        writes.retain(|write| missing.contains(&write.value));
    }
    writes.first().copied()
}

fn lost(
    run: &Run<'_>,
    key: &Value,
    write: &Write,
    first: &FinalRead<'_>,
    last: &FinalRead<'_>,
) -> Verdict {
    let writer = &run.timeline.operations[write.commit.id];
    let summary = format!(
        "a committed transaction was lost: client {} wrote {} to {} at {:.3} s, but all final reads \
         from {:.3} s to {:.3} s lack it",
        writer.call.process,
        write.value,
        key.plain(),
        write.commit.acknowledged.as_secs_f64(),
        invoked(first.operation).as_secs_f64(),
        invoked(last.operation).as_secs_f64(),
    );
    Verdict::contradicted(LOST_COMMIT, summary, &[writer, last.operation])
}

fn invoked(operation: &Operation<'_>) -> Nanos {
    Nanos(operation.call.time.0)
}

fn owned(value: &Recorded) -> Value {
    match value {
        Recorded::Nil => Value::Nil,
        Recorded::Bool(flag) => Value::Bool(*flag),
        Recorded::Int(number) => Value::Int(*number),
        Recorded::Text(text) => text.as_str().into(),
        Recorded::List(items) => Value::List(items.iter().map(owned).collect()),
    }
}

#[cfg(test)]
mod tests {
    use chaos_checker::transactions::Level;
    use chaos_checker::{Budget, EventType, Value};
    use chaos_node::Nanos;
    use chaos_property::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_property::{Run, Terms, Timeline, Verdict};

    /// Transactions with their nodes, one after the other, and then the results of final reads of `x`, a second apart.
    /// The time to recover is 2 s. Node 0 does not respond.
    fn verdict(level: Level, transactions: &[(u16, &str)], states: &[&str]) -> Verdict {
        let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
        let read = |state| parse(&format!(r#"[["r","x",{state}]]"#));
        let mut execution = Clients::execution(|clients| {
            for (at, (node, steps)) in (0..).step_by(10).zip(transactions) {
                let result = if *node == 0 { Err(EventType::Info) } else { Ok(parse(steps)) };
                clients.did(at, (at, at + 1), ("txn", "x", parse(steps)), result).by(*node);
            }
            for (at, state) in (1000..).step_by(1000).zip(states) {
                clients.did(1, (at, at + 1), ("txn", "x", read("null")), Ok(read(state)));
            }
        });
        execution.phases.healed = Some(Nanos::from_secs(1));
        let terms = Terms { recovery: Nanos::from_secs(2), ..Terms::default() };
        let (timeline, budget) = (&Timeline::of(&execution), &Budget::default());
        crate::check(&Run { execution: &execution, timeline, terms, budget }, level)
    }

    const APPENDS: [(u16, &str); 2] = [(1, r#"[["append","x",1]]"#), (2, r#"[["append","x",2]]"#)];
    const WRITES: [(u16, &str); 2] = [(1, r#"[["w","x",1]]"#), (1, r#"[["w","x",2]]"#)];

    #[test]
    fn each_level_names_a_lost_commit() {
        let update = [WRITES[0], (2, r#"[["r","x",1],["w","x",2]]"#)];
        for level in Level::ALL {
            for (transactions, kept, damaged) in [
                (APPENDS, "[1,2]", &["[]", "null", "[1]", "[2]"][..]),
                (WRITES, "2", &["null", "1"]),
                (update, "2", &["1"]),
            ] {
                is_valid(&verdict(level, &transactions, &[kept]));
                for state in damaged {
                    let found = verdict(level, &transactions, &[kept, state, state, state]);
                    assert_eq!(invalid(found).flaw, "lost-commit", "{level}: {state}");
                }
            }
        }
    }

    #[test]
    fn late_is_not_lost() {
        for (transactions, new) in [(APPENDS, "[1,2]"), (WRITES, "2")] {
            let states = ["null", "null", "null", "null", new];
            is_valid(&verdict(Level::Serializable, &transactions, &states));
            let stale = invalid(verdict(Level::StrictSerializable, &transactions, &states));
            assert_eq!(stale.flaw, "G-single-realtime");
            let cut_short = verdict(Level::Serializable, &transactions, &["null"]);
            assert!(matches!(cut_short, Verdict::Unknown(why) if why.contains("too early")));
        }
    }

    #[test]
    fn only_strict_serializability_orders_blind_writes_at_different_nodes() {
        let writes = [WRITES[0], (2, WRITES[1].1)];
        is_valid(&verdict(Level::Serializable, &writes, &["1"; 3]));
        let lost = invalid(verdict(Level::StrictSerializable, &writes, &["1"; 3]));
        assert_eq!(lost.flaw, "lost-commit");
    }

    #[test]
    fn an_indeterminate_write_may_take_effect_late_or_never() {
        for state in ["1", "2"] {
            let writes = [(0, WRITES[0].1), WRITES[1]];
            is_valid(&verdict(Level::StrictSerializable, &writes, &[state; 3]));
        }
    }

    #[test]
    fn final_reads_alone_are_no_evidence() {
        let found = verdict(Level::Serializable, &[(0, WRITES[0].1)], &["null"]);
        is_unknown(&found, "no transaction was committed");
    }
}

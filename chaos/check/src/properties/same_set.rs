//! Broadcasts and sets that only grow: in the end every node has every value that was acknowledged or that
//! any node has shown. No node shows a value twice, or one that no client added.

use super::excuses::may_undo;
use super::flaws::{LOST_WRITE, MISSING_WRITE, and_others, ranked, worst};
use super::last_reads::{LastReads, by_key, last_reads, node};
use chaos_checker::Value;
use chaos_checker::maelstrom::guarantees::set::{Known, Set, Unexplained};
use chaos_client::INITIAL_STATE;
use chaos_consensus::evidence::At;
use chaos_consensus::evidence::listed;
use chaos_node::Nanos;
use chaos_property::{Definition, Operation, Run, Timeline, Verdict};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "same-set",
    about: "in the end every node has every value, once",
    demands: "Once faults are over and nodes had time to agree, each node must have every value that was \
        acknowledged or that any node has shown. No node may show a value twice, or one that no client added.",
    source: "Maelstrom, broadcast and g-set",
    timed: true,
    check: |run| worst(verdicts(run)),
};

/// What clients did with one key.
struct Key<'a> {
    set: Set<'a, Operation<'a>>,
    /// By value.
    removes: FxHashMap<&'a Value, Vec<Operation<'a>>>,
}

/// A value that some last reads of its key lack.
struct Loss<'a> {
    add: Operation<'a>,
    /// When clients first knew of it.
    since: Nanos,
    flaw: &'static str,
}

/// The flaws of a loss, by whether its add was acknowledged and whether any node has the value.
pub(crate) const LOSSES: [&str; 4] = [LOST_WRITE, MISSING_WRITE, "lost-value", "missing-value"];

pub(crate) fn verdicts(run: &Run<'_>) -> Vec<Verdict> {
    let mut all = Vec::new();
    let keys = by_key(run.timeline).into_iter().map(|(key, own)| (key, Key::of(&own, &mut all)));
    let keys: BTreeMap<_, _> = keys.collect();
    match last_reads(run) {
        Ok(last) => {
            let losses =
                keys.iter().flat_map(|(key, set)| set.losses(last.of_key(key), last.healed));
            let mut losses: Vec<_> = losses.collect();
            losses.sort_by_key(|loss| (loss.since, &loss.add.call.value));
            for flaw in LOSSES {
                let alike: Vec<_> = losses.iter().filter(|loss| loss.flaw == flaw).collect();
                all.extend(alike.first().map(|first| missing(first, &last, alike.len())));
            }
            all.extend(last.unread(keys.keys()));
        }
        Err(reason) => all.push(Verdict::Unknown(reason)),
    }
    if !run.timeline.operations.iter().any(is_add) {
        all.push(Verdict::Unknown("no client added a value".to_owned()));
    }
    ranked(all)
}

impl<'a> Key<'a> {
    /// Adds a violation for each way in which a read has a value that no add explains.
    fn of(operations: &[Operation<'a>], violations: &mut Vec<Verdict>) -> Key<'a> {
        let adds = operations.iter().filter(|it| is_add(it));
        let mut set = Set::new(adds.map(|add| (&add.call.value, *add)));
        // Data from before the run may repeat itself, or equal what a client adds.
        let initial = operations.iter().filter(|it| node(it) == INITIAL_STATE);
        let initial: FxHashSet<&Value> = initial.map(|it| &it.call.value).collect();
        let mut reported = FxHashSet::default();
        for read in reads(operations) {
            let new = values(&read).iter().filter(|value| !initial.contains(value));
            if set.read(read, new.clone()).is_ok() {
                continue;
            }
            // `Set::read` stops at its first error, so it gets each value again by itself.
            let mut copies: FxHashMap<&Value, usize> = FxHashMap::default();
            for value in new.clone() {
                *copies.entry(value).or_default() += 1;
            }
            for value in new {
                let copies = std::iter::repeat_n(value, copies.remove(value).unwrap_or(0));
                if let Err((value, why)) = set.read(read, copies)
                    && reported.insert(std::mem::discriminant(&why))
                {
                    violations.push(unexplained(&read, value, why));
                }
            }
        }
        let mut removes: FxHashMap<_, Vec<_>> = FxHashMap::default();
        for remove in operations.iter().filter(|it| it.call.f == "remove") {
            removes.entry(&remove.call.value).or_default().push(*remove);
        }
        Key { set, removes }
    }

    /// The values that clients knew of before the faults ended, and that one of these reads lacks.
    fn losses(&self, reads: &[(&str, Operation<'a>)], healed: Nanos) -> Vec<Loss<'a>> {
        let since = |known: &Known<'a, Operation<'a>>| {
            let witnesses = known.read.into_iter().chain([known.add]);
            witnesses.filter_map(|it| Some(Nanos(it.ok()?.time.0))).min().unwrap_or(Nanos::MAX)
        };
        let mut lost = BTreeMap::new();
        // A value may have several adds, of which an acknowledged one counts.
        for is_acknowledged in [true, false] {
            for (_, read) in reads {
                let missing = self.set.missing_from(values(read), |known| {
                    let mut removes = self.removes.get(known.element).into_iter().flatten();
                    known.add.ok().is_some() == is_acknowledged
                        && since(known) <= healed
                        && !removes.any(|it| may_undo(it, &known.add, read))
                });
                for known in missing {
                    lost.entry(known.element).or_insert(known);
                }
            }
        }
        if lost.is_empty() {
            return Vec::new();
        }
        let kept: FxHashSet<&Value> = reads.iter().flat_map(|(_, read)| values(read)).collect();
        let [lost_write, missing_write, lost_value, missing_value] = LOSSES;
        let loss = |known: &Known<'a, Operation<'a>>| {
            let flaw = match (known.add.ok().is_some(), kept.contains(known.element)) {
                (true, false) => lost_write,
                (true, true) => missing_write,
                (false, false) => lost_value,
                (false, true) => missing_value,
            };
            Loss { add: known.add, since: since(known), flaw }
        };
        lost.values().map(loss).collect()
    }
}

fn is_add(operation: &Operation<'_>) -> bool {
    operation.call.f != "read" && operation.call.f != "remove"
}

fn reads<'a>(operations: &[Operation<'a>]) -> impl Iterator<Item = Operation<'a>> {
    let reads = operations.iter().filter(|operation| operation.call.f == "read");
    reads.filter(|read| read.ok().is_some()).copied()
}

fn values<'a>(read: &Operation<'a>) -> &'a [Value] {
    read.ok().and_then(|end| end.value.as_list()).unwrap_or_default()
}

/// When clients first knew of each value.
fn known<'a>(operations: &[Operation<'a>]) -> BTreeMap<&'a Value, Nanos> {
    let mut known = BTreeMap::new();
    for operation in operations {
        let Some(end) = operation.ok() else { continue };
        let shown = match is_add(operation) {
            true => std::slice::from_ref(&operation.call.value),
            false => values(operation),
        };
        for value in shown {
            let first = known.entry(value).or_insert(Nanos(end.time.0));
            *first = (*first).min(Nanos(end.time.0));
        }
    }
    known
}

/// For each value that was acknowledged, how long some read still lacked it.
pub(crate) fn until_everywhere(timeline: &Timeline<'_>) -> Vec<Nanos> {
    by_key(timeline).values().flat_map(|operations| lacked(operations)).collect()
}

fn lacked(operations: &[Operation<'_>]) -> Vec<Nanos> {
    let known = known(operations);
    let mut lacked: Vec<Nanos> = vec![Nanos::ZERO; known.len()];
    for read in reads(operations) {
        let set: FxHashSet<&Value> = values(&read).iter().collect();
        let time = Nanos(read.call.time.0);
        for ((value, since), lacked) in known.iter().zip(&mut lacked) {
            if *since < time && !set.contains(*value) {
                *lacked = (*lacked).max(time.saturating_sub(*since));
            }
        }
    }
    lacked
}

fn unexplained(read: &Operation<'_>, value: &Value, why: Unexplained<Operation<'_>>) -> Verdict {
    let (flaw, what, add) = match &why {
        Unexplained::Invented => {
            ("invented-value", format!("has {value}, which no client added"), None)
        }
        Unexplained::Early(add) => {
            ("invented-value", format!("had {value} before a client added it"), Some(add))
        }
        Unexplained::Failed(add) => {
            let what = format!("has {value}, although `{} {value}` failed for certain", add.call.f);
            ("failed-value", what, Some(add))
        }
        Unexplained::Repeated(add) => {
            ("duplicate-value", format!("returned {value} twice in one read"), Some(add))
        }
    };
    let evidence: Vec<_> = add.into_iter().chain([read]).collect();
    Verdict::contradicted(flaw, format!("{} {what}", node(read)), &evidence)
}

/// `alike` is the number of losses with this flaw in all keys.
fn missing(Loss { add, flaw, .. }: &Loss<'_>, last: &LastReads<'_>, alike: usize) -> Verdict {
    let value = &add.call.value;
    let (has, lacks): (Vec<_>, Vec<_>) =
        last.of_key(&add.key()).iter().partition(|(_, read)| values(read).contains(value));
    let names = |part: &[&(&str, Operation<'_>)]| -> String {
        listed(&part.iter().map(|(node, _)| *node).collect::<Vec<_>>())
    };
    let fate = match add.ok() {
        Some(end) => format!("{} acknowledged it at {}", node(add), At(Nanos(end.time.0))),
        None => "a node had shown it without acknowledging it".to_owned(),
    };
    let verb = if lacks.len() == 1 { "does" } else { "do" };
    let more = and_others(alike, "value", add.ok().is_some());
    let (lacking, having) = (names(&lacks), names(&has));
    let summary = match has.is_empty() {
        true => format!(
            "`{} {value}` is lost: {fate}, but no node has it {}{more}",
            add.call.f,
            last.when()
        ),
        false => format!(
            "`{} {value}` did not reach every node: {fate}, but {lacking} {verb} not have it {}, unlike \
             {having}{more}",
            add.call.f,
            last.when()
        ),
    };
    let reads = lacks.iter().map(|(_, read)| read);
    Verdict::contradicted(flaw, summary, &std::iter::once(add).chain(reads).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::properties::last_reads::tests::{flaws, judged, unsettled};
    use crate::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_checker::{EventType, Value};

    fn list(values: &[i64]) -> Result<Value, EventType> {
        Ok(Value::list(values.iter().map(|value| Value::Int(*value))))
    }

    /// Adds 1, 2 and 3 at n1. The second one times out, and the third one fails.
    fn add(clients: &mut Clients) -> &mut Clients {
        let info = Err(EventType::Info);
        clients.did(0, (10, 20), ("broadcast", "", 1.into()), Ok(Value::Nil)).by(1);
        clients.did(0, (30, 40), ("broadcast", "", 2.into()), info).by(1);
        clients.did(0, (50, 60), ("broadcast", "", 3.into()), Err(EventType::Fail)).by(1)
    }

    fn read(clients: &mut Clients, at: u64, node: u16, values: &[i64]) {
        clients.did(9, (at, at + 1), ("read", "", Value::Nil), list(values)).by(node);
    }

    #[test]
    fn nodes_may_differ_until_they_had_time_to_agree() {
        is_valid(&judged(&PROPERTY, |clients| {
            read(add(clients), 70, 2, &[]);
            read(clients, 1_200, 1, &[1]);
            read(clients, 1_300, 2, &[1]);
        }));
    }

    #[test]
    fn a_value_in_doubt_must_be_everywhere_once_it_was_seen() {
        let violation = invalid(judged(&PROPERTY, |clients| {
            read(add(clients), 70, 2, &[2]);
            read(clients, 1_200, 1, &[2, 1]);
            read(clients, 1_300, 2, &[1]);
        }));
        let wanted = "`broadcast 2` did not reach every node: a node had shown it without acknowledging it, \
                      but n2 does not have it 0.100 s after the last fault, unlike n1";
        assert_eq!(
            (violation.flaw.as_str(), violation.summary.as_str()),
            ("missing-value", wanted)
        );
    }

    #[test]
    fn a_lost_value_is_named_with_those_that_have_it() {
        let violation = invalid(judged(&PROPERTY, |clients| {
            read(add(clients), 1_200, 1, &[1]);
            read(clients, 1_300, 2, &[]);
            read(clients, 1_400, 3, &[]);
        }));
        let wanted = "`broadcast 1` did not reach every node: n1 acknowledged it at 0.020 s, but n2 and n3 do \
                      not have it 0.100 s after the last fault, unlike n1";
        assert_eq!(violation.summary, wanted);
        assert_eq!(violation.events.len(), 6, "the call, the two reads, and their ends");
    }

    #[test]
    fn a_value_that_no_node_has_is_lost() {
        let violation = invalid(judged(&PROPERTY, |clients| {
            add(clients).did(0, (70, 80), ("broadcast", "", 4.into()), Ok(Value::Nil)).by(2);
            read(clients, 1_200, 1, &[]);
        }));
        let wanted = "`broadcast 1` is lost: n1 acknowledged it at 0.020 s, but no node has it 0.100 s after \
                      the last fault; so it is with 1 more acknowledged value";
        assert_eq!((violation.flaw.as_str(), violation.summary.as_str()), ("lost-write", wanted));
    }

    #[test]
    fn invented_failed_and_repeated_values_are_found() {
        let flaw = |values: &[i64]| {
            let violation = invalid(judged(&PROPERTY, |clients| read(add(clients), 70, 2, values)));
            (violation.flaw, violation.summary)
        };
        assert_eq!(flaw(&[7]), ("invented-value".into(), "n2 has 7, which no client added".into()));
        let failed = "n2 has 3, although `broadcast 3` failed for certain";
        assert_eq!(flaw(&[1, 3]), ("failed-value".into(), failed.into()));
        let twice = "n2 returned 1 twice in one read";
        assert_eq!(flaw(&[1, 2, 1]), ("duplicate-value".into(), twice.into()));
    }

    /// Adds 1 to the key `a` and 2 to `b`, and reads both at the end.
    fn two_keys(a: &[i64], b: Option<&[i64]>) -> chaos_property::Verdict {
        judged(&PROPERTY, |clients| {
            clients.did(0, (10, 20), ("add", "a", 1.into()), Ok(Value::Nil)).by(1);
            clients.did(0, (30, 40), ("add", "b", 2.into()), Ok(Value::Nil)).by(1);
            clients.did(9, (1_200, 1_201), ("read", "a", Value::Nil), list(a)).by(1);
            if let Some(b) = b {
                clients.did(9, (1_300, 1_301), ("read", "b", Value::Nil), list(b)).by(1);
            }
        })
    }

    #[test]
    fn a_lost_write_comes_first_and_hides_no_other_flaw() {
        let found = flaws(&PROPERTY, |clients| {
            add(clients).did(0, (70, 80), ("broadcast", "", 4.into()), Ok(Value::Nil)).by(1);
            read(clients, 90, 1, &[1, 1, 7, 2, 4]);
            read(clients, 1_200, 1, &[1]);
            read(clients, 1_300, 2, &[]);
        });
        let wanted = "lost-write missing-write duplicate-value invented-value lost-value";
        assert_eq!(found.join(" "), wanted);
    }

    #[test]
    fn the_losses_of_all_keys_are_counted() {
        let summary = invalid(two_keys(&[], Some(&[]))).summary;
        assert!(summary.ends_with("1 more acknowledged value"), "{summary}");
    }

    #[test]
    fn each_key_is_a_set_of_its_own() {
        is_valid(&two_keys(&[1], Some(&[2])));
        assert_eq!(invalid(two_keys(&[1], Some(&[]))).flaw, "lost-write");
        assert_eq!(invalid(two_keys(&[1, 2], Some(&[2]))).flaw, "invented-value");
        is_unknown(
            &two_keys(&[1], None),
            "no node responded to a read of \"b\" after the last fault",
        );
    }

    #[test]
    fn a_removed_value_is_not_lost() {
        let after = |removal| {
            judged(&PROPERTY, |clients| {
                add(clients).did(0, (70, 80), ("remove", "", 1.into()), removal).by(1);
                read(clients, 1_200, 1, &[]);
            })
        };
        is_valid(&after(Ok(Value::Bool(true))));
        is_valid(&after(Err(EventType::Info)));
        assert_eq!(invalid(after(Err(EventType::Fail))).flaw, "lost-write");
    }

    #[test]
    fn without_last_reads_nothing_is_decided() {
        let early = judged(&PROPERTY, |clients| read(add(clients), 70, 2, &[]));
        is_unknown(&early, "no node responded to a read after the last fault");
        let silent = judged(&PROPERTY, |clients| read(clients, 1_200, 2, &[]));
        is_unknown(&silent, "no client added a value");
        is_unknown(&unsettled(&PROPERTY), "the run ended before the time to settle was over");
    }

    #[test]
    fn a_value_cannot_be_read_before_it_is_added() {
        let violation = invalid(judged(&PROPERTY, |clients| read(add(clients), 5, 2, &[1])));
        assert_eq!(violation.summary, "n2 had 1 before a client added it");
    }

    #[test]
    fn a_remove_before_the_add_or_after_the_read_excuses_nothing() {
        let with = |at: u64, result| {
            judged(&PROPERTY, |clients| {
                clients.did(1, (at, at + 1), ("remove", "", 1.into()), result).by(1);
                read(add(clients), 1_200, 1, &[]);
            })
        };
        assert_eq!(invalid(with(5, Ok(Value::Nil))).flaw, "lost-write");
        assert_eq!(invalid(with(1_300, Err(EventType::Info))).flaw, "lost-write");
        is_valid(&with(5, Err(EventType::Info)));
    }
}

//! A snapshot shows one instant (§3.4).
//!
//! `snapshot` returns the snapshot's number, and `read-snapshot` that number with a file of it:
//! `[snapshot, [file, [[chunk, offset, text], …]]]`, or `[snapshot, nil]`. The instant lies between
//! call and return of the snapshot. So it has every record that was acknowledged before the call,
//! and none whose append was called after the return. If it has a record, it also has all records
//! that were acknowledged before the append of that one was called, in whichever files. After
//! failed appends the replicas of a snapshot may differ, as in the paper.
//!
//! A new snapshot replaces the one before, and nothing deletes snapshots. So a read must not show
//! an older snapshot than the last one that was acknowledged before its call, and `nil` only if
//! none was.

use super::{answer, record};
use chaos_checker::Value;
use chaos_property::{Definition, Operation, Timeline, Verdict};
use std::collections::BTreeMap;

pub(super) static PROPERTY: Definition = Definition {
    name: "snapshot",
    about: "a snapshot shows one instant between its call and its return",
    demands: "A file's snapshot must have all records acknowledged before the snapshot began, and \
        none appended after it ended. If it has a record, it must have all that were acknowledged earlier.",
    source: "The Google File System §3.4",
    timed: false,
    check: |run| check(run.timeline),
};

/// A read of a file of a snapshot.
struct Seen<'a> {
    read: &'a Operation<'a>,
    snapshot: i64,
    /// The number of the file that was copied, and its records.
    file: Option<(i64, &'a [Value])>,
}

fn check(timeline: &Timeline<'_>) -> Verdict {
    let of = |f: &str| -> Vec<&Operation<'_>> {
        timeline.operations.iter().filter(|done| done.call.f == f).collect()
    };
    let (appends, snapshots, looks) = (of("append"), of("snapshot"), of("read-snapshot"));
    let number = |done: &&'_ Operation<'_>| done.ok()?.value.as_int();
    let made: BTreeMap<i64, &Operation<'_>> =
        snapshots.into_iter().filter_map(|done| Some((number(&done)?, done))).collect();
    if looks.iter().all(|look| look.ok().is_none()) {
        return Verdict::Unknown("no snapshot was read".to_owned());
    }
    if let Some((snapshot, look)) = looks.iter().find_map(|look| Some((gone(&made, look)?, look))) {
        return forgotten(snapshot, look);
    }
    let reads: Vec<Seen<'_>> = looks.iter().filter_map(|look| seen(look)).collect();
    // Of the appends that each snapshot shows, the one that was called last, with the read that
    // found it.
    let mut latest: BTreeMap<i64, (&Operation<'_>, &Operation<'_>)> = BTreeMap::new();
    for seen in &reads {
        let snapshot = made.get(&seen.snapshot);
        for append in appends.iter().filter(|append| has(seen, append)) {
            if let Some(snapshot) = snapshot.filter(|snapshot| snapshot.is_before(append)) {
                return too_new(snapshot, append, seen.read);
            }
            let last = latest.entry(seen.snapshot).or_insert((append, seen.read));
            if last.0.call.index < append.call.index {
                *last = (append, seen.read);
            }
        }
    }
    for seen in &reads {
        let missing = |before: &Operation<'_>| {
            let lacks = |append: &&&Operation<'_>| append.is_before(before) && lacks(seen, append);
            appends.iter().find(lacks).copied()
        };
        if let Some(snapshot) = made.get(&seen.snapshot)
            && let Some(append) = missing(snapshot)
        {
            return lost(append, snapshot, seen.read);
        }
        if let Some((later, other)) = latest.get(&seen.snapshot)
            && let Some(append) = missing(later)
        {
            return torn(append, later, other, seen.read);
        }
    }
    Verdict::Valid
}

fn seen<'a>(read: &'a Operation<'a>) -> Option<Seen<'a>> {
    let (snapshot, rest) = answer(read)?;
    let file = match rest.first()?.as_list() {
        Some([file, Value::List(records)]) => Some((file.as_int()?, &records[..])),
        _ => None,
    };
    Some(Seen { read, snapshot, file })
}

/// The snapshot that the read should have shown, if it shows an older one or none.
fn gone<'a>(
    made: &BTreeMap<i64, &'a Operation<'a>>,
    look: &Operation<'_>,
) -> Option<&'a Operation<'a>> {
    let shown = match look.ok()?.value {
        Value::Nil => None,
        _ => Some(answer(look)?.0),
    };
    let newer = |(number, snapshot): &(&i64, &&Operation<'_>)| {
        shown.is_none_or(|shown| shown < **number) && snapshot.is_before(look)
    };
    made.iter().find(newer).map(|(_, snapshot)| *snapshot)
}

/// Whether the read shows a record of this append, at any place.
fn has(seen: &Seen<'_>, append: &Operation<'_>) -> bool {
    let text =
        |record: &Value| record.as_list().and_then(<[Value]>::last) == Some(&append.call.value);
    let records = seen.file.map_or_default(|(_, records)| records);
    records.iter().any(text)
}

/// Whether the read is of the append's file, but does not show the record at its place.
fn lacks(seen: &Seen<'_>, append: &Operation<'_>) -> bool {
    let (Some((file, records)), Some((of, _))) = (seen.file, answer(append)) else {
        return false;
    };
    let due = record(append);
    file == of && !records.iter().filter_map(Value::as_list).any(|held| held == due.as_slice())
}

fn forgotten(snapshot: &Operation<'_>, look: &Operation<'_>) -> Verdict {
    let number = snapshot.ok().map_or_default(|ok| ok.value.to_string());
    let summary = format!("snapshot {number} was acknowledged, but a later read does not find it");
    Verdict::contradicted("snapshot-lost", summary, &[snapshot, look])
}

fn too_new(snapshot: &Operation<'_>, append: &Operation<'_>, read: &Operation<'_>) -> Verdict {
    let summary = format!(
        "a snapshot has the record {}, whose append was called after the snapshot was acknowledged",
        append.call.value
    );
    Verdict::contradicted("record-too-new", summary, &[snapshot, append, read])
}

fn lost(append: &Operation<'_>, snapshot: &Operation<'_>, read: &Operation<'_>) -> Verdict {
    let summary = format!(
        "a snapshot lacks the record {}, which was acknowledged before the snapshot was called",
        append.call.value
    );
    Verdict::contradicted("record-missing", summary, &[append, snapshot, read])
}

fn torn(
    append: &Operation<'_>,
    later: &Operation<'_>,
    other: &Operation<'_>,
    read: &Operation<'_>,
) -> Verdict {
    let summary = format!(
        "a snapshot has the record {} and lacks {}, which was acknowledged before",
        later.call.value, append.call.value
    );
    Verdict::contradicted("two-instants", summary, &[append, later, other, read])
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_checker::{EventType, Value};
    use chaos_property::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_property::{Timeline, Verdict};

    fn judged(script: impl FnOnce(&mut Clients)) -> Verdict {
        check(&Timeline::of(&Clients::execution(script)))
    }

    fn appends(clients: &mut Clients, time: (u64, u64), key: &str, (text, at): (&str, i64)) {
        let place = Value::list([1.into(), 0.into(), at.into()]);
        clients.did(time.0, time, ("append", key, text.into()), Ok(place));
    }

    fn snapshot(clients: &mut Clients, time: (u64, u64), number: i64) {
        clients.did(time.0, time, ("snapshot", "x", Value::Nil), Ok(number.into()));
    }

    fn reads(clients: &mut Clients, time: (u64, u64), key: &str, records: &[(i64, &str)]) {
        let record =
            |(at, text): &(i64, &str)| Value::list([0.into(), (*at).into(), (*text).into()]);
        let file = Value::list([1.into(), Value::list(records.iter().map(record))]);
        let answer = Value::list([1.into(), file]);
        clients.did(time.0, time, ("read-snapshot", key, Value::Nil), Ok(answer));
    }

    #[test]
    fn a_concurrent_append_may_be_missing_or_there_twice() {
        for records in [&[(0, "1,")][..], &[(0, "1,"), (9, "2,"), (5, "2,")]] {
            is_valid(&judged(|clients| {
                appends(clients, (1, 2), "x", ("1,", 0));
                appends(clients, (3, 9), "x", ("2,", 5));
                snapshot(clients, (4, 6), 1);
                appends(clients, (7, 8), "x", ("3,", 5));
                reads(clients, (10, 11), "x", records);
            }));
        }
    }

    #[test]
    fn appends_to_another_file_do_not_count() {
        is_valid(&judged(|clients| {
            let place = Value::list([7.into(), 0.into(), 0.into()]);
            clients.did(0, (1, 2), ("append", "x", "1,".into()), Ok(place));
            snapshot(clients, (4, 6), 1);
            reads(clients, (10, 11), "x", &[]);
        }));
    }

    #[test]
    fn a_missing_record_is_found() {
        let violation = invalid(judged(|clients| {
            appends(clients, (1, 2), "x", ("1,", 0));
            snapshot(clients, (4, 6), 1);
            reads(clients, (10, 11), "x", &[(3, "1,")]);
        }));
        assert!(violation.summary.starts_with("a snapshot lacks the record \"1,\""));
        assert_eq!(violation.events, [0, 1, 2, 3, 4, 5]);
    }

    #[test]
    fn a_later_record_is_found() {
        let violation = invalid(judged(|clients| {
            snapshot(clients, (4, 6), 1);
            appends(clients, (7, 8), "x", ("1,", 0));
            reads(clients, (10, 11), "x", &[(0, "1,")]);
        }));
        assert!(violation.summary.starts_with("a snapshot has the record \"1,\""));
    }

    #[test]
    fn files_of_different_instants_are_found() {
        let violation = invalid(judged(|clients| {
            clients.did(0, (1, 20), ("snapshot", "x", Value::Nil), Err(EventType::Info));
            appends(clients, (3, 4), "x", ("1,", 0));
            appends(clients, (5, 6), "y", ("2,", 0));
            reads(clients, (10, 11), "x", &[]);
            reads(clients, (12, 13), "y", &[(0, "2,")]);
        }));
        let wanted = "a snapshot has the record \"2,\" and lacks \"1,\"";
        assert!(violation.summary.starts_with(wanted), "{}", violation.summary);
    }

    #[test]
    fn a_read_may_find_no_snapshot_until_one_was_acknowledged() {
        let none = |clients: &mut Clients, time| {
            clients.did(1, time, ("read-snapshot", "x", Value::Nil), Ok(Value::Nil));
        };
        is_valid(&judged(|clients| {
            none(clients, (1, 2));
            snapshot(clients, (3, 6), 1);
        }));
        let violation = invalid(judged(|clients| {
            snapshot(clients, (3, 6), 1);
            none(clients, (7, 8));
        }));
        let wanted = "snapshot 1 was acknowledged, but a later read does not find it";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn an_outdated_snapshot_is_found() {
        let violation = invalid(judged(|clients| {
            snapshot(clients, (3, 4), 1);
            snapshot(clients, (5, 6), 2);
            reads(clients, (7, 8), "x", &[]);
        }));
        assert!(violation.summary.starts_with("snapshot 2 was acknowledged"));
    }

    #[test]
    fn without_reads_nothing_is_decided() {
        is_unknown(&judged(|_| {}), "no snapshot was read");
    }
}

//! Acknowledged record appends are in the file at least once (§2.7, §3.3).
//!
//! `append` returns the file's number and where the record is, `[file, chunk, offset]`; `read`
//! returns the file's number and all its records, `[file, [[chunk, offset, text], …]]`. A read that
//! is called after an append was acknowledged must find that record at that place, whichever
//! replica it reads. And every record that it finds was appended before to that name, or to another
//! name that the file may have had. A renamed file keeps its number. Duplicates, records of failed
//! appends and gaps between records are allowed: that is what "at least once" means.

use super::{Renames, answer, record};
use chaos_checker::Value;
use chaos_property::{Definition, Operation, Timeline, Verdict};
use std::collections::{BTreeMap, BTreeSet};

pub(super) static PROPERTY: Definition = Definition {
    name: "record-append",
    about: "acknowledged appends are in the file, whole and at their offset",
    demands: "Every record whose append was acknowledged must be found by every later read, whole \
        and at its offset. No read may invent a record.",
    source: "The Google File System §2.7, §3.3",
    timed: false,
    check: |run| check(run.timeline),
};

/// When each text was first appended to each name.
type Appended<'a> = BTreeMap<(Option<&'a Value>, &'a Value), u64>;

fn check(timeline: &Timeline<'_>) -> Verdict {
    let of = |f: &'static str| timeline.operations.iter().filter(move |done| done.call.f == f);
    let renames = Renames::of(&timeline.operations);
    let mut appended = Appended::new();
    for append in of("append") {
        let name = (append.call.key.as_ref(), &append.call.value);
        appended.entry(name).or_insert(append.call.time.0);
    }
    let mut decided = false;
    for read in of("read") {
        let Some((file, [Value::List(records)])) = answer(read) else { continue };
        decided = true;
        let invented = |record: &&Value| !was_appended(&appended, &renames, read, record);
        if let Some(record) = records.iter().find(invented) {
            let key = read.key();
            let summary = format!("a read of {key} found {record}, which was never appended to it");
            return Verdict::contradicted("record-never-appended", summary, &[read]);
        }
        let records: BTreeSet<&[Value]> = records.iter().filter_map(Value::as_list).collect();
        let missing = |append: &&Operation<'_>| {
            let is_due = append.is_before(read) && answer(append).is_some_and(|(of, _)| of == file);
            is_due && !records.contains(record(append).as_slice())
        };
        if let Some(append) = of("append").find(missing) {
            return lost(append, read);
        }
    }
    match decided {
        true => Verdict::Valid,
        false => Verdict::Unknown("no file was read".to_owned()),
    }
}

/// Whether an append of the record was called before the read returned.
fn was_appended(
    appended: &Appended<'_>,
    renames: &Renames<'_>,
    read: &Operation<'_>,
    record: &Value,
) -> bool {
    let (Some(ok), Some(text)) = (read.ok(), record.as_list().and_then(<[Value]>::last)) else {
        return false;
    };
    let name = read.call.key.as_ref();
    let to = |name| appended.get(&(name, text)).is_some_and(|called| *called <= ok.time.0);
    to(name) || renames.names(name, ok.index).into_iter().any(to)
}

fn lost(append: &Operation<'_>, read: &Operation<'_>) -> Verdict {
    let (text, key) = (&append.call.value, append.key());
    let node = read.ok().and_then(|ok| ok.node.clone()).unwrap_or_default();
    let summary = format!(
        "the append of {text} to {key} was acknowledged, but a later read from {node} does not \
         find the record"
    );
    Verdict::contradicted("acknowledged-record-missing", summary, &[append, read])
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_checker::{EventType, Value};
    use chaos_property::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_property::{Timeline, Verdict};

    fn place(file: i64, offset: i64) -> Value {
        Value::list([file.into(), 0.into(), offset.into()])
    }

    fn records(file: i64, records: &[(i64, &str)]) -> Value {
        let record =
            |(at, text): &(i64, &str)| Value::list([0.into(), (*at).into(), (*text).into()]);
        Value::list([file.into(), Value::list(records.iter().map(record))])
    }

    fn judged(script: impl FnOnce(&mut Clients)) -> Verdict {
        check(&Timeline::of(&Clients::execution(script)))
    }

    #[test]
    fn a_file_that_was_renamed_keeps_its_records() {
        let judged = |renamed: bool, found: &[(i64, &str)]| {
            judged(|clients| {
                clients.did(0, (1, 2), ("append", "x", "1,".into()), Ok(place(7, 0)));
                if renamed {
                    clients.did(1, (3, 4), ("rename", "x", "y".into()), Ok(Value::Bool(true)));
                }
                clients.did(0, (5, 6), ("rename", "y", "z".into()), Err(EventType::Info));
                clients.did(1, (7, 8), ("read", "z", Value::Nil), Ok(records(7, found)));
            })
        };
        is_valid(&judged(true, &[(0, "1,")]));
        assert!(invalid(judged(true, &[])).summary.ends_with("does not find the record"));
        assert!(invalid(judged(false, &[(0, "1,")])).summary.ends_with("was never appended to it"));
    }

    #[test]
    fn a_file_may_be_renamed_while_it_is_read() {
        is_valid(&judged(|clients| {
            clients
                .did(0, (1, 9), ("read", "x", Value::Nil), Ok(records(7, &[(0, "1,")])))
                .did(1, (2, 3), ("rename", "x", "y".into()), Ok(Value::Bool(true)))
                .did(2, (4, 5), ("append", "y", "1,".into()), Ok(place(7, 0)));
        }));
    }

    #[test]
    fn duplicates_and_records_of_unfinished_appends_are_fine() {
        is_valid(&judged(|clients| {
            clients
                .did(0, (1, 2), ("append", "x", "1,".into()), Ok(place(1, 30)))
                .did(1, (3, 4), ("append", "x", "2,".into()), Err(EventType::Info))
                .did(2, (5, 9), ("append", "x", "3,".into()), Ok(place(1, 50)))
                .did(
                    3,
                    (6, 7),
                    ("read", "x", Value::Nil),
                    Ok(records(1, &[(10, "1,"), (20, "2,"), (30, "1,")])),
                );
        }));
    }

    #[test]
    fn a_new_file_of_the_same_name_starts_empty() {
        is_valid(&judged(|clients| {
            clients.did(0, (1, 2), ("append", "x", "1,".into()), Ok(place(1, 0))).did(
                0,
                (3, 4),
                ("read", "x", Value::Nil),
                Ok(records(2, &[])),
            );
        }));
    }

    #[test]
    fn a_missing_or_moved_record_is_found() {
        for found in [&[][..], &[(9, "1,")]] {
            let violation = invalid(judged(|clients| {
                clients
                    .did(0, (1, 2), ("append", "x", "1,".into()), Ok(place(1, 0)))
                    .did(1, (3, 4), ("read", "x", Value::Nil), Ok(records(1, found)))
                    .by(3);
            }));
            let wanted = "the append of \"1,\" to \"x\" was acknowledged, but a later read from n3 \
                          does not find the record";
            assert_eq!(violation.summary, wanted);
            assert_eq!(violation.events, [0, 1, 2, 3]);
        }
    }

    #[test]
    fn an_invented_record_is_found() {
        let violation = invalid(judged(|clients| {
            clients.did(0, (1, 2), ("append", "y", "1,".into()), Ok(place(1, 0))).did(
                1,
                (3, 4),
                ("read", "x", Value::Nil),
                Ok(records(1, &[(0, "1,")])),
            );
        }));
        assert!(violation.summary.ends_with("which was never appended to it"));
    }

    #[test]
    fn without_reads_nothing_is_decided() {
        is_unknown(&judged(|_| {}), "no file was read");
    }
}

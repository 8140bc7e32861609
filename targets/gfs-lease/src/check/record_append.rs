//! Acknowledged record appends are in the file at least once (§2.7, §3.3).
//!
//! `append` returns the file's number and where the record is, `[file, chunk, offset]`; `read`
//! returns the file's number and all its records, `[file, [[chunk, offset, text], …]]`. A read that
//! is called after an append was acknowledged must find that record at that place, whichever
//! replica it reads. And every record that it finds was appended before to that name, or to another
//! name that the file may have had. A renamed file keeps its number. Duplicates, records of failed
//! appends and gaps between records are allowed: that is what "at least once" means.
//!
//! With the client API `records`, files have no numbers, and places are optional: `append` returns an offset or
//! nothing, and `read` a list of texts or of pairs `[offset, text]`.

use super::{Renames, answer};
use chaos_checker::Value;
use chaos_property::{Definition, Operation, Timeline, Verdict};
use std::borrow::Cow;
use std::collections::BTreeMap;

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
type Appended<'a> = BTreeMap<(Option<&'a Value>, Cow<'a, Value>), u64>;

/// A file by its number, or else by its name.
#[derive(PartialEq)]
enum File<'a> {
    Numbered(i64),
    Named(Option<&'a Value>),
}

fn check(timeline: &Timeline<'_>) -> Verdict {
    let of = |f: &'static str| timeline.operations.iter().filter(move |done| done.call.f == f);
    let renames = Renames::of(&timeline.operations);
    let mut appended = Appended::new();
    for append in of("append") {
        let name = (append.call.key.as_ref(), as_text(&append.call.value));
        appended.entry(name).or_insert(append.call.time.0);
    }
    let acknowledged =
        Vec::from_iter(of("append").filter_map(|append| Some((append, placed(append)?))));
    let mut decided = false;
    for read in of("read") {
        let Some((file, records)) = found(read) else { continue };
        decided = true;
        let mut places = BTreeMap::<_, Vec<_>>::new();
        for record in records {
            let (text, place) =
                record.as_list().and_then(<[Value]>::split_last).unwrap_or((record, &[]));
            if !was_appended(&appended, &renames, read, text) {
                let key = read.key();
                let summary =
                    format!("a read of {key} found {record}, which was never appended to it");
                return Verdict::contradicted("record-never-appended", summary, &[read]);
            }
            places.entry(as_text(text)).or_default().push(place);
        }
        for (append, (own, place)) in &acknowledged {
            if *own != file || !append.is_before(read) {
                continue;
            }
            let is_there = |other: &&[Value]| {
                other.iter().map(as_text).eq(place.iter().map(as_text))
                    || other.is_empty()
                    || place.is_empty()
            };
            match places.get(&as_text(&append.call.value)) {
                Some(all) if all.iter().any(is_there) => {}
                Some(_) if matches!(file, File::Named(_)) => {
                    return lost(append, read, " at its offset");
                }
                _ => return lost(append, read, ""),
            }
        }
    }
    match decided {
        true => Verdict::Valid,
        false => Verdict::Unknown("no file was read".to_owned()),
    }
}

/// The file of an acknowledged append, and the place of its record, which is empty if it is unknown.
fn placed<'a>(append: &Operation<'a>) -> Option<(File<'a>, &'a [Value])> {
    let named = File::Named(append.call.key.as_ref());
    match &append.ok()?.value {
        Value::Nil => Some((named, &[])),
        offset @ Value::Int(_) => Some((named, std::slice::from_ref(offset))),
        _ => answer(append).map(|(file, place)| (File::Numbered(file), place)),
    }
}

/// The file of a successful read, and its records.
fn found<'a>(read: &Operation<'a>) -> Option<(File<'a>, &'a [Value])> {
    match (answer(read), &read.ok()?.value) {
        (Some((file, [Value::List(records)])), _) => Some((File::Numbered(file), records)),
        (_, Value::List(records)) => Some((File::Named(read.call.key.as_ref()), records)),
        (_, Value::Nil) => Some((File::Named(read.call.key.as_ref()), &[])),
        _ => None,
    }
}

/// A client program may return the record "7" as a number, and the offset 7 as a text.
fn as_text(record: &Value) -> Cow<'_, Value> {
    record.as_int().map_or(Cow::Borrowed(record), |number| Cow::Owned(number.to_string().into()))
}

/// Whether an append of the text was called before the read returned.
fn was_appended<'a>(
    appended: &Appended<'a>,
    renames: &Renames<'a>,
    read: &Operation<'a>,
    text: &'a Value,
) -> bool {
    let Some(ok) = read.ok() else { return false };
    let name = read.call.key.as_ref();
    let to = |name| appended.get(&(name, as_text(text))).is_some_and(|called| *called <= ok.time.0);
    to(name) || renames.names(name, ok.index).into_iter().any(to)
}

fn lost(append: &Operation<'_>, read: &Operation<'_>, place: &str) -> Verdict {
    let (text, key) = (&append.call.value, append.key());
    let node = read.ok().and_then(|ok| ok.node.clone()).unwrap_or_default();
    let summary = format!(
        "the append of {text} to {key} was acknowledged, but a later read from {node} does not \
         find the record{place}"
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
    fn a_program_may_leave_out_the_offsets() {
        let judged = |offset: Value, found: Value| {
            judged(|clients| {
                clients
                    .did(0, (1, 2), ("append", "x", "1".into()), Ok(offset))
                    .did(0, (3, 4), ("append", "y", "2".into()), Ok(Value::Nil))
                    .did(1, (5, 6), ("read", "x", Value::Nil), Ok(found));
            })
        };
        let at = |offset: i64| Value::list([Value::list([offset.into(), "1".into()])]);
        is_valid(&judged(Value::Nil, Value::list(["1".into(), 1.into()])));
        is_valid(&judged(8.into(), Value::list(["1".into()])));
        is_valid(&judged(8.into(), at(8)));
        for found in [at(9), Value::list([]), Value::Nil] {
            assert_eq!(invalid(judged(8.into(), found)).flaw, "acknowledged-record-missing");
        }
        let foreign = Value::list(["1".into(), "2".into()]);
        assert_eq!(invalid(judged(Value::Nil, foreign)).flaw, "record-never-appended");
    }

    #[test]
    fn without_reads_nothing_is_decided() {
        is_unknown(&judged(|_| {}), "no file was read");
    }
}

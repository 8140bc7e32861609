//! A shadow master shows a past state of the namespace (§5.1.3).
//!
//! `shadow-stat` returns `[record, age, file]` and `shadow-read` `[record, age, [file, records]]`,
//! with nil if there is no such file. `record` is the last record of the operation log that the
//! shadow knows, and `age` is how many milliseconds ago that was the end of the log, at most. So an
//! answer must be
//!
//! * *of a file that existed*: its creation under that name was called before;
//! * *not older than it says*: it includes everything that was acknowledged `age` before the call,
//!   also the records of a file;
//! * *a prefix of the one log*: files are numbered in the order of their creation, so a shadow that
//!   knows a file knows all files with lower numbers, and what is known at one record is known at
//!   all later ones.
//!
//! The check follows files by name, so it decides nothing if any file was renamed.

use super::{Renames, answer, record};
use chaos_checker::Value;
use chaos_property::{Definition, Operation, Timeline, Verdict};

pub(super) static PROPERTY: Definition = Definition {
    name: "shadow-reads",
    about: "a shadow master shows a past state, not older than it says",
    demands: "A shadow master must show a past state of the master's log, no older than \
        the age that it reports with the read.",
    source: "The Google File System §5.1.3",
    timed: false,
    check: |run| check(run.timeline),
};

/// An answer of a shadow master.
struct Seen<'a> {
    read: &'a Operation<'a>,
    position: i64,
    /// It must include everything that was acknowledged before this time.
    as_of: u64,
    file: Option<i64>,
    records: Option<&'a [Value]>,
}

/// What clients did to the namespace. Creations have the file's number, if it is known.
struct Past<'a> {
    creates: Vec<(Option<i64>, &'a Operation<'a>)>,
    deletes: Vec<&'a Operation<'a>>,
    appends: Vec<&'a Operation<'a>>,
}

fn check(timeline: &Timeline<'_>) -> Verdict {
    let all = &timeline.operations;
    if !Renames::of(all).0.is_empty() {
        return Verdict::Unknown("files were renamed".to_owned());
    }
    let past = Past::of(all);
    let mut reads: Vec<Seen<'_>> = all.iter().filter_map(Seen::of).collect();
    reads.sort_by_key(|seen| seen.position);
    let found = (reads.iter())
        .find_map(|seen| invented(&past, seen).or_else(|| late(&past, seen)))
        .or_else(|| torn(&past, &reads));
    match found {
        Some(violation) => violation,
        None if reads.is_empty() => Verdict::Unknown("no shadow master answered".to_owned()),
        None => Verdict::Valid,
    }
}

impl<'a> Past<'a> {
    fn of(all: &'a [Operation<'a>]) -> Past<'a> {
        let named =
            |f: &'static str| all.iter().filter(move |done| done.call.f == f && !done.failed());
        let number = |done: &'a Operation<'a>| (done.ok().and_then(|ok| ok.value.as_int()), done);
        // `false` means that the file existed already, or that there was nothing to delete.
        let changed = |done: &&Operation<'_>| done.ok().is_none_or(|ok| ok.value != false.into());
        Past {
            creates: named("create").filter(changed).map(number).collect(),
            deletes: named("delete").filter(changed).collect(),
            appends: named("append").filter(|done| done.ok().is_some()).collect(),
        }
    }

    /// The creation of the file of that number under the name that the read asks for.
    fn creation(&self, read: &Operation<'_>, file: i64) -> Option<&'a Operation<'a>> {
        let is_it = |(number, done): &&(Option<i64>, &'a Operation<'a>)| {
            *number == Some(file) && done.call.key == read.call.key
        };
        self.creates.iter().find(is_it).map(|(_, done)| *done)
    }

    /// Whether the answer is possible after this creation of a file of the name that it is about.
    fn covers(&self, seen: &Seen<'_>, number: i64, create: &Operation<'_>) -> bool {
        match seen.file {
            Some(file) => file >= number,
            None => self.deletes.iter().any(|delete| {
                delete.call.key == seen.read.call.key
                    && acknowledged(delete).is_none_or(|end| end >= create.call.time.0)
                    && delete.call.time.0 <= seen.until()
            }),
        }
    }
}

impl<'a> Seen<'a> {
    fn of(read: &'a Operation<'a>) -> Option<Seen<'a>> {
        if !matches!(read.call.f.as_str(), "shadow-stat" | "shadow-read") {
            return None;
        }
        let (position, rest) = answer(read)?;
        let [age, shown] = rest else { return None };
        let age = u64::try_from(age.as_int()?).ok()?.saturating_mul(1_000_000);
        let (file, records) = match shown {
            Value::List(content) => match &content[..] {
                [file, Value::List(records)] => (Some(file.as_int()?), Some(&records[..])),
                _ => return None,
            },
            other => (other.as_int(), None),
        };
        Some(Seen { read, position, as_of: read.call.time.0.saturating_sub(age), file, records })
    }

    /// When it was answered.
    fn until(&self) -> u64 {
        acknowledged(self.read).unwrap_or(u64::MAX)
    }
}

fn acknowledged(operation: &Operation<'_>) -> Option<u64> {
    operation.ok().map(|ok| ok.time.0)
}

/// A violation if the answer shows a file that was never created under that name.
fn invented(past: &Past<'_>, seen: &Seen<'_>) -> Option<Verdict> {
    let file = seen.file?;
    let key = seen.read.key();
    let violation = |rest: &str, operations: &[&Operation<'_>]| {
        let summary = format!("a shadow master showed file {file} as {key}, {rest}");
        Some(Verdict::contradicted("file-never-existed", summary, operations))
    };
    match past.creates.iter().find(|(number, _)| *number == Some(file)) {
        Some((_, create)) if create.call.key != seen.read.call.key => {
            violation("but that file has another name", &[create, seen.read])
        }
        Some((_, create)) if create.call.time.0 > seen.until() => {
            violation("before it was created", &[seen.read, create])
        }
        Some(_) => None,
        None => {
            let may = |(number, create): &(Option<i64>, &Operation<'_>)| {
                number.is_none()
                    && create.call.key == seen.read.call.key
                    && create.call.time.0 <= seen.until()
            };
            match past.creates.iter().any(may) {
                true => None,
                false => violation("which was never created", &[seen.read]),
            }
        }
    }
}

/// A violation if the answer misses something that was acknowledged before the time that it claims
/// to show.
fn late(past: &Past<'_>, seen: &Seen<'_>) -> Option<Verdict> {
    let key = seen.read.key();
    let due = |done: &Operation<'_>| {
        done.call.key == seen.read.call.key
            && acknowledged(done).is_some_and(|end| end < seen.as_of)
    };
    let violation = |what: String, done: &Operation<'_>| {
        let summary = format!(
            "a shadow master claimed to be at most {} ms behind, but {what}",
            seen.read.call.time.0.saturating_sub(seen.as_of) / 1_000_000
        );
        Some(Verdict::contradicted("older-than-claimed", summary, &[done, seen.read]))
    };
    for (number, create) in &past.creates {
        if let Some(number) = number.filter(|_| due(create))
            && !past.covers(seen, number, create)
        {
            let what = format!("lacked file {number}, which had been created as {key} before");
            return violation(what, create);
        }
    }
    let file = seen.file?;
    if let Some(create) = past.creation(seen.read, file) {
        let gone = past.deletes.iter().find(|delete| due(delete) && create.is_before(delete));
        if let Some(delete) = gone {
            let what = format!("showed file {file} of {key}, which had been deleted before");
            return violation(what, delete);
        }
    }
    let records = seen.records?;
    let lacks = |append: &&&Operation<'_>| {
        let of = answer(append).is_some_and(|(of, _)| of == file);
        of && due(append) && !records.iter().filter_map(Value::as_list).any(|r| r == record(append))
    };
    let append = past.appends.iter().find(lacks)?;
    violation(format!("lacked the record {} of {key}", append.call.value), append)
}

/// A violation if no single log explains all answers. Expects the answers in the order of their
/// records.
fn torn(past: &Past<'_>, reads: &[Seen<'_>]) -> Option<Verdict> {
    let violation = |summary: String, operations: &[&Operation<'_>]| {
        Some(Verdict::contradicted("contradicting-answers", summary, operations))
    };
    let mut highest: Option<&Seen<'_>> = None;
    for (index, seen) in reads.iter().enumerate() {
        let key = seen.read.key();
        let same = |other: &&Seen<'_>| {
            other.position == seen.position && other.read.call.key == seen.read.call.key
        };
        if let Some(other) = reads[..index].iter().rev().find(same)
            && other.file != seen.file
        {
            let position = seen.position;
            let summary =
                format!("shadow masters gave two different answers for {key} at record {position}");
            return violation(summary, &[other.read, seen.read]);
        }
        if highest.is_none_or(|highest| highest.file < seen.file) {
            highest = Some(seen);
        }
        let Some(known) = highest else { continue };
        let lacks = |(number, create): &&(Option<i64>, &Operation<'_>)| {
            create.call.key == seen.read.call.key
                && number.is_some_and(|number| {
                    Some(number) <= known.file && !past.covers(seen, number, create)
                })
        };
        if let Some((Some(number), create)) = past.creates.iter().find(lacks) {
            let summary = format!(
                "a shadow master knew file {} but not the older file {number}, which is {key}",
                known.file.unwrap_or_default()
            );
            return violation(summary, &[create, known.read, seen.read]);
        }
    }
    None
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

    fn creates(clients: &mut Clients, time: (u64, u64), key: &str, file: i64) {
        clients.did(time.0, time, ("create", key, Value::Nil), Ok(file.into()));
    }

    fn deletes(clients: &mut Clients, time: (u64, u64), key: &str) {
        clients.did(time.0, time, ("delete", key, Value::Nil), Ok(true.into()));
    }

    /// As of this record, so many milliseconds behind.
    fn shows(
        clients: &mut Clients,
        time: (u64, u64),
        key: &str,
        (position, age): (i64, i64),
        file: Option<i64>,
    ) {
        let file = file.map_or(Value::Nil, Value::from);
        let answer = Value::list([position.into(), age.into(), file]);
        clients.did(time.0, time, ("shadow-stat", key, Value::Nil), Ok(answer));
    }

    #[test]
    fn it_may_lag_as_much_as_it_says() {
        is_valid(&judged(|clients| {
            creates(clients, (1, 2), "x", 1);
            creates(clients, (3, 4), "y", 2);
            shows(clients, (10, 11), "x", (1, 8), Some(1));
            shows(clients, (12, 13), "y", (1, 9), None);
            deletes(clients, (14, 15), "x");
            shows(clients, (20, 21), "x", (1, 18), Some(1));
            shows(clients, (22, 23), "x", (3, 2), None);
        }));
        let violation = invalid(judged(|clients| {
            creates(clients, (1, 2), "x", 1);
            shows(clients, (10, 11), "x", (0, 7), None);
        }));
        let wanted = "a shadow master claimed to be at most 7 ms behind, but lacked file 1";
        assert!(violation.summary.starts_with(wanted), "{}", violation.summary);
    }

    #[test]
    fn a_deleted_file_must_disappear() {
        let violation = invalid(judged(|clients| {
            creates(clients, (1, 2), "x", 1);
            deletes(clients, (3, 4), "x");
            shows(clients, (10, 11), "x", (1, 5), Some(1));
        }));
        assert!(violation.summary.ends_with("which had been deleted before"));
    }

    #[test]
    fn files_that_never_existed_are_found() {
        let strange = |script: fn(&mut Clients)| invalid(judged(script)).summary;
        let nobody = strange(|clients| shows(clients, (1, 2), "x", (1, 0), Some(1)));
        assert!(nobody.ends_with("which was never created"), "{nobody}");
        let other = strange(|clients| {
            creates(clients, (1, 2), "y", 1);
            shows(clients, (3, 4), "x", (1, 0), Some(1));
        });
        assert!(other.ends_with("but that file has another name"), "{other}");
        let early = strange(|clients| {
            shows(clients, (1, 2), "x", (1, 0), Some(1));
            creates(clients, (3, 4), "x", 1);
        });
        assert!(early.ends_with("before it was created"), "{early}");
        is_valid(&judged(|clients| {
            clients.did(0, (1, 9), ("create", "x", Value::Nil), Err(EventType::Info));
            shows(clients, (3, 4), "x", (1, 0), Some(1));
        }));
    }

    #[test]
    fn one_log_must_explain_all_answers() {
        let violation = invalid(judged(|clients| {
            creates(clients, (1, 2), "x", 1);
            creates(clients, (3, 4), "y", 2);
            shows(clients, (10, 11), "y", (2, 20), Some(2));
            shows(clients, (12, 13), "x", (2, 20), None);
        }));
        let wanted = "a shadow master knew file 2 but not the older file 1";
        assert!(violation.summary.starts_with(wanted), "{}", violation.summary);
        let violation = invalid(judged(|clients| {
            creates(clients, (1, 2), "x", 1);
            deletes(clients, (3, 9), "x");
            shows(clients, (10, 11), "x", (2, 20), Some(1));
            shows(clients, (12, 13), "x", (2, 20), None);
        }));
        assert!(violation.summary.starts_with("shadow masters gave two"), "{}", violation.summary);
    }

    #[test]
    fn a_read_must_have_every_record_that_is_old_enough() {
        let reads = |age: i64| {
            judged(|clients| {
                creates(clients, (1, 2), "x", 1);
                let place = Value::list([1.into(), 0.into(), 0.into()]);
                clients.did(0, (3, 4), ("append", "x", "1,".into()), Ok(place));
                let file = Value::list([1.into(), Value::list([])]);
                let answer = Value::list([1.into(), age.into(), file]);
                clients.did(1, (10, 11), ("shadow-read", "x", Value::Nil), Ok(answer));
            })
        };
        is_valid(&reads(7));
        assert!(invalid(reads(5)).summary.ends_with("lacked the record \"1,\" of \"x\""));
    }

    #[test]
    fn without_answers_nothing_is_decided() {
        is_unknown(&judged(|_| {}), "no shadow master answered");
    }
}

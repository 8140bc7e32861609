//! Reads of a file's regions find what was written there (§2.7.1 and table 1).
//!
//! `write` takes `[offset, text]` and returns the file's number; `content` returns `[file, text]`,
//! with a point for each byte that was never written. After a write without concurrent ones its
//! region is *defined*: all of it is there. Concurrent writes leave it *consistent but undefined*:
//! a mixture, but the same for all readers. A failed write leaves it *inconsistent*. So
//!
//! * each byte is from a write that was called before, and that no later write, acknowledged before
//!   the read was called, has overwritten;
//! * two reads find the same byte where no write was under way between them and none ever failed.

use super::{Renames, answer};
use chaos_checker::Value;
use chaos_property::{Definition, Operation, Timeline, Verdict};

pub(super) static PROPERTY: Definition = Definition {
    name: "file-region",
    about: "reads find the last write, and all readers find the same",
    demands: "A read must not return a byte that an acknowledged write has overwritten. Two reads \
        must agree on bytes that nobody wrote between them.",
    source: "The Google File System §2.7.1",
    timed: false,
    check: |run| check(run.timeline),
};

/// A byte that was never written.
const NOTHING: u8 = b'.';

struct Write<'a> {
    done: &'a Operation<'a>,
    offset: usize,
    text: &'a [u8],
}

impl<'a> Write<'a> {
    /// None for other operations, and for writes that certainly did not happen.
    fn of(done: &'a Operation<'a>) -> Option<Write<'a>> {
        let is_write = done.call.f == "write" && !done.failed();
        match done.call.value.as_list().filter(|_| is_write)? {
            [Value::Int(offset), Value::Text(text)] => {
                Some(Write { done, offset: usize::try_from(*offset).ok()?, text: text.as_bytes() })
            }
            _ => None,
        }
    }

    /// The byte that it writes at this place.
    fn at(&self, place: usize) -> Option<u8> {
        self.text.get(place.checked_sub(self.offset)?).copied()
    }

    /// The file's number, if it was acknowledged.
    fn file(&self) -> Option<i64> {
        self.done.ok()?.value.as_int()
    }
}

struct Read<'a> {
    done: &'a Operation<'a>,
    file: i64,
    text: &'a [u8],
}

impl<'a> Read<'a> {
    fn of(done: &'a Operation<'a>) -> Option<Read<'a>> {
        let (file, rest) = answer(done).filter(|_| done.call.f == "content")?;
        match rest {
            [Value::Text(text)] => Some(Read { done, file, text: text.as_bytes() }),
            _ => None,
        }
    }

    fn at(&self, place: usize) -> u8 {
        self.text.get(place).copied().unwrap_or(NOTHING)
    }

    fn end(&self) -> u64 {
        self.done.ok().map_or(u64::MAX, |ok| ok.index)
    }
}

fn check(timeline: &Timeline<'_>) -> Verdict {
    let all = &timeline.operations;
    let writes: Vec<Write<'_>> = all.iter().filter_map(Write::of).collect();
    let reads: Vec<Read<'_>> = all.iter().filter_map(Read::of).collect();
    if reads.iter().all(|read| read.text.is_empty()) {
        return Verdict::Unknown("no written region was read".to_owned());
    }
    let renames = Renames::of(all);
    let mut before: Option<&Read<'_>> = None;
    for read in &reads {
        let names = renames.names(read.done.call.key.as_ref(), read.end());
        let is_own = |write: &&Write<'_>| names.contains(&write.done.call.key.as_ref());
        let own: Vec<&Write<'_>> = writes.iter().filter(is_own).collect();
        let most = own.iter().map(|write| write.offset + write.text.len()).max().unwrap_or(0);
        for place in 0..most.max(read.text.len()) {
            let here: Vec<&Write<'_>> =
                own.iter().copied().filter(|write| write.at(place).is_some()).collect();
            if let Some(over) = wrong(read, &here, place) {
                return wrong_byte(read, over, place);
            }
        }
        let last = before.replace(read);
        let last =
            last.filter(|last| last.file == read.file && last.done.call.key == read.done.call.key);
        if let Some(last) = last
            && let Some(place) = (0..most).find(|place| differs(last, read, &own, *place))
        {
            return inconsistent(last, read, place);
        }
    }
    Verdict::Valid
}

/// `Some` if no write explains the byte that the read found: with the last write that it should
/// have found, if there is one.
fn wrong<'a>(
    read: &Read<'_>,
    here: &[&'a Write<'a>],
    place: usize,
) -> Option<Option<&'a Write<'a>>> {
    let found = read.at(place);
    let due =
        |write: &&&Write<'_>| write.file() == Some(read.file) && write.done.is_before(read.done);
    let last = here.iter().filter(due).max_by_key(|write| write.done.call.index).copied();
    let explains = |write: &&Write<'_>| {
        let called = write.done.call.index < read.end();
        let overwrites = |over: &&Write<'_>| due(&over) && write.done.is_before(over.done);
        called && write.at(place) == Some(found) && !here.iter().any(overwrites)
    };
    let fine = (found == NOTHING && last.is_none()) || here.iter().any(explains);
    (!fine).then_some(last)
}

/// Whether two reads found different bytes although no write of that place was under way.
fn differs(one: &Read<'_>, two: &Read<'_>, own: &[&Write<'_>], place: usize) -> bool {
    let first = one.done.call.index.min(two.done.call.index);
    let outside = |write: &&Write<'_>| {
        let ended = write.done.ok().is_some_and(|ok| ok.index < first);
        ended || write.done.call.index > one.end().max(two.end())
    };
    let mut here = own.iter().filter(|write| write.at(place).is_some());
    one.at(place) != two.at(place) && here.all(outside)
}

fn wrong_byte(read: &Read<'_>, over: Option<&Write<'_>>, place: usize) -> Verdict {
    let found = char::from(read.at(place));
    let key = read.done.key();
    match over {
        Some(write) => {
            let written = write.at(place).map_or_default(char::from);
            let summary = format!(
                "a read of {key} found \"{found}\" at {place}, where the last acknowledged write \
                 had put \"{written}\""
            );
            Verdict::contradicted("overwritten-byte", summary, &[write.done, read.done])
        }
        None => {
            let summary = format!(
                "a read of {key} found \"{found}\" at {place}, which was never written there"
            );
            Verdict::contradicted("byte-never-written", summary, &[read.done])
        }
    }
}

fn inconsistent(one: &Read<'_>, two: &Read<'_>, place: usize) -> Verdict {
    let key = one.done.key();
    let summary = format!(
        "two reads of {key} found \"{}\" and \"{}\" at {place}, although nothing was written \
         between them",
        char::from(one.at(place)),
        char::from(two.at(place))
    );
    Verdict::contradicted("reads-differ", summary, &[one.done, two.done])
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

    fn writes(clients: &mut Clients, time: (u64, u64), offset: i64, text: &str) {
        let value = Value::list([offset.into(), text.into()]);
        clients.did(time.0, time, ("write", "x", value), Ok(1.into()));
    }

    fn reads(clients: &mut Clients, time: (u64, u64), text: &str) {
        let answer = Value::list([1.into(), text.into()]);
        clients.did(time.0, time, ("content", "x", Value::Nil), Ok(answer));
    }

    #[test]
    fn a_later_write_takes_the_place_of_an_earlier_one() {
        is_valid(&judged(|clients| {
            writes(clients, (1, 2), 1, "aaaa");
            reads(clients, (3, 4), ".aaaa");
            writes(clients, (5, 6), 2, "bb");
            reads(clients, (7, 8), ".abba");
        }));
    }

    #[test]
    fn concurrent_writes_may_leave_a_mixture_that_all_readers_agree_on() {
        let both = |second: &str| {
            judged(|clients| {
                writes(clients, (1, 3), 0, "aaaa");
                writes(clients, (2, 4), 0, "bbbb");
                reads(clients, (5, 6), "aabb");
                reads(clients, (7, 8), second);
            })
        };
        is_valid(&both("aabb"));
        let violation = invalid(both("bbbb"));
        assert!(violation.summary.starts_with("two reads of \"x\" found \"a\" and \"b\" at 0"));
    }

    #[test]
    fn a_failed_write_may_come_and_go() {
        is_valid(&judged(|clients| {
            writes(clients, (1, 2), 0, "aa");
            let value = Value::list([0.into(), "bb".into()]);
            clients.did(9, (3, 20), ("write", "x", value), Err(EventType::Info));
            for (time, text) in [(4, "ba"), (6, "aa"), (8, "bb")] {
                reads(clients, (time, time + 1), text);
            }
        }));
    }

    #[test]
    fn an_overwritten_or_missing_byte_is_found() {
        for found in ["aa", "", "b"] {
            let violation = invalid(judged(|clients| {
                writes(clients, (1, 2), 0, "aa");
                writes(clients, (3, 4), 0, "bb");
                reads(clients, (5, 6), if found.is_empty() { "." } else { found });
            }));
            assert!(violation.summary.ends_with("write had put \"b\""));
            assert_eq!(violation.events, [2, 3, 4, 5]);
        }
    }

    #[test]
    fn an_invented_byte_is_found() {
        let violation = invalid(judged(|clients| {
            writes(clients, (1, 2), 0, "aa");
            reads(clients, (5, 6), "aac");
        }));
        assert!(violation.summary.ends_with("found \"c\" at 2, which was never written there"));
    }

    #[test]
    fn without_reads_nothing_is_decided() {
        is_unknown(&judged(|_| {}), "no written region was read");
    }
}

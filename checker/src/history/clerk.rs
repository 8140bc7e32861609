//! Checks records and turns them into events, by the same rules for all forms of histories.
//!
//! * An event without an index or a time follows the one before it.
//! * Clients are numbers or names.
//! * A field with an unknown name is an error if it may be the client, the key or the value: without them, a stale
//!   read could pass, or a correct system look wrong.

use rustc_hash::{FxHashMap, FxHashSet};

use super::form::Form;
use super::record::{Client, NAMED, Record};
use super::vocabulary::{may_be_key, plain, reads, writes};
use super::{Event, EventType, Malformed, Nanos, Text};

#[derive(Debug, Default)]
pub(super) struct Clerk {
    numbers: FxHashMap<String, u64>,
    names: Vec<Text>,
    /// The clients with a name that have an operation open.
    open: FxHashSet<u64>,
    next_index: u64,
    time: Nanos,
    /// Whether an unknown field is an error as soon as it may be the key. Jepsen adds fields as it likes.
    strict: bool,
}

impl Clerk {
    /// For forms that people and their programs write.
    pub(super) fn strict() -> Clerk {
        Clerk { strict: true, ..Clerk::default() }
    }

    /// The event of a record. `None` if its process is no client, such as Jepsen's nemesis.
    pub(super) fn event(&mut self, record: Record) -> Result<Option<Event>, Malformed> {
        let Some(kind) = record.kind else {
            return Err(missing(&record, "a `type`: invoke, ok, fail or info"));
        };
        if record.process.is_none() {
            let client = |name: &&String| is_like(&plain(name), "process", &[]);
            record.unknown.iter().find(client).map_or(Ok(()), |name| Err(unknown(name)))?;
        }
        let Some(process) = self.process(record.process.as_ref(), kind) else { return Ok(None) };
        let f = name(&record, kind)?;
        check_fields(&record, kind, &f, self.strict)?;
        let time = record.time.map_or(self.time, |time| time.nanos());
        let index = record.index.unwrap_or(self.next_index);
        (self.time, self.next_index) = (time, index.saturating_add(1));
        let value = record.value.map(Form::value).transpose()?.unwrap_or_default();
        let Record { key, error, node, .. } = record;
        Ok(Some(Event { index, time, process, kind, f, key, value, error, node }))
    }

    /// The number of the client. Where no event names one, a single client did everything.
    fn process(&mut self, client: Option<&Client>, kind: EventType) -> Option<u64> {
        let name = match client {
            None => return Some(0),
            Some(Client::Number(number)) => return Some(*number),
            Some(Client::Name(name)) => name,
        };
        let number = self.numbers.get(name).copied();
        let is_open = number.is_some_and(|number| self.open.contains(&number));
        // Faults are noted like this: `info` when they begin, and again when they end.
        if name == "nemesis" || kind == EventType::Info && !is_open {
            return None;
        }
        let number = number.unwrap_or_else(|| {
            let number = NAMED + self.names.len() as u64;
            self.names.push(Text::from(name.as_str()));
            self.numbers.insert(name.clone(), number);
            number
        });
        match kind {
            EventType::Invoke => self.open.insert(number),
            EventType::Ok | EventType::Fail | EventType::Info => self.open.remove(&number),
        };
        Some(number)
    }

    /// The name of a client, if it has one.
    pub(super) fn name(&self, process: u64) -> Option<&Text> {
        self.names.get(usize::try_from(process.checked_sub(NAMED)?).ok()?)
    }
}

/// The name of the operation. Transactions may leave it out, and completions if they end what is open.
fn name(record: &Record, kind: EventType) -> Result<String, Malformed> {
    let is_list = matches!(record.value, Some(Form::List(_)));
    match record.f.as_str() {
        "" if is_list => Ok("txn".to_owned()),
        "" if kind == EventType::Invoke => Err(missing(record, "an operation, the field `f`")),
        f => Ok(f.trim().to_owned()),
    }
}

/// Operations on one of several objects.
const KEYED: [&str; 3] = ["put", "get", "delete"];
/// Names that programs give to the value.
const VALUES: [&str; 16] = [
    "v", "val", "values", "arg", "args", "argument", "input", "in", "output", "out", "result",
    "res", "ret", "return", "returned", "response",
];
/// Fields that are neither.
const NOTES: [&str; 14] = [
    "id",
    "ts",
    "timestamp",
    "date",
    "datetime",
    "latency",
    "duration",
    "comment",
    "note",
    "notes",
    "message",
    "exception",
    "thread",
    "host",
];

fn check_fields(record: &Record, kind: EventType, f: &str, strict: bool) -> Result<(), Malformed> {
    let writes = kind == EventType::Invoke && writes(f);
    if record.unknown.is_empty() {
        return match writes && record.value.is_none() {
            true => Err(Malformed::Json(format!("`{f}` needs a `value`"))),
            false => Ok(()),
        };
    }
    let returns = kind == EventType::Ok && reads(f);
    let lacks_key = record.key.is_none() && (strict || KEYED.contains(&f));
    let needs_key = lacks_key && strict && KEYED.contains(&f);
    let no_value = record.value.as_ref().is_none_or(|value| *value == Form::Nil);
    let matters = |name: &&String| {
        let word = plain(name);
        let noted = NOTES.contains(&word.as_str());
        let value = no_value && (writes || returns) && is_like(&word, "value", &VALUES);
        let key = lacks_key && (may_be_key(&word) || is_like(&word, "key", &[]));
        let either = record.value.is_none() && (writes || returns) || needs_key;
        value || key || either && !noted
    };
    match record.unknown.iter().find(matters) {
        Some(name) => Err(unknown(name)),
        None if writes && record.value.is_none() => {
            Err(Malformed::Json(format!("`{f}` needs a `value`")))
        }
        None => Ok(()),
    }
}

/// Whether the word is one of the others, or the field with letters in the wrong order.
fn is_like(word: &str, field: &str, others: &[&str]) -> bool {
    let sorted = |word: &str| {
        let mut letters: Vec<char> = word.chars().collect();
        letters.sort_unstable();
        letters
    };
    others.contains(&word) || sorted(word) == sorted(field)
}

fn unknown(name: &str) -> Malformed {
    Malformed::unknown_field(name, "process, type, f, key, value, time, call, return")
}

/// The error for an event without a field that it needs.
fn missing(record: &Record, field: &'static str) -> Malformed {
    match record.unknown.first() {
        Some(name) => unknown(name),
        None => Malformed::expected(field, "an event without it"),
    }
}

//! I/O points: moments for faults, each between two I/O operations of one thread. See `backend/kernel/points.c`.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU32;

/// The maximum length of a file name in an I/O point, in bytes. The guest kernel sets this limit.
const LONGEST: usize = 42;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Io {
    Create,
    Write,
    Resize,
    Sync,
    Rename,
    Remove,
    Send,
    Truncate,
}

/// Each kind of I/O in the order of [`Io`], with its name in plans and its phrase in messages.
const ALL: [(Io, &str, &str); 8] = [
    (Io::Create, "create", "the creation of"),
    (Io::Write, "write", "a write to"),
    (Io::Resize, "resize", "a change of the size of"),
    (Io::Sync, "sync", "an fsync of"),
    (Io::Rename, "rename", "the rename of"),
    (Io::Remove, "remove", "the removal of"),
    (Io::Send, "send", "sending"),
    (Io::Truncate, "truncate", "the truncation of"),
];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IoOperation {
    pub io: Io,
    /// A file's name (`#` for numbers, `*` for random parts), empty for a directory, or a word for a message's size.
    object: String,
}

/// The moment between two I/O operations of a thread, written as `sync:log>rename:log`, or with an occurrence as `…@17`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct IoPoint {
    /// The operation that precedes the point. None if `before` is the thread's first operation.
    pub after: Option<IoOperation>,
    pub before: IoOperation,
    /// The fault is injected when the node passes between these two operations for the nth time since the plan's start,
    /// counted from 1. With 0, any occurrence triggers the fault.
    pub occurrence: u32,
}

impl IoOperation {
    fn parse(text: &str) -> Option<IoOperation> {
        let (name, object) = text.split_once(':')?;
        let is_plain = object.bytes().all(|it| it.is_ascii_alphabetic() || b"#*._-".contains(&it));
        let (io, ..) =
            ALL.into_iter().find(|it| it.1 == name && is_plain && object.len() <= LONGEST)?;
        Some(IoOperation { io, object: object.to_owned() })
    }
}

impl TryFrom<String> for IoPoint {
    type Error = String;

    fn try_from(text: String) -> Result<IoPoint, String> {
        let parsed = text.split_once('>').and_then(|(after, before)| {
            let after = if after.is_empty() { None } else { Some(IoOperation::parse(after)?) };
            let (before, occurrence) = match before.split_once('@') {
                Some((before, number)) => (before, number.parse::<NonZeroU32>().ok()?.get()),
                None => (before, 0),
            };
            Some(IoPoint { after, before: IoOperation::parse(before)?, occurrence })
        });
        parsed.ok_or_else(|| {
            format!("expected an I/O point such as `sync:log.#>rename:log.#`, found `{text}`")
        })
    }
}

impl IoPoint {
    /// Whether the point has only network sends around it, and no file operation.
    pub fn is_between_messages(&self) -> bool {
        self.after.iter().chain([&self.before]).all(|operation| operation.io == Io::Send)
    }

    /// The point without its occurrence, in the guest kernel's notation: `sync:log>rename:log`.
    pub fn class(&self) -> String {
        let text = |it: &IoOperation| format!("{}:{}", ALL[it.io as usize].1, it.object);
        format!("{}>{}", self.after.as_ref().map_or_default(text), text(&self.before))
    }
}

impl From<IoPoint> for String {
    fn from(point: IoPoint) -> String {
        match point.occurrence {
            0 => point.class(),
            occurrence => format!("{}@{occurrence}", point.class()),
        }
    }
}

impl fmt::Display for IoOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = ALL[self.io as usize].2;
        match (self.io, &*self.object) {
            (Io::Send, size) => write!(f, "{words} a {size} message"),
            (_, "") => write!(f, "{words} a directory"),
            (_, file) => write!(f, "{words} `{file}`"),
        }
    }
}

impl fmt::Display for IoPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.after {
            Some(after) => write!(f, "between {after} and {}", self.before),
            None => write!(f, "before {}", self.before),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::IoPoint;
    use chaos_node::Rng;

    #[test]
    fn a_point_is_a_phrase() {
        let phrase = |text: &str| IoPoint::try_from(text.to_owned()).unwrap().to_string();
        assert_eq!(
            phrase("rename:a.#>sync:"),
            "between the rename of `a.#` and an fsync of a directory"
        );
        assert_eq!(phrase(">send:tiny"), "before sending a tiny message");
        assert_eq!(
            phrase("truncate:a>write:a@3"),
            "between the truncation of `a` and a write to `a`"
        );
    }

    #[test]
    fn what_is_accepted_is_written_back_as_one_word() {
        let (mut rng, mut accepted) = (Rng::new(1), 0);
        for _ in 0..5000 {
            let text: String = (0..4)
                .map(|_| {
                    *rng.pick(&["sync:", ">remove:", ">", "*.#", "@7", "@", " ", "7", "é"]).unwrap()
                })
                .collect();
            if let Ok(point) = IoPoint::try_from(text.clone()) {
                assert!(String::from(point) == text && !text.contains(' '), "{text}");
                accepted += 1;
            }
        }
        assert!(accepted > 0);
    }
}

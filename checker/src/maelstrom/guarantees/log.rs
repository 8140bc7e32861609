//! Logs with offsets, one for each key. Each message has an offset of its own, the sends of a client keep their order,
//! and a consumer skips nothing. Offsets may have gaps, so one exists only if a client has seen it.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::Recorded;
use crate::{Outcome, Value};

/// A message at an offset, as an operation returned it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Entry<'a, O> {
    /// The log.
    pub key: &'a Value,
    /// The position in it.
    pub offset: i64,
    /// The message.
    pub message: &'a Value,
    /// The send or the poll.
    pub by: O,
}

impl<'a, O> Entry<'a, O> {
    /// An entry with these fields.
    pub fn new(key: &'a Value, offset: i64, message: &'a Value, by: O) -> Self {
        Entry { key, offset, message, by }
    }
}

/// Why an entry cannot be in its log.
#[derive(Clone, Copy, Debug)]
pub enum Conflict<'a, O> {
    /// No client sent its message to that log.
    Invented,
    /// This send of its message certainly failed.
    Failed(O),
    /// This entry has its offset.
    SharedOffset(Entry<'a, O>),
    /// This entry has its message.
    Duplicate(Entry<'a, O>),
}

/// Why a consumer cannot have received an entry next.
#[derive(Clone, Copy, Debug)]
pub enum Jump<'a, O> {
    /// It was already past that offset.
    Backwards,
    /// It skipped this entry.
    Over(Entry<'a, O>),
}

/// The logs as all clients together saw them.
#[derive(Debug)]
pub struct Logs<'a, O> {
    /// By key and message.
    messages: FxHashMap<(&'a Value, &'a Value), Message<'a, O>>,
    /// The first entry for each key and offset.
    entries: BTreeMap<(&'a Value, i64), Entry<'a, O>>,
}

#[derive(Debug)]
struct Message<'a, O> {
    first_send: O,
    /// How many sends may have succeeded and have no entry yet.
    unplaced: usize,
    last_entry: Option<Entry<'a, O>>,
}

impl<'a, O: Recorded> Logs<'a, O> {
    /// Takes all sends with their keys and messages, whatever their outcome.
    pub fn new(sends: impl IntoIterator<Item = (&'a Value, &'a Value, O)>) -> Self {
        let mut messages = FxHashMap::default();
        for (key, message, send) in sends {
            let new = Message { first_send: send, unplaced: 0, last_entry: None };
            let sent = messages.entry((key, message)).or_insert(new);
            sent.unplaced += usize::from(send.outcome() != Outcome::Fail);
        }
        Logs { messages, entries: BTreeMap::new() }
    }

    /// Records what a send or a poll returned. Each offset needs a send of its own.
    ///
    /// # Errors
    /// If the entry contradicts the sends or an earlier entry.
    pub fn insert(&mut self, entry: Entry<'a, O>) -> Result<(), Conflict<'a, O>> {
        let sent = self.messages.get_mut(&(entry.key, entry.message)).ok_or(Conflict::Invented)?;
        match (self.entries.get(&(entry.key, entry.offset)), sent.unplaced, sent.last_entry) {
            (Some(first), ..) if first.message == entry.message => Ok(()),
            (_, 0, None) => Err(Conflict::Failed(sent.first_send)),
            (Some(first), ..) => Err(Conflict::SharedOffset(*first)),
            (None, 0, Some(other)) => Err(Conflict::Duplicate(other)),
            (None, ..) => {
                sent.unplaced -= 1;
                sent.last_entry = Some(entry);
                self.entries.insert((entry.key, entry.offset), entry);
                Ok(())
            }
        }
    }

    /// In the order of keys and offsets.
    pub fn entries(&self) -> impl Iterator<Item = &Entry<'a, O>> {
        self.entries.values()
    }

    /// What is wrong if a consumer receives `next` right after the offset `last`.
    pub fn jump(&self, last: i64, next: &Entry<'a, O>) -> Option<Jump<'a, O>> {
        if next.offset <= last {
            return Some(Jump::Backwards);
        }
        let mut between = self.entries.range((next.key, last + 1)..(next.key, next.offset));
        between.next().map(|(_, skipped)| Jump::Over(*skipped))
    }
}

/// The first two successive sends of a client to a log whose offsets do not increase.
pub fn reordered_sends<'a, O: Recorded>(
    sent: impl IntoIterator<Item = Entry<'a, O>>,
) -> Option<[Entry<'a, O>; 2]> {
    let mut latest = FxHashMap::default();
    sent.into_iter().find_map(|next| {
        let last = latest.insert((next.by.process(), next.key), next)?;
        (next.offset <= last.offset).then_some([last, next])
    })
}

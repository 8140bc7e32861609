//! The transactions of a history, with a number in place of each value.

use std::ops::Range;

use rustc_hash::FxHashMap;
use thiserror::Error;

use super::Workload;
use crate::history::{Brief, History, Operation, Outcome, Text, Value};

/// No transaction, or no version.
pub(super) const NONE: u32 = u32::MAX;

/// Why a history cannot be judged as transactions.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum NotTransactions {
    /// An operation has no list of steps.
    #[error(
        "event {event} is no transaction: expected a list of steps like {steps}, found {found}"
    )]
    Steps {
        /// The position of the event, from 0.
        event: u64,
        /// How steps look in this workload.
        steps: &'static str,
        /// The value at this place.
        found: String,
    },
    /// Two transactions write the same value, so a read does not show which one it saw.
    #[error("event {event} writes {value} to {key} again: each value must be written once")]
    Twice {
        /// The position of the second event, from 0.
        event: u64,
        /// The key.
        key: String,
        /// The value.
        value: String,
    },
    /// There are more steps than can be numbered.
    #[error("the history has too many steps: split it")]
    TooLong,
}

/// A value that was written to a key, or read from it.
pub(super) struct Version {
    pub(super) key: u32,
    pub(super) value: Value,
    /// The transaction that wrote it, or [`NONE`].
    pub(super) writer: u32,
    /// What its writer wrote to the key before, or [`NONE`].
    pub(super) before: u32,
    /// Whether its writer wrote to the key again.
    pub(super) intermediate: bool,
}

#[derive(Clone)]
pub(super) enum Step {
    /// The versions that were found, from the first to the last.
    Read {
        key: u32,
        found: Range<u32>,
    },
    Write {
        version: u32,
    },
}

pub(super) struct Transaction {
    pub(super) outcome: Outcome,
    steps: Range<u32>,
}

/// The transactions of a history, with the same numbers as its operations.
pub(super) struct Log<'h> {
    pub(super) history: &'h History,
    pub(super) workload: Workload,
    pub(super) transactions: Vec<Transaction>,
    pub(super) keys: Vec<Value>,
    pub(super) versions: Vec<Version>,
    steps: Vec<Step>,
    found: Vec<u32>,
}

impl<'h> Log<'h> {
    pub(super) fn new(
        history: &'h History,
        workload: Workload,
    ) -> Result<Log<'h>, NotTransactions> {
        let transactions = Vec::with_capacity(history.len());
        let (keys, versions, steps, found) = (vec![], vec![], vec![], vec![]);
        let log = Log { history, workload, transactions, keys, versions, steps, found };
        let (keys, versions) = (FxHashMap::default(), FxHashMap::default());
        let mut reader = Reader { log, keys, versions, last_write: vec![] };
        for operation in history.operations() {
            reader.transaction(operation)?;
        }
        Ok(reader.log)
    }

    pub(super) fn steps(&self, transaction: u32) -> &[Step] {
        let Range { start, end } = self.transactions[transaction as usize].steps;
        &self.steps[start as usize..end as usize]
    }

    pub(super) fn found(&self, found: &Range<u32>) -> &[u32] {
        &self.found[found.start as usize..found.end as usize]
    }

    /// The acknowledged transactions that found this version.
    pub(super) fn readers_of(&self, version: u32) -> impl Iterator<Item = u32> {
        let finds = move |step: &Step| matches!(step, Step::Read { found, .. } if self.found(found).contains(&version));
        self.acknowledged().filter(move |reader| self.steps(*reader).iter().any(finds))
    }

    pub(super) fn version(&self, version: u32) -> &Version {
        &self.versions[version as usize]
    }

    pub(super) fn operation(&self, transaction: u32) -> &'h Operation {
        &self.history.operations()[transaction as usize]
    }

    /// The numbers of the transactions that were acknowledged.
    pub(super) fn acknowledged(&self) -> impl Iterator<Item = u32> {
        let acknowledged =
            |(number, one): (u32, &Transaction)| (one.outcome == Outcome::Ok).then_some(number);
        (0..).zip(&self.transactions).filter_map(acknowledged)
    }
}

struct Reader<'h> {
    log: Log<'h>,
    keys: FxHashMap<Value, u32>,
    versions: FxHashMap<(u32, Value), u32>,
    /// The last write to each key.
    last_write: Vec<u32>,
}

impl Reader<'_> {
    /// What an aborted or unknown transaction read counts for nothing.
    fn transaction(&mut self, operation: &Operation) -> Result<(), NotTransactions> {
        let acknowledged = operation.outcome == Outcome::Ok;
        let (value, event) = match acknowledged {
            true => (&operation.output, operation.complete_index.unwrap_or(operation.invoke_index)),
            false => (&operation.input, operation.invoke_index),
        };
        let first = self.log.steps.len();
        let steps = value.as_list().ok_or_else(|| self.refuse(event, value))?;
        for step in steps {
            let (f, key, value) = parts(step).ok_or_else(|| self.refuse(event, step))?;
            let is_read = matches!(f.as_str(), "r" | "read");
            if is_read && !acknowledged {
                continue;
            }
            let key = self.key(key);
            let step = match is_read {
                true => self.read(key, value),
                false if self.log.workload.writes(f) && !value.is_nil() => {
                    Some(self.write(event, key, value)?)
                }
                false => None,
            };
            let step = step.ok_or_else(|| self.refuse(event, value))?;
            self.log.steps.push(step);
        }
        let steps = range(first, self.log.steps.len())?;
        self.log.transactions.push(Transaction { outcome: operation.outcome, steps });
        Ok(())
    }

    fn refuse(&self, event: u64, found: &Value) -> NotTransactions {
        let steps = self.log.workload.example();
        NotTransactions::Steps { event, steps, found: Brief(found).to_string() }
    }

    fn key(&mut self, key: &Value) -> u32 {
        if let Some(number) = self.keys.get(key) {
            return *number;
        }
        let number = self.log.keys.len() as u32;
        self.log.keys.push(key.clone());
        self.last_write.push(NONE);
        self.keys.insert(key.clone(), number);
        number
    }

    fn version(&mut self, key: u32, value: &Value) -> u32 {
        let versions = &mut self.log.versions;
        *self.versions.entry((key, value.clone())).or_insert_with(|| {
            let value = value.clone();
            versions.push(Version { key, value, writer: NONE, before: NONE, intermediate: false });
            versions.len() as u32 - 1
        })
    }

    fn read(&mut self, key: u32, value: &Value) -> Option<Step> {
        let start = self.log.found.len();
        let one = [value.clone()];
        let values = match (self.log.workload, value) {
            (_, Value::Nil) => &[],
            (Workload::ListAppend, value) => value.as_list()?,
            (Workload::RwRegister, Value::List(_)) => return None,
            (Workload::RwRegister, _) => &one[..],
        };
        for value in values {
            let version = self.version(key, value);
            self.log.found.push(version);
        }
        Some(Step::Read { key, found: range(start, self.log.found.len()).ok()? })
    }

    fn write(&mut self, event: u64, key: u32, value: &Value) -> Result<Step, NotTransactions> {
        let (version, writer) = (self.version(key, value), self.log.transactions.len() as u32);
        if self.log.versions[version as usize].writer != NONE {
            let [key, value] =
                [&self.log.keys[key as usize], value].map(|one| Brief(one).to_string());
            return Err(NotTransactions::Twice { event, key, value });
        }
        let before = std::mem::replace(&mut self.last_write[key as usize], version);
        if before != NONE && self.log.versions[before as usize].writer == writer {
            self.log.versions[before as usize].intermediate = true;
            self.log.versions[version as usize].before = before;
        }
        self.log.versions[version as usize].writer = writer;
        Ok(Step::Write { version })
    }
}

fn range(start: usize, end: usize) -> Result<Range<u32>, NotTransactions> {
    let number = |place| u32::try_from(place).map_err(|_| NotTransactions::TooLong);
    Ok(number(start)?..number(end)?)
}

/// The name, the key and the value of a step.
pub(super) fn parts(step: &Value) -> Option<(&Text, &Value, &Value)> {
    match step.as_list()? {
        [Value::Text(f), key, value] => Some((f, key, value)),
        [Value::Text(f), key] => Some((f, key, &Value::Nil)),
        _ => None,
    }
}

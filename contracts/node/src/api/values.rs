//! The keys and values of a run's operations.

use crate::{Nanos, NodeId, Rng, Value};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Draws the keys and values of a run. Each written value is new, so that a read shows which
/// operation wrote it.
#[derive(Clone, Debug)]
pub struct Values {
    keys: u16,
    /// The numbers of the keys that are drawn.
    hot: RangeInclusive<u64>,
    nodes: u16,
    /// The key of the current operation.
    key: u16,
    written: u64,
    /// The value that each key holds if all operations so far succeed in order.
    held: BTreeMap<u16, Value>,
    /// What each key held before, if some comparisons are to fail.
    overwritten: Option<BTreeMap<u16, Value>>,
}

impl Values {
    /// Values for a cluster of this size, and for this number of keys.
    #[must_use]
    pub fn new(nodes: u16, keys: u16) -> Values {
        Values {
            keys,
            hot: 1..=u64::from(keys),
            nodes,
            key: 1,
            written: 0,
            held: BTreeMap::new(),
            overwritten: None,
        }
    }

    /// The same, but all fresh numbers are above this one.
    #[doc(hidden)]
    #[must_use]
    pub fn above(self, written: u64) -> Values {
        Values { written, ..self }
    }

    /// From now on some comparisons expect a stale value. Otherwise a server that never compares would pass
    /// whenever operations succeed in order.
    #[doc(hidden)]
    pub fn include_stale(&mut self) {
        self.overwritten = Some(BTreeMap::new());
    }

    /// The argument of a compare-and-set: the expected value and a new one.
    pub(super) fn compare_and_set(&mut self) -> Value {
        let stale = self.overwritten.as_ref().and_then(|all| all.get(&self.key));
        Value::List(match stale.filter(|_| self.written.is_multiple_of(4)).cloned() {
            Some(stale) => vec![stale, Value::Text(self.fresh().to_string())],
            None => vec![self.held(), self.write()],
        })
    }

    /// All keys: `k1`, `k2`, …
    pub fn keys(&self) -> impl Iterator<Item = Value> + use<> {
        (1..=self.keys).map(key)
    }

    /// From now on only `count` keys are drawn: the first ones at the start of the run, and the last ones at its end.
    pub fn move_on(&mut self, count: u16, at: Nanos, end: Nanos) {
        let count = u64::from(count.min(self.keys).max(1));
        let spare = u64::from(self.keys).saturating_sub(count);
        let passed = u128::from(spare + 1) * u128::from(at.0) / u128::from(end.0.max(1));
        let passed = passed.min(spare.into()) as u64;
        self.hot = passed + 1..=passed + count;
    }

    /// Draws the key of the next operation.
    pub fn next_key(&mut self, rng: &mut Rng) -> Value {
        self.key = self.random(rng);
        key(self.key)
    }

    /// A number that no operation of the run had before.
    pub fn fresh(&mut self) -> u64 {
        self.written += 1;
        self.written
    }

    /// A new value, which the key holds from now on.
    pub fn write(&mut self) -> Value {
        let value = Value::Text(self.fresh().to_string());
        let before = self.held.insert(self.key, value.clone());
        if let Some((overwritten, before)) = self.overwritten.as_mut().zip(before) {
            overwritten.insert(self.key, before);
        }
        value
    }

    /// The value that the key may hold, so that a compare-and-swap has a fair chance.
    #[must_use]
    pub fn held(&self) -> Value {
        self.held.get(&self.key).cloned().unwrap_or_default()
    }

    /// The key holds nothing from now on. Returns the argument: nil.
    pub fn delete(&mut self) -> Value {
        self.held.remove(&self.key);
        Value::Nil
    }

    /// A random key, which holds from now on what this one held.
    pub fn rename(&mut self, rng: &mut Rng) -> Value {
        let to = self.random(rng);
        if let Some(value) = self.held.remove(&self.key) {
            self.held.insert(to, value);
        }
        key(to)
    }

    /// A random majority of the nodes, or more, in order.
    pub fn nodes(&self, rng: &mut Rng) -> Value {
        let mut nodes: Vec<u16> = (1..=self.nodes).collect();
        let count = rng.within(u64::from(self.nodes / 2 + 1)..=u64::from(self.nodes));
        while nodes.len() as u64 > count {
            nodes.remove(rng.below(nodes.len() as u64) as usize);
        }
        Value::List(nodes.into_iter().map(|node| Value::Text(NodeId(node).to_string())).collect())
    }

    fn random(&self, rng: &mut Rng) -> u16 {
        rng.within(self.hot.clone()) as u16
    }
}

fn key(number: u16) -> Value {
    Value::Text(["k", number.format_into(&mut std::fmt::NumBuffer::new())].concat())
}

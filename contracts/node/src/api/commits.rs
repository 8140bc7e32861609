//! Which committed writes a read lacks, and the drain that waits for them.
//!
//! Below strict serializability a read may return any old snapshot, so one final read cannot show a loss. The drain
//! asks all nodes again until one of them has the write, or the time to recover is over.

use super::transactions::read_only;
use super::{Outcome, Route, Step, Turn, Workflow};
use crate::{Nanos, NodeId, Op, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The least pause between two passes of the drain. Later it is a quarter of the wait so far.
const POLL: Nanos = Nanos::from_millis(50);

/// A transaction that was acknowledged.
#[derive(Clone, Copy, Debug)]
pub struct Commit {
    /// The caller's number for it.
    pub id: usize,
    /// When it was invoked.
    pub invoked: Nanos,
    /// When it was acknowledged.
    pub acknowledged: Nanos,
    /// The node that acknowledged it.
    pub node: Option<NodeId>,
}

/// A step of a committed transaction.
#[derive(Clone, Debug)]
pub struct Write {
    /// Its transaction.
    pub commit: Commit,
    /// No other write has it.
    pub value: Value,
    is_append: bool,
    /// What the transaction had read from this register.
    replaced: Option<Value>,
}

/// The committed writes of each key.
#[derive(Debug)]
pub struct Ledger {
    writes: BTreeMap<Value, Vec<Write>>,
    is_strict: bool,
}

impl Ledger {
    /// `is_strict` says whether writes at different nodes must take effect in real-time order.
    #[must_use]
    pub fn new(is_strict: bool) -> Ledger {
        Ledger { writes: BTreeMap::new(), is_strict }
    }

    /// Adds a transaction with its result.
    pub fn record(&mut self, commit: Commit, result: &Value) {
        let mut seen = BTreeMap::new();
        for (f, key, value) in steps(result) {
            if f == "r" {
                seen.entry(key).or_insert(value);
                continue;
            }
            let is_append = f == "append";
            // Later reads of the key return the transaction's own write.
            let before = *seen.entry(key).or_insert(&Value::Nil);
            let replaced = (!is_append).then(|| before.clone());
            let write = Write { commit, value: value.clone(), is_append, replaced };
            self.writes.entry(key.clone()).or_default().push(write);
        }
    }

    /// The writes that this state of a key lacks. A register lacks a write only if its value is certainly older.
    #[must_use]
    pub fn missing(&self, key: &Value, state: &Value) -> Vec<&Write> {
        let writes = self.writes.get(key).map_or(&[][..], Vec::as_slice);
        let elements: BTreeSet<&Value> = items(state).iter().collect();
        let source = writes.iter().find(|write| write.value == *state);
        let is_missing = |write: &&Write| {
            if write.is_append {
                return !elements.contains(&write.value);
            }
            *state == Value::Nil
                || write.replaced.as_ref() == Some(state)
                || source.is_some_and(|source| self.precedes(source.commit, write.commit))
        };
        writes.iter().filter(is_missing).collect()
    }

    /// Replicas may order blind writes at different nodes against real time, as with Lamport clocks.
    fn precedes(&self, first: Commit, second: Commit) -> bool {
        first.acknowledged < second.invoked && (self.is_strict || first.node == second.node)
    }
}

fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

fn steps(transaction: &Value) -> impl Iterator<Item = (&str, &Value, &Value)> {
    items(transaction).iter().filter_map(|step| match items(step) {
        [Value::Text(f), key, value] => Some((f.as_str(), key, value)),
        _ => None,
    })
}

/// What the result of a transaction has read from a key.
#[must_use]
pub fn state_in<'a>(result: &'a Value, key: &Value) -> Option<&'a Value> {
    steps(result).find(|(f, read, _)| *f == "r" && *read == key).map(|(.., state)| state)
}

/// Repeats the final reads that lack a committed write.
#[derive(Debug)]
pub struct CatchUp {
    f: String,
    least_wait: Nanos,
    ledger: Ledger,
    /// The operation of each client, and when it began.
    open: BTreeMap<usize, (Op, Nanos)>,
    /// The result of the latest final read of each key.
    states: BTreeMap<Value, Value>,
    /// The keys whose latest final read lacked a write.
    lagging: BTreeSet<Value>,
    drain: Option<Drain>,
}

#[derive(Debug, Default)]
struct Drain {
    /// By key, the values that no node has shown yet.
    awaited: BTreeMap<Value, BTreeSet<Value>>,
    /// The reads that are left of this pass.
    pass: Vec<(Value, NodeId)>,
    pass_began: Nanos,
    /// When the first pass ended.
    since: Option<Nanos>,
}

impl CatchUp {
    /// It reads with transactions of the name `f`. For `is_strict` see [`Ledger::new`].
    #[must_use]
    pub fn new(f: &str, least_wait: Nanos, is_strict: bool) -> CatchUp {
        CatchUp {
            f: f.to_owned(),
            least_wait,
            ledger: Ledger::new(is_strict),
            open: BTreeMap::new(),
            states: BTreeMap::new(),
            lagging: BTreeSet::new(),
            drain: None,
        }
    }

    fn missing(&self, key: &Value) -> BTreeSet<Value> {
        let missing = self.states.get(key).map(|state| self.ledger.missing(key, state));
        missing.into_iter().flatten().map(|write| write.value.clone()).collect()
    }

    fn observe(&mut self, key: &Value, state: &Value) {
        self.states.insert(key.clone(), state.clone());
        let missing = self.missing(key);
        if missing.is_empty() {
            self.lagging.remove(key);
        } else {
            self.lagging.insert(key.clone());
        }
        if let Some(awaited) = self.drain.as_mut().and_then(|drain| drain.awaited.get_mut(key)) {
            awaited.retain(|value| missing.contains(value));
        }
    }

    fn next_read(&mut self, turn: &Turn<'_>, begins_pass: bool) -> Step {
        let Some(drain) = &mut self.drain else { return Step::Done };
        drain.awaited.retain(|_, values| !values.is_empty());
        if begins_pass {
            drain.pass_began = turn.now;
            for node in (1..=turn.nodes).rev().map(NodeId) {
                drain.pass.extend(drain.awaited.keys().map(|key| (key.clone(), node)));
            }
        }
        drain.pass.retain(|(key, _)| drain.awaited.contains_key(key));
        if let Some((key, node)) = drain.pass.pop() {
            let op = Op { f: self.f.clone(), value: read_only(&key), key };
            self.open.insert(turn.client, (op.clone(), turn.now));
            return Step::Send(op, Route::Prefer(node));
        }
        let since = *drain.since.get_or_insert(turn.now);
        let deadline = since + self.least_wait.max(turn.recovery);
        if drain.awaited.is_empty() || drain.pass_began >= deadline {
            return Step::Done;
        }
        Step::Wait(((turn.now - since) / 4).min(deadline.saturating_sub(turn.now)).max(POLL))
    }
}

impl Workflow for CatchUp {
    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step {
        let mut op = op.clone();
        // A trial of the recovery must not overwrite a register that may have lost a write.
        if steps(&op.value).any(|(f, key, _)| f == "w" && self.lagging.contains(key)) {
            op.value = read_only(&op.key);
        }
        if op.f == self.f {
            self.open.insert(turn.client, (op.clone(), turn.now));
        }
        Step::Send(op, Route::AsPlanned)
    }

    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step {
        if let Some((op, invoked)) = self.open.remove(&turn.client)
            && let Outcome::Ok { value, node } = outcome
        {
            let commit =
                Commit { id: turn.client, invoked, acknowledged: turn.now, node: Some(node) };
            self.ledger.record(commit, value);
            if turn.is_healed
                && op.value == read_only(&op.key)
                && let Some(state) = state_in(value, &op.key)
            {
                self.observe(&op.key, state);
            }
        }
        self.next_read(turn, outcome == Outcome::Waited)
    }

    fn drains(&self) -> bool {
        true
    }

    fn drain(&mut self, turn: &mut Turn<'_>) -> Step {
        if self.drain.is_none() {
            let awaited = turn.keys.iter().map(|key| (key.clone(), self.missing(key))).collect();
            self.drain = Some(Drain { awaited, ..Drain::default() });
        }
        self.next_read(turn, true)
    }

    /// A stale read already violates strict serializability, so no longer wait could help.
    fn has_pending_work(&self) -> bool {
        !self.ledger.is_strict && self.drain.as_ref().is_some_and(|drain| !drain.awaited.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_register_that_lacks_a_write_is_only_read_until_a_node_has_it() {
        let keys = [Value::from("x")];
        let step =
            |f: &str, value| Value::List(vec![Value::List(vec![f.into(), "x".into(), value])]);
        let op = |value| Op { f: "rw-txn".to_owned(), key: "x".into(), value };
        let (write, read) = (op(step("w", Value::Int(1))), op(read_only(&keys[0])));
        let (recovery, fresh) = (Nanos::from_secs(1), step("r", Value::Int(1)));
        let turn = &mut Turn {
            client: 0,
            now: Nanos::ZERO,
            is_healed: true,
            keys: &keys,
            nodes: 2,
            recovery,
            disconnects: false,
        };
        let ok = |value| Outcome::Ok { value, node: NodeId(1) };
        let mut workflow = CatchUp::new("rw-txn", recovery, false);
        for (planned, sent) in [(&write, &write), (&read, &read), (&write, &read)] {
            assert_eq!(workflow.begin(turn, planned), Step::Send(sent.clone(), Route::AsPlanned));
            assert_eq!(workflow.resume(turn, ok(&sent.value)), Step::Done);
        }
        let ask = |node| Step::Send(read.clone(), Route::Prefer(NodeId(node)));
        assert_eq!(workflow.drain(turn), ask(1));
        assert_eq!(workflow.resume(turn, ok(&read.value)), ask(2));
        assert!(workflow.has_pending_work());
        assert_eq!(workflow.resume(turn, ok(&fresh)), Step::Done);
        assert!(!workflow.has_pending_work());
    }
}

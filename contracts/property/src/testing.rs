//! Builds traces, histories and executions for the tests of checks.

use crate::{Execution, NodeRecord, Phases, Traced, Verdict};
use chaos_checker::{Event, EventType, Value};
use chaos_node::{Digest, Nanos, NodeId, Observation, Role};
use std::fmt::Debug;

/// Builds a trace with one observation a millisecond, the first at 1 ms. Logs are given by the
/// terms of their entries.
#[derive(Debug)]
pub struct Trace {
    trace: Vec<Traced>,
    logs: Vec<Vec<u64>>,
}

/// The digest of a log with entries of the given terms.
pub fn digest(terms: &[u64]) -> Digest {
    terms.iter().fold(Digest::EMPTY, |digest, term| digest.then(*term, b"command"))
}

impl Default for Trace {
    fn default() -> Trace {
        Trace::new()
    }
}

impl Trace {
    /// An empty trace.
    pub fn new() -> Trace {
        Trace { trace: Vec::new(), logs: vec![Vec::new(); 8] }
    }

    /// The trace so far.
    pub fn done(&self) -> &[Traced] {
        &self.trace
    }

    /// The node reports this.
    pub fn reports(&mut self, node: u16, observation: Observation) -> &mut Trace {
        let time = Nanos::from_millis(self.trace.len() as u64 + 1);
        self.trace.push(Traced { time, node: NodeId(node), clock: time, observation });
        self
    }

    /// The node becomes leader.
    pub fn leads(&mut self, node: u16, term: u64) -> &mut Trace {
        self.reports(node, Observation::Role { role: Role::Leader, term })
    }

    /// The node becomes follower.
    pub fn follows(&mut self, node: u16, term: u64) -> &mut Trace {
        self.reports(node, Observation::Role { role: Role::Follower, term })
    }

    /// The node takes that one for the leader.
    pub fn takes(&mut self, node: u16, leader: Option<u16>) -> &mut Trace {
        self.reports(node, Observation::Follows { leader: leader.map(NodeId), term: 1 })
    }

    /// The node appends entries with these terms to its log.
    pub fn appends(&mut self, node: u16, terms: &[u64]) -> &mut Trace {
        for term in terms {
            let log = &mut self.logs[usize::from(node)];
            log.push(*term);
            let (index, digest) = (log.len() as u64, digest(log));
            self.reports(node, Observation::Appended { index, term: *term, digest });
        }
        self
    }

    /// The node writes entries with these terms from this index on, without truncating first.
    pub fn appends_at(&mut self, node: u16, index: usize, terms: &[u64]) -> &mut Trace {
        self.logs[usize::from(node)].truncate(index - 1);
        self.appends(node, terms)
    }

    /// The node deletes its entries from this index on.
    pub fn truncates(&mut self, node: u16, from: usize) -> &mut Trace {
        self.logs[usize::from(node)].truncate(from - 1);
        self.reports(node, Observation::Truncated { from: from as u64 })
    }

    /// The node starts without a snapshot.
    pub fn restored(&mut self, node: u16) -> &mut Trace {
        self.restored_at(node, &[])
    }

    /// The node starts with a snapshot of a log with these terms.
    pub fn restored_at(&mut self, node: u16, terms: &[u64]) -> &mut Trace {
        self.logs[usize::from(node)] = terms.to_vec();
        let (index, term) = (terms.len() as u64, terms.last().copied().unwrap_or(0));
        self.reports(node, Observation::Restored { index, term, digest: digest(terms) })
    }

    /// The node installs another node's snapshot of a log with these terms.
    pub fn installs(&mut self, node: u16, terms: &[u64]) -> &mut Trace {
        self.logs[usize::from(node)] = terms.to_vec();
        let (index, term) = (terms.len() as u64, terms.last().copied().unwrap_or(0));
        self.reports(node, Observation::Installed { index, term, digest: digest(terms) })
    }

    /// The node replaces its log up to this entry by a snapshot of its own.
    pub fn compacts(&mut self, node: u16, index: u64) -> &mut Trace {
        self.reports(node, Observation::Compacted { index })
    }

    /// The node learns in this term that its log up to this entry is committed.
    pub fn commits(&mut self, node: u16, index: u64, term: u64) -> &mut Trace {
        self.reports(node, Observation::Committed { index, term })
    }

    /// The node applies the last entry of a log with these terms.
    pub fn applies(&mut self, node: u16, terms: &[u64]) -> &mut Trace {
        let (index, term) = (terms.len() as u64, terms.last().copied().unwrap_or(0));
        self.reports(node, Observation::Applied { index, term, digest: digest(terms) })
    }

    /// An execution of this many nodes with this trace. All faults were over a millisecond after
    /// its end.
    pub fn execution(&self, nodes: usize) -> Execution {
        let end = Nanos::from_millis(self.trace.len() as u64 + 1);
        Execution {
            trace: self.trace.clone(),
            nodes: vec![NodeRecord::default(); nodes],
            phases: Phases {
                ready: Some(Nanos(1)),
                healed: Some(end),
                recovered: Some(end),
                drilled: None,
                end,
            },
            ..Execution::default()
        }
    }
}

/// Builds a history. Times are in milliseconds.
#[derive(Debug, Default)]
pub struct Clients {
    events: Vec<Event>,
}

impl Clients {
    /// A client does an operation: from when to when, what on which key with which argument, and
    /// its result.
    pub fn did(
        &mut self,
        process: u64,
        (from, to): (u64, u64),
        (f, key, value): (&str, &str, Value),
        result: Result<Value, EventType>,
    ) -> &mut Clients {
        let (kind, output) = match result {
            Ok(output) => (EventType::Ok, output),
            Err(kind) => (kind, Value::Nil),
        };
        self.event(process, from, EventType::Invoke, (f, key, value));
        self.event(process, to, kind, (f, key, output))
    }

    fn event(
        &mut self,
        process: u64,
        millis: u64,
        kind: EventType,
        (f, key, value): (&str, &str, Value),
    ) -> &mut Clients {
        self.events.push(Event {
            index: 0,
            time: chaos_checker::Nanos(Nanos::from_millis(millis).0),
            process,
            kind,
            f: f.to_owned(),
            key: Some(key.into()),
            value,
            error: None,
            node: None,
        });
        self
    }

    /// This node answered the last operation.
    pub fn by(&mut self, node: u16) -> &mut Clients {
        if let Some(event) = self.events.last_mut() {
            event.node = Some(format!("n{node}"));
        }
        self
    }

    /// The events, in order of time.
    pub fn done(&mut self) -> Vec<Event> {
        self.events.sort_by_key(|event| event.time);
        for (index, event) in (0..).zip(&mut self.events) {
            event.index = index;
        }
        self.events.clone()
    }

    /// An execution with the history that the script builds.
    pub fn execution(script: impl FnOnce(&mut Clients)) -> Execution {
        let mut clients = Clients::default();
        script(&mut clients);
        Execution { history: clients.done(), ..Execution::default() }
    }
}

/// Asserts that the verdict is `Valid`.
#[track_caller]
pub fn is_valid(verdict: &Verdict) {
    assert_eq!(*verdict, Verdict::Valid);
}

/// Asserts that the verdict is `Unknown` for this reason.
#[track_caller]
pub fn is_unknown(verdict: &Verdict, reason: &str) {
    assert_eq!(*verdict, Verdict::Unknown(reason.to_owned()));
}

/// Returns the violation.
///
/// # Panics
/// If there is none.
#[track_caller]
pub fn invalid<V: Debug>(verdict: Verdict<V>) -> V {
    match verdict {
        Verdict::Invalid(violation) => *violation,
        Verdict::Valid | Verdict::Unknown(_) => panic!("expected a violation, found {verdict:?}"),
    }
}

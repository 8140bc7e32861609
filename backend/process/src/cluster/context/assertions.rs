//! Collects the assertions and requests that the [Antithesis SDKs](crate::antithesis) in a cluster report.

use crate::antithesis::quiet::QuietRequests;
use crate::antithesis::record::Record;
use crate::antithesis::{self, FirstWrite, IN_CONTAINER, Inbox, LIBRARY_PATH};
use crate::launcher::Site;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::notes::{Assertion, AssertionKind, Hit};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::symlink;
use std::{fs, io};

/// The maximum number of distinct assertions in a run.
const MOST: usize = 10_000;

#[derive(Default)]
pub struct Assertions {
    /// The directories to which each node's SDK writes, n1 first. Empty unless the target is a user's server.
    inboxes: Vec<Inbox>,
    /// Spares deterministic runs costly polls until an SDK writes. Real time lacks it: inotify instances are scarce.
    pub(super) first_write: Option<FirstWrite>,
    declared: BTreeMap<(String, AssertionKind), Assertion>,
    /// The assertions that have been evaluated, each with a result that it has had.
    evaluated: BTreeSet<(String, AssertionKind, bool)>,
    has_sdk: bool,
    /// How many evaluations each node has reported.
    evaluations: BTreeMap<NodeId, u64>,
    is_set_up: bool,
    /// The new requests of nodes for a period without faults, with the length of that period.
    pub(super) quiet: Vec<(NodeId, Nanos)>,
    pub requests: BTreeMap<NodeId, QuietRequests>,
}

impl Assertions {
    pub(super) fn open(site: &Site) -> io::Result<Assertions> {
        let places = site.places.iter().filter(|_| site.spec.target.server().is_some());
        let inboxes = places
            .map(|place| Inbox::create(antithesis::directory(place))?.with_own_files())
            .collect::<io::Result<Vec<_>>>()?;
        // A program that clears its environment writes to a fixed path. A deterministic run has that path to itself.
        if site.world.is_deterministic()
            && fs::exists(LIBRARY_PATH)?
            && let Some(first) = site.places.first()
        {
            let _ = fs::remove_file(IN_CONTAINER);
            symlink(antithesis::directory(first), IN_CONTAINER)?;
        }
        let first_write =
            site.world.is_deterministic().then(|| FirstWrite::watch(&inboxes)).transpose()?;
        Ok(Assertions { inboxes, first_write, ..Assertions::default() })
    }

    /// Whether an SDK may have written anything. The answer may lag, so a read that must be complete ignores it.
    pub fn needs_polling(&self) -> bool {
        self.first_write.as_ref().is_none_or(FirstWrite::has_happened)
    }

    /// Adds each assertion's first true and first false evaluation to `hits`. The error says why some may be missing.
    pub(super) fn read(&mut self, hits: &mut Vec<(NodeId, Hit)>) -> Result<(), String> {
        let mut result = Ok(());
        for (node, index) in (1..).map(NodeId).zip(0..self.inboxes.len()) {
            let mut records = Vec::new();
            let taken = self.inboxes[index].take(&mut records);
            result = result
                .and(taken.map_err(|why| format!("cannot read the assertions of {node}: {why}")));
            hits.extend(records.into_iter().filter_map(|it| Some((node, self.add(node, it)?))));
        }
        match self.declared.len() > MOST {
            true => Err(format!(
                "there are more than {MOST} assertions: keep variable text out of their messages"
            )),
            false => result,
        }
    }

    fn add(&mut self, node: NodeId, record: Record) -> Option<Hit> {
        self.has_sdk |= !matches!(record, Record::StopFaults(_));
        if record == Record::SetupComplete && !self.is_set_up {
            self.is_set_up = true;
            self.end_setup();
        }
        let (assertion, hit) = match record {
            Record::Declared(assertion) => (assertion, None),
            Record::Hit(hit) => (hit.assertion.clone(), Some(hit)),
            Record::StopFaults(length) => {
                self.quiet.push((node, length));
                return None;
            }
            Record::SetupComplete | Record::Other => return None,
        };
        if let Some(hit) = &hit {
            *self.evaluations.entry(node).or_default() += 1;
            self.requests.entry(node).or_default().evaluated(assertion.kind, hit.holds);
        }
        let (message, kind) = (assertion.message.clone(), assertion.kind);
        (self.declared.len() <= MOST).then_some(())?;
        self.declared.entry((message.clone(), kind)).or_insert(assertion);
        hit.filter(|hit| self.evaluated.insert((message, kind, hit.holds)))
    }

    /// Confirms to programs that the faults have stopped as they asked. The driver must have seen their requests.
    pub fn acknowledge(&mut self) {
        self.inboxes.iter_mut().for_each(Inbox::acknowledge);
    }

    pub fn end_setup(&mut self) {
        self.requests.values_mut().for_each(QuietRequests::end_setup);
    }

    /// Whether any program has used an Antithesis SDK for more than a request to stop the faults.
    pub fn has_sdk(&self) -> bool {
        self.has_sdk
    }

    pub fn evaluations(&self, node: NodeId) -> u64 {
        self.evaluations.get(&node).copied().unwrap_or_default()
    }

    /// Whether a program has sent `setup_complete`.
    pub fn is_set_up(&self) -> bool {
        self.is_set_up
    }

    pub fn declared(&self) -> Vec<Assertion> {
        self.declared.values().cloned().collect()
    }

    /// Deletes the assertion files of a node's test commands that have exited. Their records must have been read.
    pub fn forget_commands(&mut self, node: NodeId) {
        if let Some(inbox) = self.inboxes.get_mut(usize::from(node.0) - 1) {
            inbox.remove_finished();
        }
    }
}

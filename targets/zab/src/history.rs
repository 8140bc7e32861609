//! What a node keeps on its disk: the last epoch that it accepted, the epoch in which it was last
//! synchronized, and its history of proposals.

use crate::message::{Accepted, Proposal, Zxid};
use chaos_node::{Context, Digest, NodeId, Observation, Promise, decode, encode};
use chaos_replicated::Journal;
use serde::{Deserialize, Serialize};

/// A change of the state. The journal has all changes in order.
#[derive(Serialize, Deserialize)]
enum Record {
    Accepted(Accepted),
    Current(u64),
    Proposal(Proposal),
    /// Drops all proposals behind the first so many.
    Keep(usize),
}

/// The state, with changes that are not durable before [`History::flush`].
pub(crate) struct History {
    journal: Journal,
    step: Vec<Vec<u8>>,
    facts: Vec<Observation>,
    pub(crate) accepted: Accepted,
    /// The epoch in which the node was last synchronized.
    pub(crate) current: u64,
    proposals: Vec<Proposal>,
    digests: Vec<Digest>,
}

impl History {
    pub(crate) fn new(id: NodeId) -> History {
        History {
            journal: Journal::default(),
            step: Vec::new(),
            facts: Vec::new(),
            accepted: Accepted { epoch: 0, from: id },
            current: 0,
            proposals: Vec::new(),
            digests: Vec::new(),
        }
    }

    /// Reads the journal.
    pub(crate) fn open(&mut self, ctx: &mut Context<'_>) {
        let (journal, records) = Journal::open(ctx);
        for record in &records {
            match decode(record) {
                Ok(record) => self.change(record),
                Err(error) => panic!("the journal has an invalid record: {error}"),
            }
        }
        self.journal = journal;
        self.facts.clear();
        ctx.observe(Observation::Restored { index: 0, term: 0, digest: Digest::EMPTY });
        (1..=self.len()).for_each(|length| ctx.observe(self.appended(length)));
        self.promise(ctx);
    }

    /// The node follows no older leader, and holds what it got from the leader of its epoch.
    pub(crate) fn promise(&self, ctx: &mut Context<'_>) {
        ctx.promise(Promise::AtLeast("accepted epoch", self.accepted.epoch));
        ctx.promise(Promise::AtLeast("current epoch", self.current));
        ctx.promise(Promise::AtLeast(
            &format!("proposals in epoch {}", self.current),
            self.len() as u64,
        ));
    }

    fn change(&mut self, record: Record) {
        match record {
            Record::Accepted(accepted) => self.accepted = accepted,
            Record::Current(epoch) => self.current = epoch,
            Record::Proposal(proposal) => {
                let digest = self.digest(self.len());
                self.digests.push(digest.then(proposal.zxid.epoch, &proposal.command));
                self.proposals.push(proposal);
                self.facts.push(self.appended(self.len()));
            }
            Record::Keep(length) => {
                self.proposals.truncate(length);
                self.digests.truncate(length);
                self.facts.push(Observation::Truncated { from: length as u64 + 1 });
            }
        }
    }

    fn write(&mut self, record: Record) {
        self.step.push(encode(&record));
        self.change(record);
    }

    pub(crate) fn accept(&mut self, accepted: Accepted) {
        self.write(Record::Accepted(accepted));
    }

    pub(crate) fn enter(&mut self, epoch: u64) {
        self.write(Record::Current(epoch));
    }

    pub(crate) fn append(&mut self, proposal: Proposal) {
        self.write(Record::Proposal(proposal));
    }

    pub(crate) fn keep(&mut self, length: usize) {
        if length < self.len() {
            self.write(Record::Keep(length));
        }
    }

    /// Makes all changes durable, at once: a crash leaves all or none of them.
    pub(crate) fn flush(&mut self, ctx: &mut Context<'_>) {
        self.journal.append(ctx, &std::mem::take(&mut self.step));
        self.facts.drain(..).for_each(|fact| ctx.observe(fact));
    }

    pub(crate) fn len(&self) -> usize {
        self.proposals.len()
    }

    pub(crate) fn last(&self) -> Zxid {
        self.proposals.last().map_or(Zxid::default(), |proposal| proposal.zxid)
    }

    /// How many proposals are not later than this one.
    pub(crate) fn up_to(&self, zxid: Zxid) -> usize {
        self.proposals.partition_point(|proposal| proposal.zxid <= zxid)
    }

    /// The length of the history that ends with this proposal, if it is there.
    pub(crate) fn place(&self, zxid: Zxid) -> Option<usize> {
        let length = self.up_to(zxid);
        (self.zxid(length) == zxid).then_some(length)
    }

    /// The last of so many proposals.
    pub(crate) fn zxid(&self, length: usize) -> Zxid {
        let last = length.checked_sub(1).and_then(|last| self.proposals.get(last));
        last.map_or(Zxid::default(), |proposal| proposal.zxid)
    }

    pub(crate) fn behind(&self, length: usize) -> &[Proposal] {
        self.proposals.get(length..).unwrap_or_default()
    }

    /// The digest of the first so many proposals.
    pub(crate) fn digest(&self, length: usize) -> Digest {
        length.checked_sub(1).map_or(Digest::EMPTY, |last| self.digests[last])
    }

    fn appended(&self, length: usize) -> Observation {
        let (term, digest) = (self.zxid(length).epoch, self.digest(length));
        Observation::Appended { index: length as u64, term, digest }
    }
}

//! An acceptor: one promise for all instances, and what it accepted in each of them. Both must be
//! durable before it answers.

use crate::message::{Entry, Proposal};
use chaos_node::{Context, Promise, decode, encode};
use chaos_replicated::Journal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Acceptor {
    /// The highest ballot that it promised or accepted; 0 if there is none.
    pub(crate) promised: u64,
    accepted: BTreeMap<u64, Proposal>,
    journal: Journal,
    /// The ballot that it reported last.
    reported: Option<u64>,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Promised(u64),
    Accepted(u64, Proposal),
}

impl Acceptor {
    /// The acceptor as it was before a crash.
    pub(crate) fn open(ctx: &mut Context<'_>) -> Acceptor {
        let (journal, records) = Journal::open(ctx);
        let mut acceptor = Acceptor { journal, ..Acceptor::default() };
        for record in records {
            match decode(&record).expect("an own record") {
                Record::Promised(ballot) => acceptor.promised = ballot,
                Record::Accepted(instance, proposal) => {
                    acceptor.promised = acceptor.promised.max(proposal.ballot);
                    acceptor.accepted.insert(instance, proposal);
                }
            }
        }
        acceptor.promise(ctx, acceptor.promised);
        acceptor
    }

    /// It takes part in no ballot below this one, and keeps what it accepted.
    fn promise(&mut self, ctx: &mut Context<'_>, ballot: u64) {
        if self.reported.replace(ballot) != Some(ballot) {
            ctx.promise(Promise::AtLeast("ballot", ballot));
            ctx.promise(Promise::AtLeast("accepted instances", self.accepted.len() as u64));
        }
    }

    /// Phase 1: promises to ignore lower ballots, unless a higher one was promised. Returns all
    /// accepted proposals from an instance on.
    pub(crate) fn prepare(
        &mut self,
        ctx: &mut Context<'_>,
        ballot: u64,
        from: u64,
        durable: bool,
    ) -> Option<Vec<(u64, Proposal)>> {
        if ballot < self.promised {
            return None;
        }
        self.promised = ballot;
        if durable {
            self.journal.append(ctx, &[encode(&Record::Promised(ballot))]);
        }
        self.promise(ctx, ballot);
        let accepted = self.accepted.range(from..);
        Some(accepted.map(|(instance, proposal)| (*instance, proposal.clone())).collect())
    }

    /// Phase 2: accepts commands. The caller has compared the ballot with the promise.
    pub(crate) fn accept(
        &mut self,
        ctx: &mut Context<'_>,
        ballot: u64,
        entries: Vec<Entry>,
        durable: bool,
    ) {
        self.promised = self.promised.max(ballot);
        let mut records = Vec::with_capacity(entries.len());
        for (instance, command) in entries {
            let record = Record::Accepted(instance, Proposal { ballot, command });
            records.push(encode(&record));
            if let Record::Accepted(_, proposal) = record {
                self.accepted.insert(instance, proposal);
            }
        }
        if durable {
            self.journal.append(ctx, &records);
        }
        // Without a command, nothing was written or acknowledged.
        if !records.is_empty() {
            self.promise(ctx, ballot);
        }
    }
}

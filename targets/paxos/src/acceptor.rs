//! An acceptor: the memory of the protocol. It must be durable before the acceptor answers.

use crate::message::Proposal;
use serde::{Deserialize, Serialize};

/// The state of an acceptor for one key.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Acceptor {
    /// The highest ballot that it promised or accepted; 0 if there is none.
    pub(crate) promised: u64,
    pub(crate) accepted: Option<Proposal>,
}

/// The acceptor has promised this higher ballot.
pub(crate) struct Outbid(pub(crate) u64);

impl Acceptor {
    /// Phase 1: promises to ignore lower ballots. Returns the last accepted proposal. A request that
    /// arrives twice gets the same answer, because only one proposer uses this number.
    pub(crate) fn prepare(&mut self, ballot: u64) -> Result<Option<Proposal>, Outbid> {
        if ballot < self.promised {
            return Err(Outbid(self.promised));
        }
        self.promised = ballot;
        Ok(self.accepted.clone())
    }

    /// Phase 2: accepts a value, unless a higher ballot was promised.
    pub(crate) fn accept(&mut self, proposal: Proposal) -> Result<(), Outbid> {
        if proposal.ballot < self.promised {
            return Err(Outbid(self.promised));
        }
        self.accept_anyway(proposal);
        Ok(())
    }

    /// Accepts a value. Elsewhere only for mutants.
    pub(crate) fn accept_anyway(&mut self, proposal: Proposal) {
        self.promised = self.promised.max(proposal.ballot);
        self.accepted = Some(proposal);
    }
}

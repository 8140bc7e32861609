//! The messages between nodes.

use crate::table::Table;
use chaos_node::{NodeId, decode};
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// ELECTION of the paper, to higher nodes.
    Election,
    /// ANSWER of the paper: a higher node is alive and starts its own election.
    Answer,
    /// COORDINATOR of the paper, from the leader to all. Also its heartbeat.
    Coordinator { epoch: u64, table: Table },
    /// The sender has stored this version of the leader's table.
    Kept { epoch: u64, version: u64 },
    /// `precheck`: asks whether the receiver hears a leader.
    Ask { round: u64 },
    /// `precheck`: the reply.
    Hears { round: u64, leader: Option<NodeId> },
    /// `quorum`: asks for a promise to follow the sender in this epoch.
    Claim { epoch: u64 },
    /// `quorum`: promises it, and to accept no earlier epoch any more.
    Promise { epoch: u64, table: Table },
    /// The sender knows this later epoch.
    Refuse { epoch: u64 },
}

impl Message {
    pub(crate) fn parse(bytes: &[u8]) -> Option<Message> {
        decode(bytes).ok()
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Election => write!(f, "Election"),
            Message::Answer => write!(f, "Answer"),
            Message::Coordinator { epoch, table } => {
                write!(f, "Coordinator e{epoch} table={}", table.name())
            }
            Message::Kept { epoch, version } => write!(f, "Kept e{epoch} table=e{epoch}#{version}"),
            Message::Ask { round } => write!(f, "Ask #{round}"),
            Message::Hears { round, leader: Some(leader) } => {
                write!(f, "Hears #{round} {leader}")
            }
            Message::Hears { round, leader: None } => write!(f, "Hears #{round} no leader"),
            Message::Claim { epoch } => write!(f, "Claim e{epoch}"),
            Message::Promise { epoch, table } => {
                write!(f, "Promise e{epoch} table={}", table.name())
            }
            Message::Refuse { epoch } => write!(f, "Refuse e{epoch}"),
        }
    }
}

//! The votes of a candidate.

use crate::mutant::Mutant;
use crate::quorum::Quorum;
use crate::settings::Settings;
use chaos_node::NodeId;

#[derive(Clone, Debug, Default)]
pub(crate) struct Votes {
    granted: Vec<NodeId>,
    refused: Vec<NodeId>,
}

impl Votes {
    /// A candidate votes for itself.
    pub(crate) fn of(candidate: NodeId) -> Votes {
        Votes { granted: vec![candidate], refused: Vec::new() }
    }

    pub(crate) fn answered(&self, voter: NodeId) -> bool {
        self.granted.contains(&voter) || self.refused.contains(&voter)
    }

    /// Counts a voter's first reply.
    pub(crate) fn count(&mut self, voter: NodeId, granted: bool, settings: &Settings) {
        if self.answered(voter) && !settings.has(Mutant::CountDuplicateVotes) {
            return;
        }
        let answers = if granted { &mut self.granted } else { &mut self.refused };
        answers.push(voter);
    }

    pub(crate) fn granted(&self) -> &[NodeId] {
        &self.granted
    }

    pub(crate) fn won(&self, quorum: &Quorum) -> bool {
        quorum.reached(&self.granted.iter().copied())
    }
}

//! Nodes get SIGSTOP, and SIGCONT when the fault ends.
//!
//! A node **may** stop at any instruction, while its kernel still accepts connections and data. It **never** loses
//! state, and its clocks keep running.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck};
use super::{Kind, NodeSpec, Outage, Strikes};
use chaos_notation::Diagnostic;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "pause",
    about: "nodes are paused, and resume later",
    by_default: true,
    outage: Some(Outage::Paused),
};

keys! {
    /// Pauses nodes.
    pub struct PauseFile, lasts 300 ms {
        /// The nodes to pause: `[one, minority, leader]` by default.
        victims: Option<Victims>,
    }
}

impl Keys for PauseFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &NodeSpec::FEW)?;
        Ok(Draw::new(move |rng| Pause { victims: one_of(&victims, rng) }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    pub victims: NodeSpec,
}

impl Strikes for Pause {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let victims = strike.choose(self.victims);
        Struck::nodes("pause", strike.pause(&victims))
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(Vec::new())
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

//! Nodes get SIGKILL, and start again on their disks when the fault ends.
//!
//! A node written for chaos **may** lose all that it has not fsynced. Other software loses only its own memory: a kill
//! **never** loses what it has written, and its kernel closes its connections.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck};
use super::{Kind, NodeSpec, Outage, Strikes};
use chaos_notation::Diagnostic;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "kill",
    about: "nodes are killed and start again; Rust protocols lose what they had not fsynced",
    by_default: true,
    outage: Some(Outage::Killed),
};

/// Includes `all`, because a power cut hits the whole cluster.
const VICTIMS: [NodeSpec; 5] =
    [NodeSpec::One, NodeSpec::Minority, NodeSpec::Majority, NodeSpec::All, NodeSpec::Leader];

keys! {
    /// Kills nodes. Third-party software loses only what it had not written: for it, a kill is no power
    /// cut.
    pub struct KillFile, lasts 300 ms {
        /// The nodes to kill: `[one, minority, majority, all, leader]` by default. Each injection samples one entry. An
        /// entry may also name a node, role or service.
        victims: Option<Victims>,
    }
}

impl Keys for KillFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &VICTIMS)?;
        Ok(Draw::new(move |rng| Kill { victims: one_of(&victims, rng) }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kill {
    pub victims: NodeSpec,
}

impl Strikes for Kill {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let victims = strike.choose(self.victims);
        Struck::nodes("kill", strike.kill(&victims))
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(Vec::new())
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

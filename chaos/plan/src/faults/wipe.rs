//! Nodes are killed, and start with an empty directory when the fault ends.
//!
//! A node **may** lose all its files, fsynced or not. It **never** keeps only some of them, or changes its address.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Order, Strike, Struck};
use super::{Kind, NodeSpec, Outage, Strikes};
use chaos_notation::Diagnostic;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "wipe",
    about: "nodes are killed and return without their data, as on a new machine",
    by_default: false,
    outage: Some(Outage::Killed),
};

keys! {
    /// Kills nodes and deletes their files. A system loses data if all copies are wiped before it has made new
    /// ones, so give it time with `every`.
    pub struct WipeFile, lasts 300 ms {
        /// The nodes to wipe: `[one]` by default.
        victims: Option<Victims>,
    }
}

impl Keys for WipeFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &[NodeSpec::One])?;
        Ok(Draw::new(move |rng| Wipe { victims: one_of(&victims, rng) }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wipe {
    pub victims: NodeSpec,
}

impl Strikes for Wipe {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let victims = strike.choose(self.victims);
        Struck::nodes("wipe", strike.replace(&victims, Order::Wipe))
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(Vec::new())
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

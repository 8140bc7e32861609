//! Nodes are killed, and their names do not resolve until they start again. Docker, Kubernetes and Consul all remove the
//! name of a node that has died.
//!
//! Lookups by other nodes **may** get NXDOMAIN, or lack the victim among the addresses of its role. The fault **never**
//! changes an address, and it loses only what a kill loses.

use super::kill::Kill;
use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Fault, Kind, NodeSpec, Outage, Strikes};
use chaos_notation::Diagnostic;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "vanish",
    about: "nodes are killed, and their host names do not resolve until they start again",
    by_default: false,
    outage: Some(Outage::Killed),
};

keys! {
    /// Kills nodes, and removes their host names meanwhile. In a Compose project every kill does that.
    pub struct VanishFile, lasts 300 ms {
        /// The nodes to kill: `[one, leader]` by default.
        victims: Option<Victims>,
    }
}

impl Keys for VanishFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &[NodeSpec::One, NodeSpec::Leader])?;
        Ok(Draw::new(move |rng| Vanish { victims: one_of(&victims, rng) }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vanish {
    pub victims: NodeSpec,
}

impl Strikes for Vanish {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let struck = strike.trouble(self.victims, Trouble::NoName, KIND.name);
        Struck { victims: strike.kill(&struck.victims), ..struck }
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(Vec::new())
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::NoName)
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }

    fn milder(&self) -> Vec<Fault> {
        vec![Kill { victims: self.victims }.into()]
    }
}

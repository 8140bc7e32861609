//! Machines lose their power: nodes die, and what they had not synced is lost. They start again on their
//! disks when the fault ends.
//!
//! For nodes written for chaos, each kill is a power cut. Other software needs an exact run, where each of
//! its nodes has a disk of its own. There the machine is also silent: it closes no connection and refuses none,
//! so its peers keep half-open connections until they send on them after its restart.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck};
use super::{Kind, NodeSpec, Outage, Strikes};
use crate::notation::Diagnostic;
use serde::{Deserialize, Serialize};

pub(super) const KIND: Kind = Kind {
    name: "power-cut",
    about: "machines lose power, and what nodes had not synced is lost",
    by_default: false,
    outage: Some(Outage::Killed),
};

/// One power line feeds them all more often than not.
const VICTIMS: [NodeSpec; 4] =
    [NodeSpec::All, NodeSpec::Majority, NodeSpec::Minority, NodeSpec::Leader];

keys! {
    /// Cuts the power of machines: what their nodes had not synced is lost. For third-party software only
    /// in exact runs.
    pub struct PowerCutFile, lasts 300 ms {
        /// The nodes that lose power. Each strike draws a rule: by default `all`, `majority`,
        /// `minority` or `leader`.
        victims: Option<Victims>,
    }
}

impl Keys for PowerCutFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &VICTIMS)?;
        Ok(Draw::new(move |rng| PowerCut { victims: one_of(&victims, rng) }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PowerCut {
    pub victims: NodeSpec,
}

impl Strikes for PowerCut {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        strike.cut_power(self.victims)
    }

    fn trouble(&self) -> Option<super::Trouble> {
        Some(super::Trouble::PowerCut)
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

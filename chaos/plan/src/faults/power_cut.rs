//! Machines lose power, and start again on their disks when the fault ends.
//!
//! A power cut **may** lose, keep or tear any write that was not flushed, and lose a new file whose directory was not
//! fsynced. It **never** loses flushed data, and the machine sends nothing, not even a FIN or an RST: its peers keep
//! half-open connections until they use them after its restart.
//!
//! For nodes written for chaos, each kill is a power cut. Other software needs an exact run.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck};
use super::{Fault, Kind, NodeSpec, Outage, Strikes};
use chaos_node::Rng;
use chaos_notation::Diagnostic;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "power-cut",
    about: "machines lose power, and what nodes had not fsynced is lost",
    by_default: false,
    outage: Some(Outage::Killed),
};

/// The topic of a note that says what a power cut did to one file.
pub const UNSYNCED: &str = "unsynced";

/// One power line feeds them all more often than not.
const VICTIMS: [NodeSpec; 4] =
    [NodeSpec::All, NodeSpec::Majority, NodeSpec::Minority, NodeSpec::Leader];

keys! {
    /// Cuts the power of machines: what their nodes had not synced is lost. For third-party software only
    /// in exact runs.
    pub struct PowerCutFile, lasts 300 ms {
        /// The affected nodes: `[all, majority, minority, leader]` by default.
        victims: Option<Victims>,
    }
}

impl Keys for PowerCutFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &VICTIMS)?;
        Ok(Draw::new(move |rng| PowerCut { victims: one_of(&victims, rng), spared: Files::NONE })
            .needing_exact(true))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PowerCut {
    pub victims: NodeSpec,
    /// The files that are flushed just before. Only shrinking spares any.
    #[serde(default, skip_serializing_if = "Files::is_none")]
    pub spared: Files,
}

impl PowerCut {
    pub fn sparing_more(&self) -> impl Iterator<Item = Fault> {
        self.spared.larger().into_iter().map(|spared| PowerCut { spared, ..*self }.into())
    }
}

/// A set of files that can be named before they exist: one bit for each class of paths.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Files(u16);

impl Files {
    pub const NONE: Files = Files(0);

    pub fn contains(self, path: &str) -> bool {
        self.0 >> Rng::stream(0, path).below(u16::BITS.into()) & 1 == 1
    }

    #[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub fn is_none(&self) -> bool {
        *self == Files::NONE
    }

    /// It with all other classes, with each half of them, and with each quarter.
    fn larger(self) -> Vec<Files> {
        let others: Vec<u16> =
            (0..u16::BITS).map(|bit| 1 << bit).filter(|bit| self.0 & bit == 0).collect();
        let parts = [1, 2, 4]
            .into_iter()
            .flat_map(|parts| others.chunks(others.len().div_ceil(parts).max(1)));
        parts.map(|part| Files(self.0 | part.iter().sum::<u16>())).collect()
    }
}

impl Strikes for PowerCut {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        strike.cut_power(self.victims)
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(Vec::new())
    }

    fn trouble(&self) -> Option<super::Trouble> {
        Some(super::Trouble::PowerCut)
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

#[cfg(test)]
mod tests {
    use super::Files;

    #[test]
    fn sparing_more_and_more_leaves_the_file_that_matters() {
        let mut spared = Files::NONE;
        while let Some(more) = spared.larger().into_iter().find(|it| !it.contains("wal")) {
            spared = more;
        }
        assert_eq!(spared.0.count_zeros(), 1);
    }
}

//! Disks go wrong: they are slow or full, fail, or return wrong data.
//!
//! If a disk refuses a write or a sync, its node ends, and starts again when the fault is over. The node
//! must not continue, because it cannot know what a failed write left on the disk (Rebello et al., *Can
//! Applications Recover from fsync Failures?*, ATC 2020).
//!
//! In real time, processes have slow disks and broken ones. Their syncs are intercepted, so a program that
//! never syncs notices nothing. In exact runs a broken disk fails writes at the block layer.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Kind, NodeSpec, Strikes};
use crate::notation::Diagnostic;
use crate::notation::Spanned;
use crate::notation::units::Time;
use chaos_node::Nanos;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

pub(super) const KIND: Kind = Kind {
    name: "disk",
    about: "disks are slow or broken, or, in the simulator and exact runs, full or return wrong data",
    by_default: false,
    outage: None,
};

/// The topic of a note that says that a node found its disk in a state which POSIX allows but ext4 never produces.
pub const POSIX_ONLY: &str = "posix-only";

keys! {
    /// Makes disks go wrong. Third-party software notices only if it syncs what it writes.
    pub struct DiskFile, lasts 300 ms {
        /// The nodes whose disks go wrong. Each strike draws a rule: by default `one`,
        /// `minority` or `leader`.
        victims: Option<Victims>,
        /// How they go wrong. Each strike draws one: all but `bit-flip` by default, because few
        /// systems are made to survive that.
        kinds: Option<Spanned<Vec<TroubleKind>>>,
        /// The time that a sync takes on a disk of kind `slow`: 20ms by default.
        sync: Option<Time>,
    }
}

/// How a disk goes wrong.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum TroubleKind {
    /// Syncs take long.
    Slow,
    /// The disk is full: a node that writes ends, and starts again when there is room. Only in the
    /// simulator and, for third-party software, in exact runs.
    Full,
    /// Syncs fail: a node that syncs ends, and starts again when they work.
    Broken,
    /// A node that starts reads one wrong bit. Only in the simulator and, for third-party software, in exact
    /// runs.
    BitFlip,
}

impl Keys for DiskFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let usual = [TroubleKind::Slow, TroubleKind::Full, TroubleKind::Broken];
        let kinds = reader.list("kinds", self.kinds, &usual)?;
        let sync = self.sync.map_or(Nanos::from_millis(20), |time| time.0);
        let trouble = |kind: &TroubleKind| match kind {
            TroubleKind::Slow => DiskTrouble::Slow { sync },
            TroubleKind::Full => DiskTrouble::Full,
            TroubleKind::Broken => DiskTrouble::Broken,
            TroubleKind::BitFlip => DiskTrouble::BitFlip,
        };
        let troubles: Vec<DiskTrouble> = kinds.iter().map(trouble).collect();
        let victims = reader.victims(self.victims, &NodeSpec::FEW)?;
        Ok(Draw::new(move |rng| {
            let victims = one_of(&victims, rng);
            Disk { victims, trouble: one_of(&troubles, rng) }
        }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    pub victims: NodeSpec,
    pub trouble: DiskTrouble,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskTrouble {
    /// Each sync takes this long, and the node does nothing else meanwhile.
    Slow { sync: Nanos },
    /// No byte more can be written (ENOSPC).
    Full,
    /// The next sync fails (EIO), and data that was not synced is lost.
    Broken,
    /// A node that starts reads one wrong bit in one file. In the simulator the data on the disk stays right; in an
    /// exact run it stays corrupted.
    BitFlip,
}

impl Strikes for Disk {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let what = format!("disk: {}", self.trouble);
        strike.trouble(self.victims, Trouble::Disk(self.trouble), &what)
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Disk(self.trouble))
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

impl fmt::Display for DiskTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskTrouble::Slow { sync } => write!(f, "a sync takes {sync}"),
            DiskTrouble::Full => f.write_str("full"),
            DiskTrouble::Broken => f.write_str("syncs fail"),
            DiskTrouble::BitFlip => f.write_str("a wrong bit is read at a start"),
        }
    }
}

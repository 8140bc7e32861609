//! Disks are slow or full, fail, or return wrong data.
//!
//! A disk **may** delay an fsync, fail a write or a read with EIO, return ENOSPC, or flip one bit before a start. Except
//! for that bit it **never** changes data whose fsync succeeded. In exact runs the errors come from the block layer. In
//! real time only fsyncs are intercepted, so a program that never calls one notices nothing.
//!
//! A node that exits after such an error starts again when the fault is over. It need not continue, because it cannot
//! know what a failed write left on the disk (Rebello et al., *Can Applications Recover from fsync Failures?*, ATC 2020).

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Kind, NodeSpec, Strikes};
use chaos_node::Nanos;
use chaos_notation::Diagnostic;
use chaos_notation::units::Time;
use chaos_notation::{Location, Spanned};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

pub const KIND: Kind = Kind {
    name: "disk",
    about: "disks are slow, fail, fill up or corrupt data, depending on the mode (`chaos help faults`)",
    by_default: false,
    outage: None,
};

/// The topic of a note that says that a node found its disk in a state which POSIX allows but ext4 never produces.
pub const POSIX_ONLY: &str = "posix-only";

keys! {
    /// Injects disk faults. Third-party software notices only if it syncs what it writes.
    pub struct DiskFile, lasts 300 ms {
        /// The affected nodes: `[one, minority, leader]` by default.
        victims: Option<Victims>,
        /// The kinds to sample from: `[slow, full, broken]` by default.
        kinds: Option<Spanned<Vec<TroubleKind>>>,
        /// How long fsync takes on a `slow` disk: 20ms by default.
        sync: Option<Time>,
    }
}

/// A kind of disk fault.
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
    /// A node that starts reads one flipped bit. Only in the simulator and, for third-party software, in exact
    /// runs.
    BitFlip,
    /// Reads fail with EIO, unless the page is dirty or mapped. Only for third-party software. It selects exact runs.
    Unreadable,
}

impl DiskFile {
    pub(super) fn without_corruption() -> DiskFile {
        use TroubleKind::{Broken, Full, Slow, Unreadable};
        let kinds =
            Spanned { value: vec![Slow, Full, Broken, Unreadable], place: Location::UNKNOWN };
        DiskFile { kinds: Some(kinds), ..DiskFile::default() }
    }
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
            TroubleKind::Unreadable => DiskTrouble::Unreadable,
        };
        let troubles: Vec<DiskTrouble> = kinds.iter().map(trouble).collect();
        let victims = reader.victims(self.victims, &NodeSpec::FEW)?;
        let needs_exact = troubles.contains(&DiskTrouble::Unreadable);
        let draw = Draw::new(move |rng| {
            let victims = one_of(&victims, rng);
            Disk { victims, trouble: one_of(&troubles, rng) }
        });
        Ok(draw.needing_exact(needs_exact))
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
    /// Clean pages are evicted, and reads of file data fail (EIO). The data stays as it is.
    Unreadable,
}

impl Strikes for Disk {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let what = format!("disk: {}", self.trouble);
        strike.trouble(self.victims, Trouble::Disk(self.trouble), &what)
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(vec![match self.trouble {
            DiskTrouble::Slow { sync } => format!("kinds: [slow], sync: {sync}"),
            other => format!("kinds: [{}]", serde_json::json!(other).as_str()?),
        }])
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
            DiskTrouble::Unreadable => f.write_str("reads fail"),
            DiskTrouble::Broken => f.write_str("syncs fail"),
            DiskTrouble::BitFlip => f.write_str("a wrong bit is read at a start"),
        }
    }
}

//! A rolling upgrade: each injection stops one more node, which starts with its new version and its old files.
//!
//! It **may** kill the node, or shut it down as [`terminate`](super::terminate) does. With `rollback` it **may** return the
//! nodes to their old version, one after the other, and upgrade them again. It **never** begins while another node is
//! down, changes its direction before all nodes have the same version, or replaces a Compose service before those that it
//! depends on.

use super::source::{Draw, Keys, Reader, keys};
use super::strike::{Strike, Struck};
use super::terminate::{Signal, Stop};
use super::{Kind, Outage, Strikes};
use chaos_notation::Diagnostic;
use chaos_notation::units::Time;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "upgrade",
    about: "nodes restart one by one with the version in the target's `upgrade`",
    by_default: false,
    outage: Some(Outage::Killed),
};

keys! {
    /// Upgrades one more node, unless another one is down.
    pub struct UpgradeFile, lasts 100 ms {
        /// Whether nodes shut down as in `terminate`. By default they are killed, unless `signal` or `grace` is set.
        graceful: Option<bool>,
        /// As in `terminate`.
        signal: Option<Signal>,
        /// As in `terminate`.
        grace: Option<Time>,
        /// Whether nodes return to the old version once all are upgraded, and then upgrade again: false by default.
        rollback: Option<bool>,
    }
}

impl Keys for UpgradeFile {
    fn read(self, _: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let stop = Stop { signal: self.signal, grace: self.grace.map(|time| time.0) };
        let stop = self.graceful.unwrap_or(stop != Stop::default()).then_some(stop);
        let rollback = self.rollback.unwrap_or_default();
        Ok(Draw::new(move |_| Upgrade { stop, rollback }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// None kills the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rollback: bool,
}

impl Strikes for Upgrade {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let done = &mut *strike.done;
        if self.rollback && strike.nodes.iter().all(|node| done.upgraded.contains(node)) {
            (done.upgraded, done.rolls_back) = (Vec::new(), !done.rolls_back);
        }
        let is_rollback = done.rolls_back;
        let mut struck = Struck::nodes(
            if is_rollback { "roll back" } else { "upgrade" },
            strike.upgrade(self.stop),
        );
        struck.detail.is_rollback = is_rollback;
        struck
    }
}

//! A rolling upgrade: each injection stops one more node, which starts with its new command and its old files.
//!
//! It **may** kill the node, or shut it down as [`terminate`](super::terminate) does. It **never** begins while another
//! node is down, or upgrades a node twice.

use super::source::{Draw, Keys, Reader, keys};
use super::strike::{Strike, Struck};
use super::terminate::{Signal, Stop};
use super::{Kind, Outage, Strikes};
use crate::notation::Diagnostic;
use crate::notation::units::Time;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "upgrade",
    about: "one node after the other stops, and starts with the command `upgrade` of your server",
    by_default: false,
    outage: Some(Outage::Killed),
};

keys! {
    /// Upgrades one more node, unless another one is down.
    pub struct UpgradeFile, lasts 100 ms {
        /// Whether the node is shut down as by `terminate`, instead of being killed: by default only with `signal` or
        /// `grace`.
        graceful: Option<bool>,
        /// As in `terminate`.
        signal: Option<Signal>,
        /// As in `terminate`.
        grace: Option<Time>,
    }
}

impl Keys for UpgradeFile {
    fn read(self, _: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let stop = Stop { signal: self.signal, grace: self.grace.map(|time| time.0) };
        let stop = self.graceful.unwrap_or(stop != Stop::default()).then_some(stop);
        Ok(Draw::new(move |_| Upgrade { stop }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// None kills the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
}

impl Strikes for Upgrade {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        Struck::nodes("upgrade", strike.upgrade(self.stop))
    }
}

//! A rolling upgrade: each strike kills one more node, which starts with its new command and its old files.

use super::source::{Draw, Keys, Reader, keys};
use super::strike::{Strike, Struck};
use super::{Kind, Outage, Strikes};
use crate::notation::Diagnostic;
use serde::{Deserialize, Serialize};

pub(crate) const KIND: Kind = Kind {
    name: "upgrade",
    about: "one node after the other is killed, and starts with the command `upgrade` of your server",
    by_default: false,
    outage: Some(Outage::Killed),
};

keys! {
    /// Upgrades one more node, unless another one is down.
    pub struct UpgradeFile, lasts 100 ms {}
}

impl Keys for UpgradeFile {
    fn read(self, _: &Reader<'_>) -> Result<Draw, Diagnostic> {
        Ok(Draw::new(|_| Upgrade {}))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {}

impl Strikes for Upgrade {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        Struck::nodes("upgrade", strike.upgrade())
    }
}

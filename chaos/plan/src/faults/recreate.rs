//! A container is replaced by a new one, as in each deployment: it is shut down, and returns with another address and
//! a fresh writable layer.
//!
//! It **may** lose all files outside its volumes and bind mounts, and its old address becomes unreachable. It **never**
//! loses a volume, even an anonymous one, or changes its names, a fixed address or a published port.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Order, Strike, Struck, Trouble};
use super::terminate::Stop;
use super::{Kind, NodeSpec, Outage, Strikes};
use chaos_node::Nanos;
use chaos_notation::units::Time;
use chaos_notation::{Diagnostic, Location, Spanned};
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "recreate",
    about: "containers are shut down, and return with another address and a fresh writable layer",
    by_default: false,
    outage: Some(Outage::Killed),
};

keys! {
    /// Replaces containers of a Compose project, and keeps their volumes. The fault lasts at least until they have exited.
    pub struct RecreateFile, lasts 300 ms {
        /// The containers to replace: `[one]` by default.
        victims: Option<Victims>,
    }
}

impl RecreateFile {
    /// About once in a run of the default length, which has other outages too.
    pub(super) fn rare() -> RecreateFile {
        let every = Spanned { value: Time(Nanos::from_secs(6)), place: Location::UNKNOWN };
        RecreateFile { every: Some(every), ..RecreateFile::default() }
    }
}

impl Keys for RecreateFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        if !reader.names.are_services() {
            let message = "the fault `recreate` needs a Compose project, whose services find each other by name";
            return Err(reader.mistake(reader.place, message.to_owned()));
        }
        let victims = reader.victims(self.victims, &[NodeSpec::One])?;
        Ok(Draw::new(move |rng| Recreate { victims: one_of(&victims, rng) }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recreate {
    pub victims: NodeSpec,
}

impl Strikes for Recreate {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        strike.if_supported(Trouble::Terminate, KIND.name, |strike| {
            let (fault, victims) = (strike.fault, strike.choose(self.victims));
            let stopped = strike.terminate(&victims, Stop::default());
            strike.orders.extend(stopped.iter().map(|&node| Order::Recreate { fault, node }));
            stopped
        })
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(Vec::new())
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Terminate)
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

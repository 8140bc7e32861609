//! TCP connections are reset while both ends live, as by a proxy, a firewall or a NAT that has lost its state.
//!
//! It **may** drop any segment with data from or to a victim, that of a client too, and send an RST to both ends
//! instead. If that was a request, it had no effect; if it was a response, the request took effect. An idle connection
//! is reset when it is used. It **never** refuses a new connection, or touches UDP or a node's loopback device.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Between, Kind, NodeSpec, Strikes};
use crate::network::Ppm;
use crate::notation::Diagnostic;
use crate::notation::units::Percent;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "reset",
    about: "TCP connections are reset, before or after a request took effect",
    by_default: false,
    outage: None,
};

keys! {
    /// Resets TCP connections of nodes, to other nodes and to clients.
    pub struct ResetFile, lasts 300 ms, on links {
        /// The nodes whose connections are reset. Each injection samples a rule: by default `one`, `minority` or
        /// `leader`.
        victims: Option<Victims>,
        /// The share of segments with data at which their connection is reset: 10% by default.
        share: Option<Percent>,
    }
}

impl Keys for ResetFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let between = self.between(reader)?;
        if let Some(victims) = self.victims.as_ref().filter(|_| between.is_some()) {
            let message = "the named links decide whose connections are reset: remove `victims`";
            return Err(reader.mistake(victims.place, message.to_owned()));
        }
        let victims = reader.victims(self.victims, &NodeSpec::FEW)?;
        let share = self.share.map_or(Ppm(100_000), |share| share.0);
        Ok(Draw::new(move |rng| Reset {
            victims: one_of(&victims, rng),
            share,
            between: between.clone(),
        }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reset {
    pub victims: NodeSpec,
    pub share: Ppm,
    /// The links whose segments cause resets, in the place of the victims'.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub between: Option<Between>,
}

impl Strikes for Reset {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let trouble = Trouble::Reset(self.share);
        let Some(between) = &self.between else {
            return strike.trouble(self.victims, trouble, "reset connections of");
        };
        strike.on_links(trouble, "reset connections at data", between, |strike, links| {
            strike.reset(links, self.share);
        })
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(vec![format!("share: {}", self.share)])
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Reset(self.share))
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        self.between.is_none().then_some(&mut self.victims)
    }

    fn between_mut(&mut self) -> Option<&mut Between> {
        self.between.as_mut()
    }
}

//! TCP connections are reset while both ends live, as by a proxy, a firewall or a NAT that has lost its state.
//!
//! It **may** drop any segment with data from or to a victim, that of a client too, and send an RST to both ends
//! instead. If that was a request, it had no effect; if it was a response, the request took effect. An idle connection
//! is reset when it is used. It **never** refuses a new connection, or touches UDP or a node's loopback device.
//!
//! With `at`, it resets connections between nodes just after their handshake, or in the middle of a segment's data.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Link, Strike, Struck, Tampering, Trouble};
use super::{Between, Kind, NodeSpec, Strikes};
use chaos_network::Ppm;
use chaos_notation::Diagnostic;
use chaos_notation::units::Percent;
use schemars::JsonSchema;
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
        /// The affected nodes: `[one, minority, leader]` by default.
        victims: Option<Victims>,
        /// The share of TCP data segments that trigger a reset: 10% by default.
        share: Option<Percent>,
        /// Resets only connections between nodes: just after they are accepted, or after part of a segment has arrived.
        at: Option<ResetStage>,
    }
}

/// When a connection is reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ResetStage {
    /// Within a millisecond after a victim has accepted it. `share` counts connections.
    Handshake,
    /// After the first bytes of a segment from a victim have arrived.
    MidMessage,
}

impl Keys for ResetFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let between = self.between(reader)?;
        if let Some(victims) = self.victims.as_ref().filter(|_| between.is_some()) {
            let message = "the named links decide whose connections are reset: remove `victims`";
            return Err(reader.mistake(victims.place, message.to_owned()));
        }
        if self.at.is_some() && reader.nodes == 1 {
            let message = "`at` resets connections between nodes, and there is only one: remove it";
            return Err(reader.mistake(reader.place, message.to_owned()));
        }
        let victims = reader.victims(self.victims, &NodeSpec::FEW)?;
        let share = self.share.map_or(Ppm(100_000), |share| share.0);
        Ok(Draw::new(move |rng| Reset {
            victims: one_of(&victims, rng),
            share,
            at: self.at,
            between: between.clone(),
        }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reset {
    pub victims: NodeSpec,
    pub share: Ppm,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<ResetStage>,
    /// The links whose segments cause resets, in the place of the victims'.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub between: Option<Between>,
}

impl Reset {
    fn strike_at(&self, stage: ResetStage, strike: &mut Strike<'_>) -> Struck {
        let what = match stage {
            ResetStage::Handshake => "reset new connections",
            ResetStage::MidMessage => "reset connections within messages",
        };
        let inject = |strike: &mut Strike<'_>, links: &[Link]| {
            for link in links {
                strike.tamper(Some(link.from), Some(link.to), Tampering::Reset(stage, self.share));
            }
        };
        let trouble = Trouble::Reset(self.share);
        if let Some(between) = &self.between {
            return strike.on_links(trouble, what, between, inject);
        }
        strike.if_supported(trouble, &format!("{what} of"), |strike| {
            let (victims, mut links) = (strike.choose(self.victims), Link::between(strike.nodes));
            links.retain(|link| victims.contains(&link.from));
            inject(strike, &links);
            victims
        })
    }
}

impl Strikes for Reset {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        if let Some(stage) = self.at {
            return self.strike_at(stage, strike);
        }
        let trouble = Trouble::Reset(self.share);
        let Some(between) = &self.between else {
            return strike.trouble(self.victims, trouble, "reset connections of");
        };
        strike.on_links(trouble, "reset connections at data", between, |strike, links| {
            strike.reset(links, self.share);
        })
    }

    fn keys(&self) -> Option<Vec<String>> {
        let mut keys = vec![format!("share: {}", self.share)];
        keys.extend(self.at.map(|stage| match stage {
            ResetStage::Handshake => "at: handshake".to_owned(),
            ResetStage::MidMessage => "at: mid-message".to_owned(),
        }));
        Some(keys)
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

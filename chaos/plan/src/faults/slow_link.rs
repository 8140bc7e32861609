//! Slow links, as with a failing network card. The nodes themselves work, so the cluster may keep a leader that slows
//! down everything (Do et al., *Limplock*, SoCC 2013).
//!
//! Messages between a victim and other nodes **may** be late. They are **never** lost or reordered.

use super::links::later;
use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Link, Strike, Struck};
use super::{Kind, NodeSpec, Strikes};
use chaos_network::{Delay, LinkParams};
use chaos_node::Nanos;
use chaos_notation::Diagnostic;
use chaos_notation::units::Time;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "slow-link",
    about: "messages from and to some nodes are late",
    by_default: false,
    outage: None,
};

keys! {
    /// Slows down the links of some nodes.
    pub struct SlowLinkFile, lasts 500 ms {
        /// The affected nodes: `[one, minority, leader]` by default.
        victims: Option<Victims>,
        /// The extra delay of every message: 20ms by default. With `swarm`, some seeds multiply it by up to 16.
        delay: Option<Time>,
    }
}

impl Keys for SlowLinkFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &NodeSpec::FEW)?;
        let delay = self.delay.map_or(Nanos::from_millis(20), |time| time.0);
        Ok(Draw::new(move |rng| SlowLink { victims: one_of(&victims, rng), delay }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlowLink {
    pub victims: NodeSpec,
    pub delay: Nanos,
}

impl Strikes for SlowLink {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let victims = strike.choose(self.victims);
        let mut links = Link::between(strike.nodes);
        links.retain(|link| victims.iter().any(|node| link.touches(*node)));
        strike.degrade(&links, LinkParams { delay: self.delay, ..LinkParams::default() });
        Struck::nodes(&format!("slow link: {} later from and to", self.delay), victims)
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(vec![format!("delay: {}", self.delay)])
    }

    fn delay(&mut self, times: u64, most: Nanos) {
        self.delay = later(self.delay, times, most);
    }

    fn longest_delay(&self) -> Option<Delay> {
        Some(Delay { in_order: self.delay, ..Delay::default() })
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

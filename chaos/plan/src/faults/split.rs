//! TCP data arrives in pieces, as it does across real networks, proxies and TLS records.
//!
//! A segment **may** be cut at any byte, and its pieces arrive 2 ms apart, so one `recv` returns only a part of what
//! one `send` wrote. The fault **never** changes, loses or reorders the bytes of a stream, or touches UDP.

use super::source::{Draw, Keys, Reader, keys};
use super::strike::{Link, Strike, Struck, Tampering, Trouble};
use super::{Between, Kind, Strikes};
use chaos_network::Ppm;
use chaos_notation::Diagnostic;
use chaos_notation::units::Percent;
use serde::{Deserialize, Serialize};

pub const KIND: Kind =
    Kind { name: "split", about: "TCP data arrives in pieces", by_default: false, outage: None };

keys! {
    /// Cuts TCP segments into pieces, by default on all links, those of clients too.
    pub struct SplitFile, lasts 500 ms, on links {
        /// The share of TCP data segments that are split: 50% by default.
        share: Option<Percent>,
    }
}

impl Keys for SplitFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let (between, share) = (self.between(reader)?, self.share.map_or(Ppm(500_000), |it| it.0));
        Ok(Draw::new(move |_| Split { between: between.clone(), share }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub between: Option<Between>,
    pub share: Ppm,
}

impl Strikes for Split {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        const WHAT: &str = "split TCP segments";
        let tampering = Tampering::Split(self.share);
        if let Some(between) = &self.between {
            return strike.on_links(Trouble::Split, WHAT, between, |strike, links| {
                links.iter().for_each(|it| strike.tamper(Some(it.from), Some(it.to), tampering));
            });
        }
        strike.if_supported(Trouble::Split, &format!("{WHAT} of"), |strike| {
            for Link { from, to } in Link::between(strike.nodes) {
                strike.tamper(Some(from), Some(to), tampering);
            }
            for &node in strike.nodes {
                strike.tamper(None, Some(node), tampering);
                strike.tamper(Some(node), None, tampering);
            }
            strike.nodes.to_vec()
        })
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(vec![format!("share: {}", self.share)])
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Split)
    }

    fn between_mut(&mut self) -> Option<&mut Between> {
        self.between.as_mut()
    }
}

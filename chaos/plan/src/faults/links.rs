//! Links between nodes get worse: all, or those between two services.
//!
//! A message **may** be delayed, lost, duplicated or reordered, or wait for a limited bandwidth. It is **never**
//! corrupted or delivered to another node, and the links of clients stay as they are.

use super::source::{Draw, Keys, Reader, keys};
use super::strike::{Link, Strike, Struck};
use super::{Between, Fault, Kind, Strikes};
use chaos_network::{Delay, LinkParams, Ppm};
use chaos_node::Nanos;
use chaos_notation::units::{Bandwidth, Percent, Time};
use chaos_notation::{Diagnostic, LinksFile};
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;

pub const KIND: Kind = Kind {
    name: "links",
    about: "all links between nodes delay, lose, duplicate and reorder messages",
    by_default: true,
    outage: None,
};

keys! {
    /// Makes all links between nodes worse. Without any of the keys up to `bandwidth`, it does a bit of
    /// all but that.
    pub struct LinksFaultFile, lasts 500 ms, on links {
        /// The extra delay of every message.
        delay: Option<Time>,
        /// The maximum random delay on top of `delay`. Messages stay in order.
        jitter: Option<Time>,
        /// The share of messages that are lost.
        loss: Option<Percent>,
        /// The share of messages that arrive twice.
        duplicate: Option<Percent>,
        /// The share of messages that are held back, so that later ones overtake them.
        reorder: Option<Percent>,
        /// The bandwidth of each link, such as `100kB/s`. Messages that would queue for over 250ms are lost.
        bandwidth: Option<Bandwidth>,
        /// The longest time that `reorder` holds a message back: 10ms by default. With `swarm`, some seeds multiply it
        /// by up to 16.
        hold: Option<Time>,
    }
}

impl LinksFaultFile {
    /// Only limits the bandwidth, to 1 MB/s.
    pub(super) fn narrow() -> LinksFaultFile {
        LinksFaultFile {
            bandwidth: NonZeroU64::new(1_000_000).map(Bandwidth),
            ..LinksFaultFile::default()
        }
    }
}

impl Keys for LinksFaultFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let between = self.between(reader)?;
        let LinksFaultFile { delay, jitter, loss, duplicate, reorder, hold, bandwidth, .. } = self;
        let bandwidth = bandwidth.map(|it| it.0);
        let times = [delay, jitter].iter().any(Option::is_some);
        let shares = [loss, duplicate, reorder].iter().any(Option::is_some);
        let params = match times || shares || bandwidth.is_some() {
            true => LinkParams {
                bandwidth,
                ..LinksFile { delay, jitter, loss, duplicate, reorder, hold, ordered: None }
                    .params()
            },
            false => A_BIT_OF_EVERYTHING,
        };
        Ok(Draw::new(move |_| Links { params, between: between.clone() }))
    }
}

const A_BIT_OF_EVERYTHING: LinkParams = LinkParams {
    delay: Nanos::from_millis(5),
    jitter: Nanos::from_millis(30),
    loss: Ppm(20_000),
    duplicate: Ppm(50_000),
    reorder: Ppm(50_000),
    hold: Nanos::from_millis(60),
    ordered: false,
    bandwidth: None,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Links {
    /// Added to what each link does anyway.
    pub params: LinkParams,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub between: Option<Between>,
}

impl Strikes for Links {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        if let Some(between) = &self.between {
            let links = between.links(strike.nodes);
            strike.degrade(&links, self.params);
            return between.record(&format!("links: {},", self.params), &links);
        }
        strike.degrade(&Link::between(strike.nodes), self.params);
        Struck {
            what: format!("all links: {}", self.params),
            victims: strike.nodes.to_vec(),
            ..Struck::default()
        }
    }

    fn keys(&self) -> Option<Vec<String>> {
        let LinkParams { delay, jitter, loss, duplicate, reorder, hold, bandwidth, .. } =
            self.params;
        // Without any key it would do a bit of everything.
        let mut keys = vec![format!("delay: {delay}")];
        keys.extend((jitter > Nanos::ZERO).then(|| format!("jitter: {jitter}")));
        for (key, share) in [("loss", loss), ("duplicate", duplicate), ("reorder", reorder)] {
            keys.extend((share != Ppm(0)).then(|| format!("{key}: {share}")));
        }
        keys.extend((reorder != Ppm(0) || duplicate != Ppm(0)).then(|| format!("hold: {hold}")));
        keys.extend(bandwidth.map(|bytes| format!("bandwidth: {}kbit/s", bytes.get() / 125)));
        Some(keys)
    }

    fn between_mut(&mut self) -> Option<&mut Between> {
        self.between.as_mut()
    }

    fn delay(&mut self, times: u64, most: Nanos) {
        let LinkParams { jitter, duplicate, reorder, hold, .. } = &mut self.params;
        if *reorder == Ppm(0) {
            *jitter = later(*jitter, times, most);
            return;
        }
        *hold = later(*hold, times, most);
        // Few messages decide an election, so more of them have to be late.
        for share in [duplicate, reorder] {
            let more = u64::from(share.0) * times;
            *share = Ppm(more.min(MOST_SHARE).max(u64::from(share.0)) as u32);
        }
    }

    fn longest_delay(&self) -> Option<Delay> {
        Some(self.params.longest_delay())
    }

    fn milder(&self) -> Vec<Fault> {
        plainer(self.params)
            .into_iter()
            .map(|params| Links { params, ..self.clone() }.into())
            .collect()
    }
}

/// The largest share of messages that a seed makes late, in millionths, unless the workload says more.
const MOST_SHARE: u64 = 400_000;

/// So many times the delay. It exceeds `most` only if the workload says so.
pub(super) fn later(delay: Nanos, times: u64, most: Nanos) -> Nanos {
    (delay * times).min(most).max(delay)
}

/// The parameters with one of them turned off, for the shrinker.
pub fn plainer(params: LinkParams) -> Vec<LinkParams> {
    let (none, zero) = (Ppm(0), Nanos::ZERO);
    let all = [
        LinkParams { loss: none, ..params },
        LinkParams { duplicate: none, ..params },
        LinkParams { reorder: none, hold: zero, ..params },
        LinkParams { jitter: zero, ..params },
        LinkParams { delay: zero, ..params },
        LinkParams { bandwidth: None, ..params },
    ];
    all.into_iter().filter(|less| *less != params).collect()
}

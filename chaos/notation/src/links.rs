//! The keys that say what links do to messages.

use super::units::{Percent, Time};
use chaos_network::{LinkParams, Ppm};
use chaos_node::Nanos;
use schemars::JsonSchema;
use serde::Deserialize;

/// What links do to messages.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LinksFile {
    /// The delay of every message.
    pub delay: Option<Time>,
    /// The maximum random delay on top of `delay`. Messages stay in order.
    pub jitter: Option<Time>,
    /// The share of messages that are lost.
    pub loss: Option<Percent>,
    /// The share of messages that arrive twice.
    pub duplicate: Option<Percent>,
    /// The share of messages that are held back, so that later ones overtake them.
    pub reorder: Option<Percent>,
    /// The longest time that `reorder` holds a message back: 10ms by default.
    pub hold: Option<Time>,
    /// Whether messages arrive in order and without duplicates despite faults, as with TCP: false by default.
    pub ordered: Option<bool>,
}

impl LinksFile {
    pub fn params(&self) -> LinkParams {
        let time = |time: Option<Time>| time.map_or(Nanos::ZERO, |time| time.0);
        let share = |share: Option<Percent>| share.map_or(Ppm(0), |share| share.0);
        LinkParams {
            delay: time(self.delay),
            jitter: time(self.jitter),
            loss: share(self.loss),
            duplicate: share(self.duplicate),
            reorder: share(self.reorder),
            hold: self.hold.map_or(Nanos::from_millis(10), |time| time.0),
            ordered: self.ordered.unwrap_or(false),
            bandwidth: None,
        }
    }
}

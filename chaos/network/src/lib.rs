//! What a network does to messages: one model for the simulator and for real processes.
//!
//! A network is a set of **directed links** between endpoints. Each link has a list of **rules**. A
//! rule either drops a message or delays it. The first rule that drops it wins, and delays add up.
//! The workload's network is the first rule of each link. Every fault adds rules of its own,
//! identified by the fault's place in the plan, and removes them when it ends.
//!
//! **Order.** Messages on a link do not overtake each other, whatever their jitter, because TCP
//! would take that for a loss and slow down. Only a message drawn for `reorder` may be overtaken:
//! it waits up to `hold` longer.
//!
//! **Bandwidth.** A link with a limit sends one message at a time, and drops those that would wait for more than
//! 250 ms. No message takes it more than a second, so the queue is gone soon after the fault.
//!
//! **Randomness.** Every rule of every directed link has its own random stream, named after the
//! link and the fault. So the draws of one link do not depend on the traffic of others, and
//! removing a fault from a plan changes no other draw. In the simulator a draw also depends on the
//! time alone, not on the messages before. A probability of zero draws nothing.
//!
//! This module reads no clock and does not wait: the caller passes the time and delivers the
//! messages.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod clock;
mod links;

pub use links::{Delay, Links, Passage};

use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU64;
use std::ops::AddAssign;

/// A probability in millionths: 0 is never, 1 000 000 always.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ppm(pub u32);

/// What a link does to each message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LinkParams {
    /// The least time that a message takes.
    pub delay: Nanos,
    /// How much longer it may take, drawn uniformly. Messages keep their order.
    pub jitter: Nanos,
    pub loss: Ppm,
    pub duplicate: Ppm,
    /// How likely a message is held back, so that later ones overtake it.
    pub reorder: Ppm,
    /// The longest time that a message is held back.
    pub hold: Nanos,
    /// Whether messages arrive in order and once, whatever other rules of the link say, as on a TCP
    /// connection.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ordered: bool,
    /// In bytes per second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bandwidth: Option<NonZeroU64>,
}

impl LinkParams {
    /// Whether every message arrives at once, in order, and once. `hold` does not matter then.
    pub fn is_perfect(&self) -> bool {
        let LinkParams { delay, jitter, loss, duplicate, reorder, hold: _, ordered, bandwidth } =
            *self;
        !ordered
            && bandwidth.is_none()
            && [delay, jitter] == [Nanos::ZERO; 2]
            && [loss, duplicate, reorder] == [Ppm(0); 3]
    }
}

impl fmt::Display for Ppm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (whole, fraction) = (self.0 / 10_000, self.0 % 10_000);
        let fraction = format!("{fraction:04}");
        match fraction.trim_end_matches('0') {
            "" => write!(f, "{whole}%"),
            digits => write!(f, "{whole}.{digits}%"),
        }
    }
}

impl fmt::Display for LinkParams {
    /// What differs from a perfect link: `delay 5ms, loss 2%`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let times = [("delay", self.delay), ("jitter", self.jitter)];
        let shares =
            [("loss", self.loss), ("duplicate", self.duplicate), ("reorder", self.reorder)];
        let times = times.iter().filter(|(_, time)| *time > Nanos::ZERO);
        let shares = shares.iter().filter(|(_, share)| share.0 > 0);
        let words: Vec<String> = times
            .map(|(name, time)| format!("{name} {time}"))
            .chain(shares.map(|(name, share)| format!("{name} {share}")))
            .chain(self.bandwidth.map(|bytes| format!("{}kB/s", bytes.get() as f64 / 1e3)))
            .chain(self.ordered.then(|| "in order".to_owned()))
            .collect();
        f.write_str(if words.is_empty() { "perfect" } else { "" })?;
        f.write_str(&words.join(", "))
    }
}

/// One end of links: n1 is 0, n2 is 1, …, and all clients together are the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint(pub u16);

impl Endpoint {
    /// The endpoint of a node.
    ///
    /// # Panics
    /// If the node is n0, which does not exist.
    pub fn of(node: NodeId) -> Endpoint {
        assert!(node.0 > 0, "nodes are numbered from 1");
        Endpoint(node.0 - 1)
    }

    fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// What the network does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Drop(Cause),
    Deliver {
        at: Nanos,
        /// When its copy arrives, if it is duplicated; never before `at`.
        copy: Option<Nanos>,
    },
}

/// The origin of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The workload's network, which applies when nothing is wrong.
    Base,
    /// The fault with this place in the plan.
    Fault(usize),
}

/// How many messages a fault affected. A message that two faults affected counts for both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effect {
    pub dropped: u64,
    pub delayed: u64,
    pub duplicated: u64,
    pub reordered: u64,
    /// Connections.
    pub reset: u64,
}

impl Effect {
    pub fn is_nothing(&self) -> bool {
        *self == Effect::default()
    }
}

impl AddAssign for Effect {
    fn add_assign(&mut self, other: Effect) {
        self.dropped += other.dropped;
        self.delayed += other.delayed;
        self.duplicated += other.duplicated;
        self.reordered += other.reordered;
        self.reset += other.reset;
    }
}

impl fmt::Display for Effect {
    /// The counts that are not zero: `412 dropped, 3 delayed`; `nothing` if all are.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            (self.dropped, "dropped"),
            (self.delayed, "delayed"),
            (self.duplicated, "duplicated"),
            (self.reordered, "reordered"),
            (self.reset, "reset"),
        ];
        let mut separator = "";
        for (count, word) in counts.iter().filter(|(count, _)| *count > 0) {
            write!(f, "{separator}{count} {word}")?;
            separator = ", ";
        }
        if separator.is_empty() { f.write_str("nothing") } else { Ok(()) }
    }
}

/// Messages between nodes. Those of clients are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Copies included.
    pub delivered: u64,
    pub dropped: u64,
    pub duplicated: u64,
    pub reordered: u64,
}

/// What nodes sent to each other, whether it arrived or not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sent {
    pub messages: u64,
    /// Without the headers of the transport.
    pub bytes: u64,
}

impl From<Totals> for chaos_property::Traffic {
    fn from(Totals { delivered, dropped, duplicated, reordered }: Totals) -> Self {
        Self { delivered, dropped, duplicated, reordered }
    }
}

impl Sent {
    /// Adds one message.
    pub fn count(&mut self, message: &[u8]) {
        *self = self.and(Sent { messages: 1, bytes: message.len() as u64 });
    }

    /// The sum of both.
    #[must_use]
    pub fn and(self, other: Sent) -> Sent {
        Sent {
            messages: self.messages.saturating_add(other.messages),
            bytes: self.bytes.saturating_add(other.bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Effect;

    #[test]
    fn an_effect_tells_what_is_not_zero() {
        let effect = Effect { dropped: 412, reordered: 3, ..Effect::default() };
        assert_eq!(effect.to_string(), "412 dropped, 3 reordered");
        assert_eq!(Effect::default().to_string(), "nothing");
    }
}

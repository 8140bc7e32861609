//! Changes frames on their way through the switch: splits TCP segments, resets connections, fails HTTP requests, and translates addresses.
//!
//! It is no proxy, so it costs nothing on other links and at other times, and connections stay those of the nodes. It
//! sees a frame after the rules of its link have let it pass, and what it forges is never lost.

mod http;
mod localhost;
mod nat;
pub mod reset;
mod segment;
#[cfg(test)]
mod tests;

pub use localhost::SharedLocalhost;
pub use segment::is_ipv6;

use crate::devices::NODE_MAC;
use chaos_network::{Endpoint, Links};
use chaos_node::{Nanos, Rng};
use chaos_plan::faults::Tampering;
use http::{Connections, Verdict};
use nat::Nat;
use segment::Segment;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The time between the pieces of a segment, in which the receiver can wake up.
const GAP: Nanos = Nanos::from_millis(2);

pub type Link = (Endpoint, Endpoint);

#[derive(Debug)]
pub struct Middlebox {
    clients: Endpoint,
    rules: Vec<Rule>,
    connections: Connections,
    nat: Nat,
    /// The nodes with a MAC address of their own.
    macs: BTreeMap<Endpoint, [u8; 6]>,
    /// The links on which connections are reset, if there are such nodes. The kernel's switch would send both RSTs to one
    /// MAC address.
    resetting: Vec<Link>,
    pub localhost: Option<SharedLocalhost>,
    /// How many segments or requests each fault has hit, by their link.
    hits: BTreeMap<usize, BTreeMap<Link, u64>>,
}

#[derive(Debug)]
struct Rule {
    fault: usize,
    link: Link,
    tampering: Tampering,
    rng: Rng,
}

#[derive(Debug)]
pub struct Delivery {
    pub to: Endpoint,
    pub at: Nanos,
    pub frame: Vec<u8>,
}

impl Middlebox {
    pub fn new(clients: Endpoint) -> Middlebox {
        let (rules, connections, nat, macs, resetting, hits) = Default::default();
        Middlebox { clients, rules, connections, nat, macs, resetting, localhost: None, hits }
    }

    /// None stands for the clients.
    pub fn add(
        &mut self,
        fault: usize,
        seed: u64,
        ends: [Option<Endpoint>; 2],
        tampering: Tampering,
    ) {
        let [from, to] = ends.map(|end| end.unwrap_or(self.clients));
        let rng = Rng::stream(seed, &format!("middlebox {} to {}", from.0, to.0));
        self.rules.push(Rule { fault, link: (from, to), tampering, rng });
    }

    pub fn lift(&mut self, fault: usize) {
        self.rules.retain(|rule| rule.fault != fault);
        self.connections
            .lift(fault, |link| self.rules.iter().any(|rule| rule.fails_requests(link)));
    }

    /// Clients go on using the first address of a node.
    pub fn forward(&mut self, node: Endpoint, first: Ipv4Addr, present: Ipv4Addr) {
        self.nat.moved.insert(node, [first, present]);
    }

    pub fn set_mac(&mut self, node: Endpoint, mac: [u8; 6]) {
        self.macs.insert(node, mac);
    }

    pub fn mac(&self, end: Endpoint) -> [u8; 6] {
        *self.macs.get(&end).unwrap_or(&NODE_MAC)
    }

    /// The rules of the links may have changed.
    pub fn follow(&mut self, links: &Links) {
        if !self.macs.is_empty() {
            self.resetting = links.resetting().collect();
        }
    }

    pub fn is_idle(&self) -> bool {
        self.rules.is_empty()
            && self.nat.moved.is_empty()
            && self.resetting.is_empty()
            && !self.translates_localhost()
    }

    fn translates_localhost(&self) -> bool {
        self.localhost.as_ref().is_some_and(|localhost| !localhost.is_offloaded)
    }

    /// Whether it must get the frames of a link.
    pub fn intercepts(&self, (from, to): Link) -> bool {
        let is_translated = |end, other| end == self.clients && self.nat.moved.contains_key(&other);
        self.rules.iter().any(|rule| rule.link == (from, to) || rule.fails_requests((to, from)))
            || is_translated(from, to)
            || is_translated(to, from)
            || self.resetting.contains(&(from, to))
            || self.translates_localhost()
    }

    pub fn hits(&self, fault: usize) -> impl Iterator<Item = (Link, u64)> {
        self.hits.get(&fault).into_iter().flatten().map(|(link, count)| (*link, *count))
    }

    pub fn translate(&mut self, frame: &mut [u8]) {
        self.nat.translate(frame);
    }

    /// Gives a frame the addresses that its receiver expects. Returns the wire that leads there.
    pub fn localize(&self, to: Endpoint, frame: &mut [u8]) -> Endpoint {
        self.localhost.as_ref().map_or(to, |it| it.deliver(to, frame))
    }

    /// What is delivered in the place of a frame that would arrive at this time.
    pub fn carry(&mut self, link: Link, at: Nanos, frame: &[u8]) -> Vec<Delivery> {
        let mut frame = frame.to_vec();
        self.translate(&mut frame);
        let Some(segment) = Segment::parse(&frame) else {
            return vec![Delivery { to: link.1, at, frame }];
        };
        if let Some(deliveries) = self.reset(link, &segment, at) {
            return deliveries;
        }
        match self.fail_requests(link, &segment, at) {
            Verdict::Replaced(deliveries) => deliveries,
            Verdict::Passes(at) => {
                let pieces = self.split(link, &segment).unwrap_or_else(|| vec![frame]);
                (0..)
                    .zip(pieces)
                    .map(|(index, frame)| Delivery { to: link.1, at: at + GAP * index, frame })
                    .collect()
            }
        }
    }

    fn reset(&mut self, link: Link, segment: &Segment<'_>, at: Nanos) -> Option<Vec<Delivery>> {
        let (fault, deliveries) = self.rules.iter_mut().find_map(|rule| match rule.tampering {
            Tampering::Reset(stage, share) if rule.link == link && rule.rng.chance(share.0) => {
                Some((rule.fault, reset::at_stage(stage, link, segment, at, &mut rule.rng)?))
            }
            _ => None,
        })?;
        self.count(fault, link);
        Some(deliveries)
    }

    fn fail_requests(&mut self, link: Link, segment: &Segment<'_>, at: Nanos) -> Verdict {
        self.connections.forget_if_new(segment);
        let ((verdict, fault), link) = match self.connections.response(segment, at) {
            Some(decided) => (decided, (link.1, link.0)),
            None if self.rules.iter().any(|rule| rule.fails_requests(link)) => {
                let sample = |rule: &mut Rule| match rule.tampering {
                    Tampering::Http(failure, share) if rule.link == link => {
                        rule.rng.chance(share.0).then_some((rule.fault, failure))
                    }
                    _ => None,
                };
                (
                    self.connections
                        .request(link, segment, at, || self.rules.iter_mut().find_map(sample)),
                    link,
                )
            }
            None => return Verdict::Passes(at),
        };
        fault.into_iter().for_each(|fault| self.count(fault, link));
        verdict
    }

    /// Two or three pieces, if a fault hits the segment.
    fn split(&mut self, link: Link, segment: &Segment<'_>) -> Option<Vec<Vec<u8>>> {
        let length = Some(segment.data.len()).filter(|length| *length > 1 && segment.has_data())?;
        let (fault, mut cuts) = self.rules.iter_mut().find_map(|rule| match rule.tampering {
            Tampering::Split(share) if rule.link == link && rule.rng.chance(share.0) => {
                let cuts = (0..rule.rng.within(1..=2))
                    .map(|_| rule.rng.within(1..=length as u64 - 1) as usize);
                Some((rule.fault, cuts.chain([0, length]).collect::<Vec<_>>()))
            }
            _ => None,
        })?;
        cuts.sort_unstable();
        cuts.dedup();
        self.count(fault, link);
        Some(cuts.array_windows().map(|&[from, to]| segment.piece(from..to)).collect())
    }

    fn count(&mut self, fault: usize, link: Link) {
        *self.hits.entry(fault).or_default().entry(link).or_default() += 1;
    }
}

/// Whether these deliveries are a frame for this endpoint, or its pieces.
pub fn is_unchanged(frame: &[u8], to: Endpoint, deliveries: &[Delivery]) -> bool {
    let Some(whole) = Segment::parse(frame) else { return true };
    let pieces =
        deliveries.iter().filter(|it| it.to == to).filter_map(|it| Segment::parse(&it.frame));
    pieces.clone().next_back().is_some_and(|last| last.flags == whole.flags)
        && pieces.flat_map(|it| it.data).eq(whole.data)
}

impl Rule {
    fn fails_requests(&self, link: Link) -> bool {
        self.link == link && matches!(self.tampering, Tampering::Http(..))
    }
}

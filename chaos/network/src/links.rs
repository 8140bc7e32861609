//! The network links of one cluster, and the rules that drop, delay, duplicate or reorder each message.

use super::{Cause, Effect, Endpoint, Fate, LinkParams, Ppm, Totals};
use chaos_node::{Nanos, Rng, TimedRng};
use std::num::NonZeroU64;

/// On a link with limited bandwidth, the longest that a message may queue before it is dropped, and the cap on its transmission time.
const LONGEST_QUEUE: Nanos = Nanos::from_millis(250);
const LONGEST_TRANSMISSION: Nanos = Nanos::from_secs(1);

/// The longest delay that a rule adds to a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Delay {
    /// The part of the delay that keeps the order: later messages on the link wait behind the message.
    pub in_order: Nanos,
    /// The part of the delay during which later messages may overtake the message.
    pub hold: Nanos,
}

impl LinkParams {
    pub fn longest_delay(&self) -> Delay {
        let only_if = |applies, time| if applies { time } else { Nanos::ZERO };
        let queue = only_if(self.bandwidth.is_some(), LONGEST_QUEUE + LONGEST_TRANSMISSION);
        let copy = only_if(self.duplicate.0 > 0, self.jitter);
        Delay {
            in_order: queue + self.delay + self.jitter + copy,
            hold: only_if(self.reorder.0 > 0, self.hold),
        }
    }
}

/// The directed links between all endpoints of one cluster. The last endpoint is that of all
/// clients.
#[derive(Clone, Debug)]
pub struct Links {
    endpoints: u16,
    seed: u64,
    /// The random seed of each of the plan's faults, which names that fault's random streams.
    draws: Vec<u64>,
    /// Whether the random decisions about a message depend on the time at which it is sent.
    timed: bool,
    links: Vec<Link>,
    effects: Vec<Effect>,
    totals: Totals,
}

#[derive(Clone, Debug, Default)]
struct Link {
    /// When the last in-order message arrives. Later messages do not arrive before that.
    floor: Nanos,
    /// Until when the link is busy transmitting, if its bandwidth is limited.
    busy: Nanos,
    /// Whether the link connects two nodes and has carried a message.
    is_used: bool,
    rules: Vec<Rule>,
}

impl Links {
    /// Creates the links. Those between nodes behave as `base` says, and those of the clients are perfect.
    /// All random decisions derive from `seed`.
    ///
    /// # Panics
    /// If there are no endpoints, or 65 536 and more.
    pub fn new(endpoints: usize, base: LinkParams, seed: u64) -> Links {
        let endpoints = u16::try_from(endpoints).expect("fewer than 65 536 endpoints");
        assert!(endpoints > 0, "the clients are an endpoint");
        let count = usize::from(endpoints) * usize::from(endpoints);
        let links = vec![Link::default(); count];
        let (draws, effects, totals) = (Vec::new(), Vec::new(), Totals::default());
        let mut links = Links { endpoints, seed, draws, timed: false, links, effects, totals };
        if !base.is_perfect() {
            links.shape_nodes(base);
        }
        links
    }

    /// Names each fault's random streams after its seed, given in the plan's order. Naming them by index
    /// would change the random decisions of other faults when shrinking removes one.
    pub fn name_faults(&mut self, draws: impl Iterator<Item = u64>) {
        self.draws = draws.collect();
    }

    /// Makes the fate of a message depend on the time when it is sent, not on how many were sent before it.
    /// This is for backends in which the same seed leads to the same times.
    #[must_use]
    pub fn timed(self) -> Links {
        Links { timed: true, ..self }
    }

    /// Adds this behaviour to all links, those of the clients included.
    #[must_use]
    pub fn everywhere(mut self, params: LinkParams) -> Links {
        let ends = || (0..self.endpoints).map(Endpoint);
        let all: Vec<_> = ends().flat_map(|from| ends().map(move |to| (from, to))).collect();
        for (from, to) in all.into_iter().filter(|(from, to)| from != to) {
            self.shape(Cause::Base, from, to, params);
        }
        self
    }

    /// Adopts the rules of `new`, which has the same endpoints. Later messages still do not overtake those in flight.
    pub fn replace(&mut self, mut new: Links) {
        new.links.iter_mut().zip(&self.links).for_each(|(new, old)| new.floor = old.floor);
        *self = Links { totals: self.totals, ..new };
    }

    /// Derives all later random decisions from this seed, including those of active faults.
    pub fn reseed(&mut self, seed: u64) {
        self.seed = seed;
        for (index, link) in self.links.iter_mut().enumerate() {
            for (place, rule) in link.rules.iter_mut().enumerate() {
                if let Action::Shape { rng, .. } | Action::Reset { rng, .. } = &mut rule.action {
                    *rng = TimedRng::new(seed, &format!("link {index}, rule {place}"));
                }
            }
        }
    }

    /// The endpoint of all clients.
    pub fn clients(&self) -> Endpoint {
        Endpoint(self.endpoints - 1)
    }

    /// The endpoints of the nodes, n1's first.
    pub fn nodes(&self) -> impl Iterator<Item = Endpoint> + use<> {
        (0..self.endpoints - 1).map(Endpoint)
    }

    /// Drops all messages from `from` to `to`, until the fault is lifted.
    ///
    /// # Panics
    /// If there is no such endpoint; so do all functions here that take one.
    pub fn cut(&mut self, fault: usize, from: Endpoint, to: Endpoint) {
        self.count_effects_of(fault);
        self.link_mut(from, to).rules.push(Rule::cut(fault));
    }

    /// Adds this behaviour to a link, until the fault is lifted.
    pub fn degrade(&mut self, fault: usize, from: Endpoint, to: Endpoint, params: LinkParams) {
        self.count_effects_of(fault);
        self.shape(Cause::Fault(fault), from, to, params);
    }

    /// Resets the TCP connections from and to a node, with probability `share` per segment, until the fault is lifted.
    pub fn reset(&mut self, fault: usize, node: Endpoint, share: Ppm) {
        for other in (0..self.endpoints).map(Endpoint).filter(|other| *other != node) {
            self.reset_link(fault, node, other, share);
            self.reset_link(fault, other, node, share);
        }
    }

    /// Like `reset`, but only for the segments of one directed link.
    pub fn reset_link(&mut self, fault: usize, from: Endpoint, to: Endpoint, share: Ppm) {
        let cause = Cause::Fault(fault);
        self.count_effects_of(fault);
        let action = Action::Reset { share, rng: self.rng(cause, from, to) };
        let rules = &mut self.link_mut(from, to).rules;
        // Add the rule only once, even if both ends of the link are victims of the fault.
        if rules.iter().all(|rule| rule.cause != cause) {
            rules.push(Rule { cause, action });
        }
    }

    /// Removes all rules of a fault. Messages in flight still arrive at the times already decided.
    pub fn lift(&mut self, fault: usize) {
        for link in &mut self.links {
            link.rules.retain(|rule| rule.cause != Cause::Fault(fault));
        }
    }

    /// Drops all messages from and to an endpoint whose machine has no power, those of clients too.
    pub fn power_off(&mut self, machine: Endpoint) {
        for other in (0..self.endpoints).map(Endpoint).filter(|other| *other != machine) {
            let rule = Rule { cause: Cause::Base, action: Action::NoPower(machine) };
            self.link_mut(machine, other).rules.push(rule.clone());
            self.link_mut(other, machine).rules.push(rule);
        }
    }

    /// Undoes [`Links::power_off`].
    pub fn power_on(&mut self, machine: Endpoint) {
        for link in &mut self.links {
            link.rules
                .retain(|rule| !matches!(rule.action, Action::NoPower(off) if off == machine));
        }
    }

    /// Decides whether a message of `bytes` bytes that is sent now is dropped, or when it arrives.
    #[inline]
    pub fn judge(&mut self, from: Endpoint, to: Endpoint, now: Nanos, bytes: usize) -> Fate {
        self.judge_frame(from, to, now, bytes).0
    }

    /// Like `judge`, but also returns whether a TCP segment with data should reset its connection instead of being delivered.
    #[inline]
    pub fn judge_frame(
        &mut self,
        from: Endpoint,
        to: Endpoint,
        now: Nanos,
        bytes: usize,
    ) -> (Fate, bool) {
        match self.pass(from, to, if self.timed { now } else { Nanos::ZERO }) {
            Ok(passage) => (self.link_mut(from, to).deliver(now, bytes, passage), passage.resets),
            Err(cause) => (Fate::Drop(cause), false),
        }
    }

    /// The links on which a fault resets connections.
    pub fn resetting(&self) -> impl Iterator<Item = (Endpoint, Endpoint)> {
        let ends = || (0..self.endpoints).map(Endpoint);
        ends().flat_map(move |from| ends().map(move |to| (from, to))).filter(|&(from, to)| {
            let rules = &self.links[self.index(from, to)].rules;
            rules.iter().any(|rule| matches!(rule.action, Action::Reset { .. }))
        })
    }

    /// Counts connections that were reset by the rules of a link, for each fault that resets there.
    pub fn count_resets(&mut self, from: Endpoint, to: Endpoint, count: u64) {
        for rule in &self.links[self.index(from, to)].rules {
            if let Rule { cause: Cause::Fault(fault), action: Action::Reset { .. } } = rule {
                self.effects[*fault].reset += count;
            }
        }
    }

    /// Predicts what happens to the next `count` messages of a link unless its rules change. None means that a message is dropped.
    ///
    /// # Panics
    /// If the links are [timed](Links::timed).
    pub fn forecast(&self, from: Endpoint, to: Endpoint, count: usize) -> Vec<Option<Passage>> {
        assert!(!self.timed, "the times of future messages are unknown");
        let mut rules = self.links[self.index(from, to)].rules.clone();
        let mut effects = self.effects.clone();
        (0..count).map(|_| pass(&mut rules, Nanos::ZERO, &mut effects).ok()).collect()
    }

    /// Accounts for `count` messages that another component has already handled according to a [forecast](Links::forecast).
    pub fn advance(&mut self, from: Endpoint, to: Endpoint, count: usize) {
        for _ in 0..count {
            _ = self.pass(from, to, Nanos::ZERO);
        }
    }

    /// The time from which a link without rules delivers each message at once, because none is in flight. None if it has rules.
    pub fn perfect_from(&self, from: Endpoint, to: Endpoint) -> Option<Nanos> {
        let link = &self.links[self.index(from, to)];
        link.rules.is_empty().then_some(link.floor)
    }

    /// Counts messages between two nodes that were delivered while their link was [perfect](Links::perfect_from).
    pub fn count_delivered(&mut self, from: Endpoint, to: Endpoint, count: u64) {
        self.totals.delivered += count;
        self.link_mut(from, to).is_used |= count > 0;
    }

    #[inline(always)]
    fn pass(&mut self, from: Endpoint, to: Endpoint, moment: Nanos) -> Result<Passage, Cause> {
        let index = self.index(from, to);
        let passage = pass(&mut self.links[index].rules, moment, &mut self.effects);
        if from != self.clients() && to != self.clients() {
            self.totals.count(passage.as_ref().ok());
            self.links[index].is_used = true;
        }
        passage
    }

    pub fn effect(&self, fault: usize) -> Effect {
        self.effects.get(fault).copied().unwrap_or_default()
    }

    /// Whether this node has sent anything to another node, or another node to it.
    pub fn has_traffic(&self, node: Endpoint) -> bool {
        let is_used = |from, to| self.links[self.index(from, to)].is_used;
        self.nodes().any(|other| other != node && (is_used(node, other) || is_used(other, node)))
    }

    pub fn forget_traffic(&mut self) {
        for link in &mut self.links {
            link.is_used = false;
        }
    }

    pub fn totals(&self) -> Totals {
        self.totals
    }

    fn shape_nodes(&mut self, base: LinkParams) {
        for from in self.nodes() {
            for to in self.nodes().filter(|to| *to != from) {
                self.shape(Cause::Base, from, to, base);
            }
        }
    }

    fn shape(&mut self, cause: Cause, from: Endpoint, to: Endpoint, params: LinkParams) {
        let rng = self.rng(cause, from, to);
        self.link_mut(from, to).rules.push(Rule::shape(cause, params, rng));
    }

    fn rng(&self, cause: Cause, from: Endpoint, to: Endpoint) -> TimedRng {
        let owner = match cause {
            Cause::Base => "base".to_owned(),
            Cause::Fault(fault) => {
                format!("fault {}", self.draws.get(fault).copied().unwrap_or(fault as u64))
            }
        };
        TimedRng::new(self.seed, &format!("link {} to {}, {owner}", from.0, to.0))
    }

    fn count_effects_of(&mut self, fault: usize) {
        if self.effects.len() <= fault {
            self.effects.resize(fault + 1, Effect::default());
        }
    }

    fn link_mut(&mut self, from: Endpoint, to: Endpoint) -> &mut Link {
        let index = self.index(from, to);
        &mut self.links[index]
    }

    fn index(&self, from: Endpoint, to: Endpoint) -> usize {
        assert!(from.0 < self.endpoints && to.0 < self.endpoints, "no link {from:?} to {to:?}");
        from.index() * usize::from(self.endpoints) + to.index()
    }
}

/// Applies the rules in order. The error is the origin of the rule that drops the message.
#[inline(always)]
fn pass(rules: &mut [Rule], moment: Nanos, effects: &mut [Effect]) -> Result<Passage, Cause> {
    match rules {
        // The usual case: no fault is active on the link.
        [Rule { cause: Cause::Base, action: Action::Shape { params, rng } }] if !params.ordered => {
            draw(params, rng.at(moment)).ok_or(Cause::Base)
        }
        _ => pass_each(rules, moment, effects),
    }
}

fn pass_each(rules: &mut [Rule], moment: Nanos, effects: &mut [Effect]) -> Result<Passage, Cause> {
    let mut whole = Passage::default();
    let ordered = rules.iter().any(Rule::is_ordered);
    let mut disordered = Vec::new();
    for rule in rules {
        let passage = rule.draw(moment);
        let passage = if ordered { passage.map(Passage::in_order) } else { passage };
        if let Cause::Fault(fault) = rule.cause {
            let dropped = Effect { dropped: 1, ..Effect::default() };
            let effect = passage.as_ref().map_or(dropped, Passage::effect);
            let Effect { duplicated, reordered, .. } = effect;
            effects[fault] += Effect { duplicated: 0, reordered: 0, ..effect };
            if duplicated + reordered > 0 {
                disordered.push((fault, Effect { duplicated, reordered, ..Effect::default() }));
            }
        }
        whole = whole.then(passage.ok_or(rule.cause)?);
    }
    // A message that a later rule drops arrives neither twice nor out of order, and the totals do not count it so.
    for (fault, effect) in disordered {
        effects[fault] += effect;
    }
    Ok(whole)
}

impl Link {
    /// Computes when a message and its duplicate arrive. `backend/kernel/switch.c` implements the same logic, and must stay in step.
    fn deliver(&mut self, mut now: Nanos, bytes: usize, passage: Passage) -> Fate {
        if let Some(bandwidth) = passage.bandwidth {
            std::hint::cold_path();
            if self.busy > now + LONGEST_QUEUE {
                let limit = self.rules.iter().find(|rule| rule.bandwidth() == Some(bandwidth));
                return Fate::Drop(limit.map_or(Cause::Base, |rule| rule.cause));
            }
            let transmission = Nanos::from_secs(bytes as u64) / bandwidth.get();
            self.busy = self.busy.max(now) + transmission.min(LONGEST_TRANSMISSION);
            now = self.busy;
        }
        let alone = now + passage.delay;
        let hold = passage.hold.unwrap_or_default();
        let at = self.floor.max(alone) + hold;
        // The duplicate's delay counts from the message's own arrival time, not from the end of the queue.
        // Otherwise each duplicate would move that end further, without bound.
        let copy = passage.copy.map(|behind| at.max(alone + hold + behind));
        if passage.hold.is_none() {
            self.floor = copy.unwrap_or(at);
        }
        Fate::Deliver { at, copy }
    }
}

impl Totals {
    fn count(&mut self, passed: Option<&Passage>) {
        let Some(passage) = passed else {
            self.dropped += 1;
            return;
        };
        let Effect { duplicated, reordered, .. } = passage.effect();
        self.delivered += 1 + duplicated;
        self.duplicated += duplicated;
        self.reordered += reordered;
    }
}

/// A rule of a link.
#[derive(Clone, Debug)]
struct Rule {
    cause: Cause,
    action: Action,
}

#[derive(Clone, Debug)]
enum Action {
    Cut,
    NoPower(Endpoint),
    Shape { params: LinkParams, rng: TimedRng },
    Reset { share: Ppm, rng: TimedRng },
}

/// What rules do to a message that they do not drop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Passage {
    pub delay: Nanos,
    /// The extra delay during which later messages may overtake this one, if it is reordered.
    pub hold: Option<Nanos>,
    /// How long after the message its duplicate arrives, if it is duplicated.
    pub copy: Option<Nanos>,
    /// The link's bandwidth in bytes per second, if it is limited.
    pub bandwidth: Option<NonZeroU64>,
    /// Whether a TCP segment with data is replaced by an RST to each end.
    pub resets: bool,
}

impl Rule {
    fn cut(fault: usize) -> Rule {
        Rule { cause: Cause::Fault(fault), action: Action::Cut }
    }

    fn shape(cause: Cause, params: LinkParams, rng: TimedRng) -> Rule {
        Rule { cause, action: Action::Shape { params, rng } }
    }

    fn is_ordered(&self) -> bool {
        matches!(&self.action, Action::Shape { params, .. } if params.ordered)
    }

    fn bandwidth(&self) -> Option<NonZeroU64> {
        if let Action::Shape { params, .. } = &self.action { params.bandwidth } else { None }
    }

    /// Samples what this rule does to one message. `None` drops the message.
    fn draw(&mut self, moment: Nanos) -> Option<Passage> {
        match &mut self.action {
            Action::Cut | Action::NoPower(_) => None,
            Action::Shape { params, rng } => draw(params, rng.at(moment)),
            Action::Reset { share, rng } => {
                Some(Passage { resets: chance(*share, rng.at(moment)), ..Passage::default() })
            }
        }
    }
}

impl Passage {
    /// The same passage without reordering and duplication.
    fn in_order(self) -> Passage {
        Passage { hold: None, copy: None, ..self }
    }
}

#[inline(always)]
fn draw(params: &LinkParams, rng: &mut Rng) -> Option<Passage> {
    if chance(params.loss, rng) {
        return None;
    }
    let delay = params.delay + up_to(params.jitter, rng);
    let hold = chance(params.reorder, rng).then(|| up_to(params.hold, rng));
    let copy = chance(params.duplicate, rng).then(|| up_to(params.jitter, rng));
    Some(Passage { delay, hold, copy, bandwidth: params.bandwidth, resets: false })
}

fn chance(probability: Ppm, rng: &mut Rng) -> bool {
    probability.0 > 0 && rng.chance(probability.0)
}

fn up_to(most: Nanos, rng: &mut Rng) -> Nanos {
    if most == Nanos::ZERO { Nanos::ZERO } else { rng.time(Nanos::ZERO..=most) }
}

impl Passage {
    /// Combines the effects of two rules on one message. Delays add up, but a message has at most one duplicate.
    fn then(self, next: Passage) -> Passage {
        let hold = match (self.hold, next.hold) {
            (Some(one), Some(other)) => Some(one + other),
            (one, other) => one.or(other),
        };
        Passage {
            delay: self.delay + next.delay,
            hold,
            copy: self.copy.or(next.copy),
            bandwidth: self.bandwidth.into_iter().chain(next.bandwidth).min(),
            resets: self.resets || next.resets,
        }
    }

    fn effect(&self) -> Effect {
        Effect {
            dropped: 0,
            reset: 0,
            delayed: u64::from(self.delay > Nanos::ZERO || self.bandwidth.is_some()),
            duplicated: u64::from(self.copy.is_some()),
            reordered: u64::from(self.hold.is_some()),
        }
    }
}

#[cfg(test)]
#[path = "laws.rs"]
mod laws;

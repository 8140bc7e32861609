//! Turns selected events of a failed run into script steps. Nodes become roles, and times become waits for reactions.

use super::events::{Events, Injection, Request};
use super::slice::{Burst, Pace, Slice};
use crate::faults::partition::{Partition, Shape};
use crate::faults::{Fault, NodeSpec};
use crate::plan::Plan;
use crate::plan::script::{Act, Condition, NodeRef, SEND_WITHIN, Selection};
use chaos_node::{Nanos, NodeId};

/// The time for a request to arrive, or for a process to die.
const MOMENT: Nanos = Nanos::from_millis(10);
/// The minimum time that a script waits for a violation to appear.
const SLACK: Nanos = Nanos::from_secs(1);
/// The longest wait in a script while no fault is active.
const LONGEST_CALM: Nanos = Nanos::from_secs(3);

/// An event that becomes a script step. Events with the same time are ordered like these variants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Election(usize),
    /// A request whose response the script awaits.
    Request(usize),
    Burst(usize),
    Inject(usize),
    Background(usize),
    End(usize),
    Watch(usize),
}

/// A fault that the script has injected.
struct Injected {
    index: usize,
    name: String,
    victim: Option<NodeId>,
    is_open: bool,
    /// Whether this fault may cause an election that the script has not awaited yet.
    deposes: bool,
}

struct Translator<'a> {
    plan: &'a Plan,
    events: &'a Events,
    slice: &'a Slice,
    acts: Vec<Act>,
    faults: Vec<Injected>,
    /// The time in the original run that corresponds to the last step so far.
    now: Nanos,
}

pub(super) fn translate(plan: &Plan, events: &Events, slice: &Slice) -> Vec<Act> {
    Translator::of(plan, events, slice).finish()
}

impl<'a> Translator<'a> {
    fn of(plan: &'a Plan, events: &'a Events, slice: &'a Slice) -> Self {
        let (acts, faults) = (Vec::new(), Vec::new());
        let mut translator = Translator { plan, events, slice, acts, faults, now: events.ready };
        for (time, event) in translator.agenda() {
            match event {
                Event::Election(index) => translator.elect(index),
                Event::Burst(index) => translator.burst(slice.bursts[index]),
                Event::Watch(index) => translator.watch(index),
                Event::Request(index) => translator.send(index, time, true),
                Event::Background(index) => translator.send(index, time, false),
                Event::Inject(index) => translator.inject(index),
                Event::End(index) => translator.end(index),
            }
        }
        translator
    }

    fn injections(&self) -> impl Iterator<Item = &Injection> {
        self.slice.injections.iter().map(|index| &self.events.injections[*index])
    }

    fn agenda(&self) -> Vec<(Nanos, Event)> {
        let mut agenda = Vec::new();
        for (index, election) in self.events.elections.iter().enumerate() {
            agenda.push((election.time, Event::Election(index)));
        }
        for (&index, fault) in self.slice.injections.iter().zip(self.injections()) {
            if matches!(self.slice.pace, Pace::Overlap(_)) {
                agenda.push((Nanos::ZERO, Event::Inject(index)));
                continue;
            }
            agenda.push((fault.from, Event::Inject(index)));
            if fault.until < self.events.end {
                agenda.push((fault.until, Event::End(index)));
            }
        }
        for &index in &self.slice.requests {
            let request = &self.events.requests[index];
            agenda.push(if self.is_background(index) {
                (request.call, Event::Background(index))
            } else if self.is_read_at_victim(request) {
                (request.call, Event::Request(index))
            } else {
                (request.end, Event::Request(index))
            });
        }
        let bursts = self.slice.bursts.iter().enumerate();
        agenda.extend(bursts.map(|(index, burst)| (burst.from, Event::Burst(index))));
        for (&index, fault) in self.slice.injections.iter().zip(self.injections()) {
            if let (Some((_, since)), true) = (&fault.point, self.slice.watches) {
                // At its I/O point, a `watch` skips ahead to its fault. So put it after all required steps.
                let required = agenda.iter().filter(|(time, event)| {
                    *time < fault.from
                        && match *event {
                            Event::Request(_) | Event::Inject(_) => true,
                            // The end of a kill may follow the `watch`, because the I/O point may lie in the restart.
                            Event::End(other) => !self.events.injections[other].fault.kills(),
                            _ => false,
                        }
                });
                let time = required
                    .map(|(time, _)| *time)
                    .fold(since.saturating_sub(Nanos(1)), Nanos::max);
                agenda.push((time, Event::Watch(index)));
            }
        }
        agenda.sort();
        // Nothing matters after the response that shows the violation.
        if let Some(&read) = self.events.core.last()
            && self.events.requests[read].is_read
            && self.events.requests[read].end == self.events.end
            && let Some(place) = agenda.iter().position(|(_, event)| *event == Event::Request(read))
        {
            agenda.truncate(place + 1);
        }
        agenda
    }

    /// Whether a node served this read while it was cut off. It can probably do so throughout, so timing is irrelevant.
    fn is_read_at_victim(&self, request: &Request) -> bool {
        let cuts_off = |fault: &Injection| {
            matches!(fault.fault, Fault::Partition(_) | Fault::SlowLink(_))
                && fault.victim.or(fault.isolates) == request.node
                && fault.from < request.call
                && request.call < fault.until
        };
        !self.slice.pace.is_timed()
            && request.is_ok
            && request.is_read
            && self.injections().any(cuts_off)
    }

    /// Whether later steps must happen while this request is in flight, so that the script must not await its response.
    fn is_background(&self, index: usize) -> bool {
        let request = &self.events.requests[index];
        if self.is_read_at_victim(request) {
            return false;
        }
        let edges: Vec<_> = self.injections().flat_map(|fault| [fault.from, fault.until]).collect();
        let later = self.slice.requests.iter().filter(|other| **other > index);
        let calls: Vec<_> = later.map(|other| self.events.requests[*other].call).collect();
        let is_pending = |time: &Nanos| request.call < *time && *time < request.end;
        let is_held = |time: &Nanos| request.end <= *time && *time < request.released;
        let is_at_victim = self.injections().any(|fault| {
            !fault.fault.kills()
                && fault.victim == request.node
                && (fault.from..fault.until).contains(&request.call)
        });
        !request.is_ok
            || self.slice.requests.iter().any(|read| self.events.requests[*read].meets(request))
            || edges.iter().chain(&calls).any(is_held)
            || ((request.is_direct || is_at_victim) && edges.iter().any(is_pending))
            || (self.slice.pace.is_timed()
                && request.is_named
                && calls.iter().any(|call| *call < request.end))
    }

    /// Adds the wait, if any, that takes the script to this time of the original run.
    fn advance(&mut self, time: Nanos) {
        let whole = time.saturating_sub(self.now);
        let mut gap = whole;
        if self.acts.is_empty() {
            gap = gap.min(SLACK);
        } else if self.faults.iter().all(|fault| !fault.is_open) {
            gap = gap.min(LONGEST_CALM);
        }
        self.now = self.now.max(time);
        self.wait(match (self.slice.pace, self.acts.last()) {
            (Pace::Timed(factor), _) => gap * factor,
            (Pace::Original, _) => whole,
            (Pace::Overlap(lead), Some(Act::Send { waits: false, .. })) => lead,
            (Pace::Overlap(_), _) => Nanos::ZERO,
            (_, Some(Act::Send { waits: false, .. })) => gap.min(MOMENT),
            // A script without requests cannot see how far the system has reacted, so it keeps the time gap.
            (_, None) if self.slice.requests.is_empty() => gap,
            (_, Some(Act::Inject { fault, .. })) if fault.kills() => gap.min(MOMENT),
            (_, Some(Act::Inject { .. })) => gap * 2,
            _ => Nanos::ZERO,
        });
    }

    fn wait(&mut self, time: Nanos) {
        if time.as_millis() > 0 {
            let unit = 10_u64.pow(time.as_millis().ilog10().saturating_sub(1));
            let time = Nanos::from_millis(time.as_millis().next_multiple_of(unit));
            self.acts.push(Act::Wait { time });
        }
    }

    /// The timeout for a reaction that came at `time` in the original run.
    fn limit(&self, time: Nanos) -> Nanos {
        let seconds = (time.saturating_sub(self.now) * 2).as_millis().div_ceil(1000);
        SEND_WITHIN.max(Nanos::from_secs(seconds))
    }

    fn reference(&self, fault: &Injected) -> Option<NodeRef> {
        let victim = fault.victim?;
        Some(match self.is_replica(victim) {
            true => NodeRef::Named(fault.name.clone()),
            false => NodeRef::Spec(NodeSpec::Node(victim)),
        })
    }

    /// The victims of these faults, other than this node.
    fn victims(&self, node: Option<NodeId>, which: impl Fn(&Injected) -> bool) -> Vec<NodeRef> {
        let mut seen = vec![node];
        let mut victims = Vec::new();
        for fault in self.faults.iter().rev() {
            if which(fault) && !seen.contains(&fault.victim) {
                seen.push(fault.victim);
                victims.extend(self.reference(fault));
            }
        }
        victims
    }

    /// Whether this node is an interchangeable replica, which may be leader in one boot and follower in another.
    fn is_replica(&self, node: NodeId) -> bool {
        self.events.elections.first().is_some_and(|first| {
            self.plan.target.server().is_none_or(|server| server.have_same_role(first.node, node))
        })
    }

    /// Describes `node` by what it was at `time`, such as the leader or a fault's victim, so that it fits another boot.
    fn select(&self, node: NodeId, time: Nanos) -> Selection {
        let only = |node| Selection { nodes: vec![node], not: Vec::new() };
        if !self.is_replica(node) {
            return only(NodeRef::Spec(NodeSpec::Node(node)));
        }
        let own = self.faults.iter().filter(|fault| fault.victim == Some(node));
        let last = own.max_by_key(|fault| fault.is_open);
        let is_leader = self.events.leader_at(time) == Some(node);
        // Without leader reports, `leader` is whoever acknowledged the last write: arbitrary before any request.
        let has_sent = self.acts.iter().any(|act| matches!(act, Act::Send { waits: true, .. }));
        let is_hidden = self.events.hides_leader;
        match last {
            Some(fault) if fault.is_open || fault.deposes || !is_leader => {
                only(NodeRef::Named(fault.name.clone()))
            }
            _ if is_leader && (has_sent || !is_hidden) => only(NodeRef::Spec(NodeSpec::Leader)),
            _ => {
                let mut not = self.victims(None, |fault| fault.is_open || fault.deposes);
                let others =
                    (1..=self.plan.nodes).map(NodeId).filter(|other| !self.is_replica(*other));
                not.extend(others.map(NodeSpec::Node).map(NodeRef::Spec));
                let role = if is_hidden { NodeRef::Spec(NodeSpec::One) } else { NodeRef::Follower };
                Selection { nodes: vec![role], not }
            }
        }
    }

    fn inject(&mut self, index: usize) {
        let injection = &self.events.injections[index];
        let (mut fault, mut victim) = (injection.fault.clone(), injection.victim);
        if !self.slice.pace.is_timed() && injection.isolates.is_some() {
            (fault, victim) = (Partition::of(Shape::One).into(), injection.isolates);
        }
        let parts = self.injections().filter(|other| other.record == injection.record).count();
        if let Some(victims) = fault.victims_mut() {
            *victims = NodeSpec::One;
            if parts > 1 && parts == usize::from(self.plan.nodes) {
                let record = |fault: &Injected| self.events.injections[fault.index].record;
                if self.faults.last().map(record) == Some(injection.record) {
                    return;
                }
                (*victims, victim) = (NodeSpec::All, None);
            }
        }
        self.advance(injection.from);
        let last =
            self.acts.iter().rfind(|act| matches!(act, Act::Watch { .. } | Act::Inject { .. }));
        let on = match last {
            Some(Act::Watch { of, .. }) => Some(of.clone()),
            _ => victim.map(|node| self.select(node, injection.from)),
        };
        let hits_leader = victim.is_some() && victim == self.events.leader_at(injection.from);
        let stem = if hits_leader { "old" } else { "fault" };
        let name = match self.faults.iter().filter(|fault| fault.name.starts_with(stem)).count() {
            0 => stem.to_owned(),
            earlier => format!("{stem}-{}", earlier + 1),
        };
        let (draw, deposes) =
            (injection.draw, hits_leader || (victim.is_none() && fault.silences()));
        self.acts.push(Act::Inject { fault, draw, on, lasts: None, name: Some(name.clone()) });
        self.faults.push(Injected { index, name, victim, is_open: true, deposes });
    }

    fn end(&mut self, index: usize) {
        if let Some(place) = self.faults.iter().position(|fault| fault.index == index) {
            self.advance(self.events.injections[index].until);
            self.faults[place].is_open = false;
            self.acts.push(Act::End { name: self.faults[place].name.clone() });
        }
    }

    /// Adds a wait for this election, unless the script has no fault that could have caused it.
    fn elect(&mut self, index: usize) {
        let election = &self.events.elections[index];
        if self.faults.iter().all(|fault| !fault.deposes) {
            return;
        }
        match election.write {
            Some(write) if self.slice.requests.contains(&write) => {}
            Some(write) => self.send(write, election.time, true),
            None => {
                let not = self.victims(Some(election.node), |fault| {
                    fault.is_open
                        || (fault.deposes && !self.events.injections[fault.index].fault.kills())
                });
                let (of, within) =
                    (Selection { nodes: Vec::new(), not }, self.limit(election.time));
                self.acts.push(Act::Await {
                    condition: Condition::Leader,
                    of,
                    within,
                    optional: true,
                });
                self.now = self.now.max(election.time);
            }
        }
        for fault in &mut self.faults {
            fault.deposes = false;
        }
    }

    fn is_away(&self, request: &Request) -> bool {
        self.faults
            .iter()
            .any(|fault| fault.is_open && fault.victim.is_some() && fault.victim == request.node)
    }

    fn send(&mut self, index: usize, time: Nanos, waits: bool) {
        let request = &self.events.requests[index];
        let limit = self.limit(time);
        self.advance(request.call);
        self.now = self.now.max(time);
        let is_single = !request.is_ok || self.is_away(request) || (request.is_direct && !waits);
        let to = match request.node {
            _ if self.plan.serving() == 1 => Selection::default(),
            Some(node) if is_single || self.events.leader_at(request.end) != Some(node) => {
                self.select(node, time)
            }
            _ => self.healthy(),
        };
        // In a system without failover, a correct fix may refuse this request during the fault, so do not retry it.
        let may_refuse =
            self.events.elections.is_empty() && self.faults.iter().any(|fault| fault.is_open);
        let retries = waits
            && !is_single
            && if to.nodes.is_empty() { !may_refuse } else { !self.faults.is_empty() };
        let within = if retries { limit } else { Nanos::ZERO };
        self.acts.push(Act::send(request.op.clone(), request.once, to, within, waits));
    }

    fn healthy(&self) -> Selection {
        Selection { nodes: Vec::new(), not: self.victims(None, |fault| fault.is_open) }
    }

    /// Adds a burst of writes. If possible they avoid the key of the lost write, which they would overwrite.
    fn burst(&mut self, Burst { from, until, writes }: Burst) {
        let key = self.events.core.first().map(|index| &self.events.requests[*index].op.key);
        if let Some(write) = self.events.write_beside(self.plan, key) {
            self.advance(from);
            // In a system without failover, a node may refuse all of these writes, so do not retry them.
            let within = if self.events.elections.is_empty() { Nanos::ZERO } else { SEND_WITHIN };
            self.acts.extend(vec![
                Act::send(
                    write.op.clone(),
                    write.once,
                    self.healthy(),
                    within,
                    true
                );
                writes
            ]);
            if self.slice.pace != Pace::Original {
                self.now = self.now.max(until);
            }
        }
    }

    fn watch(&mut self, index: usize) {
        if let Injection { point: Some((point, _)), victim: Some(victim), from, .. } =
            &self.events.injections[index]
        {
            self.acts
                .push(Act::Watch { of: self.select(*victim, *from), points: vec![point.clone()] });
        }
    }

    fn finish(mut self) -> Vec<Act> {
        let last = self.slice.requests.last().map(|index| &self.events.requests[*index]);
        match (last, self.acts.last()) {
            // Repeat the read at the healthy nodes, to distinguish a stale read from a lost write.
            (Some(read), Some(Act::Send { waits: true, .. }))
                if read.is_read && self.is_away(read) =>
            {
                let others = self.healthy();
                self.acts.push(Act::send(read.op.clone(), read.once, others, SEND_WITHIN, true));
            }
            _ if self.slice.ends_soon => self.wait(SLACK),
            _ if self.faults.iter().any(|fault| fault.is_open) || self.events.core.is_empty() => {
                self.wait(SLACK.max(self.events.end.saturating_sub(self.now) * 2));
            }
            _ => self.wait(SLACK),
        }
        self.acts
    }
}

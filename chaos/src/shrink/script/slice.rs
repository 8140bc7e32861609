//! Guesses which events cause a violation.

use super::events::{Events, Injection, Request};
use chaos_node::Nanos;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// So many different faults are tried alone.
const SINGLE_FAULTS: usize = 3;
/// The numbers of consecutive faults that are tried together.
const WINDOWS: [usize; 3] = [2, 4, 8];
const WITNESS_SLICES: usize = 6;
const MOST_FAULTS: usize = 12;
/// Between two faults a window keeps so many acknowledged writes, and so many that went to a victim.
const WRITES: [usize; 2] = [2, 6];
/// The last so many operations of an explanation are kept.
const MOST_NAMED: usize = 12;
/// A violation without operations is first blamed on the faults of this last time.
const RECENT: Nanos = Nanos::from_secs(1);

/// The events that a script keeps, by their indexes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Slice {
    pub(super) injections: Vec<usize>,
    pub(super) requests: Vec<usize>,
    pub(super) pace: Pace,
    pub(super) backlog: Option<Backlog>,
    /// So many further writes are under way together with the missing one.
    pub(super) concurrent: usize,
    /// More than one for a loop.
    pub(super) rounds: usize,
}

impl Slice {
    pub(super) fn new(injections: &[usize], requests: &[usize], pace: Pace) -> Slice {
        let (injections, requests) = (injections.into(), requests.into());
        Slice { injections, requests, pace, backlog: None, concurrent: 0, rounds: 1 }
    }

    /// Whether its script has more writes than its requests have values for.
    pub(super) fn repeats_writes(&self) -> bool {
        self.backlog.is_some() || self.concurrent > 0 || self.rounds > 1
    }
}

/// Consecutive writes that the victim of a fault misses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Backlog {
    pub(super) at: Nanos,
    pub(super) writes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pace {
    /// Each step waits only for the reaction to the one before.
    Prompt,
    /// The same, but a few more writes follow the first over half a second. One of them may meet a timer in the right phase.
    Spread,
    /// Steps also keep the distances of their events, times this factor.
    Timed(u64),
}

impl Pace {
    pub(super) fn is_timed(self) -> bool {
        matches!(self, Pace::Timed(_))
    }
}

impl Events {
    /// The slice with the fault that lasted at the node that gave the wrong response, if there is one.
    pub(super) fn at_victim(&self) -> Option<Slice> {
        let read = &self.requests[*self.core.get(1)?];
        let mut open = self.during(&(read.call..=read.call));
        open.retain(|index| {
            self.injections[*index].victim.or(self.injections[*index].isolates) == read.node
        });
        Some(Slice::new(&[*open.first()?], &self.core, Pace::Prompt))
    }

    /// The call of the missing write, or else a time shortly before the violation.
    pub(super) fn since(&self) -> Nanos {
        let first = self.core.first().map(|index| self.requests[*index].call);
        first.unwrap_or(self.end.saturating_sub(RECENT))
    }

    /// The cheapest first.
    pub(super) fn slices(&self) -> Vec<Slice> {
        let (core, named) = (&self.core, &self.named());
        let span = self.since()..=self.end;
        let mut slices = Vec::new();
        let mut add = |injections: &[usize], requests: &[usize], pace| {
            if injections.len() <= MOST_FAULTS {
                slices.push(Slice::new(injections, requests, pace));
            }
        };
        let (singles, near) = (self.single_faults(&span), self.during(&span));
        for injections in singles.iter().chain([&near]) {
            add(injections, core, Pace::Prompt);
        }
        if let (Some(injections), [_]) = (singles.first(), &core[..]) {
            add(injections, core, Pace::Spread);
        }
        for injections in singles.iter().take(1).chain([&near]) {
            add(injections, named, Pace::Timed(1));
        }
        for injections in self.of_witness() {
            add(&injections, &self.with_context(named, &injections), Pace::Timed(1));
        }
        for faults in [self.major_faults(), Vec::from_iter(0..self.injections.len())] {
            for window in self.windows(named, &faults) {
                add(&window, &self.with_context(named, &window), Pace::Timed(1));
            }
        }
        distinct(slices)
    }

    /// Slices with several elections, of which each may have the wrong winner. They are cheap enough for many schedules.
    pub(super) fn failovers(&self) -> Vec<Slice> {
        let (named, mut slices) = (self.named(), Vec::new());
        for injections in
            self.of_witness().into_iter().chain(self.windows(&named, &self.major_faults()))
        {
            if self.elections.is_empty() || !(2..=MOST_FAULTS).contains(&injections.len()) {
                continue;
            }
            for requests in [named.clone(), self.with_context(&named, &injections)] {
                slices.push(Slice::new(&injections, &requests, Pace::Timed(1)));
            }
        }
        distinct(slices)
    }

    /// The node that gave the wrong response may have had wrong data since a restart, however long ago. These slices have
    /// such a restart, an earlier fault that deposed the node, and the failover that let clients see its data.
    fn of_witness(&self) -> Vec<Vec<usize>> {
        let fault = |index: &usize| &self.injections[*index];
        let (own, others): (Vec<_>, Vec<_>) =
            self.major_faults().into_iter().partition(|index| fault(index).victim == self.witness);
        let failover = others.into_iter().rfind(|index| self.hits_leader(fault(index)));
        let mut slices = Vec::new();
        for restart in own.iter().rev().filter(|index| fault(index).fault.kills()) {
            let is_earlier = |index: &&usize| {
                fault(index).until < fault(restart).from && self.hits_leader(fault(index))
            };
            for deposition in own.iter().rev().filter(is_earlier).take(2) {
                let faults = [*deposition, *restart].into_iter().chain(failover);
                slices.push(Vec::from_iter(BTreeSet::from_iter(faults)));
            }
        }
        slices.truncate(WITNESS_SLICES);
        slices
    }

    /// Most failures of replicas need only restarts and faults of leaders. Other faults make elections unpredictable.
    pub(super) fn major_faults(&self) -> Vec<usize> {
        let is_major = |fault: &Injection| fault.fault.kills() || self.hits_leader(fault);
        (0..self.injections.len()).filter(|index| is_major(&self.injections[*index])).collect()
    }

    /// The last of these faults, those around the missing write and the first operation, and those before each.
    fn windows(&self, named: &[usize], faults: &[usize]) -> Vec<Vec<usize>> {
        let witnesses =
            named.iter().map(|index| &self.requests[*index]).filter(|request| request.is_named);
        let calls: Vec<_> = witnesses.map(|request| request.call).collect();
        let mut windows = Vec::new();
        for length in WINDOWS {
            let place = |time: &Nanos| {
                faults.partition_point(|index| self.injections[*index].from <= *time)
            };
            let before = |end: usize, length: usize| {
                &faults[end.saturating_sub(length)..end.min(faults.len())]
            };
            windows.push(before(faults.len(), length).to_vec());
            // A write may be lost long before anybody reads it.
            if let Some(write) = self.core.first().map(|index| place(&self.requests[*index].end)) {
                windows.push(before(write + length / 2, length).to_vec());
                windows.push(before(write + length - 1, length).to_vec());
            }
            if let Some(first) =
                calls.first().map(place).filter(|first| first + length <= faults.len())
            {
                windows.push(before(first + length / 2, length).to_vec());
                let ends = calls[1..].iter().map(place);
                let each = ends
                    .flat_map(|end| before(end, length))
                    .chain(before(first, 1))
                    .chain(before(faults.len(), length / 2));
                windows.push(Vec::from_iter(BTreeSet::from_iter(each.copied())));
            }
        }
        windows.retain(|window| !window.is_empty());
        windows
    }

    pub(super) fn during(&self, span: &RangeInclusive<Nanos>) -> Vec<usize> {
        let overlaps = |fault: &Injection| fault.from <= *span.end() && fault.until > *span.start();
        (0..self.injections.len()).filter(|index| overlaps(&self.injections[*index])).collect()
    }

    /// The likeliest first: those of this time, at the node that gave the wrong response, at a leader, and the latest.
    fn single_faults(&self, span: &RangeInclusive<Nanos>) -> Vec<Vec<usize>> {
        let indexes = Vec::from_iter(0..self.injections.len());
        let record = |index: &usize| self.injections[*index].record;
        let mut faults: Vec<_> =
            indexes.chunk_by(|one, next| record(one) == record(next)).collect();
        let witness = self.core.last().and_then(|index| self.requests[*index].node);
        let hits_witness =
            |fault: &Injection| witness.is_some() && fault.victim.or(fault.isolates) == witness;
        faults.sort_by_key(|parts| {
            let fault = &self.injections[parts[0]];
            Reverse((
                fault.until > *span.start(),
                hits_witness(fault),
                self.hits_leader(fault),
                fault.from,
            ))
        });
        let mut kinds = BTreeSet::new();
        faults.retain(|parts| {
            let fault = &self.injections[parts[0]];
            let node = if self.elections.is_empty() { fault.victim } else { None };
            let is_later = fault.from > *span.start();
            kinds.insert((fault.fault.kind(), parts.len(), self.hits_leader(fault), node, is_later))
        });
        faults.into_iter().take(SINGLE_FAULTS).map(<[usize]>::to_vec).collect()
    }

    /// The operations of the explanation, and the write that made the state from which it starts.
    fn named(&self) -> Vec<usize> {
        let all = (0..self.requests.len()).rev().filter(|index| self.requests[*index].is_named);
        let mut named: BTreeSet<_> = all.take(MOST_NAMED).chain(self.core.clone()).collect();
        if let Some(&first) = named.first() {
            let key = &self.requests[first].op.key;
            let mut earlier = self.requests[..first].iter();
            named.extend(
                earlier.rposition(|write| write.is_ok && !write.is_read && write.op.key == *key),
            );
        }
        named.into_iter().collect()
    }

    /// Adds a few writes around these faults, because they decide whose log is ahead.
    pub(super) fn with_context(&self, named: &[usize], injections: &[usize]) -> Vec<usize> {
        let faults = injections.iter().map(|index| &self.injections[*index]);
        let moments: BTreeSet<_> =
            faults.clone().flat_map(|fault| [fault.from, fault.until.min(self.end)]).collect();
        let (mut kept, mut from) = (BTreeSet::from_iter(named.iter().copied()), 0);
        let is_at_victim = |request: &Request| {
            faults.clone().any(|fault| {
                fault.victim == request.node
                    && request.call < fault.until
                    && fault.from <= request.end
            })
        };
        for moment in moments {
            let to = self.requests.partition_point(|request| request.call < moment);
            let writes = (from..to).rev().filter(|index| !self.requests[*index].is_read);
            let (pending, mut others): (Vec<_>, Vec<_>) =
                writes.partition(|index| is_at_victim(&self.requests[*index]));
            others.retain(|index| self.requests[*index].is_ok);
            kept.extend(
                others.into_iter().take(WRITES[0]).chain(pending.into_iter().take(WRITES[1])),
            );
            from = to;
        }
        kept.into_iter().collect()
    }
}

pub(super) fn distinct(slices: Vec<Slice>) -> Vec<Slice> {
    let mut kept = Vec::new();
    for slice in slices {
        if !kept.contains(&slice) {
            kept.push(slice);
        }
    }
    kept
}

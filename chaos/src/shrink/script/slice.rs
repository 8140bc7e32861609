//! Guesses which events caused a violation. Each guess is a *slice*: a subset of the run's faults and requests.

use super::events::{Events, Injection, Request};
use chaos_node::Nanos;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The number of different faults that are tried alone.
const SINGLE_FAULTS: usize = 3;
/// The maximum number of faults in a candidate script, and of operations taken from the checker's explanation.
const MAX_EVENTS: usize = 12;
/// How many writes a candidate keeps between two faults: 2 acknowledged writes, and 6 that were sent to a victim.
const WRITES: [usize; 2] = [2, 6];
/// A violation that names no operation is first attributed to the faults within this time before it.
const RECENT: Nanos = Nanos::from_secs(1);

/// The subset of a failed run's events that a candidate script keeps, as indexes into `Events`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Slice {
    pub(super) injections: Vec<usize>,
    pub(super) requests: Vec<usize>,
    pub(super) pace: Pace,
    pub(super) bursts: Vec<Burst>,
    /// Whether faults that an I/O point triggered in the run wait for that point in the script too.
    pub(super) watches: bool,
    /// Whether the script ends soon after its last step, instead of lasting until the time of the original violation.
    pub(super) ends_soon: bool,
}

/// Consecutive writes of which only the number matters, and the time span of the run that they replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Burst {
    pub(super) from: Nanos,
    pub(super) until: Nanos,
    pub(super) writes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pace {
    /// Each step waits only until the system has reacted to the previous step.
    Prompt,
    /// Like `Prompt`, but faults last throughout, and the step after a background write starts this much later.
    Overlap(Nanos),
    /// Steps keep the run's time gaps, multiplied by this factor. Long pauses without a fault are cut short.
    Timed(u64),
    /// Steps keep all time gaps of the run exactly.
    Original,
}

impl Pace {
    pub(super) fn is_timed(self) -> bool {
        !matches!(self, Pace::Prompt | Pace::Overlap(_))
    }
}

impl Events {
    /// Builds a candidate from these events. A fault at an I/O point gets a burst of writes that drives the node there.
    pub(super) fn slice(&self, injections: &[usize], requests: &[usize], pace: Pace) -> Slice {
        let at_points = injections
            .iter()
            .map(|index| &self.injections[*index])
            .filter(|fault| fault.point.is_some());
        let bursts = at_points
            .map(|&Injection { from, .. }| Burst {
                from,
                until: from,
                writes: self.writes_until(from),
            })
            .collect();
        Slice {
            injections: injections.into(),
            requests: requests.into(),
            pace,
            bursts,
            watches: true,
            ends_soon: false,
        }
    }

    /// The same candidate, with each fault injected between two steps instead of at an I/O point.
    pub(super) fn without_points(&self, slice: &Slice) -> Slice {
        let triggers = self.slice(&slice.injections, &[], slice.pace).bursts;
        let bursts =
            slice.bursts.iter().copied().filter(|burst| !triggers.contains(burst)).collect();
        Slice { watches: triggers.is_empty(), bursts, ..slice.clone() }
    }

    /// When the violation's first request (such as a lost write) was invoked, or else shortly before the violation.
    fn since(&self) -> Nanos {
        let first = self.core.first().map(|index| self.requests[*index].call);
        first.unwrap_or(self.end.saturating_sub(RECENT))
    }

    /// A candidate with only the fault, if any, that was active at the node that gave the wrong response.
    pub(super) fn at_victim(&self) -> Vec<Slice> {
        let Some(read) = self.core.get(1).map(|index| &self.requests[*index]) else {
            return Vec::new();
        };
        let open = self.injections.iter().position(|fault| {
            (fault.from..fault.until).contains(&read.call)
                && fault.victim.or(fault.isolates) == read.node
        });
        Vec::from_iter(open.map(|fault| self.slice(&[fault], &self.core, Pace::Prompt)))
    }

    /// Candidates with a single fault, or with all faults since the write that a later read missed.
    pub(super) fn simple(&self) -> Vec<Slice> {
        let (singles, near, named) =
            (self.single_faults(), self.since_missing_write(), self.named());
        let prompt = singles
            .iter()
            .chain([&near])
            .map(|injections| self.slice(injections, &self.core, Pace::Prompt));
        let timed = singles
            .iter()
            .take(1)
            .chain([&near])
            .map(|injections| self.slice(injections, &named, Pace::Timed(1)));
        prompt.chain(timed).collect()
    }

    /// Candidates in which one read sees a write that is still in flight, and a later read does not. The run does not
    /// show how long that write takes by itself, so each candidate halves the delay between it and the first read.
    pub(super) fn overlaps(&self) -> Vec<Slice> {
        let requests = &self.requests;
        let Some(wrong) =
            requests.iter().rposition(|read| read.is_named && read.is_read && read.end <= self.end)
        else {
            return Vec::new();
        };
        let last_fault = self.injections.last().map(|fault| fault.from);
        let is_newer = |read: &usize| {
            let (read, wrong) = (&requests[*read], &requests[wrong]);
            read.op.key == wrong.op.key
                && (read.is_named || read.node != wrong.node)
                && read.result != wrong.result
                && Some(read.end) > last_fault
                && read.end <= wrong.call
        };
        let with_write = |read: usize| {
            Some(((0..wrong).rfind(|write| requests[read].meets(&requests[*write]))?, read))
        };
        let Some((write, read)) = (0..wrong).rev().filter(is_newer).find_map(with_write) else {
            return Vec::new();
        };
        let injections = self.single_faults().into_iter().next().unwrap_or_default();
        let leads = std::iter::successors(Some(RECENT / 2), |lead| {
            (lead.as_millis() > 1).then(|| *lead / 2)
        });
        leads
            .map(|lead| self.slice(&injections, &[write, read, wrong], Pace::Overlap(lead)))
            .collect()
    }

    /// Candidates that each keep `length` consecutive faults of the run.
    pub(super) fn windows(&self, length: usize) -> Vec<Slice> {
        let (named, all) = (self.named(), Vec::from_iter(0..self.injections.len()));
        let windows = [
            self.windows_of(&named, &self.major_faults(), length),
            self.windows_of(&named, &all, length),
        ]
        .concat();
        windows.iter().map(|window| self.in_context(window)).collect()
    }

    /// A candidate with these faults at their original time gaps, the violation's operations, and a few writes.
    pub(super) fn in_context(&self, injections: &[usize]) -> Slice {
        self.slice(injections, &self.with_context(&self.named(), injections), Pace::Timed(1))
    }

    /// Crashes and faults of leaders. Most replication bugs need only these; other faults randomize elections.
    pub(super) fn major_faults(&self) -> Vec<usize> {
        let is_major = |fault: &Injection| fault.fault.kills() || self.hits_leader(fault);
        (0..self.injections.len()).filter(|index| is_major(&self.injections[*index])).collect()
    }

    /// Groups of `length` faults: the last ones, and those near the lost write or other operations of the violation.
    fn windows_of(&self, named: &[usize], faults: &[usize], length: usize) -> Vec<Vec<usize>> {
        let witnesses =
            named.iter().map(|index| &self.requests[*index]).filter(|request| request.is_named);
        let calls: Vec<_> = witnesses.map(|request| request.call).collect();
        let mut windows = Vec::new();
        let place =
            |time: &Nanos| faults.partition_point(|index| self.injections[*index].from <= *time);
        let before =
            |end: usize, length: usize| &faults[end.saturating_sub(length)..end.min(faults.len())];
        windows.push(before(faults.len(), length).to_vec());
        // A write may be lost long before anybody reads it.
        if let Some(write) = self.core.first().map(|index| place(&self.requests[*index].end)) {
            windows.push(before(write + length / 2, length).to_vec());
            windows.push(before(write + length - 1, length).to_vec());
        }
        if let Some(first) = calls.first().map(place).filter(|first| first + length <= faults.len())
        {
            windows.push(before(first + length / 2, length).to_vec());
            let ends = calls[1..].iter().map(place);
            let each = ends
                .flat_map(|end| before(end, length))
                .chain(before(first, 1))
                .chain(before(faults.len(), length / 2));
            windows.push(Vec::from_iter(BTreeSet::from_iter(each.copied())));
        }
        windows.retain(|window| !window.is_empty());
        windows
    }

    fn since_missing_write(&self) -> Vec<usize> {
        (0..self.injections.len())
            .filter(|index| self.injections[*index].until > self.since())
            .collect()
    }

    pub(super) fn edges(&self, injections: &[usize]) -> impl Iterator<Item = Nanos> {
        let faults = injections.iter().map(|index| &self.injections[*index]);
        faults.flat_map(|fault| [fault.from, fault.until.min(self.end)])
    }

    /// The faults to try alone, likeliest first: recent, at the node with the wrong response, at a leader.
    fn single_faults(&self) -> Vec<Vec<usize>> {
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
                fault.until > self.since(),
                hits_witness(fault),
                self.hits_leader(fault),
                fault.from,
            ))
        });
        let mut kinds = BTreeSet::new();
        faults.retain(|parts| {
            let fault = &self.injections[parts[0]];
            let node = if self.elections.is_empty() { fault.victim } else { None };
            let is_later = fault.from > self.since();
            kinds.insert((
                fault.fault.kind(),
                fault.point.is_some(),
                parts.len(),
                self.hits_leader(fault),
                node,
                is_later,
            ))
        });
        faults.into_iter().take(SINGLE_FAULTS).map(<[usize]>::to_vec).collect()
    }

    /// The requests that the checker's explanation names, and the write that produced the state from which it starts.
    fn named(&self) -> Vec<usize> {
        let all = (0..self.requests.len()).rev().filter(|index| self.requests[*index].is_named);
        let mut named: BTreeSet<_> = all.take(MAX_EVENTS).chain(self.core.clone()).collect();
        if let Some(&first) = named.first() {
            let key = &self.requests[first].op.key;
            let mut earlier = self.requests[..first].iter();
            named.extend(
                earlier.rposition(|write| write.is_ok && !write.is_read && write.op.key == *key),
            );
        }
        named.into_iter().collect()
    }

    /// Adds to `named` a few writes around these faults, because such writes decide whose log is ahead.
    pub(super) fn with_context(&self, named: &[usize], injections: &[usize]) -> Vec<usize> {
        let faults = injections.iter().map(|index| &self.injections[*index]);
        let moments = BTreeSet::from_iter(self.edges(injections));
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

/// Drops duplicates, and slices that are empty or too long.
pub(super) fn usable(slices: Vec<Slice>) -> Vec<Slice> {
    let mut kept = Vec::new();
    for slice in slices {
        let is_empty = slice.injections.is_empty() && slice.requests.is_empty();
        if !is_empty && slice.injections.len() <= MAX_EVENTS && !kept.contains(&slice) {
            kept.push(slice);
        }
    }
    kept
}

//! Slices that stand in for the rest of a long run by repeating something.
//!
//! That rest may have supplied a log that is long enough for a snapshot, or many chances to lose a race. A backlog of
//! writes supplies the first, and a loop both.

use super::events::{Events, Injection, Request};
use super::slice::{Backlog, Pace, Slice, distinct};
use super::translate::LONGEST_CALM;
use super::{Candidate, SCHEDULES, Search};
use crate::facts::Recorded;
use crate::plan::Plan;
use crate::plan::rounds::MIN_REPETITIONS;
use crate::plan::script::{Act, MOST_STEPS};
use chaos_node::Nanos;
use std::collections::BTreeSet;

const MAX_FAULTS: usize = 6;
/// With so many, each of three nodes can lead once.
const FAILOVERS: usize = 3;
const MAX_NEIGHBOURS: usize = 8;
/// A loop has a round for each write of the failed run, up to so many.
const MAX_ROUNDS: usize = 100;
/// A loop with a backlog costs about as much as one without.
const ROUNDS_WITH_BACKLOG: usize = 40;
const BACKLOG_IN_LOOP: usize = 50;
/// The trials to shorten them. A loop costs as much as a few runs, and a backlog as much as one.
const SHORTENING_BACKLOG: usize = 60;
const SHORTENING_LOOP: usize = 12;

impl Search<'_> {
    pub(super) fn script_with_backlog(mut self) -> Option<(Plan, Recorded)> {
        let mut slices = self.events.catch_ups();
        slices.retain(|slice| self.least_failures(slice) < SCHEDULES);
        let mut best = self.first_of(&slices)?;
        self.left = SHORTENING_BACKLOG;
        self.write_less(&mut best);
        self.reduce(&mut best);
        self.end_early(&mut best);
        self.finish(&best)
    }

    pub(super) fn script_with_loop(mut self) -> Option<(Plan, Recorded)> {
        let mut best = self.first_of(&self.events.loops())?;
        self.left = SHORTENING_LOOP;
        self.thin(&mut best, |slice| &mut slice.injections);
        self.thin(&mut best, |slice| &mut slice.requests);
        self.write_less(&mut best);
        self.finish(&best)
    }

    /// The first that fails in any of its schedules. If none does, each gets as many again.
    fn first_of(&mut self, slices: &[Slice]) -> Option<Candidate> {
        self.left = usize::MAX;
        [0, SCHEDULES].into_iter().find_map(|first| {
            self.first_schedule = first;
            slices.iter().find_map(|slice| self.attempt(slice.clone(), 1))
        })
    }

    /// Ends the script after the first change of a fault that suffices. The final reads may show the damage of a
    /// catch-up long before the run did.
    pub(super) fn end_early(&mut self, best: &mut Candidate) {
        self.left = usize::MAX;
        for length in 1..best.acts.len().saturating_sub(1) {
            if !matches!(best.acts[length - 1], Act::Inject { .. } | Act::End { .. }) {
                continue;
            }
            let acts = [&best.acts[..length], &[Act::Wait { time: LONGEST_CALM }]].concat();
            if let Some(failures) = self.failures(&acts, best.failures.len()) {
                (best.acts, best.failures) = (acts, failures);
                return;
            }
        }
    }

    /// Removes the writes that a slice has added, or lowers their number.
    fn write_less(&mut self, best: &mut Candidate) {
        self.replace(best, Slice { backlog: None, ..best.slice.clone() });
        for concurrent in [0, 1, 3] {
            if concurrent < best.slice.concurrent {
                self.replace(best, Slice { concurrent, ..best.slice.clone() });
            }
        }
        let Some(Backlog { at, writes }) = best.slice.backlog else { return };
        for writes in fewer_writes(writes) {
            let backlog = Some(Backlog { at, writes });
            if self.replace(best, Slice { backlog, ..best.slice.clone() }) {
                return;
            }
        }
    }
}

/// The writes that replace so many requests, because reads and failed writes may be in the log too.
pub(super) fn writes_for(requests: usize) -> usize {
    requests.next_multiple_of(10).min(MOST_STEPS * 3 / 4)
}

/// The smallest first, because those trials are cheap.
pub(super) fn fewer_writes(than: usize) -> impl Iterator<Item = usize> {
    (0..).map(|doublings| MIN_REPETITIONS << doublings).take_while(move |writes| *writes < than)
}

impl Events {
    /// Slices in which a node has to catch up: after the outage in which it missed most, and after the last ones.
    fn catch_ups(&self) -> Vec<Slice> {
        let missed = |index: &usize| self.missed(&self.injections[*index]).count();
        let mut outages = Vec::from_iter(0..self.injections.len());
        outages.retain(|index| self.backlog(*index).is_some());
        let longest = outages.iter().copied().max_by_key(missed);
        let mut slices = Vec::new();
        for outage in longest.into_iter().chain(outages.into_iter().rev().take(2)) {
            let later = self.major_faults().into_iter().filter(|index| *index > outage);
            let injections = Vec::from_iter([outage].into_iter().chain(later).take(MAX_FAULTS));
            let requests = self.with_context(&self.core, &injections);
            let slice = Slice::new(&injections, &requests, Pace::Timed(1));
            slices.push(Slice { backlog: self.backlog(outage), ..slice });
        }
        slices.extend(self.during_catch_up());
        distinct(slices)
    }

    /// Loops, the shortest first: the failovers since the missing write, and the faults around it.
    /// Their numbers of writes differ, so that not all of them step over a threshold in the same way.
    pub(super) fn loops(&self) -> Vec<Slice> {
        if self.elections.is_empty() {
            return Vec::new();
        }
        let writes = self.requests.iter().filter(|request| !request.is_read).count();
        let rounds = writes.next_multiple_of(10).clamp(MIN_REPETITIONS, MAX_ROUNDS);
        let repeat = |injections: &[usize], requests: &[usize]| Slice {
            rounds,
            ..Slice::new(injections, requests, Pace::Timed(1))
        };
        let mut near = self.during(&(self.since()..=self.end));
        near.truncate(MAX_FAULTS);
        let next = self.injections.partition_point(|fault| fault.from <= self.since());
        let around = |half: usize| {
            Vec::from_iter(next.saturating_sub(half)..self.injections.len().min(next + half))
        };
        let mut slices = vec![
            repeat(&self.of_leaders(&near), &self.core),
            repeat(&around(1), &self.with_earlier_writes(&around(1))),
        ];
        if self.core.is_empty() {
            let failovers = self.last_failovers();
            slices.insert(0, repeat(&failovers, &self.writes_of_successors(&failovers)));
        }
        for slice in self.during_catch_up() {
            let backlog = slice.backlog.map(|own| Backlog { writes: BACKLOG_IN_LOOP, ..own });
            slices.push(Slice { backlog, rounds: ROUNDS_WITH_BACKLOG, ..slice });
        }
        slices.extend([
            repeat(&near, &self.core),
            repeat(&near, &self.with_context(&self.core, &near)),
            repeat(&around(2), &self.with_context(&self.core, &around(2))),
        ]);
        slices.retain(|slice| slice.injections.len() > 1);
        distinct(slices)
    }

    /// The faults of leaders from the last acknowledged write on, or else the last ones. An outage is only reported
    /// long after it began.
    fn last_failovers(&self) -> Vec<usize> {
        let all = self.of_leaders(&self.major_faults());
        let served = self.acknowledged_writes().last().map_or(self.end, |write| write.end);
        let next = all.partition_point(|index| self.injections[*index].from <= served);
        let first = next.saturating_sub(1).min(all.len().saturating_sub(FAILOVERS));
        all.into_iter().skip(first).take(FAILOVERS).collect()
    }

    /// The first write that each next leader got, whether it succeeded or not.
    fn writes_of_successors(&self, failovers: &[usize]) -> Vec<usize> {
        let first_write = |index: &usize| {
            let deposed = self.injections[*index].from;
            let next = self.elections.iter().find(|election| election.time > deposed)?;
            let is_its_own = |write: &Request| {
                !write.is_read && write.call >= next.time && write.node == Some(next.node)
            };
            next.write.or_else(|| self.requests.iter().position(is_its_own))
        };
        Vec::from_iter(BTreeSet::from_iter(failovers.iter().filter_map(first_write)))
    }

    /// Slices in which the missing write meets a node that catches up. They begin with the last outage before that
    /// write, and end with the next failover.
    fn during_catch_up(&self) -> Vec<Slice> {
        let Some(write) = self.core.first().map(|index| &self.requests[*index]) else {
            return Vec::new();
        };
        let outages = (0..self.injections.len())
            .filter(|index| self.injections[*index].until <= write.end)
            .filter_map(|index| Some((index, self.backlog(index)?)));
        let Some((outage, backlog)) =
            outages.max_by_key(|(index, _)| self.injections[*index].until)
        else {
            return Vec::new();
        };
        let failover =
            self.injections.iter().find(|fault| fault.from >= write.end && self.hits_leader(fault));
        let span = self.injections[outage].until..=failover.map_or(self.end, |fault| fault.from);
        let mut all = self.during(&span);
        all.truncate(MAX_FAULTS);
        let overlaps =
            |other: &&Request| other.is_ok && other.call <= write.end && write.call <= other.end;
        let concurrent = self.requests.iter().filter(overlaps).skip(1).take(MAX_NEIGHBOURS).count();
        let slice = |mut injections: Vec<usize>| {
            injections.push(outage);
            injections.sort_unstable();
            let plain = Slice::new(&injections, &self.core, Pace::Timed(1));
            Slice { backlog: Some(backlog), concurrent, ..plain }
        };
        vec![slice(self.of_leaders(&all)), slice(all)]
    }

    /// A write for each request up to the end of a fault, so that they cross each threshold that the run has crossed.
    /// None if they are few, or if the other nodes did not serve meanwhile.
    fn backlog(&self, injection: usize) -> Option<Backlog> {
        let fault = &self.injections[injection];
        fault.victim.or(fault.isolates)?;
        let mut elections = self.elections.iter().map(|election| election.time);
        let elected = elections.find(|time| (fault.from..fault.until).contains(time));
        let at = self.missed(fault).next().or(elected)?;
        let requests = self.requests.partition_point(|request| request.call < fault.until);
        (requests >= MIN_REPETITIONS).then_some(Backlog { at, writes: writes_for(requests) })
    }

    /// When writes were acknowledged during a fault.
    fn missed(&self, fault: &Injection) -> impl Iterator<Item = Nanos> {
        let is_missed = |write: &&Request| fault.from <= write.call && write.end < fault.until;
        self.acknowledged_writes().filter(is_missed).map(|write| write.end)
    }

    fn of_leaders(&self, injections: &[usize]) -> Vec<usize> {
        injections
            .iter()
            .copied()
            .filter(|index| self.hits_leader(&self.injections[*index]))
            .collect()
    }

    /// The core, and the writes just before it since the first of these faults. Each is a chance to lose or delay a message.
    fn with_earlier_writes(&self, injections: &[usize]) -> Vec<usize> {
        let (Some(&write), Some(&fault)) = (self.core.first(), injections.first()) else {
            return self.core.clone();
        };
        let is_hit = |index: &usize| {
            let request = &self.requests[*index];
            request.is_ok && !request.is_read && request.call >= self.injections[fault].from
        };
        let earlier = (0..write).rev().filter(is_hit).take(MAX_NEIGHBOURS);
        Vec::from_iter(BTreeSet::from_iter(earlier.chain(self.core.clone())))
    }
}

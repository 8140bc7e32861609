//! Candidate scripts in which bursts of writes replace most of a long run, for example to make a node take a snapshot.

use super::events::Events;
use super::slice::{Burst, Pace, Slice};
use crate::plan::rounds::MIN_REPETITIONS;
use crate::plan::script::MOST_STEPS;
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// The maximum number of faults in a candidate script with bursts of writes.
const MAX_FAULTS: usize = 6;

impl Events {
    /// Candidates with a few of the run's faults, and as many writes and as much time between them as the run had.
    pub(super) fn volumes(&self) -> Vec<Slice> {
        let major = self.major_faults();
        let last = |count: usize| major[major.len().saturating_sub(count)..].to_vec();
        let mut slices = Vec::new();
        for injections in [last(1), last(2), last(MAX_FAULTS)] {
            let mut slice = self.slice(&injections, &self.core, Pace::Original);
            let writes = self.core.first().map(|index| self.requests[*index].call);
            let edges = Vec::from_iter(BTreeSet::from_iter(
                self.edges(&injections).chain(writes).chain([self.ready, self.end]),
            ));
            slice
                .bursts
                .extend(edges.array_windows().filter_map(|&[from, to]| self.burst(from, to)));
            slices.push(slice);
        }
        slices
    }

    /// Candidates in which a node must catch up, after the outage with most missed writes or one of the last two.
    pub(super) fn catch_ups(&self) -> Vec<Slice> {
        let faults = self
            .injections
            .iter()
            .enumerate()
            .filter(|(_, fault)| fault.victim.or(fault.isolates).is_some());
        let outages = Vec::from_iter(
            faults.filter_map(|(index, fault)| Some((index, self.burst(fault.from, fault.until)?))),
        );
        let longest = outages.iter().max_by_key(|(_, missed)| missed.writes);
        let slice = |&(outage, missed): &(usize, Burst)| {
            let later = self.major_faults().into_iter().filter(|index| *index > outage);
            let injections = Vec::from_iter([outage].into_iter().chain(later).take(MAX_FAULTS));
            let mut slice = self.slice(
                &injections,
                &self.with_context(&self.core, &injections),
                Pace::Timed(1),
            );
            slice.bursts.push(Burst { writes: self.writes_until(missed.until), ..missed });
            slice
        };
        longest.into_iter().chain(outages.iter().rev().take(2)).map(slice).collect()
    }

    /// The number of writes that make a log as long as the run's was at `time`. A log may hold reads too.
    pub(super) fn writes_until(&self, time: Nanos) -> usize {
        rounded(self.requests.partition_point(|request| request.call <= time))
    }

    /// A burst that replaces the writes that were acknowledged between `from` and `until`. `None` if there were none.
    fn burst(&self, from: Nanos, until: Nanos) -> Option<Burst> {
        let writes = Vec::from_iter(
            self.acknowledged_writes().filter(|write| from < write.call && write.end < until),
        );
        Some(Burst {
            from: writes.first()?.end,
            until: writes.last()?.end,
            writes: rounded(writes.len()),
        })
    }
}

fn rounded(writes: usize) -> usize {
    writes.max(1).next_multiple_of(MIN_REPETITIONS).min(MOST_STEPS / 2)
}

//! Histograms of durations, and the message counts and latencies that are summed with them.

use chaos::check::{Costs, Span};
use chaos_node::Nanos;
use std::collections::BTreeMap;

/// A histogram of durations, with an error below one per cent.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Times {
    runs: u64,
    /// Each bucket's longest time and count. The key is a time's number of dropped low bits and its eight leading bits.
    counts: BTreeMap<(u32, u64), (Nanos, u64)>,
}

impl Times {
    pub fn add(&mut self, time: Nanos) {
        let behind = (u64::BITS - time.0.leading_zeros()).saturating_sub(8);
        self.runs += 1;
        let (longest, runs) = self.counts.entry((behind, time.0 >> behind)).or_default();
        (*longest, *runs) = (time.max(*longest), *runs + 1);
    }

    pub fn count(&self) -> u64 {
        self.runs
    }

    /// Each bucket's longest time and its count, the shortest first.
    pub fn iter(&self) -> impl Iterator<Item = (Nanos, u64)> {
        self.counts.values().copied()
    }

    /// The percentile: the time that this percentage of the runs did not exceed.
    pub fn rank(&self, percent: u64) -> Nanos {
        self.nth((self.runs * percent).div_ceil(100).saturating_sub(1))
    }

    /// The median. Of an even number of times, it is the mean of the two in the middle.
    pub fn median(&self) -> Nanos {
        Nanos(self.nth(self.runs.saturating_sub(1) / 2).0.midpoint(self.nth(self.runs / 2).0))
    }

    fn nth(&self, mut left: u64) -> Nanos {
        let found = self.iter().find(|(_, runs)| match left.checked_sub(*runs) {
            Some(rest) => {
                left = rest;
                false
            }
            None => true,
        });
        found.map_or(Nanos::ZERO, |(time, _)| time)
    }
}

/// The message counts and latencies of all runs that measured them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TotalCosts {
    pub messages: u64,
    pub operations: u64,
    pub latency: Spans,
    pub until_everywhere: Spans,
}

/// A histogram of the runs' median durations, and the longest duration in any run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Spans {
    pub medians: Times,
    pub longest: Nanos,
}

impl TotalCosts {
    pub(super) fn add(&mut self, costs: &Costs) {
        self.messages += costs.messages;
        self.operations += costs.operations;
        self.latency.add(costs.latency);
        costs.until_everywhere.iter().for_each(|span| self.until_everywhere.add(*span));
    }
}

impl Spans {
    fn add(&mut self, span: Span) {
        self.medians.add(span.median);
        self.longest = self.longest.max(span.longest);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_percentile_is_a_time_that_so_many_runs_did_not_exceed() {
        let mut times = super::Times::default();
        let [short, usual, long] = [13, 14, 49].map(chaos_node::Nanos::from_secs);
        for time in [usual, long, short] {
            times.add(time);
        }
        assert_eq!([33, 50, 99].map(|percent| times.rank(percent)), [short, usual, long]);
    }
}

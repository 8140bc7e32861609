//! Counts of runs, operations and faults, with the mean and standard deviation of run times.

use crate::record::run::{FaultCounts, OperationCounts, RunRecord};
use chaos::check::Status;
use chaos_node::Nanos;
use serde::Serialize;

/// The sums over a set of runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Tally {
    pub valid: u64,
    pub invalid: u64,
    /// The invalid runs whose failures are all listed in the workload's `accept`.
    pub accepted: u64,
    pub unknown: u64,
    pub operations: OperationCounts,
    pub faults: FaultCounts,
    /// The mean time that a run's cluster ran. `deviation` is its standard deviation.
    pub mean: Nanos,
    pub deviation: Nanos,
    /// The sum of the runs' cluster times in microseconds. `squares` is the sum of their squares.
    #[serde(skip)]
    sum: u128,
    #[serde(skip)]
    squares: u128,
}

impl Tally {
    pub fn runs(&self) -> u64 {
        self.valid + self.invalid + self.unknown
    }

    /// The worst result of all runs, ignoring failures that the workload accepts.
    pub fn status(&self) -> Status {
        match (self.invalid - self.accepted, self.unknown) {
            (0, 0) => Status::Valid,
            (0, _) => Status::Unknown,
            _ => Status::Invalid,
        }
    }

    pub fn add(&mut self, run: &RunRecord) {
        match run.status {
            Status::Valid => self.valid += 1,
            Status::Invalid => self.invalid += 1,
            Status::Unknown => self.unknown += 1,
        }
        self.accepted += u64::from(run.status == Status::Invalid && run.is_accepted());
        self.operations.add(run.operations);
        self.faults.attempted += run.faults.attempted;
        self.faults.applied += run.faults.applied;
        self.faults.effective += run.faults.effective;
        self.time(run.cluster_time);
    }

    /// Adds the time of a run. The sums are integers, so that they do not depend on the order of runs.
    fn time(&mut self, time: Nanos) {
        let (runs, micros) = (u128::from(self.runs()), u128::from(time.0 / 1_000));
        self.sum += micros;
        self.squares += micros * micros;
        self.mean = nanos(self.sum as f64 / runs as f64);
        let spread = (runs * self.squares).saturating_sub(self.sum * self.sum) as f64;
        let pairs = (runs * runs.saturating_sub(1)).max(1) as f64;
        self.deviation = nanos((spread / pairs).sqrt());
    }
}

fn nanos(micros: f64) -> Nanos {
    Nanos((micros * 1e3).round() as u64)
}

impl<'a> FromIterator<&'a RunRecord> for Tally {
    fn from_iter<I: IntoIterator<Item = &'a RunRecord>>(runs: I) -> Tally {
        let mut tally = Tally::default();
        runs.into_iter().for_each(|run| tally.add(run));
        tally
    }
}

#[cfg(test)]
mod tests {
    use super::{Nanos, Tally};
    use crate::report::sample;

    #[test]
    fn the_mean_and_deviation_of_run_times() {
        let mut runs = sample::runs(&sample::campaign());
        for (run, seconds) in runs.iter_mut().zip([2, 4, 4, 4, 5, 5, 7, 9]) {
            run.cluster_time = Nanos::from_secs(seconds);
        }
        let tally: Tally = runs.iter().collect();
        assert_eq!((tally.valid, tally.invalid, tally.unknown), (5, 2, 1));
        assert_eq!((tally.faults.attempted, tally.operations.info), (72, 56));
        assert_eq!(tally.mean, Nanos::from_secs(5));
        // 32 over 7, not over 8: the runs are a sample of what could be.
        assert_eq!(tally.deviation.as_millis(), 2138);
        let one: Tally = runs[..1].iter().collect();
        assert_eq!((one.mean, one.deviation), (Nanos::from_secs(2), Nanos::ZERO));
    }
}

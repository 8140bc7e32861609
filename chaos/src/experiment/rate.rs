//! Failure rates, and the statistics that decide how many passing runs verify a fix.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The significance level: a fix is verified if an unfixed program would pass as many runs with a probability below this.
const SIGNIFICANCE: f64 = 0.001;
/// The minimum number of other schedules that must pass in a verification, even for a failure that always occurred.
pub(super) const MIN_PASSES: u64 = 8;
/// The maximum number of passing runs in a verification. A failure that would need more is too rare to verify its fix.
pub(super) const MAX_PASSES: u64 = 2_000;

/// How many executions showed a failure. Those without a verdict on it do not count.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub struct Rate {
    pub failed: u64,
    pub of: u64,
}

impl Rate {
    pub(super) fn count(&mut self, has_failed: bool) {
        self.failed += u64::from(has_failed);
        self.of += 1;
    }

    /// How many schedules must pass in a row to verify a fix, by Fisher's exact test. None if too many would have to.
    pub fn passes_needed(self) -> Option<u64> {
        // The probability that, if nothing has changed, all failures fall among the runs before the fix.
        let mut chance = 1.0;
        (1..=MAX_PASSES).find(|passes| {
            chance *= 1.0 - self.failed as f64 / self.of.saturating_add(*passes) as f64;
            chance < SIGNIFICANCE
        })
    }

    /// The lowest whole percentage that the true rate stays below with 95 % confidence (Clopper and Pearson, one-sided).
    pub fn upper_bound(self) -> u64 {
        let chance_of_so_few = |percent: u64| {
            let rate = percent as f64 / 100.0;
            // Each binomial term is kept as a logarithm, because the first terms would underflow.
            let (mut term, mut sum) = (self.of as f64 * (1.0 - rate).ln(), 0.0);
            for failed in 0..=self.failed.min(self.of).min(MAX_PASSES) {
                sum += term.exp();
                term +=
                    ((self.of - failed) as f64 / (failed + 1) as f64 * rate / (1.0 - rate)).ln();
            }
            sum
        };
        (1..100).find(|percent| chance_of_so_few(*percent) < 0.05).unwrap_or(100)
    }
}

#[cfg(test)]
mod tests {
    use super::Rate;

    #[test]
    fn the_upper_bound_is_rounded_up() {
        for (failed, of, percent) in
            [(0, 0, 100), (0, 10, 26), (0, 30, 10), (0, 2000, 1), (1, 10, 40), (10, 10, 100)]
        {
            assert_eq!(Rate { failed, of }.upper_bound(), percent, "{failed} of {of}");
        }
    }
}

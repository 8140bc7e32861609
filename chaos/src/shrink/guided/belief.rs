//! How likely each part of a case is needed, after the trials so far.
//!
//! A candidate fails if it has all needed parts, and then only with some probability, which is unknown. So there is one
//! hypothesis for each of a few such probabilities. Each treats the parts as independent, and follows Bayes' rule.

use super::parts::{Case, Id};
use std::collections::BTreeSet;

/// How often a candidate with all needed parts fails, and how likely that is before any trial.
const RATES: [(f64, f64); 5] = [(0.9, 0.35), (0.5, 0.25), (0.2, 0.2), (0.07, 0.12), (0.025, 0.08)];

/// Older trials were too different from the present case.
const MEMORY: usize = 120;

/// No part is certainly needed, so that a wrong conclusion does not last.
const MOST_LIKELY: f64 = 0.97;

/// A candidate that was executed.
pub(super) struct Trial {
    pub(super) kept: BTreeSet<Id>,
    pub(super) failed: bool,
}

pub(super) struct Belief {
    pub(super) hypotheses: [Hypothesis; RATES.len()],
}

pub(super) struct Hypothesis {
    /// How often a candidate with all needed parts fails.
    pub(super) rate: f64,
    /// The probability of this hypothesis.
    pub(super) weight: f64,
    /// For each of the case's parts, the probability that it is needed.
    pub(super) needed: Vec<f64>,
}

impl Belief {
    /// Earlier trials count for the parts that are left: those that were removed since were not the reason for a pass.
    pub(super) fn of(case: &Case, trials: &[Trial]) -> Belief {
        let needed: Vec<f64> = case.parts.iter().map(|part| part.prior.min(MOST_LIKELY)).collect();
        let hypothesis = |(rate, weight)| Hypothesis { rate, weight, needed: needed.clone() };
        let mut belief = Belief { hypotheses: RATES.map(hypothesis) };
        for trial in &trials[trials.len().saturating_sub(MEMORY)..] {
            belief.update(case, trial);
        }
        belief
    }

    pub(super) fn update(&mut self, case: &Case, trial: &Trial) {
        let lacks = |place: &usize| !trial.kept.contains(&case.parts[*place].id);
        let removed: Vec<usize> = (0..case.parts.len()).filter(lacks).collect();
        for Hypothesis { rate, weight, needed } in &mut self.hypotheses {
            if trial.failed {
                *weight *= *rate;
                continue;
            }
            let is_complete: f64 = removed.iter().map(|place| 1.0 - needed[*place]).product();
            let passes = 1.0 - *rate * is_complete;
            *weight *= passes;
            for place in &removed {
                needed[*place] = (needed[*place] / passes).min(MOST_LIKELY);
            }
        }
        let total: f64 = self.hypotheses.iter().map(|it| it.weight).sum();
        for hypothesis in &mut self.hypotheses {
            // The rate changes with the case, so no hypothesis is ever ruled out.
            hypothesis.weight = (hypothesis.weight / total).max(0.002);
        }
    }
}

//! The search for worlds in which a trial takes seconds.
//!
//! Delta debugging spends hundreds of trials before it learns what the failing execution already shows. This search
//! gives each part of the plan a probability of being needed ([`parts`]), and tries the candidate with the best
//! expected gain for its cost ([`choice`]). A candidate that passes makes the parts that it lacked more likely
//! ([`belief`]), as in Wang et al., *Probabilistic Delta Debugging*, ESEC/FSE 2021. Unlike there, a candidate may also
//! pass by chance, so repeated attempts vary the noise and the timing ([`candidate`]).
//!
//! Each candidate is chosen as if all before it had passed. So any number of them can run at once, and the result does
//! not depend on that number. The search proves nothing minimal: the passes of the parent module follow it.

mod belief;
mod candidate;
mod choice;
mod parts;
mod races;

use super::identity;
use super::witness::Failed;
use crate::plan::{Plan, Size};
use belief::{Belief, Trial};
use candidate::Candidate;
use chaos_node::Rng;
use parts::{Case, Id};
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// The search ends after so many passes in a row: if the case is readable, and if it is not.
const MOST_PASSES: (usize, usize) = (8, 2000);

/// After so many passes the plan is only cut off at the violation, which needs no luck.
const PASSES_BEFORE_CUT: usize = 16;

/// Executes `count` plans, and returns the first that fails, with its number.
pub(super) type First<'a> =
    dyn Fn(usize, &(dyn Fn(usize) -> Plan + Sync)) -> Option<(usize, Failed)> + 'a;

/// Searches for a smaller plan that fails. Calls `progress` with each, and returns the last.
pub(super) fn search(
    plan: &Plan,
    failed: &Failed,
    first: &First<'_>,
    progress: &mut dyn FnMut(&Plan),
) -> Plan {
    let mut case = Case::first(plan.clone(), failed);
    let (mut trials, mut tried) = (Vec::new(), BTreeSet::new());
    // Steps depend on each other in ways that an execution does not show.
    while case.plan.script.is_empty() && case.is_reducible() {
        let is_readable = Size::of(&case.plan).is_readable();
        let round = Mutex::new(Round {
            case: &case,
            belief: Belief::of(&case, &trials),
            rng: Rng::stream(plan.seed, &format!("guided {}", trials.len())),
            tried: tried.clone(),
            candidates: Vec::new(),
        });
        let nth = |index| round.lock().unwrap_or_else(PoisonError::into_inner).nth(index);
        let count = if is_readable { MOST_PASSES.0 } else { MOST_PASSES.1 };
        let Some((index, failed)) = first(count, &nth) else { break };
        let mut candidates = round.into_inner().unwrap_or_else(PoisonError::into_inner).candidates;
        // How many later ones were begun depends on the threads.
        candidates.truncate(index + 1);
        for (place, candidate) in candidates.iter().enumerate() {
            tried.insert(identity(&candidate.plan));
            trials.push(Trial { kept: candidate.kept(), failed: place == index });
        }
        let found = candidates.swap_remove(index);
        // Time that could be removed was not the reason why earlier candidates passed.
        let harmless = Id::SHORTCUTS.into_iter().filter(|id| !found.kept().contains(id));
        for id in harmless {
            trials.iter_mut().for_each(|trial: &mut Trial| _ = trial.kept.insert(id));
        }
        case = Case::of(found, &failed, case.origin);
        progress(&case.plan);
    }
    case.plan
}

/// The candidates for one case, up to the first that fails.
struct Round<'a> {
    case: &'a Case,
    belief: Belief,
    rng: Rng,
    /// The identities of all candidates so far.
    tried: BTreeSet<String>,
    candidates: Vec<Candidate>,
}

impl Round<'_> {
    fn nth(&mut self, index: usize) -> Plan {
        while self.candidates.len() <= index {
            let mut candidate = self.propose();
            while !self.tried.insert(identity(&candidate.plan)) {
                candidate.vary_noise(&mut self.rng);
            }
            self.belief.update(self.case, &Trial { kept: candidate.kept(), failed: false });
            self.candidates.push(candidate);
        }
        self.candidates[index].plan.clone()
    }

    fn propose(&mut self) -> Candidate {
        let passes = self.candidates.len();
        let cut = (passes == PASSES_BEFORE_CUT).then(|| Candidate::cut(self.case)).flatten();
        cut.unwrap_or_else(|| {
            let kept: BTreeSet<Id> = choice::choose(self.case, &self.belief, passes, &mut self.rng);
            Candidate::of(self.case, &kept, passes, &mut self.rng)
        })
    }
}

/// A number from 0 up to 1.
fn uniform(rng: &mut Rng) -> f64 {
    rng.below(1 << 32) as f64 / (1_u64 << 32) as f64
}

#[cfg(test)]
mod tests;

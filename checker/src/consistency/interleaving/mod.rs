//! Checks sequential consistency if results do not show which write they observed: values repeat, a
//! comparison failed, or the object is no register.
//!
//! `search` interleaves the sessions, which takes exponential time in the worst case.
//! If a short search does not decide, it tries to refute `parts` before it goes on.
//! `counterexample` minimizes a violation.

mod counterexample;
mod parts;
mod search;

use rustc_hash::FxHashMap;

use super::{Finding, Undecided};
use crate::Budget;
use crate::history::{History, Operation, Outcome};
use crate::linearizable::{Code, Make, Space};
use crate::rules::NotInModel;
use search::{Ordering, order};

/// An operation that took effect, or may have.
#[derive(Clone, Copy)]
struct Step<'a> {
    operation: &'a Operation,
    key: usize,
    code: Code,
}

impl Step<'_> {
    fn is_optional(&self) -> bool {
        self.operation.outcome == Outcome::Info
    }
}

pub(super) fn check(
    mut space: Space<'_>,
    history: &History,
    budget: &Budget<'_>,
) -> Result<Finding, NotInModel> {
    let all = steps(&mut space, history)?;
    let suspects = parts::suspects(&all);
    let parts = std::iter::once(&all).chain(&suspects).map(Vec::as_slice);
    let short = parts.map(|part| (part, short_search(part)));
    for (part, mut moves) in short.chain([(&all[..], usize::MAX)]) {
        match order(&mut space, part, budget, &mut moves) {
            Ok(Ordering::Found) if part.len() == all.len() => return Ok(Finding::Valid),
            Ok(Ordering::StuckAt(stuck)) => {
                let anomaly = counterexample::of(&mut space, part.to_vec(), stuck, budget);
                return Ok(Finding::Invalid(Box::new(anomaly)));
            }
            Err(Undecided::Time) => return Ok(Finding::Unknown(Undecided::Time)),
            Ok(Ordering::Found) | Err(_) => {}
        }
    }
    Ok(Finding::Unknown(Undecided::Space))
}

/// The moves allowed to a search that is only worthwhile if it is quick.
fn short_search(steps: &[Step<'_>]) -> usize {
    200_000 + 8 * steps.len()
}

fn steps<'a>(space: &mut Space<'_>, history: &'a History) -> Result<Vec<Step<'a>>, NotInModel> {
    let (mut steps, mut keys) = (Vec::new(), FxHashMap::default());
    for operation in history.operations().iter().filter(|one| one.outcome != Outcome::Fail) {
        let mut code = space.encode(operation)?;
        if code.needed().is_some() && code.needed() == code.made() {
            code.make = Make::Same;
        }
        let next = keys.len();
        let key = *keys.entry(space.partition(operation)).or_insert(next);
        let step = Step { operation, key, code };
        if !(code.is_idle() || code.is_observer() && step.is_optional()) {
            steps.push(step);
        }
    }
    Ok(steps)
}

//! Verifies a fix by how often the neighbours of a plan fail before and after it.
//!
//! Any edit changes the schedule of a run, so one run that passes shows nothing. A neighbour has another seed, boot and
//! machine, and slightly other times. Neighbours therefore fail about as often after an edit that fixes nothing.

use super::{Case, Examiner, Failure, Signature};
use crate::check::Verdict;
use crate::facts::Recorded;
use crate::notes::{Note, TestOutcome, flaw};
use crate::plan::{Dimension, Machine, Moment, Plan};
use crate::search::Trials;
use chaos_node::{Nanos, Rng};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, PoisonError};

/// A fix is verified if chance alone would give its result less often than this.
const SIGNIFICANCE: f64 = 0.001;
/// So many failures give a rate that is good enough.
const ENOUGH_FAILURES: u64 = 8;
/// The neighbours that must pass at least, and if there is time.
const FEWEST_PASSES: u64 = 10;
const THOROUGH: u64 = 50;
/// The most neighbours that are executed at one time.
const MOST: u64 = 2_000;
/// If so many have no verdict, more would have none either.
const HOPELESS: usize = 10;
/// The most by which a neighbour moves a fault.
const JITTER: Nanos = Nanos::from_millis(20);

/// How many neighbours of a plan showed a finding. Those without a verdict on it do not count.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub struct Rate {
    pub failed: u64,
    pub of: u64,
}

impl Rate {
    /// How many neighbours must pass in a row to verify a fix, by Fisher's exact test. None if too many would have to.
    pub fn passes_needed(self) -> Option<u64> {
        // The chance that all failures fall among the earlier runs.
        let mut chance = 1.0;
        (1..=MOST).find(|passes| {
            chance *= 1.0 - self.failed as f64 / self.of.saturating_add(*passes) as f64;
            chance < SIGNIFICANCE
        })
    }

    pub fn is_reliable(self) -> bool {
        self.failed >= ENOUGH_FAILURES
    }
}

/// The neighbours of a finding's plan when it was found, and now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Verification {
    /// Null if that was not measured.
    pub before: Option<Rate>,
    pub now: Rate,
    /// Whether a neighbour violated the same property in another way, which may be the same bug in a new form.
    #[serde(default)]
    pub differs: bool,
}

impl Verification {
    pub fn is_fixed(&self) -> bool {
        let needed = self.before.and_then(Rate::passes_needed);
        self.now.failed == 0 && !self.differs && needed.is_some_and(|needed| self.now.of >= needed)
    }
}

impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rate { failed, of } = self.now;
        match self.before {
            Some(it) => write!(
                f,
                "failed in {} of {} schedules before, {failed} of {of} now",
                it.failed, it.of
            ),
            None => {
                write!(f, "failed in {failed} of {of} schedules now, and was not measured before")
            }
        }
    }
}

/// The same operations and faults under another schedule.
pub fn neighbour(original: &Plan, number: u64) -> Plan {
    let mut rng = Rng::stream(original.seed, &format!("neighbour {number}"));
    let mut plan = Plan { seed: rng.below(1_000_000), noise: Vec::new(), ..original.clone() };
    // An edit may change who leads first. A test starts only after the boot.
    if let Some(boot) = &mut plan.boot
        && !original.target.is_test()
    {
        boot.seed = plan.seed;
    }
    if let Some(machine) = &mut plan.machine {
        let preemption = machine.varies(Dimension::Preemption).then_some(plan.seed);
        **machine =
            Machine { preemption, events: None, loops: None, minimal: false, ..*machine.clone() };
    }
    if number % 2 == 1 {
        for fault in plan.faults.iter_mut().filter(|it| it.when == Moment::Anytime) {
            let latest = plan.duration.saturating_sub(fault.lasts).max(fault.at);
            fault.at =
                (fault.at + rng.time(Nanos::ZERO..=JITTER * 2)).saturating_sub(JITTER).min(latest);
        }
        plan.faults.sort_by_key(|fault| (fault.when != Moment::Startup, fault.at));
    }
    plan
}

impl Examiner<'_> {
    /// Executes neighbours until enough have failed. Once it no longer `has_time`, it goes on only with a failure that is
    /// frequent, but has too few samples yet.
    pub fn measure(
        &self,
        plan: &Plan,
        signature: &Signature,
        has_time: &(dyn Fn() -> bool + Sync),
    ) -> Rate {
        let is_settled = |rate: Rate| {
            rate.failed >= ENOUGH_FAILURES / 2 || rate.of >= FEWEST_PASSES * (rate.failed + 1)
        };
        self.sample(plan, signature, &|it| {
            it.baseline().is_reliable() || (is_settled(it.baseline()) && !has_time())
        })
        .baseline()
    }

    /// Executes neighbours until one fails, or until a fix is verified. While it `has_time`, it tries more than that needs,
    /// because a partial fix only lowers the rate. Also returns the neighbour that failed, or else one with any other failure.
    pub fn verify(
        &self,
        plan: &Plan,
        signature: &Signature,
        before: Option<Rate>,
        has_time: &(dyn Fn() -> bool + Sync),
    ) -> (Verification, Option<Case>) {
        let needed = before.and_then(Rate::passes_needed).unwrap_or(0).max(FEWEST_PASSES);
        let is_enough = |Sample { rate, differs, .. }: &Sample| {
            rate.failed > 0
                || *differs
                || (rate.of >= needed && (rate.of >= THOROUGH || !has_time()))
        };
        let Sample { rate: now, differs, example, .. } = self.sample(plan, signature, &is_enough);
        (Verification { before, now, differs }, example)
    }

    /// Counts in the order of the neighbours, so that quick results do not count more than slow ones.
    fn sample(
        &self,
        plan: &Plan,
        signature: &Signature,
        is_enough: &(dyn Fn(&Sample) -> bool + Sync),
    ) -> Sample {
        let sample = Mutex::new(Sample::default());
        let lock = || sample.lock().unwrap_or_else(PoisonError::into_inner);
        let is_over = |it: &Sample| is_enough(it) || (it.rate.of == 0 && it.counted >= HOPELESS);
        let stop = || (self.trials.stop)() || is_over(&lock());
        let ended = |number, plan: &Plan, execution: &Recorded| {
            let case = self.check(plan, execution);
            let (trial, has_failed) = (Trial::of(&case, signature), case.open().next().is_some());
            let sample = &mut *lock();
            sample
                .early
                .insert(number, (trial, (has_failed || trial == Trial::Failed).then_some(case)));
            while !is_over(sample)
                && let Some(result) = sample.early.remove(&sample.counted)
            {
                sample.count(result);
            }
        };
        Trials { stop: &stop, ..self.trials }.each(
            MOST as usize,
            &|number| neighbour(plan, number as u64),
            &ended,
        );
        let mut sample = std::mem::take(&mut *lock());
        // An earlier trial may have been cancelled, but a failure must not get lost.
        let mut early = std::mem::take(&mut sample.early).into_values();
        if sample.rate.failed == 0
            && let Some(result) = early.find(|(it, _)| *it == Trial::Failed)
        {
            sample.count(result);
        }
        sample
    }
}

#[derive(Default)]
struct Sample {
    rate: Rate,
    /// The neighbours that showed only its [sibling](super::Id::is_sibling_of).
    siblings: u64,
    differs: bool,
    example: Option<Case>,
    counted: usize,
    /// The results that came before their turn.
    early: BTreeMap<usize, (Trial, Option<Case>)>,
}

impl Sample {
    /// The rate to which a fix is compared. A sibling fails a verification too, so it counts if the finding is rare.
    fn baseline(&self) -> Rate {
        match self.rate.passes_needed().is_some_and(|needed| needed <= THOROUGH) {
            true => self.rate,
            false => Rate { failed: self.rate.failed + self.siblings, ..self.rate },
        }
    }

    fn count(&mut self, (trial, case): (Trial, Option<Case>)) {
        self.counted += 1;
        self.rate.of += u64::from(trial != Trial::Inconclusive);
        self.rate.failed += u64::from(trial == Trial::Failed);
        self.siblings += u64::from(trial == Trial::Sibling);
        self.differs |= matches!(trial, Trial::Sibling | Trial::Differs);
        if self.example.is_none() || !matches!(trial, Trial::Passed | Trial::Inconclusive) {
            self.example = case;
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Trial {
    Failed,
    Sibling,
    Differs,
    Passed,
    Inconclusive,
}

impl Trial {
    /// A case passes only if the symptom was looked for.
    fn of(case: &Case, signature: &Signature) -> Trial {
        let property = signature.id.property();
        let is_other = |it: &Failure| !it.is_accepted && it.id.property() == property;
        let is_sibling = |it: &Failure| !it.is_accepted && it.id.is_sibling_of(&signature.id);
        let outcome = case.outcomes.iter().find(|it| it.property.name() == property);
        let was_checked = outcome
            .is_some_and(|it| !matches!(it.verdict, Verdict::Unknown(_)) && it.checked != Some(0));
        let test = Note::all(&case.execution).find_map(|(_, note)| match note {
            Note::Test(test) if case.plan.focus == Some(flaw(&test.name)) => Some(test.outcome),
            _ => None,
        });
        match test {
            _ if case.find(signature).is_some() => Trial::Failed,
            Some(TestOutcome::Passed) => Trial::Passed,
            _ if case.failures.iter().any(is_sibling) => Trial::Sibling,
            _ if case.failures.iter().any(is_other) => Trial::Differs,
            None if was_checked => Trial::Passed,
            _ => Trial::Inconclusive,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Rate, Sample, Trial};

    #[test]
    fn siblings_count_only_for_a_finding_that_is_too_rare_by_itself() {
        let baseline = |trials: &[(Trial, usize)]| {
            let mut sample = Sample::default();
            for (trial, times) in trials {
                (0..*times).for_each(|_| sample.count((*trial, None)));
            }
            assert!(sample.differs);
            sample.baseline()
        };
        assert_eq!(
            baseline(&[(Trial::Failed, 8), (Trial::Sibling, 2)]),
            Rate { failed: 8, of: 10 }
        );
        assert_eq!(
            baseline(&[(Trial::Failed, 1), (Trial::Sibling, 9)]),
            Rate { failed: 10, of: 10 }
        );
        assert_eq!(
            baseline(&[(Trial::Failed, 1), (Trial::Differs, 9)]),
            Rate { failed: 1, of: 10 }
        );
    }
}

//! Measures how often a failure occurs in [variants of its plan with other schedules](super::vary::neighbour), called neighbours. A
//! fix is later verified against this rate.

use super::lab::{Lab, Purpose};
use super::rate::{MIN_PASSES, Rate};
use super::vary::neighbour;
use super::witness::Witness;
use crate::check::Property;
use crate::finding::{Case, Failure, Id, Signature};
use crate::plan::Plan;
use chaos_node::Nanos;
use chaos_property::ScriptEnd;
use std::collections::{BTreeMap, BTreeSet};

/// The number of failures at which a measurement stops.
const ENOUGH_FAILURES: u64 = 8;
/// The number of inconclusive trials at which a measurement (if they are consecutive) or a verification gives up.
pub(super) const MAX_INCONCLUSIVE: u64 = 10;
/// If verifying a fix would take more passing trials than this, the unshrunk plan is measured too, because it may fail more often.
const FEW_PASSES: u64 = 50;

pub struct Measurement {
    pub plan: Plan,
    /// The failure rate. `None` if every trial was inconclusive.
    pub rate: Option<Rate>,
    pub witnesses: BTreeSet<Witness>,
    /// The failure rate of the shrunk counterexample, if it was so low that `plan` is the unshrunk plan instead.
    pub rejected: Option<Rate>,
}

/// What one re-execution says about a known failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TrialResult {
    SameFailure,
    /// A stale read instead of a lost write, or the reverse.
    Sibling,
    /// Another violation of the same property, which may be the same bug in a new form.
    OtherFailure,
    Passed,
    Inconclusive,
}

impl TrialResult {
    /// Whether the failure occurred again. `Sibling` counts: one bug may show as a stale read or as a lost write.
    pub(super) fn is_recurrence(self) -> bool {
        matches!(self, TrialResult::SameFailure | TrialResult::Sibling)
    }

    /// Classifies a trial. It counts as passed only if it could have shown the failure; otherwise it is inconclusive.
    pub(super) fn of(
        trial: &Case,
        signature: &Signature,
        witnesses: &BTreeSet<Witness>,
        accepted: &BTreeSet<Id>,
    ) -> TrialResult {
        let is_new =
            |failure: &&Failure| !failure.is_accepted && !failure.id.is_covered_by(accepted);
        let mut new = trial.failures.iter().filter(is_new);
        let is_passed_test =
            |witness: &Witness| matches!(witness, Witness::Test(_)) && witness.is_in(trial);
        let outcome = signature.property().and_then(|property| trial.outcome(property));
        // A system that stays down cannot show wrong data or a later crash, so such a trial is inconclusive.
        let is_down = trial.violates(Property::RECOVERY)
            && (trial.execution.phases.recovered.is_none() || trial.is_new(accepted));
        let has_skipped_rounds = matches!(trial.execution.script, Some(ScriptEnd::Unseen(_)))
            && trial.plan.rounds().is_some();
        if trial.failures.iter().any(|failure| !failure.is_accepted && signature.matches(failure)) {
            TrialResult::SameFailure
        } else if witnesses.iter().any(is_passed_test) {
            TrialResult::Passed
        } else if new.clone().any(|failure| signature.is_sibling(failure)) {
            TrialResult::Sibling
        } else if new.any(|failure| signature.may_have_become(failure)) {
            TrialResult::OtherFailure
        } else if is_down
            || has_skipped_rounds
            || !trial.decides(signature)
            || outcome.is_some_and(|outcome| outcome.checked == Some(0))
        {
            TrialResult::Inconclusive
        } else {
            TrialResult::Passed
        }
    }
}

/// Measures the failure rate of `plan`. A shrunk plan may fail only under its own schedule, so if its rate is low and the unshrunk
/// `original` fails more often, the measurement of the original is returned. Trials wait for recovery for at most `overtime`.
pub async fn measure(
    lab: Lab,
    plan: Plan,
    original: Option<Plan>,
    signature: Signature,
    overtime: Nanos,
) -> Measurement {
    let passes =
        |measured: &Measurement| measured.rate.and_then(Rate::passes_needed).unwrap_or(u64::MAX);
    let own = sample(&lab, plan, &signature, overtime).await;
    if let Some(mut original) = original
        && original != own.plan
        && passes(&own) > FEW_PASSES
        && !lab.is_out_of_work()
    {
        original.select_test(own.plan.only_test());
        let other = sample(&lab, original, &signature, overtime).await;
        if passes(&other) < passes(&own) {
            return Measurement { rejected: Some(own.rate.unwrap_or_default()), ..other };
        }
    }
    own
}

async fn sample(lab: &Lab, plan: Plan, signature: &Signature, overtime: Nanos) -> Measurement {
    // The number of trials. Simulations and test suites get more, because they are cheaper than clusters and fail more rarely.
    let budget = match () {
        () if lab.context.world.is_quick() => 500,
        () if plan.target.is_test() => 100,
        () => 10,
    };
    let center = plan.clone().edited(|center| center.limit_overtime(overtime));
    let is_shortened = center != plan;
    let mut trials = lab.series(Purpose::AnotherSchedule, 4 * budget, move |number| {
        neighbour(&center, number as u64)
    });
    // `same` counts the executions with exactly this failure. Only they show what a fixed run must do (`witnesses`).
    let (mut same, mut rate) = (0, None::<Rate>);
    let (mut witnesses, mut inconclusive) = (BTreeMap::<Witness, u64>::new(), 0);
    while inconclusive < MAX_INCONCLUSIVE
        && let Some((number, trial)) = trials.next().await
    {
        let result = TrialResult::of(&trial, signature, &BTreeSet::new(), &lab.context.accepted);
        if result == TrialResult::Inconclusive {
            inconclusive += 1;
            continue;
        } else if result == TrialResult::SameFailure {
            same += 1;
            for witness in Witness::of(&trial, signature) {
                *witnesses.entry(witness).or_default() += 1;
            }
        }
        inconclusive = 0;
        let rate = rate.get_or_insert_default();
        rate.count(result.is_recurrence());
        let Rate { failed, of } = *rate;
        // Sampling continues past the budget only if the failure is frequent, but has not been seen often enough yet.
        let is_settled =
            failed >= ENOUGH_FAILURES / 2 || of >= 10 * (failed + 1) || lab.is_out_of_work();
        // Without a rate no fix can be verified, so a finding whose work is used up still gets one.
        let suffices =
            lab.is_out_of_work() && rate.passes_needed().is_some_and(|passes| passes <= MIN_PASSES);
        if failed >= ENOUGH_FAILURES || suffices || (number + 1 >= budget && is_settled) {
            break;
        }
    }
    if is_shortened {
        lab.discard_timeouts();
    }
    // Require of a fix what all failing runs did, and subtests that failed twice. Other subtest names may be random.
    witnesses.retain(|witness, times| {
        *times == same || (*times > 1 && matches!(witness, Witness::Test(_)))
    });
    Measurement { plan, rate, witnesses: witnesses.into_keys().collect(), rejected: None }
}

//! Verifies a fix. Any edit changes the schedule of a run, so a single passing run shows nothing. A fix must meet five conditions:
//!
//! 1. Enough neighbours of the counterexample (the same plan in other schedules) pass to rule out chance, given their
//!    [earlier rate](super::measurement).
//! 2. Those runs have [evidence](Witness) that they could have shown the failure, and [its faults](NeededFaults) take effect.
//! 3. The unshrunk plan passes too, because an incomplete fix may cover just the counterexample.
//! 4. Runs pass that inject the finding's faults at the [I/O points that the fix has added](PointSearch).
//! 5. The [new runs](Claim::judge_new_run) of the surrounding campaign pass.

use super::budget::{Cost, WorkBudget};
use super::excuses::{Settled, settle, without_faults};
use super::lab::{Lab, Purpose};
use super::limits::settle_within;
use super::measurement::{MAX_INCONCLUSIVE, TrialResult};
use super::needed_faults::NeededFaults;
use super::rate::{MAX_PASSES, MIN_PASSES, Rate};
use super::vary::{neighbour, on_behalf_of};
use super::verdict::Examined;
use super::witness::Witness;
use crate::check::{PropertyExt, Status, overtime_to_show};
use crate::diagnostic::Diagnostic;
use crate::explanation::words::count;
use crate::finding::{Case, Id, Signature};
use crate::plan::Plan;
use crate::world::WorldKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// How thorough a verification is.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// The maximum number of passing schedules to demand for a rare failure. The simulator ignores this limit.
    max_passes: u64,
    /// Whether any other new failure leaves the fix unverified. An edit may have traded one bug for another.
    must_be_clean: bool,
}

impl Effort {
    /// The low effort for saved regressions, each of which every campaign verifies again.
    pub const REGRESSION: Effort = Effort { max_passes: 50, must_be_clean: false };
    pub const REQUESTED: Effort = Effort { max_passes: MAX_PASSES, must_be_clean: true };
}

/// The number of schedules in which each unshrunk plan is executed. The first is its original schedule.
const ORIGINAL_SCHEDULES: u64 = 2;

/// The failure rate was measured with a short wait, in which a slow recovery counts as a failure. If the program recovers that
/// slowly, the true rate may have been lower, so this many times more schedules must pass.
const SLOW_RECOVERY: u64 = 3;

const OTHER_FAILURE: &str = "another failure occurred, so fix or accept that first";

/// A progress event that a verification reports while it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Milestone {
    /// One more of the verification's [trials](Verification::trials) has finished.
    Trial,
    /// The counterexample has passed in this number of other schedules.
    Schedules(u64),
    /// The original, unshrunk plans have passed.
    Originals,
}

/// The claim that a saved failure is fixed.
#[derive(Clone)]
pub struct Claim {
    pub signature: Signature,
    pub before: Option<Rate>,
    pub witnesses: BTreeSet<Witness>,
    pub faults: NeededFaults,
    /// The other plans that have shown the failure, such as the run before it was shrunk.
    pub originals: Vec<Plan>,
    /// New plans besides the campaign's runs. A saved regression needs some, because its campaign may have hardly any other run.
    pub new_runs: Vec<Plan>,
    /// The partial result of an interrupted verification, whose schedules are not executed again.
    pub earlier: Verification,
    pub effort: Effort,
    /// The I/O points that the program reached before the fix. `None` if they are not known.
    pub points: Option<Arc<dyn KnownPoints>>,
    /// A reason why the fix cannot count as verified even if all trials pass, for example that the program has not changed.
    pub objection: Option<String>,
}

/// The I/O points (moments before a file change or a send) that the program reached before the fix.
pub trait KnownPoints: Send + Sync {
    /// Starts a search of the I/O points that the fix has added. `None` if no fault of the finding can be triggered at an I/O point.
    fn search(&self, counterexample: &Plan) -> Option<Box<dyn PointSearch>>;
}

/// Proposes runs with the finding's faults at the I/O points that a fix has added.
pub trait PointSearch: Send {
    /// Learns I/O points from any execution of the fixed program. Each proposed plan must be observed before the next `propose`.
    fn observe(&mut self, case: &Case);

    /// The next plan to execute. `None` once the faults have been tried at each new I/O point.
    fn propose(&mut self) -> Option<Plan>;

    /// The number of faults that could not be injected, because no run reached their I/O point again.
    fn missed(&self) -> u64;

    /// The number of faults that have not been proposed yet.
    fn pending(&self) -> u64;
}

impl Claim {
    /// The number of trials that the verification of a correct fix takes, apart from controls.
    pub fn trials(&self, world: WorldKind) -> u64 {
        self.schedules(world)
            + ORIGINAL_SCHEDULES * self.originals.len() as u64
            + self.new_runs.len() as u64
    }

    /// The number of other schedules in which the counterexample must pass.
    pub fn schedules(&self, world: WorldKind) -> u64 {
        let max = if world.is_quick() { MAX_PASSES } else { self.effort.max_passes };
        self.before.and_then(Rate::passes_needed).unwrap_or(0).clamp(MIN_PASSES, max)
    }

    /// What one ordinary run of the campaign contributes to the verification, to be merged with `add_new_run`.
    pub fn judge_new_run(
        &self,
        Examined { case, diagnostics, .. }: &Examined,
        accepted: &BTreeSet<Id>,
    ) -> Verification {
        let result = TrialResult::of(case, &self.signature, &self.witnesses, accepted);
        let missing = match case.status() {
            Status::Unknown => Some("a new run had no verdict".to_owned()),
            _ if case.open().next().is_some() => Some(OTHER_FAILURE.to_owned()),
            _ if result == TrialResult::Passed
                && let Some(test) = self.skipped_test(case) =>
            {
                Some(test)
            }
            _ => unproven_acceptance(diagnostics),
        };
        Verification {
            new_runs: Rate {
                failed: result.is_recurrence().into(),
                of: (result != TrialResult::Inconclusive).into(),
            },
            differs: result == TrialResult::OtherFailure,
            missing,
            ineffective_faults: self.faults.ineffective_in(case),
            ..Verification::default()
        }
    }

    /// A message if a test that had failed did not pass in `case`. Otherwise a test that skips itself instead of failing would look fixed.
    fn skipped_test(&self, case: &Case) -> Option<String> {
        let mut tests = self.witnesses.iter().filter(|witness| matches!(witness, Witness::Test(_)));
        tests.find(|test| !test.is_in(case)).map(Witness::to_string)
    }
}

fn unproven_acceptance(diagnostics: &[Diagnostic]) -> Option<String> {
    let is_unproven = |doubt: &&Diagnostic| matches!(doubt, Diagnostic::AcceptanceUnproven { .. });
    diagnostics.iter().find(is_unproven).map(Diagnostic::to_string)
}

/// The neighbours of a finding's plan when it was found, and now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Verification {
    /// Null if that was not measured.
    pub before: Option<Rate>,
    pub now: Rate,
    /// Whether a trial violated the same property in another way, which may be the same bug in a new form.
    #[serde(default)]
    pub differs: bool,
    /// The neighbours that had no verdict on it now.
    #[serde(default)]
    pub inconclusive: u64,
    /// The schedules of the run in which it was found, and of its counterexample if that was not the measured plan.
    #[serde(default)]
    pub original: Rate,
    /// Runs that inject its faults at the I/O points that the fix has added.
    #[serde(default)]
    pub at_new_points: Rate,
    /// The faults at such points that no run could inject, because it did not reach the point again.
    #[serde(default)]
    pub missed_points: u64,
    /// The faults at such points that were not tried, because the budget of this stage was spent.
    #[serde(default)]
    pub untried_points: u64,
    /// Runs of its workload with new seeds.
    #[serde(default)]
    pub new_runs: Rate,
    /// The evidence that is missing, such as a test that did not run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// The faults that the finding needs and that took effect in no execution, each with an attempt to inject it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ineffective_faults: BTreeMap<String, String>,
    /// Whether a time limit or an interruption ended it.
    #[serde(default)]
    pub unfinished: bool,
}

impl Verification {
    /// The number of trials so far, for showing progress. It excludes controls, and unshrunk plans that had no verdict.
    pub fn trials(&self) -> u64 {
        self.now.of + self.inconclusive + self.original.of + self.at_new_points.of
    }

    pub fn has_failed(&self) -> bool {
        [self.now, self.original, self.at_new_points, self.new_runs]
            .iter()
            .any(|rate| rate.failed > 0)
    }

    /// Whether nothing so far speaks against the fix, so that further executions are worth their time.
    pub fn is_promising(&self) -> bool {
        !self.has_failed() && !self.differs && self.missing.is_none() && !self.may_hide_failures()
    }

    pub fn add_new_run(&mut self, run: &Verification, is_last: bool) {
        self.new_runs.failed += run.new_runs.failed;
        self.new_runs.of += run.new_runs.of;
        self.differs |= run.differs;
        self.keep_ineffective(&run.ineffective_faults);
        let has_no_verdict =
            (is_last && self.new_runs.of == 0).then(|| "no new run had a verdict on it".to_owned());
        self.missing = self.missing.take().or_else(|| run.missing.clone()).or(has_no_verdict);
    }

    /// Narrows `ineffective_faults` to those that took no effect in a further execution either.
    fn keep_ineffective(&mut self, further: &BTreeMap<String, String>) {
        self.ineffective_faults.retain(|fault, _| further.contains_key(fault));
        for (fault, attempt) in &mut self.ineffective_faults {
            if attempt.is_empty() {
                attempt.clone_from(&further[fault]);
            }
        }
    }

    pub fn is_fixed(&self) -> bool {
        !self.has_failed() && self.doubt().is_none()
    }

    /// The reason why the fix is not verified, although the failure did not occur. `None` if it is verified, or if it failed.
    pub fn doubt(&self) -> Option<String> {
        Some(match self.before.map(Rate::passes_needed) {
            _ if self.has_failed() => return None,
            _ if self.differs => "its property is violated in another way".to_owned(),
            _ if let Some(missing) = &self.missing => missing.clone(),
            _ if self.unfinished => "it was stopped before its end".to_owned(),
            _ if let Some((fault, attempt)) = self.ineffective_faults.first_key_value() => {
                let colon = if attempt.is_empty() { "" } else { ": " };
                format!("the finding needs {fault}, which never took effect{colon}{attempt}")
            }
            _ if self.may_hide_failures() => {
                format!("{} had no verdict on it", count(self.inconclusive, "further schedule"))
            }
            None => {
                "a campaign measures only the counterexample of each finding, so use the `verify` command of its summary. \
                     If the campaign was interrupted, undo your edit and use `chaos run --resume`"
                    .to_owned()
            }
            Some(None) => {
                "too few failures were measured, so run a long campaign instead".to_owned()
            }
            Some(Some(needed)) if self.now.of < needed => {
                format!("that takes {needed} schedules, which `chaos replay --verify` tries")
            }
            Some(Some(_)) => return None,
        })
    }

    /// Whether too many schedules were inconclusive: more than a quarter of the number that would have failed before the fix. The
    /// edit may then only have turned the failure into a hang.
    fn may_hide_failures(&self) -> bool {
        let before = self.before.unwrap_or(Rate { failed: 1, of: 1 });
        let all = self.now.of.saturating_add(self.inconclusive);
        self.inconclusive.saturating_mul(before.of) > all.saturating_mul(before.failed) / 4
    }

    /// An upper bound on the percentage of schedules that still fail. Inconclusive schedules count as failures.
    pub fn possible_rate(&self) -> u64 {
        let plus = |count: u64| count.saturating_add(self.inconclusive);
        Rate { failed: plus(self.now.failed), of: plus(self.now.of) }.upper_bound()
    }

    /// Sentences for the report: what was tried besides other schedules, and what remains unverified.
    pub fn scope(&self) -> String {
        let mut sentences = Vec::new();
        if let (Rate { failed: 0, of: of @ 1.. }, false) = (
            self.now,
            self.is_fixed() || (self.differs && self.original.of + self.new_runs.of == 0),
        ) {
            sentences.push(format!(
                "The counterexample passes now, also in {}.",
                count(of, "other schedule")
            ));
        }
        let is_clean = !self.differs && self.missing.is_none();
        match self.original {
            Rate { failed: 1.., .. } => {
                sentences.push("But the larger run in which it was found still fails.".to_owned());
            }
            Rate { of: 1.., .. } if is_clean || self.new_runs.of > 0 => {
                sentences.push("The larger run in which it was found passes.".to_owned());
            }
            _ => {}
        }
        match self.at_new_points {
            Rate { failed: 1.., .. } => {
                sentences.push("But it fails at an I/O point that the edit has added.".to_owned());
            }
            Rate { of: of @ 1.., .. } if is_clean => {
                sentences
                    .push(format!("{} passed with faults at new I/O points.", count(of, "run")));
            }
            _ => {}
        }
        if self.missed_points > 0 {
            let faults = count(self.missed_points, "fault");
            sentences.push(format!("{faults} could not be injected at a new I/O point."));
        }
        if self.untried_points > 0 {
            let faults = count(self.untried_points, "further fault");
            sentences.push(format!("The budget ended before {faults} at new I/O points."));
        }
        match self.new_runs {
            Rate { failed: 1.., .. } => {
                sentences.push("But a new run has the same symptom.".to_owned());
            }
            Rate { of: of @ 1.., .. } if is_clean => {
                sentences.push(format!("{} passed.", count(of, "new run")));
            }
            _ => {}
        }
        if self.is_fixed() {
            sentences.push("Only a longer campaign finds rarer variants.".to_owned());
        }
        sentences.extend(self.doubt().map(|doubt| format!("This does not verify a fix: {doubt}.")));
        sentences.join(" ")
    }
}

impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rate { failed, of } = self.now;
        match self.before {
            Some(before) => write!(
                f,
                "failed in {} of {} schedules before, {failed} of {of} now",
                before.failed, before.of
            ),
            None => {
                write!(f, "failed in {failed} of {of} schedules now, and was not measured before")
            }
        }
    }
}

/// Verifies a fix. `run` is the execution of the counterexample, which no longer fails. Also returns the trial in which the failure
/// recurred, or else a trial with another failure.
pub(super) async fn verify(lab: &Lab, run: &Case, claim: &Claim) -> (Verification, Option<Case>) {
    let mut verifier = Verifier {
        lab,
        run,
        claim,
        result: Verification {
            before: claim.before,
            now: claim.earlier.now,
            inconclusive: claim.earlier.inconclusive,
            ineffective_faults: claim.faults.ineffective_in(run),
            ..Verification::default()
        },
        unseen: claim.witnesses.iter().filter(|witness| !witness.is_in(run)).cloned().collect(),
        refutation: None,
        unrelated: None,
        recovers_slowly: false,
        points: claim.points.as_ref().and_then(|before| before.search(&run.plan)),
    };
    let needed = claim.schedules(lab.context.world);
    verifier.neighbours(MIN_PASSES).await;
    // Run the unshrunk plans early: an incomplete fix may pass every schedule of the counterexample, and fail only there.
    let is_early = verifier.is_open() && verifier.unseen.is_empty();
    if is_early {
        verifier.originals().await;
    }
    verifier.neighbours(needed * if verifier.recovers_slowly { SLOW_RECOVERY } else { 1 }).await;
    if verifier.is_open() {
        verifier.evidence().await;
    }
    if !is_early {
        verifier.originals().await;
    }
    if verifier.is_open() {
        verifier.result.missing.clone_from(&claim.objection);
    }
    verifier.new_points().await;
    verifier.result.new_runs = verifier.others(Purpose::NewRun, "new run", &claim.new_runs).await;
    let has_other = verifier.unrelated.is_some()
        || run.open().next().is_some()
        || lab.kept().iter().any(|(purpose, trial)| {
            matches!(purpose, Purpose::AnotherSchedule | Purpose::ValueSize)
                && trial.is_new(&lab.context.accepted)
        });
    if has_other && claim.effort.must_be_clean && verifier.is_open() {
        verifier.result.missing = Some(OTHER_FAILURE.to_owned());
    }
    (
        Verification { unfinished: lab.is_unfinished(), ..verifier.result },
        verifier.refutation.or(verifier.unrelated),
    )
}

struct Verifier<'a> {
    lab: &'a Lab,
    run: &'a Case,
    claim: &'a Claim,
    result: Verification,
    /// The required evidence, such as a test that passes or an operation that succeeds, that no trial has shown yet.
    unseen: BTreeSet<Witness>,
    refutation: Option<Case>,
    /// The first trial of a plan other than the counterexample that has any failure which the workload does not accept.
    unrelated: Option<Case>,
    /// Whether a schedule of the counterexample has passed only after the short wait of a measurement.
    recovers_slowly: bool,
    points: Option<Box<dyn PointSearch>>,
}

impl Verifier<'_> {
    fn is_open(&self) -> bool {
        self.refutation.is_none() && self.result.is_promising()
    }

    fn outlasts_short_wait(&self, Case { plan, execution, .. }: &Case) -> bool {
        let property = self.claim.signature.property();
        let waited =
            execution.phases.healed.map(|healed| execution.phases.end.saturating_sub(healed));
        self.lab.context.world == WorldKind::Exact
            && property.is_some_and(|property| property.is_timed())
            && !plan.has_deadline()
            && waited > Some(overtime_to_show(plan, property, None, execution))
    }

    /// Records a trial, and returns whether the failure recurred in it. `None` if the trial could not have shown the failure.
    fn judge(&mut self, trial: Case) -> Option<bool> {
        let Claim { signature, witnesses, .. } = self.claim;
        let result = TrialResult::of(&trial, signature, witnesses, &self.lab.context.accepted);
        if let Some(points) = &mut self.points {
            points.observe(&trial);
        }
        match result {
            TrialResult::SameFailure | TrialResult::Sibling | TrialResult::OtherFailure => {
                self.result.differs = !result.is_recurrence();
                self.refutation = Some(trial);
            }
            TrialResult::Passed => {
                if let Some(test) = self.claim.skipped_test(&trial) {
                    self.result.missing = Some(test);
                    return None;
                }
                self.unseen.retain(|witness| !witness.is_in(&trial));
                if !self.result.ineffective_faults.is_empty() {
                    self.result.keep_ineffective(&self.claim.faults.ineffective_in(&trial));
                }
            }
            TrialResult::Inconclusive => return None,
        }
        Some(result.is_recurrence())
    }

    /// Executes the counterexample in other schedules, until `needed` of them have a verdict or one refutes the fix.
    async fn neighbours(&mut self, needed: u64) {
        let passed = self.result.now.of;
        let first = passed + self.result.inconclusive;
        let center = on_behalf_of(&self.run.plan, "another schedule", self.run.plan.clone());
        let count = (needed + MAX_INCONCLUSIVE) as usize;
        let mut trials = self.lab.series(Purpose::AnotherSchedule, count, move |number| {
            neighbour(&center, first + number as u64)
        });
        while self.result.now.of < needed
            && self.refutation.is_none()
            && self.result.missing.is_none()
            && let Some((_, trial)) = trials.next().await
        {
            let counted = self.result.trials();
            let is_broken = trial.is_new(&self.lab.context.accepted);
            self.recovers_slowly |= self.outlasts_short_wait(&trial);
            match self.judge(trial) {
                Some(has_failed) => self.result.now.count(has_failed),
                None if is_broken => {
                    self.result.missing = Some("another failure hides it".to_owned());
                }
                None => self.result.inconclusive += 1,
            }
            if self.result.trials() > counted {
                self.lab.report(Milestone::Trial);
            }
            if self.result.inconclusive == MAX_INCONCLUSIVE {
                self.result.missing =
                    Some(format!("{MAX_INCONCLUSIVE} schedules had no verdict on it"));
            }
        }
        if self.result.now.of > passed && self.result.now.of >= needed && self.is_open() {
            self.lab.report(Milestone::Schedules(self.result.now.of));
        }
    }

    /// Runs without faults, to look for the required operations or tests that have not succeeded yet. A correct fix may
    /// refuse an operation during a fault, as an isolated leader must, but has to serve it without faults.
    async fn evidence(&mut self) {
        if !self.unseen.is_empty()
            && let Some(calm) = self.lab.execute(Purpose::Control, without_faults(self.run)).await
        {
            let missing = self.unseen.iter().find(|witness| !witness.is_in(&calm));
            self.result.missing = missing.map(Witness::to_string);
        }
    }

    async fn originals(&mut self) {
        let mut plans = Vec::new();
        for original in &self.claim.originals {
            plans.push(original.clone());
            plans.extend((1..ORIGINAL_SCHEDULES).map(|number| neighbour(original, number)));
        }
        self.result.original = self.others(Purpose::OriginalPlan, "original plan", &plans).await;
        if self.result.original.of > 0 && self.is_open() && !self.lab.is_unfinished() {
            self.lab.report(Milestone::Originals);
        }
    }

    async fn new_points(&mut self) {
        let work = WorkBudget::new(WorkBudget::PER_FINDING);
        while self.is_open()
            && work.left() > 0
            && let Some(plan) = self.points.as_mut().and_then(|points| points.propose())
        {
            let plan = on_behalf_of(&self.run.plan, "new I/O points", plan);
            let Some(trial) = self.lab.execute(Purpose::NewRun, plan).await else { return };
            work.charge(Cost::of(&trial.plan, &trial.execution));
            if let Some(has_failed) =
                self.judge_other(Purpose::NewRun, trial, &mut Vec::new()).await
            {
                self.result.at_new_points.count(has_failed);
            }
        }
        if self.is_open()
            && let Some(points) = &self.points
        {
            (self.result.missed_points, self.result.untried_points) =
                (points.missed(), points.pending());
        }
    }

    /// Like `judge`, for a run with other faults. It first filters out false positives and accepted findings.
    async fn judge_other(
        &mut self,
        purpose: Purpose,
        trial: Case,
        accepted: &mut Vec<Id>,
    ) -> Option<bool> {
        let Settled { case: trial, diagnostics: doubts, .. } = match purpose {
            // A plan that failed before shows no fix if it passes only with less.
            Purpose::OriginalPlan => settle(self.lab, trial).await,
            _ => settle_within(self.lab, trial).await,
        };
        self.result.missing = unproven_acceptance(&doubts);
        let own = trial.failures.iter().filter(|failure| failure.is_accepted);
        accepted.extend(own.map(|failure| failure.id.clone()));
        if self.unrelated.is_none() && trial.open().next().is_some() {
            self.unrelated = Some(trial.clone());
        }
        let has_failed = self.judge(trial)?;
        self.lab.report(Milestone::Trial);
        Some(has_failed)
    }

    async fn others(&mut self, purpose: Purpose, name: &str, plans: &[Plan]) -> Rate {
        let (mut rate, mut accepted) = (Rate::default(), Vec::new());
        if plans.is_empty() || !self.is_open() {
            return rate;
        }
        let plans = Vec::from_iter(
            plans.iter().map(|plan| on_behalf_of(&self.run.plan, name, plan.clone())),
        );
        let mut trials = self.lab.series(purpose, plans.len(), move |number| plans[number].clone());
        while self.is_open()
            && let Some((_, trial)) = trials.next().await
        {
            if let Some(has_failed) = self.judge_other(purpose, trial, &mut accepted).await {
                rate.count(has_failed);
            }
        }
        if rate.of == 0 && self.is_open() && !self.lab.is_unfinished() {
            self.result.missing = Some(match accepted.first() {
                Some(id) => format!("the accepted `{id}` hides it in each {name}, so fix that too"),
                None => format!("no {name} had a verdict on it"),
            });
        }
        rate
    }
}

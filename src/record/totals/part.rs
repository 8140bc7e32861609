//! The totals of one workload: its verdicts by property, its failures by kind, and the evidence for its diagnostics.

use super::chosen::{Group, Place, Shared};
use super::tally::Tally;
use super::times::Times;
use crate::record::run::{Injections, OperationCounts, RunRecord, Services};
use crate::record::stored::unexplained_response;
use chaos::check::PropertyExt;
use chaos::check::allowed_loss::Excused;
use chaos::check::{Property, Reactions, Status, Verdict, Violation, ViolationKind, foremost};
use chaos::diagnostic::Diagnostic;
use chaos::facts::machine_log::Feature;
use chaos::finding::{Failure, Id};
use chaos::limit::Limit;
use chaos::search::{LIST, REFERENCE, SWEEP};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of kinds of failure, and of reasons for unknown runs, that a workload keeps. Runs of further kinds are only counted.
pub(super) const MOST_KINDS: usize = 1_000;
const MOST_FEATURES: usize = 100_000;
/// The maximum number of records that are kept for each kind of failure.
pub(super) const EACH_KIND: usize = 100;

/// The totals of one workload's runs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Part {
    pub(super) name: String,
    pub tally: Tally,
    pub properties: BTreeMap<Property, Verdicts>,
    /// Whether in any run a fault [caused a failed request, a retry or a leader change](RunRecord::noticed).
    pub noticed: Option<bool>,
    /// The warnings of missing evidence, such as "nothing was read", that hold for every valid run. See
    /// [`Diagnostic::needs_every_run`].
    pub in_all_valid_runs: BTreeSet<Diagnostic>,
    pub in_any_run: BTreeSet<Diagnostic>,
    /// Runs with an error in the log of a node.
    pub logged_errors: Group<1>,
    /// Runs that missed the recovery deadline without failing, because other load had kept them waiting for a CPU.
    pub late: Group<1>,
    /// Runs that were executed again because a stall of the machine had left them without a verdict.
    pub repeated: Group<1>,
    /// The tightest limit of each kind that runs have exceeded, with the runs that show it.
    pub limits: Vec<(Limit, Group<1>)>,
    /// The reference run, which has the same plan in every night.
    pub reference: Group<1>,
    /// The number of runs whose test runner stopped early, at a failure that the workload accepts.
    pub stopped_early: u64,
    pub accepted: BTreeMap<Id, Covered>,
    pub excused_losses: u64,
    pub weaker_promise: Option<Excused>,
    /// How many operations ended with a response that no rule explains, by that response.
    pub unexplained: BTreeMap<String, u64>,
    pub reactions: Reactions,
    pub missed_reactions: Group<1>,
    pub services: Services,
    /// The number of attempted faults, without those of the final drill (taking nodes down after recovery).
    pub attempted: u64,
    /// Whether any run injected a fault before its final drill. `not_injected` has the runs in which every injection failed.
    pub has_injected: bool,
    pub not_injected: Group<1>,
    /// For each kind of fault, how often it was due and injected: the sums of [`RunRecord::injections`].
    pub injections: BTreeMap<String, Injections>,
    /// The times to recover, by the kind of fault and the services of its victims.
    pub recoveries: BTreeMap<(String, BTreeSet<String>), Times>,
    /// The operations of ordinary runs. Runs that try listed fault situations are left out, because they consist mostly of an outage.
    pub ordinary_operations: OperationCounts,
    /// How many fault scenarios the campaign's first runs have tried. Those runs try each fault, timing and load once.
    pub swept: u64,
    /// For each reached I/O point (a place where a node writes or sends) and assertion, the first run that reached it.
    pub features: BTreeMap<Feature, u64>,
    /// How many runs reached each mark (a rare code path that the target declares).
    pub reached: BTreeMap<String, u64>,
    /// Failed runs by the [kind](Violation::kind) of their first violation.
    pub(super) failures: BTreeMap<ViolationKind, Group<EACH_KIND>>,
    /// Failed runs, grouped by failure. A run is in one group for each of its failures that is not a consequence of another.
    pub suspicions: BTreeMap<Suspicion, Failures>,
    /// For each symptom, the properties that were violated as a consequence of that symptom.
    pub consequences: BTreeMap<String, BTreeSet<Property>>,
    pub(super) reasons: BTreeMap<String, Group<1>>,
}

/// The distinct failures that one id in the workload's `accept` matches: their more specific ids and crash sites.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Covered {
    pub narrower: BTreeSet<Id>,
    pub sites: BTreeSet<String>,
}

impl Covered {
    fn add(&mut self, failure: &Failure) {
        self.narrower.extend(failure.narrower.iter().map(|id| id.with_needs_of(&failure.id)));
        self.sites.extend(failure.site.clone());
        if self.narrower.len() > EACH_KIND {
            self.narrower.pop_last();
        }
        if self.sites.len() > EACH_KIND {
            self.sites.pop_last();
        }
    }
}

/// The id of a failure before it is examined: its symptom, and all faults that are suspected of causing it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Suspicion {
    pub id: Id,
    pub is_accepted: bool,
}

pub type Failures = Group<12>;

/// The verdicts on a property in all runs of a workload.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Verdicts {
    pub runs: u64,
    /// How much the runs checked in total, in the property's own unit, such as operations.
    pub checked: u64,
    /// The runs that reached a verdict although there was nothing to check.
    pub vacuous: u64,
    /// The runs in which an accepted failure of another property kept this property from being checked.
    pub masked: u64,
    /// The runs that really checked the property: those counted in neither `vacuous` nor `masked`.
    pub examined: u64,
    /// Violations by kind.
    pub violations: BTreeMap<ViolationKind, Group<1>>,
    pub unknown: Group<1>,
}

impl Part {
    pub(super) fn add(&mut self, place: Place, shared: &Shared<'_>) {
        let run = shared.run;
        self.tally.add(run);
        match run.lineage.as_ref().map(|lineage| lineage.strategy.as_str()) {
            Some(SWEEP) => self.swept += run.swept_situations(),
            Some(LIST) => {}
            Some(REFERENCE) => self.reference.add(place, shared),
            _ => self.ordinary_operations.add(run.operations),
        }
        for sighting in &run.feedback {
            let first = self.features.entry(sighting.feature.clone()).or_insert(run.seed);
            *first = run.seed.min(*first);
            if self.features.len() > MOST_FEATURES {
                self.features.pop_last();
            }
        }
        self.add_doubts(place, shared);
        self.add_recoveries(run);
        for (name, own) in &run.services {
            let service = self.services.entry(name.clone()).or_default();
            service.is_job |= own.is_job;
            service.kind = service.kind.max(own.kind);
            own.faults.iter().for_each(|(kind, count)| {
                *service.faults.entry(kind.clone()).or_default() += count;
            });
        }
        for mark in &run.reached {
            match self.reached.get_mut(mark) {
                Some(runs) => *runs += 1,
                None => _ = self.reached.insert(mark.clone(), 1),
            }
        }
        self.add_verdicts(place, shared);
        match run.status {
            Status::Valid => {}
            Status::Invalid => self.add_failures(place, shared),
            Status::Unknown => {
                let reason = run.unknown().unwrap_or("no reason given");
                count(&mut self.reasons, reason.to_owned(), place, shared);
            }
        }
    }

    fn add_verdicts(&mut self, place: Place, shared: &Shared<'_>) {
        let mut undecided = None;
        for outcome in &shared.run.outcomes {
            let verdicts = self.properties.entry(outcome.property).or_default();
            verdicts.runs += 1;
            verdicts.checked += outcome.checked.unwrap_or(0);
            let is_masked = shared.run.masks(outcome);
            let is_vacuous = match outcome.verdict {
                Verdict::Valid => outcome.checked == Some(0),
                // After a crash that the workload accepts, nobody knows whether the system would have served in time.
                Verdict::Unknown(_) => shared.run.is_accepted() && outcome.property.is_timed(),
                Verdict::Invalid(_) => false,
            };
            verdicts.masked += u64::from(is_masked);
            verdicts.vacuous += u64::from(is_vacuous);
            verdicts.examined += u64::from(!is_masked && !is_vacuous);
            match &outcome.verdict {
                Verdict::Valid => {}
                Verdict::Unknown(_) if is_vacuous => {}
                Verdict::Unknown(reason) => {
                    verdicts.unknown.add(place, shared);
                    undecided.get_or_insert(reason);
                }
                Verdict::Invalid(violation) => {
                    count(&mut verdicts.violations, violation.kind(), place, shared);
                }
            }
        }
        if let Some(reason) = undecided
            && shared.run.is_accepted()
        {
            count(&mut self.reasons, reason.clone(), place, shared);
        }
    }

    fn add_failures(&mut self, place: Place, shared: &Shared<'_>) {
        let kind = foremost(&shared.run.outcomes).map_or_default(Violation::kind);
        count(&mut self.failures, kind, place, shared);
        if !shared.run.also_failed.is_empty() {
            for other in shared.get().other_failures() {
                count(
                    &mut self.failures,
                    other.kind.clone().unwrap_or_default(),
                    place,
                    &Shared::new(&other),
                );
            }
        }
        // Several failures of one run may share a less specific id, and the run must count only once for that id.
        let mut counted = BTreeSet::new();
        for it in &shared.run.failures {
            if let Some(symptom) = &it.follows {
                self.consequences.entry(symptom.clone()).or_default().extend(it.property());
                continue;
            }
            if it.is_accepted {
                self.accepted.entry(it.id.clone()).or_default().add(it);
            }
            let key = Suspicion { id: it.id.clone(), is_accepted: it.is_accepted };
            if counted.insert(key.clone()) {
                count(&mut self.suspicions, key, place, shared);
            }
        }
    }

    /// The worst result of the workload's runs. A run with an accepted finding can still be unknown.
    pub fn status(&self) -> Status {
        self.tally.status().max(if self.reasons.is_empty() {
            Status::Valid
        } else {
            Status::Unknown
        })
    }

    fn add_recoveries(&mut self, run: &RunRecord) {
        for recovery in &run.recoveries {
            let cause = (recovery.fault.clone(), recovery.services.clone());
            self.recoveries.entry(cause).or_default().add(recovery.time);
            if self.recoveries.len() > MOST_KINDS {
                self.recoveries.pop_last();
            }
        }
    }

    fn add_doubts(&mut self, place: Place, shared: &Shared<'_>) {
        let run = shared.run;
        self.excused_losses += run.excused_losses.unwrap_or(0);
        self.weaker_promise =
            self.weaker_promise.into_iter().chain(run.weaker_promise).reduce(Excused::plus);
        for (reason, count) in &run.indeterminate {
            if let Some(response) = unexplained_response(reason) {
                let fits =
                    self.unexplained.len() < MOST_KINDS || self.unexplained.contains_key(response);
                *self
                    .unexplained
                    .entry(if fits { response } else { "…" }.to_owned())
                    .or_default() += count;
            }
        }
        self.noticed = self.noticed.max(run.noticed);
        self.attempted += run.faults.attempted.saturating_sub(run.drill_faults);
        for (kind, &injections) in &run.injections {
            self.injections.entry(kind.clone()).or_default().add(injections);
        }
        match run.not_injected {
            Some(_) => self.not_injected.add(place, shared),
            None => self.has_injected |= run.faults.applied > run.drill_faults,
        }
        self.reactions.add(run.reactions);
        if run.missed_reaction.is_some() {
            self.missed_reactions.add(place, shared);
        }
        if run.logged_error.is_some() {
            self.logged_errors.add(place, shared);
        }
        let (lacking, others): (BTreeSet<_>, _) =
            run.diagnostics().into_iter().partition(Diagnostic::needs_every_run);
        match run.status {
            Status::Valid if self.tally.valid == 1 => self.in_all_valid_runs = lacking,
            Status::Valid => self.in_all_valid_runs.retain(|it| lacking.contains(it)),
            Status::Unknown | Status::Invalid => {}
        }
        self.stopped_early += u64::from(run.stopped_early && run.is_accepted());
        self.in_any_run.extend(others);
        if self.in_any_run.remove(&Diagnostic::LateUnderLoad) {
            self.late.add(place, shared);
        }
        if self.in_any_run.remove(&Diagnostic::RepeatedAfterStall { runs: 1 }) {
            self.repeated.add(place, shared);
        }
        let is_limit =
            |diagnostic: &Diagnostic| matches!(diagnostic, Diagnostic::LimitFound { .. });
        for diagnostic in Vec::from_iter(self.in_any_run.extract_if(.., is_limit)) {
            if let Diagnostic::LimitFound { limit } = diagnostic {
                self.add_limit(&limit, place, shared);
            }
        }
        let maxima = self.in_any_run.extract_if(.., Diagnostic::is_maximum);
        let maxima: BTreeMap<_, _> =
            maxima.map(|diagnostic| (diagnostic.code().name, diagnostic)).collect();
        self.in_any_run.extend(maxima.into_values());
        while self.in_any_run.len() > MOST_KINDS {
            self.in_any_run.pop_last();
        }
    }

    fn add_limit(&mut self, limit: &Limit, place: Place, shared: &Shared<'_>) {
        self.limits.retain(|(known, _)| !(known.is_same_kind(limit) && limit < known));
        if !self.limits.iter().any(|(known, _)| known.is_same_kind(limit)) {
            self.limits.push((limit.clone(), Group::default()));
            self.limits.sort_by(|(one, _), (other, _)| one.cmp(other));
        }
        if let Some((_, runs)) = self.limits.iter_mut().find(|(known, _)| known == limit) {
            runs.add(place, shared);
        }
    }

    /// The number of runs that violated a property.
    pub fn violated(&self, property: Property) -> u64 {
        let kinds = self.properties.get(&property).map(|verdicts| verdicts.violations.values());
        kinds.into_iter().flatten().map(|group| group.runs).sum()
    }
}

fn count<K: Ord, const MOST: usize>(
    groups: &mut BTreeMap<K, Group<MOST>>,
    key: K,
    place: Place,
    run: &Shared<'_>,
) {
    if !groups.contains_key(&key) && groups.len() == MOST_KINDS {
        return;
    }
    groups.entry(key).or_default().add(place, run);
}

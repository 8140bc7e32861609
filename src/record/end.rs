//! What follows from the runs of a campaign: its status, whether saved failures reproduced, and which to save.

use super::diagnostics::{self, Reported};
use super::run::{Cause, Control, Remark, RunRecord, ShrunkRun};
use super::start::{CampaignStart, Regression, SavedFailure, Tried, WorkloadStart};
use super::totals::{Part, Runs};
use crate::shell::quoted;
use chaos::check::{Property, Status, ViolationKind};
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::experiment::verification::Verification;
use chaos::facts::notes::ServiceKind;
use chaos::plan::Rules;
use chaos::search::Listing;
use chaos::text::listed;
use chaos::world::WorldKind;
use chaos_backend_coverage::Coverage;
use chaos_node::Nanos;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The results of a campaign: so far while it runs, and final at its end.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CampaignEnd {
    pub start: CampaignStart,
    pub runs: Runs,
    /// For each failure that was rerun with fewer faults, the faults without which it does not occur.
    pub causes: Vec<Cause>,
    /// A minimized counterexample for each finding.
    pub shrunk: Vec<ShrunkRun>,
    /// The violations that also occurred in a control run, a re-execution with one client and no faults.
    pub controls: Vec<Control>,
    pub remarks: BTreeSet<Remark>,
    /// With `--state`, the list of situations of each workload.
    pub listings: Listings,
    pub coverage: Option<Arc<Coverage>>,
    /// Whether the campaign was stopped before its end.
    pub interrupted: bool,
    /// How long the campaign took, in real time.
    pub elapsed: Nanos,
    /// CPU time of chaos itself, network switch included.
    pub tester_cpu: Nanos,
    /// CPU time of all processes that chaos started: nodes, clients, and the guest kernels of deterministic runs.
    pub node_cpu: Nanos,
}

/// The list of situations of each workload, by its name.
pub type Listings = BTreeMap<String, Listing>;

/// How many runs reached a [mark](chaos_node::Mark), a rare code path that the target reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkCount<'a> {
    pub target: &'a str,
    pub name: &'a str,
    pub about: &'a str,
    /// The number of runs that reached the mark.
    pub runs: u64,
    /// The number of all runs of the target.
    pub of: u64,
}

/// Whether a workload violated the property that it is expected to violate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    /// This many runs violated the property, and no run violated only others.
    Met { property: Property, runs: u64 },
    /// No run violated anything.
    Missed { property: Property },
    /// This many runs violated only other properties.
    Other { property: Property, runs: u64 },
}

/// Whether a saved failure still fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recurrence {
    StillFails,
    /// The saved plan fails with another kind of violation.
    FailsOtherwise,
    Passes,
    Unknown,
    /// The saved plan did not run: it belongs to another shard of the campaign, or the campaign ended first.
    NotMade,
}

/// A saved failure that did not reproduce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotReproduced<'a> {
    pub kind: &'a ViolationKind,
    /// Why the failure may not have reproduced, as a sentence.
    pub why: String,
    /// A command that may reproduce the failure.
    pub retry: Option<String>,
}

impl CampaignEnd {
    /// A campaign before its first run.
    pub fn of(start: &CampaignStart) -> CampaignEnd {
        CampaignEnd { start: start.clone(), runs: Runs::of(start), ..CampaignEnd::default() }
    }

    /// Adds the lists of a shard, or of this machine.
    pub fn add_listings(&mut self, listings: Listings) {
        for (workload, listing) in listings {
            self.listings.entry(workload).or_default().merge(listing);
        }
    }

    /// The minimized run for this kind of violation, or else a minimized run that violates the same property.
    pub fn shrunk(&self, kind: &ViolationKind) -> Option<&ShrunkRun> {
        let own = self.shrunk.iter().filter(|it| {
            it.kind == *kind || (!it.is_test && it.kind.property() == kind.property())
        });
        own.min_by_key(|it| it.kind != *kind)
    }

    /// The marks (rare code paths) that each target declares, and how many runs reached each mark.
    pub fn marks(&self) -> Vec<MarkCount<'_>> {
        let mut marks = Vec::new();
        for (target, known) in &self.start.marks {
            let own = self.start.workloads.iter().filter(|workload| workload.target == *target);
            let parts: Vec<_> = own.filter_map(|own| self.runs.part(&own.name)).collect();
            let of = parts.iter().map(|part| part.tally.runs()).sum();
            marks.extend(known.iter().map(|(name, about)| {
                let runs = parts.iter().filter_map(|part| part.reached.get(name)).sum();
                MarkCount { target, name, about, runs, of }
            }));
        }
        marks
    }

    /// The diagnostics that all reports list, the most severe first.
    pub fn diagnostics(&self) -> Vec<Reported<'_>> {
        let remarks = self.remarks.iter();
        let mut later: Vec<_> =
            remarks.map(|remark| (&*remark.workload, remark.diagnostic.clone())).collect();
        for (_, diagnostic) in &mut later {
            if let Diagnostic::TrialFailed { folder, .. } = diagnostic {
                *folder = self.start.out.join(&*folder);
            }
        }
        for (Tried { regression: saved, changed }, now) in self.recurrences() {
            if *changed && now == Recurrence::Passes {
                later.push((&saved.workload, Diagnostic::RegressionChanged { seed: saved.seed }));
            } else if let Some(verification) = self.verification(saved)
                && let is_untested =
                    (verification.missing.is_some() || !verification.ineffective_faults.is_empty())
                && (is_untested || verification.unfinished)
                && let Some(reason) = verification.doubt()
            {
                let failure = saved
                    .finding
                    .as_ref()
                    .map_or(saved.kind.to_string(), |finding| finding.id.to_string());
                later.push((
                    &saved.workload,
                    Diagnostic::FixUnverified { failure, reason, is_untested },
                ));
            }
        }
        diagnostics::all(&self.start, &self.runs, later)
    }

    /// Whether `--fail-fast` can stop: an unexpected violation occurred, or every workload has shown its expected violation.
    pub fn is_decided(&self) -> bool {
        let mut failed = 0;
        for workload in &self.start.workloads {
            if self.runs.part(&workload.name).is_some_and(|part| part.status() == Status::Invalid) {
                if !self.is_expected(&workload.name) {
                    return true;
                }
                failed += 1;
            }
        }
        failed == self.start.workloads.len()
    }

    /// The workloads with an expected violation, and whether it was found.
    pub fn expectations(&self) -> Vec<(&WorkloadStart, Expectation)> {
        let all = self.start.workloads.iter();
        all.filter_map(|own| Some((own, self.expectation(own)?))).collect()
    }

    /// Whether a workload showed its expected violation. None if the workload expects no violation or has no finished run, or if there was
    /// no violation but some run is unknown.
    pub fn expectation(&self, workload: &WorkloadStart) -> Option<Expectation> {
        let (property, part) = (workload.expect?, self.runs.part(&workload.name)?);
        let found = part.violated(property);
        match (found, part.tally.invalid - found) {
            (0, 0) => {
                let missed = part.tally.valid > 0 && part.tally.unknown == 0;
                missed.then_some(Expectation::Missed { property })
            }
            (runs, 0) => Some(Expectation::Met { property, runs }),
            (_, runs) => Some(Expectation::Other { property, runs }),
        }
    }

    /// The worst result of all workloads. The exit code and all reports follow it.
    pub fn status(&self) -> Status {
        let (all, diagnostics) = (self.start.workloads.iter(), self.diagnostics());
        all.map(|workload| self.decide(workload, &diagnostics)).max().unwrap_or(Status::Unknown)
    }

    pub fn status_of(&self, workload: &WorkloadStart) -> Status {
        self.decide(workload, &self.diagnostics())
    }

    /// The result of one workload. A workload whose expected violation is missing has failed, unless the campaign was interrupted.
    fn decide(&self, workload: &WorkloadStart, diagnostics: &[Reported<'_>]) -> Status {
        let of_runs = match self.expectation(workload) {
            Some(Expectation::Met { .. }) => Status::Valid,
            Some(Expectation::Missed { .. }) if self.interrupted => Status::Unknown,
            Some(Expectation::Missed { .. } | Expectation::Other { .. }) => Status::Invalid,
            None => self.runs.part(&workload.name).map_or(Status::Unknown, Part::status),
        };
        let lacks_evidence =
            diagnostics.iter().any(|it| it.severity == Severity::Unknown && it.concerns(workload));
        if lacks_evidence { of_runs.max(Status::Unknown) } else { of_runs }
    }

    /// The control run (one client, no faults) that violated the same property as this run's first violation, if any.
    pub fn control(&self, run: &RunRecord) -> Option<&Control> {
        let property = run.violation()?.property;
        self.controls.iter().find(|it| it.workload == run.workload && it.property == property)
    }

    /// The sorted names of the container services of this kind, across all workloads.
    pub fn services(&self, kind: ServiceKind) -> Vec<String> {
        let parts = self.start.workloads.iter().filter_map(|own| self.runs.part(&own.name));
        let own =
            parts.flat_map(|part| &part.services).filter(|(_, service)| service.kind == Some(kind));
        own.map(|(name, _)| name.clone()).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Whether the failures of this workload are expected.
    pub fn is_expected(&self, workload: &str) -> bool {
        let mut all = self.start.workloads.iter();
        let workload = all.find(|own| own.name == workload);
        let found = workload.and_then(|workload| self.expectation(workload));
        matches!(found, Some(Expectation::Met { .. }))
    }

    /// The saved failures that the campaign reran first, and whether each still fails.
    pub fn recurrences(&self) -> Vec<(&Tried, Recurrence)> {
        let all = self.start.regressions().iter();
        all.map(|tried| (tried, self.recurrence(&tried.regression))).collect()
    }

    fn recurrence(&self, known: &Regression) -> Recurrence {
        let position = self.start.position(&known.workload);
        let Some(run) = self.runs.repeated(position, known.seed) else {
            return Recurrence::NotMade;
        };
        match run.status {
            _ if run.verification.as_ref().is_some_and(Verification::has_failed) => {
                Recurrence::StillFails
            }
            Status::Valid => Recurrence::Passes,
            Status::Unknown => Recurrence::Unknown,
            Status::Invalid if run.failures.iter().any(|it| known.matches(it)) => {
                Recurrence::StillFails
            }
            Status::Invalid => Recurrence::FailsOtherwise,
        }
    }

    /// If a saved failure's plan passes, the results of rerunning that plan under other schedules to verify the fix.
    pub fn verification(&self, known: &Regression) -> Option<&Verification> {
        self.runs.repeated(self.start.position(&known.workload), known.seed)?.verification.as_ref()
    }

    /// Merges new failures into those that are already saved, and sorts them.
    ///
    /// A saved failure stays even if it passes now; the user may delete it. A new failure of the same finding is added only if all saved
    /// failures of that finding pass now or are stale. The new failure replaces the stale ones.
    pub fn merge_regressions(
        &self,
        known: &[Regression],
        found: Vec<Regression>,
    ) -> Vec<Regression> {
        let mut all = known.to_vec();
        for new in found {
            all.retain(|old| !(new.completes(old) && self.may_still_fail(old)));
            let alike = |old: &Regression| {
                (&old.workload, old.world, &old.mutant) == (&new.workload, new.world, &new.mutant)
                    && match (&old.finding, &new.finding) {
                        (Some(old), Some(new)) => old.id.covers(&new.id),
                        _ => old.kind.matches(&new.kind),
                    }
            };
            if all
                .iter()
                .any(|old| alike(old) && (old.seed == new.seed || self.may_still_fail(old)))
            {
                continue;
            }
            all.retain(|old| !(alike(old) && self.is_stale(old)));
            all.push(new);
        }
        all.sort();
        all
    }

    fn may_still_fail(&self, known: &Regression) -> bool {
        !self.is_stale(known) && self.recurrence(known) != Recurrence::Passes
    }

    /// Whether a saved failure is outdated: its workload has changed, and the new plan does not fail in the same way.
    fn is_stale(&self, known: &Regression) -> bool {
        let tried = self.start.regressions().iter().find(|tried| tried.regression == *known);
        tried.is_some_and(|tried| tried.changed) && self.recurrence(known) != Recurrence::StillFails
    }

    /// The saved failure that a replay did not reproduce in any run. None if a run is unknown.
    ///
    /// Not reproducing does not prove a fix: the kernel schedules real processes differently each time, and another version of chaos may
    /// have saved the run. So this outcome has its own exit code, and the report names the reason.
    pub fn missed(&self) -> Option<NotReproduced<'_>> {
        let saved = self.start.repeats()?;
        let verification = self.runs.verification.as_ref();
        if verification.is_some_and(|it| it.is_fixed()) {
            return None;
        }
        let tally = &self.runs.tally;
        if tally.status() != Status::Valid || tally.valid + tally.accepted == 0 || self.interrupted
        {
            return None;
        }
        let folder = quoted(&saved.folder.to_string_lossy());
        let repeated = self.runs.shown().first().and_then(|run| run.trace_hash);
        let verify = Some(format!("chaos replay {folder} --verify"));
        let (why, retry) = match (saved.trace_hash, repeated) {
            _ if let Some(verification) = verification => {
                (format!("it {verification}. {}", verification.scope().trim_end_matches('.')), None)
            }
            (Some(before), Some(now)) => (self.sim_cause(saved, before == now), verify),
            _ if saved.world != self.start.world => {
                let (before, now) = (&saved.world, &self.start.world);
                let why = format!("the run was saved from `{before}` and repeated on `{now}`");
                (why, Some(format!("chaos replay {folder}")))
            }
            _ if WorldKind::named(&saved.world) == WorldKind::Exact => (exact_cause(saved), verify),
            _ => {
                let runs = tally.valid.saturating_mul(10).max(100);
                let why = "the kernel schedules real processes differently each time";
                (why.to_owned(), Some(format!("chaos replay {folder} -n {runs} --fail-fast")))
            }
        };
        Some(NotReproduced { kind: &saved.kind, why, retry })
    }

    fn sim_cause(&self, saved: &SavedFailure, same_trace: bool) -> String {
        let target = self.start.workloads.first().map_or("", |workload| workload.target.as_str());
        match saved.rules {
            _ if same_trace => {
                "the run executed as before, so the check has changed since".to_owned()
            }
            rules if Rules(rules).are_known() => format!(
                "the run diverged from the saved one, so `{target}` or chaos has changed since"
            ),
            rules => format!(
                "its plan was made for the rules {rules} of the simulator, and this chaos follows the rules \
                 {}, so the run diverged. Search for the failure again with `chaos run … --sim \
                 --until-fail`",
                Rules::CURRENT.0
            ),
        }
    }

    /// The kind of the saved failure that a replay repeats, if its runs failed only in other ways.
    pub fn differs(&self) -> Option<&ViolationKind> {
        let saved = self.start.repeats()?;
        let first: Vec<_> = self.runs.failures().filter_map(|mut runs| runs.next()).collect();
        let shows_it = |run: &&RunRecord| {
            run.failures.iter().any(|failure| {
                saved.kind.matches(&failure.kind)
                    || self
                        .start
                        .verifies()
                        .is_some_and(|finding| finding.signature().recurs_in(failure))
            })
        };
        (!first.is_empty() && !first.iter().any(shows_it)).then_some(&saved.kind)
    }
}

fn exact_cause(saved: &SavedFailure) -> String {
    match saved.changes.as_deref() {
            None => "an exact run reproduces only with the same programs, kernel and build of chaos"
                .to_owned(),
            Some([]) => "no recorded file changed. Possible causes: a new file, another value of a \
                         variable in `env`, another CPU model, or random numbers from RDRAND or RDSEED \
                         (`std::random_device` in C++), which the seed does not control"
                .to_owned(),
            Some(changes) => format!("since the run was saved, {}", listed(changes)),
        }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::sample;
    use chaos::check::Verdict;

    fn campaign(expect: Option<Property>) -> CampaignEnd {
        let mut end = sample::campaign();
        end.start.workloads[0].expect = expect;
        end
    }

    fn violates(run: &RunRecord, property: Property) -> bool {
        matches!(run.verdict(property), Some(Verdict::Invalid(_)))
    }

    fn expectation(end: &CampaignEnd) -> Option<Expectation> {
        end.expectations().first().map(|(_, expectation)| *expectation)
    }

    #[test]
    fn a_workload_without_expectation_fails_by_any_violation() {
        assert_eq!(expectation(&campaign(None)), None);
        assert_eq!(campaign(None).status(), Status::Invalid);
    }

    #[test]
    fn an_expected_violation_is_found_missing_or_another() {
        let property = Property::LINEARIZABLE;
        let mut end = campaign(Some(property));
        sample::edit(&mut end, |runs| {
            runs.retain(|run| run.violation().is_none() || violates(run, property));
        });
        let runs =
            sample::runs(&end).into_iter().filter(|run| violates(run, property)).count() as u64;
        assert!(runs > 0, "the sample has such a run");
        assert_eq!(expectation(&end), Some(Expectation::Met { property, runs }));
        assert_eq!(end.status(), Status::Valid);
        end.start.workloads[0].expect = Property::named("stability");
        let property = Property::named("stability").unwrap();
        assert_eq!(expectation(&end), Some(Expectation::Other { property, runs }));
        assert_eq!(end.status(), Status::Invalid);
        sample::edit(&mut end, |runs| runs.retain(|run| run.status == Status::Valid));
        assert_eq!(expectation(&end), Some(Expectation::Missed { property }));
        assert_eq!(end.status(), Status::Invalid);
    }

    #[test]
    fn a_missing_violation_is_unknown_if_runs_could_not_be_judged() {
        let mut end = campaign(Property::named("stability"));
        sample::edit(&mut end, |runs| runs.retain(|run| run.status != Status::Invalid));
        assert_eq!((expectation(&end), end.status()), (None, Status::Unknown));
        sample::edit(&mut end, |runs| runs.retain(|run| run.status == Status::Valid));
        end.interrupted = true;
        assert_eq!(end.status(), Status::Unknown, "there was no time to find it");
        sample::edit(&mut end, Vec::clear);
        assert_eq!((expectation(&end), end.status()), (None, Status::Unknown));
    }

    #[test]
    fn the_worst_of_several_workloads_counts() {
        let mut end = campaign(Some(Property::LINEARIZABLE));
        sample::edit(&mut end, |runs| {
            runs.retain(|run| run.violation().is_none() || violates(run, Property::LINEARIZABLE));
        });
        let quiet = WorkloadStart { name: "quiet".to_owned(), ..end.start.workloads[0].clone() };
        assert_eq!(end.status(), Status::Valid);
        end.start.workloads.push(quiet);
        assert_eq!(end.status(), Status::Unknown, "it has no run");
        let mut unknown = sample::runs(&sample::campaign())[6].clone();
        unknown.workload = "quiet".to_owned();
        sample::edit(&mut end, |runs| runs.push(unknown));
        assert_eq!(end.status(), Status::Unknown);
    }

    fn found(end: &CampaignEnd) -> Vec<Regression> {
        end.regressions(WorldKind::Sim, None, None)
    }

    fn trying(known: Vec<Regression>, changed: bool) -> CampaignEnd {
        let mut end = sample::campaign();
        let tried = |regression| Tried { regression, changed };
        let regressions = known.into_iter().map(tried).collect();
        end.start.kind = crate::record::CampaignKind::Search { regressions, recipe: None };
        sample::edit(&mut end, |_| ());
        end
    }

    #[test]
    fn only_the_first_failure_of_each_kind_is_saved() {
        let mut end = sample::campaign();
        let mut again = sample::runs(&end)[3].clone();
        again.seed = 3;
        sample::edit(&mut end, |runs| runs.push(again));
        let seeds: Vec<u64> = found(&end).iter().map(|own| own.seed).collect();
        assert_eq!(seeds.len(), 2, "two kinds");
        assert!(seeds.contains(&3) && seeds.contains(&19), "{seeds:?}");
        end.start.workloads[0].expect = Some(Property::LINEARIZABLE);
        assert!(
            found(&end).iter().all(|own| own.seed != 3),
            "an expected violation is no regression"
        );
    }

    #[test]
    fn each_repeated_failure_has_a_result() {
        let known = found(&sample::campaign());
        let seeds = |seeds: [u64; 2]| {
            let mut known = known.clone();
            known.iter_mut().zip(seeds).for_each(|(own, seed)| own.seed = seed);
            trying(known, false).recurrences().iter().map(|(_, now)| *now).collect::<Vec<_>>()
        };
        let as_found = [known[0].seed, known[1].seed];
        assert_eq!(seeds(as_found), [Recurrence::StillFails; 2]);
        assert_eq!(seeds([known[1].seed, known[0].seed]), [Recurrence::FailsOtherwise; 2]);
        assert_eq!(seeds([14, 20]), [Recurrence::Passes, Recurrence::Unknown]);
        assert_eq!(seeds([1, 2]), [Recurrence::NotMade; 2]);
    }

    #[test]
    fn a_saved_failure_is_not_saved_twice() {
        let end = sample::campaign();
        let new = found(&end);
        let mut sorted = new.clone();
        sorted.sort();
        assert_eq!(end.merge_regressions(&[], new.clone()), sorted);
        assert_eq!(end.merge_regressions(&sorted, new.clone()), sorted, "the same seeds");
        let mut other = sorted.clone();
        other.iter_mut().for_each(|own| own.seed = 1);
        other.sort();
        assert_eq!(end.merge_regressions(&other, new.clone()), other, "they were not repeated");
        other.iter_mut().for_each(|own| own.world = WorldKind::Processes);
        assert_eq!(
            end.merge_regressions(&other, new).len(),
            4,
            "failures of another world are different"
        );
    }

    #[test]
    fn a_measured_failure_replaces_the_one_that_an_interruption_saved() {
        let end = sample::campaign();
        let saved = |id: &str, before| {
            let mut saved = found(&end).remove(0);
            let finding = saved.finding.as_mut().unwrap();
            (finding.id, finding.before) = (id.parse().unwrap(), before);
            vec![saved]
        };
        let early = saved("linearizable/lost-write@restart+network", None);
        let measured = saved(
            "linearizable/lost-write@restart",
            Some(crate::record::Rate { failed: 8, of: 8 }),
        );
        assert_eq!(end.merge_regressions(&early, measured.clone()), measured);
        assert_eq!(end.merge_regressions(&measured, early), measured);
    }

    #[test]
    fn a_bug_that_returns_with_another_seed_is_saved_too() {
        let mut known = found(&sample::campaign());
        known.iter_mut().for_each(|own| own.seed = 14);
        let passing = trying(known.clone(), false);
        let all = passing.merge_regressions(&known, found(&passing));
        assert_eq!(all.len(), 4, "{all:#?}");
        let changed = trying(known.clone(), true);
        let all = changed.merge_regressions(&known, found(&changed));
        assert_eq!(all.len(), 2, "stale failures are replaced: {all:#?}");
        assert!(all.iter().all(|own| own.seed != 14), "{all:#?}");
    }
}

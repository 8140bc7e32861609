//! The findings of a campaign: its failures, grouped by their symptom and by the faults needed to reproduce them.
//!
//! Another failure with a finding's symptom is attributed to the finding if its run had all faults that the finding needs, unless a rerun
//! shows another cause. That guess is never made for an accepted finding, where it could hide a new bug.

use super::end::{CampaignEnd, Recurrence};
use super::run::{Cause, Control, RunRecord, ShrunkRun};
use super::start::{Regression, SavedFinding, WorkloadStart};
use super::totals::{Failures, Suspicion};
use super::variants;
use chaos::check::{Property, Status, Verdict};
use chaos::diagnostic::Diagnostic;
use chaos::experiment::verification::Verification;
use chaos::finding::{Failure, Id, Title};
use chaos::world::WorldKind;
use std::collections::BTreeSet;
use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State<'a> {
    New,
    /// The workload accepts the finding, for this reason.
    Accepted(&'a str),
    /// The workload expects this violation, with the key `expect`.
    Expected,
}

/// The failures of a workload that have one cause.
#[derive(Clone, Debug)]
pub struct Finding<'a> {
    pub workload: &'a WorkloadStart,
    pub id: Id,
    pub title: Title,
    pub state: State<'a>,
    /// Whether `id` may name faults that the finding does not need, because reruns with fewer faults have yet to be made.
    pub is_provisional: bool,
    pub runs: u64,
    /// The run that shows the finding with the fewest other faults. `failure` is that run's failure.
    pub example: &'a RunRecord,
    pub failure: Failure,
    /// Some other runs with this finding.
    pub others: Vec<&'a RunRecord>,
    /// The properties that the finding's runs violated only as a consequence of it.
    pub consequences: BTreeSet<Property>,
    /// The same bug under other ids. `runs` and `others` do not include their runs.
    pub variants: Vec<Finding<'a>>,
    /// Whether some of the finding's runs have a history that fits more than one anomaly.
    has_ambiguous: bool,
    /// Whether the workload also shows another anomaly, so that a history which fits both does not count for this
    /// finding.
    needs_proof: bool,
    /// The faults without which the failure does not occur. None until it has been rerun with fewer faults.
    pub cause: Option<&'a Cause>,
    pub shrunk: Option<&'a ShrunkRun>,
    /// The control run (one client, no faults), if that run violates the same property.
    pub control: Option<&'a Control>,
}

/// The verdict of `chaos replay --verify`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FixVerdict {
    Fixed,
    /// The failure occurred again.
    NotFixed,
    /// The failure did not occur, but evidence is missing, or another failure occurred.
    NotVerified,
}

/// A finding of an earlier campaign whose fix is verified.
#[derive(Clone, Copy, Debug)]
pub struct Fixed<'a> {
    pub workload: &'a str,
    pub finding: &'a SavedFinding,
    pub verification: &'a Verification,
}

impl<'a> Finding<'a> {
    fn includes(&self, other: &Finding<'_>) -> bool {
        match self.state {
            state if state != other.state => false,
            State::Accepted(_) => self.id == other.id,
            State::New | State::Expected => {
                self.id.covers(&other.id)
                    || (other.id.may_be(&self.id) && self.id.needs_no_more_than(&other.id))
            }
        }
    }

    fn absorb(&mut self, mut other: Finding<'a>) {
        let progress = |it: &Finding<'_>| (it.shrunk.is_some(), it.cause.is_some());
        if other.id == self.id && progress(&other) > progress(self) {
            std::mem::swap(self, &mut other);
        }
        self.has_ambiguous |= other.has_ambiguous;
        self.runs += other.runs;
        self.others.push(other.example);
        self.others.extend(other.others);
        self.consequences.extend(other.consequences);
    }

    /// The id of the finding's runs whose history fits several anomalies. Accepting `id` does not accept those runs.
    pub fn ambiguous_id(&self) -> Option<Id> {
        (self.has_ambiguous && !self.id.is_ambiguous()).then(|| self.id.unclassified())
    }

    pub fn saved(&self) -> SavedFinding {
        let before = self.cause.and_then(|it| it.rate);
        SavedFinding {
            id: self.id.clone(),
            title: self.title.to_string(),
            before,
            witnesses: self.cause.map_or_default(|cause| cause.witnesses.clone()),
            needs_proof: self.needs_proof,
            sources: None,
        }
    }

    /// The finding's line for `regressions.jsonl`, still without a plan and a commit. None if the finding is accepted or expected.
    pub fn regression(&self, world: WorldKind, mutant: Option<&str>) -> Option<Regression> {
        let run = self.example;
        let expected = self.workload.expect.and_then(|it| run.verdict(it));
        if self.state != State::New || matches!(expected, Some(Verdict::Invalid(_))) {
            return None;
        }
        Some(Regression {
            workload: run.workload.clone(),
            world,
            mutant: mutant.map(str::to_owned),
            seed: run.seed,
            stored: None,
            original: None,
            boot: run.boot,
            machine: run.machine.clone(),
            plan: run.plan.clone()?,
            commit: None,
            kind: self.failure.kind.clone(),
            violation: self.summary().to_owned(),
            finding: Some(self.saved()),
        })
    }

    /// The shrunk run, unless the failure did not reproduce or the shrunk run was not saved.
    pub fn counterexample(&self) -> Option<&'a ShrunkRun> {
        let reproduced =
            |it: &ShrunkRun| it.is_from_elsewhere() || it.replays.is_none_or(|it| it.failed > 0);
        self.shrunk.filter(|it| it.folder.is_some() && reproduced(it))
    }

    /// The folder of the finding's counterexample, or else of its example run, relative to the campaign's.
    pub fn folder(&self) -> Option<&'a Path> {
        self.counterexample().map_or(&self.example.folder, |it| &it.folder).as_deref()
    }

    /// The command that reproduces the finding.
    pub fn replay(&self) -> &'a str {
        self.counterexample().map_or(&self.example.replay, |it| &it.replay)
    }

    /// The violation that [`Finding::replay`] shows, in a sentence.
    pub fn summary(&self) -> &str {
        self.shrunk
            .map(|it| &it.summary)
            .filter(|it| !it.is_empty())
            .unwrap_or(&self.failure.summary)
    }

    /// A warning if the failure is too rare for [verifying](Finding::verify) a fix to succeed.
    pub fn verify_caveat(&self) -> Option<String> {
        let rate = self.shrunk?.rate.filter(|it| it.passes_needed().is_none())?;
        Some(format!(
            "{} of {} other schedules fail, too few to verify a fix: repeat the campaign too",
            rate.failed, rate.of
        ))
    }

    /// The command that verifies a fix, if it was measured how often the counterexample fails.
    pub fn verify(&self) -> Option<String> {
        self.counterexample()
            .filter(|it| it.rate.is_some())
            .map(|it| format!("{} --verify", it.replay))
    }
}

impl CampaignEnd {
    /// The findings of all workloads, new ones first. Among those, lost writes come first, and then the most frequent.
    pub fn findings(&self) -> Vec<Finding<'_>> {
        let mut all: Vec<_> =
            self.start.workloads.iter().flat_map(|it| self.findings_of(it)).collect();
        all.sort_by_key(variants::order);
        all
    }

    /// The findings of one workload, in the order of [`CampaignEnd::findings`].
    pub fn findings_of<'a>(&'a self, workload: &'a WorkloadStart) -> Vec<Finding<'a>> {
        variants::merged(self.separate_findings_of(workload))
    }

    /// The findings of all workloads, with each variant as a finding of its own.
    pub fn separate_findings(&self) -> Vec<Finding<'_>> {
        let workloads = self.start.workloads.iter();
        let mut all = Vec::from_iter(workloads.flat_map(|own| self.separate_findings_of(own)));
        all.sort_by_key(variants::order);
        all
    }

    /// One finding for each id of a workload. The findings that take the fewest faults to reproduce come first.
    pub fn separate_findings_of<'a>(&'a self, workload: &'a WorkloadStart) -> Vec<Finding<'a>> {
        let mut all: Vec<Finding<'_>> = Vec::new();
        for group in self.groups_of(workload) {
            match all.iter_mut().find(|it| it.includes(&group)) {
                Some(finding) => finding.absorb(group),
                None => all.push(group),
            }
        }
        all
    }

    /// The failures of a workload in groups, before a group that [includes another](Finding::includes) absorbs it. Groups that need the
    /// fewest faults come first.
    pub fn groups_of<'a>(&'a self, workload: &'a WorkloadStart) -> Vec<Finding<'a>> {
        let groups = self.runs.part(&workload.name).into_iter().flat_map(|part| &part.suspicions);
        let mut groups: Vec<_> =
            groups.filter_map(|(key, runs)| self.group(workload, key, runs)).collect();
        groups.sort_by_key(|it| (it.id.size(), it.id.is_ambiguous(), it.example.seed));
        groups
    }

    fn group<'a>(
        &'a self,
        workload: &'a WorkloadStart,
        key: &Suspicion,
        group: &'a Failures,
    ) -> Option<Finding<'a>> {
        let is_own = |it: &&Cause| it.workload == workload.name && it.suspected == key.id;
        let cause_of =
            |run: &RunRecord| self.causes.iter().filter(is_own).find(|it| it.seed == run.seed);
        // A group keeps the runs with the lowest seeds, so it may lack the counterexample of an earlier night.
        let reruns = self.runs.reruns().filter(|run| run.workload == workload.name);
        let candidates = group.iter().chain(reruns.filter(|run| cause_of(run).is_some()));
        let example =
            candidates.min_by_key(|run| (cause_of(run).is_none(), run.folder.is_none()))?;
        let (cause, failure) =
            (cause_of(example), example.failures.iter().find(|it| it.id == key.id)?.clone());
        let shrunk = self.shrunk.iter().find(|it| {
            (&it.workload, it.seed) == (&workload.name, example.seed)
                && it.suspected.as_ref().map_or(it.kind == failure.kind, |id| *id == key.id)
        });
        let state = match workload.accepted.get(&key.id) {
            Some(reason) if key.is_accepted => State::Accepted(reason),
            _ if self.is_expected(&workload.name) => State::Expected,
            _ => State::New,
        };
        let mut proven =
            self.runs.part(&workload.name)?.suspicions.keys().filter(|it| !it.id.is_ambiguous());
        let has_sibling = proven
            .any(|it| it.id.property() == key.id.property() && it.id.symptom() != key.id.symptom());
        let mut consequences = self
            .runs
            .part(&workload.name)?
            .consequences
            .get(key.id.symptom())
            .cloned()
            .unwrap_or_default();
        consequences.retain(|it| Some(*it) != failure.property());
        let id = cause.map_or(&failure.id, |cause| &cause.id).clone();
        let is_narrowed = cause.is_some_and(|cause| !cause.is_provisional)
            || shrunk.is_some_and(|shrunk| shrunk.folder.is_some() && !shrunk.unfinished);
        Some(Finding {
            workload,
            is_provisional: state == State::New && id.size() > 0 && !is_narrowed,
            id,
            title: cause.map_or(&failure.title, |it| &it.title).clone(),
            state,
            runs: group.runs,
            example,
            others: group.iter().filter(|run| !std::ptr::eq(*run, example)).collect(),
            consequences,
            variants: Vec::new(),
            has_ambiguous: key.id.is_ambiguous(),
            control: self.control(example).filter(|it| Some(it.property) == failure.property()),
            needs_proof: failure.property() == Some(Property::LINEARIZABLE) && has_sibling,
            failure,
            cause,
            shrunk,
        })
    }

    /// Whether any run or extra execution of this workload has shown the symptom of `id`, or an ambiguous symptom that may be the same.
    pub fn has_symptom(&self, workload: &str, id: &Id) -> bool {
        let of_runs = self.runs.part(workload).into_iter().flat_map(|part| part.suspicions.keys());
        let of_trials = self.remarks.iter().filter_map(|remark| match &remark.diagnostic {
            Diagnostic::TrialFailed { id, .. } if remark.workload == workload => id.parse().ok(),
            _ => None,
        });
        let mut known = of_runs.map(|suspicion| suspicion.id.clone()).chain(of_trials);
        known.any(|known| known.symptom() == id.symptom() || known.may_be(id) || id.may_be(&known))
    }

    /// The saved findings whose fixes this campaign has verified. A finding that any run still shows is not fixed, even
    /// if its saved plan passes.
    pub fn fixed(&self) -> Vec<Fixed<'_>> {
        let (mut all, open) = (Vec::<Fixed<'_>>::new(), self.separate_findings());
        for (tried, now) in self.recurrences() {
            let (workload, saved) = (&*tried.regression.workload, &tried.regression);
            let (Some(finding), Some(verification)) = (&saved.finding, self.verification(saved))
            else {
                continue;
            };
            let is_open = open.iter().any(|it| {
                it.workload.name == workload
                    && (it.id.covers(&finding.id) || finding.id.covers(&it.id))
            });
            let is_listed =
                all.iter().any(|it| it.workload == workload && it.finding.id == finding.id);
            if verification.is_fixed() && now != Recurrence::StillFails && !is_open && !is_listed {
                all.push(Fixed { workload, finding, verification });
            }
        }
        if let (Some((finding, verification)), Some(FixVerdict::Fixed)) =
            (self.verified(), self.fix_verdict())
        {
            all.push(Fixed { workload: &self.start.workloads[0].name, finding, verification });
        }
        all
    }

    /// The one verdict of `chaos replay --verify`, which all reports print.
    pub fn fix_verdict(&self) -> Option<FixVerdict> {
        let signature = self.start.verifies()?.signature();
        let mut failed = self.runs.failures().flatten();
        let recurs = |run: &RunRecord| run.failures.iter().any(|own| signature.recurs_in(own));
        Some(match &self.runs.verification {
            Some(result) if result.has_failed() => FixVerdict::NotFixed,
            Some(result) if result.is_fixed() && self.status() == Status::Valid => {
                FixVerdict::Fixed
            }
            None if failed.any(recurs) => FixVerdict::NotFixed,
            _ => FixVerdict::NotVerified,
        })
    }

    /// The evidence for [`CampaignEnd::fix_verdict`], as sentences.
    pub fn fix_evidence(&self) -> Option<String> {
        Some(match (&self.runs.verification, self.fix_verdict()?) {
            (Some(result), FixVerdict::NotVerified) if result.is_fixed() => {
                "The failure did not occur, but a diagnostic leaves the result unknown.".to_owned()
            }
            (Some(result), _) => result.scope(),
            (None, FixVerdict::NotFixed) => "The counterexample still fails.".to_owned(),
            (None, _) => "The counterexample has no verdict.".to_owned(),
        })
    }

    /// The finding whose fix is being verified, with the counts of its reruns. None if the first replay decided the
    /// verdict.
    pub fn verified(&self) -> Option<(&SavedFinding, &Verification)> {
        Some((self.start.verifies()?, self.runs.verification.as_ref()?))
    }

    /// Whether the verification of a fix found a failure other than the one that is being verified.
    pub fn has_met_failure(&self) -> bool {
        self.verified().is_some_and(|(_, verification)| verification.now.failed == 0)
            && self.runs.tally.status() == Status::Invalid
    }
}

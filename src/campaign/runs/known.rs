//! Compares a run with the findings that are known before the campaign: saved ones and accepted ones.
//!
//! Both take trials, and a trial that fails takes the place of the run. So the run's record has the whole result, and
//! shards, `--resume` and `--fail-fast` need to know nothing about it.

use super::{Checked, Runs};
use crate::campaign::Campaign;
use crate::campaign::config::options::CampaignOptions;
use crate::campaign::config::saved::SavedOptions;
use crate::campaign::config::workloads::WorkloadText;
use crate::campaign::failure::Failure;
use crate::campaign::store::coverage::coverage;
use crate::record::{CampaignEvent, SavedFinding, Status};
use crate::report::start_of;
use chaos::finding::{Case, Examiner, Id, Rate, Signature};
use chaos::plan::{Lineage, Plan};
use chaos::shrink::Trials;
use chaos::targets::Targets;
use chaos_property::Timeline;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

/// How long a campaign tries to verify one fix, and how long `chaos replay --verify` does.
const IN_CAMPAIGN: Duration = Duration::from_secs(60);
const ON_REQUEST: Duration = Duration::from_secs(600);
/// For so long the latter tries more schedules than it needs.
const THOROUGH: Duration = Duration::from_secs(20);

/// The findings that do not count while a fix is verified: those that the workload file of this run accepts now. One of
/// the same property may be the same bug in a new form, so it counts. Without its campaign or that file, a run accepts
/// nothing.
pub fn accepted_beside(
    finding: &SavedFinding,
    run: &Path,
    workload: &str,
    targets: &Targets,
) -> Result<BTreeMap<Id, String>, Failure> {
    let campaign = run.ancestors().find_map(|folder| {
        let start = start_of(folder).ok()?;
        Some((SavedOptions::of(&start, folder).ok()?, start.position(workload)))
    });
    let Some((saved, position)) = campaign else { return Ok(BTreeMap::new()) };
    let Some(stored) = saved.workloads.get(position).filter(|it| it.file.is_file()) else {
        return Ok(BTreeMap::new());
    };
    let mut current = WorkloadText::read(stored.file.clone())?;
    current.apply(&saved.options)?;
    let CampaignOptions { mutant, node_args, .. } = &saved.options;
    let mut accepted = current.load(mutant.as_deref(), node_args, targets)?.accepted;
    accepted.retain(|id, _| id.property() != finding.id.property());
    Ok(accepted)
}

impl Campaign {
    pub fn accepted(&self, workload: &str) -> BTreeSet<Id> {
        let workload = self.start.workloads.get(self.start.position(workload));
        workload.into_iter().flat_map(|it| it.accepted.keys().cloned()).collect()
    }

    /// The finding that a plan was saved for.
    fn saved_for(&self, plan: &Plan) -> Option<SavedFinding> {
        if let Some(finding) = &self.start.verifies {
            return Some(SavedFinding::clone(finding));
        }
        let mut all =
            self.start.regressions.iter().filter(|it| !it.changed).map(|it| &it.regression);
        let saved = all.find(|it| it.seed == plan.id() && it.workload == plan.workload)?;
        saved.finding.clone().or_else(|| {
            let Signature { id, needs_proof } = Signature::any(saved.kind.property()?);
            Some(SavedFinding { id, title: saved.kind.to_string(), before: None, needs_proof })
        })
    }
}

impl Runs<'_> {
    /// The saved finding that a run should have shown, and did not.
    pub fn missing(&self, case: &Case) -> Option<SavedFinding> {
        let saved = self.campaign.saved_for(&case.plan)?;
        (Status::of(&case.outcomes) != Status::Unknown && case.find(&saved.signature()).is_none())
            .then_some(saved)
    }

    pub fn compare_with_known(&self, mut checked: Checked) -> Checked {
        let (began, original) = (Instant::now(), checked.case.plan.clone());
        let trials =
            Trials { world: self.world, targets: self.targets, stop: &|| self.is_stopped() };
        let accepted = &self.campaign.accepted(&original.workload);
        let lineage = |strategy: &str| {
            Some(Lineage { id: original.id(), strategy: strategy.to_owned(), parent: None })
        };
        if let Some(saved) = self.missing(&checked.case) {
            self.results().emit(&CampaignEvent::Verifying {
                title: saved.title.clone(),
                needed: saved.before.and_then(Rate::passes_needed),
            });
            let is_requested = self.campaign.start.verifies.is_some();
            let stop = &|| {
                self.is_stopped()
                    || self.budget.is_some_and(|end| Instant::now() >= end)
                    || began.elapsed() > if is_requested { ON_REQUEST } else { IN_CAMPAIGN }
            };
            let examiner = Examiner { trials: Trials { stop, ..trials }, accepted };
            let plan = Plan { lineage: lineage("another schedule"), ..original.clone() };
            let has_time = || is_requested && began.elapsed() < THOROUGH;
            let (verification, failed) =
                examiner.verify(&plan, &saved.signature(), saved.before, &has_time);
            checked.verification = Some(verification);
            if let Some(failed) = failed
                && !checked.case.is_new(accepted)
            {
                checked.case = failed;
            }
        }
        if checked.case.may_be_accepted(accepted) {
            let own = std::mem::replace(&mut checked.case.plan.lineage, lineage("fewer faults"));
            let plan = checked.case.plan.clone();
            checked.case = Examiner { trials, accepted }.accept(checked.case);
            if checked.case.plan == plan {
                checked.case.plan.lineage = own;
            }
        }
        if checked.case.plan != original {
            let execution = &checked.case.execution;
            (checked.coverage, checked.opened) =
                (coverage(execution, &Timeline::of(execution)), None);
        }
        checked
    }
}

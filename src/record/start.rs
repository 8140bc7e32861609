//! What a campaign sets out to run: workloads, and the failures of earlier campaigns.

use super::memory::{Memory, Remembered};
use super::stored::StoredStart;
use chaos::check::{Property, ViolationKind};
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::experiment::{Rate, Witness};
use chaos::finding::{Failure, Id, Signature};
use chaos::plan::{Lineage, Machine, Plan, System};
use chaos::world::WorldKind;
use chaos_property::TraceHash;
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// All that is known about a campaign before its first run. `campaign.json` has it as a [`StoredStart`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredStart", into = "StoredStart")]
pub struct CampaignStart {
    /// The campaign's name, which is the workload's name if there is only one workload.
    pub workload: String,
    /// The workloads, in the order in which they take turns.
    pub workloads: Vec<WorkloadStart>,
    /// The number of runs of all workloads together. None if only time or a failure ends the campaign.
    pub runs: Option<u64>,
    /// The maximum number of concurrent runs.
    pub jobs: usize,
    /// The first seed of each workload. Each following run adds 1.
    pub seed: u64,
    /// The name of the backend that executes the runs, such as `simulation` or `processes on loopback`.
    pub world: String,
    /// The diagnostics about the whole campaign, as opposed to one of its workloads.
    pub diagnostics: BTreeSet<Diagnostic>,
    /// Whether a warning makes the campaign's result unknown.
    pub deny_warnings: bool,
    /// The programs under test, as they print their versions.
    pub versions: BTreeSet<String>,
    /// The folder of the results.
    pub out: PathBuf,
    /// The marks (rare code paths that runs should reach) that each target declares, by the target's name.
    pub marks: BTreeMap<String, Marks>,
    pub kind: CampaignKind,
    /// With `--state`, what earlier nights have tried and found.
    pub memory: Option<Memory>,
}

/// What a campaign is for.
#[derive(Clone, Debug, PartialEq)]
pub enum CampaignKind {
    /// `chaos run` or `chaos test`: looks for failures with new plans.
    Search {
        /// The failures in `regressions.jsonl`, which run first.
        regressions: Vec<Tried>,
        /// The options and the text of the workloads, for `--resume` and `chaos merge`. A merged campaign has none.
        recipe: Option<serde_json::Value>,
    },
    /// `chaos replay`: all runs repeat one plan.
    Replay {
        /// How the saved run failed. None if the plan does not come from a failed run.
        failure: Option<Box<SavedFailure>>,
    },
    /// `chaos replay --verify`: tests a fix with the counterexample, and then with new plans.
    Verification(Box<VerificationStart>),
}

impl Default for CampaignKind {
    fn default() -> CampaignKind {
        CampaignKind::Search { regressions: Vec::new(), recipe: None }
    }
}

/// What is known about the verification of a fix before its first run.
#[derive(Clone, Debug, PartialEq)]
pub struct VerificationStart {
    /// The finding (a group of failures with one symptom and cause) that the fix should remove.
    pub finding: SavedFinding,
    /// How the saved counterexample failed.
    pub failure: Option<Box<SavedFailure>>,
    /// The files and settings that have changed since the failure, each as a clause.
    pub changes: Vec<String>,
    /// The number of extra executions that a correct fix must pass besides the runs. Not stored, as only the progress bar needs it.
    pub trials: u64,
    /// The options and workload texts of the search that found the failure. They are needed to verify this campaign's own findings.
    pub recipe: Option<serde_json::Value>,
    /// The command line that started the verification, without its number of runs.
    pub command: Option<String>,
}

impl CampaignStart {
    /// The saved failures that a search runs first.
    pub fn regressions(&self) -> &[Tried] {
        match &self.kind {
            CampaignKind::Search { regressions, .. } => regressions,
            CampaignKind::Replay { .. } | CampaignKind::Verification(_) => &[],
        }
    }

    /// What earlier nights know of a workload. None without a state.
    pub fn remembered(&self, workload: &str) -> Option<&Remembered> {
        self.memory.as_ref()?.workloads.get(workload)
    }

    /// The failure of the saved run that a replay or a verification repeats.
    pub fn repeats(&self) -> Option<&SavedFailure> {
        match &self.kind {
            CampaignKind::Search { .. } => None,
            CampaignKind::Replay { failure } => failure.as_deref(),
            CampaignKind::Verification(verification) => verification.failure.as_deref(),
        }
    }

    /// The finding whose fix a verification tests.
    pub fn verifies(&self) -> Option<&SavedFinding> {
        self.verification().map(|verification| &verification.finding)
    }

    pub fn verification(&self) -> Option<&VerificationStart> {
        match &self.kind {
            CampaignKind::Verification(verification) => Some(verification),
            CampaignKind::Search { .. } | CampaignKind::Replay { .. } => None,
        }
    }

    /// The severity of a diagnostic after `allow_warnings` and `--deny-warnings`. If `workload` is None, the diagnostic concerns all
    /// workloads, and a warning is allowed only if every workload allows it.
    pub fn severity(&self, diagnostic: &Diagnostic, workload: Option<&str>) -> Severity {
        let code = diagnostic.code();
        let mut concerned =
            self.workloads.iter().filter(|it| workload.is_none_or(|name| name == it.name));
        match code.severity {
            Severity::Warning if concerned.all(|it| it.allowed_warnings.contains(code.name)) => {
                Severity::Note
            }
            Severity::Warning if self.deny_warnings || diagnostic.is_denied_by_default() => {
                Severity::Unknown
            }
            severity => severity,
        }
    }

    /// The index of a workload in `workloads`, or the length of that list if no workload has the name.
    pub fn position(&self, workload: &str) -> usize {
        let position = self.workloads.iter().position(|own| own.name == workload);
        position.unwrap_or(self.workloads.len())
    }
}

/// The [marks](chaos_node::Mark) of a target (rare code paths that runs should reach) by name, each with its description.
pub type Marks = BTreeMap<String, String>;

/// A workload of a campaign.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WorkloadStart {
    /// The workload's name, which is unique in the campaign.
    pub name: String,
    /// The name of the system that the workload tests.
    #[serde(default)]
    pub target: String,
    /// The sizes of the workload's clusters. Empty if they are unknown.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub nodes: BTreeSet<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mutant: Option<String>,
    /// The property that the workload is expected to violate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<Property>,
    /// The properties that the workload names in `checks`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requested: Vec<Property>,
    /// The names of the faults that may be injected.
    #[serde(default)]
    pub faults: BTreeSet<String>,
    /// Whether the workload has no clients, so that no data is checked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub clientless: bool,
    /// Whether the result is unknown unless one of the workload's random faults takes effect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_effect: bool,
    /// Whether all operations come from the workload's `steps`, which state themselves what must succeed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_only_steps: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_scenario: bool,
    /// Whether the workload is one test command, as with `chaos test`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub test: bool,
    /// The number of fault scenarios in the workload's sweep: the first runs, which try each fault at each node.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "super::stored::sweep")]
    pub sweep: Option<u64>,
    /// The diagnostics about the workload that were known before its first run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub diagnostics: BTreeSet<Diagnostic>,
    /// Warnings about what the workload may fail to test, such as a failover. Each is reported unless the system's
    /// [reactions](chaos::check::Reactions::leave) to faults show that it was tested after all.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub possible_gaps: BTreeSet<Diagnostic>,
    /// What the workload does not check, each with the key that would enable the check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<String>,
    /// The codes of the diagnostics in the workload's `allow_warnings`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub allowed_warnings: BTreeSet<String>,
    /// The findings in the workload's `accept`, with the user's reasons.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub accepted: BTreeMap<Id, String>,
}

/// A finding as it is saved: everything that is needed to verify a fix, except the plan.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SavedFinding {
    pub id: Id,
    pub title: String,
    /// How often the finding's plan failed under other schedules, before the fix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Rate>,
    /// The events that must still occur in a rerun after the fix, for a passing rerun to count as evidence.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub witnesses: BTreeSet<Witness>,
    /// Whether a failure counts as this finding only if its history shows this anomaly unambiguously. See
    /// [`Signature::Symptom`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_proof: bool,
    /// For a regression, a hash of the project's files at the time of the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sources: Option<String>,
}

impl SavedFinding {
    pub fn of(
        failure: &Failure,
        before: Option<Rate>,
        witnesses: BTreeSet<Witness>,
    ) -> SavedFinding {
        SavedFinding {
            id: failure.id.clone(),
            title: failure.title.to_string(),
            before,
            witnesses,
            needs_proof: false,
            sources: None,
        }
    }

    pub fn signature(&self) -> Signature {
        Signature::Symptom { id: self.id.clone(), needs_proof: self.needs_proof }
    }
}

/// A saved failure, which later campaigns run first: a line of `regressions.jsonl`, which is sorted.
///
/// Without `stored`, its plan is sampled from `seed` again. If the workload has changed, that plan has another
/// [fingerprint](chaos::plan::Plan::fingerprint), and a valid run proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Regression {
    /// The workload's name.
    pub workload: String,
    pub world: WorldKind,
    /// The deliberate bug that `--mutant` enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mutant: Option<String>,
    pub seed: u64,
    /// The seed for booting the cluster in a deterministic run. None means [derived from
    /// `seed`](chaos::plan::Boot::of).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<u64>,
    /// The simulated machine, if the run was deterministic (`--exact`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<Box<Machine>>,
    /// The plan's fingerprint, a hash that shows whether `seed` still yields the same plan.
    pub plan: String,
    /// The commit of the project in which the failure was found, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The kind of the first violation.
    pub kind: ViolationKind,
    /// The first violation in a sentence.
    pub violation: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<SavedFinding>,
    /// The whole plan of the failure. If this field is set, `seed` is only the regression's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored: Option<StoredPlan>,
    /// If `stored` is a script, the plan of the run that it was derived from. An incomplete fix may pass the script, and still
    /// fail this plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<StoredPlan>,
}

/// A plan in a regression. All such plans compare as equal, because regressions already differ in their plan fingerprints.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredPlan(pub Box<Plan>);

impl StoredPlan {
    fn new(mut plan: Plan, id: u64) -> StoredPlan {
        // Commands are removed because they may contain secrets, and `regressions.jsonl` is committed.
        plan.oracle.invariants.clear();
        let only_test = plan.only_test();
        if plan.target.has_test_command() {
            plan.load.template.take_if(|_| only_test.is_none());
            plan.load.template.iter_mut().for_each(|template| template.commands.clear());
        }
        (plan.target.system, plan.target.scenario) = (System::Known, None);
        plan.load.template.iter_mut().for_each(|template| template.env.clear());
        plan.select_test(only_test);
        let lineage = Some(Lineage { id, strategy: "regression".to_owned(), parent: None });
        StoredPlan(Box::new(plan.with_lineage(lineage)))
    }
}

impl Ord for StoredPlan {
    fn cmp(&self, _: &StoredPlan) -> Ordering {
        Ordering::Equal
    }
}

impl PartialOrd for StoredPlan {
    fn partial_cmp(&self, other: &StoredPlan) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for StoredPlan {
    fn eq(&self, _: &StoredPlan) -> bool {
        true
    }
}

impl Eq for StoredPlan {}

impl Regression {
    pub fn matches(&self, failure: &Failure) -> bool {
        let by_kind = || Signature::Kind(self.kind.clone());
        self.finding.as_ref().map_or_else(by_kind, SavedFinding::signature).matches(failure)
    }

    /// Whether this regression replaces `earlier`: both belong to the same finding, and only `self` has a failure rate. An interrupted
    /// campaign saves a regression without a rate, and perhaps with a provisional id.
    pub fn completes(&self, earlier: &Regression) -> bool {
        let (Some(new), Some(old)) = (&self.finding, &earlier.finding) else { return false };
        (&self.workload, self.world, &self.mutant)
            == (&earlier.workload, earlier.world, &earlier.mutant)
            && new.before.is_some()
            && old.before.is_none()
            && (new.id.covers(&old.id) || old.id.covers(&new.id))
    }

    #[must_use]
    pub fn with_original(self, plan: Plan) -> Regression {
        Regression { original: Some(StoredPlan::new(plan, self.seed)), ..self }
    }

    /// Stores the whole plan in the regression, and gives it an id above the seeds of campaigns.
    #[must_use]
    pub fn storing(mut self, plan: Plan) -> Regression {
        const FIRST: u64 = 1_000_000_000_000;
        self.plan = plan.fingerprint();
        self.boot = plan.exact.boot.as_ref().map(|boot| boot.seed);
        self.machine = plan
            .exact
            .machine
            .as_deref()
            .map(|it| Box::new(Machine { loops: None, minimal: false, ..it.clone() }));
        // The id depends on the symptom too, because one plan may show several findings.
        let symptom = self.finding.as_ref().map_or("", |it| it.id.symptom());
        let seed = FIRST + chaos_node::fnv1a(format!("{}{symptom}", self.plan).as_bytes()) % FIRST;
        Regression { seed, stored: Some(StoredPlan::new(plan, seed)), ..self }
    }
}

/// A saved failure that a campaign repeats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tried {
    pub regression: Regression,
    /// Whether the workload has changed so much that the saved plan cannot be repeated.
    pub changed: bool,
}

/// The failure of a saved run that a campaign repeats.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedFailure {
    /// The run's folder.
    pub folder: PathBuf,
    /// The kind of the run's first violation.
    pub kind: ViolationKind,
    /// The name of the backend that executed the run, such as `simulation`.
    pub world: String,
    /// The version of the execution semantics that the run's plan was made for. A replay under others may diverge.
    pub rules: u32,
    /// A hash of the run's events, if the run was deterministic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<TraceHash>,
    /// How the inputs of a deterministic run have changed since it was saved. None if the run did not record its inputs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<Vec<String>>,
}

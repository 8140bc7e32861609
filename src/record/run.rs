//! The records of single runs.

use super::cases::AssertionResult;
use chaos::check::PropertyExt;
use chaos::check::allowed_loss::Excused;
use chaos::check::control::Diagnosis;
use chaos::check::{
    Costs, Outcome, Property, Reactions, Recovery, Status, Verdict, Violation, ViolationKind,
    foremost,
};
use chaos::diagnostic::Diagnostic;
use chaos::experiment::verification::Verification;
use chaos::experiment::{Rate, Witness};
use chaos::facts::machine_log::Sighting;
use chaos::facts::notes::{ServiceKind, TestResult, flaw};
use chaos::facts::work::Work;
use chaos::finding::{Failure, Id, Responder, Title};
use chaos::plan::{Lineage, Machine, Plan, Size};
use chaos::search::Progress;
use chaos::shrink::PassLog;
use chaos_node::Nanos;
use chaos_property::{Evidence, TraceHash};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The summary of one run. It is a line of `runs.jsonl`, which [`stored`](super::stored) reads and writes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The workload's name.
    pub workload: String,
    /// The [id](chaos::plan::Plan::run_id) of the run's plan.
    pub seed: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lineage: Option<Lineage>,
    /// The assertions and I/O points (where a node writes or sends) that the run reached, if they guide the search.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub feedback: Vec<Sighting>,
    #[serde(default, skip_serializing_if = "Progress::is_empty")]
    pub progress: Progress,
    /// The seed for booting the cluster in a deterministic run. None means [derived from
    /// `seed`](chaos::plan::Boot::of).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<u64>,
    /// The simulated machine of a deterministic run, kept only if the run failed or is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<Box<Machine>>,
    pub status: Status,
    /// The verdict for each property.
    pub outcomes: Vec<Outcome>,
    pub operations: OperationCounts,
    /// The operations that certainly failed, by their reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refusals: BTreeMap<String, u64>,
    /// The operations whose outcome is unknown, by their reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub indeterminate: BTreeMap<String, u64>,
    pub faults: FaultCounts,
    /// How many of `faults` belong to the run's final test of serving with nodes down or cut off. Each of those counts as applied.
    #[serde(default)]
    pub drill_faults: u64,
    /// Whether a fault caused a failed request, a retry or a leader change. None if no fault took effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noticed: Option<bool>,
    /// The faults that the run's execution mode cannot inject, each described with the mode that can.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub left_out: BTreeSet<String>,
    /// The tests of the project's suite that are not checked, because they did not pass twice before the faults.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub excluded_tests: BTreeSet<String>,
    /// The run's first fault that failed, with the error, if no fault was injected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_injected: Option<String>,
    /// For each kind of fault, how often it was due and injected. The kills of the final drill, after recovery, are not counted.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub injections: BTreeMap<String, Injections>,
    #[serde(default, skip_serializing_if = "Services::is_empty")]
    pub services: Services,
    /// How long the run's containers were observed without faults, if it had to wait for a slow job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed: Option<Nanos>,
    /// For each kind of fault, how often it took effect on a leader, on other nodes, or while there was no leader.
    #[serde(default, skip_serializing_if = "Coverage::is_empty")]
    pub coverage: Coverage,
    /// The [marks](chaos_node::Mark) (rare code paths that the target declares) that the run's nodes reached.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reached: BTreeSet<String>,
    /// The results of the tests that the command of `chaos test` reported, or of Antithesis-style test commands.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tests: Vec<TestResult>,
    /// The run's diagnostics that have no field of their own. [`RunRecord::diagnostics`] returns all.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub diagnostics: BTreeSet<Diagnostic>,
    /// The summaries of tests that failed after the first, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub also_failed: BTreeMap<String, String>,
    /// Whether a test runner stopped at a failure, before it had run all tests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped_early: bool,
    /// The run's violations, each with the id of its finding.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<Failure>,
    /// Whether `failures` were derived from the stored verdicts alone, so that their ids name no anomaly or crash site.
    #[serde(skip)]
    pub has_coarse_ids: bool,
    /// If the run repeats a saved failure and passes, the results of its plan under other schedules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Verification>,
    /// The results of the assertions that the programs make through an SDK.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assertions: Vec<AssertionResult>,
    /// Messages and latency, if the system under test reports its messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
    /// The number of lost queue messages that a request with an unknown outcome explains, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub excused_losses: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weaker_promise: Option<Excused>,
    /// How the system reacted to faults, such as by electing a leader. Simulated runs do not count reactions.
    #[serde(default, skip_serializing_if = "Reactions::is_empty")]
    pub reactions: Reactions,
    /// Why the generated script of a valid run ended early: the reaction of the system that a step awaited in vain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missed_reaction: Option<String>,
    /// How long a valid run took to recover from its faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recoveries: Vec<Recovery>,
    /// How long the cluster ran: in virtual time if the run is deterministic, and otherwise in real time.
    pub cluster_time: Nanos,
    /// The counts of system calls and page faults, if the run is deterministic (`--exact`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work: Option<Work>,
    /// A hash of all events of a simulated run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<TraceHash>,
    /// An error in the log of a node that went on running.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "complaint")]
    pub logged_error: Option<String>,
    /// The run's folder, relative to the campaign's, if it was saved.
    pub folder: Option<PathBuf>,
    /// The command that repeats the run.
    pub replay: String,
    /// The kind of the first violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<ViolationKind>,
    /// The [fingerprint](chaos::plan::Plan::fingerprint) of the run's plan, if the run violated a property.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
}

impl RunRecord {
    pub fn diagnostics(&self) -> BTreeSet<Diagnostic> {
        let mut all = self.diagnostics.clone();
        all.extend(self.left_out.iter().cloned().map(|fault| Diagnostic::FaultLeftOut { fault }));
        all.extend(
            self.excluded_tests.iter().cloned().map(|test| Diagnostic::TestExcluded { test }),
        );
        all
    }

    pub fn verdict(&self, property: Property) -> Option<&Verdict> {
        let outcome = self.outcomes.iter().find(|outcome| outcome.property == property);
        outcome.map(|outcome| &outcome.verdict)
    }

    /// The run's first violation. Later violations are often consequences of the first.
    pub fn violation(&self) -> Option<&Violation> {
        foremost(&self.outcomes)
    }

    /// Whether the run has failed, and only with findings that its workload accepts.
    pub fn is_accepted(&self) -> bool {
        !self.failures.is_empty()
            && self.failures.iter().all(|it| it.is_accepted || it.follows.is_some())
    }

    /// Whether the system did not serve in time because of an accepted failure of another property, such as a crash.
    pub fn masks(&self, outcome: &Outcome) -> bool {
        let is_own = |it: &Failure| it.is_accepted && it.property() == Some(outcome.property);
        self.is_accepted()
            && outcome.property.is_timed()
            && outcome.verdict != Verdict::Valid
            && !self.failures.iter().any(is_own)
    }

    /// For each test that failed after the first, a copy of the record with that test as its violation, so that a test that always fails
    /// does not hide other failures.
    pub fn other_failures(&self) -> impl Iterator<Item = RunRecord> {
        self.also_failed.iter().map(|(test, summary)| {
            let evidence =
                Evidence { flaw: flaw(test), summary: summary.clone(), ..Evidence::default() };
            let violation = Violation { property: Property::TESTS, evidence };
            let kind = Some(violation.kind());
            let outcome = Outcome {
                property: Property::TESTS,
                verdict: Verdict::Invalid(violation.into()),
                checked: None,
            };
            RunRecord {
                outcomes: vec![outcome],
                kind,
                also_failed: BTreeMap::new(),
                ..self.clone()
            }
        })
    }

    /// Why the first undecided property could not be decided.
    pub fn unknown(&self) -> Option<&str> {
        self.outcomes.iter().find_map(|outcome| match &outcome.verdict {
            Verdict::Unknown(reason) => Some(reason.as_str()),
            Verdict::Valid | Verdict::Invalid(_) => None,
        })
    }
}

/// The faults without which a run's failure does not occur, as far as reruns with fewer faults have shown.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Cause {
    pub workload: String,
    pub seed: u64,
    /// The failure's id in its original run, which names all faults that are suspected.
    pub suspected: Id,
    pub id: Id,
    pub title: Title,
    /// The smallest plan that shows the failure in the campaign's execution mode. None if the run's own plan is the smallest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<Box<Plan>>,
    /// How often `plan` shows the failure under other schedules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    /// The events that must still occur in a rerun after a fix, for a passing rerun to count as evidence.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub witnesses: BTreeSet<Witness>,
    /// Whether reruns have yet to show that the failure needs all faults in `id`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_provisional: bool,
    /// Whether `plan` is already shrunk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shrunk: bool,
    #[serde(default, skip_serializing_if = "PassLog::is_empty")]
    pub passes: PassLog,
    /// How much of the finding's [budget](chaos::experiment::WorkBudget) is spent.
    #[serde(default)]
    pub spent: u64,
    /// Whether a trial has mistaken a slow recovery for a missing one, so that further trials need the whole wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recovers_slowly: bool,
    /// Whether an earlier night has investigated the failure, so that the other fields are its results.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_known: bool,
}

impl Cause {
    /// Identifies the failure that this cause explains.
    pub fn key(&self) -> (&str, u64, &Id) {
        (&self.workload, self.seed, &self.suspected)
    }
}

/// A diagnostic that arose after a workload's runs, such as while a finding was examined or shrunk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Remark {
    pub workload: String,
    pub diagnostic: Diagnostic,
}

/// A counterexample: the smallest case that shrinking found for a failing run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShrunkRun {
    /// The name of the original run's workload.
    pub workload: String,
    /// The seed of the original run.
    pub seed: u64,
    /// The kind of the violation that both runs show.
    pub kind: ViolationKind,
    /// The id that the failure has in the original run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspected: Option<Id>,
    /// How often the counterexample fails under other schedules, if that was measured for `--verify`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    /// The counterexample's own failure rate, if `--verify` uses the unshrunk plan instead. `rate` is then that plan's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected_rate: Option<Rate>,
    /// The counterexample's `steps` as lines of YAML, if it is a script.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<String>,
    /// The counterexample's violation in a sentence, whose times and clients differ from the original run's.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// The headline of the counterexample's violation, if its symptom differs from the original run's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_symptom: Option<String>,
    /// Who returned the wrong result in the original run and in the counterexample, if their roles differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub responders: Option<[Responder; 2]>,
    /// The symptoms that follow from the failure in the counterexample.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub leads_to: BTreeSet<String>,
    /// Sentences that say which behaviour of the simulated machine triggers the failure, such as a certain preemption.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cause: Vec<String>,
    /// Whether the original is a run of `chaos test`, for which `size` has no meaning.
    #[serde(default, skip_serializing_if = "std::ops::Not::not", rename = "test")]
    pub is_test: bool,
    /// Whether shrinking could remove nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unshrunk: bool,
    /// Whether shrinking stopped before it had tried every removal, so that the counterexample may not be minimal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unfinished: bool,
    pub size: Size,
    /// How often the failure reproduced on real processes. If it never did, shrinking on real processes removed nothing. None in a
    /// deterministic campaign, and if there was no time to measure the rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replays: Option<Rate>,
    /// Whether this case was found in the simulator, while the original run was on real processes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub simulated: bool,
    /// If the counterexample is a deterministic run (`--exact`), whether a second execution was identical. If the original run was on real
    /// processes, `replays` is set too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exact: Option<bool>,
    /// The run's folder, relative to the campaign's, if it was saved.
    pub folder: Option<PathBuf>,
    /// The command that repeats the run.
    pub replay: String,
}

impl ShrunkRun {
    /// Identifies the failure that this counterexample shows.
    pub fn key(&self) -> (&str, u64, &ViolationKind, Option<&Id>) {
        (&self.workload, self.seed, &self.kind, self.suspected.as_ref())
    }

    /// Whether the original run was on real processes, and the counterexample comes from the simulator or from `--exact`.
    pub fn is_from_elsewhere(&self) -> bool {
        self.simulated || (self.exact.is_some() && self.replays.is_some())
    }
}

/// Operations by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationCounts {
    pub ok: u64,
    /// The operations that certainly had no effect.
    pub fail: u64,
    /// The operations whose outcome is unknown.
    pub info: u64,
}

impl OperationCounts {
    pub fn add(&mut self, other: OperationCounts) {
        self.ok += other.ok;
        self.fail += other.fail;
        self.info += other.info;
    }
}

/// The numbers of faults that were attempted, that were applied, and that had an effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultCounts {
    pub attempted: u64,
    pub applied: u64,
    /// The faults that made an observable difference, such as a dropped message.
    pub effective: u64,
}

/// How often a kind of fault was due, and how often it could be injected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Injections {
    pub due: u64,
    pub injected: u64,
    /// The faults whose command ran, and did not exit with 0.
    #[serde(default)]
    pub failed: u64,
}

impl Injections {
    pub fn add(&mut self, other: Injections) {
        self.due += other.due;
        self.injected += other.injected;
        self.failed += other.failed;
    }
}

/// The services of a Compose project, or the roles of a server, by name.
pub type Services = BTreeMap<String, Service>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Whether the service had exited with 0 before the faults, as a migration does.
    #[serde(rename = "job")]
    pub is_job: bool,
    /// The kind of container, such as a job. None unless the service is a container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<ServiceKind>,
    /// The number of effective faults that hit the service, by their kind.
    pub faults: BTreeMap<String, u64>,
}

/// A failed control run: the workload violates a property even with one client and without faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Control {
    pub workload: String,
    pub property: Property,
    pub diagnosis: Diagnosis,
}

/// The effective faults by their kind, counted by the roles of their victims.
pub type Coverage = BTreeMap<String, VictimRoles>;

/// Counts of faults, by whether they hit a leader at the time of injection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VictimRoles {
    /// The faults that had a leader among their victims.
    pub leader: u64,
    /// The faults that missed the leader.
    pub others: u64,
    /// The faults injected while no node was leader.
    pub leaderless: u64,
    /// The faults injected before any node had reported a role.
    pub untold: u64,
}

impl VictimRoles {
    pub fn total(&self) -> u64 {
        self.leader + self.others + self.leaderless + self.untold
    }

    pub fn add(&mut self, other: &VictimRoles) {
        self.leader += other.leader;
        self.others += other.others;
        self.leaderless += other.leaderless;
        self.untold += other.untold;
    }
}

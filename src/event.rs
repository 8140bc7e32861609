//! What happens in a campaign. The campaign emits events, and every report is a [`Sink`] of them.

use crate::comeback::SavedFailure;
use crate::totals::Runs;
use chaos::check::{Costs, Outcome, Verdict, Violation, foremost};

pub use chaos::check::Status;
pub use chaos::shrink::Replays;

use crate::regression::Tried;
use chaos::plan::{Property, Size};
use chaos_node::Nanos;
use chaos_property::TraceHash;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

#[derive(Clone, Debug)]
pub enum CampaignEvent {
    Started(CampaignStart),
    /// A run starts. Not emitted for simulated runs, which take milliseconds.
    RunStarted {
        workload: String,
        seed: u64,
    },
    /// A resumed campaign has finished this run before.
    Recalled(Box<RunRecord>),
    /// A run is checked, and its folder is written if it has one.
    RunEnded(Box<RunRecord>),
    /// A failing run is being shrunk, and this is the smallest case so far.
    Shrinking {
        workload: String,
        seed: u64,
        size: Option<Size>,
    },
    /// The user pressed Ctrl-C: runs in progress are cancelled.
    Interrupted,
    Ended(Box<CampaignEnd>),
}

/// The beginning of a campaign.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CampaignStart {
    /// The campaign's name: that of its workload if there is only one.
    pub workload: String,
    /// The workloads, in the order in which they take turns.
    pub workloads: Vec<WorkloadStart>,
    /// The number of runs of all workloads together. None if only time or a failure ends the campaign.
    pub runs: Option<u64>,
    /// The most runs at once.
    pub jobs: usize,
    /// The first seed of each workload. Each following run adds 1.
    pub seed: u64,
    /// Where it runs: `simulation`, `processes in network namespaces` or `processes on loopback`.
    pub world: String,
    /// Warnings, such as why namespaces are not used.
    pub warnings: Vec<String>,
    /// The programs under test, as they print their versions.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub versions: BTreeSet<String>,
    /// The folder of the results.
    pub out: PathBuf,
    /// The marks of each target.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub marks: BTreeMap<String, Marks>,
    /// Saved failures of earlier campaigns, which run first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub regressions: Vec<Tried>,
    /// The saved failure that all runs repeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeats: Option<Box<SavedFailure>>,
    /// The options and the text of the workloads, for `--resume` and `chaos merge`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipe: Option<serde_json::Value>,
}

/// The [marks](chaos_node::Mark) of a target by name, with what happens there.
pub type Marks = BTreeMap<String, String>;

/// A workload of a campaign.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkloadStart {
    /// Unique in the campaign.
    pub name: String,
    /// The name of its target.
    #[serde(default)]
    pub target: String,
    /// The property that the workload is expected to violate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<Property>,
    /// The names of the faults that may strike.
    #[serde(default)]
    pub faults: BTreeSet<String>,
}

/// The end of a campaign.
#[derive(Clone, Debug, PartialEq)]
pub struct CampaignEnd {
    pub start: CampaignStart,
    pub runs: Runs,
    /// The first failure of each kind, shrunk.
    pub shrunk: Vec<ShrunkRun>,
    /// Whether it was stopped before its end.
    pub interrupted: bool,
    /// Real time.
    pub elapsed: Nanos,
    /// Processor time of chaos itself, network switch included.
    pub tester_cpu: Nanos,
    /// Processor time of the nodes.
    pub node_cpu: Nanos,
}

/// One run, as a line of `runs.jsonl`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The workload's name.
    pub workload: String,
    pub seed: u64,
    pub status: Status,
    /// The verdict for each property.
    pub outcomes: Vec<Outcome>,
    pub operations: OperationCounts,
    /// The operations that certainly failed, by their reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refusals: BTreeMap<String, u64>,
    pub faults: FaultCounts,
    /// Whether a fault caused a failed request, a retry or a leader change. None if no fault took effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noticed: Option<bool>,
    /// The faults that its world cannot make, each with the world that can.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub left_out: BTreeSet<String>,
    /// Which roles the victims of applied faults had.
    #[serde(default, skip_serializing_if = "Coverage::is_empty")]
    pub coverage: Coverage,
    /// The marks of the target that its nodes reached.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reached: BTreeSet<String>,
    /// Messages and latency, if the system under test reports its messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
    /// How long the cluster ran, in the time of its world.
    pub cluster_time: Nanos,
    /// A hash of all events of a simulated run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<TraceHash>,
    /// An error in the log of a node that went on running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complaint: Option<String>,
    /// The run's folder, relative to the campaign's, if it was saved.
    pub folder: Option<PathBuf>,
    /// The command that repeats the run.
    pub replay: String,
    /// The [kind](Violation::kind) of the first violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// The [fingerprint](chaos::plan::Plan::fingerprint) of a plan that violates something.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
}

/// A failing run that was reduced to what matters.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShrunkRun {
    /// The workload's name of the original run.
    pub workload: String,
    /// The seed of the original run.
    pub seed: u64,
    /// The [kind](Violation::kind) of the violation that both runs show.
    pub kind: String,
    /// Its own violation: other times and clients than those of the original run.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// Whether it is as large as the original run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unshrunk: bool,
    pub size: Size,
    /// How often the failure came back on real processes. If never, nothing was removed there. None if all
    /// runs were simulated, where it always does, and if there was no time to measure it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replays: Option<Replays>,
    /// Whether this case was found in the simulator, while the original run was on real processes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub simulated: bool,
    /// Whether this case came back exactly, if it was found in an exact run. The original run may have been on
    /// real processes: then there are `replays`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exact: Option<bool>,
    /// The run's folder, relative to the campaign's, if it was saved.
    pub folder: Option<PathBuf>,
    /// The command that repeats the run.
    pub replay: String,
}

impl ShrunkRun {
    /// Whether the original run was on real processes, and this case was found where it comes back.
    pub(crate) fn is_from_elsewhere(&self) -> bool {
        self.simulated || (self.exact.is_some() && self.replays.is_some())
    }
}

/// A mark of a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkCount<'a> {
    pub target: &'a str,
    pub name: &'a str,
    pub about: &'a str,
    /// The runs that reached it.
    pub runs: u64,
    /// All runs of the target.
    pub of: u64,
}

/// Operations by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationCounts {
    pub ok: u64,
    /// Certainly did not happen.
    pub fail: u64,
    /// Unknown whether they happened.
    pub info: u64,
}

/// How far faults got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultCounts {
    pub attempted: u64,
    pub applied: u64,
    /// Made an observable difference.
    pub effective: u64,
}

/// Applied faults by kind.
pub type Coverage = BTreeMap<String, Moments>;

/// Faults by the roles of the nodes when they struck.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moments {
    /// A leader was among the victims.
    pub leader: u64,
    /// Another node was leader.
    pub others: u64,
    /// No node was leader.
    pub leaderless: u64,
    /// No node had reported a role yet.
    pub untold: u64,
}

impl Moments {
    pub(crate) fn add(&mut self, other: &Moments) {
        self.leader += other.leader;
        self.others += other.others;
        self.leaderless += other.leaderless;
        self.untold += other.untold;
    }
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

impl CampaignStart {
    /// The place of a workload among the others.
    pub fn position(&self, workload: &str) -> usize {
        let position = self.workloads.iter().position(|own| own.name == workload);
        position.unwrap_or(self.workloads.len())
    }
}

impl CampaignEnd {
    /// The shrunk run of this kind of failure.
    pub fn shrunk(&self, kind: &str) -> Option<&ShrunkRun> {
        self.shrunk.iter().find(|shrunk| shrunk.kind == kind)
    }

    /// The marks of each target, and how many runs reached them.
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

    /// The workloads without a violation whose faults took effect, but were never noticed.
    pub fn unnoticed(&self) -> Vec<&str> {
        let is_unnoticed = |name: &&str| {
            self.runs
                .part(name)
                .is_some_and(|it| it.noticed == Some(false) && it.tally.invalid == 0)
        };
        self.start.workloads.iter().map(|own| own.name.as_str()).filter(is_unnoticed).collect()
    }

    /// The workloads with an expected violation, and whether it was found.
    pub fn expectations(&self) -> Vec<(&WorkloadStart, Expectation)> {
        let all = self.start.workloads.iter();
        all.filter_map(|own| Some((own, self.expectation(own)?))).collect()
    }

    /// None if the workload expects nothing, if it has no finished run, or if there was no violation but
    /// some run could not be judged.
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

    /// The worst result of all workloads.
    pub fn status(&self) -> Status {
        let all = self.start.workloads.iter();
        all.map(|workload| self.status_of(workload)).max().unwrap_or(Status::Valid)
    }

    /// The result of a workload. An expected violation that is missing is a failure, unless there was no
    /// time to find it.
    pub fn status_of(&self, workload: &WorkloadStart) -> Status {
        match self.expectation(workload) {
            Some(Expectation::Met { .. }) => Status::Valid,
            Some(Expectation::Missed { .. }) if self.interrupted => Status::Unknown,
            Some(Expectation::Missed { .. } | Expectation::Other { .. }) => Status::Invalid,
            None => {
                let part = self.runs.part(&workload.name);
                part.map_or(Status::Valid, |part| part.tally.status())
            }
        }
    }

    /// Whether the failures of this workload are expected.
    pub fn is_expected(&self, workload: &str) -> bool {
        let mut all = self.start.workloads.iter();
        let workload = all.find(|own| own.name == workload);
        let found = workload.and_then(|workload| self.expectation(workload));
        matches!(found, Some(Expectation::Met { .. }))
    }
}

impl RunRecord {
    pub fn verdict(&self, property: Property) -> Option<&Verdict> {
        let outcome = self.outcomes.iter().find(|outcome| outcome.property == property);
        outcome.map(|outcome| &outcome.verdict)
    }

    /// The first violation. Others are often its consequences.
    pub fn violation(&self) -> Option<&Violation> {
        foremost(&self.outcomes)
    }

    /// Why the first undecided property could not be decided.
    pub fn unknown(&self) -> Option<&str> {
        self.outcomes.iter().find_map(|outcome| match &outcome.verdict {
            Verdict::Unknown(reason) => Some(reason.as_str()),
            Verdict::Valid | Verdict::Invalid(_) => None,
        })
    }
}

/// A report that is written while a campaign runs: to the terminal, a file or a page.
pub trait Sink: Send {
    /// Called for every event, in order. An error is reported at the end of the campaign, which goes on.
    fn event(&mut self, event: &CampaignEvent) -> std::io::Result<()>;
}

#[cfg(test)]
mod tests {
    use super::{CampaignEnd, Expectation, RunRecord, Status, Verdict, WorkloadStart};
    use crate::report::sample;
    use chaos::plan::Property;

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
        assert_eq!((expectation(&end), end.status()), (None, Status::Valid));
    }

    #[test]
    fn the_worst_of_several_workloads_counts() {
        let mut end = campaign(Some(Property::LINEARIZABLE));
        sample::edit(&mut end, |runs| {
            runs.retain(|run| run.violation().is_none() || violates(run, Property::LINEARIZABLE));
        });
        let quiet = WorkloadStart { name: "quiet".to_owned(), ..end.start.workloads[0].clone() };
        end.start.workloads.push(quiet);
        assert_eq!(end.status(), Status::Valid, "no run of it, no violation in it");
        let mut unknown = sample::runs(&sample::campaign())[6].clone();
        unknown.workload = "quiet".to_owned();
        sample::edit(&mut end, |runs| runs.push(unknown));
        assert_eq!(end.status(), Status::Unknown);
    }
}

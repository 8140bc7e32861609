//! Checks a recorded run against the properties that its plan lists, and gives each a verdict: valid, invalid or unknown.

pub mod allowed_loss;
pub(crate) mod anomaly;
mod checks;
pub mod control;
mod costs;
mod diagnostics;
mod lookup;
mod membership;
mod noticed;
mod posix_only;
mod reactions;
mod recoveries;
mod requirement;
mod so_far;
mod stored;
pub(crate) mod timeliness;

pub use crate::properties::Property;
pub use crate::properties::health::{EXITED, HEALTHY, UNHEALTHY};
pub use crate::properties::linearizable::ModelProgram;
pub use crate::properties::queue::excused_losses;
pub use anomaly::NEVER_WRITTEN;
pub use chaos_plan::diagnostic::Recovery;
pub use chaos_property::{Evidence, Fact};
pub use checks::Trait;
pub(crate) use checks::evaluate;
use checks::evaluate_all;
pub use costs::{Costs, Span};
pub use diagnostics::diagnostics;
pub use lookup::{PropertyExt, PropertySchema};
pub use membership::NO_TRAFFIC;
pub use noticed::noticed;
pub use reactions::absent;
pub use reactions::{Reactions, missed_reaction};
pub use recoveries::{overtime_to_show, recoveries};
pub use requirement::Requirement;
pub use so_far::{final_violation, is_final, lacks_writes, may_lag};
pub use stored::ViolationKind;

use crate::properties::{assertions, consistency, linearizable};
use chaos_checker::transactions::Level;
use chaos_checker::{Budget, Retold};
use chaos_logs::election::missing_evidence;
use chaos_node::Nanos;
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::{Names, Plan};
use chaos_property::{Execution, Timeline};
use checks::Check;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::ops::{Deref, DerefMut};

/// The result of a check. `Unknown` never counts as valid.
pub type Verdict = chaos_property::Verdict<Violation>;

/// A violated property, with the evidence for the violation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Violation {
    /// The property that is violated.
    pub property: Property,
    /// The evidence that the property does not hold. `Violation` dereferences to it.
    #[serde(flatten)]
    pub evidence: Evidence,
}

impl Deref for Violation {
    type Target = Evidence;

    fn deref(&self) -> &Evidence {
        &self.evidence
    }
}

impl DerefMut for Violation {
    fn deref_mut(&mut self) -> &mut Evidence {
        &mut self.evidence
    }
}

impl Violation {
    /// The time at which the violation began, which may be earlier than the time at which it was detected.
    pub fn onset(&self) -> Option<Nanos> {
        onset(self.property, self)
    }

    pub fn kind(&self) -> ViolationKind {
        ViolationKind::new(self.property.name(), &self.flaw)
    }
}

/// When a violation began. Two leaders or lease holders overlap from the second-to-last fact of the evidence on; the last fact only
/// shows that the first holder was still active.
fn onset(property: Property, evidence: &Evidence) -> Option<Nanos> {
    match &evidence.facts[..] {
        [.., second, _] if property.has(Trait::ForbidsOverlap) => Some(second.time),
        _ => evidence.time,
    }
}

/// A property with the result of its check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    pub property: Property,
    pub verdict: Verdict,
    /// How many items (operations, elections, …) the property has checked, in its [unit](Property::unit). A stored run may lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked: Option<u64>,
}

impl Outcome {
    pub fn violation(&self) -> Option<&Violation> {
        match &self.verdict {
            Verdict::Invalid(violation) => Some(violation),
            Verdict::Valid | Verdict::Unknown(_) => None,
        }
    }
}

/// The result of a run, ordered from good to bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// All properties hold.
    Valid,
    /// Nothing was violated, but something could not be decided.
    Unknown,
    /// A property was violated.
    Invalid,
}

impl Status {
    /// The status of a run: the worst verdict among its outcomes.
    pub fn of(outcomes: &[Outcome]) -> Status {
        let status = |outcome: &Outcome| match outcome.verdict {
            Verdict::Valid => Status::Valid,
            Verdict::Unknown(_) => Status::Unknown,
            Verdict::Invalid(_) => Status::Invalid,
        };
        outcomes.iter().map(status).max().unwrap_or(Status::Valid)
    }
}

/// Checks an execution for all properties of its plan, in the plan's order. The budget limits the
/// search for a linearization; all other checks take linear time. `assertions` is left out if no program has any and
/// the plan checks more.
///
/// An execution that was [cut short by an error](Execution::trouble) is never `Valid`: each property that it does not violate is
/// `Unknown`, with that error as the reason.
pub fn check(plan: &Plan, execution: &Recorded, budget: &Budget<'_>) -> Vec<Outcome> {
    check_timeline(plan, execution, &Timeline::of(execution), budget)
}

/// Like [`check`], for a caller that needs the execution's timeline too.
pub fn check_timeline(
    plan: &Plan,
    execution: &Recorded,
    timeline: &Timeline<'_>,
    budget: &Budget<'_>,
) -> Vec<Outcome> {
    let of_api = plan
        .load
        .unmodelled
        .iter()
        .any(|f| plan.is_outside_api(f))
        .then(|| plan.api_timeline(execution));
    let names = plan.target.names();
    let outcome = |&property: &Property| {
        let outcome = |execution: &Recorded, timeline: &Timeline<'_>| {
            let terms = timeliness::terms(property, plan, execution);
            let run = &RecordedRun::new(execution, timeline, terms, budget);
            let verdict = named(judge(property, plan, run), &names);
            let is_decided = !matches!(verdict, Verdict::Unknown(_));
            let checked = if is_decided { Check::of(property).measure.of(run) } else { 0 };
            Outcome { property, verdict, checked: Some(checked) }
        };
        match allowed_loss::messages::apply(plan, property, execution) {
            Cow::Owned(execution) => outcome(&execution, &plan.api_timeline(&execution)),
            _ if [Property::INVARIANTS, Property::REFUSALS].contains(&property) => {
                outcome(execution, timeline)
            }
            Cow::Borrowed(_) => outcome(execution, of_api.as_ref().unwrap_or(timeline)),
        }
    };
    let applies = |property: &&Property| {
        **property != Property::ASSERTIONS
            || plan.oracle.checks.len() == 1
            || assertions::exist(execution)
    };
    plan.oracle.checks.iter().filter(applies).map(outcome).collect()
}

/// Whether a property reports [each kind of violation (flaw)](crate::properties::flaws) in a run, and not only the first violation.
pub(crate) fn has_several_flaws(property: Property) -> bool {
    Check::of(property).each_flaw.is_some()
}

/// One violation for each kind of violation (flaw) in the run, the worst first. Empty for a property that reports only its first.
pub(crate) fn each_flaw(property: Property, plan: &Plan, execution: &Recorded) -> Vec<Violation> {
    let violation = |verdict| match verdict {
        Verdict::Invalid(violation) => Some(*violation),
        Verdict::Valid | Verdict::Unknown(_) => None,
    };
    verdicts_of_flaws(property, plan, execution).into_iter().filter_map(violation).collect()
}

/// The reason why a property could not decide one kind of violation (flaw), even if it has found a violation of another kind.
pub(crate) fn doubted_flaw(
    property: Property,
    plan: &Plan,
    execution: &Recorded,
) -> Option<String> {
    verdicts_of_flaws(property, plan, execution).into_iter().find_map(|verdict| match verdict {
        Verdict::Unknown(reason) => Some(reason),
        Verdict::Valid | Verdict::Invalid(_) => None,
    })
}

fn verdicts_of_flaws(property: Property, plan: &Plan, execution: &Recorded) -> Vec<Verdict> {
    if !has_several_flaws(property) {
        return Vec::new();
    }
    let execution = &*allowed_loss::messages::apply(plan, property, execution);
    let timeline = match property == Property::REFUSALS {
        true => Timeline::of(execution),
        false => plan.api_timeline(execution),
    };
    let (terms, budget) = (timeliness::terms(property, plan, execution), Budget::default());
    let (run, names) =
        (RecordedRun::new(execution, &timeline, terms, &budget), plan.target.names());
    let verdict = |found| named(judge_found(property, plan, &run, found), &names);
    evaluate_all(property, plan, &run).into_iter().map(verdict).collect()
}

fn named(mut verdict: Verdict, names: &Names) -> Verdict {
    match &mut verdict {
        Verdict::Valid => {}
        Verdict::Unknown(reason) => names.apply(reason),
        Verdict::Invalid(violation) => {
            names.apply(&mut violation.summary);
            // Only in a `recovery` summary are addresses replaced by node names. In other summaries an address may be stored data.
            if violation.property == Property::RECOVERY {
                names.resolve(&mut violation.summary);
            }
            violation.facts.iter_mut().for_each(|fact| names.apply(&mut fact.text));
        }
    }
    verdict
}

/// Calls `read` with the same view of the run that the checks of properties receive.
pub fn with_run<T>(
    plan: &Plan,
    execution: &Recorded,
    read: impl FnOnce(&RecordedRun<'_>) -> T,
) -> T {
    read(&RecordedRun::new(
        execution,
        &plan.api_timeline(execution),
        plan.terms(),
        &Budget::default(),
    ))
}

/// Explains a linearizability violation in detail, for a report: see [`linearizable::retold`].
pub fn retold(plan: &Plan, execution: &Execution) -> Option<(Vec<u64>, Retold)> {
    // If the workload allows losses, the checker would explain the first lost write, which may be an allowed one.
    if plan.oracle.allowed_loss.is_some() {
        None
    } else {
        linearizable::retold(&plan.terms(), execution)
    }
}

/// The verdict of a property: its worst violation that is certain. If the run did not wait long enough to prove a lost
/// write, a milder violation may still be certain.
fn judge(property: Property, plan: &Plan, run: &RecordedRun<'_>) -> Verdict {
    let found = match plan.target.server().and_then(|it| missing_evidence(property, it)) {
        Some(advice) => vec![chaos_property::Verdict::Unknown(advice.to_owned())],
        None => evaluate_all(property, plan, run),
    };
    let verdicts = found.into_iter().map(|found| judge_found(property, plan, run, found));
    let worst = verdicts.min_by_key(|verdict| !matches!(verdict, Verdict::Invalid(_)));
    worst.expect("a property has a verdict")
}

fn judge_found(
    property: Property,
    plan: &Plan,
    run: &RecordedRun<'_>,
    found: chaos_property::Verdict,
) -> Verdict {
    let mut evidence = match timeliness::judge(property, plan, run, found) {
        chaos_property::Verdict::Valid => return Verdict::Valid,
        chaos_property::Verdict::Unknown(reason) => return Verdict::Unknown(reason),
        chaos_property::Verdict::Invalid(evidence) => posix_only::label(*evidence, run.execution),
    };
    if property.is_general() {
        let words = plan.target.vocabulary();
        let facts = evidence.facts.iter_mut().map(|fact| &mut fact.text);
        for text in facts.chain([&mut evidence.summary]) {
            *text = words.apply(text);
        }
    }
    if property == Property::LINEARIZABLE
        && plan.target.server().is_some()
        && plan.oracle.allowed_loss.is_none()
    {
        let hint = consistency::hint(run, &evidence);
        evidence.summary.extend(hint);
    }
    Verdict::Invalid(Box::new(Violation { property, evidence }))
}

/// Whether a property with a time limit is violated or unknown, or a committed transaction never became visible.
pub fn misses_time_limit(plan: &Plan, execution: &Recorded) -> bool {
    let is_isolation = |check: &Property| check.name().parse::<Level>().is_ok();
    let mut plan = plan.clone();
    plan.oracle.checks.retain(|check| check.is_timed() || is_isolation(check));
    check(&plan, execution, &Budget::default()).iter().any(|outcome| match &outcome.verdict {
        Verdict::Valid => false,
        Verdict::Invalid(violation) if violation.flaw == chaos_node::LOST_COMMIT => true,
        _ => outcome.property.is_timed(),
    })
}

/// The earliest violation of a run. Later violations are often its consequences.
pub fn foremost(outcomes: &[Outcome]) -> Option<&Violation> {
    let violations = outcomes.iter().filter_map(Outcome::violation);
    violations.min_by_key(|violation| violation.time.unwrap_or(Nanos::MAX))
}

#[cfg(test)]
mod tests {
    use super::{Status, Verdict, check, foremost};
    use crate::testing::{Clients, RAFT, Trace, plan};
    use chaos_checker::Budget;
    use chaos_node::Nanos;
    use chaos_property::{Execution, NodeRecord, Phases};

    fn good() -> Execution {
        let mut trace = Trace::new();
        trace.restored(1).leads(1, 1).appends(1, &[1]).commits(1, 1, 1).applies(1, &[1]);
        let mut clients = Clients::default();
        clients.did(0, (10, 20), ("put", "x", 1.into()), Ok(1.into()));
        Execution {
            history: clients.done(),
            trace: trace.done().to_vec(),
            nodes: vec![NodeRecord::default(); 5],
            phases: Phases {
                ready: Some(Nanos(1)),
                healed: Some(Nanos(2)),
                recovered: Some(Nanos(3)),
                drilled: None,
                end: Nanos(4),
            },
            ..Execution::default()
        }
    }

    #[test]
    fn a_good_run_is_valid_by_all_properties_of_the_plan_in_its_order() {
        let outcomes = check(&plan(), &good().into(), &Budget::default());
        let properties: Vec<_> = outcomes.iter().map(|outcome| outcome.property.name()).collect();
        assert_eq!(properties, RAFT);
        assert_eq!(Status::of(&outcomes), Status::Valid, "{outcomes:?}");
    }

    #[test]
    fn the_violation_that_was_visible_first_comes_first() {
        let mut trace = Trace::new();
        trace.restored(1).applies(1, &[1]).applies(2, &[2]).appends(1, &[1]);
        trace.commits(1, 1, 1).leads(1, 3).leads(2, 3);
        let execution = Execution { trace: trace.done().to_vec(), ..good() };
        let outcomes = check(&plan(), &execution.into(), &Budget::default());
        let property = foremost(&outcomes).map(|violation| violation.property.name());
        assert_eq!(property, Some("state-machine-safety"), "{outcomes:?}");
        assert_eq!(foremost(&[]), None);
    }

    #[test]
    fn lost_frames_excuse_only_violations_that_need_time() {
        let mut trace = Trace::new();
        trace.restored(1).leads(1, 1).leads(2, 1);
        let mut execution = Execution { trace: trace.done().to_vec(), ..good() };
        execution.phases.recovered = None;
        execution.phases.end = Nanos::from_secs(60);
        let verdict = |execution: &Execution, name: &str| {
            let outcomes = check(&plan(), &execution.clone().into(), &Budget::default());
            outcomes.into_iter().find(|outcome| outcome.property.name() == name).unwrap().verdict
        };
        assert!(matches!(verdict(&execution, "recovery"), Verdict::Invalid(_)));
        execution.lost = 12;
        let unknown = Verdict::Unknown("not in time, but chaos itself lost 12 frames".into());
        assert_eq!(verdict(&execution, "recovery"), unknown);
        assert!(matches!(verdict(&execution, "election-safety"), Verdict::Invalid(_)));
    }

    #[test]
    fn no_load_excuses_a_service_that_stays_unhealthy_for_the_whole_overtime() {
        use chaos_plan::facts::probe::{Probe, Sample, Samples, Stage};
        use chaos_plan::plan::{Overtime, Property};
        let mut plan = plan().with_checks(vec![Property::HEALTH]);
        plan.schedule.wait.overtime =
            Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
        let sample = |result| vec![Sample::new(Probe::HealthCheck, chaos_node::NodeId(1), result)];
        let mut sick =
            Samples::execution(Stage::Services, sample(Ok(())), sample(Err(String::new())), &[]);
        (sick.lag, sick.lost) = (Nanos::from_secs(9), 3);
        for (end, status) in [(30, Status::Unknown), (400, Status::Invalid)] {
            sick.phases.end = Nanos::from_secs(end);
            assert_eq!(Status::of(&super::check(&plan, &sick, &Budget::default())), status);
        }
    }

    #[test]
    fn with_trouble_only_violations_that_need_no_time_count() {
        let mut trace = Trace::new();
        trace.restored(1).leads(1, 1).leads(2, 1).appends(1, &[1]).commits(1, 1, 1);
        let mut execution = Execution { trace: trace.done().to_vec(), ..good() };
        execution.trouble = Some("the machine stood still".to_owned());
        execution.phases.recovered = None;
        execution.phases.end = Nanos::from_secs(60);
        let outcomes = check(&plan(), &execution.into(), &Budget::default());
        for outcome in &outcomes {
            let invalid = matches!(outcome.verdict, Verdict::Invalid(_));
            assert_eq!(invalid, outcome.property.name() == "election-safety", "{outcome:?}");
        }
        let unknown = Verdict::Unknown("the machine stood still".to_owned());
        assert_eq!(outcomes[0].verdict, unknown);
        assert_eq!(Status::of(&outcomes), Status::Invalid);
    }

    #[test]
    fn violations_that_differ_in_names_and_numbers_are_of_one_kind() {
        let kind = |nodes: [u16; 2], term| {
            let mut trace = Trace::new();
            trace.leads(nodes[0], term).leads(nodes[1], term);
            let outcomes = check(&plan(), &trace.execution(5).into(), &Budget::default());
            foremost(&outcomes).map(super::Violation::kind)
        };
        assert_eq!(
            kind([1, 2], 4).map(String::from).as_deref(),
            Some("election-safety: two-leaders-in-a-term")
        );
        assert_eq!(kind([1, 2], 4), kind([3, 5], 17));
    }

    #[test]
    fn a_violation_that_was_saved_before_flaws_had_names_can_be_read() {
        let old = r#"{"property":"no-crash","summary":"n1 stopped","time":7,"facts":[]}"#;
        let violation: super::Violation = serde_json::from_str(old).unwrap();
        assert_eq!((violation.property.name(), &*violation.summary), ("no-crash", "n1 stopped"));
        let saved = serde_json::to_string(&violation).unwrap();
        assert_eq!(serde_json::from_str::<super::Violation>(&saved).unwrap(), violation);
    }
}

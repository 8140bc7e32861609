//! Judges an execution by the [properties] of its plan.

pub mod allowed_loss;
pub(crate) mod anomaly;
pub mod control;
mod costs;
mod diagnostics;
mod kind;
mod membership;
mod noticed;
mod posix_only;
mod reactions;
mod recoveries;
mod so_far;

pub use crate::properties::health::{EXITED, HEALTHY, UNHEALTHY};
pub use crate::properties::queue::excused_losses;
pub use crate::properties::{Property, PropertyExt};
pub use chaos_plan::diagnostic::Recovery;
pub use chaos_property::{Evidence, Fact};
pub use costs::{Costs, Span};
pub use diagnostics::diagnostics;
pub use kind::ViolationKind;
pub use membership::NO_TRAFFIC;
pub use noticed::noticed;
pub use reactions::absent;
pub use reactions::{Reactions, missed_reaction};
pub use recoveries::{overtime_to_show, recoveries};
pub use so_far::{final_violation, is_final};

use crate::properties::{
    self, assertions, consistency, invariants, linearizable, locks, overlap, refusals,
};
use chaos_checker::transactions::Level;
use chaos_checker::{Budget, Retold};
use chaos_node::Nanos;
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::election::missing_evidence;
use chaos_plan::facts::notes::Note;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::by_session;
use chaos_plan::plan::http::HttpRules;
use chaos_plan::plan::{AllowedLoss, Names, Plan};
use chaos_property::{Definition, Execution, Run, Terms, Timeline};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::ops::{Deref, DerefMut};

/// The result of a check. `Unknown` never counts as valid.
pub type Verdict = chaos_property::Verdict<Violation>;

/// A property that does not hold, and what shows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Violation {
    /// The property.
    pub property: Property,
    /// What shows that it does not hold. Its fields can be read as if they were the violation's
    /// own.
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
    /// When it began. Two holders overlap before the last fact, which only shows that the first one went on.
    pub fn onset(&self) -> Option<Nanos> {
        match &self.facts[..] {
            [.., second, _] if Property::OF_OVERLAPS.contains(&self.property) => Some(second.time),
            _ => self.time,
        }
    }

    pub fn kind(&self) -> ViolationKind {
        ViolationKind::new(self.property.name(), &self.flaw)
    }
}

/// A property with the result of its check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    pub property: Property,
    pub verdict: Verdict,
    /// How much it checked, in its [unit](Property::unit). Older releases did not record that.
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
    /// The worst of the outcomes.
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
/// An execution with a [trouble](Execution::trouble) is never `Valid`: what it does not refute is
/// `Unknown` for that reason.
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
    let whole = RecordedRun::new(execution, timeline, plan.terms(), budget);
    let of_api = plan
        .unmodelled
        .iter()
        .any(|f| plan.is_outside_api(f))
        .then(|| plan.api_timeline(execution));
    let timeline = of_api.as_ref().unwrap_or(timeline);
    let run = RecordedRun::new(execution, timeline, plan.terms(), budget);
    let names = plan.target.names();
    let unexcused = without_excuses(plan, execution);
    let unexcused = unexcused
        .as_ref()
        .map(|execution| RecordedRun::new(execution, timeline, plan.terms(), budget));
    let outcome = |property: &Property| {
        let judged = match &unexcused {
            Some(unexcused) if is_awaited(*property) => unexcused,
            _ if [Property::INVARIANTS, Property::REFUSALS].contains(property) => &whole,
            _ => &run,
        };
        let outcome = |judged: &RecordedRun<'_>| {
            let verdict = named(judge(*property, plan, judged), &names);
            let is_decided = !matches!(verdict, Verdict::Unknown(_));
            let checked = if is_decided { properties::measure(*property).of(judged) } else { 0 };
            Outcome { property: *property, verdict, checked: Some(checked) }
        };
        match allowed_loss::messages::apply(plan, *property, judged.execution) {
            Cow::Borrowed(_) => outcome(judged),
            Cow::Owned(execution) => outcome(&RecordedRun::new(
                &execution,
                &plan.api_timeline(&execution),
                plan.terms(),
                budget,
            )),
        }
    };
    let applies = |property: &&Property| {
        **property != Property::ASSERTIONS || plan.checks.len() == 1 || assertions::exist(execution)
    };
    plan.checks.iter().filter(applies).map(outcome).collect()
}

/// Whether a run without a deadline waits for this property to hold.
fn is_awaited(property: Property) -> bool {
    let stages = [Property::RECOVERY, Property::HEALTH, Property::SUITE, Property::TERMINATION];
    stages.contains(&property)
        || Property::OF_FINAL_READS.contains(&property)
        || Property::OF_DRAIN.contains(&property)
}

/// An execution without its lag and lost frames, if it has waited for its whole overtime. No load explains that.
fn without_excuses(plan: &Plan, execution: &Recorded) -> Option<Recorded> {
    let (overtime, healed) = (plan.baseline.overtime?, execution.phases.healed?);
    let has_waited = execution.phases.end >= healed + overtime.limit
        || Note::diagnostics(execution)
            .any(|diagnostic| matches!(diagnostic, Diagnostic::WaitShortened { .. }));
    if plan.has_deadline() || !has_waited || (execution.lag, execution.lost) == (Nanos::ZERO, 0) {
        return None;
    }
    let mut execution = execution.clone();
    (execution.lag, execution.lost) = (Nanos::ZERO, 0);
    Some(execution)
}

fn named(mut verdict: Verdict, names: &Names) -> Verdict {
    match &mut verdict {
        Verdict::Valid => {}
        Verdict::Unknown(reason) => names.apply(reason),
        Verdict::Invalid(violation) => {
            names.apply(&mut violation.summary);
            // Elsewhere an address may be data.
            if violation.property == Property::RECOVERY {
                names.resolve(&mut violation.summary);
            }
            violation.facts.iter_mut().for_each(|fact| names.apply(&mut fact.text));
        }
    }
    verdict
}

/// Gives a function what the checks get.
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

/// See [`linearizable::retold`].
pub fn retold(plan: &Plan, execution: &Execution) -> Option<(Vec<u64>, Retold)> {
    // The checker would explain the first loss, although that may be allowed.
    if plan.allowed_loss.is_some() { None } else { linearizable::retold(&plan.terms(), execution) }
}

/// Gives a check what it needs of the plan besides its terms.
fn evaluate(property: Property, plan: &Plan, run: &RecordedRun<'_>) -> chaos_property::Verdict {
    let is = |known: Property| std::ptr::eq(property.definition(), known.definition());
    let server = plan.target.server.as_ref();
    if let Some(advice) = server.and_then(|server| missing_evidence(property, server)) {
        chaos_property::Verdict::Unknown(advice.to_owned())
    } else if property == Property::INVARIANTS && !plan.invariants.is_empty() {
        let history = || by_session(plan, &run.execution.history);
        invariants::check(&plan.invariants, &history, plan.target.server.is_none(), run)
    } else if property == Property::REFUSALS && !plan.refusals.is_empty() {
        refusals::check(&plan.refusals, run)
    } else if property == Property::TESTS {
        properties::test_commands::check(plan.focus.as_deref(), run)
    } else if is(Property::RECOVERY) {
        properties::recovery::of_plan(plan, run)
    } else if property == Property::TERMINATION {
        properties::termination::check(Some(plan), run)
    } else if is(Property::QUEUE_ONCE) && plan.allowed_loss == Some(AllowedLoss::Messages) {
        properties::queue::at_most_once(run)
    } else if is(Property::LINEARIZABLE)
        && let Some(AllowedLoss::Recent(window)) = plan.allowed_loss
    {
        allowed_loss::recent::check(plan, run, window)
    } else if is(Property::MUTUAL_EXCLUSION) {
        locks::exclusion(run, plan.lease)
    } else if is(Property::LOCK_LIVENESS) {
        locks::liveness(run, plan.lease, plan.target.releases_by_id())
    } else if is(Property::LEADERSHIP) {
        properties::leadership::check(run, plan.failover_overtime())
    } else if is(Property::AVAILABILITY)
        && let Some(overtime) = plan.failover_overtime()
    {
        let terms = Terms { failover: run.terms.failover.and(Some(overtime)), ..run.terms };
        properties::availability::with_writes(&Run { terms, ..**run })
    } else if is(Property::AVAILABILITY) && server.is_some() {
        properties::availability::with_writes(run)
    } else if is(Property::ONE_LEADER)
        && let Some(server) = server
        && overlap::is_visible(server)
        && !server.http().is_some_and(HttpRules::tells_leader)
    {
        properties::one_leader::by_reports(server, run)
    } else if Property::OF_FINAL_READS.into_iter().any(is) {
        let settle = match time_to_converge(run.execution) {
            Some(time) if plan.baseline.awaits_convergence => time,
            _ => run.terms.settle,
        };
        of_final_reads(property, plan, &Run { terms: Terms { settle, ..run.terms }, ..**run })
    } else {
        properties::check(property.definition(), run)
    }
}

/// Evaluates one of [`Property::OF_FINAL_READS`].
pub fn of_final_reads(property: Property, plan: &Plan, run: &Run<'_>) -> chaos_property::Verdict {
    if property == Property::OFFSETS {
        properties::offsets::check(run, plan.target.keeps_poll_position())
    } else if property == Property::TRANSFERS {
        properties::transfers::check(run, &plan.checks)
    } else {
        (property.definition().check)(run)
    }
}

/// How long after the faults the last complete round of final reads began, if they were repeated.
fn time_to_converge(execution: &Recorded) -> Option<Nanos> {
    let (_, last) = Samples::all(execution)
        .filter(|(_, samples)| samples.stage == Stage::Convergence)
        .last()?;
    Some(last.settled.saturating_sub(last.began))
}

fn judge(property: Property, plan: &Plan, run: &RecordedRun<'_>) -> Verdict {
    let Definition { timed, .. } = property.definition();
    let mut found = evaluate(property, plan, run);
    if plan.has_deadline() && Property::OF_DRAIN.contains(&property) {
        found = recoveries::in_time(found, plan, run.execution);
    }
    let verdict = match found {
        chaos_property::Verdict::Valid => Verdict::Valid,
        chaos_property::Verdict::Unknown(reason) => Verdict::Unknown(reason),
        chaos_property::Verdict::Invalid(evidence) => {
            let mut evidence = posix_only::label(*evidence, run.execution);
            if property.is_general() {
                let words = plan.target.vocabulary();
                let facts = evidence.facts.iter_mut().map(|fact| &mut fact.text);
                for text in facts.chain([&mut evidence.summary]) {
                    *text = words.apply(text);
                }
            }
            if property == Property::LINEARIZABLE
                && plan.target.server.is_some()
                && plan.allowed_loss.is_none()
            {
                let hint = consistency::hint(run, &evidence);
                evidence.summary.extend(hint);
            }
            Verdict::Invalid(Box::new(Violation { property, evidence }))
        }
    };
    if let Verdict::Invalid(violation) = &verdict
        && !so_far::is_final(violation)
        && (!plan.has_deadline() || Property::OF_DRAIN.contains(&property))
        && let Some(first) = Note::decided(run.execution)
    {
        return Verdict::Unknown(format!(
            "the run stopped waiting, because `{first}` was violated"
        ));
    }
    match (&run.execution.trouble, &verdict) {
        (None, Verdict::Invalid(_)) if *timed && run.execution.lost > 0 => {
            let lost = run.execution.lost;
            Verdict::Unknown(format!("not in time, but chaos itself lost {lost} frames"))
        }
        (None, _) => verdict,
        (Some(_), Verdict::Invalid(violation)) if !timed && !may_be_late(violation) => verdict,
        (Some(trouble), _) => Verdict::Unknown(trouble.clone()),
    }
}

/// Whether it is a commit that a longer wait might have shown.
fn may_be_late(violation: &Violation) -> bool {
    violation.flaw == chaos_node::LOST_COMMIT
        && violation.property.name().parse().ok() != Some(Level::StrictSerializable)
}

/// Whether a property with a time limit is not valid, or the run has waited in vain for a commit.
pub fn misses_time_limit(plan: &Plan, execution: &Recorded) -> bool {
    let is_isolation = |check: &Property| check.name().parse::<Level>().is_ok();
    let mut plan = plan.clone();
    plan.checks.retain(|check| check.is_timed() || is_isolation(check));
    check(&plan, execution, &Budget::default()).iter().any(|outcome| match &outcome.verdict {
        Verdict::Valid => false,
        Verdict::Invalid(violation) if violation.flaw == chaos_node::LOST_COMMIT => true,
        _ => outcome.property.is_timed(),
    })
}

/// The violation that was visible first: later ones are often its consequences.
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
        use chaos_plan::plan::{Overtime, Plan, Property};
        let mut plan = Plan { checks: vec![Property::HEALTH], ..plan() };
        plan.baseline.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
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

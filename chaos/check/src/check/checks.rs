//! The table of built-in properties: how each is evaluated, how a run waits for it to hold, and its time limit.

use super::allowed_loss;
use super::timeliness::{self, TimeLimit};
use crate::properties::flaws::{LOST_WRITE, worst};
use crate::properties::measure::Measure;
use crate::properties::{
    agreement, assertions, availability, confirmation, consistency, efficiency, election_safety,
    health, invariants, leadership, lease_exclusive, lease_fencing, linearizable, locks, no_crash,
    offsets, one_leader, one_value, overlap, queue, recovery, refusals, same_answer, same_set,
    same_sum, script, stability, suite, termination, test_commands, transfers, validity,
};
use chaos_consensus::{
    commit_rule, leader_append_only, leader_completeness, log_durability, log_matching, promises,
    state_machine_safety,
};
use chaos_plan::facts::probe::Stage;
use chaos_plan::facts::{RecordedRun, stored};
use chaos_plan::plan::http::HttpRules;
use chaos_plan::plan::{AllowedLoss, Plan, by_session};
use chaos_plan::property::{Origin, Property};
use chaos_property::{Definition, Run, Verdict};

/// A characteristic of a property, which other code queries instead of listing properties by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trait {
    /// The property compares the values that clients read with those that they wrote.
    ComparesData,
    /// The property demands that every node has the same state.
    OfEachNode,
    /// The property limits an average over a run, which depends on the load and on the frequency of faults.
    LimitsRate,
    /// The property forbids two nodes to hold leadership or a lease at the same time.
    ForbidsOverlap,
    /// The property may have nothing to check if the outcomes of operations are unknown.
    NeedsOutcomes,
}

type Evaluate = fn(&Plan, &RecordedRun<'_>) -> Verdict;
type EachFlaw = fn(&Plan, &RecordedRun<'_>) -> Vec<Verdict>;

#[derive(Clone, Copy)]
pub(crate) struct Check {
    pub definition: &'static Definition,
    pub measure: Measure,
    pub traits: &'static [Trait],
    /// The wait after the faults, such as the final reads, during which the property must come to hold.
    pub stage: Option<Stage>,
    pub limit: Option<TimeLimit>,
    /// The kinds of violation (flaws) that a longer wait could resolve. An empty list means all kinds.
    timed_flaws: &'static [&'static str],
    /// Overrides `definition.check`, for a property that needs the plan or the recorded facts.
    evaluate: Option<Evaluate>,
    /// Overrides `evaluate` and `definition.check`, for a property that reports [each kind of violation](crate::properties::flaws).
    pub each_flaw: Option<EachFlaw>,
}

/// The built-in properties, in the same order as [their names](chaos_plan::property::GENERAL), because both share one index.
const GENERAL: &[Check] = &[
    Check::new(&linearizable::PROPERTY, Measure::Operations).is(&[Trait::ComparesData]).by(
        |plan, run| match plan.oracle.allowed_loss {
            Some(AllowedLoss::Recent(window)) => allowed_loss::recent::check(plan, run, window),
            _ => (linearizable::PROPERTY.check)(run),
        },
    ),
    Check::new(&election_safety::PROPERTY, Measure::Elections),
    Check::new(&leader_append_only::PROPERTY, Measure::LogEntries),
    Check::new(&log_matching::PROPERTY, Measure::LogEntries),
    Check::new(&leader_completeness::PROPERTY, Measure::Commits),
    Check::new(&state_machine_safety::PROPERTY, Measure::AppliedEntries),
    Check::new(&commit_rule::PROPERTY, Measure::Commits),
    Check::new(&no_crash::PROPERTY, Measure::NodeStarts).by(no_crash::of_plan),
    Check::new(&recovery::PROPERTY, Measure::RecoveryOperations)
        .awaited(Stage::Reads, TimeLimit::Boot)
        .by(|plan, run| recovery::of_plan(plan, timeliness::deadline(plan, run.execution), run)),
    Check::new(&availability::PROPERTY, Measure::OperationsWithFailover)
        .within(TimeLimit::Service)
        .by(availability::of_plan),
    Check::new(&leadership::PROPERTY, Measure::ElectionsWithFailover)
        .within(TimeLimit::Leadership)
        .by(|plan, run| leadership::of_plan(plan, run, plan.failover_limit())),
    Check::new(&one_leader::PROPERTY, Measure::Claims)
        .is(&[Trait::ForbidsOverlap])
        .within(TimeLimit::Overlap)
        .by(|plan, run| match plan.target.server() {
            Some(server)
                if overlap::is_visible(server)
                    && !server.http().is_some_and(HttpRules::tells_leader) =>
            {
                one_leader::by_reports(server, run)
            }
            _ => (one_leader::PROPERTY.check)(run),
        }),
    Check::new(&one_value::PROPERTY, Measure::ChosenValues),
    Check::new(&agreement::PROPERTY, Measure::Elections)
        .awaited(Stage::Election, TimeLimit::Settle)
        .by(|_, run| agreement::check(run)),
    Check::new(&validity::PROPERTY, Measure::Elections)
        .awaited(Stage::Election, TimeLimit::Settle)
        .by(|_, run| validity::check(run)),
    Check::new(&termination::PROPERTY, Measure::Elections)
        .awaited(Stage::Election, TimeLimit::Settle)
        .by(|plan, run| termination::check(Some(plan), run)),
    Check::new(&stability::PROPERTY, Measure::Elections)
        .is(&[Trait::LimitsRate])
        .within(TimeLimit::Faults),
    Check::new(&script::PROPERTY, Measure::Scripts).within(TimeLimit::Step).by(|plan, run| {
        if plan.scenario().is_some() {
            script::check_scenario(run)
        } else {
            script::check(run.execution)
        }
    }),
    Check::new(&lease_exclusive::PROPERTY, Measure::LeaseEvents).is(&[Trait::ForbidsOverlap]),
    Check::new(&lease_fencing::PROPERTY, Measure::LeaseEvents),
    Check::new(&same_answer::PROPERTY, Measure::Operations),
    Check::new(&same_set::PROPERTY, Measure::Operations)
        .is(&[Trait::ComparesData, Trait::OfEachNode])
        .awaited(Stage::Convergence, TimeLimit::Settle)
        .only(&same_set::LOSSES)
        .by_flaw(|_, run| same_set::verdicts(run)),
    Check::new(&same_sum::PROPERTY, Measure::Operations)
        .is(&[Trait::ComparesData, Trait::OfEachNode])
        .awaited(Stage::Convergence, TimeLimit::Settle)
        .by_flaw(|_, run| same_sum::verdicts(run)),
    Check::new(&offsets::PROPERTY, Measure::Operations)
        .awaited(Stage::Convergence, TimeLimit::Settle)
        .only(&offsets::LOSSES)
        .by_flaw(|plan, run| offsets::verdicts(run, plan.target.keeps_poll_position())),
    Check::new(&efficiency::PROPERTY, Measure::Operations).is(&[Trait::LimitsRate]),
    Check::new(&queue::DELIVERY, Measure::Operations)
        .awaited(Stage::Drain, TimeLimit::Recovery)
        .only(&["message-lost", "not-delivered-again"])
        .by_flaw(|_, run| queue::delivery(run)),
    Check::new(&queue::ONCE, Measure::Operations).by(|plan, run| match plan.oracle.allowed_loss {
        Some(AllowedLoss::Messages) => queue::at_most_once(run),
        _ => (queue::ONCE.check)(run),
    }),
    Check::new(&queue::ORDER, Measure::Operations).by(|_, run| queue::order(run)),
    Check::new(&promises::PROPERTY, Measure::Promises),
    Check::new(&log_durability::PROPERTY, Measure::LogEntries),
    Check::new(&health::PROPERTY, Measure::Containers)
        .awaited(Stage::Services, TimeLimit::Health)
        .by(|_, run| health::check(run)),
    Check::new(&invariants::PROPERTY, Measure::Events).by(|plan, run| {
        if plan.oracle.invariants.is_empty() {
            return (invariants::PROPERTY.check)(run);
        }
        let history = || by_session(plan, &run.execution.history);
        invariants::check(&plan.oracle.invariants, &history, plan.target.server().is_none(), run)
    }),
    Check::new(&assertions::PROPERTY, Measure::Assertions)
        .by(|_, run| assertions::check(run.execution)),
    Check::new(&test_commands::PROPERTY, Measure::Commands)
        .by(|plan, run| test_commands::check(plan.load.focus.as_deref(), run)),
    Check::new(&refusals::PROPERTY, Measure::Operations).by_flaw(|plan, run| {
        if plan.oracle.refusals.is_empty() {
            return vec![(refusals::PROPERTY.check)(run)];
        }
        refusals::verdicts(&plan.oracle.refusals, run)
    }),
    Check::new(&confirmation::PROPERTY, Measure::Submissions)
        .awaited(Stage::Drain, TimeLimit::Recovery)
        .only(&["never-confirmed"])
        .by(|_, run| confirmation::check(run)),
    Check::new(&consistency::EVENTUAL, Measure::Operations)
        .is(&[Trait::ComparesData])
        .awaited(Stage::Convergence, TimeLimit::Settle)
        .only(&[LOST_WRITE, "stale-or-lost-value", "impossible-result", "wrong-refusal"])
        .by_flaw(|_, run| consistency::eventual(run)),
    Check::new(&consistency::READ_YOUR_WRITES, Measure::Operations).is(&[Trait::ComparesData]),
    Check::new(&consistency::MONOTONIC_READS, Measure::Operations).is(&[Trait::ComparesData]),
    Check::new(&suite::PROPERTY, Measure::Tests)
        .awaited(Stage::Suite, TimeLimit::Recovery)
        .by(|_, run| suite::check(run)),
    Check::new(&locks::EXCLUSION, Measure::Operations)
        .by(|plan, run| locks::exclusion(run, plan.oracle.lease)),
    Check::new(&locks::LIVENESS, Measure::Locks)
        .is(&[Trait::NeedsOutcomes])
        .awaited(Stage::Drain, TimeLimit::Acquisition)
        .by(|plan, run| locks::liveness(run, plan.oracle.lease, plan.target.releases_by_id())),
    Check {
        stage: Some(Stage::Convergence),
        ..Check::new(&transfers::PROPERTY, Measure::Transfers)
            .is(&[Trait::NeedsOutcomes])
            .by(|plan, run| transfers::check(run, &plan.oracle.checks))
    },
];

impl Check {
    const fn new(definition: &'static Definition, measure: Measure) -> Check {
        Check {
            definition,
            measure,
            traits: &[],
            stage: None,
            limit: None,
            timed_flaws: &[],
            evaluate: None,
            each_flaw: None,
        }
    }

    const fn is(self, traits: &'static [Trait]) -> Check {
        Check { traits, ..self }
    }

    const fn within(self, limit: TimeLimit) -> Check {
        Check { limit: Some(limit), ..self }
    }

    const fn awaited(self, stage: Stage, limit: TimeLimit) -> Check {
        Check { stage: Some(stage), ..self.within(limit) }
    }

    const fn only(self, timed_flaws: &'static [&'static str]) -> Check {
        Check { timed_flaws, ..self }
    }

    const fn by(self, evaluate: Evaluate) -> Check {
        Check { evaluate: Some(evaluate), ..self }
    }

    const fn by_flaw(self, each_flaw: EachFlaw) -> Check {
        Check { each_flaw: Some(each_flaw), ..self }
    }

    pub(crate) fn of(property: Property) -> Check {
        match property.0 {
            Origin::General(index) => GENERAL[index],
            Origin::Own(definition) => Check {
                limit: definition.timed.then_some(TimeLimit::Own),
                ..Check::new(definition, Measure::Events)
            },
        }
    }

    /// Whether waiting longer could have resolved this kind of violation. Only for properties that a run waits for.
    pub(crate) fn is_timed(&self, flaw: &str) -> bool {
        self.timed_flaws.is_empty() || self.timed_flaws.contains(&flaw)
    }
}

/// The raw verdict of a property, which ignores whether the run waited long enough. A property that a user or a target defines
/// receives the execution in its public form.
pub(crate) fn evaluate(property: Property, plan: &Plan, run: &RecordedRun<'_>) -> Verdict {
    let check = Check::of(property);
    match check.evaluate {
        _ if let Some(each_flaw) = check.each_flaw => worst(each_flaw(plan, run)),
        Some(evaluate) => evaluate(plan, run),
        None if property.is_general() => (check.definition.check)(run),
        None => {
            (check.definition.check)(&Run { execution: &stored::to_public(run.execution), ..**run })
        }
    }
}

/// Like [`evaluate`], with one verdict for each kind of violation. The worst is first, and the list is never empty.
pub(crate) fn evaluate_all(property: Property, plan: &Plan, run: &RecordedRun<'_>) -> Vec<Verdict> {
    match Check::of(property).each_flaw.map(|each_flaw| each_flaw(plan, run)) {
        None => vec![evaluate(property, plan, run)],
        Some(all) if all.is_empty() => vec![Verdict::Valid],
        Some(all) => all,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_and_checks_have_the_same_order() {
        let defined = Vec::from_iter(super::GENERAL.iter().map(|check| check.definition.name));
        assert_eq!(defined, chaos_plan::property::GENERAL);
    }
}

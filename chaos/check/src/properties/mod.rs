//! The general properties of a run.
//!
//! One property is one file: its `PROPERTY` has the name, what it demands and the paper that
//! defines it, and its check stands below. To add one, write such a file and add it to the two
//! lists here, and to `WITH_FACTS` if it reads [facts](chaos_plan::facts). Its name goes into [`chaos_plan::property`].
//! A property that only makes sense for one system belongs to that system's crate; see
//! [`chaos_property`] for the contract.

mod agreement;
pub(crate) mod assertions;
pub mod availability;
pub(crate) mod confirmation;
mod connections;
pub(crate) mod consistency;
mod efficiency;
mod election_safety;
mod excuses;
pub(crate) mod health;
pub(crate) mod invariants;
mod last_reads;
pub(crate) mod leadership;
mod lease_exclusive;
mod lease_fencing;
pub(crate) mod linearizable;
pub(crate) mod locks;
mod lookup;
mod measure;
pub(crate) mod no_crash;
pub(crate) mod offsets;
pub(crate) mod one_leader;
mod one_value;
pub mod overlap;
pub(crate) mod queue;
pub(crate) mod recovery;
pub(crate) mod refusals;
mod same_answer;
pub(crate) mod same_set;
mod same_sum;
mod script;
mod settled;
mod stability;
mod suite;
pub(crate) mod termination;
pub(crate) mod test_commands;
pub(crate) mod transfers;
mod validity;
mod wrong_read;

pub use chaos_plan::property::Property;
pub(crate) use lookup::measure;
pub use lookup::{PropertyExt, PropertySchema};

use chaos_consensus::{
    commit_rule, leader_append_only, leader_completeness, log_durability, log_matching, promises,
    state_machine_safety,
};
use chaos_plan::facts::{RecordedRun, compat};
use chaos_property::{Definition, Run, Verdict};
use measure::Measure;

/// The general properties, in the order of [their names](chaos_plan::property::GENERAL), with what each reads.
const GENERAL: &[(&Definition, Measure)] = &[
    (&linearizable::PROPERTY, Measure::Operations),
    (&election_safety::PROPERTY, Measure::Elections),
    (&leader_append_only::PROPERTY, Measure::LogEntries),
    (&log_matching::PROPERTY, Measure::LogEntries),
    (&leader_completeness::PROPERTY, Measure::Commits),
    (&state_machine_safety::PROPERTY, Measure::AppliedEntries),
    (&commit_rule::PROPERTY, Measure::Commits),
    (&no_crash::PROPERTY, Measure::NodeStarts),
    (&recovery::PROPERTY, Measure::RecoveryOperations),
    (&availability::PROPERTY, Measure::OperationsWithFailover),
    (&leadership::PROPERTY, Measure::ElectionsWithFailover),
    (&one_leader::PROPERTY, Measure::Claims),
    (&one_value::PROPERTY, Measure::ChosenValues),
    (&agreement::PROPERTY, Measure::Elections),
    (&validity::PROPERTY, Measure::Elections),
    (&termination::PROPERTY, Measure::Elections),
    (&stability::PROPERTY, Measure::Elections),
    (&script::PROPERTY, Measure::Scripts),
    (&lease_exclusive::PROPERTY, Measure::LeaseEvents),
    (&lease_fencing::PROPERTY, Measure::LeaseEvents),
    (&same_answer::PROPERTY, Measure::Operations),
    (&same_set::PROPERTY, Measure::Operations),
    (&same_sum::PROPERTY, Measure::Operations),
    (&offsets::PROPERTY, Measure::Operations),
    (&efficiency::PROPERTY, Measure::Operations),
    (&queue::DELIVERY, Measure::Operations),
    (&queue::ONCE, Measure::Operations),
    (&queue::ORDER, Measure::Operations),
    (&promises::PROPERTY, Measure::Promises),
    (&log_durability::PROPERTY, Measure::LogEntries),
    (&health::PROPERTY, Measure::Containers),
    (&invariants::PROPERTY, Measure::Events),
    (&assertions::PROPERTY, Measure::Assertions),
    (&test_commands::PROPERTY, Measure::Commands),
    (&refusals::PROPERTY, Measure::Operations),
    (&confirmation::PROPERTY, Measure::Submissions),
    (&consistency::EVENTUAL, Measure::Operations),
    (&consistency::READ_YOUR_WRITES, Measure::Operations),
    (&consistency::MONOTONIC_READS, Measure::Operations),
    (&suite::PROPERTY, Measure::Tests),
    (&locks::EXCLUSION, Measure::Operations),
    (&locks::LIVENESS, Measure::Locks),
    (&transfers::PROPERTY, Measure::Transfers),
];

type TypedCheck = fn(&RecordedRun<'_>) -> Verdict;

/// The checks that read facts. Their `Definition::check` finds those only in a public execution.
const WITH_FACTS: &[(&Definition, TypedCheck)] = &[
    (&no_crash::PROPERTY, |run| no_crash::check(run.execution)),
    (&agreement::PROPERTY, agreement::check),
    (&assertions::PROPERTY, |run| assertions::check(run.execution)),
    (&confirmation::PROPERTY, confirmation::check),
    (&health::PROPERTY, health::check),
    (&queue::DELIVERY, queue::delivery),
    (&queue::ORDER, queue::order),
    (&recovery::PROPERTY, |run| recovery::check(true, run)),
    (&suite::PROPERTY, suite::check),
    (&termination::PROPERTY, |run| termination::check(None, run)),
    (&test_commands::PROPERTY, |run| test_commands::check(None, run)),
    (&validity::PROPERTY, validity::check),
];

/// Applies a property's check. That of a user or a target gets the public execution.
pub(crate) fn check(property: &Definition, run: &RecordedRun<'_>) -> Verdict {
    if let Some((_, check)) = WITH_FACTS.iter().find(|(known, _)| std::ptr::eq(*known, property)) {
        check(run)
    } else if GENERAL.iter().any(|(known, _)| std::ptr::eq(*known, property)) {
        (property.check)(run)
    } else {
        (property.check)(&Run { execution: &compat::to_public(run.execution), ..**run })
    }
}

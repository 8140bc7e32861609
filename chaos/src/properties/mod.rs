//! The general properties of a run.
//!
//! One property is one file: its `PROPERTY` has the name, what it demands and the paper that
//! defines it, and its check stands below. To add one, write such a file and add it to the two
//! lists here. A property that only makes sense for one system belongs to that system's crate; see
//! [`chaos_property`] for the contract.

mod agreement;
pub(crate) mod assertions;
mod availability;
mod commit_rule;
mod connections;
mod efficiency;
mod election_safety;
mod evidence;
mod fate;
pub(crate) mod health;
pub(crate) mod invariants;
mod last_reads;
mod leader_append_only;
mod leader_completeness;
mod leadership;
mod lease_exclusive;
mod lease_fencing;
pub(crate) mod linearizable;
mod log;
mod log_durability;
mod log_matching;
mod no_crash;
mod offsets;
mod one_leader;
mod one_value;
mod promises;
mod property;
mod queue;
mod recovery;
pub(crate) mod refusals;
mod same_answer;
pub(crate) mod same_set;
mod same_sum;
mod script;
mod settled;
mod stability;
mod state_machine_safety;
mod termination;
mod test_commands;
mod validity;

pub use property::Property;

use chaos_property::Definition;

/// The general properties, in the order in which they are reported.
const GENERAL: &[&Definition] = &[
    &linearizable::PROPERTY,
    &election_safety::PROPERTY,
    &leader_append_only::PROPERTY,
    &log_matching::PROPERTY,
    &leader_completeness::PROPERTY,
    &state_machine_safety::PROPERTY,
    &commit_rule::PROPERTY,
    &no_crash::PROPERTY,
    &recovery::PROPERTY,
    &availability::PROPERTY,
    &leadership::PROPERTY,
    &one_leader::PROPERTY,
    &one_value::PROPERTY,
    &agreement::PROPERTY,
    &validity::PROPERTY,
    &termination::PROPERTY,
    &stability::PROPERTY,
    &script::PROPERTY,
    &lease_exclusive::PROPERTY,
    &lease_fencing::PROPERTY,
    &same_answer::PROPERTY,
    &same_set::PROPERTY,
    &same_sum::PROPERTY,
    &offsets::PROPERTY,
    &efficiency::PROPERTY,
    &queue::DELIVERY,
    &queue::ONCE,
    &queue::ORDER,
    &promises::PROPERTY,
    &log_durability::PROPERTY,
    &health::PROPERTY,
    &invariants::PROPERTY,
    &assertions::PROPERTY,
    &test_commands::PROPERTY,
    &refusals::PROPERTY,
];

//! The general properties of a run.
//!
//! One property is one file: its `PROPERTY` has the name, what it demands and the paper that defines it, and its check
//! stands below. To add one, write such a file, give it a row in `check/checks.rs`, and add its name to [`chaos_plan::property`].
//! A property that only makes sense for one system belongs to that system's crate; see [`chaos_property`] for the contract.

pub(crate) mod agreement;
pub(crate) mod assertions;
pub mod availability;
pub(crate) mod confirmation;
mod connections;
pub(crate) mod consistency;
pub(crate) mod efficiency;
pub(crate) mod election_safety;
mod excuses;
pub(crate) mod flaws;
pub(crate) mod health;
pub(crate) mod invariants;
mod last_reads;
pub(crate) mod leadership;
pub(crate) mod lease_exclusive;
pub(crate) mod lease_fencing;
pub(crate) mod linearizable;
pub(crate) mod locks;
pub(crate) mod measure;
pub(crate) mod no_crash;
pub(crate) mod offsets;
pub(crate) mod one_leader;
pub(crate) mod one_value;
pub mod overlap;
pub(crate) mod queue;
pub(crate) mod recovery;
pub(crate) mod refusals;
pub(crate) mod same_answer;
pub(crate) mod same_set;
pub(crate) mod same_sum;
pub(crate) mod script;
mod settled;
pub(crate) mod stability;
pub(crate) mod suite;
pub(crate) mod termination;
pub(crate) mod test_commands;
pub(crate) mod transfers;
pub(crate) mod validity;
mod wrong_read;

pub use chaos_plan::property::Property;

//! Experiments answer questions about a run by executing further plans. Each such execution is called a **trial**.
//!
//! | question | module |
//! | --- | --- |
//! | Did the program cause a violation, or the test itself? | `excuses`, `jobs`, [`control`] |
//! | Would the checks notice a loss of data? | [`wipe`] |
//! | How long are the longest values that the program stores? | [`values`] |
//! | Is a cluster that stopped serving slow to fail over, or stuck? | `drill` |
//! | Is the system as fast as before the faults? | `throughput` |
//! | Does output buffering hide a forbidden log line? | `terminal` |
//! | Is a verdict unknown only because of a stall or a failed boot? | `repetition` |
//! | What must work again, if a fault preceded the baseline? | `baseline` |
//! | Has the run exceeded a lifetime, a quota or a rate limit? | `limits` |
//! | Which faults does a failure need? | [`needs`] |
//! | Is a failure a known finding that the workload accepts? | `acceptance` |
//! | Does a timeout only repeat a known finding? | `known` |
//! | How often does a failure occur, and is it fixed? | [`measurement`], [`verification`] |
//! | What is the verdict of a run, given all that? | [`examine`] |
//!
//! An experiment does no I/O and reads no clock. It is written as an `async` function that asks a [`Lab`] for trials, and the
//! compiler turns that into a state machine. There is no async runtime. A scheduler takes the trials from an [`Experiment`],
//! executes them, and hands back the results; a unit test supplies made-up results.
//!
//! Three rules hold for all experiments:
//!
//! * A trial adds evidence and never replaces any. Each is checked and logged, and one with a new failure is kept.
//! * Budgets count trials or [work](WorkBudget), and results are read in the order of the trials. So a conclusion depends neither on the
//!   speed of the machine nor on the number of its CPUs.
//! * An experiment that is stopped from outside concludes that it is unfinished.

mod acceptance;
mod baseline;
mod budget;
pub mod control;
mod drill;
mod excuses;
pub mod growth;
mod jobs;
mod known;
mod lab;
pub(crate) mod limits;
pub mod measurement;
mod needed_faults;
pub mod needs;
mod rate;
mod repetition;
mod spent;
mod terminal;
#[cfg(test)]
mod tests;
mod throughput;
pub mod values;
pub mod vary;
mod verdict;
pub mod verification;
pub mod wipe;
mod witness;

pub use budget::{Cost, WorkBudget};
pub use jobs::Watch;
pub use lab::{Conclusion, Context, Experiment, Lab, Logged, Purpose, Trial, TrialId};
pub use needed_faults::NeededFaults;
pub use rate::Rate;
pub use repetition::is_only_stalled;
pub use spent::{Probe, Spent};
pub use throughput::backlog_pace;
pub(crate) use throughput::median_latency;
pub use verdict::{Examined, examine};
pub use witness::Witness;

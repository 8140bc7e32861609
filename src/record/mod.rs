//! The record of a campaign: what it set out to run, each run, the totals, and the conclusions.
//!
//! Each file imports only from those before it: `memory`, `start`, `cases`, `run`, `totals`, `diagnostics`, `end`, `findings`,
//! `night`, `event`.
//! [`stored`] converts the records from and to their files.

pub mod cases;
mod diagnostics;
mod end;
mod event;
mod findings;
mod memory;
mod night;
mod run;
mod start;
pub mod stored;
mod totals;
mod variants;

pub use chaos::check::Status;
pub use chaos::experiment::Rate;
pub use diagnostics::Reported;
pub use end::{CampaignEnd, Expectation, Listings, MarkCount, NotReproduced, Recurrence};
pub use event::{CampaignEvent, Sink};
pub use findings::{Finding, FixVerdict, Fixed, State};
pub use memory::{KnownFinding, Memory, Remembered, Speed};
pub use night::{Life, Night, Slowdown, Tracked};
pub use run::{
    Cause, Control, Coverage, FaultCounts, Injections, OperationCounts, Remark, RunRecord, Service,
    Services, ShrunkRun, VictimRoles,
};
pub use start::{
    CampaignKind, CampaignStart, Marks, Regression, SavedFailure, SavedFinding, Tried,
    VerificationStart, WorkloadStart,
};
pub use totals::{Cluster, Group, Runs, Spans, Tally, TotalCosts, Verdicts};

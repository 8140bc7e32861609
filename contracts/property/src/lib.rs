//! The contract between a property and the runs that it judges.
//!
//! A property is a [`Definition`]: its name, what it demands, and a check, which is a pure function
//! from a [`Run`] to a [`Verdict`]. The general ones are part of the tool, in `chaos/check/src/properties`. A
//! property that only makes sense for one system stands in that system's crate, which lists it in a
//! `PROPERTIES` constant; `src/targets.rs` of the tool adds these lists.
//!
//! A run's [`Execution`] holds the evidence as it was recorded, and its [`Timeline`] the same
//! evidence by client operation and by node.

mod exactness;
mod execution;
mod punctuality;
pub mod testing;
mod timeline;
mod verdict;

pub use exactness::{Exactness, ProgramFile, Repeat};
pub use execution::{
    Crash, Drop, Execution, FaultDetail, FaultRecord, MessageRecord, Messages, NodeRecord, Phases,
    ScriptEnd, ScriptFailure, Skipped, TraceHash, Traced, Traffic, given_up,
};
#[doc(hidden)]
pub use punctuality::WAITS_PER_OPERATION;
pub use punctuality::{OVERLOADED, is_late};
pub use timeline::{Operation, Outage, OutageKind, RoleSpan, STOPPED, Timeline};
pub use verdict::{Cycle, Evidence, Fact, Verdict};

use chaos_checker::Budget;
use chaos_node::{Nanos, NodeId, Value};

/// A property that a run can be checked for.
pub struct Definition {
    /// The name in workloads and reports, such as `election-safety`.
    pub name: &'static str,
    /// What it says, in a line.
    pub about: &'static str,
    /// What it demands, in a sentence for newcomers.
    pub demands: &'static str,
    /// The paper and section that define it; empty if there is none.
    pub source: &'static str,
    /// Whether it demands that something happens in time. A run that was cut short cannot violate
    /// such a property.
    pub timed: bool,
    /// Judges a run.
    pub check: fn(&Run<'_>) -> Verdict,
}

/// A run to judge.
#[derive(Clone, Copy)]
pub struct Run<'a> {
    /// What happened.
    pub execution: &'a Execution,
    /// The same by client operation and by node.
    pub timeline: &'a Timeline<'a>,
    /// What the workload states.
    pub terms: Terms<'a>,
    /// How much work a search may take. Checks in linear time ignore it.
    pub budget: &'a Budget<'a>,
}

impl Run<'_> {
    /// The time at which the cluster must have settled: the workload's `settle` after the last fault.
    /// The network is whole since then and stays so.
    ///
    /// # Errors
    /// If the run cannot show the state at that time, with the reason.
    pub fn settled(&self) -> Result<Nanos, String> {
        let time = self.end_of_settle()?;
        if is_late(self.execution, self.terms.settle) {
            return Err(OVERLOADED.to_owned());
        }
        Ok(time)
    }

    /// The same time, even if the machine was overloaded.
    #[doc(hidden)]
    pub fn end_of_settle(&self) -> Result<Nanos, String> {
        let Some(healed) = self.execution.phases.healed else {
            return Err("the faults never ended".to_owned());
        };
        let time = healed + self.terms.settle;
        if self.execution.phases.end < time {
            return Err("the run ended before the time to settle was over".to_owned());
        }
        Ok(time)
    }

    /// The nodes that had not crashed by this time.
    pub fn alive(&self, time: Nanos) -> impl Iterator<Item = NodeId> {
        let nodes = (1..).map(NodeId).zip(&self.execution.nodes);
        let alive = move |node: &NodeRecord| node.crashed.as_ref().is_none_or(|c| c.time > time);
        nodes.filter(move |(_, node)| alive(node)).map(|(id, _)| id)
    }
}

/// The settings of a workload that checks depend on.
#[derive(Clone, Copy, Debug, Default)]
pub struct Terms<'a> {
    /// How long elections may take after the last fault.
    pub settle: Nanos,
    /// How long the cluster may take to serve again after that.
    pub recovery: Nanos,
    /// How long a healthy and connected majority may take to elect a leader while other faults last.
    /// Nothing is demanded if the network itself loses messages.
    pub failover: Option<Nanos>,
    /// How long clients wait for the result of an operation.
    pub operation: Nanos,
    /// How many changes of leader a minute are allowed, if the workload says so.
    pub leader_changes: Option<u32>,
    /// How many messages nodes may send to each other for an operation, if the workload says so.
    pub messages_per_operation: Option<u32>,
    /// The keys that are read at the end.
    pub final_reads: &'a [Value],
    /// The name of the sequential specification.
    pub model: &'a str,
    /// The operations that the specification does not know.
    pub unmodelled: &'a [String],
}

//! The safety properties of consensus: replicated logs, votes and other promises.
//!
//! Each reads every observation of a run, so all profiles optimize them. `chaos-check` lists them with the other properties.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

pub mod amounts;
pub mod commit_rule;
pub mod evidence;
mod fate;
pub mod leader_append_only;
pub mod leader_completeness;
mod log;
pub mod log_durability;
pub mod log_matching;
pub mod promises;
pub mod state_machine_safety;

#[cfg(test)]
fn judge(
    property: &chaos_property::Definition,
    execution: &chaos_property::Execution,
) -> chaos_property::Verdict {
    let (plan, timeline) = (chaos_plan::testing::plan(), &chaos_property::Timeline::of(execution));
    (property.check)(&chaos_property::Run {
        execution,
        timeline,
        terms: plan.terms(),
        budget: &Default::default(),
    })
}

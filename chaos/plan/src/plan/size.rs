//! The size of a plan, by which shrinking compares counterexamples.

use super::Plan;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The size of a plan: how many operations, faults, nodes and so on a reader of the counterexample has to follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Size {
    /// The number of operations of clients and of the script, without the final reads.
    pub operations: usize,
    /// The number of faults. Each node killed and each partition made in the final tests of serving counts as one.
    pub faults: usize,
    /// The number of steps of the script.
    #[serde(default, skip_serializing_if = "no_steps")]
    pub steps: usize,
    pub nodes: u16,
    pub clients: usize,
    pub duration: Nanos,
    /// Whether a program requests the steps, which are then not counted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_scenario: bool,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn no_steps(steps: &usize) -> bool {
    *steps == 0
}

impl Size {
    /// Whether a person can follow a counterexample of this size.
    pub fn is_readable(&self) -> bool {
        self.operations <= 10 && self.faults <= 3
    }

    /// Measures a plan. A loop's body counts once, plus one step for `repeat`. A burst of equal sends is one step.
    pub fn of(plan: &Plan) -> Size {
        let parts = plan.folded_round();
        let is_loop = parts.iter().map(|part| part.len()).sum::<usize>() < plan.script().len();
        let plan = if is_loop { &plan.clone().with_script(parts.concat()) } else { plan };
        // Idle clients are not counted: shrinking may have to keep them, because a client's index seeds its choices.
        let busy = plan.load.clients.iter().filter(|client| !client.operations.is_empty()).count();
        let (has_steps, is_scenario) = (!plan.script().is_empty(), plan.scenario().is_some());
        Size {
            operations: plan.operations().count() + if is_scenario { 0 } else { plan.submitted() },
            faults: plan.all_faults().count() + plan.drill().len() + plan.tour().len(),
            steps: parts.len() + usize::from(is_loop),
            nodes: plan.nodes,
            clients: if has_steps || plan.submitted() > 0 { plan.load.clients.len() } else { busy },
            duration: plan.schedule.duration,
            is_scenario,
        }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Size { operations, faults, steps, nodes, clients, is_scenario, duration: _ } = self;
        let s = |number: usize| if number == 1 { "" } else { "s" };
        let (events, kind) = if *steps > 0 { (*steps, "step") } else { (*faults, "fault") };
        let plural = s(usize::from(*nodes));
        if *is_scenario {
            write!(f, "the scenario on {nodes} node{plural}")?;
            return if *operations == 0 {
                Ok(())
            } else {
                write!(f, ", with {operations} further operation{}", s(*operations))
            };
        }
        // Do not print "0 operations": chaos still sends its own before and after the faults, which are not counted.
        if (*operations, *clients) == (0, 0) {
            return write!(f, "{events} {kind}{} and {nodes} node{plural}", s(events));
        }
        write!(
            f,
            "{operations} operation{} and {events} {kind}{}, {clients} client{} and {nodes} node{plural}",
            s(*operations),
            s(events),
            s(*clients),
        )
    }
}

//! Health: once all faults are over, every container becomes healthy again.
//!
//! The backend runs the health checks at the end of a run, and adds a note with the result to the trace of each node.

use super::evidence::At;
use chaos_node::Observation;
use chaos_property::{Definition, Fact, OVERLOADED, Run, Traced, Verdict, is_late};

/// The topic of a note about a healthy node.
pub const HEALTHY: &str = "healthy";
/// The topic of a note that says why a node is not healthy.
pub const UNHEALTHY: &str = "unhealthy";
/// The topic of a note about an exit that is no crash.
pub const EXITED: &str = "exit";

pub(super) static PROPERTY: Definition = Definition {
    name: "health",
    about: "every container is healthy again once faults are over",
    demands: "Within `recovery` after the last fault, every container that is no job must pass its health check, \
        and run, listen and poll as it did before the faults.",
    source: "",
    timed: true,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    let Some(healed) = run.execution.phases.healed else {
        return Verdict::Unknown("the faults never ended".to_owned());
    };
    let notes = |wanted: &str| -> Vec<(&Traced, &String)> {
        let later = run.execution.trace.iter().filter(|traced| traced.time >= healed);
        let notes = later.filter_map(|traced| match &traced.observation {
            Observation::Note { topic, text } if topic == wanted => Some((traced, text)),
            _ => None,
        });
        notes.collect()
    };
    let (unhealthy, allowed) = (notes(UNHEALTHY), run.terms.settle + run.terms.recovery);
    let Some((first, reason)) = unhealthy.first() else {
        return match notes(HEALTHY).len() == run.execution.nodes.len() {
            true => Verdict::Valid,
            false => Verdict::Unknown("the health of some nodes was not checked".to_owned()),
        };
    };
    if is_late(run.execution, allowed) {
        return Verdict::Unknown(format!(
            "{} was not healthy in time, but {OVERLOADED}",
            first.node
        ));
    }
    let waited = At(first.time.saturating_sub(healed));
    let summary = format!("{} was not healthy {waited} after the last fault: {reason}", first.node);
    let mut facts = vec![Fact::at(healed, "all faults were over".to_owned())];
    facts.extend(unhealthy.iter().map(|(traced, reason)| traced.fact((*reason).clone())));
    Verdict::refuted("unhealthy", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::{HEALTHY, PROPERTY, UNHEALTHY};
    use crate::testing::{invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::{Nanos, NodeId, Observation};
    use chaos_property::{Execution, NodeRecord, OVERLOADED, Phases, Traced};

    /// Two nodes, whose faults end at 1 s. Each note has its second.
    fn ended(notes: [(u64, &str); 2]) -> Execution {
        let note = |((second, topic), node): ((u64, &str), u16)| {
            let (time, text) = (Nanos::from_secs(second), "its check failed".to_owned());
            let observation = Observation::Note { topic: topic.to_owned(), text };
            Traced { time, node: NodeId(node), clock: time, observation }
        };
        Execution {
            trace: notes.into_iter().zip(1..).map(note).collect(),
            nodes: vec![NodeRecord::default(); 2],
            phases: Phases { healed: Some(Nanos::from_secs(1)), ..Phases::default() },
            ..Execution::default()
        }
    }

    #[test]
    fn every_node_must_be_healthy_after_the_faults() {
        let check = |execution: Execution| judge(&PROPERTY, &plan(), &execution);
        is_valid(&check(ended([(2, HEALTHY), (2, HEALTHY)])));
        let early = ended([(0, HEALTHY), (2, HEALTHY)]);
        is_unknown(&check(early), "the health of some nodes was not checked");
        let sick = ended([(2, HEALTHY), (4, UNHEALTHY)]);
        let summary = invalid(check(sick.clone())).summary;
        assert!(summary.starts_with("n2 was not healthy"), "{summary}");
        assert!(summary.ends_with("its check failed"), "{summary}");
        let late = check(Execution { lag: Nanos::from_secs(9), ..sick });
        is_unknown(&late, &format!("n2 was not healthy in time, but {OVERLOADED}"));
    }
}

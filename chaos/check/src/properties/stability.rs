//! Stability: leadership does not change more often than the workload allows. Each time that a node
//! becomes leader of a term counts, from the moment the cluster first serves until the faults are
//! over.

use chaos_node::{Nanos, Role};
use chaos_property::{Definition, Fact, RoleSpan, Run, Timeline, Verdict};
use std::collections::BTreeSet;

pub(crate) static PROPERTY: Definition = Definition {
    name: "stability",
    about: "leadership does not change more often than stated",
    demands: "While faults are injected, the leader may change at most `leader_changes` times \
        a minute on average (60 by default).",
    source: "",
    timed: true,
    check,
};

/// Changes per minute if the workload states none.
const LIMIT: u32 = 60;
/// How many changes become facts of a violation.
const SHOWN: usize = 8;

fn check(run: &Run<'_>) -> Verdict {
    let phases = run.execution.phases;
    let (Some(ready), Some(healed)) = (phases.ready, phases.healed) else {
        return Verdict::Unknown("the faults never ended".to_owned());
    };
    if run.timeline.roles.is_empty() {
        return Verdict::Unknown("no node reported its role".to_owned());
    }
    let time = healed.saturating_sub(ready);
    let elected = elections(run.timeline, ready, healed);
    let limit = run.terms.leader_changes.unwrap_or(LIMIT);
    let allowed = u64::from(limit) * time.0 / Nanos::from_secs(60).0;
    if elected.len() as u64 <= allowed.max(1) {
        return Verdict::Valid;
    }
    let summary = format!(
        "leadership changed {} times in {:.1} s, {limit} changes per minute are allowed",
        elected.len(),
        time.as_secs_f64()
    );
    let fact = |span: &&RoleSpan| {
        Fact::of(span.node, span.from, format!("became leader in term {}", span.term))
    };
    let facts = elected.iter().rev().take(SHOWN).map(fact).collect();
    Verdict::refuted("too-many-leader-changes", summary, facts)
}

/// Each time that a node became leader of a term.
fn elections<'a>(timeline: &'a Timeline<'_>, from: Nanos, to: Nanos) -> Vec<&'a RoleSpan> {
    let mut seen = BTreeSet::new();
    let led = timeline.roles.iter().filter(|span| span.role == Role::Leader && span.from <= to);
    led.filter(|span| seen.insert((span.node, span.term)) && span.from > from).collect()
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Trace, invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::Nanos;

    use chaos_property::Execution;

    /// `changes` of leader within a second.
    fn run(changes: u64) -> Execution {
        let mut trace = Trace::new();
        for term in 1..=changes {
            trace.leads(1 + (term % 2) as u16, term).leads(1 + (term % 2) as u16, term);
        }
        let mut execution = trace.execution(2);
        execution.phases.ready = Some(Nanos::ZERO);
        execution.phases.healed = Some(Nanos::from_secs(1));
        execution
    }

    #[test]
    fn the_limit_may_be_reached() {
        let plan = plan().edited(|new| new.oracle.leader_changes = Some(240));
        is_valid(&judge(&PROPERTY, &plan, &run(4)));
        invalid(judge(&PROPERTY, &plan, &run(5)));
    }

    #[test]
    fn changes_above_the_limit_are_counted() {
        let violation = invalid(judge(&PROPERTY, &plan(), &run(12)));
        let wanted = "leadership changed 12 times in 1.0 s, 60 changes per minute are allowed";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn a_run_without_an_end_decides_nothing() {
        is_unknown(&judge(&PROPERTY, &plan(), &Execution::default()), "the faults never ended");
    }
}

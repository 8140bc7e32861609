//! Validity of an election by rank: after elections the live node with the highest id leads, and no
//! other (Garcia-Molina 1982; Chang & Roberts 1979).

use super::settled;
use chaos_plan::facts::{RecordedRun, stored};
use chaos_plan::quantities::term;
use chaos_property::{Definition, Fact, RoleSpan, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "validity",
    about: "after elections the live node with the highest id leads",
    demands: "At the deadline of `termination`, the live node with the \
        highest id must lead, and no other.",
    source: "Garcia-Molina 1982; Chang & Roberts 1979",
    timed: true,
    check: |run| stored::with_facts(run, check),
};

pub(crate) fn check(run: &RecordedRun<'_>) -> Verdict {
    let view = match settled::view(run) {
        Ok(view) => view,
        Err(reason) => return Verdict::Unknown(reason),
    };
    if view.roles().is_empty() {
        return Verdict::Unknown("no node reported its role".to_owned());
    }
    let Some(highest) = view.nodes.keys().next_back() else {
        return Verdict::Unknown("no node was alive".to_owned());
    };
    let leaders = view.leaders();
    if !leaders.is_empty() && leaders.iter().all(|span| span.node == *highest) {
        return Verdict::Valid;
    }
    let names: Vec<String> = leaders.iter().map(|span| span.node.to_string()).collect();
    let names = if names.is_empty() { "no node".to_owned() } else { names.join(" and ") };
    let summary = format!(
        "{names} led when the time for elections was over, but {highest} was the highest live node"
    );
    let led =
        |span: &&RoleSpan| Fact::of(span.node, span.from, format!("led{}", term("in", span.term)));
    let facts = leaders.iter().map(led).chain([view.deadline()]).collect();
    Verdict::refuted("wrong-leader", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Trace, invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::Nanos;
    use chaos_property::Crash;

    #[test]
    fn the_highest_leads() {
        let mut trace = Trace::new();
        trace.leads(1, 1).follows(1, 2).leads(3, 2).follows(2, 2);
        is_valid(&judge(&PROPERTY, &plan(), &trace.execution(3)));
    }

    #[test]
    fn a_lower_node_must_not_lead_alone_nor_beside_the_highest() {
        let mut trace = Trace::new();
        trace.leads(2, 1).follows(3, 1);
        let violation = invalid(judge(&PROPERTY, &plan(), &trace.execution(3)));
        let wanted =
            "n2 led when the time for elections was over, but n3 was the highest live node";
        assert_eq!(violation.summary, wanted);
        trace.leads(3, 2);
        invalid(judge(&PROPERTY, &plan(), &trace.execution(3)));
    }

    #[test]
    fn a_crashed_node_does_not_count() {
        let mut trace = Trace::new();
        trace.leads(2, 1);
        let mut execution = trace.execution(3);
        let crash = Crash { time: Nanos(1), status: String::new(), last_words: String::new() };
        execution.nodes[2].crashed = Some(crash);
        is_valid(&judge(&PROPERTY, &plan(), &execution));
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(
            &judge(&PROPERTY, &plan(), &Trace::new().execution(3)),
            "no node reported its role",
        );
    }
}

//! Election safety (Raft §5.2, figure 3): at most one leader can be elected in a given term.
//!
//! Every node that ever led in a term counts, however briefly: no second node may lead in that term, even after the first one died.
//! If a node dies before it reports its election, the check may miss a violation, but it never reports a false one.
//!
//! Term 0 means that a system has no terms, or does not report them. If a server's log really states term 0, a note in the trace says so.

use chaos_logs::election::{AMBIGUOUS_TERM, TERM_ZERO};
use chaos_node::{Observation, Role};
use chaos_property::{Definition, Fact, RoleSpan, Run, Timeline, Traced, Verdict};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "election-safety",
    about: "at most one leader per term",
    demands: "A term may have at most one leader: with two, both could accept writes that \
        contradict each other.",
    source: "Raft §5.2",
    timed: false,
    check: with_notes,
};

fn with_notes(run: &Run<'_>) -> Verdict {
    let verdict = check(run.timeline);
    let lacks_term = |span: &RoleSpan| span.role == Role::Leader && span.term == 0;
    if matches!(verdict, Verdict::Invalid(_)) || !run.timeline.roles.iter().any(lacks_term) {
        return verdict;
    }
    let mut first = None;
    for Traced { node, time, observation, .. } in &run.execution.trace {
        let Observation::Note { topic, text } = observation else { continue };
        let span = RoleSpan { node: *node, role: Role::Leader, term: 0, from: *time, to: *time };
        if topic == AMBIGUOUS_TERM {
            return Verdict::Unknown(text.clone());
        } else if topic == TERM_ZERO
            && let first = first.get_or_insert(span)
            && first.node != *node
        {
            return two_leaders(first, &span);
        }
    }
    if first.is_some() { Verdict::Valid } else { verdict }
}

fn check(timeline: &Timeline<'_>) -> Verdict {
    let mut leaders: BTreeMap<u64, &RoleSpan> = BTreeMap::new();
    let terms = || timeline.roles.iter().filter(|span| span.term > 0);
    for span in terms().filter(|span| span.role == Role::Leader) {
        let first = *leaders.entry(span.term).or_insert(span);
        if first.node != span.node {
            return two_leaders(first, span);
        }
    }
    let has_leader = timeline.roles.iter().any(|span| span.role == Role::Leader);
    match (timeline.roles.is_empty(), terms().next()) {
        (true, _) => Verdict::Unknown("no node reported its role".to_owned()),
        (false, None) => Verdict::Unknown("no node reported a term above 0: check the group of `leader`, or the `term` of `status`".to_owned()),
        _ if has_leader && leaders.is_empty() => Verdict::Unknown("no leader reported its own term: add `leader`, or remove the term from `follows`".to_owned()),
        (false, Some(_)) => Verdict::Valid,
    }
}

fn two_leaders(first: &RoleSpan, second: &RoleSpan) -> Verdict {
    let term = first.term;
    let summary =
        format!("{} and {} were both elected leader in term {term}", first.node, second.node);
    let elected =
        |span: &RoleSpan| Fact::of(span.node, span.from, format!("became leader in term {term}"));
    Verdict::refuted("two-leaders-in-a-term", summary, vec![elected(first), elected(second)])
}

#[cfg(test)]
mod tests {
    use crate::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_node::NodeId;
    use chaos_property::{Timeline, Verdict};

    fn check(trace: &Trace) -> Verdict {
        super::check(&Timeline::of(&trace.execution(5)))
    }

    #[test]
    fn one_leader_a_term_is_fine_even_if_it_says_so_twice() {
        let mut trace = Trace::new();
        trace.leads(1, 1).leads(2, 2).leads(2, 2).restored(2).leads(1, 3);
        is_valid(&check(&trace));
    }

    #[test]
    fn two_leaders_in_one_term_are_named_with_their_times() {
        let mut trace = Trace::new();
        trace.leads(1, 1).leads(3, 4).follows(3, 4).leads(5, 4);
        let violation = invalid(check(&trace));
        assert_eq!(violation.summary, "n3 and n5 were both elected leader in term 4");
        let nodes: Vec<_> = violation.facts.iter().map(|fact| fact.node).collect();
        assert_eq!(nodes, [Some(NodeId(3)), Some(NodeId(5))]);
        assert_eq!(violation.time, Some(violation.facts[1].time));
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(&check(&Trace::new()), "no node reported its role");
    }
}

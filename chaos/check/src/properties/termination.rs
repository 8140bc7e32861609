//! Termination: every election ends within the stated time after the last fault, with a leader and
//! without candidates (Garcia-Molina 1982, assertion 2).

use super::settled;
use chaos_consensus::evidence::{At, named};
use chaos_logs::election::presumes_leaders;
use chaos_node::{NodeId, Role};
use chaos_plan::facts::{RecordedRun, stored};
use chaos_plan::plan::{Plan, Property};
use chaos_property::{Definition, Fact, RoleSpan, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "termination",
    about: "every election ends in time once faults are over",
    demands: "Every election must end with a leader, within `settle` after the last fault if that key is set. \
        Your own servers must end with exactly one leader.",
    source: "Garcia-Molina 1982, assertion 2",
    timed: true,
    check: |run| stored::with_facts(run, |run| check(None, run)),
};

/// The plan says how much the user's server reports.
pub(crate) fn check(plan: Option<&Plan>, run: &RecordedRun<'_>) -> Verdict {
    let server = plan.and_then(|plan| plan.target.server());
    let winners_are_silent = server.is_some_and(presumes_leaders);
    let view = match settled::view(run) {
        Ok(view) => view,
        Err(reason) => return Verdict::Unknown(reason),
    };
    let roles = view.roles();
    // Many followers log nothing, but a leader would have.
    let logs_elections =
        server.is_some_and(|server| server.leader.is_some() && server.status.is_none());
    if view.nodes.is_empty() && server.is_some() {
        return Verdict::Unknown("no node was left to lead".to_owned());
    } else if roles.is_empty() && (!logs_elections || run.timeline.roles.is_empty()) {
        return Verdict::Unknown("no node reported its role".to_owned());
    }
    // Two leaders violate `agreement` too, which has the id that workloads may accept.
    let is_covered = plan.is_some_and(|plan| plan.oracle.checks.contains(&Property::AGREEMENT));
    if server.is_some() && !is_covered && view.leaders().len() > 1 {
        return split_brain(&view);
    }
    let candidates: Vec<_> = roles.iter().filter(|span| span.role == Role::Candidate).collect();
    if candidates.is_empty() && !view.leaders().is_empty() {
        return Verdict::Valid;
    }
    let mut followed = view.nodes.values().filter_map(|it| it.leader?.what);
    let is_silent = |node: &NodeId| view.nodes.get(node).is_some_and(|it| it.role.is_none());
    if winners_are_silent && let Some(node) = followed.find(is_silent) {
        return Verdict::Unknown(format!(
            "nodes still follow {node}, but nothing says whether it leads again since its restart: add `leader` or `status`"
        ));
    }
    let (flaw, summary) = match candidates.is_empty() {
        true => ("no-leader", "no node led when the time for elections was over".to_owned()),
        false => {
            let nodes: Vec<String> = candidates.iter().map(|span| span.node.to_string()).collect();
            let nodes = nodes.join(", ");
            let summary =
                format!("{nodes} still stood for election when the time for elections was over");
            ("endless-election", summary)
        }
    };
    let stood = |span: &&&RoleSpan| {
        let text = format!("became candidate in term {} and remained so", span.term);
        Fact::of(span.node, span.from, text)
    };
    let facts = candidates.iter().map(stood).chain([view.deadline()]).collect();
    Verdict::refuted(flaw, summary, facts)
}

fn split_brain(view: &settled::View<'_>) -> Verdict {
    let leaders = view.leaders();
    let names = named(leaders.iter().map(|span| span.node));
    let summary = format!(
        "{names} still led at {}, after all faults were over. If one has stepped down, `steps_down` or `status` misses how it says so",
        At(view.deadline().time)
    );
    let elected = |span: &&RoleSpan| {
        Fact::of(span.node, span.from, "became leader, and never stepped down".to_owned())
    };
    Verdict::refuted(
        "split-brain",
        summary,
        leaders.iter().map(elected).chain([view.deadline()]).collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Trace, invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::{Observation, Role};

    const CANDIDATE: Observation = Observation::Role { role: Role::Candidate, term: 2 };

    #[test]
    fn an_election_that_is_over_is_fine() {
        let mut trace = Trace::new();
        trace.reports(2, CANDIDATE).leads(2, 2).follows(1, 2);
        is_valid(&judge(&PROPERTY, &plan(), &trace.execution(2)));
    }

    #[test]
    fn an_election_that_goes_on_is_found() {
        let mut trace = Trace::new();
        trace.leads(1, 1).reports(2, CANDIDATE);
        let violation = invalid(judge(&PROPERTY, &plan(), &trace.execution(2)));
        let wanted = "n2 still stood for election when the time for elections was over";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn a_cluster_without_a_leader_is_found() {
        let mut trace = Trace::new();
        trace.follows(1, 1).follows(2, 1);
        let violation = invalid(judge(&PROPERTY, &plan(), &trace.execution(2)));
        assert_eq!(violation.summary, "no node led when the time for elections was over");
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(
            &judge(&PROPERTY, &plan(), &Trace::new().execution(2)),
            "no node reported its role",
        );
    }
}

//! Agreement: after elections all live nodes follow the same leader (Garcia-Molina, *Elections in a
//! Distributed Computing System*, 1982, assertion 1). A node that knows no leader disagrees with
//! one that does.

use super::settled;
use chaos_logs::election::STEADY;
use chaos_node::{NodeId, Observation};
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{RecordedRun, stored};
use chaos_property::{Definition, Fact, Traced, Verdict};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "agreement",
    about: "after elections all live nodes follow the same leader",
    demands: "At the deadline of `termination`, all live nodes must follow the same leader.",
    source: "Garcia-Molina 1982, assertion 1",
    timed: true,
    check: |run| stored::with_facts(run, check),
};

pub(crate) fn check(run: &RecordedRun<'_>) -> Verdict {
    let view = match settled::view(run) {
        Ok(view) => view,
        Err(reason) => return Verdict::Unknown(reason),
    };
    if let Some((traced, wait)) = Samples::of(run.execution, Stage::Election)
        && traced.time < wait.settled + STEADY
    {
        let last = traced.time.saturating_sub(STEADY * 5).max(wait.began + STEADY)..=traced.time;
        let trace = || run.execution.trace.iter().filter(|it| last.contains(&it.time));
        if let Some(refuted) = view.nodes.keys().find_map(|node| alternation(*node, trace())) {
            return refuted;
        }
    }
    let mut followers: BTreeMap<Option<NodeId>, Vec<String>> = BTreeMap::new();
    for (node, settled) in &view.nodes {
        if let Some(said) = settled.leader {
            followers.entry(said.what).or_default().push(node.to_string());
        }
    }
    if followers.len() <= 1 {
        let silent = view.nodes.iter().find(|(_, settled)| settled.leader.is_none());
        return silent.map_or(Verdict::Valid, |(node, _)| Verdict::Unknown(silence(*node)));
    }
    let camp = |(leader, nodes): (&Option<NodeId>, &Vec<String>)| match leader {
        Some(leader) => format!("{} followed {leader}", nodes.join(", ")),
        None => format!("{} knew no leader", nodes.join(", ")),
    };
    let camps: Vec<String> = followers.iter().map(camp).collect();
    let summary = format!("after the time for elections {}", camps.join(", and "));
    let said = view.nodes.values().filter_map(|settled| settled.leader);
    let follows = said.map(|said| match said.what {
        Some(leader) => said.fact(format!("followed {leader} from now on")),
        None => said.fact("knew no leader from now on".to_owned()),
    });
    let facts = follows.chain([view.deadline()]).collect();
    Verdict::refuted("no-common-leader", summary, facts)
}

/// Rivals that both send heartbeats have all the followers in turn, so the nodes agree at most instants.
fn alternation<'a>(node: NodeId, trace: impl Iterator<Item = &'a Traced>) -> Option<Verdict> {
    const TURNS: usize = 3;
    let mut turns: BTreeMap<NodeId, Vec<Fact>> = BTreeMap::new();
    for traced in trace.filter(|it| it.node == node) {
        if let Observation::Follows { leader: Some(leader), .. } = traced.observation {
            turns.entry(leader).or_default().push(Fact::of(
                node,
                traced.time,
                format!("followed {leader}"),
            ));
        }
    }
    let mut rivals = turns.into_iter().filter(|(_, facts)| facts.len() >= TURNS);
    let ((one, first), (other, second)) = (rivals.next()?, rivals.next()?);
    let mut facts =
        Vec::from_iter([first, second].into_iter().flat_map(|it| it.into_iter().rev().take(TURNS)));
    facts.sort_by_key(|fact| fact.time);
    let summary = format!(
        "when the time for elections was over, {node} still alternated between the leaders {one} and {other}"
    );
    Some(Verdict::refuted("no-common-leader", summary, facts))
}

fn silence(node: NodeId) -> String {
    format!(
        "{node} has named no leader since its last start: either it has not learned of one, which violates `agreement`, or \
         `follows` misses how it says so. Check its log, or add `status`"
    )
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Trace, invalid, is_unknown, is_valid, judge, plan};

    #[test]
    fn a_node_may_change_its_leader_but_not_keep_alternating() {
        for (leaders, is_refuted) in [(&[2, 3, 2][..], false), (&[2, 3, 2, 3, 2, 3], true)] {
            let mut trace = crate::testing::Trace::new();
            for leader in leaders {
                trace.reports(
                    1,
                    super::Observation::Follows { leader: Some(super::NodeId(*leader)), term: 0 },
                );
            }
            assert_eq!(
                super::alternation(super::NodeId(1), trace.execution(3).trace.iter()).is_some(),
                is_refuted
            );
        }
    }

    #[test]
    fn only_the_last_leader_of_each_node_counts() {
        let mut trace = Trace::new();
        trace.takes(1, Some(2)).takes(2, Some(2)).takes(3, None);
        trace.takes(1, Some(3)).takes(2, Some(3)).takes(3, Some(3));
        is_valid(&judge(&PROPERTY, &plan(), &trace.execution(3)));
    }

    #[test]
    fn two_camps_are_named() {
        let mut trace = Trace::new();
        trace.takes(1, Some(2)).takes(2, Some(2)).takes(3, Some(3));
        let violation = invalid(judge(&PROPERTY, &plan(), &trace.execution(3)));
        let wanted = "after the time for elections n1, n2 followed n2, and n3 followed n3";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn a_node_without_a_leader_disagrees() {
        let mut trace = Trace::new();
        trace.takes(1, Some(2)).takes(2, Some(2)).takes(3, None);
        invalid(judge(&PROPERTY, &plan(), &trace.execution(3)));
    }

    #[test]
    fn silence_and_a_short_run_decide_nothing() {
        let mut trace = Trace::new();
        trace.takes(1, Some(1));
        is_unknown(
            &judge(&PROPERTY, &plan(), &trace.execution(2)),
            &super::silence(super::NodeId(2)),
        );
        let mut short = trace.execution(1);
        short.phases.healed = None;
        is_unknown(&judge(&PROPERTY, &plan(), &short), "the faults never ended");
    }
}

//! Leadership: a leader stays while it reaches a majority, and steps down if it does not.
//!
//! *It stays.* A node that returns from a partition must not depose a leader whose followers hear it.
//! Raft needs PreVote for that (thesis §9.6). The leader has led for the time of a `failover`, and in
//! that time a majority with it was healthy and connected. There are causes from before: a node with a
//! later term must be followed. So nothing is demanded if a node had reported such a term before that
//! time, or may have had no chance to report it because it died.
//!
//! *It steps down.* A leader that no majority can answer commits nothing, and clients that ask it get
//! no answer (CheckQuorum, thesis §6.2).

use super::connections::{Connections, Span};
use chaos_consensus::evidence::{At, named};
use chaos_node::{Nanos, Role};
use chaos_plan::plan::Plan;
use chaos_property::{Definition, Fact, RoleSpan, Run, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "leadership",
    about: "a leader stays while it reaches a majority, and steps down if it does not",
    demands: "A rejoining node must not depose a leader that reaches a majority, and \
        a leader that reaches no majority must step down.",
    source: "Ongaro 2014 §6.2, §9.6",
    timed: true,
    check: |run| check(run, &Connections::of(run), None),
};

pub(crate) const DEPOSED: &str = "leader-deposed";

/// `limit` replaces the time in which a leader must step down.
pub(crate) fn of_plan(plan: &Plan, run: &Run<'_>, limit: Option<Nanos>) -> Verdict {
    check(run, &Connections::of_plan(plan, run), limit)
}

fn check(run: &Run<'_>, connections: &Connections<'_>, limit: Option<Nanos>) -> Verdict {
    if run.timeline.roles.is_empty() {
        return Verdict::Unknown("no node reported its role".to_owned());
    }
    let Some(time) = run.terms.failover else { return Verdict::Valid };
    let mut leaders = run.timeline.roles.iter().filter(|span| span.role == Role::Leader);
    let alone =
        leaders.clone().find_map(|leader| alone(run, connections, leader, limit.unwrap_or(time)));
    alone
        .or_else(|| leaders.find_map(|leader| deposed(run, connections, leader, time)))
        .unwrap_or(Verdict::Valid)
}

/// The leader lost its office without a cause.
fn deposed(
    run: &Run<'_>,
    connections: &Connections<'_>,
    leader: &RoleSpan,
    time: Nanos,
) -> Option<Verdict> {
    let roles = &run.timeline.roles;
    let next = roles.iter().find(|span| span.node == leader.node && span.from == leader.to)?;
    if next.role == Role::Leader {
        return None;
    }
    // The first node in a later term is the cause.
    let later = roles.iter().filter(|span| span.term > leader.term).min_by_key(|span| span.from);
    let cause = later.filter(|span| span.from < leader.to);
    let began = cause.map_or(leader.to, |cause| cause.from);
    let since = began.saturating_sub(time);
    if since < leader.from {
        return None;
    }
    let nodes = connections.majority(Some(leader.node), (since, leader.to))?;
    // A candidate has won pre-votes. Any other node may have heard of the term from one that died.
    let by_candidate = cause.is_some_and(|cause| cause.role == Role::Candidate);
    let excused = cause.is_some_and(|cause| !connections.is_healthy(cause.node, (since, began)))
        || (!by_candidate && connections.has_restarted(|node| !nodes.contains(&node)));
    (!excused).then(|| without_cause(run, leader, cause, since, &named(&nodes)))
}

fn without_cause(
    run: &Run<'_>,
    leader: &RoleSpan,
    cause: Option<&RoleSpan>,
    since: Nanos,
    nodes: &str,
) -> Verdict {
    let RoleSpan { node: old, term, .. } = *leader;
    let mut elected = run.timeline.roles.iter().filter(|span| span.role == Role::Leader);
    let lost = match elected.find(|span| span.term > term) {
        Some(next) if next.node != old => {
            format!("{} took over from {old} at {}", next.node, At(next.from))
        }
        _ => format!("{old} lost its office at {}", At(leader.to)),
    };
    let summary = format!("{lost} although {nodes} were connected and {old} led them");
    let mut facts = vec![
        Fact::of(old, leader.from, format!("became leader in term {term}")),
        Fact::at(since, format!("from now on no fault disturbed {nodes}")),
        Fact::of(old, leader.to, "stepped down".to_owned()),
    ];
    facts.extend(cause.map(|cause| {
        let text = format!("entered term {}, as the first node", cause.term);
        Fact::of(cause.node, cause.from, text)
    }));
    Verdict::refuted(DEPOSED, summary, facts)
}

/// No majority could answer the leader, but it did not step down.
fn alone(
    run: &Run<'_>,
    connections: &Connections<'_>,
    leader: &RoleSpan,
    time: Nanos,
) -> Option<Verdict> {
    let struck = run.execution.faults.iter().filter_map(|fault| fault.applied);
    let mut starts = [leader.from].into_iter().chain(struck).filter(|from| *from >= leader.from);
    let RoleSpan { node, term, .. } = *leader;
    let since = starts.find(|from| {
        let span: Span = (*from, *from + time);
        // Answers that an earlier fault held back may still arrive after the cut.
        span.1 <= leader.to
            && connections.is_healthy(node, (from.saturating_sub(time), span.1))
            && connections.is_alone(node, span)
    })?;
    let until = since + time;
    let summary = format!(
        "{node} still led at {} although no majority could respond to it since {}",
        At(until),
        At(since)
    );
    let facts = vec![
        Fact::of(node, leader.from, format!("became leader in term {term}")),
        Fact::of(node, since, "was cut off from every majority from now on".to_owned()),
        Fact::of(node, until, "still led".to_owned()),
    ];
    Some(Verdict::refuted("leader-without-majority", summary, facts))
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{fault, invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::{Nanos, NodeId, Observation, Role};

    use chaos_property::{Execution, FaultRecord, NodeRecord, Phases, Traced, Verdict};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    /// Roles that five nodes report, each with its time, and faults. A failover takes half a second.
    fn run(roles: &[(u64, u16, Role, u64)], faults: &[FaultRecord]) -> Execution {
        let traced = |&(time, node, role, term): &(u64, u16, Role, u64)| {
            let observation = Observation::Role { role, term };
            Traced { time: MS(time), node: NodeId(node), clock: MS(time), observation }
        };
        Execution {
            trace: roles.iter().map(traced).collect(),
            faults: faults.to_vec(),
            nodes: vec![NodeRecord { starts: 1, ..NodeRecord::default() }; 5],
            phases: Phases { end: MS(9000), ..Phases::default() },
            ..Execution::default()
        }
    }

    fn check(roles: &[(u64, u16, Role, u64)], faults: &[FaultRecord]) -> Verdict {
        judge_with(&run(roles, faults))
    }

    fn judge_with(execution: &Execution) -> Verdict {
        judge(&PROPERTY, &plan().edited(|new| new.oracle.failover = Some(MS(500))), execution)
    }

    /// n5 returns at 1 s and takes over from n2.
    const RETURN: [(u64, u16, Role, u64); 4] = [
        (100, 2, Role::Leader, 1),
        (1010, 5, Role::Candidate, 2),
        (1020, 2, Role::Follower, 2),
        (1204, 5, Role::Leader, 2),
    ];

    fn isolated(node: u16, from: u64, to: u64) -> FaultRecord {
        let links: Vec<(u16, u16)> = (1..=5).filter(|n| *n != node).map(|n| (node, n)).collect();
        fault("partition", (from, to), &[node], &links)
    }

    #[test]
    fn a_node_that_returns_must_not_depose_the_leader() {
        let violation = invalid(check(&RETURN, &[isolated(5, 400, 1000)]));
        let wanted = "n5 took over from n2 at 1.204 s although n1, n2, n3 and n4 were connected and \
                      n2 led them";
        assert_eq!(violation.summary, wanted);
        assert_eq!(violation.flaw, "leader-deposed");
    }

    #[test]
    fn a_leader_of_a_disturbed_majority_may_change() {
        is_valid(&check(&RETURN, &[isolated(2, 400, 600)]));
        is_valid(&check(&RETURN, &[fault("slow", (400, 1000), &[3, 4, 5], &[])]));
    }

    #[test]
    fn a_new_leader_may_still_lose_to_an_older_rival() {
        let mut roles = RETURN;
        roles[0].0 = 511;
        is_valid(&check(&roles, &[]));
        let before = (90, 4, Role::Candidate, 2);
        is_valid(&check(&[&[before], &RETURN[..]].concat(), &[]));
    }

    #[test]
    fn a_node_that_was_paused_may_act_on_old_answers() {
        is_valid(&check(&RETURN, &[fault("pause", (400, 1000), &[5], &[])]));
    }

    #[test]
    fn a_node_that_died_may_know_a_term_that_it_never_reported() {
        let mut run = run(&[RETURN[0], RETURN[2]], &[isolated(5, 400, 1000)]);
        assert_eq!(
            invalid(judge_with(&run)).summary,
            "n2 lost its office at 1.020 s although n1, n2, n3 and n4 were connected and n2 led them"
        );
        run.nodes[4].starts = 2;
        is_valid(&judge_with(&run));
    }

    #[test]
    fn a_leader_without_a_majority_must_step_down() {
        let roles = |until| [(100, 2, Role::Leader, 1), (until, 2, Role::Follower, 1)];
        let faults = [isolated(2, 400, 1000)];
        let violation = invalid(check(&roles(900), &faults));
        let wanted =
            "n2 still led at 0.900 s although no majority could respond to it since 0.400 s";
        assert_eq!(violation.summary, wanted);
        let late = |lag| judge_with(&Execution { lag: MS(lag), ..run(&roles(900), &faults) });
        invalid(late(250));
        is_unknown(&late(251), "the machine was overloaded");
        is_valid(&check(&roles(899), &faults));
        is_valid(&check(&roles(900)[..1], &[isolated(2, 400, 899)]));
    }

    #[test]
    fn a_busy_machine_decides_nothing() {
        let busy = Execution { lag: MS(26), ..run(&RETURN, &[]) };
        is_unknown(&judge_with(&busy), "the machine was overloaded");
    }
}

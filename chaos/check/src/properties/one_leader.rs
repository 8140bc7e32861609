//! One leader at a time, as clients see it, or as the nodes of the user's server [report it](super::overlap).
//!
//! Clients ask nodes `who` leads. If n3 answers `[n3, 7]`, it *claims* to lead in epoch 7. The
//! claim was true at some instant between call and return. A node leads an epoch without
//! interruption, so between the return of one claim and the call of a later one for the same epoch
//! it certainly led. A claim of another node inside that time contradicts it. What a node says
//! about other nodes is not used.

use super::overlap::{self, Overlap};
use chaos_checker::Value;
use chaos_consensus::evidence::At;
use chaos_logs::election::DOUBTFUL_CLAIM;
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::server::ServerPlan;
use chaos_property::{Definition, Fact, Operation, Run, Timeline, Verdict};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "one-leader",
    about: "two nodes never lead at the same time",
    demands: "No node may claim to lead while another node leads: both could hand out the same resource.",
    source: "",
    timed: false,
    check: |run| check(run.timeline),
};

const UNASKED: &str = "no client learned which node leads: this property needs the operation `who`, such as the \
    rule `who: GET /leader` with the response `[\"n2\", 7]`, or the keys `leader` and `steps_down`";

/// A node said that it leads.
#[derive(Clone, Copy, Debug)]
struct Claim {
    node: NodeId,
    epoch: i64,
    call: Nanos,
    ret: Nanos,
}

fn check(timeline: &Timeline<'_>) -> Verdict {
    let asked = timeline.operations.iter().filter(|operation| operation.call.f == "who");
    let answered: Vec<_> = asked.filter(|operation| operation.ok().is_some()).collect();
    if answered.is_empty() {
        return Verdict::Unknown(UNASKED.to_owned());
    }
    let claims: Vec<Claim> = answered.into_iter().filter_map(claim).collect();
    // The first and the last claim of each node and epoch.
    let mut reigns: BTreeMap<(NodeId, i64), (Claim, Claim)> = BTreeMap::new();
    for claim in &claims {
        let (first, last) = reigns.entry((claim.node, claim.epoch)).or_insert((*claim, *claim));
        if claim.ret < first.ret {
            *first = *claim;
        }
        if claim.call > last.call {
            *last = *claim;
        }
    }
    for (first, last) in reigns.values() {
        let within = |claim: &&Claim| {
            claim.node != first.node && first.ret < claim.call && claim.ret < last.call
        };
        if let Some(other) = claims.iter().find(within) {
            return two_leaders(*first, *other, *last);
        }
    }
    Verdict::Valid
}

/// For a server whose clients do not ask who leads.
pub(crate) fn by_reports(server: &ServerPlan, run: &Run<'_>) -> Verdict {
    let Some(Overlap { nodes: [old, new], from, length }) = overlap::longest(server, run) else {
        if overlap::is_possible(server, run) {
            return Verdict::Unknown(DOUBTFUL_CLAIM.to_owned());
        }
        return Verdict::Valid;
    };
    let summary =
        format!("{old} and {new} both ran and led for {}, from {} on", At(length), At(from));
    let facts = vec![
        Fact::of(new, from, format!("led, although {old} had not stepped down")),
        Fact::at(from + length, "both had led until now".to_owned()),
    ];
    Verdict::refuted("two-leaders-at-a-time", summary, facts)
}

/// What the answer claims, if the node speaks about itself.
fn claim(operation: &Operation<'_>) -> Option<Claim> {
    let answer = operation.ok()?;
    let [Value::Text(leader), epoch] = answer.value.as_list()? else { return None };
    if answer.node.as_deref() != Some(&**leader) {
        return None;
    }
    Some(Claim {
        node: leader.parse().ok()?,
        epoch: epoch.as_int()?,
        call: Nanos(operation.call.time.0),
        ret: Nanos(answer.time.0),
    })
}

fn two_leaders(first: Claim, other: Claim, last: Claim) -> Verdict {
    let summary = format!(
        "{0} claimed to lead while {1} led: before and after that claim, {1} said that it leads in epoch {2}",
        other.node, first.node, first.epoch
    );
    let fact = |claim: Claim, time, text: &str| {
        Fact::of(claim.node, time, format!("{text} that it leads in epoch {}", claim.epoch))
    };
    let facts = vec![
        fact(first, first.ret, "had responded"),
        fact(other, other.call, "was then asked, and responded"),
        fact(last, last.call, "was asked again, and still responded"),
    ];
    Verdict::refuted("two-leaders-at-a-time", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::check;
    use crate::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_checker::Value;
    use chaos_property::{Execution, Timeline, Verdict};

    /// Answers to clients: when, from which node, which leader it named, in which epoch.
    fn judged(answers: &[((u64, u64), u16, u16, i64)]) -> Verdict {
        let mut clients = Clients::default();
        for (process, (time, by, leader, epoch)) in (0..).zip(answers) {
            let answer = Value::list([format!("n{leader}").as_str().into(), (*epoch).into()]);
            clients.did(process, *time, ("who", "x", Value::Nil), Ok(answer)).by(*by);
        }
        check(&Timeline::of(&Execution { history: clients.done(), ..Execution::default() }))
    }

    #[test]
    fn claims_that_may_follow_each_other_are_fine() {
        is_valid(&judged(&[((0, 1), 1, 1, 1), ((2, 3), 1, 1, 1), ((4, 5), 2, 2, 2)]));
        is_valid(&judged(&[((0, 1), 1, 1, 1), ((0, 9), 2, 2, 2), ((5, 6), 1, 1, 1)]));
        is_valid(&judged(&[((0, 1), 1, 1, 1), ((2, 3), 2, 2, 2), ((4, 5), 1, 1, 3)]));
    }

    #[test]
    fn a_claim_while_another_node_led_is_found() {
        let verdict = judged(&[((0, 1), 1, 1, 1), ((2, 3), 2, 2, 1), ((4, 5), 1, 1, 1)]);
        let wanted = "n2 claimed to lead while n1 led: before and after that claim, n1 said that it leads in epoch 1";
        assert_eq!(invalid(verdict).summary, wanted);
    }

    #[test]
    fn an_answer_about_another_node_is_no_claim() {
        is_valid(&judged(&[((0, 1), 1, 1, 1), ((2, 3), 3, 2, 1), ((4, 5), 1, 1, 1)]));
    }

    #[test]
    fn without_answers_nothing_is_decided() {
        is_unknown(&judged(&[]), super::UNASKED);
    }
}

//! Progress (*Paxos Made Simple*, §2.4): proposers do not outbid each other for ever.
//!
//! Faults can make any number of ballots fail, so only ballots after the last fault count. With
//! random waiting times, [`MOST`] of them in a row do not fail by chance.

use chaos_node::{Nanos, NodeId, Observation, Value};
use chaos_property::{Definition, Execution, Traced, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// The properties of this system.
pub const PROPERTIES: &[&Definition] = &[&PROGRESS];

static PROGRESS: Definition = Definition {
    name: "progress",
    about: "proposers do not outbid each other for ever",
    demands: "Once all faults are over, competing proposers must get a value chosen, and not outbid \
        each other again and again (livelock).",
    source: "Paxos Made Simple §2.4",
    timed: true,
    check: |run| check(run.execution),
};

/// A proposer may be outbid so often in a row.
const MOST: usize = 30;
/// How many ballots become facts of a violation.
const SHOWN: usize = 6;

/// The ballots for one decree since the last fault, if each was started by another node than the one
/// before it.
#[derive(Default)]
struct Duel<'a>(Vec<(&'a Traced, u64)>);

impl Duel<'_> {
    fn outbid(&self) -> usize {
        self.0.len().saturating_sub(1)
    }
}

fn check(execution: &Execution) -> Verdict {
    let Some(healed) = execution.phases.healed else {
        return Verdict::Unknown("the faults never ended".to_owned());
    };
    if !execution.trace.iter().any(|it| matches!(it.observation, Observation::Ballot { .. })) {
        return Verdict::Unknown("no node reported a ballot".to_owned());
    }
    let mut duels: BTreeMap<&Value, Duel<'_>> = BTreeMap::new();
    // In a tour, nodes are cut off again, and their ballots must fail.
    let cuts = execution.faults.iter().filter(|fault| !fault.cut.is_empty());
    let end = cuts.filter_map(|fault| fault.applied).filter(|at| *at > healed).min();
    let calm = healed..end.unwrap_or(Nanos::MAX);
    for traced in execution.trace.iter().filter(|traced| calm.contains(&traced.time)) {
        match &traced.observation {
            Observation::Ballot { decree, ballot } => {
                let Duel(ballots) = duels.entry(decree).or_default();
                if ballots.last().is_none_or(|(last, _)| last.node != traced.node) {
                    ballots.push((traced, *ballot));
                }
            }
            Observation::Chosen { decree, .. } => _ = duels.remove(decree),
            _ => {}
        }
    }
    let longest = duels.into_iter().max_by_key(|(_, duel)| duel.outbid());
    match longest {
        Some((decree, duel)) if duel.outbid() > MOST => livelock(decree, &duel),
        Some(_) | None => Verdict::Valid,
    }
}

fn livelock(decree: &Value, duel: &Duel<'_>) -> Verdict {
    let nodes: BTreeSet<NodeId> = duel.0.iter().map(|(ballot, _)| ballot.node).collect();
    let mut nodes: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
    let last = nodes.pop().unwrap_or_default();
    let (nodes, decree, outbid) = (nodes.join(", "), decree.plain(), duel.outbid());
    let summary = format!(
        "{nodes} and {last} outbid each other {outbid} times for {decree}, and nothing was chosen"
    );
    let last = &duel.0[duel.0.len().saturating_sub(SHOWN)..];
    let fact = |(traced, ballot): &(&Traced, u64)| {
        traced.fact(format!("started ballot {ballot} for {decree}"))
    };
    Verdict::refuted("livelock", summary, last.iter().map(fact).collect())
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_node::{Nanos, Observation};
    use chaos_property::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_property::{Execution, Verdict};

    /// Two nodes start ballots in turns after the last fault.
    fn duel(times: u64) -> Trace {
        let mut trace = Trace::new();
        for ballot in 1..=times {
            let decree = "x".into();
            trace.reports(1 + (ballot % 2) as u16, Observation::Ballot { decree, ballot });
        }
        trace
    }

    fn judged(trace: &Trace, healed: u64) -> Verdict {
        let mut execution = trace.execution(3);
        execution.phases.healed = Some(Nanos::from_millis(healed));
        check(&execution)
    }

    #[test]
    fn a_duel_without_end_is_a_livelock() {
        let wanted = "n1 and n2 outbid each other 99 times for x, and nothing was chosen";
        assert_eq!(invalid(judged(&duel(100), 0)).summary, wanted);
    }

    #[test]
    fn a_duel_may_last_until_a_value_is_chosen() {
        let mut trace = duel(100);
        let (decree, value) = ("x".into(), "7".into());
        trace.reports(3, Observation::Chosen { decree, value });
        is_valid(&judged(&trace, 0));
    }

    #[test]
    fn faults_and_lonely_proposers_excuse_failed_ballots() {
        is_valid(&judged(&duel(100), 80));
        let mut trace = Trace::new();
        for ballot in 1..100 {
            trace.reports(1, Observation::Ballot { decree: "x".into(), ballot });
        }
        is_valid(&judged(&trace, 0));
    }

    #[test]
    fn a_run_without_an_end_decides_nothing() {
        is_unknown(&check(&Execution::default()), "the faults never ended");
    }
}

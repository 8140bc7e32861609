//! Consensus: only a single value is chosen for a decree (Lamport, *Paxos Made Simple*, 2001, §2.1).
//!
//! It must hold for ever, so a restarted node must learn the same value again.

use chaos_node::{Observation, Value};
use chaos_property::{Definition, Traced, Verdict};
use rustc_hash::FxHashMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "one-value",
    about: "no two nodes learn different values for a decree",
    demands: "Once a value is chosen for a decree, no node may ever learn a different value.",
    source: "Paxos Made Simple §2.1",
    timed: false,
    check: |run| check(&run.execution.trace),
};

fn check(trace: &[Traced]) -> Verdict {
    let mut known: FxHashMap<&Value, (&Traced, &Value)> = FxHashMap::default();
    for traced in trace {
        let Observation::Chosen { decree, value } = &traced.observation else { continue };
        let first = *known.entry(decree).or_insert((traced, value));
        if first.1 != value {
            return differs(decree, first, (traced, value));
        }
    }
    match known.is_empty() {
        true => Verdict::Unknown("no node learned a chosen value".to_owned()),
        false => Verdict::Valid,
    }
}

fn differs(decree: &Value, one: (&Traced, &Value), two: (&Traced, &Value)) -> Verdict {
    let second = if one.0.node == two.0.node { "later it" } else { &two.0.node.to_string() };
    let summary = format!(
        "{} learned that {} was chosen for {}, but {second} learned that it was {}",
        one.0.node,
        one.1.plain(),
        decree.plain(),
        two.1.plain()
    );
    let fact = |(traced, value): (&Traced, &Value)| {
        traced.fact(format!("learned that {} was chosen for {}", value.plain(), decree.plain()))
    };
    Verdict::refuted("two-values-chosen", summary, vec![fact(one), fact(two)])
}

#[cfg(test)]
mod tests {
    use super::check;
    use crate::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_node::Observation;

    fn learns(trace: &mut Trace, node: u16, decree: &str, value: &str) {
        let (decree, value) = (decree.into(), value.into());
        trace.reports(node, Observation::Chosen { decree, value });
    }

    #[test]
    fn all_may_learn_the_same_and_decrees_differ() {
        let mut trace = Trace::new();
        learns(&mut trace, 1, "x", "7");
        learns(&mut trace, 2, "x", "7");
        learns(&mut trace, 1, "y", "8");
        trace.restored(1);
        learns(&mut trace, 1, "x", "7");
        is_valid(&check(trace.done()));
    }

    #[test]
    fn different_values_are_named() {
        let mut trace = Trace::new();
        learns(&mut trace, 1, "x", "7");
        learns(&mut trace, 3, "x", "8");
        let wanted = "n1 learned that 7 was chosen for x, but n3 learned that it was 8";
        assert_eq!(invalid(check(trace.done())).summary, wanted);
    }

    #[test]
    fn a_node_must_not_change_its_mind() {
        let mut trace = Trace::new();
        learns(&mut trace, 1, "x", "7");
        learns(&mut trace, 1, "x", "8");
        let wanted = "n1 learned that 7 was chosen for x, but later it learned that it was 8";
        assert_eq!(invalid(check(trace.done())).summary, wanted);
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(&check(&[]), "no node learned a chosen value");
    }
}

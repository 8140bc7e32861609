//! State machine safety (Raft §5.4.3, figure 3): if a server has applied a log entry at a given
//! index to its state machine, no other server will ever apply a different log entry for the same
//! index.
//!
//! The digest of an applied entry stands for all entries applied before it. A snapshot counts as
//! applied up to its last entry. A restarted node counts as another server, because it must reach
//! the same state again.
//!
//! Equal entries must also give equal states. So what nodes report as [`Derived`] is compared by index.

use crate::evidence::{Entry, Said};
use crate::fate::Fates;
use crate::log::distinct_entries;
use chaos_node::{Derived, Observation};
use chaos_property::{Definition, Fact, Traced, Verdict};
use rustc_hash::FxHashMap;

pub static PROPERTY: Definition = Definition {
    name: "state-machine-safety",
    about: "no two nodes apply different entries at an index, or derive different states",
    demands: "No two nodes may apply different entries at the same index: their states would \
        differ for ever. Nodes that report their state at an index must report the same.",
    source: "Raft §5.4.3",
    timed: false,
    check: |run| check(&run.execution.trace, run.execution.nodes.len()),
};

fn check(trace: &[Traced], nodes: usize) -> Verdict {
    let mut seen: FxHashMap<u64, Said<Entry>> = FxHashMap::default();
    seen.reserve(distinct_entries(trace));
    let (mut applies, mut states) = (false, Vec::new());
    for (place, traced) in trace.iter().enumerate() {
        if let Observation::Note { topic, text } = &traced.observation
            && topic == Derived::TOPIC
        {
            states.push((traced, text.as_str()));
        }
        applies |= matches!(traced.observation, Observation::Applied { .. });
        let Some(entry) = applied(&traced.observation) else { continue };
        let said = Said::by(traced, entry);
        let first = *seen.entry(entry.index).or_insert(said);
        if first.what != entry {
            return differs([first, said], &trace[..=place], nodes);
        }
    }
    match applies {
        true => compare_states(&states, trace),
        false => Verdict::Unknown("no node reported an applied entry".to_owned()),
    }
}

fn compare_states(states: &[(&Traced, &str)], trace: &[Traced]) -> Verdict {
    let mut seen: FxHashMap<(&str, u64), Said<&str>> = FxHashMap::default();
    for &(traced, text) in states {
        let Some(Derived { name, index, value, .. }) = Derived::parse(text) else {
            let expected = "expected a state such as `members at 12 = n1 n2`";
            return Verdict::Unknown(format!("{expected}, found `{text}`"));
        };
        let second = Said::by(traced, value);
        let first = *seen.entry((name, index)).or_insert(second);
        if first.what != value {
            let later = if first.node == second.node { "later " } else { "" };
            let summary = format!(
                "with the same log up to index {index}, `{name}` was `{}` on {} and {later}`{value}` on {}",
                first.what, first.node, second.node
            );
            let fact =
                |it: Said<&str>| it.fact(format!("`{name}` at index {index} is {}", it.what));
            let facts =
                [first, second].into_iter().flat_map(|it| [origin(trace, it), Some(fact(it))]);
            return Verdict::refuted("different-states", summary, facts.flatten().collect());
        }
    }
    Verdict::Valid
}

/// The snapshot from which the node had built that state, if it was one.
fn origin(trace: &[Traced], said: Said<&str>) -> Option<Fact> {
    let own = trace.iter().filter(|traced| traced.node == said.node && traced.time <= said.time);
    own.rev().find_map(|traced| match traced.observation {
        Observation::Restored { index: 0, .. } => Some(None),
        Observation::Restored { index, .. } => {
            Some(Some(traced.fact(format!("restarted from its snapshot up to entry {index}"))))
        }
        Observation::Installed { index, .. } => {
            Some(Some(traced.fact(format!("installed a snapshot up to entry {index}"))))
        }
        _ => None,
    })?
}

/// The last entry that the node's state includes after this observation.
fn applied(observation: &Observation) -> Option<Entry> {
    match *observation {
        Observation::Restored { index: 0, .. } => None,
        Observation::Restored { index, term, digest }
        | Observation::Applied { index, term, digest }
        | Observation::Installed { index, term, digest } => Some(Entry { index, term, digest }),
        _ => None,
    }
}

fn differs([first, second]: [Said<Entry>; 2], trace: &[Traced], nodes: usize) -> Verdict {
    let index = first.what.index;
    let conflict = if first.node == second.node {
        format!("{} applied two different entries", first.node)
    } else {
        format!("{} and {} applied different entries", first.node, second.node)
    };
    let fates = Fates::of(first.what, trace, nodes);
    let why = [first, second].iter().find_map(|said| early(said, trace, nodes));
    let why =
        why.or_else(|| fates.lost("the first")).map_or(String::new(), |why| format!(": {why}"));
    let mut facts = fates.facts();
    facts.extend([first, second].map(|said| said.fact(format!("applied {}", said.what))));
    Verdict::refuted(
        "different-entries-applied",
        format!("{conflict} at index {index}{why}"),
        facts,
    )
}

/// Says that the node applied the entry before a majority had it, if so.
fn early(said: &Said<Entry>, trace: &[Traced], nodes: usize) -> Option<String> {
    let until = trace.partition_point(|traced| traced.time <= said.time);
    let fates = Fates::of(said.what, &trace[..until], nodes);
    let few = fates.held().filter(|_| !fates.is_on_majority())?;
    let term = said.what.term;
    Some(format!("only {few} had the one of term {term} when {} applied it", said.node))
}

#[cfg(test)]
mod tests {
    use chaos_node::Observation;
    use chaos_plan::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_property::{Traced, Verdict};

    fn check(trace: &[Traced]) -> Verdict {
        super::check(trace, 3)
    }

    #[test]
    fn all_may_apply_the_same_at_any_time_and_again_after_a_restart() {
        let mut trace = Trace::new();
        trace.applies(1, &[1]).applies(1, &[1, 1]).applies(2, &[1]).restored(1);
        trace.applies(1, &[1]).installs(3, &[1, 1]).applies(3, &[1, 1, 2]).restored_at(2, &[1]);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn different_entries_at_one_index_are_named_in_words() {
        let mut trace = Trace::new();
        trace.applies(1, &[1]).applies(1, &[1, 2]).applies(2, &[1]).applies(2, &[1, 3]);
        let violation = invalid(check(trace.done()));
        assert_eq!(violation.summary, "n1 and n2 applied different entries at index 2");
        assert!(violation.facts[0].text.starts_with("applied entry 2 of term 2 (log #"));
        assert!(violation.facts[1].text.starts_with("applied entry 2 of term 3 (log #"));
    }

    #[test]
    fn a_node_that_comes_to_another_state_after_a_restart_is_found() {
        let mut trace = Trace::new();
        trace.applies(1, &[1]).restored(1).applies(1, &[2]);
        let violation = invalid(check(trace.done()));
        assert_eq!(violation.summary, "n1 applied two different entries at index 1");
    }

    #[test]
    fn an_entry_that_was_applied_before_a_majority_had_it_is_named() {
        let mut trace = Trace::new();
        trace.appends(1, &[1]).appends(2, &[2]).appends(3, &[2]).applies(1, &[1]).applies(2, &[2]);
        let violation = invalid(check(trace.done()));
        let wanted = "n1 and n2 applied different entries at index 1: only n1 had the one of term 1 \
                      when n1 applied it";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn an_applied_entry_that_a_majority_had_and_lost_is_explained() {
        let mut trace = Trace::new();
        trace.appends(1, &[1]).appends(2, &[1]).applies(1, &[1]).truncates(2, 1);
        trace.appends(2, &[2]).appends(3, &[2]).applies(3, &[2]);
        let violation = invalid(check(trace.done()));
        let wanted = "n1 and n3 applied different entries at index 1: n2 had deleted the first";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn a_snapshot_of_another_state_is_found() {
        let mut trace = Trace::new();
        trace.applies(1, &[1, 1]).installs(2, &[1, 2]);
        invalid(check(trace.done()));
    }

    #[test]
    fn the_same_entries_must_give_the_same_state() {
        let judged = |second: &str| {
            let note =
                |text: &str| Observation::Note { topic: "derived-state".into(), text: text.into() };
            let mut trace = Trace::new();
            trace.applies(1, &[1]).reports(1, note("members at 1 = n1"));
            check(trace.installs(2, &[1]).reports(2, note(second)).done())
        };
        for same in ["members at 1 = n1", "members at 2 = n2", "state at 1 = n2"] {
            is_valid(&judged(same));
        }
        let violation = invalid(judged("members at 1 = n2"));
        let wanted = "with the same log up to index 1, `members` was `n1` on n1 and `n2` on n2";
        assert_eq!(violation.summary, wanted);
        assert!(violation.facts.iter().any(|fact| fact.text.starts_with("installed a snapshot")));
        is_unknown(
            &judged("members"),
            "expected a state such as `members at 12 = n1 n2`, found `members`",
        );
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(&check(&[]), "no node reported an applied entry");
    }
}

//! A node that reports an entry promises that the entry is on its disk. Only the leader of a later term may
//! replace it (Raft §5.3), so the node must hold it as long as it is in the entry's term.
//!
//! A restarted node reports its log and then its role. A crash can hide that an entry was replaced, but then
//! the node starts in a later term.

use crate::evidence::{At, Entry, restarts, was_wiped};
use crate::log::{ByNode, Logs, is_progress};
use chaos_node::Observation;
use chaos_property::{Definition, Run, Traced, Verdict};

pub static PROPERTY: Definition = Definition {
    name: "log-durability",
    about: "a node holds the entries of its present term, also after a restart",
    demands: "A node that has reported a log entry must keep that entry, even across restarts, until \
        the node enters a later term.",
    source: "Raft §5.3",
    timed: false,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    let mut logs = Logs::default();
    let mut latest: ByNode<Option<(Entry, &Traced)>> = ByNode::default();
    let (mut terms, mut has_entries) = (ByNode::default(), false);
    for traced in run.execution.trace.iter().filter(|it| !is_progress(it)) {
        let (node, log) = (traced.node, logs.follow(traced));
        match traced.observation {
            Observation::Appended { index, term, digest } => {
                let new = (Entry { index, term, digest }, traced);
                let last = latest.of(node).get_or_insert(new);
                has_entries = true;
                if (last.0.term, last.0.index) < (term, index) {
                    *last = new;
                }
                continue;
            }
            Observation::Role { term, .. } => *terms.of(node) = Some(term),
            Observation::Truncated { .. } | Observation::Installed { .. } => {}
            _ => continue,
        }
        if let Some((entry, got)) = *latest.of(node)
            && *terms.of(node) == Some(entry.term)
            && !log.has(entry)
            && !was_wiped(run.execution, got, traced)
        {
            return lost(run, (entry, got), (log.get(entry.index), traced));
        }
    }
    match has_entries {
        true => Verdict::Valid,
        false => Verdict::Unknown("no node reported an entry".to_owned()),
    }
}

/// Each note comes with the entry that the node then had at that index.
fn lost(
    run: &Run<'_>,
    (entry, got): (Entry, &Traced),
    (instead, without): (Option<Entry>, &Traced),
) -> Verdict {
    let (flaw, how) = match (&without.observation, instead) {
        (Observation::Role { .. }, None) => ("lost-in-restart", "started without it".to_owned()),
        (Observation::Role { .. }, Some(other)) => {
            ("lost-in-restart", format!("started with {other} in its place"))
        }
        (Observation::Installed { index, .. }, _) => {
            ("replaced-by-snapshot", format!("replaced it by a snapshot up to entry {index}"))
        }
        _ => ("deleted", "deleted it".to_owned()),
    };
    let summary = format!(
        "{} had entry {} of term {} at {}, but {how} at {}, in the same term",
        got.node,
        entry.index,
        entry.term,
        At(got.time),
        At(without.time)
    );
    let mut facts = restarts(run, got, without);
    facts.extend([got.fact(format!("has {entry} in its log")), without.fact(how)]);
    Verdict::refuted(flaw, summary, facts)
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::judge;
    use chaos_plan::testing::{Trace, invalid, is_valid};
    use chaos_property::Verdict;

    fn after_two_entries(then: fn(&mut Trace) -> &mut Trace) -> Verdict {
        let execution = then(Trace::new().follows(1, 1).appends(1, &[1, 1])).execution(3);
        judge(&PROPERTY, &execution)
    }

    #[test]
    fn only_a_later_term_frees_a_node() {
        is_valid(&after_two_entries(|it| it.restored_at(1, &[1, 1]).follows(1, 1)));
        is_valid(&after_two_entries(|it| it.follows(1, 2).truncates(1, 2)));
        is_valid(&after_two_entries(|it| it.restored(1).follows(1, 2)));
        let flaw = |then| invalid(after_two_entries(then)).flaw;
        assert_eq!(flaw(|it| it.restored_at(1, &[1]).follows(1, 1)), "lost-in-restart");
        assert_eq!(flaw(|it| it.truncates(1, 2)), "deleted");
        assert_eq!(flaw(|it| it.installs(1, &[1])), "replaced-by-snapshot");
        let changed = invalid(after_two_entries(|it| it.restored_at(1, &[1, 2]).follows(1, 1)));
        assert!(changed.summary.contains("started with entry 2 of term 2"), "{}", changed.summary);
    }
}

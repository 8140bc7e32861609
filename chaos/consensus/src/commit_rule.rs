//! The commit rule (Raft §5.4.2): a leader commits only entries of its own term by counting
//! replicas. Entries of older terms are committed with them, never on their own.
//!
//! So when a leader reports a commit in its own term, the last committed entry must be of that
//! term. A leader that counts an older entry has not lost anything yet, but another leader can
//! still overwrite the entry (figure 8): this property finds the mistake before the loss.

use crate::evidence::{Entry, Said};
use crate::log::{ByNode, Logs};
use chaos_node::{Observation, Role};
use chaos_property::{Definition, Traced, Verdict};

pub static PROPERTY: Definition = Definition {
    name: "commit-rule",
    about: "a leader counts only entries of its own term as committed",
    demands: "A leader may count replicas to commit an entry only if the entry is of its own term: \
        another leader could still overwrite an older one.",
    source: "Raft §5.4.2",
    timed: false,
    check: |run| check(&run.execution.trace),
};

fn check(trace: &[Traced]) -> Verdict {
    let mut logs = Logs::default();
    let mut leaders: ByNode<Option<u64>> = ByNode::default();
    let mut seen = false;
    for traced in trace {
        let log = logs.follow(traced);
        match traced.observation {
            Observation::Role { role: Role::Leader, term } => {
                *leaders.of(traced.node) = Some(term);
            }
            Observation::Role { .. } | Observation::Restored { .. } => {
                *leaders.of(traced.node) = None;
            }
            Observation::Committed { index, term } if *leaders.of(traced.node) == Some(term) => {
                seen = true;
                let last = log.get(index).filter(|entry| entry.term != term);
                if let Some(entry) = last {
                    return counted(&Said::by(traced, (entry, term)));
                }
            }
            _ => {}
        }
    }
    match seen {
        true => Verdict::Valid,
        false => Verdict::Unknown("no leader reported a commit in its own term".to_owned()),
    }
}

fn counted(said: &Said<(Entry, u64)>) -> Verdict {
    let (entry, term) = said.what;
    let summary = format!(
        "{}, leader of term {term}, committed entry {} of term {} without an entry of its own term \
         after it",
        said.node, entry.index, entry.term
    );
    let fact = said.fact(format!("committed {entry}, as leader of term {term}"));
    Verdict::refuted("older-entry-committed-by-count", summary, vec![fact])
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_plan::testing::{Trace, invalid, is_unknown, is_valid};

    #[test]
    fn a_commit_that_ends_in_the_leaders_own_term_is_fine() {
        let mut trace = Trace::new();
        trace.leads(1, 1).appends(1, &[1, 1]).commits(1, 2, 1).appends(2, &[1, 1]);
        trace.leads(2, 2).appends(2, &[2]).commits(2, 3, 2);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_leader_that_counts_an_older_entry_is_found() {
        let mut trace = Trace::new();
        trace.appends(2, &[1, 1]).leads(2, 2).appends(2, &[2]).commits(2, 2, 2);
        let violation = invalid(check(trace.done()));
        assert!(violation.summary.contains("n2, leader of term 2, committed entry 2 of term 1"));
    }

    #[test]
    fn a_follower_may_learn_of_any_commit() {
        let mut trace = Trace::new();
        trace.leads(1, 1).appends(1, &[1, 1]).commits(1, 2, 1);
        trace.leads(2, 1).follows(2, 2).appends(2, &[1, 1]).commits(2, 1, 2);
        is_valid(&check(trace.done()));
        trace.leads(3, 3).restored(3).appends(3, &[1]).commits(3, 1, 3);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(&check(&[]), "no leader reported a commit in its own term");
    }
}

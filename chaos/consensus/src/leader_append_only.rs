//! Leader append-only (Raft §5.3, figure 3): a leader never overwrites or deletes entries in its
//! log; it only appends new entries.
//!
//! From the report that a node leads to its next report of a role, its log may only grow, entry by
//! entry. A crash ends the leadership: a restarted node reports its log anew, and may have lost
//! entries that were not synced.

use crate::evidence::Said;
use crate::log::{ByNode, is_progress};
use chaos_node::{Observation, Role};
use chaos_property::{Definition, Traced, Verdict};

pub static PROPERTY: Definition = Definition {
    name: "leader-append-only",
    about: "a leader never overwrites or deletes its own entries",
    demands: "A leader may only append to its log, and never overwrite or delete entries.",
    source: "Raft §5.3",
    timed: false,
    check: |run| check(&run.execution.trace),
};

fn check(trace: &[Traced]) -> Verdict {
    let mut nodes: ByNode<Node> = ByNode::default();
    let mut logs = false;
    for traced in trace.iter().filter(|it| !is_progress(it)) {
        logs |= matches!(traced.observation, Observation::Appended { .. });
        let node = nodes.of(traced.node);
        let wrong = node.leads.and_then(|_| node.wrong(&traced.observation));
        node.follow(traced);
        if let Some((leads, wrong)) = node.leads.zip(wrong) {
            return overwrote(leads, traced, wrong);
        }
    }
    if logs { Verdict::Valid } else { Verdict::Unknown("no node reported its log".to_owned()) }
}

/// What a leader must not do: its flaw, and the sentence.
type Wrong = (&'static str, String);

#[derive(Default)]
struct Node {
    /// The term that it leads, since when.
    leads: Option<Said<u64>>,
    /// The last index of its log, if it is known for certain.
    last: Option<u64>,
}

impl Node {
    fn follow(&mut self, traced: &Traced) {
        match traced.observation {
            Observation::Role { role: Role::Leader, term } => {
                let still = self.leads.filter(|leads| leads.what == term);
                self.leads = still.or(Some(Said::by(traced, term)));
            }
            Observation::Role { .. } => self.leads = None,
            Observation::Restored { index, .. } => {
                self.leads = None;
                self.last = Some(index);
            }
            Observation::Appended { index, .. } | Observation::Installed { index, .. } => {
                self.last = Some(index);
            }
            Observation::Truncated { from } => {
                self.last = self.last.map(|last| last.min(from.saturating_sub(1)));
            }
            _ => {}
        }
    }

    /// What is wrong with this observation if the node leads.
    fn wrong(&self, observation: &Observation) -> Option<Wrong> {
        match *observation {
            Observation::Truncated { from } if self.last.is_none_or(|last| from <= last) => {
                Some(("entries-deleted", format!("deleted its entries from {from} on")))
            }
            Observation::Appended { index, .. } => match self.last {
                Some(last) if index <= last => {
                    let wrong = format!("overwrote its entry {index} (its last was {last})");
                    Some(("entry-overwritten", wrong))
                }
                Some(last) if index > last + 1 => {
                    let wrong = format!("left a hole in its log between {last} and {index}");
                    Some(("hole-in-log", wrong))
                }
                Some(_) | None => None,
            },
            Observation::Installed { index, .. } => {
                let wrong = format!("replaced its log by a snapshot up to entry {index}");
                Some(("log-replaced", wrong))
            }
            _ => None,
        }
    }
}

fn overwrote(leads: Said<u64>, traced: &Traced, (flaw, wrong): Wrong) -> Verdict {
    let (node, term) = (leads.node, leads.what);
    let summary = format!("{node}, leader in term {term}, {wrong}");
    let elected = leads.fact(format!("became leader in term {term}"));
    let broke = traced.fact(format!("{wrong}, still leader in term {term}"));
    Verdict::refuted(flaw, summary, vec![elected, broke])
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_plan::testing::{Trace, invalid, is_unknown, is_valid};

    #[test]
    fn a_leader_that_appends_and_a_follower_that_truncates_are_fine() {
        let mut trace = Trace::new();
        trace.restored(1).leads(1, 1).appends(1, &[1, 1]).leads(1, 1).appends(1, &[1]);
        trace.follows(1, 2).truncates(1, 2).appends(1, &[2, 2]);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_crash_may_destroy_unsynced_entries_of_a_leader() {
        let mut trace = Trace::new();
        trace.restored(1).leads(1, 1).appends(1, &[1, 1, 1]);
        trace.restored(1).appends(1, &[1]).follows(1, 1).leads(1, 2).appends(1, &[2]);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_leader_may_truncate_behind_its_last_entry() {
        let mut trace = Trace::new();
        trace.restored(1).leads(1, 1).appends(1, &[1]).truncates(1, 2).appends(1, &[1]);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_follower_that_installed_a_snapshot_may_lead_from_there() {
        let mut trace = Trace::new();
        trace.restored(1).appends(1, &[1, 1, 1]).installs(1, &[1, 1]);
        trace.leads(1, 2).appends(1, &[2, 2]);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_leader_that_truncates_is_found() {
        let mut trace = Trace::new();
        trace.restored(2).appends(2, &[1, 1]).leads(2, 3).truncates(2, 2);
        let violation = invalid(check(trace.done()));
        assert_eq!(violation.summary, "n2, leader in term 3, deleted its entries from 2 on");
        assert_eq!(violation.facts.len(), 2);
    }

    #[test]
    fn a_leader_that_overwrites_or_skips_or_installs_is_found() {
        let led = || {
            let mut trace = Trace::new();
            trace.restored(2).appends(2, &[1, 1]).leads(2, 3);
            trace
        };
        let mut overwrites = led();
        invalid(check(overwrites.appends_at(2, 2, &[3]).done()));
        let mut skips = led();
        skips.reports(
            2,
            chaos_node::Observation::Appended { index: 4, term: 3, digest: chaos_node::Digest(7) },
        );
        let violation = invalid(check(skips.done()));
        assert!(violation.summary.contains("left a hole in its log between 2 and 4"));
        let mut installs = led();
        invalid(check(installs.installs(2, &[1, 1, 1]).done()));
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(&check(Trace::new().leads(1, 1).done()), "no node reported its log");
    }
}

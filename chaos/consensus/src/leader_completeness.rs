//! Leader completeness (Raft §5.4, figure 3): if a log entry is committed in a given term, then
//! that entry will be present in the logs of the leaders for all higher-numbered terms.
//!
//! A node that reports in term T that its log is committed up to an index vouches for its log up to
//! there, and every leader of a term above T must have the same entries. A commit may be reported
//! after such a leader was elected, so all commits are collected first, and leaders are compared
//! with them in a second pass. A crash can hide commits and leaders, but make up none, because a
//! restarted node reports its log before it can lead.
//!
//! The entries inside a leader's snapshot may be unknown. They count as present unless the leader
//! reported others at their indexes.

use crate::evidence::{Entry, Said};
use crate::fate::Fates;
use crate::log::{Log, Logs, is_progress};
use chaos_node::{NodeId, Observation, Role};
use chaos_property::{Definition, Traced, Verdict};
use std::collections::BTreeMap;

pub static PROPERTY: Definition = Definition {
    name: "leader-completeness",
    about: "later leaders have every committed entry",
    demands: "An entry that is committed in a term must be in the log of every leader of a later \
        term, or it would be lost.",
    source: "Raft §5.4",
    timed: false,
    check: |run| check(&run.execution.trace, run.execution.nodes.len()),
};

fn check(trace: &[Traced], nodes: usize) -> Verdict {
    let (commits, elections) = Commits::collect(trace);
    if commits.entries.is_empty() {
        return Verdict::Unknown("no node reported a committed entry".to_owned());
    }
    let mut logs = Logs::default();
    for (place, traced) in trace[..elections].iter().enumerate().filter(|(_, it)| !is_progress(it))
    {
        let log = logs.follow(traced);
        let Observation::Role { role: Role::Leader, term } = traced.observation else { continue };
        if let Some(commit) = commits.lacking(log, term) {
            // The commit may have been reported later.
            let later = trace[place + 1..].iter().take_while(|traced| traced.time <= commit.time);
            let known = &trace[..=place + later.count()];
            let fates = Fates::of(commit.what.entry, known, nodes);
            return incomplete(&Said::by(traced, term), log, commit, &fates);
        }
    }
    Verdict::Valid
}

/// A committed entry, and the lowest term in which a node knew that it was.
#[derive(Clone, Copy, Debug)]
struct Commit {
    entry: Entry,
    term: u64,
}

#[derive(Debug, Default)]
struct Commits {
    /// In order of index, mostly without gaps. Terms never fall, because a commit includes all
    /// entries before it.
    entries: Vec<Said<Commit>>,
    /// Commits that contradict `entries`: the first of each node.
    others: BTreeMap<NodeId, Said<Commit>>,
}

impl Commits {
    /// Also returns the length of the trace up to its last election.
    fn collect(trace: &[Traced]) -> (Commits, usize) {
        let mut logs = Logs::default();
        let (mut commits, mut elections) = (Commits::default(), 0);
        for (place, traced) in trace.iter().enumerate() {
            let log = logs.follow(traced);
            match traced.observation {
                Observation::Committed { index, term } if !commits.knows(index, term, log) => {
                    commits.learn(&Said::by(traced, (index, term)), log);
                }
                Observation::Role { role: Role::Leader, .. } => elections = place + 1,
                _ => {}
            }
        }
        (commits, elections)
    }

    /// Whether a commit says nothing new, like those of most followers.
    #[inline]
    fn knows(&self, index: u64, term: u64, log: &Log) -> bool {
        let is_it = |known: &Said<Commit>| {
            known.what.term <= term && log.get(index) == Some(known.what.entry)
        };
        self.entries.last().is_some_and(is_it)
    }

    fn learn(&mut self, said: &Said<(u64, u64)>, log: &Log) {
        let (index, term) = said.what;
        let vouch = |entry| Said { node: said.node, time: said.time, what: Commit { entry, term } };
        let shared = self.shared(log, index);
        match shared {
            Some((entry, theirs)) if theirs.what.entry != entry => {
                self.others.entry(said.node).or_insert(vouch(entry));
                return;
            }
            Some((entry, _)) => self.known_earlier(entry.index, &vouch(entry)),
            None => {}
        }
        let from = shared.map_or(1, |(entry, _)| entry.index + 1);
        for entry in log.known(from, index) {
            self.add(vouch(entry));
        }
    }

    /// Adds a commit, unless one at its index is known.
    fn add(&mut self, commit: Said<Commit>) {
        let index = commit.what.entry.index;
        let place = self.up_to(index).len();
        if place.checked_sub(1).is_none_or(|last| self.entries[last].what.entry.index < index) {
            self.entries.insert(place, commit);
        }
    }

    /// The commits up to this index.
    fn up_to(&self, index: u64) -> &[Said<Commit>] {
        let of = |commit: &Said<Commit>| commit.what.entry.index;
        let count = match self.entries.last() {
            Some(last) if of(last) > index => {
                let behind = usize::try_from(of(last) - index).unwrap_or(usize::MAX);
                // Without gaps, it is so many places from the end.
                let guess = (self.entries.len() - 1).checked_sub(behind);
                match guess.filter(|place| of(&self.entries[*place]) == index) {
                    Some(place) => place + 1,
                    None => self.entries.partition_point(|it| of(it) <= index),
                }
            }
            Some(_) | None => self.entries.len(),
        };
        &self.entries[..count]
    }

    /// The last entry up to this index that both the commits and the log know.
    fn shared(&self, log: &Log, index: u64) -> Option<(Entry, Said<Commit>)> {
        let mut commits = self.up_to(index).iter().rev();
        commits.find_map(|commit| Some((log.get(commit.what.entry.index)?, *commit)))
    }

    /// Lowers the term of the commits up to the index to that of this commit.
    fn known_earlier(&mut self, index: u64, earlier: &Said<Commit>) {
        let count = self.up_to(index).len();
        let commits = self.entries[..count].iter_mut().rev();
        for commit in commits.take_while(|commit| commit.what.term > earlier.what.term) {
            commit.what.term = earlier.what.term;
            (commit.node, commit.time) = (earlier.node, earlier.time);
        }
    }

    /// The first commit that the log of a leader of this term must have but does not.
    fn lacking(&self, log: &Log, term: u64) -> Option<&Said<Commit>> {
        let binding = |commit: &&Said<Commit>| commit.what.term < term;
        let lacks = |commit: &&Said<Commit>| !log.has(commit.what.entry);
        let (within, behind) = self.entries.split_at(self.up_to(log.last()).len());
        let known = |commit: &&Said<Commit>| log.get(commit.what.entry.index).is_some();
        let last = within.iter().rev().filter(known).find(binding);
        let others = self.others.values().filter(binding).find(lacks);
        if last.is_some_and(|commit| lacks(&commit)) {
            return self.entries.iter().filter(binding).find(lacks);
        }
        behind.iter().take_while(binding).next().or(others)
    }
}

fn incomplete(leader: &Said<u64>, log: &Log, commit: &Said<Commit>, fates: &Fates) -> Verdict {
    let (node, term) = (leader.node, leader.what);
    let Commit { entry, term: known } = commit.what;
    let summary = format!(
        "{node} became leader in term {term} without the committed entry {} of term {}{}",
        entry.index,
        entry.term,
        why(fates)
    );
    let knew = commit.fact(format!("reported in term {known} that {entry} is committed"));
    let instead = match log.get(entry.index) {
        Some(own) => format!("it has {own} there"),
        None => format!("its log ends at {}", log.last()),
    };
    let elected = leader.fact(format!("became leader in term {term}; {instead}"));
    let mut facts = fates.facts();
    facts.extend([knew, elected]);
    Verdict::refuted("committed-entry-missing", summary, facts)
}

/// Why a node without the entry could be elected, as the end of a sentence.
fn why(fates: &Fates) -> String {
    match (fates.lost("it"), fates.held()) {
        (_, Some(nodes)) if fates.is_on_majority() => {
            format!(", although a majority had it: {nodes}")
        }
        (Some(lost), _) => format!(": {lost}"),
        (None, Some(nodes)) => format!(": only {nodes} had it"),
        (None, None) => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use chaos_plan::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_property::{Fact, Traced, Verdict};

    fn check(trace: &[Traced]) -> Verdict {
        super::check(trace, 3)
    }

    /// Node 3 becomes leader without entry 3. Returns the end of the summary, and the facts about the
    /// entry in words.
    fn explained(script: impl FnOnce(&mut Trace)) -> (String, Vec<String>) {
        let mut trace = committed();
        trace.appends(3, &[1, 1]);
        script(&mut trace);
        let violation = invalid(check(trace.leads(3, 2).done()));
        let start = "n3 became leader in term 2 without the committed entry 3 of term 1";
        let why = violation.summary.strip_prefix(start).expect("the same start").to_owned();
        let words = |fact: &Fact| format!("{} {}", fact.node.unwrap(), fact.text);
        (why, violation.facts.iter().map(words).collect())
    }

    #[test]
    fn an_entry_that_a_node_deleted_is_explained() {
        let (why, facts) = explained(|trace| {
            trace.follows(2, 1).truncates(2, 3);
        });
        assert_eq!(why, ": n2 had deleted it");
        assert!(facts.contains(&"n2 deleted entry 3 in term 1, led by n1".to_owned()), "{facts:?}");
    }

    #[test]
    fn an_entry_that_a_node_lost_in_a_restart_is_explained() {
        let (why, facts) = explained(|trace| {
            trace.restored(2).appends(2, &[1, 1]);
        });
        assert_eq!(why, ": n2 had lost it in a restart");
        let lost = "n2 restarted without entry 3".to_owned();
        assert!(facts.contains(&lost), "{facts:?}");
    }

    #[test]
    fn an_entry_that_a_snapshot_replaced_is_explained() {
        let (why, facts) = explained(|trace| {
            trace.installs(2, &[1, 1]);
        });
        assert_eq!(why, ": n2 had replaced it by a snapshot");
        let lost = "n2 installed a snapshot up to entry 2, which replaced entry 3".to_owned();
        assert!(facts.contains(&lost), "{facts:?}");
    }

    #[test]
    fn an_entry_that_was_committed_on_too_few_nodes_is_explained() {
        let mut trace = Trace::new();
        trace.leads(1, 1).appends(1, &[1]).commits(1, 1, 1).leads(3, 2);
        let violation = invalid(check(trace.done()));
        let wanted =
            "n3 became leader in term 2 without the committed entry 1 of term 1: only n1 had it";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn an_entry_that_a_restarted_node_still_has_is_not_lost() {
        let (why, facts) = explained(|trace| {
            trace.restored(2).appends(2, &[1, 1, 1]).compacts(2, 3).restored_at(2, &[1, 1, 1]);
        });
        assert_eq!(why, ", although a majority had it: n1 and n2");
        assert!(facts.iter().all(|fact| !fact.contains("restarted")), "{facts:?}");
    }

    /// Nodes 1 and 2 have three entries of term 1, and node 1 knows them to be committed.
    fn committed() -> Trace {
        let mut trace = Trace::new();
        trace.leads(1, 1).appends(1, &[1, 1, 1]).appends(2, &[1, 1, 1]).commits(1, 3, 1);
        trace
    }

    #[test]
    fn a_leader_with_all_committed_entries_is_fine() {
        let mut trace = committed();
        trace.leads(2, 2).appends(2, &[2]).commits(2, 4, 2).appends(1, &[2]).leads(1, 3);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_leader_of_the_same_or_an_older_term_may_lack_it() {
        let mut trace = committed();
        trace.leads(2, 2).appends(2, &[2]).commits(2, 4, 2).leads(3, 1);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_leader_whose_log_is_too_short_is_found() {
        let mut trace = committed();
        trace.appends(3, &[1, 1]).leads(3, 2);
        let violation = invalid(check(trace.done()));
        let wanted = "n3 became leader in term 2 without the committed entry 3 of term 1, although \
                      a majority had it: n1 and n2";
        assert_eq!(violation.summary, wanted);
        assert!(violation.facts.last().unwrap().text.ends_with("its log ends at 2"));
    }

    #[test]
    fn a_leader_with_another_entry_there_is_found_at_the_first_one_that_differs() {
        let mut trace = committed();
        trace.appends(3, &[1, 2, 2, 2]).leads(3, 3);
        let violation = invalid(check(trace.done()));
        assert!(violation.summary.contains("committed entry 2 of term 1"), "{violation:?}");
        assert!(violation.facts.last().unwrap().text.contains("it has entry 2 of term 2"));
    }

    #[test]
    fn a_commit_that_is_reported_late_counts_too() {
        let mut trace = Trace::new();
        trace.leads(1, 1).appends(1, &[1]).appends(2, &[1]);
        trace.leads(3, 2).appends(3, &[2]).commits(1, 1, 1);
        invalid(check(trace.done()));
    }

    #[test]
    fn the_lowest_term_in_which_a_commit_was_known_counts() {
        let mut trace = Trace::new();
        trace.appends(1, &[1, 1]).appends(2, &[1, 1]);
        trace.commits(1, 2, 5).leads(3, 4);
        is_valid(&check(trace.done()));
        trace.commits(2, 1, 1);
        let violation = invalid(check(trace.done()));
        assert!(violation.summary.contains("committed entry 1 of term 1"), "{violation:?}");
    }

    #[test]
    fn entries_that_a_crash_destroyed_before_their_commit_do_not_count() {
        let mut trace = Trace::new();
        trace.leads(1, 1).appends(1, &[1, 1, 1]).commits(1, 1, 1);
        trace.restored(1).appends(1, &[1]).appends(2, &[1]).leads(2, 2);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_node_that_lost_a_committed_entry_in_a_crash_must_not_lead() {
        let mut trace = committed();
        trace.restored(2).appends(2, &[1, 1]).leads(2, 2);
        invalid(check(trace.done()));
    }

    #[test]
    fn a_truncation_that_a_crash_hid_is_no_violation() {
        let mut trace = Trace::new();
        trace.appends(1, &[1, 2]).appends(2, &[1, 1]).commits(2, 2, 1);
        trace.restored(1).appends(1, &[1, 1]).leads(1, 3);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn an_entry_in_a_leaders_snapshot_is_there() {
        let mut trace = committed();
        trace.commits(2, 3, 1).compacts(2, 3).restored_at(2, &[1, 1, 1]).leads(2, 2);
        trace.appends(2, &[2]).commits(2, 4, 2).installs(3, &[1, 1, 1, 2]).leads(3, 3);
        trace.restored_at(3, &[1, 1, 1, 2]).leads(3, 4);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_snapshot_of_another_history_or_too_short_is_found() {
        let mut other = committed();
        invalid(check(other.installs(3, &[1, 1, 2]).leads(3, 3).done()));
        let mut short = committed();
        invalid(check(short.installs(3, &[1, 1]).leads(3, 3).done()));
    }

    #[test]
    fn commits_that_contradict_each_other_both_count() {
        let mut trace = committed();
        trace.appends(4, &[1, 2]).commits(4, 2, 2).leads(1, 3);
        let violation = invalid(check(trace.done()));
        assert!(violation.summary.contains("committed entry 2 of term 2"), "{violation:?}");
    }

    #[test]
    fn without_commits_nothing_is_decided() {
        let mut trace = Trace::new();
        trace.leads(1, 1).appends(1, &[1]);
        is_unknown(&check(trace.done()), "no node reported a committed entry");
    }
}

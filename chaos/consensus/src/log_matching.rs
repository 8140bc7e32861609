//! Log matching (Raft §5.3, figure 3): if two logs contain an entry with the same index and term,
//! then the logs are identical in all entries up through the given index.
//!
//! A digest stands for the whole log up to its entry, so equal index and term must mean an equal
//! digest: on all nodes and at all times, because the leader of a term writes each index once.
//! Entries that a crash destroyed count too, for their leader does not lead in that term again. A
//! restarted node reports its log anew, which reveals a log that changed on disk.

use crate::evidence::{Entry, Said, Short};
use crate::log::{Log, distinct_entries};
use chaos_node::Observation;
use chaos_property::{Definition, Traced, Verdict};
use rustc_hash::FxHashMap;

pub static PROPERTY: Definition = Definition {
    name: "log-matching",
    about: "logs with an entry of the same index and term are the same up to there",
    demands: "Two logs that have an entry of the same index and term must be identical in all \
        entries before it.",
    source: "Raft §5.3",
    timed: false,
    check: |run| check(&run.execution.trace),
};

fn check(trace: &[Traced]) -> Verdict {
    let mut seen: FxHashMap<(u64, u64), Said<Entry>> = FxHashMap::default();
    seen.reserve(distinct_entries(trace));
    let mut logs = false;
    for traced in trace {
        logs |= matches!(traced.observation, Observation::Appended { .. });
        let Some(entry) = held(&traced.observation) else { continue };
        let said = Said::by(traced, entry);
        let first = *seen.entry((entry.index, entry.term)).or_insert(said);
        if first.what.digest != entry.digest {
            return mismatch([first, said], trace);
        }
    }
    if logs { Verdict::Valid } else { Verdict::Unknown("no node reported its log".to_owned()) }
}

/// The entry that the node's log certainly has after this observation.
fn held(observation: &Observation) -> Option<Entry> {
    match *observation {
        Observation::Restored { index: 0, .. } => None,
        Observation::Restored { index, term, digest }
        | Observation::Appended { index, term, digest }
        | Observation::Installed { index, term, digest } => Some(Entry { index, term, digest }),
        _ => None,
    }
}

fn mismatch(both: [Said<Entry>; 2], trace: &[Traced]) -> Verdict {
    let [first, second] = &both;
    let Entry { index, term, .. } = first.what;
    let logs = both.each_ref().map(|said| log(said, trace));
    let from = match logs[0].known(1, index).find(|entry| !logs[1].has(*entry)) {
        Some(entry) => format!("from entry {} on", entry.index),
        None => "before it".to_owned(),
    };
    let summary = if first.node == second.node {
        format!("the log of {} up to entry {index} of term {term} changed {from}", first.node)
    } else {
        let nodes = format!("{} and {}", first.node, second.node);
        format!("{nodes} both have entry {index} of term {term}, but their logs differ {from}")
    };
    let has = |said: &Said<Entry>| {
        let digest = Short(said.what.digest);
        said.fact(format!("has entry {index} of term {term}; its log up to there is {digest}"))
    };
    Verdict::refuted("logs-differ", summary, both.iter().map(has).collect())
}

/// The node's log when it reported this entry.
fn log(said: &Said<Entry>, trace: &[Traced]) -> Log {
    let mut log = Log::default();
    for traced in trace.iter().filter(|traced| traced.node == said.node) {
        log.follow(&traced.observation);
        if traced.time == said.time && held(&traced.observation) == Some(said.what) {
            break;
        }
    }
    log
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_node::{Digest, Observation};
    use chaos_plan::testing::{Trace, invalid, is_unknown, is_valid};

    #[test]
    fn logs_that_share_entries_and_then_part_are_fine() {
        let mut trace = Trace::new();
        trace.appends(1, &[1, 1, 2]).appends(2, &[1, 1, 3]).truncates(2, 3).appends(2, &[2]);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_restart_may_lose_the_end_and_get_it_again() {
        let mut trace = Trace::new();
        trace.appends(1, &[1, 1]).appends(2, &[1, 1]).restored(2).appends(2, &[1]);
        trace.appends(2, &[1]).restored_at(2, &[1, 1]).installs(3, &[1, 1]);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_hole_below_an_entry_is_found() {
        let mut trace = Trace::new();
        trace.appends(1, &[1, 1, 2]).appends(2, &[1, 2, 2]);
        let violation = invalid(check(trace.done()));
        let wanted = "n1 and n2 both have entry 3 of term 2, but their logs differ from entry 2 on";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn a_log_that_changed_over_a_restart_is_found() {
        let mut trace = Trace::new();
        trace.appends(1, &[1, 1]).restored(1);
        trace.reports(1, Observation::Appended { index: 1, term: 1, digest: Digest(5) });
        let violation = invalid(check(trace.done()));
        assert_eq!(
            violation.summary,
            "the log of n1 up to entry 1 of term 1 changed from entry 1 on"
        );
    }

    #[test]
    fn a_snapshot_of_another_history_is_found() {
        let mut trace = Trace::new();
        trace.appends(1, &[1, 1, 2]).installs(2, &[1, 2, 2]);
        invalid(check(trace.done()));
    }

    #[test]
    fn without_reports_nothing_is_decided() {
        is_unknown(&check(&[]), "no node reported its log");
    }
}

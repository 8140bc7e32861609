//! The promises that messages imply, for the trace.
//!
//! Most replies raise a number, such as the length of the log. Only its last value before the node's next own
//! statement or restart can be broken. So the others are overwritten, and the notes are made at the end of the run.

use chaos_node::{Nanos, NodeId, Observation, Promise, Stance};
use chaos_property::Traced;
use rustc_hash::FxHashMap;

/// When a message was sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamp {
    /// The length of the trace.
    pub(super) place: usize,
    pub(super) time: Nanos,
    pub(super) clock: Nanos,
}

/// The numbers that the messages of one node have promised.
#[derive(Debug, Default)]
pub(super) struct Implied {
    numbers: Vec<(String, u64, Stamp)>,
    /// How many of them come before the node's last statement, and must stay.
    fixed: usize,
    /// How many of them come before its last start or release, and may not bind it.
    valid: usize,
    /// The latest of each name since the node's start.
    latest: FxHashMap<String, usize>,
}

impl Implied {
    #[inline]
    pub(super) fn at_least(&mut self, name: &str, number: u64, stamp: impl FnOnce() -> Stamp) {
        let is_it = |at: &usize| self.numbers[*at].0 == name;
        // Most messages are about the last names, and then no hash is needed.
        let recent = (self.valid..self.numbers.len()).rev().take(2).find(is_it);
        match recent.or_else(|| self.latest.get(name).copied()) {
            Some(at) if self.numbers[at].1 >= number => {}
            Some(at) if at >= self.fixed => {
                (self.numbers[at].1, self.numbers[at].2) = (number, stamp());
            }
            _ => {
                self.latest.insert(name.to_owned(), self.numbers.len());
                self.numbers.push((name.to_owned(), number, stamp()));
            }
        }
    }

    pub(super) fn saw(&mut self, observation: &Observation) {
        let Some((stance, prefix)) = observation.stance() else { return };
        self.fixed = self.numbers.len();
        if stance == Stance::Released {
            self.valid = self.numbers.len();
            self.latest.retain(|name, _| !name.starts_with(prefix));
        }
    }

    pub(super) fn restart(&mut self) {
        self.valid = self.numbers.len();
        self.latest.clear();
    }

    /// Each with its place in the trace.
    pub(super) fn notes(&self, node: NodeId) -> impl Iterator<Item = (usize, Traced)> {
        self.numbers.iter().map(move |&(ref name, number, Stamp { place, time, clock })| {
            let observation = Stance::Implied.note(Promise::AtLeast(name, number).to_string());
            (place, Traced { time, node, clock, observation })
        })
    }
}

/// Inserts notes into the trace, each before the entry at its place.
pub(super) fn insert(trace: &mut Vec<Traced>, mut notes: Vec<(usize, Traced)>) {
    notes.sort_by_key(|(place, note)| (*place, note.time));
    let mut merged = Vec::with_capacity(trace.len() + notes.len());
    let mut rest = trace.drain(..);
    for (inserted, (place, note)) in notes.into_iter().enumerate() {
        merged.extend(rest.by_ref().take(place + inserted - merged.len()));
        merged.push(note);
    }
    merged.extend(rest);
    *trace = merged;
}

#[cfg(test)]
mod tests {
    use super::{Implied, Stamp, insert};
    use chaos_node::{Nanos, NodeId, Stance};
    use chaos_property::Traced;

    #[test]
    fn the_last_number_before_each_statement_or_restart_is_in_the_trace() {
        let (mut implied, mut trace, node) = (Implied::default(), Vec::new(), NodeId(1));
        let steps = ["1", "3", "2", "recall", "3", "4", "5", "release", "1", "restart", "0"];
        for (time, step) in (0..).map(Nanos).zip(steps) {
            let (clock, place) = (time, trace.len());
            let observation = match step {
                "recall" => Stance::Recalled.note("log >= 3".to_owned()),
                "release" => Stance::Released.note("l".to_owned()),
                "restart" => {
                    implied.restart();
                    continue;
                }
                number => {
                    implied.at_least("log", number.parse().unwrap(), || Stamp {
                        place,
                        time,
                        clock,
                    });
                    continue;
                }
            };
            implied.saw(&observation);
            trace.push(Traced { time, node, clock, observation });
        }
        insert(&mut trace, implied.notes(node).collect());
        let told = trace.iter().map(|it| (it.time.0, it.observation.stance().unwrap().1));
        assert_eq!(
            told.collect::<Vec<_>>(),
            [
                (1, "log >= 3"),
                (3, "log >= 3"),
                (6, "log >= 5"),
                (7, "l"),
                (8, "log >= 1"),
                (10, "log >= 0")
            ]
        );
    }
}

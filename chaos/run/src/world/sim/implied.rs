//! The promises that messages imply, for the trace.
//!
//! Most replies raise a number, such as the length of the log. Only its last value before the node's next own
//! statement or its death can be broken. So after the first value the others are overwritten, and the last is
//! inserted into the trace then.

use chaos_node::{Nanos, NodeId, Promise, Stance};
use chaos_property::Traced;
use rustc_hash::FxHashMap;

/// When a message was sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamp {
    pub(super) node: NodeId,
    pub(super) time: Nanos,
    pub(super) clock: Nanos,
}

impl Stamp {
    pub(super) fn note(self, promise: Promise<'_>) -> Traced {
        let Stamp { node, time, clock } = self;
        Traced { time, node, clock, observation: Stance::Implied.note(promise.to_string()) }
    }
}

/// The numbers that the messages of one node have promised since its start.
#[derive(Debug, Default)]
pub(super) struct Implied {
    numbers: Vec<Number>,
    places: FxHashMap<String, usize>,
    /// The places of the two numbers that were used last. Most messages are about them.
    recent: [usize; 2],
    /// The places of those that have risen since the node's last statement.
    risen: Vec<usize>,
}

#[derive(Debug)]
struct Number {
    name: String,
    /// None until it is promised, and after its release.
    value: Option<u64>,
    has_risen: bool,
    /// When it got its value, unless that is in the trace.
    unrecorded: Option<Stamp>,
}

impl Implied {
    #[inline]
    pub(super) fn at_least(
        &mut self,
        (name, value): (&str, u64),
        stamp: impl FnOnce() -> Stamp,
        trace: &mut Vec<Traced>,
    ) {
        let is_it = |at: &usize| self.numbers.get(*at).is_some_and(|number| number.name == name);
        let place = self.recent.into_iter().find(is_it).unwrap_or_else(|| self.look_up(name));
        let number = &mut self.numbers[place];
        if number.value < Some(value) {
            number.value = Some(value);
            match number.has_risen {
                true => number.unrecorded = Some(stamp()),
                false => self.record_first(place, value, stamp(), trace),
            }
        }
    }

    #[cold]
    fn look_up(&mut self, name: &str) -> usize {
        let place = self.places.get(name).copied().unwrap_or_else(|| {
            self.places.insert(name.to_owned(), self.numbers.len());
            let name = name.to_owned();
            self.numbers.push(Number { name, value: None, has_risen: false, unrecorded: None });
            self.numbers.len() - 1
        });
        self.recent = [place, self.recent[0]];
        place
    }

    #[cold]
    fn record_first(&mut self, place: usize, value: u64, stamp: Stamp, trace: &mut Vec<Traced>) {
        self.risen.push(place);
        self.numbers[place].has_risen = true;
        trace.push(stamp.note(Promise::AtLeast(&self.numbers[place].name, value)));
    }

    /// Comes before a statement of the node is added to the trace.
    pub(super) fn stated(&mut self, (stance, prefix): (Stance, &str), trace: &mut Vec<Traced>) {
        self.record(trace);
        if stance == Stance::Released {
            let released = self.numbers.iter_mut().filter(|it| it.name.starts_with(prefix));
            released.for_each(|number| number.value = None);
        }
    }

    /// The node has died, or the run is over.
    pub(super) fn end(&mut self, trace: &mut Vec<Traced>) {
        self.record(trace);
        *self = Implied::default();
    }

    /// Inserts the values that the trace lacks, by their times. Those are mostly near its end.
    fn record(&mut self, trace: &mut Vec<Traced>) {
        let note = |place: usize| {
            let number = &mut self.numbers[place];
            number.has_risen = false;
            Some(number.unrecorded.take()?.note(Promise::AtLeast(&number.name, number.value?)))
        };
        let mut notes: Vec<Traced> = self.risen.drain(..).filter_map(note).collect();
        notes.sort_by_key(|note| note.time);
        let Some(first) = notes.first() else { return };
        let later = trace.split_off(trace.partition_point(|traced| traced.time <= first.time));
        let mut later = later.into_iter();
        for note in notes {
            let before = later.as_slice().partition_point(|traced| traced.time <= note.time);
            trace.extend(later.by_ref().take(before));
            trace.push(note);
        }
        trace.extend(later);
    }
}

#[cfg(test)]
mod tests {
    use super::{Implied, Stamp};
    use chaos_node::{Nanos, NodeId, Stance};
    use chaos_property::Traced;

    #[test]
    fn the_first_and_the_last_number_between_statements_and_deaths_are_in_the_trace() {
        let (mut implied, mut trace, node) = (Implied::default(), Vec::new(), NodeId(1));
        let steps = "1 2 4 3 recall 4 5 6 7 other release 1 2 die 0";
        for (time, step) in (0..).map(Nanos).zip(steps.split(' ')) {
            let (stance, text) = match step {
                "recall" | "other" => (Stance::Recalled, "log >= 4"),
                "release" => (Stance::Released, "l"),
                "die" => {
                    implied.end(&mut trace);
                    continue;
                }
                number => {
                    let stamp = || Stamp { node, time, clock: time };
                    implied.at_least(("log", number.parse().unwrap()), stamp, &mut trace);
                    continue;
                }
            };
            if step != "other" {
                implied.stated((stance, text), &mut trace);
            }
            trace.push(Traced { time, node, clock: time, observation: stance.note(text.into()) });
        }
        implied.end(&mut trace);
        let told = trace.iter().map(|it| (it.time.0, it.observation.stance().unwrap().1));
        assert_eq!(
            told.collect::<Vec<_>>(),
            [
                (0, "log >= 1"),
                (2, "log >= 4"),
                (4, "log >= 4"),
                (6, "log >= 5"),
                (8, "log >= 7"),
                (9, "log >= 4"),
                (10, "l"),
                (11, "log >= 1"),
                (12, "log >= 2"),
                (14, "log >= 0")
            ]
        );
    }
}

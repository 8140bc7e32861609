//! Violations in which something appears twice: an element in a read of a set, or an id.
//!
//! The search reads a list as a set, so it cannot see that a request was executed twice. Each `add` that did not
//! fail explains one copy of its element, even if its outcome is unknown. So a server may keep a copy for each
//! `add`, but no more.

use rustc_hash::FxHashMap;

use super::Violation;
use super::story::violation::{At, Deed};
use crate::history::{Brief, By, History, Operation, Outcome, Value};

/// Which adds can explain a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Adds {
    /// Those invoked before the read returned.
    Earlier,
    /// All, for consistency models that ignore real time.
    All,
}

/// A read of a set that returned an element more often than it was added.
#[derive(Debug)]
pub(super) struct Duplicate<'h> {
    read: &'h Operation,
    element: &'h Value,
    copies: usize,
    adds: Vec<&'h Operation>,
}

impl<'h> Duplicate<'h> {
    /// The first to return. An element that was never added is left to the search.
    pub(super) fn find(history: &'h History, counted: Adds) -> Option<Duplicate<'h>> {
        let operations = history.operations();
        let mut adds = FxHashMap::<_, Vec<&Operation>>::default();
        let is_add = |one: &&Operation| matches!(one.f.as_str(), "add" | "insert");
        for add in operations.iter().filter(is_add).filter(|add| add.outcome != Outcome::Fail) {
            adds.entry((&add.key, &add.input)).or_default().push(add);
        }
        let returns = history.moments().iter().filter(|moment| moment.is_return());
        let reads = returns.map(|moment| &operations[moment.operation()]);
        reads.filter(|read| read.f == "read").find_map(|read| {
            let elements = read.output.as_list().filter(|all| !all.is_sorted_by(|a, b| a < b))?;
            let mut sorted: Vec<&Value> = elements.iter().collect();
            sorted.sort_unstable();
            sorted.chunk_by(|a, b| a == b).filter(|same| same.len() > 1).find_map(|same| {
                let (element, copies) = (same[0], same.len());
                let adds = adds.get(&(&read.key, element))?;
                let count = adds.partition_point(|add| {
                    counted == Adds::All || Some(add.invoke_index) < read.complete_index
                });
                let duplicate = || Duplicate { read, element, copies, adds: adds[..count].into() };
                (1..copies).contains(&count).then(duplicate)
            })
        })
    }

    pub(super) fn key(&self) -> Option<&Value> {
        self.read.key.as_ref()
    }

    pub(super) fn sentence(&self) -> String {
        let (element, added, read) =
            (Brief(self.element), times(self.adds.len()), times(self.copies));
        let (deed, at) = (Deed(self.read), At(self.read.ret));
        format!("{element} was added {added} and read {read}: {deed}{at}")
    }

    pub(super) fn violation(&self) -> Violation {
        Violation::plain(self.sentence(), self.read, self.operations(), EMPTY)
    }

    fn operations(&self) -> Vec<Operation> {
        let mut all: Vec<_> = self.adds.iter().copied().chain([self.read]).cloned().collect();
        all.sort_by_key(|operation| operation.invoke_index);
        all
    }
}

const EMPTY: &str = "the empty set";

fn times(count: usize) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{count} times"),
    }
}

/// Restates a violation of unique ids with both operations that returned the id.
pub(super) fn same_id(history: &History, found: &Violation) -> Option<Violation> {
    let second = &found.operation;
    let first = history.operations().iter().find(|one| {
        one.outcome == Outcome::Ok
            && one.invoke_index != second.invoke_index
            && (&one.key, &one.output) == (&second.key, &second.output)
    })?;
    let mut both = vec![first.clone(), second.clone()];
    both.sort_by_key(|operation| operation.invoke_index);
    let (one, other, id) = (&both[0], &both[1], Brief(&second.output));
    let sentence = if one.process == other.process {
        format!("{} received id {id} twice", By(one))
    } else if one.client.is_none() && other.client.is_none() {
        let (low, high) = (one.process.min(other.process), one.process.max(other.process));
        format!("clients {low} and {high} both received id {id}")
    } else {
        format!("{} and {} both received id {id}", By(one), By(other))
    };
    let restated = Violation::plain(sentence, second, both, "no ids");
    Some(Violation { key: found.key.clone(), cause: found.cause, ..restated })
}

#[cfg(test)]
mod tests {
    use crate::history::{EventType, History, Value};
    use crate::testing::event;
    use crate::{Budget, Consistency, Kind, Verdict};
    use EventType::{Fail, Info, Ok};

    /// One operation after another: client, name, outcome, value.
    fn history(operations: &[(u64, &str, EventType, Value)]) -> History {
        let events = (0..).zip(operations).flat_map(|(at, (client, f, outcome, value))| {
            let input = if *f == "add" { value.clone() } else { Value::Nil };
            [
                event(2 * at, *client, EventType::Invoke, f, input),
                event(2 * at + 1, *client, *outcome, f, value.clone()),
            ]
        });
        History::from_events(events.collect::<Vec<_>>()).unwrap()
    }

    fn sentence(kind: Kind, history: &History) -> Option<String> {
        match kind.check(history, &Budget::default()).unwrap() {
            Verdict::Invalid(violation) => Some(violation.sentence),
            Verdict::Valid(_) => None,
            Verdict::Unknown(why) => panic!("{why}"),
        }
    }

    /// Adds of 7 with these outcomes before and after a read that returns 7 so many times.
    fn sevens(before: &[EventType], copies: usize, after: &[EventType]) -> History {
        let add = |outcome: &EventType| (0, "add", *outcome, Value::Int(7));
        let read = (1, "read", Ok, Value::from(vec![Value::Int(7); copies]));
        let all = before.iter().map(add).chain([read]).chain(after.iter().map(add));
        history(&all.collect::<Vec<_>>())
    }

    #[test]
    fn each_add_that_did_not_fail_explains_one_copy() {
        let once = Some("7 was added once and read twice");
        let cases: [(&[EventType], usize, &[EventType], _); 9] = [
            (&[Ok], 1, &[], None),
            (&[Ok], 2, &[], once),
            (&[Info], 2, &[], once),
            (&[Ok, Fail], 2, &[], once),
            (&[Ok], 2, &[Ok], once),
            (&[Ok, Ok], 1, &[], None),
            (&[Ok, Ok], 2, &[], None),
            (&[Info, Ok], 2, &[], None),
            (&[Ok, Ok], 3, &[], Some("7 was added twice and read 3 times")),
        ];
        for (before, copies, after, expected) in cases {
            let found = sentence(Kind::Set, &sevens(before, copies, after));
            let start = found.as_deref().and_then(|found| found.split(':').next());
            assert_eq!(start, expected, "{before:?} {copies} {after:?}");
        }
        assert!(sentence(Kind::Set, &sevens(&[], 2, &[])).is_some());
    }

    #[test]
    fn weaker_models_and_reports_see_the_duplicate() {
        let (history, budget) = (sevens(&[Ok], 2, &[]), Budget::default());
        for level in Consistency::ALL {
            assert!(Kind::Set.check_consistency(&history, level, &budget).unwrap().is_invalid());
        }
        let retold = Kind::Set.retell(&history, None, &budget).unwrap().unwrap();
        assert_eq!(retold.operations, history.operations());
        let later = sevens(&[Ok], 2, &[Ok]);
        let finding = Kind::Set.check_consistency(&later, Consistency::Sequential, &budget);
        assert!(!finding.unwrap().is_invalid());
    }

    #[test]
    fn a_repeated_id_names_both_clients() {
        let ids = |second: u64, id: &str| {
            let all = [(2, "generate", Ok, "2".into()), (second, "generate", Ok, id.into())];
            sentence(Kind::UniqueIds, &history(&all))
        };
        assert_eq!(ids(1, "2").unwrap(), r#"clients 1 and 2 both received id "2""#);
        assert_eq!(ids(2, "2").unwrap(), r#"client 2 received id "2" twice"#);
        assert_eq!(ids(1, "3"), None);
    }
}

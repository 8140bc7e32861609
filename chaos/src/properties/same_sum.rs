//! Counters that every node may increase: in the end every node knows the sum of all additions. One that is
//! in doubt may count or not.

use super::last_reads::{LastReads, by_key, last_reads};
use chaos_checker::EventType;
use chaos_property::{Definition, Operation, Run, Verdict};
use std::collections::BTreeSet;

pub(super) static PROPERTY: Definition = Definition {
    name: "same-sum",
    about: "in the end every node knows the sum of all additions",
    demands: "Once faults are over and nodes had time to agree, each node must return the sum of all \
        acknowledged additions. Additions in doubt may count or not.",
    source: "Maelstrom, g-counter and pn-counter",
    timed: true,
    check,
};

/// With more sums than these, all numbers between the lowest and the highest are accepted.
const MOST_SUMS: usize = 100_000;

fn check(run: &Run<'_>) -> Verdict {
    let last = match last_reads(run) {
        Ok(last) => last,
        Err(reason) => return Verdict::Unknown(reason),
    };
    let is_acknowledged = |it: &Operation<'_>| it.call.f == "add" && it.ok().is_some();
    if !run.timeline.operations.iter().any(is_acknowledged) {
        return Verdict::Unknown("no addition was acknowledged".to_owned());
    }
    last.judge_each_key(&by_key(run.timeline), wrong_sum).unwrap_or(Verdict::Valid)
}

/// Refutes the last reads of one key if one has an impossible sum.
fn wrong_sum(operations: &[Operation<'_>], last: &LastReads<'_>) -> Option<Verdict> {
    let adds: Vec<&Operation<'_>> = operations.iter().filter(|it| it.call.f == "add").collect();
    let sums = Sums::of(&adds);
    for (node, read) in &last.reads {
        let Some(found) = read.ok().map(|end| &end.value) else { continue };
        if found.as_int().is_some_and(|sum| sums.allows(sum)) {
            continue;
        }
        let summary = format!("{node} returned {found} {}, but {sums}", last.when());
        let flaw = match found.as_int().map(|sum| sum < sums.certain) {
            Some(true) => "sum-too-low",
            Some(false) => "sum-too-high",
            None => "no-number",
        };
        return Some(Verdict::contradicted(flaw, summary, &[read]));
    }
    None
}

/// What a counter may show.
struct Sums {
    acknowledged: usize,
    /// The sum of the acknowledged additions.
    certain: i64,
    doubtful: usize,
    lowest: i64,
    highest: i64,
    /// All sums that are possible. Empty if there are too many.
    possible: BTreeSet<i64>,
}

impl Sums {
    fn of(adds: &[&Operation<'_>]) -> Sums {
        let number = |add: &&Operation<'_>| add.call.value.as_int().unwrap_or(0);
        let (acknowledged, others): (Vec<_>, Vec<_>) =
            adds.iter().partition(|add| add.ok().is_some());
        let is_doubtful =
            |add: &&&Operation<'_>| add.end.is_none_or(|end| end.kind != EventType::Fail);
        let doubtful: Vec<i64> =
            others.iter().filter(|add| is_doubtful(add)).map(number).filter(|n| *n != 0).collect();
        let certain = acknowledged.iter().map(number).fold(0, i64::saturating_add);
        let (mut lowest, mut highest) = (certain, certain);
        let mut possible = BTreeSet::from([certain]);
        for number in &doubtful {
            lowest = lowest.saturating_add(*number.min(&0));
            highest = highest.saturating_add(*number.max(&0));
            if !possible.is_empty() && possible.len() <= MOST_SUMS {
                let more: Vec<i64> =
                    possible.iter().map(|sum| sum.saturating_add(*number)).collect();
                possible.extend(more);
            } else {
                possible.clear();
            }
        }
        let (acknowledged, doubtful) = (acknowledged.len(), doubtful.len());
        Sums { acknowledged, certain, doubtful, lowest, highest, possible }
    }

    fn allows(&self, sum: i64) -> bool {
        (self.lowest..=self.highest).contains(&sum)
            && (self.possible.is_empty() || self.possible.contains(&sum))
    }
}

impl std::fmt::Display for Sums {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Sums { acknowledged, certain, doubtful, lowest, highest, .. } = self;
        write!(f, "the {acknowledged} acknowledged additions sum up to {certain}")?;
        match doubtful {
            0 => Ok(()),
            1 => write!(f, ", and 1 more in doubt allows {lowest} to {highest}"),
            _ => write!(f, ", and {doubtful} more in doubt allow {lowest} to {highest}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Operation, PROPERTY, Sums};
    use crate::properties::last_reads::tests::{judged, unsettled};
    use crate::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_checker::{EventType, Value};
    use chaos_property::{Timeline, Verdict};

    fn add(clients: &mut Clients, at: u64, number: i64, fails: Option<EventType>) {
        let result = fails.map_or(Ok(Value::Nil), Err);
        clients.did(0, (at, at + 5), ("add", "", number.into()), result).by(1);
    }

    /// Clients add 5 and -2. Whether they add 4 is unknown, and they certainly do not add 100.
    fn after_adding(found: [i64; 2]) -> Verdict {
        judged(&PROPERTY, |clients| {
            add(clients, 10, 5, None);
            add(clients, 20, -2, None);
            add(clients, 30, 4, Some(EventType::Info));
            add(clients, 40, 100, Some(EventType::Fail));
            clients.did(1, (50, 60), ("read", "", Value::Nil), Ok(0.into())).by(2);
            for (node, found) in (1..).zip(found) {
                let at = 1_100 + u64::from(node) * 10;
                clients.did(9, (at, at + 5), ("read", "", Value::Nil), Ok(found.into())).by(node);
            }
        })
    }

    #[test]
    fn each_key_is_a_counter_of_its_own() {
        let with = |b: i64| {
            judged(&PROPERTY, |clients| {
                clients.did(0, (10, 20), ("add", "a", 1.into()), Ok(Value::Nil)).by(1);
                clients.did(0, (30, 40), ("add", "b", 2.into()), Ok(Value::Nil)).by(1);
                clients.did(9, (1_200, 1_201), ("read", "a", Value::Nil), Ok(1.into())).by(1);
                clients.did(9, (1_300, 1_301), ("read", "b", Value::Nil), Ok(b.into())).by(1);
            })
        };
        is_valid(&with(2));
        assert_eq!(invalid(with(3)).flaw, "sum-too-high");
    }

    #[test]
    fn an_addition_in_doubt_may_count_or_not() {
        is_valid(&after_adding([3, 3]));
        is_valid(&after_adding([7, 3]));
    }

    #[test]
    fn a_wrong_sum_is_named_with_those_that_are_possible() {
        let violation = invalid(after_adding([3, 1]));
        let wanted = "n2 returned 1 0.100 s after the last fault, but the 2 acknowledged additions sum up to 3, \
                      and 1 more in doubt allows 3 to 7";
        assert_eq!((violation.flaw.as_str(), violation.summary.as_str()), ("sum-too-low", wanted));
        assert_eq!(
            invalid(after_adding([5, 3])).flaw,
            "sum-too-high",
            "5 lies between, but is no sum"
        );
        assert_eq!(
            invalid(after_adding([103, 3])).flaw,
            "sum-too-high",
            "a failed addition counted"
        );
    }

    #[test]
    fn many_additions_in_doubt_are_judged_by_their_bounds() {
        let execution = Clients::execution(|clients| {
            for index in 0..60 {
                add(clients, index * 10, 1 << index.min(40), Some(EventType::Info));
            }
        });
        let timeline = Timeline::of(&execution);
        let adds: Vec<&Operation<'_>> = timeline.operations.iter().collect();
        let sums = Sums::of(&adds);
        assert!(sums.allows(12_345) && !sums.allows(-1) && !sums.allows(i64::MAX));
    }

    #[test]
    fn without_additions_or_last_reads_nothing_is_decided() {
        is_unknown(&unsettled(&PROPERTY), "the run ended before the time to settle was over");
        let idle = judged(&PROPERTY, |clients| {
            clients.did(9, (1_200, 1_210), ("read", "", Value::Nil), Ok(0.into())).by(1);
        });
        is_unknown(&idle, "no addition was acknowledged");
    }
}

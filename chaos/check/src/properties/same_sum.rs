//! Counters that every node may increase: in the end every node knows the sum of all additions. One that is
//! in doubt may count or not.

use super::flaws::{ranked, worst};
use super::last_reads::{LastReads, by_key, last_reads};
use chaos_checker::maelstrom::guarantees::counter::Sums;
use chaos_checker::{Budget, Value};
use chaos_property::{Definition, Operation, Run, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "same-sum",
    about: "in the end every node knows the sum of all additions",
    demands: "Once faults are over and nodes had time to agree, each node must return the sum of all \
        acknowledged additions. Indeterminate additions may count or not.",
    source: "Maelstrom, g-counter and pn-counter",
    timed: true,
    check: |run| worst(verdicts(run)),
};

pub(crate) fn verdicts(run: &Run<'_>) -> Vec<Verdict> {
    let last = match last_reads(run) {
        Ok(last) => last,
        Err(reason) => return vec![Verdict::Unknown(reason)],
    };
    let is_acknowledged = |it: &Operation<'_>| it.call.f == "add" && it.ok().is_some();
    if !run.timeline.operations.iter().any(is_acknowledged) {
        return vec![Verdict::Unknown("no addition was acknowledged".to_owned())];
    }
    let keys = by_key(run.timeline);
    let wrong = keys.iter().flat_map(|(key, all)| wrong_sums(key, all, &last, run.budget));
    ranked(wrong.chain(last.unread(keys.keys())))
}

/// A verdict for each last read of a key that is not known to have a possible sum.
fn wrong_sums<'a>(
    key: &Value,
    operations: &[Operation<'a>],
    last: &LastReads<'a>,
    budget: &Budget<'_>,
) -> Vec<Verdict> {
    let adds = operations.iter().filter(|it| it.call.f == "add");
    let adds: Vec<_> =
        adds.map(|add| (*add, add.call.value.as_int().unwrap_or(0).into())).collect();
    let mut all = Vec::new();
    for (node, read) in last.of_key(key) {
        let Some(found) = read.ok().map(|end| &end.value) else { continue };
        let sums = Sums::at(*read, &adds);
        let flaw = match found.as_int().map(i128::from) {
            None => "no-number",
            Some(sum) => match sums.contain(sum, budget) {
                Ok(true) => continue,
                Ok(false) if sum < sums.certain => "sum-too-low",
                Ok(false) => "sum-too-high",
                Err(_) => {
                    let reason = "the additions in doubt have too many possible sums to check";
                    all.push(Verdict::Unknown(reason.to_owned()));
                    continue;
                }
            },
        };
        let summary = format!("{node} returned {found} {}, but {}", last.when(), described(&sums));
        all.push(Verdict::contradicted(flaw, summary, &[read]));
    }
    all
}

fn described(sums: &Sums) -> String {
    let (lowest, highest) = sums.bounds().into_inner();
    let doubt = match sums.doubtful.len() {
        0 => String::new(),
        1 => format!(", and 1 more in doubt allows {lowest} to {highest}"),
        more => format!(", and {more} more in doubt allow {lowest} to {highest}"),
    };
    format!("the {} acknowledged additions sum up to {}{doubt}", sums.acknowledged, sums.certain)
}

#[cfg(test)]
mod tests {
    use super::{Budget, Definition, PROPERTY, Run};
    use crate::properties::last_reads::tests::{judged, unsettled};
    use crate::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_checker::{EventType, Value};
    use chaos_property::Verdict;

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
    fn a_sum_that_is_too_high_hides_no_lost_addition() {
        assert_eq!(invalid(after_adding([103, 1])).flaw, "sum-too-low");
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

    /// The additions in doubt allow each even sum below 2^20.
    fn among_even_sums(property: &'static Definition, found: &[i64]) -> Verdict {
        judged(property, |clients| {
            add(clients, 0, 0, None);
            for power in 1..20 {
                add(clients, power * 10, 1 << power, Some(EventType::Info));
            }
            for (node, found) in (1..).zip(found) {
                let at = 1_100 + u64::from(node) * 10;
                clients
                    .did(9, (at, at + 5), ("read", "", Value::Nil), Ok((*found).into()))
                    .by(node);
            }
        })
    }

    #[test]
    fn many_possible_sums_are_checked_exactly() {
        is_valid(&among_even_sums(&PROPERTY, &[12_344]));
        assert_eq!(invalid(among_even_sums(&PROPERTY, &[12_345])).flaw, "sum-too-high");
    }

    #[test]
    fn too_many_possible_sums_are_unknown_and_hide_no_violation() {
        static LIMITED: Definition = Definition {
            check: |run| {
                let budget = &Budget { configurations: 100, ..Budget::default() };
                (PROPERTY.check)(&Run { budget, ..*run })
            },
            ..PROPERTY
        };
        let reason = "the additions in doubt have too many possible sums to check";
        is_unknown(&among_even_sums(&LIMITED, &[12_345]), reason);
        assert_eq!(invalid(among_even_sums(&LIMITED, &[12_345, -2])).flaw, "sum-too-low");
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

//! The last balances of a bank follow from its first ones and its transfers. A bank that loses whole transfers keeps its total.
//!
//! A transfer with an unknown outcome may count or not. A few dozen of those explain any balances, so such a run checks
//! only the total. Accounts are compared in sorted order, because a table without `ORDER BY` may move the rows that change.

use super::Property;
use chaos_checker::Value;
use chaos_node::{ACCOUNTS, BALANCES, TRANSFER};
use chaos_property::{Definition, Evidence, Operation, Run, Verdict};
use std::collections::BTreeSet;

pub(crate) static PROPERTY: Definition = Definition {
    name: "transfers",
    about: "the last balances show each acknowledged transfer once",
    demands: "Once faults are over, the balances must be those of the first read, changed once by each acknowledged \
        transfer. A run with more than 16 transfers of unknown outcome checks only the total.",
    source: "",
    timed: true,
    check: |run| check(run, &[]),
};

const MAX_INDETERMINATE: usize = 16;
const CHANGED_TOTAL: &str = "changed-total";

type Balances = [i128; ACCOUNTS as usize];

struct Ledger<'a> {
    first: &'a Operation<'a>,
    last: &'a Operation<'a>,
    /// The changes that must be in the last read and cannot be in the first, and those that may.
    certain: Vec<Balances>,
    possible: Vec<Balances>,
}

impl<'a> Ledger<'a> {
    fn of(run: &Run<'a>) -> Option<Ledger<'a>> {
        let (all, healed) = (&run.timeline.operations, run.execution.phases.healed?);
        let mut reads = all.iter().filter(|read| read.call.f == BALANCES.f && read.ok().is_some());
        let (first, last) =
            (reads.next()?, reads.next_back().filter(|read| read.call.time.0 >= healed.0)?);
        let mut ledger = Ledger { first, last, certain: Vec::new(), possible: Vec::new() };
        for transfer in all.iter().filter(|transfer| transfer.call.f == TRANSFER.f) {
            match transfer.ok() {
                _ if transfer.failed() || last.is_before(transfer) => {}
                Some(end) if end.value == Value::Bool(false) => {}
                Some(end) if first.is_before(transfer) && end.time.0 < healed.0 => {
                    ledger.certain.push(change(transfer)?);
                }
                _ => ledger.possible.push(change(transfer)?),
            }
        }
        Some(ledger)
    }
}

fn change(transfer: &Operation<'_>) -> Option<Balances> {
    let field =
        |index: usize| transfer.call.value.as_list()?.get(index)?.as_list()?.get(1)?.as_int();
    let (from, to, amount) = (field(0)?, field(1)?, i128::from(field(2)?));
    let is = |account: i64, index: usize| i128::from(account == index as i64 + 1);
    Some(std::array::from_fn(|index| amount * (is(to, index) - is(from, index))))
}

fn balances(read: &Operation<'_>) -> Option<Balances> {
    let (pairs, mut all) = (read.ok()?.value.as_list()?, Balances::default());
    for (account, balance) in (1..).zip(&mut all) {
        let is_own = |pair: &&[Value]| {
            pair.first()
                .is_some_and(|name| chaos_text::text::bare(name).parse() == Ok::<i64, _>(account))
        };
        *balance = pairs.iter().filter_map(Value::as_list).find(is_own)?.get(1)?.as_int()?.into();
    }
    Some(all)
}

fn plus(balances: Balances, change: &Balances) -> Balances {
    std::array::from_fn(|index| balances[index] + change[index])
}

fn sorted(mut balances: Balances) -> Balances {
    balances.sort_unstable();
    balances
}

/// How many transfers the check covers.
pub(super) fn covered(run: &Run<'_>) -> usize {
    Ledger::of(run)
        .filter(|ledger| ledger.possible.len() <= MAX_INDETERMINATE)
        .map_or(0, |ledger| ledger.certain.len())
}

/// The evidence that the last read has another total than the first, as a flaw of `constant-total`.
pub(crate) fn wrong_final_total(run: &Run<'_>) -> Option<Evidence> {
    let Verdict::Invalid(evidence) = check(run, &[]) else { return None };
    (evidence.flaw == CHANGED_TOTAL)
        .then(|| Evidence { flaw: "wrong-final-total".to_owned(), ..*evidence })
}

pub(crate) fn check(run: &Run<'_>, checks: &[Property]) -> Verdict {
    let Some(Ledger { first, last, certain, possible }) = Ledger::of(run) else {
        return Verdict::Unknown(
            "the balances were not read both before and after the faults ended".to_owned(),
        );
    };
    let (Some(start), Some(end)) = (balances(first), balances(last)) else {
        return Verdict::Unknown(format!("a read lacks one of the accounts 1 to {ACCOUNTS}"));
    };
    let [before, after] = [start, end].map(|balances| balances.iter().sum::<i128>());
    // `constant-total` finds that too, and has the id that workloads may accept.
    if before != after && checks.iter().all(|check| check.name() != "constant-total") {
        let summary =
            format!("the total of all balances was {before} at first, and {after} in the end");
        return Verdict::contradicted(CHANGED_TOTAL, summary, &[first, last]);
    } else if before != after || possible.len() > MAX_INDETERMINATE {
        return Verdict::Valid;
    }
    let expected = certain.iter().fold(start, plus);
    let mut allowed = BTreeSet::from([expected]);
    for change in &possible {
        allowed.extend(Vec::from_iter(allowed.iter().map(|balances| plus(*balances, change))));
    }
    if allowed.into_iter().any(|balances| sorted(balances) == sorted(end)) {
        return Verdict::Valid;
    }
    let summary = format!(
        "the last balances are {end:?}, but {} acknowledged transfers lead from {start:?} to {expected:?}, and {} with an \
         unknown outcome do not explain that. A transfer that the bank declines must fail",
        certain.len(),
        possible.len()
    );
    Verdict::contradicted("lost-or-repeated-transfer", summary, &[first, last])
}

#[cfg(test)]
mod tests {
    use super::{MAX_INDETERMINATE, PROPERTY};
    use crate::properties::last_reads::tests::judged;
    use crate::testing::invalid;
    use chaos_checker::{EventType, Value};

    #[test]
    fn no_number_of_unknown_outcomes_explains_another_total() {
        let read = || ("balances", "x", Value::Nil);
        let each = |balance: i64| {
            Ok(Value::list((1..=5).map(|account| Value::list([account.into(), balance.into()]))))
        };
        let transfer: Value =
            serde_json::from_str(r#"[["from",1],["to",2],["amount",3]]"#).unwrap();
        for unknown in [0, MAX_INDETERMINATE as u64 + 1] {
            let verdict = judged(&PROPERTY, |clients| {
                clients.did(0, (1, 2), read(), each(10));
                for client in 1..=unknown {
                    clients.did(
                        client,
                        (10, 20),
                        ("transfer", "x", transfer.clone()),
                        Err(EventType::Info),
                    );
                }
                clients.did(0, (1_200, 1_210), read(), each(9));
            });
            assert_eq!(invalid(verdict).flaw, "changed-total");
        }
    }
}

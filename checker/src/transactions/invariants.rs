//! Invariants of transactions that a single read, or two of them, can break.
//!
//! They say less than an isolation level, and need less: no value must be written only once. Both are workloads
//! of Jepsen.

use std::fmt;
use std::str::FromStr;

use thiserror::Error;

use super::log::parts;
use crate::history::{Bare, Brief, By, History, Operation, Outcome, Value, is_decimal};

/// What transactions must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Invariant {
    /// Transactions move money between accounts, so all accounts together always hold the same. A `read`
    /// returns the balance of every account: `{0 90, 1 10}` in EDN, `[[0, 90], [1, 10]]` in JSON lines.
    Bank {
        /// Whether an account may hold less than nothing.
        debts: bool,
    },
    /// Every key is written once. Two reads must not see two writes in different orders: one of them must see
    /// all that the other one sees.
    LongFork,
}

/// Reads that break an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    /// Its name, such as `total-changed`.
    pub kind: &'static str,
    /// The contradiction in a sentence.
    pub sentence: String,
    /// The reads.
    pub reads: Vec<Operation>,
}

/// No invariant has this name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("no invariant is called `{0}`; there are: bank, bank:debts and long-fork")]
pub struct UnknownInvariant(pub String);

/// The history has no read that the invariant is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("no read returned {0}")]
pub struct NothingRead(&'static str);

/// The operation that moves money.
const TRANSFER: &str = "transfer";

impl Invariant {
    /// The invariant of a history, if its operations name one.
    #[must_use]
    pub fn detect(history: &History) -> Option<Invariant> {
        let transfers = |one: &Operation| one.f.as_str() == TRANSFER;
        history.operations().iter().any(transfers).then_some(Invariant::Bank { debts: false })
    }

    /// Looks for reads that break the invariant.
    ///
    /// # Errors
    /// [`NothingRead`] if the history has no fitting read.
    pub fn check(self, history: &History) -> Result<Option<Breach>, NothingRead> {
        let known = history.operations().iter().filter(|one| one.outcome == Outcome::Ok);
        match self {
            Invariant::Bank { debts } => {
                let known = known.filter(|one| one.f.as_str() != TRANSFER);
                let accounts = known.clone().filter_map(|one| one.output.as_list()).flatten();
                if accounts.filter_map(Value::as_pair).any(|(_, balance)| is_decimal(balance)) {
                    return Err(NothingRead(
                        "balances that can be added up: scale decimals to integers",
                    ));
                }
                let reads: Vec<_> = known.filter_map(|one| Some((one, balances(one)?))).collect();
                if reads.is_empty() {
                    return Err(NothingRead("the balances of accounts"));
                }
                Ok(bank(&reads, debts))
            }
            Invariant::LongFork => {
                let reads: Vec<_> = known.filter_map(|one| Some((one, group(one)?))).collect();
                if reads.is_empty() {
                    return Err(NothingRead("several keys, like [[\"r\" 0 1] [\"r\" 1 nil]]"));
                }
                Ok(long_fork(reads))
            }
        }
    }
}

/// The accounts and what they hold, if this read returned them.
fn balances(one: &Operation) -> Option<Vec<(&Value, i64)>> {
    let accounts = one.output.as_list().filter(|accounts| !accounts.is_empty())?;
    let balance = |account: &'_ Value| match account.as_list()? {
        [_, balance] => balance.as_int(),
        _ => None,
    };
    let name = |account| Value::as_pair(account).map(|(name, _)| name);
    accounts.iter().map(|account| Some((name(account)?, balance(account)?))).collect()
}

fn bank(reads: &[(&Operation, Vec<(&Value, i64)>)], debts: bool) -> Option<Breach> {
    let total = |accounts: &[(&Value, i64)]| -> i128 {
        accounts.iter().map(|(_, balance)| i128::from(*balance)).sum()
    };
    let (first, accounts) = reads.first()?;
    let expected = total(accounts);
    for (one, accounts) in reads {
        let found = total(accounts);
        if found != expected {
            let sentence = format!(
                "all accounts together held {expected} when {} read them at {}, but {found} when \
                 {} read them at {}",
                By(first),
                first.call,
                By(one),
                one.call
            );
            let reads = vec![(*first).clone(), (*one).clone()];
            return Some(Breach { kind: "total-changed", sentence, reads });
        }
        let debtor = accounts.iter().find(|(_, balance)| *balance < 0 && !debts);
        if let Some((account, balance)) = debtor {
            let sentence = format!(
                "account {} held {balance} when {} read it at {}",
                Bare(account),
                By(one),
                one.call
            );
            return Some(Breach {
                kind: "negative-balance",
                sentence,
                reads: vec![(*one).clone()],
            });
        }
    }
    None
}

/// Whether a read in the result of a transaction found something: neither nil nor an empty list.
#[must_use]
pub fn reads_a_value(result: &Value) -> bool {
    let mut steps = result.as_list().unwrap_or_default().iter().filter_map(parts);
    steps.any(|(f, _, value)| {
        matches!(f.as_str(), "r" | "read") && !value.is_nil() && value.as_list() != Some(&[])
    })
}

/// The keys that a transaction read, and whether they were written.
fn group(one: &Operation) -> Option<Vec<(&Value, bool)>> {
    let steps = one.output.as_list().filter(|steps| steps.len() > 1)?;
    let mut keys = Vec::with_capacity(steps.len());
    for step in steps {
        let (f, key, value) = parts(step)?;
        if !matches!(f.as_str(), "r" | "read") {
            return None;
        }
        keys.push((key, !value.is_nil()));
    }
    keys.sort_unstable();
    Some(keys)
}

/// Sorts the reads of the same keys by how much they saw. Then each must see all that the one before saw.
fn long_fork(mut reads: Vec<(&Operation, Vec<(&Value, bool)>)>) -> Option<Breach> {
    fn keys<'a>(group: &[(&'a Value, bool)]) -> Vec<&'a Value> {
        group.iter().map(|(key, _)| *key).collect()
    }
    let seen = |group: &[(&Value, bool)]| group.iter().filter(|(_, written)| *written).count();
    reads.sort_by_cached_key(|(one, group)| (keys(group), seen(group), one.invoke_index));
    reads.windows(2).find_map(|pair| {
        let [(less, fewer), (more, others)] = pair else { return None };
        if keys(fewer) != keys(others) {
            return None;
        }
        let differs = |saw, missed| {
            let both = fewer.iter().zip(others);
            let found = both.clone().find(|(one, other)| (one.1, other.1) == (saw, missed));
            found.map(|((key, _), _)| Bare(key))
        };
        let (first, second) = (differs(true, false)?, differs(false, true)?);
        let sentence = format!(
            "{} saw the write to {first} but not the one to {second}, and {} saw the write to \
             {second} but not the one to {first}",
            By(less),
            By(more)
        );
        let reads = vec![(*less).clone(), (*more).clone()];
        Some(Breach { kind: "long-fork", sentence, reads })
    })
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Invariant::Bank { debts: false } => "bank",
            Invariant::Bank { debts: true } => "bank:debts",
            Invariant::LongFork => "long-fork",
        })
    }
}

impl FromStr for Invariant {
    type Err = UnknownInvariant;

    fn from_str(name: &str) -> Result<Invariant, UnknownInvariant> {
        match name {
            "bank" => Ok(Invariant::Bank { debts: false }),
            "bank:debts" => Ok(Invariant::Bank { debts: true }),
            "long-fork" => Ok(Invariant::LongFork),
            _ => Err(UnknownInvariant(name.to_owned())),
        }
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.sentence)?;
        self.reads.iter().try_for_each(|read| {
            write!(f, "\n  {}, {}: {}", By(read), read.call, Brief(&read.output))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read;

    /// The name of the breach in a history of reads by one client.
    fn found(invariant: &str, reads: &[&str]) -> Option<&'static str> {
        let line = |value: &&str| {
            format!("{{:type :invoke, :f :read}}\n{{:type :ok, :f :read, :value {value}}}\n")
        };
        let (_, history) = read(reads.iter().map(line).collect::<String>().as_bytes()).unwrap();
        let invariant: Invariant = invariant.parse().unwrap();
        invariant.check(&history).unwrap().map(|breach| breach.kind)
    }

    #[test]
    fn the_total_of_all_accounts_never_changes() {
        assert_eq!(found("bank", &["{0 9, 1 1}", "{0 4, 1 6}"]), None);
        assert_eq!(found("bank", &["{0 9, 1 1}", "{0 4, 1 7}"]), Some("total-changed"));
        assert_eq!(found("bank", &["{0 9, 1 1}", "{0 11, 1 -1}"]), Some("negative-balance"));
        assert_eq!(found("bank:debts", &["{0 9, 1 1}", "{0 11, 1 -1}"]), None);
    }

    #[test]
    fn reads_of_a_group_see_writes_in_one_order() {
        let [both, first] = ["[[:r 0 1] [:r 1 1]]", "[[:r 0 1] [:r 1 nil]]"];
        let second = "[[:r 1 1] [:r 0 nil]]";
        assert_eq!(found("long-fork", &[both, first]), None);
        assert_eq!(found("long-fork", &[first, both, second]), Some("long-fork"));
        assert_eq!(found("long-fork", &[first, "[[:r 2 1] [:r 3 nil]]"]), None);
    }

    #[test]
    fn a_history_without_fitting_reads_is_not_valid() {
        let (_, history) = read("{:type :invoke, :f :read}".as_bytes()).unwrap();
        assert!(Invariant::LongFork.check(&history).is_err());
        assert!(Invariant::Bank { debts: true }.check(&history).is_err());
    }
}

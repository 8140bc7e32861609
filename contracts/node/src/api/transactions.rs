//! `txn`: transactions over several keys, each of which holds a list.

use super::{Api, Operation, Profile, Returns};
use crate::{Rng, Value, Values};

/// Transactions over several keys. Each step is `["r", key, nil]`, which reads a list, or
/// `["append", key, number]`. The answer is the same with the lists that were read. Every number is
/// appended once, so reads show in which order the transactions took effect.
///
/// Final reads are read-only transactions, unless a stored plan names `get` for them.
pub const TRANSACTIONS: Profile = Profile {
    name: "txn",
    operations: &[TRANSACTION, Operation::read("get", 0).unmodelled()],
    read: "get",
    write: None,
    model: None,
    checks: &["serializable", "no-crash", "recovery"],
    spare: None,
};

/// A transaction, for systems that have other operations, too. It is not repeated after doubt.
pub const TRANSACTION: Operation = Operation {
    once: true,
    ..Operation::new("txn", 100, |values, rng| draw(values, rng, "append")).unmodelled()
};

/// The same with registers: the steps are `["r", key, nil]`, which reads a number, and `["w", key, number]`.
pub const REGISTER_TRANSACTION: Operation = Operation {
    once: true,
    ..Operation::new("rw-txn", 0, |values, rng| draw(values, rng, "w")).unmodelled()
};

/// Transactions over several keys, each of which holds a number.
pub const REGISTER_TRANSACTIONS: Profile = Profile {
    name: "rw-txn",
    operations: &[
        Operation { weight: 100, ..REGISTER_TRANSACTION },
        Operation::read("get", 0).unmodelled(),
    ],
    ..TRANSACTIONS
};

/// Whether an operation of this name is a transaction of one of these kinds.
#[must_use]
pub fn is_transaction(f: &str) -> bool {
    f == TRANSACTION.f || f == REGISTER_TRANSACTION.f
}

/// The flaw of a run whose final reads lack a committed write.
pub const LOST_COMMIT: &str = "lost-commit";

/// The steps of a final read.
#[must_use]
pub fn read_only(key: &Value) -> Value {
    Value::List(vec![Value::List(vec!["r".into(), key.clone(), Value::Nil])])
}

fn draw(values: &mut Values, rng: &mut Rng, write: &str) -> Value {
    let count = rng.within(1..=4);
    let step = |_| {
        let key = values.next_key(rng);
        match rng.below(2) {
            0 => Value::List(vec!["r".into(), key, Value::Nil]),
            _ => {
                let number = i64::try_from(values.fresh()).unwrap_or(i64::MAX);
                Value::List(vec![write.into(), key, number.into()])
            }
        }
    };
    Value::List((0..count).map(step).collect())
}

pub(super) const APIS: &[Api] = &[
    Api::new(TRANSACTIONS, &[("txn", Returns::Verbatim), ("get", Returns::Anything)]),
    Api::new(REGISTER_TRANSACTIONS, &[("rw-txn", Returns::Verbatim), ("get", Returns::Anything)]),
];

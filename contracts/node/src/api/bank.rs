//! A bank: clients move money between accounts, and read all balances at once.

use super::{Api, Operation, Profile, Returns};
use crate::{Rng, Value, Values};

/// How many accounts there are. Their names are 1, 2 and so on.
pub const ACCOUNTS: u64 = 5;

/// A bank whose accounts exist from the start.
pub const BANK: Profile = Profile {
    name: "bank",
    operations: &[
        Operation { weight: 50, ..TRANSFER }.without_key(),
        Operation { weight: 50, ..BALANCES }.without_key(),
    ],
    read: "balances",
    write: None,
    model: None,
    checks: &["constant-total", "transfers", "no-crash", "recovery"],
    spare: None,
};

/// Moves money: `[["from", 1], ["to", 2], ["amount", 3]]`. It is not repeated after doubt.
pub const TRANSFER: Operation =
    Operation { once: true, ..Operation::new("transfer", 0, transfer).unmodelled() };

/// Returns each account with its balance: `[[1, 10], [2, 7], …]`.
pub const BALANCES: Operation = Operation::read("balances", 0).unmodelled();

fn transfer(_: &mut Values, rng: &mut Rng) -> Value {
    let from = rng.within(1..=ACCOUNTS);
    let to = (from + rng.below(ACCOUNTS - 1)) % ACCOUNTS + 1;
    let amount = rng.within(1..=5);
    let pair = |(name, number): (&str, u64)| Value::List(vec![name.into(), (number as i64).into()]);
    Value::List([("from", from), ("to", to), ("amount", amount)].map(pair).into())
}

pub(super) const APIS: &[Api] =
    &[Api::new(BANK, &[("transfer", Returns::Nothing), ("balances", Returns::Balances)])];

//! Client APIs: the operations of clients, and how their results are judged.
//!
//! **One client API is one file** and one line in the list below. The file has the API's [`Profile`] and its [`Api`]:
//! result types, probe, follow-up operations and final drain. An API that only one system has belongs to that
//! system's crate.

pub mod behaviour;
pub mod commits;
mod values;

/// Declares the files of the APIs, each of which has a list `APIS`.
macro_rules! apis {
    ($($file:ident,)+) => {
        $(mod $file;)+
        const FILES: &[&[Api]] = &[$($file::APIS),+];
    };
}

apis! {
    key_value,
    set,
    counter,
    queue,
    lock,
    bank,
    consensus,
    fenced_lock,
    log,
    transactions,
    unique_ids,
    echo,
    broadcast,
    grow_set,
    counters,
    kafka,
    submit,
    records,
}

pub use self::log::LOG;
pub use bank::{ACCOUNTS, BALANCES, BANK, TRANSFER};
pub use broadcast::BROADCAST;
pub use consensus::CONSENSUS;
pub use counter::COUNTER;
pub use counters::{GROW_COUNTER, UP_DOWN_COUNTER};
pub use echo::ECHO;
pub use fenced_lock::FENCED_LOCK;
pub use grow_set::GROW_SET;
pub use kafka::KAFKA;
pub use key_value::{KEY_VALUE, KEY_VALUE_AND_WHO, is_compare_and_set};
pub use lock::LOCK;
pub use queue::QUEUE;
pub use set::SET;
pub use submit::SUBMIT;
pub use transactions::{
    LOST_COMMIT, REGISTER_TRANSACTION, REGISTER_TRANSACTIONS, TRANSACTION, TRANSACTIONS,
    is_transaction, read_only,
};
pub use unique_ids::UNIQUE_IDS;
pub use values::Values;

use crate::{Options, Rng, Value};
use behaviour::{Api, LongValues, Outcome, Probe, Returns, Route, Step, Turn, Variant, Workflow};

/// The client APIs that several systems share.
pub const APIS: &[&Profile] = &{
    const COUNT: usize = profiles(&mut []);
    let mut all = [&KEY_VALUE; COUNT];
    profiles(&mut all);
    all
};

/// Fills a list with the profiles of all files, as far as it has room. Returns their number.
const fn profiles(all: &mut [&'static Profile]) -> usize {
    let (mut files, mut count) = (FILES, 0);
    while let [file, later @ ..] = files {
        let mut apis = *file;
        while let [api, rest @ ..] = apis {
            if count < all.len() {
                all[count] = &api.profile;
            }
            (apis, count) = (rest, count + 1);
        }
        files = later;
    }
    count
}

/// What clients do to a target. A workload can change all of it.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    /// The name of the API, such as `kv`.
    pub name: &'static str,
    /// The operations. At least one has a weight.
    pub operations: &'static [Operation],
    /// The operation that shows that a cluster serves. Before a run, clients repeat it on the first
    /// key until the cluster answers. After the last fault, they do it once on every key.
    pub read: &'static str,
    /// The operation by which scripts write a new value, if there is one.
    pub write: Option<&'static str>,
    /// The checker's model of the history, if there is one.
    pub model: Option<&'static str>,
    /// The names of the properties to check.
    pub checks: &'static [&'static str],
    /// How many nodes may be dead, whichever they are, while the others must serve. `None` if the
    /// system does not promise that.
    pub spare: Option<Spare>,
}

/// The number of nodes that a cluster can do without, by its size and its options.
pub type Spare = fn(u16, &Options) -> u16;

/// The [`Spare`] of a system that serves as long as a majority of its nodes lives.
#[must_use]
pub fn minority(nodes: u16, _options: &Options) -> u16 {
    nodes.saturating_sub(1) / 2
}

/// Draws the argument of an operation.
pub type Argument = fn(&mut Values, &mut Rng) -> Value;

/// An operation that clients can do.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// The name, as in [`crate::Op::f`].
    pub f: &'static str,
    /// How often clients do it, relative to the others.
    pub weight: u32,
    /// Draws its argument.
    pub argument: Argument,
    /// Whether it changes nothing.
    pub reads: bool,
    /// Whether the model knows it. The others are no part of the history that is checked for
    /// linearizability.
    pub modelled: bool,
    /// Whether clients send it to a random node instead of the one that answered last.
    pub anywhere: bool,
    /// Whether it is not retried once a node may have begun it, because a second attempt could take
    /// effect after later operations.
    pub once: bool,
    /// Whether it has no key.
    pub keyless: bool,
    /// For a read: whether a node answers with what it has itself, which may differ from what others
    /// have. Then the last reads of a run ask each node.
    pub own_state: bool,
}

impl Operation {
    /// An operation with an argument. The model knows it.
    #[must_use]
    pub const fn new(f: &'static str, weight: u32, argument: Argument) -> Operation {
        Operation {
            f,
            weight,
            argument,
            reads: false,
            modelled: true,
            anywhere: false,
            once: false,
            keyless: false,
            own_state: false,
        }
    }

    /// An operation without an argument that changes nothing. The model knows it.
    #[must_use]
    pub const fn read(f: &'static str, weight: u32) -> Operation {
        Operation { reads: true, ..Operation::new(f, weight, |_, _| Value::Nil) }
    }

    /// A question about the node that answers, such as which leader it follows. The model does not
    /// know it.
    #[must_use]
    pub const fn question(f: &'static str, weight: u32) -> Operation {
        Operation { anywhere: true, ..Operation::read(f, weight).unmodelled() }
    }

    /// The same operation without a key, at a random node and unknown to the model.
    #[must_use]
    pub const fn without_key(self) -> Operation {
        Operation { keyless: true, anywhere: true, modelled: false, ..self }
    }

    /// The same read, of what the node has itself.
    #[must_use]
    pub const fn of_own_state(self) -> Operation {
        Operation { own_state: true, ..self }
    }

    /// The same operation, unknown to the model.
    #[must_use]
    pub const fn unmodelled(self) -> Operation {
        Operation { modelled: false, ..self }
    }
}

impl Profile {
    /// The operation with this name.
    #[must_use]
    pub fn operation(&self, f: &str) -> Option<&'static Operation> {
        self.operations.iter().find(|operation| operation.f == f)
    }
}

/// Whether an operation removes data, so that it can excuse a loss if its outcome is unknown.
#[doc(hidden)]
#[must_use]
pub fn is_removal(f: &str) -> bool {
    ["ack", "delete", "dequeue", "remove"].contains(&f)
}

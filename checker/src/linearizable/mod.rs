//! Linearizability: could the operations have happened one at a time, each at some instant between
//! its call and its return? (Herlihy & Wing, *Linearizability: a correctness condition for
//! concurrent objects*, 1990)
//!
//! The search is *just-in-time linearization* (Lowe, *Testing for linearizability*, 2017), the
//! breadth-first relative of the search by Wing & Gong (1993) that Porcupine and Knossos use. It
//! passes over the calls and returns once, with the set of all *configurations*: the state of the
//! object, and which of the *pending* operations have taken effect. Operations take effect only when
//! a return demands it. If no configuration survives a return, there is no linearization.
//!
//! To follow a check, read in this order:
//! 1. `check` splits a history into independent objects (`search::partition`), checks each in the order of
//!    `schedule`, and combines the verdicts.
//! 2. `shortcuts` decides each object, with a faster algorithm if there is one:
//!    * `zones`: registers to which each value is written once, in `O(n log n)`;
//!    * `collection`: queues, stacks and priority queues of distinct elements, in `O(n log n)`;
//!    * `growth`: sets and logs that only grow, in `O(n log n)`;
//!    * `snapshots`: other sets, with each element on its own between two reads;
//!    * `element`: a set may be wrong because of one element alone;
//!    * `resolve`: appends to text, rewritten as writes and swaps.
//! 3. Otherwise `search` does, in `passes`. `space` gives numbers to the states and actions of a model, and
//!    `case` holds what is searched. `frontier` is the algorithm, `config` its configurations, `pool` the
//!    operations of unknown outcome. `moves` skips what cannot matter, because `demand` knows what later
//!    operations need. `guess` follows only a few configurations, because a valid history mostly has many
//!    linearizations; the question itself is NP-complete (Gibbons & Korach, *Testing shared memories*, 1997).
//! 4. `story` turns a failed search into a [`Violation`]: `blame` finds the operation at fault, `elements` leaves
//!    out what a set or log contains besides, `minimise` finds a small counterexample, `ground` adds the operations
//!    that establish its state, `orders` finds the attempts to order it, and `retell` shows them.
//! 5. If the file says more about the order than its events can, as with tied timestamps, `precedences` checks a valid
//!    history again with that.

mod check;
mod duplicates;
mod kind;
mod online;
mod precedences;
mod remark;
#[doc(hidden)]
pub mod rollback;
mod schedule;
mod search;
mod shortcuts;
mod story;
mod verdict;

pub use check::{Budget, check};
pub use kind::{Kind, Traits, UnknownModel};
pub use online::{FollowError, Online, OnlineError, Refuted, Standing};
pub use search::partition::{Partition, partitions};
pub(crate) use search::space::{Code, Make, Need, Space, StateId};
#[doc(hidden)]
pub use story::retell::retell;
pub use story::retell::{Attempt, Placed, Retold};
pub(crate) use story::violation::Told;
pub use story::violation::{Cause, Ending, Producer, Violation, WhyOut};
pub use verdict::{Reason, Unknown, Valid, Verdict};

//! The histories that earlier releases stored.

use chaos_checker::History;
use chaos_node::is_transaction;

/// Whether a history consists of transactions and `get`s, which were the final reads of earlier releases.
pub(super) fn has_plain_reads(history: &History) -> bool {
    let mut others = history.operations().iter().filter(|one| !is_transaction(&one.f)).peekable();
    others.peek().is_some()
        && others.all(|one| one.f == "get")
        && history.operations().iter().any(|one| is_transaction(&one.f))
}

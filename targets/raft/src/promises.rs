//! What a node promises with its replies (paper, figure 2: "updated on stable storage before responding").

use crate::message::{Body, Message, Outcome};
use crate::types::{Index, Term};
use crate::wire;
use chaos_node::{NodeId, Promise};
use std::sync::LazyLock;

pub(crate) fn vote_in(term: Term) -> String {
    format!("vote in term {term}")
}

/// The last index of the log. Only the leader of a later term can shorten what a node has acknowledged.
pub(crate) fn log_in(term: Term) -> String {
    ["log in term ", itoa::Buffer::new().format(term.0)].concat()
}

pub(crate) fn implied(to: NodeId, message: &[u8], promise: &mut dyn FnMut(Promise<'_>)) {
    if let Some((term, wire::Matched { index, .. })) = wire::matched(message) {
        promise(Promise::AtLeast("term", term.0));
        return matched(term, index, promise);
    }
    let Some(Message { term, body }) = wire::decode_reply(message) else { return };
    promise(Promise::AtLeast("term", term.0));
    match body {
        Body::VoteReply { granted: true } => {
            promise(Promise::Always(&vote_in(term), Some(&to.to_string())));
        }
        Body::AppendReply { outcome: Outcome::Matched(index), .. } => matched(term, index, promise),
        _ => {}
    }
}

fn matched(term: Term, index: Index, promise: &mut dyn FnMut(Promise<'_>)) {
    // Nearly every reply promises this.
    static NAMES: LazyLock<Vec<String>> = LazyLock::new(|| (0..64).map(Term).map(log_in).collect());
    match usize::try_from(term.0).ok().and_then(|term| NAMES.get(term)) {
        Some(name) => promise(Promise::AtLeast(name, index.0)),
        None => promise(Promise::AtLeast(&log_in(term), index.0)),
    }
}

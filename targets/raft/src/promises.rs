//! What a node promises with its replies (paper, figure 2: "updated on stable storage before responding").

use crate::message::{Body, Message, Outcome};
use crate::types::Term;
use chaos_node::{NodeId, Promise, decode};

pub(crate) fn vote_in(term: Term) -> String {
    format!("vote in term {term}")
}

/// The last index of the log. Only the leader of a later term can shorten what a node has acknowledged.
pub(crate) fn log_in(term: Term) -> String {
    ["log in term ", itoa::Buffer::new().format(term.0)].concat()
}

pub(crate) fn implied(to: NodeId, message: &[u8], promise: &mut dyn FnMut(Promise<'_>)) {
    let Ok(Message { term, body }) = decode(message) else { return };
    promise(Promise::AtLeast("term", term.0));
    match body {
        Body::VoteReply { granted: true } => {
            promise(Promise::Always(&vote_in(term), Some(&to.to_string())));
        }
        Body::AppendReply { outcome: Outcome::Matched(index), .. } => {
            promise(Promise::AtLeast(&log_in(term), index.0));
        }
        _ => {}
    }
}

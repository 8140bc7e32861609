//! What a node promises with its replies (paper, figure 2: "updated on stable storage before responding").

use crate::message::{Body, Message, Outcome};
use crate::types::Term;
use chaos_node::{NodeId, Promise, decode};

/// The indexes of [`Body::Append`] and [`Body::Install`], which are costly to decode and promise only their term.
const WITH_DATA: [u32; 2] = [4, 5];

pub(crate) fn vote_in(term: Term) -> String {
    format!("vote in term {term}")
}

/// The last index of the log. Only the leader of a later term can shorten what a node has acknowledged.
pub(crate) fn log_in(term: Term) -> String {
    ["log in term ", term.0.format_into(&mut std::fmt::NumBuffer::new())].concat()
}

pub(crate) fn implied(to: NodeId, message: &[u8], promise: &mut dyn FnMut(Promise<'_>)) {
    let Ok((term, variant)) = postcard::from_bytes::<(Term, u32)>(message) else { return };
    promise(Promise::AtLeast("term", term.0));
    if WITH_DATA.contains(&variant) {
        return;
    }
    let Ok(Message { body, .. }) = decode(message) else { return };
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

#[cfg(test)]
mod tests {
    use super::{Body, Message, NodeId, Outcome, Term, implied};
    use crate::message::Round;
    use crate::types::Index;

    #[test]
    fn replies_promise_more_than_their_term() {
        let matched = Body::AppendReply { round: Round(1), outcome: Outcome::Matched(Index(1)) };
        for (body, expected) in
            [(matched, 2), (Body::VoteReply { granted: true }, 2), (Body::Outdated, 1)]
        {
            let (message, mut promises) =
                (chaos_node::encode(&Message { term: Term(300), body }), 0);
            implied(NodeId(1), &message, &mut |_| promises += 1);
            assert_eq!(promises, expected);
        }
    }
}

//! What a node promises with its messages, and must recall after a restart.

use crate::message::Message;
use crate::node::Saved;
use chaos_node::{Context, NodeId, Promise};

fn leader_of(epoch: u64) -> String {
    format!("leader of epoch {epoch}")
}

fn table_of(epoch: u64) -> String {
    format!("table of epoch {epoch}")
}

pub(crate) fn implied(
    (from, to): (NodeId, NodeId),
    message: &Message,
    promise: &mut dyn FnMut(Promise<'_>),
) {
    let (epoch, leader) = match *message {
        Message::Claim { epoch } => (epoch, from),
        Message::Promise { epoch, .. } => (epoch, to),
        Message::Kept { epoch, version } => {
            promise(Promise::AtLeast("epoch", epoch));
            return promise(Promise::AtLeast(&table_of(epoch), version));
        }
        _ => return,
    };
    promise(Promise::AtLeast("epoch", epoch));
    promise(Promise::Always(&leader_of(epoch), Some(&leader.to_string())));
}

pub(crate) fn recall(ctx: &mut Context<'_>, Saved { epoch, promised, table }: &Saved) {
    ctx.recall(Promise::AtLeast("epoch", *epoch));
    let leader = promised.map(|node| node.to_string());
    ctx.recall(Promise::Always(&leader_of(*epoch), leader.as_deref()));
    let version = if table.epoch == *epoch { table.version } else { 0 };
    ctx.recall(Promise::AtLeast(&table_of(*epoch), version));
}

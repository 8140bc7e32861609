//! What a chunkserver promises about its replicas with its messages, and must recall after a restart.

use crate::message::{Chunk, Message, Serial, Version};
use chaos_node::{Context, Promise};

fn version_of(chunk: Chunk) -> String {
    format!("{chunk}: version")
}

fn mutations_of(chunk: Chunk, version: Version) -> String {
    format!("{chunk}: mutations in version {}", version.0)
}

pub(crate) fn implied(message: &Message, promise: &mut dyn FnMut(Promise<'_>)) {
    match *message {
        Message::Raised { chunk, version, .. } | Message::Cloned { chunk, version } => {
            promise(Promise::AtLeast(&version_of(chunk), version.0));
        }
        Message::Ordered { chunk, version, serial, applied: true } => {
            promise(Promise::AtLeast(&mutations_of(chunk, version), serial.0));
        }
        _ => {}
    }
}

pub(crate) fn recall(ctx: &mut Context<'_>, chunk: Chunk, version: Version, serial: Serial) {
    ctx.recall(Promise::AtLeast(&version_of(chunk), version.0));
    ctx.recall(Promise::AtLeast(&mutations_of(chunk, version), serial.0));
}

/// A new replica is not bound by what the node said about one that it has deleted or lost.
pub(crate) fn release(ctx: &mut Context<'_>, chunk: Chunk) {
    ctx.release(format!("{chunk}:"));
}

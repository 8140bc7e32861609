//! Reads the text with which `messages.jsonl` describes a packet.

use super::payload::{CLOSING, HANDSHAKE, NUMBERS};
use chaos_property::MessageRecord;

/// Ends the text of a segment that was sent before.
pub(super) const RETRANSMITTED: &str = " (retransmitted)";

pub fn is_retransmitted(text: &str) -> bool {
    text.ends_with(RETRANSMITTED)
}

/// The text that a segment had when it was first sent.
pub fn as_first_sent(text: &str) -> &str {
    text.trim_suffix(RETRANSMITTED)
}

/// The fields of a binary packet, and its text up to the first of them. None for any other packet.
pub fn binary_fields(text: &str) -> Option<(impl Iterator<Item = &str>, &str)> {
    let fields = text.strip_prefix(NUMBERS)?;
    Some((fields.split(' '), &text[..NUMBERS.len() + fields.find(' ').unwrap_or(fields.len())]))
}

pub fn is_closing(message: &MessageRecord) -> bool {
    message.text.as_deref() == Some(CLOSING)
}

/// Whether a message only opened or closed a connection, and was received.
pub fn is_handshake(message: &MessageRecord) -> bool {
    let is_received = message.dropped.is_none() && !message.unheard;
    let text = message.text.as_deref().unwrap_or_default();
    is_received && message.size == 0 && HANDSHAKE.contains(&text)
}

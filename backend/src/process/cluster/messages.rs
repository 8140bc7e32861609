//! The messages between nodes, if the system under test reports them.

use chaos_node::{Nanos, NodeId};
use chaos_property::{MessageRecord, Messages};
use chaos_system::Passage;
use rustc_hash::FxHashMap;

/// The messages so far.
#[derive(Default)]
pub(super) struct MessageLog {
    messages: Messages,
    /// The places of the recorded messages, by sender and number.
    places: FxHashMap<(NodeId, u64), usize>,
}

impl MessageLog {
    pub(super) fn note(&mut self, time: Nanos, passage: Passage) {
        let sent = &mut self.messages.sent;
        match passage {
            Passage::Sent { .. } if sent.len() >= Messages::MOST => self.messages.left_out += 1,
            Passage::Sent { from, to, number, size, text } => {
                self.places.insert((from, number), sent.len());
                let (arrived, carries) = (Vec::new(), Vec::new());
                let (dropped, overtaken, unheard, text) = (None, false, false, Some(text));
                sent.push(MessageRecord {
                    time,
                    from,
                    to,
                    size,
                    arrived,
                    dropped,
                    overtaken,
                    unheard,
                    text,
                    carries,
                });
            }
            Passage::Arrived { from, number } => {
                if let Some(place) = self.places.remove(&(from, number)) {
                    sent[place].arrived.push(time);
                }
            }
        }
    }

    pub(super) fn into_messages(self) -> Messages {
        self.messages
    }
}

//! The helper services that run beside the nodes, and the messages between nodes that these helpers report.

use super::context::Context;
use crate::host::true_time;
use chaos_node::{Nanos, NodeId};
use chaos_property::{MessageRecord, Messages};
use chaos_system::Passage;
use rustc_hash::FxHashMap;
use std::io;
use std::rc::Rc;
use std::sync::mpsc::{Receiver, channel};
use tokio::task::JoinSet;

#[derive(Default)]
pub(super) struct Surroundings {
    messages: Option<(MessageLog, Receiver<(Nanos, Passage)>)>,
    tasks: JoinSet<()>,
}

impl Surroundings {
    pub(super) fn start(&mut self, context: &Context) -> io::Result<()> {
        let ((sender, passages), epoch) = (channel(), context.site.arena.epoch());
        let witness =
            Rc::new(move |passage| _ = sender.send((true_time().saturating_sub(epoch), passage)));
        if let Some(work) = context.launcher.software().surroundings(&context.site, witness)? {
            // A system with helpers reports all messages, so an empty log means that none were sent.
            self.messages = Some((MessageLog::default(), passages));
            self.tasks.spawn_local(work);
        }
        Ok(())
    }

    pub(super) fn collect_messages(&mut self) {
        if let Some((log, passages)) = &mut self.messages {
            passages.try_iter().for_each(|(time, passage)| log.note(time, passage));
        }
    }

    pub(super) fn take_messages(&mut self) -> Option<Messages> {
        self.messages.take().map(|(log, _)| log.messages)
    }
}

#[derive(Default)]
struct MessageLog {
    messages: Messages,
    /// The index in `messages.sent` of each message that has not arrived yet, by its sender and number.
    places: FxHashMap<(NodeId, u64), usize>,
}

impl MessageLog {
    fn note(&mut self, time: Nanos, passage: Passage) {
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
}

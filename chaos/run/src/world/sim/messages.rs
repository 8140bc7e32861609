//! Records the messages between nodes, for reports.
//!
//! The recorder draws nothing and schedules nothing, so a run is the same with it and without it.

use chaos_network::{Cause, Fate};
use chaos_node::{Nanos, NodeId, Target};
use chaos_property::{Drop, MessageRecord, Messages};
use std::collections::BTreeMap;

/// How many operations of a message are recorded.
const MOST_CARRIED: usize = 32;
/// How many bytes of a message's description are kept.
const LONGEST_TEXT: usize = 200;

pub(super) struct MessageRecorder {
    messages: Messages,
    /// The position and the bytes of each message under way, by receiver, sender and time of arrival. A busy node
    /// receives it later. The last number is 1 for a duplicate.
    due: BTreeMap<(NodeId, NodeId, Nanos, usize, usize), Vec<u8>>,
}

impl MessageRecorder {
    pub(super) fn new() -> MessageRecorder {
        MessageRecorder { messages: Messages::default(), due: BTreeMap::new() }
    }

    pub(super) fn sent(
        &mut self,
        time: Nanos,
        (from, to): (NodeId, NodeId),
        message: &[u8],
        fate: Fate,
        target: &dyn Target,
    ) {
        if self.messages.sent.len() >= Messages::MOST {
            self.messages.left_out += 1;
            return;
        }
        let (arrived, dropped): (Vec<_>, _) = match fate {
            Fate::Deliver { at, copy } => ([Some(at), copy].into_iter().flatten().collect(), None),
            Fate::Drop(Cause::Base) => (Vec::new(), Some(Drop::Loss)),
            Fate::Drop(Cause::Fault(fault)) => (Vec::new(), Some(Drop::Fault(fault))),
        };
        for (copy, at) in arrived.iter().enumerate() {
            self.due.insert((to, from, *at, self.messages.sent.len(), copy), message.to_vec());
        }
        let (size, text) = (message.len() as u64, target.describe(message).map(cut));
        let (overtaken, unheard) = (false, false);
        let mut carries = target.carries(message);
        carries.truncate(MOST_CARRIED);
        let record = MessageRecord {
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
        };
        self.messages.sent.push(record);
    }

    /// Returns the position of the message. `heard` is false if the receiver was dead.
    pub(super) fn arrived(
        &mut self,
        now: Nanos,
        (from, to): (NodeId, NodeId),
        message: &[u8],
        heard: bool,
    ) -> Option<usize> {
        let mut due =
            self.due.range((to, from, Nanos::ZERO, 0, 0)..=(to, from, now, usize::MAX, 0));
        let key @ (.., position, _) = *due.find(|(_, bytes)| *bytes == message)?.0;
        self.due.remove(&key);
        self.messages.sent[position].unheard = !heard;
        Some(position)
    }

    /// The messages that waited for a busy node are lost with it.
    pub(super) fn died(&mut self, now: Nanos, node: NodeId) {
        let held = self.due.extract_if(.., |(to, _, at, ..), _| *to == node && *at < now);
        for ((.., position, _), _) in held {
            self.messages.sent[position].unheard = true;
        }
    }

    pub(super) fn into_messages(mut self) -> Messages {
        mark_overtaken(&mut self.messages.sent);
        self.messages
    }
}

/// Cuts a long text between two characters.
fn cut(mut text: String) -> String {
    if text.len() > LONGEST_TEXT {
        let end = (0..=LONGEST_TEXT).rev().find(|at| text.is_char_boundary(*at));
        text.truncate(end.unwrap_or_default());
        text.push('…');
    }
    text
}

/// Marks messages that arrived after one that was sent later on the same link.
fn mark_overtaken(sent: &mut [MessageRecord]) {
    let mut earliest: BTreeMap<(NodeId, NodeId), Nanos> = BTreeMap::new();
    for message in sent.iter_mut().rev() {
        let Some(at) = message.arrived.first().copied() else { continue };
        let later = earliest.entry((message.from, message.to)).or_insert(at);
        message.overtaken = *later < at;
        *later = at.min(*later);
    }
}

#[cfg(test)]
mod tests {
    use super::{LONGEST_TEXT, MessageRecorder};
    use crate::world::sim::{execute, execute_recorded};
    use chaos_network::{Cause, Fate};
    use chaos_node::{Nanos, NodeId};
    use chaos_property::Drop;
    use chaos_workload::{draw, load};

    const LINK: (NodeId, NodeId) = (NodeId(1), NodeId(2));

    #[test]
    fn each_message_is_recorded_with_its_fate() {
        let mut recorder = MessageRecorder::new();
        let fates = [
            Fate::Deliver { at: Nanos(30), copy: Some(Nanos(31)) },
            Fate::Deliver { at: Nanos(20), copy: None },
            Fate::Drop(Cause::Base),
            Fate::Drop(Cause::Fault(3)),
        ];
        for (time, fate) in (1..).zip(fates) {
            recorder.sent(Nanos(time), LINK, b"garbage", fate, &chaos_raft::Raft);
        }
        assert_eq!(recorder.arrived(Nanos(20), LINK, b"garbage", false), Some(1));
        assert_eq!(recorder.arrived(Nanos(30), LINK, b"garbage", true), Some(0));
        let sent = recorder.into_messages().sent;
        assert_eq!(sent[0].arrived, [Nanos(30), Nanos(31)]);
        let dropped: Vec<_> = sent.iter().map(|message| message.dropped).collect();
        assert_eq!(dropped, [None, None, Some(Drop::Loss), Some(Drop::Fault(3))]);
        let overtaken: Vec<_> = sent.iter().map(|message| message.overtaken).collect();
        assert_eq!(overtaken, [true, false, false, false]);
        let unheard: Vec<_> = sent.iter().map(|message| message.unheard).collect();
        assert_eq!(unheard, [false, true, false, false]);
        assert!(sent.iter().all(|message| message.text.is_none() && message.size == 7));
    }

    #[test]
    fn descriptions_are_cut_between_characters() {
        assert_eq!(super::cut("short".to_owned()), "short");
        let cut = super::cut("ä".repeat(LONGEST_TEXT));
        assert_eq!(cut.chars().count(), LONGEST_TEXT / 2 + 1);
    }

    #[test]
    fn a_run_is_the_same_whether_its_messages_are_recorded_or_not() {
        let text =
            "target: raft\nduration: 500ms\nnetwork: { loss: 2%, duplicate: 2%, reorder: 2% }
faults:\n  - kill: { victims: [one], every: 200ms, lasts: 100ms }
  - partition: { every: 200ms, lasts: 100ms }\n";
        let targets = crate::test_targets();
        let workload = load("w.yaml", text, &targets).unwrap();
        for seed in 0..5 {
            let plan = draw::plan(&workload, seed);
            let mut recorded = execute_recorded(&plan, &targets);
            let sent = recorded.messages.take().unwrap().sent;
            let steps = std::mem::take(&mut recorded.facts.steps);
            assert_eq!(steps.iter().map(|step| step.sent.len()).sum::<usize>(), sent.len());
            let plain = execute(&plan, &targets);
            assert_eq!(format!("{plain:?}"), format!("{recorded:?}"));
            let dropped = sent.iter().filter(|message| message.dropped.is_some()).count() as u64;
            assert_eq!(dropped, plain.traffic.dropped);
            let delivered: usize = sent.iter().map(|message| message.arrived.len()).sum();
            assert_eq!(delivered as u64, plain.traffic.delivered);
            assert!(sent.iter().all(|message| message.text.is_some()));
        }
    }
}

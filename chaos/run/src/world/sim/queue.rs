//! The events to come, by virtual time, then by the order in which they were scheduled.

use crate::driver::Alarm;
use chaos_node::{Message, Nanos, NodeId, Reply, Request, Ticket, Timer};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The time from a client to a node, and back.
pub(super) const CLIENT_WIRE: Nanos = Nanos::from_micros(150);

// With a smaller tag, copies are unaligned, and the CPU cannot forward their stores to the next load.
#[derive(Debug)]
#[repr(u64)]
pub(super) enum Event {
    Boot { node: NodeId },
    Deliver { to: NodeId, from: NodeId, message: Message },
    // A timer fires, unless it was armed again or disarmed.
    Timeout { node: NodeId, start: u32, timer: Timer, generation: u64 },
    // The rest of a step that takes time.
    Continue { node: NodeId, start: u32 },
    // A clock that runs alternately fast and slow changes its rate.
    Turn { node: NodeId, fault: usize },
    Request { node: NodeId, ticket: Ticket, request: Box<Request> },
    Reply { ticket: Ticket, reply: Reply },
    // A client's connection is refused or breaks.
    Broken { ticket: Ticket, sent: bool },
    // A client's timeout or pause is over.
    Elapsed { ticket: Ticket },
    // The probe tries again.
    Probe,
    Alarm(Alarm),
}

/// The most entries of [`Queue::soon`].
const SOON: usize = 48;

/// Ordered times, and beside them the events themselves, which need not move when the times do.
#[derive(Default)]
pub(super) struct Queue {
    /// Sorted, the earliest last. Most events are due so soon that they pass only a few others here.
    soon: Vec<Entry>,
    /// Timeouts, which are many and wait long, and what does not fit into `soon`.
    later: BinaryHeap<Reverse<Entry>>,
    events: Vec<Option<Event>>,
    /// Free places in `events`.
    free: Vec<u32>,
    scheduled: u32,
}

/// From the high bits to the low: the time, the order of scheduling, and the place in `events`. One
/// number is compared without a branch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry(u128);

impl Queue {
    #[inline(always)]
    pub(super) fn push(&mut self, at: Nanos, event: Event) {
        self.scheduled = self.scheduled.checked_add(1).expect("a run ends at fewer events");
        let is_timeout = matches!(event, Event::Timeout { .. } | Event::Elapsed { .. });
        let low = u64::from(self.scheduled) << 32 | u64::from(self.keep(event));
        let entry = Entry(u128::from(at.0) << 64 | u128::from(low));
        match is_timeout || self.soon.len() >= SOON {
            true => self.order_later(entry),
            false => self.order_soon(entry),
        }
    }

    #[inline(never)]
    fn order_later(&mut self, entry: Entry) {
        self.later.push(Reverse(entry));
    }

    #[inline(never)]
    fn order_soon(&mut self, entry: Entry) {
        let mut place = self.soon.len();
        self.soon.push(entry);
        while place > 0 && self.soon[place - 1] < entry {
            self.soon[place] = self.soon[place - 1];
            place -= 1;
        }
        self.soon[place] = entry;
    }

    #[inline]
    pub(super) fn pop(&mut self) -> Option<(Nanos, Event)> {
        let later = self.later.peek();
        let soon = self.soon.pop_if(|soon| later.is_none_or(|later| *soon < later.0));
        let Entry(bits) = soon.or_else(|| Some(self.later.pop()?.0))?;
        let (at, place) = (Nanos((bits >> 64) as u64), bits as u32);
        self.free.push(place);
        let event = self.events[place as usize].take();
        Some((at, event.expect("an entry's event is there until it is taken")))
    }

    pub(super) fn len(&self) -> usize {
        self.soon.len() + self.later.len()
    }

    #[inline(always)]
    fn keep(&mut self, event: Event) -> u32 {
        if let Some(place) = self.free.pop() {
            self.events[place as usize] = Some(event);
            return place;
        }
        self.events.push(Some(event));
        u32::try_from(self.events.len() - 1).expect("fewer events under way than memory has bytes")
    }
}

#[cfg(test)]
mod tests {
    use super::{Alarm, Event, Queue};
    use chaos_node::{Nanos, Ticket};

    #[test]
    fn many_events_stay_in_order() {
        let (mut queue, mut rng) = (Queue::default(), chaos_node::Rng::new(1));
        let mut expected: Vec<_> = (0..500).map(|client| (rng.below(50), client)).collect();
        for &(at, client) in &expected {
            queue.push(Nanos(at), Event::Alarm(Alarm::Client(client)));
        }
        expected.sort_unstable();
        for (at, client) in expected {
            let came = queue.pop().unwrap();
            assert!(
                matches!(came, (Nanos(t), Event::Alarm(Alarm::Client(c))) if (t, c) == (at, client))
            );
        }
        assert_eq!(queue.len(), 0);
    }

    #[test]
    fn events_come_by_time_and_then_as_they_were_scheduled() {
        let mut queue = Queue::default();
        for round in 0..3 {
            for (client, at) in [5, 3, 5, 4, 3].into_iter().enumerate() {
                let event = match client % 2 {
                    0 => Event::Alarm(Alarm::Client(client)),
                    _ => Event::Elapsed { ticket: Ticket(client as u64) },
                };
                queue.push(Nanos(at), event);
            }
            let came = std::iter::from_fn(|| queue.pop()).map(|(at, event)| match event {
                Event::Alarm(Alarm::Client(client)) => (at.0, client),
                Event::Elapsed { ticket } => (at.0, ticket.0 as usize),
                other => unreachable!("{other:?}"),
            });
            assert_eq!(
                came.collect::<Vec<_>>(),
                [(3, 1), (3, 4), (4, 3), (5, 0), (5, 2)],
                "{round}"
            );
        }
    }
}

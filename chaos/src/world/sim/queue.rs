//! The events to come, by virtual time, then by the order in which they were scheduled.

use crate::driver::Alarm;
use chaos_node::{Message, Nanos, NodeId, Reply, Request, Ticket, Timer};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The time from a client to a node, and back.
pub(super) const CLIENT_WIRE: Nanos = Nanos::from_micros(150);

#[derive(Debug)]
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

/// A heap of times, and beside it the events themselves, which need not move when the heap does.
#[derive(Default)]
pub(super) struct Queue {
    heap: BinaryHeap<Reverse<Entry>>,
    events: Vec<Option<Event>>,
    /// Free places in `events`.
    free: Vec<u32>,
    scheduled: u64,
}

/// The place never decides the order, because no two entries have the same `order`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    at: Nanos,
    order: u64,
    place: u32,
}

impl Queue {
    pub(super) fn push(&mut self, at: Nanos, event: Event) {
        self.scheduled += 1;
        let place = self.keep(event);
        self.heap.push(Reverse(Entry { at, order: self.scheduled, place }));
    }

    pub(super) fn pop(&mut self) -> Option<(Nanos, Event)> {
        let Reverse(Entry { at, place, .. }) = self.heap.pop()?;
        self.free.push(place);
        let event = self.events[place as usize].take();
        Some((at, event.expect("an entry's event is there until it is taken")))
    }

    pub(super) fn len(&self) -> usize {
        self.heap.len()
    }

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
    use chaos_node::Nanos;

    #[test]
    fn events_come_by_time_and_then_as_they_were_scheduled() {
        let mut queue = Queue::default();
        for round in 0..3 {
            for (client, at) in [5, 3, 5, 4, 3].into_iter().enumerate() {
                queue.push(Nanos(at), Event::Alarm(Alarm::Client(client)));
            }
            let came = std::iter::from_fn(|| queue.pop()).map(|(at, event)| match event {
                Event::Alarm(Alarm::Client(client)) => (at.0, client),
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

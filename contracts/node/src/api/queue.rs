//! `queue`: work queues, one per key, whose consumers acknowledge what they have done.

use super::{
    Api, LongValues, Operation, Outcome, Profile, Returns, Route, Step, Turn, Variant, Workflow,
};
use crate::{Nanos, NodeId, Op, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Work queues, one per key. At the end of a run they are emptied.
pub const QUEUE: Profile = Profile {
    name: "queue",
    operations: &[
        Operation::new("enqueue", 50, |values, _| Value::Text(values.fresh().to_string()))
            .unmodelled(),
        // Returns a message, or nil. A second attempt would hide that the first one may have taken one.
        Operation { once: true, ..Operation::read("dequeue", 48).unmodelled() },
        // Follows each `dequeue` that returned a message, at the same node. The message is its argument.
        Operation::new("ack", 0, |_, _| Value::Nil).unmodelled(),
        // A `dequeue` after which the consumer dies.
        Operation::new("abandon", 2, |_, _| Value::Nil).unmodelled(),
    ],
    read: "dequeue",
    write: None,
    model: None,
    checks: &["queue-delivery", "no-crash", "recovery"],
    spare: None,
};

/// Queues without acknowledgements: `dequeue` removes its message.
const POP_QUEUE: Profile =
    Profile { name: "pop-queue", operations: QUEUE.operations.split_at(2).0, ..QUEUE };

pub(super) const APIS: &[Api] = &[API, Api { profile: POP_QUEUE, ..API }];

const API: Api = Api {
    workflow: Some(Consumers::start),
    variant: Some(Variant { planned: "abandon", sent: "dequeue", needs: "ack" }),
    handle: Some(("dequeue", "ack")),
    long_values: &[
        ("enqueue", LongValues::Stores),
        ("ack", LongValues::Refers),
        ("abandon", LongValues::Unaffected),
    ],
    ..Api::new(
        QUEUE,
        &[
            ("enqueue", Returns::Nothing),
            ("dequeue", Returns::Message),
            ("ack", Returns::Returned),
            ("abandon", Returns::Nothing),
        ],
    )
};

/// How often empty queues are polled for missing messages.
const POLL: Nanos = Nanos::from_millis(200);
/// How often the drain waits anew for a message that it failed to acknowledge.
const REDELIVERIES: u32 = 3;
/// How often a drain in overtime repeats an `ack` that has failed.
const LATE_ACK_RETRIES: u32 = 5;

/// Consumers acknowledge the message that they received, and the last one drains all queues.
#[derive(Default)]
struct Consumers {
    acknowledges: bool,
    /// Messages that were accepted and not finished. A consumer may finish one before its producer has a response.
    owed: BTreeSet<Value>,
    finished: BTreeSet<Value>,
    busy: BTreeMap<usize, Task>,
    /// Clients that may hold a message that they will not finish.
    holders: BTreeSet<usize>,
    /// How many dequeues may have removed a message that nobody received.
    doubts: usize,
    /// How many drains have begun.
    drains: u32,
    drain: Option<Drain>,
}

enum Task {
    Producing(Value),
    Taking { key: Value, abandons: bool },
    Acknowledging { ack: Op, node: NodeId, retries: u32 },
}

/// Rounds of one `dequeue` for each key, at one node after the other.
struct Drain {
    round: Round,
    /// When a message last arrived.
    progress: Nanos,
    redeliveries: u32,
    /// How many more rounds may follow without a pause. A queue may return one message for ever.
    eager_rounds: usize,
    failed_acks: u32,
}

impl Drain {
    /// Equal rounds can fall into step with a server that refuses every nth request, so that it refuses the same `ack`
    /// for ever. So if redeliveries have not helped, every other failure repeats its `dequeue`.
    fn ack_failed(&mut self) {
        self.failed_acks += 1;
        if self.redeliveries == REDELIVERIES && self.failed_acks.is_multiple_of(2) {
            self.round.next_key -= 1;
        }
    }
}

struct Round {
    node: NodeId,
    next_key: usize,
    /// When it began, and how many messages were owed then.
    began: (Nanos, usize),
    is_empty: bool,
}

impl Round {
    fn at(node: NodeId) -> Round {
        Round { node, next_key: 0, began: Default::default(), is_empty: true }
    }
}

impl Consumers {
    fn acknowledge(&mut self, client: usize, ack: Op, node: NodeId, retries: u32) -> Step {
        self.busy.insert(client, Task::Acknowledging { ack: ack.clone(), node, retries });
        Step::Send(ack, Route::Only(node))
    }

    fn start(can: &dyn Fn(&str) -> bool) -> Option<Box<dyn Workflow>> {
        let consumers = Consumers { acknowledges: can("ack"), ..Consumers::default() };
        can("dequeue").then(|| Box::new(consumers) as _)
    }

    fn take(&mut self, client: usize, key: &Value, abandons: bool, route: Route) -> Step {
        self.busy.insert(client, Task::Taking { key: key.clone(), abandons });
        Step::Send(Op { f: "dequeue".to_owned(), key: key.clone(), value: Value::Nil }, route)
    }

    fn finish(&mut self, message: Value) {
        self.owed.remove(&message);
        self.finished.insert(message);
    }

    /// A queue keeps a message for its consumer as long as that is connected.
    fn give_back(&mut self, turn: &mut Turn<'_>) -> bool {
        let holds = self.holders.remove(&turn.client) && self.acknowledges;
        turn.disconnects |= holds;
        holds
    }

    /// Ends when all queues are empty and nothing is owed, or when no message arrived for the time to recover.
    fn continue_drain(&mut self, turn: &mut Turn<'_>, mut drain: Drain) -> Step {
        let round = &mut drain.round;
        if round.next_key == 0 {
            round.began = (turn.now, self.owed.len());
        }
        if let Some(key) = turn.keys.get(round.next_key) {
            round.next_key += 1;
            let step = self.take(turn.client, key, false, Route::Prefer(round.node));
            self.drain = Some(drain);
            return step;
        }
        let Round { node, began: (began, owed), is_empty, .. } = drain.round;
        let awaits_redelivery = self.give_back(turn) && drain.redeliveries < REDELIVERIES;
        drain.redeliveries += u32::from(awaits_redelivery);
        if awaits_redelivery || self.owed.len() < owed {
            drain.progress = turn.now;
        }
        if (is_empty && self.owed.is_empty()) || began >= drain.progress + turn.recovery {
            return Step::Done;
        }
        drain.eager_rounds = drain.eager_rounds.saturating_sub(usize::from(!is_empty));
        let pauses = is_empty || drain.eager_rounds == 0;
        self.drain = Some(Drain { round: Round::at(NodeId(node.0 % turn.nodes + 1)), ..drain });
        Step::Wait(if pauses { POLL } else { Nanos::ZERO })
    }
}

impl Workflow for Consumers {
    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step {
        match op.f.as_str() {
            "dequeue" => return self.take(turn.client, &op.key, false, Route::AsPlanned),
            "abandon" => return self.take(turn.client, &op.key, true, Route::AsPlanned),
            "enqueue" => drop(self.busy.insert(turn.client, Task::Producing(op.value.clone()))),
            _ => {}
        }
        Step::Send(op.clone(), Route::AsPlanned)
    }

    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step {
        let task = self.busy.remove(&turn.client);
        if matches!((&task, outcome), (Some(Task::Taking { .. }), Outcome::Unknown))
            && !self.acknowledges
        {
            self.doubts += 1;
        }
        match (task, outcome) {
            (Some(Task::Producing(message)), Outcome::Ok { .. })
                if !self.finished.contains(&message) =>
            {
                self.owed.insert(message);
            }
            (Some(Task::Taking { .. }), Outcome::Ok { value: Value::Nil, .. }) => {}
            (Some(Task::Taking { key, abandons: false }), Outcome::Ok { value, node }) => {
                self.drain.iter_mut().for_each(|drain| drain.round.is_empty = false);
                if self.acknowledges {
                    // The next delivery may take longer than the wait that is left.
                    let retries = if self.drains > 1 { LATE_ACK_RETRIES } else { 0 };
                    let ack = Op { f: "ack".to_owned(), key, value: value.clone() };
                    return self.acknowledge(turn.client, ack, node, retries);
                }
                self.finish(value.clone());
            }
            (Some(Task::Acknowledging { ack, .. }), Outcome::Ok { .. } | Outcome::Unknown) => {
                self.finish(ack.value);
            }
            (Some(Task::Acknowledging { ack, node, retries: retries @ 1.. }), _) => {
                return self.acknowledge(turn.client, ack, node, retries - 1);
            }
            (Some(Task::Taking { .. }), Outcome::Ok { .. } | Outcome::Unknown) => {
                self.holders.insert(turn.client);
            }
            (Some(Task::Acknowledging { .. }), _) => {
                self.holders.insert(turn.client);
                if let Some(drain) = &mut self.drain {
                    drain.ack_failed();
                }
            }
            _ => {}
        }
        // The start of a new client must not count against the time to recover.
        if !turn.is_healed {
            self.give_back(turn);
        }
        self.drain.take().map_or(Step::Done, |drain| self.continue_drain(turn, drain))
    }

    fn add_work(&mut self, sent: &Op) {
        self.owed.insert(sent.value.clone());
    }

    fn is_finished(&self, message: &Value) -> bool {
        self.finished.contains(message)
    }

    fn has_pending_work(&self) -> bool {
        self.owed.len() > self.doubts
    }

    fn drains(&self) -> bool {
        true
    }

    fn drain(&mut self, turn: &mut Turn<'_>) -> Step {
        // Only a drain that is started again lasts for minutes.
        let eager_rounds =
            if self.drains == 0 { usize::MAX } else { 2 * (self.owed.len() + self.finished.len()) };
        self.drains += 1;
        self.continue_drain(
            turn,
            Drain {
                round: Round::at(NodeId(1)),
                progress: turn.now,
                redeliveries: 0,
                eager_rounds,
                failed_acks: 0,
            },
        )
    }
}

//! Clients that hold something: a consumer acknowledges the message that it got, and an owner releases its
//! lock. A plan cannot have these operations, because they depend on answers.

use super::Done;
use super::clients::Worker;
use super::stage::Stage;
use chaos::plan::PlannedOperation;
use chaos_checker::EventType;
use chaos_node::{LOCK, Nanos, NodeId, Op, Value};
use std::collections::BTreeSet;
use std::rc::Rc;

/// How long an owner keeps its lock, so that others ask for it meanwhile.
const HOLD: Nanos = Nanos::from_millis(20);
/// How often empty queues are asked for messages that are missing.
const POLL: Nanos = Nanos::from_millis(200);

/// The messages that queues still owe. A consumer may finish one before its producer has an answer.
#[derive(Default)]
pub(super) struct Unfinished {
    owed: BTreeSet<Value>,
    finished: BTreeSet<Value>,
}

/// A client of the plan, with what follows from its answers.
pub(super) struct Holder {
    stage: Rc<Stage>,
    worker: Worker,
    /// The release of a lock that it may still hold.
    unreleased: Option<PlannedOperation>,
    /// It may have a message that it will not finish.
    holds_message: bool,
}

impl Holder {
    pub(super) fn new(stage: Rc<Stage>, worker: Worker) -> Holder {
        Holder { stage, worker, unreleased: None, holds_message: false }
    }

    fn can(&self, f: &str) -> bool {
        self.stage
            .runner
            .system()
            .is_some_and(|it| it.profile().operation(f).is_some() && it.can(f))
    }

    fn has_locks(&self) -> bool {
        self.stage.runner.system().is_some_and(|system| system.profile().name == LOCK.name)
    }

    /// Does an operation and those that follow from it.
    pub(super) async fn operation(&mut self, planned: &PlannedOperation) -> Done {
        match planned.op.f.as_str() {
            "enqueue" if self.can("dequeue") => self.produce(planned).await,
            "dequeue" | "abandon" if self.can("dequeue") => self.consume(planned).await,
            "acquire" if self.has_locks() => self.lock(planned).await,
            _ => self.worker.operation(planned).await,
        }
    }

    async fn produce(&mut self, planned: &PlannedOperation) -> Done {
        let done = self.worker.operation(planned).await;
        let mut messages = self.stage.unfinished.borrow_mut();
        if done.kind == EventType::Ok && !messages.finished.contains(&planned.op.value) {
            messages.owed.insert(planned.op.value.clone());
        }
        done
    }

    async fn consume(&mut self, planned: &PlannedOperation) -> Done {
        let done = self.worker.operation(&instead(planned, "dequeue", Value::Nil)).await;
        let is_finished = match (done.kind, &done.value) {
            (EventType::Fail, _) | (EventType::Ok, Value::Nil) => return done,
            (EventType::Ok, message) if planned.op.f == "dequeue" => {
                self.ack(instead(planned, "ack", message.clone()), done.node).await
            }
            _ => false,
        };
        self.holds_message |= !is_finished && self.can("ack");
        // The start of a new client must not count against the time to recover.
        if self.stage.conduct(|run, _| run.is_under_way()) {
            self.give_back();
        }
        done
    }

    /// Lets the consumer die if it may hold a message, because a queue keeps that for it as long as it lives.
    /// Returns whether it died.
    fn give_back(&mut self) -> bool {
        if self.holds_message {
            self.worker.talker.hang_up();
        }
        std::mem::take(&mut self.holds_message)
    }

    /// Returns whether the message may be gone from its queue.
    async fn ack(&mut self, ack: PlannedOperation, node: NodeId) -> bool {
        let ack = PlannedOperation { first: Some(node), stays: true, ..ack };
        if self.can("ack") && self.worker.operation(&ack).await.kind == EventType::Fail {
            return false;
        }
        let mut messages = self.stage.unfinished.borrow_mut();
        messages.owed.remove(&ack.op.value);
        messages.finished.insert(ack.op.value);
        true
    }

    /// Empties all queues. Waits for missing messages until none has come for the time to recover.
    pub(super) async fn drain(&mut self) {
        if !self.can("dequeue") {
            return;
        }
        let stage = self.stage.clone();
        let owed = || stage.unfinished.borrow().owed.len();
        // A message that this client took along needs its time to come back, but not for ever.
        let mut deaths = 0..3;
        let mut progress = stage.arena.now();
        for node in (1..=stage.plan.serving()).map(NodeId).cycle() {
            let (began, before, mut is_empty) = (stage.arena.now(), owed(), true);
            for key in &stage.plan.final_reads {
                let read = PlannedOperation { first: Some(node), ..stage.plan.read_of(key) };
                is_empty &= self.consume(&read).await.value == Value::Nil;
            }
            if (self.give_back() && deaths.next().is_some()) || owed() < before {
                progress = stage.arena.now();
            }
            if (is_empty && owed() == 0) || began >= progress + stage.plan.recovery {
                return;
            }
            if is_empty {
                stage.sleep_until(stage.arena.now() + POLL).await;
            }
        }
    }

    async fn lock(&mut self, planned: &PlannedOperation) -> Done {
        if let Some(release) = self.unreleased.take() {
            return self.release(release).await;
        }
        let done = self.worker.operation(planned).await;
        if done.kind != EventType::Fail && done.value != Value::Bool(false) {
            self.stage.sleep_until(self.stage.arena.now() + HOLD).await;
            self.release(instead(planned, "release", planned.op.value.clone())).await;
        }
        done
    }

    async fn release(&mut self, release: PlannedOperation) -> Done {
        let done = self.worker.operation(&release).await;
        let is_answered = done.kind != EventType::Info && self.worker.talker.was_answered;
        self.unreleased = (!is_answered).then_some(release);
        done
    }
}

/// Another operation on the same key.
fn instead(planned: &PlannedOperation, f: &str, value: Value) -> PlannedOperation {
    let op = Op { f: f.to_owned(), key: planned.op.key.clone(), value };
    PlannedOperation { op, ..planned.clone() }
}

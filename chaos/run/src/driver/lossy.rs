//! The final drain (receiving all remaining messages) of a message queue that is allowed to lose messages.
//!
//! Such a system must deliver new messages after the faults, but may lose all of them until its consumers have reconnected. So before each
//! pause the drain sends a new message to each queue that has delivered none, until several have arrived.

use chaos_node::behaviour::{Outcome, Route, Step, Turn, Workflow};
use chaos_node::{Nanos, Op, Operation, Profile, Rng, Value, Values};
use chaos_plan::plan::{AllowedLoss, Plan};

/// An offset that keeps the values of new messages above those written to test operations before and after the faults.
const SURVEY_VALUES: u64 = 100_000;

/// The number of new messages that must arrive. With several, gaps between them reveal one broken consumer among many.
const ARRIVALS: usize = 5;

struct Lossy {
    inner: Box<dyn Workflow>,
    write: &'static Operation,
    queues: Vec<Value>,
    values: Values,
    rng: Rng,
    /// How often the final draining of the queues has begun. Each attempt after the first is past the usual time to recover.
    drains: u32,
    /// The messages that were sent after the faults were healed.
    sent: Vec<Op>,
    /// The new message whose send has not completed yet.
    sending: Option<Op>,
    /// The queues that still get a new message before the client waits for `pause` and polls again.
    due: Vec<Value>,
    pause: Nanos,
}

pub(super) fn wrap(inner: Box<dyn Workflow>, plan: &Plan, profile: &Profile) -> Box<dyn Workflow> {
    if plan.oracle.allowed_loss != Some(AllowedLoss::Messages)
        || plan.baseline.operations.is_empty()
    {
        return inner;
    }
    let Some(write) = profile.operations.iter().find(|operation| !operation.reads) else {
        return inner;
    };
    Box::new(Lossy {
        inner,
        write,
        queues: plan.load.final_reads.clone(),
        values: Values::new(plan.nodes, 1).above(plan.baseline.values_above + SURVEY_VALUES),
        rng: Rng::stream(plan.id.seed, "new messages"),
        drains: 0,
        sent: Vec::new(),
        sending: None,
        due: Vec::new(),
        pause: Nanos::ZERO,
    })
}

impl Lossy {
    fn queues_to_try(&self) -> Vec<Value> {
        let keys = &self.queues;
        let arrived = self.sent.iter().filter(|message| self.inner.is_finished(&message.value));
        let arrived = Vec::from_iter(arrived.map(|message| &message.key));
        let mut queues = Vec::from_iter(keys.iter().filter(|key| !arrived.contains(key)).cloned());
        if queues.is_empty() && arrived.len() < ARRIVALS {
            queues.extend(keys.first().cloned());
        }
        queues
    }

    fn send_or_pause(&mut self) -> Step {
        let Some(key) = self.due.pop() else { return Step::Wait(self.pause) };
        let value = (self.write.argument)(&mut self.values, &mut self.rng);
        let op = Op { f: self.write.f.to_owned(), key, value };
        self.sending = Some(op.clone());
        Step::Send(op, Route::AsPlanned)
    }
}

impl Workflow for Lossy {
    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step {
        if turn.is_healed && op.f == self.write.f {
            self.sent.push(op.clone());
        }
        self.inner.begin(turn, op)
    }

    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step {
        if let Some(op) = self.sending.take() {
            if matches!(outcome, Outcome::Ok { .. }) {
                self.inner.add_work(&op);
                self.sent.push(op);
            }
            return self.send_or_pause();
        }
        match self.inner.resume(turn, outcome) {
            Step::Wait(pause) if self.drains > 0 && pause > Nanos::ZERO => {
                (self.due, self.pause) = (self.queues_to_try(), pause);
                if self.due.is_empty() && self.drains > 1 {
                    return Step::Done;
                }
                self.send_or_pause()
            }
            step => step,
        }
    }

    fn drains(&self) -> bool {
        self.inner.drains()
    }

    fn drain(&mut self, turn: &mut Turn<'_>) -> Step {
        self.drains += 1;
        self.inner.drain(turn)
    }

    fn has_pending_work(&self) -> bool {
        self.inner.has_pending_work() && !self.queues_to_try().is_empty()
    }
}

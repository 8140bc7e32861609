//! The drain of a system that may lose messages.
//!
//! It must deliver new ones after the faults, but may lose all of them until its consumers have reconnected. So each pause
//! of the drain begins with a new message for each queue that has delivered none, and continues until several have arrived.

use chaos_node::behaviour::{Outcome, Route, Step, Turn, Workflow};
use chaos_node::{Nanos, Op, Operation, Profile, Rng, Value, Values};
use chaos_plan::plan::{AllowedLoss, Plan};

/// More values than the surveys write.
const SURVEY_VALUES: u64 = 100_000;

/// This many messages must arrive. The gaps between them show one broken consumer among several.
const ARRIVALS: usize = 5;

struct Lossy {
    inner: Box<dyn Workflow>,
    write: &'static Operation,
    queues: Vec<Value>,
    values: Values,
    rng: Rng,
    /// How many drains have begun. All but the first are in overtime.
    drains: u32,
    /// The messages since the faults.
    sent: Vec<Op>,
    /// The message that is under way.
    sending: Option<Op>,
    /// The queues that get a message next, and the pause that follows those.
    due: Vec<Value>,
    pause: Nanos,
}

/// Leaves the workflow as it is, unless the plan may lose messages and checks its recovery.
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

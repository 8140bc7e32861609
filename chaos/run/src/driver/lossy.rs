//! The drain of a system that may lose messages.
//!
//! It must deliver new ones after the faults, but may lose all of them until its consumers have reconnected. So each pause
//! of the drain begins with a new message, until several have arrived.

use chaos_node::behaviour::{Outcome, Route, Step, Turn, Workflow};
use chaos_node::{Nanos, Op, Operation, Profile, Rng, Value, Values};
use chaos_plan::plan::{AllowedLoss, Plan};

/// More values than the surveys write.
const SURVEY_VALUES: u64 = 100_000;

/// The gaps between this many arrivals show a queue that keeps losing messages, as with one broken consumer among several.
const ARRIVALS: usize = 5;

struct Lossy {
    inner: Box<dyn Workflow>,
    write: &'static Operation,
    values: Values,
    rng: Rng,
    is_draining: bool,
    /// The messages since the faults.
    sent: Vec<Value>,
    /// The message that is under way, and the pause that follows it.
    sending: Option<(Op, Nanos)>,
}

/// Leaves the workflow as it is, unless the plan may lose messages and checks its recovery.
pub(super) fn wrap(inner: Box<dyn Workflow>, plan: &Plan, profile: &Profile) -> Box<dyn Workflow> {
    if plan.allowed_loss != Some(AllowedLoss::Messages) || plan.baseline.operations.is_empty() {
        return inner;
    }
    let Some(write) = profile.operations.iter().find(|operation| !operation.reads) else {
        return inner;
    };
    Box::new(Lossy {
        inner,
        write,
        values: Values::new(plan.nodes, 1).above(plan.baseline.values_above + SURVEY_VALUES),
        rng: Rng::stream(plan.seed, "new messages"),
        is_draining: false,
        sent: Vec::new(),
        sending: None,
    })
}

impl Workflow for Lossy {
    fn begin(&mut self, turn: &mut Turn<'_>, op: &Op) -> Step {
        if turn.is_healed && op.f == self.write.f {
            self.sent.push(op.value.clone());
        }
        self.inner.begin(turn, op)
    }

    fn resume(&mut self, turn: &mut Turn<'_>, outcome: Outcome<'_>) -> Step {
        if let Some((op, pause)) = self.sending.take() {
            if matches!(outcome, Outcome::Ok { .. }) {
                self.inner.add_work(&op);
                self.sent.push(op.value);
            }
            return Step::Wait(pause);
        }
        let step = self.inner.resume(turn, outcome);
        if let (Step::Wait(pause), Some(key)) = (&step, turn.keys.first())
            && self.is_draining
            && *pause > Nanos::ZERO
            && self.sent.iter().filter(|message| self.inner.is_finished(message)).count() < ARRIVALS
        {
            let value = (self.write.argument)(&mut self.values, &mut self.rng);
            let op = Op { f: self.write.f.to_owned(), key: key.clone(), value };
            self.sending = Some((op.clone(), *pause));
            return Step::Send(op, Route::AsPlanned);
        }
        step
    }

    fn drains(&self) -> bool {
        self.inner.drains()
    }

    fn drain(&mut self, turn: &mut Turn<'_>) -> Step {
        self.is_draining = true;
        self.inner.drain(turn)
    }

    fn has_pending_work(&self) -> bool {
        self.inner.has_pending_work()
    }
}

//! How late the tester, a frame or a node was for lack of a CPU.

use super::context::{Context, TICK, Timer};
use super::nodes::{Node, Nodes};
use crate::Waits;
use chaos_node::Nanos;
use chaos_run::driver::Stall;

pub(super) struct Lag {
    longest: Nanos,
    /// The waits that the driver has not heard of yet.
    stall: Stall,
    is_frozen: bool,
    waits: Waits,
    /// The time between two samples of the waits.
    interval: Nanos,
    last_sample: Nanos,
}

impl Lag {
    pub(super) fn new(context: &Context) -> Lag {
        // Other software may have many threads.
        let forks = context.launcher.software().habits().forks;
        let interval = Nanos::from_millis(if forks { 250 } else { 100 });
        let waits = Waits::every(interval);
        let waits = if forks { waits } else { waits.of_main_threads() };
        Lag {
            longest: Nanos::ZERO,
            stall: Stall::default(),
            is_frozen: false,
            waits,
            interval,
            last_sample: Nanos::ZERO,
        }
    }

    pub(super) fn longest(&self) -> Nanos {
        self.longest
    }

    /// The waits since the last call, and that of a timer which is overdue now.
    pub(super) fn take_stall(&mut self, context: &Context, now: Nanos) -> Stall {
        self.record(context.events.overdue(now));
        std::mem::take(&mut self.stall)
    }

    pub(super) fn record(&mut self, delay: Nanos) {
        self.stall.longest = self.stall.longest.max(delay);
        if !self.is_frozen {
            self.longest = self.longest.max(delay);
        }
    }

    /// Later delays do not count. Minutes of overtime have some on any machine, and they explain no failure that long.
    pub(super) fn freeze(&mut self) {
        self.is_frozen = true;
    }

    /// Records how late frames were and how long nodes waited for a CPU.
    pub(super) fn measure(&mut self, context: &Context, nodes: &Nodes) {
        self.record(context.site.arena.take_late());
        let elapsed = context.now().saturating_sub(self.last_sample);
        if elapsed < self.interval {
            return;
        }
        self.last_sample += elapsed;
        let wait = self.waits.look(&waiting(context, nodes));
        self.record(wait);
        let stalled = context.site.arena.take_stalled() + self.waits.latest(elapsed);
        self.stall.total += stalled.min(elapsed);
    }

    /// How late anything was until now does not matter.
    pub(super) fn reset(&mut self, context: &mut Context, nodes: &Nodes) {
        self.waits.reset(&waiting(context, nodes));
        context.site.arena.take_late();
        context.events.cancel(|timer| matches!(timer, Timer::Tick));
        context.after(TICK, Timer::Tick);
        self.longest = Nanos::ZERO;
    }
}

/// The processes whose waits count. Computing takes no time in an exact run.
fn waiting(context: &Context, nodes: &Nodes) -> Vec<i32> {
    if context.site.world.is_deterministic() {
        return Vec::new();
    }
    let forks = context.launcher.software().habits().forks;
    nodes.iter().flat_map(if forks { Node::processes } else { Node::leaders }).collect()
}

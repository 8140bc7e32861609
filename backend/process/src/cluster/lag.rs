//! Measures scheduling lag: how long chaos, a forwarded frame or a node has waited for a CPU.

use super::context::{Context, TICK, Timer};
use super::nodes::{Node, Nodes};
use crate::Waits;
use chaos_node::Nanos;
use chaos_run::driver::Stall;

pub(super) struct Lag {
    longest: Nanos,
    /// The waits for a CPU that have not been reported to the driver yet.
    stall: Stall,
    is_frozen: bool,
    waits: Waits,
    /// The time between two samples of how long the nodes have waited for a CPU.
    interval: Nanos,
    last_sample: Nanos,
}

impl Lag {
    pub(super) fn new(context: &Context) -> Lag {
        // Software that forks may have many threads, which makes each sample costly, so it is sampled less often.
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

    /// The waits for a CPU since the last call, including the delay of a timer that is overdue now.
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

    /// Ignores later lag. Any machine lags at times during a wait of minutes, which does not explain so long an outage.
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

    /// Forgets the longest lag so far, so that lag during the boot does not count.
    pub(super) fn reset(&mut self, context: &mut Context, nodes: &Nodes) {
        self.waits.reset(&waiting(context, nodes));
        context.site.arena.take_late();
        context.events.cancel(|timer| matches!(timer, Timer::Tick));
        context.after(TICK, Timer::Tick);
        self.longest = Nanos::ZERO;
    }
}

/// The processes whose waits for a CPU are measured. A deterministic run has none, since computing takes no time there.
fn waiting(context: &Context, nodes: &Nodes) -> Vec<i32> {
    if context.site.world.is_deterministic() {
        return Vec::new();
    }
    let forks = context.launcher.software().habits().forks;
    nodes.iter().flat_map(if forks { Node::processes } else { Node::leaders }).collect()
}

//! When work has to stop.

use crate::world::{World, WorldKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// A campaign shrinks an exact run for so many times as long as its first trial takes, within these limits.
const RUNS_OF_SHRINKING: u32 = 30;
const EXACT_SHRINKING: (Duration, Duration) = (Duration::from_secs(110), Duration::from_secs(900));

/// A flag that stops work early. Its clones are the same flag.
#[derive(Clone, Debug, Default)]
pub struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// The end of a time limit, or an interrupt, whichever comes first.
#[derive(Clone, Debug)]
pub struct Deadline {
    /// An overflowing deadline means no deadline.
    end: Option<Instant>,
    /// An earlier end for a case that is small enough to read.
    enough: Option<Instant>,
    /// Whether it comes earlier if runs turn out to be cheap.
    follows_cost: bool,
    interrupt: Interrupt,
}

impl Deadline {
    pub fn after(limit: Duration, interrupt: &Interrupt) -> Deadline {
        Deadline {
            end: Instant::now().checked_add(limit),
            enough: None,
            follows_cost: false,
            interrupt: interrupt.clone(),
        }
    }

    /// How long a campaign shrinks a failure: briefly, but on while no person could read the case.
    pub fn for_shrinking(world: &dyn World, interrupt: &Interrupt) -> Deadline {
        let (enough, most) = match world.kind() {
            WorldKind::Sim => (3, 20),
            WorldKind::Exact => (30, EXACT_SHRINKING.1.as_secs()),
            // More time would go to luck.
            WorldKind::Processes => (30, 30),
        };
        let enough = Instant::now().checked_add(Duration::from_secs(enough));
        let follows_cost = world.kind() == WorldKind::Exact;
        Deadline { enough, follows_cost, ..Deadline::after(Duration::from_secs(most), interrupt) }
    }

    /// The deadline of a search whose first run took this long.
    #[must_use]
    pub fn for_cost(&self, run: Duration) -> Deadline {
        let (least, most) = EXACT_SHRINKING;
        let needed = run.saturating_mul(RUNS_OF_SHRINKING).clamp(least, most);
        let by = if self.follows_cost { most.saturating_sub(needed) } else { Duration::ZERO };
        Deadline { follows_cost: false, ..self.earlier(by) }
    }

    /// Also ends as soon as the case is small enough to read.
    #[must_use]
    pub fn or_readable(self) -> Deadline {
        Deadline { enough: Some(Instant::now()), ..self }
    }

    /// Whether the time for a small case is over.
    pub(super) fn is_enough(&self) -> bool {
        self.enough.is_some_and(|enough| Instant::now() >= enough)
    }

    /// A deadline that leaves some time for what comes after it.
    #[must_use]
    pub fn earlier(&self, by: Duration) -> Deadline {
        // An end before the first instant is over, too.
        let end = self.end.map(|end| end.checked_sub(by).unwrap_or_else(Instant::now));
        Deadline { end, ..self.clone() }
    }

    pub fn is_interrupted(&self) -> bool {
        self.interrupt.is_set()
    }

    pub fn is_over(&self) -> bool {
        self.interrupt.is_set() || self.end.is_some_and(|end| Instant::now() >= end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_time_follows_the_cost_of_a_run() {
        let given = Deadline::after(EXACT_SHRINKING.1, &Interrupt::default());
        let default = Deadline { follows_cost: true, ..given.clone() };
        let saved = |of: &Deadline, run| {
            (of.end.unwrap() - of.for_cost(Duration::from_secs(run)).end.unwrap()).as_secs()
        };
        assert_eq!([1, 10, 100].map(|run| 900 - saved(&default, run)), [110, 300, 900]);
        assert_eq!(saved(&given, 1), 0);
    }
}

//! When work has to stop.

use crate::interrupt::Interrupt;
use crate::world::{World, WorldKind};
use std::time::{Duration, Instant};

/// The end of a time limit, or an interrupt, whichever comes first.
#[derive(Clone, Debug)]
pub struct Deadline {
    /// An overflowing deadline means no deadline.
    end: Option<Instant>,
    /// An earlier end for a case that is small enough to read.
    enough: Option<Instant>,
    /// Whether the search has a budget of trials, which does not depend on the load of the machine.
    pub(super) counts_trials: bool,
    /// Whether a readable case stays as it is. Making it minimal would remove its slack, so that it fails more rarely.
    pub(super) keeps_slack: bool,
    interrupt: Interrupt,
}

impl Deadline {
    pub fn after(limit: Duration, interrupt: &Interrupt) -> Deadline {
        Deadline {
            end: Instant::now().checked_add(limit),
            enough: None,
            counts_trials: false,
            keeps_slack: false,
            interrupt: interrupt.clone(),
        }
    }

    /// How long a campaign shrinks a failure: briefly, but on while no person could read the case.
    pub fn for_shrinking(world: &dyn World, interrupt: &Interrupt) -> Deadline {
        let (enough, most) = match world.kind() {
            WorldKind::Sim => (3, 20),
            WorldKind::Exact => {
                return Deadline {
                    counts_trials: true,
                    ..Deadline::after(Duration::MAX, interrupt)
                };
            }
            // More time would go to luck.
            WorldKind::Processes => (30, 30),
        };
        let enough = Instant::now().checked_add(Duration::from_secs(enough));
        Deadline { enough, ..Deadline::after(Duration::from_secs(most), interrupt) }
    }

    pub(super) fn keeping_slack(&self) -> Deadline {
        Deadline { keeps_slack: true, ..self.clone() }
    }

    /// Also ends after this time.
    #[must_use]
    pub fn within(self, limit: Option<Duration>) -> Deadline {
        let end = limit.and_then(|limit| Instant::now().checked_add(limit));
        Deadline { end: self.end.into_iter().chain(end).min(), ..self }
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

//! When work has to stop.

use crate::interrupt::Interrupt;
use crate::world::{World, WorldKind};
use std::time::{Duration, Instant};

const TRIALS: usize = 300;

/// The end of the time or of the trials, or an interrupt, whichever comes first.
#[derive(Clone, Debug)]
pub struct Deadline {
    /// An overflowing deadline means no deadline.
    end: Option<Instant>,
    /// An earlier end for a case that is small enough to read.
    enough: Option<Instant>,
    /// Exact runs count trials instead of time, so that a counterexample is the same under any load.
    pub(super) trials: usize,
    /// Whether a readable case stays as it is. Making it minimal would remove its slack, so that it fails more rarely.
    pub(super) keeps_slack: bool,
    interrupt: Interrupt,
}

impl Deadline {
    pub fn after(limit: Duration, interrupt: &Interrupt) -> Deadline {
        Deadline {
            end: Instant::now().checked_add(limit),
            enough: None,
            trials: usize::MAX,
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
                    trials: TRIALS,
                    keeps_slack: true,
                    ..Deadline::after(Duration::MAX, interrupt)
                };
            }
            // More time would go to luck.
            WorldKind::Processes => (30, 30),
        };
        let enough = Instant::now().checked_add(Duration::from_secs(enough));
        Deadline { enough, ..Deadline::after(Duration::from_secs(most), interrupt) }
    }

    /// Also removes the slack of a readable case.
    #[must_use]
    pub fn minimizing(self) -> Deadline {
        Deadline { keeps_slack: false, ..self }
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

    /// Does some work. Also returns a deadline that leaves enough time to do it again.
    pub(super) fn reserving<T>(&self, work: impl FnOnce() -> T) -> (T, Deadline) {
        let (began, result) = (Instant::now(), work());
        let end = self.end.map(|end| end.checked_sub(began.elapsed()).unwrap_or(began));
        (result, Deadline { end, ..self.clone() })
    }

    pub fn is_interrupted(&self) -> bool {
        self.interrupt.is_set()
    }

    pub fn is_over(&self) -> bool {
        self.interrupt.is_set() || self.end.is_some_and(|end| Instant::now() >= end)
    }
}

//! The limits on shrinking: time, the number of executions, and interruption.

use crate::interrupt::Interrupt;
use crate::world::{World, WorldKind};
use std::time::{Duration, Instant};

const TRIALS: usize = 300;

/// Stops shrinking when its time or its executions are used up, or at an interrupt, whichever comes first.
#[derive(Clone, Debug)]
pub struct Deadline {
    /// `None` means no time limit, which is what a limit too large for an `Instant` becomes.
    end: Option<Instant>,
    /// An earlier deadline that applies once the failing plan is small enough for a person to read.
    enough: Option<Instant>,
    /// The most executions. Deterministic mode limits these, not time, so the host's load cannot change the result.
    pub(super) trials: usize,
    /// Whether to stop at a readable plan. A minimal plan loses its spare operations and waits, and fails more rarely.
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

    /// A campaign's limit for shrinking one failure. It is short, but extended while the plan is too large to read.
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
            // In real time, whether a candidate fails is partly chance, so more time gains little.
            WorldKind::Processes => (30, 30),
        };
        let enough = Instant::now().checked_add(Duration::from_secs(enough));
        Deadline { enough, ..Deadline::after(Duration::from_secs(most), interrupt) }
    }

    /// Keeps shrinking a plan that is already readable, until it is minimal.
    #[must_use]
    pub fn minimizing(self) -> Deadline {
        Deadline { keeps_slack: false, ..self }
    }

    /// Adds a time limit, counted from now.
    #[must_use]
    pub fn within(self, limit: Option<Duration>) -> Deadline {
        let end = limit.and_then(|limit| Instant::now().checked_add(limit));
        Deadline { end: self.end.into_iter().chain(end).min(), ..self }
    }

    /// Stops shrinking as soon as the failing plan is small enough to read.
    #[must_use]
    pub fn or_readable(self) -> Deadline {
        Deadline { enough: Some(Instant::now()), ..self }
    }

    /// Whether the earlier deadline, which applies to plans that are small enough to read, has passed.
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

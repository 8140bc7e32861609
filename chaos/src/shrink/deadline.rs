//! The limits on shrinking: time, work, and interruption.

use crate::experiment::WorkBudget;
use crate::interrupt::Interrupt;
use crate::world::{World, WorldKind};
use std::time::{Duration, Instant};

/// How long a campaign shrinks in real time. Whether a candidate fails there is partly chance, so more time gains little.
const REAL_TIME: Duration = Duration::from_secs(30);
/// The limit for simulated protocols whose steps are far slower than the budget assumes.
const SIMULATION: Duration = Duration::from_secs(300);

/// Stops shrinking when its time or its work is used up, or at an interrupt, whichever comes first.
#[derive(Clone, Debug)]
pub struct Deadline {
    /// `None` means no time limit, which is what a limit too large for an `Instant` becomes.
    end: Option<Instant>,
    pub(super) work: WorkBudget,
    /// Whether shrinking ends as soon as the failing plan is small enough for a person to read.
    pub(super) ends_when_readable: bool,
    /// Whether to stop at a readable plan, and to leave work for measuring its failure rate. A minimal plan loses its spare
    /// operations and waits, and fails more rarely.
    pub(super) keeps_slack: bool,
    interrupt: Interrupt,
}

impl Deadline {
    pub fn after(limit: Duration, interrupt: &Interrupt) -> Deadline {
        Deadline {
            end: Instant::now().checked_add(limit),
            work: WorkBudget::unlimited(),
            ends_when_readable: false,
            keeps_slack: false,
            interrupt: interrupt.clone(),
        }
    }

    /// A campaign's limit for shrinking one failure. In a deterministic mode that is `work`, so the host's load changes nothing.
    pub fn for_shrinking(world: &dyn World, work: &WorkBudget, interrupt: &Interrupt) -> Deadline {
        let work = work.clone();
        match world.kind() {
            WorldKind::Processes => Deadline::after(REAL_TIME, interrupt),
            WorldKind::Sim => Deadline { work, ..Deadline::after(SIMULATION, interrupt) },
            WorldKind::Exact => {
                Deadline { work, keeps_slack: true, ..Deadline::after(Duration::MAX, interrupt) }
            }
        }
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
        Deadline { ends_when_readable: true, ..self }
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

    /// Whether the time is over, or the user has interrupted.
    pub fn is_over(&self) -> bool {
        self.interrupt.is_set() || self.end.is_some_and(|end| Instant::now() >= end)
    }
}

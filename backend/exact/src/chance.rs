//! What a real machine varies by itself, and an exact one must draw: how long messages and system calls
//! take, and when threads change.
//!
//! Time that costs nothing hides races, because no two requests overlap. The best size of delays depends
//! on the program, so each seed draws its own, over several orders of magnitude.

use chaos_network::LinkParams;
use chaos_node::{Nanos, Rng};
use serde::{Deserialize, Serialize};

/// The draws of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chance {
    /// The random numbers of the kernel and all programs follow from it.
    pub entropy: u64,
    /// The draws of the next four follow from it.
    pub noise: u64,
    /// How long a node's system call takes at most, in nanoseconds.
    pub cost: u64,
    /// After one of so many system calls a thread stands still, while others go on.
    pub switch: u64,
    /// For how long at most, in nanoseconds.
    pub pause: u64,
    /// The time of a message between any two processes that are not on the same node.
    pub delay: Nanos,
    /// How much longer it may take.
    pub jitter: Nanos,
}

impl Chance {
    /// The draws of a seed.
    pub fn of(seed: u64) -> Chance {
        let mut rng = Rng::stream(seed, "exact");
        // Twice as much with each step, so that all orders of magnitude are equally likely.
        let mut scale = |least: u64, steps: u64| least << rng.below(steps);
        let (cost, pause) = (scale(250, 7), scale(500_000, 7));
        let switch = (pause / scale(5_000, 8)).max(1);
        let (delay, jitter) = (scale(50_000, 6), scale(1_000_000, 5));
        // Some races need requests that follow each other at once.
        let jitter = if rng.below(8) == 0 { jitter / 100 } else { jitter };
        Chance {
            entropy: rng.next_u64(),
            noise: rng.next_u64(),
            cost,
            switch,
            pause,
            delay: Nanos(delay),
            jitter: Nanos(jitter),
        }
    }

    /// The same magnitudes, with the random numbers of another seed.
    pub fn reseeded(self, seed: u64) -> Chance {
        let mut rng = Rng::stream(seed, "noise");
        Chance { entropy: rng.next_u64(), noise: rng.next_u64(), ..self }
    }

    /// The kernel's parameter `chaos.noise`.
    pub fn noise_parameter(&self) -> String {
        let Chance { noise, cost, switch, pause, .. } = self;
        format!("{noise},{cost},{switch},{pause}")
    }

    /// The behaviour of all links, clients' links included.
    pub fn links(&self) -> LinkParams {
        LinkParams { delay: self.delay, jitter: self.jitter, ..LinkParams::default() }
    }
}

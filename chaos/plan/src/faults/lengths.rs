//! Samples times that span several orders of magnitude.

use chaos_node::{Nanos, Rng};

/// A time between these two, with each doubling equally likely.
pub fn ladder(least: Nanos, most: Nanos, rng: &mut Rng) -> Nanos {
    let doublings = (most.0.saturating_sub(1) / least.0).max(1).ilog2();
    let rung = least * (1 << rng.within(0..=doublings.into()));
    rng.time(rung..=most.clamp(rung, rung * 2))
}

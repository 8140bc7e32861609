//! Slow nodes: every step takes longer, as on an overloaded machine.
//!
//! A real process **may** be stopped at any instruction: it runs for about a millisecond at a time, and stands still for
//! the time of a step in between. It **never** loses state, and its clocks keep running.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Kind, NodeSpec, Strikes};
use chaos_node::Nanos;
use chaos_notation::Diagnostic;
use chaos_notation::units::Time;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "slow",
    about: "nodes stall briefly, again and again",
    by_default: false,
    outage: None,
};

keys! {
    /// Slows nodes down. A real process runs for about a millisecond at a time, and is paused for
    /// the time of a step in between.
    pub struct SlowFile, lasts 500 ms {
        /// The affected nodes: `[one, minority, leader]` by default.
        victims: Option<Victims>,
        /// The length of each stall: 2ms by default. A process runs for about 1ms between stalls.
        step: Option<Time>,
    }
}

impl Keys for SlowFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let victims = reader.victims(self.victims, &NodeSpec::FEW)?;
        let step = self.step.map_or(Nanos::from_millis(2), |time| time.0);
        Ok(Draw::new(move |rng| Slow { victims: one_of(&victims, rng), step }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slow {
    pub victims: NodeSpec,
    /// The time that each step takes.
    pub step: Nanos,
}

impl Strikes for Slow {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let what = format!("slow: a step takes {}", self.step);
        strike.trouble(self.victims, Trouble::Slow(self.step), &what)
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(vec![format!("step: {}", self.step)])
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Slow(self.step))
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}

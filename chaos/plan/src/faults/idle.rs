//! Nothing happens for a long time, as at night: tokens and pooled connections expire, and scheduled jobs run.
//!
//! It follows the last operation and all other faults, and the final reads follow it. All clocks **may** advance by
//! hours, through every moment between. It **never** stops a node or skips a timer.

use super::source::{Draw, Keys, Reader, Timing};
use super::strike::{Strike, Struck, Trouble};
use super::{Fault, Kind, Strikes, When};
use chaos_node::Nanos;
use chaos_notation::units::Time;
use chaos_notation::{Diagnostic, Spanned};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "idle",
    about: "an hour passes without requests, before the final reads",
    by_default: false,
    outage: None,
};

const LONGEST: Nanos = Nanos::from_secs(24 * 3600);

/// Lets the cluster idle once, between the last operation and the final reads. It selects exact runs.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IdleFile {
    /// The idle time: 1h by default, and 24h at most.
    lasts: Option<Spanned<Time>>,
}

impl IdleFile {
    /// The plan only has the moment at which it begins, so that a plan without it is short again.
    #[allow(clippy::unused_self, reason = "all faults have this method")]
    pub(super) fn timing(&self) -> Timing {
        Timing {
            every: None,
            lasts: Nanos::ZERO,
            has_default_length: false,
            when: Some(When::Anytime),
        }
    }
}

impl Keys for IdleFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let time = reader.time_up_to(self.lasts, Nanos::from_secs(3600), LONGEST)?;
        Ok(Draw::new(move |_| Idle { time }).needing_exact(true))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Idle {
    pub time: Nanos,
}

impl Strikes for Idle {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        strike.if_supported(Trouble::Time, &format!("idle for {} on", self.time), |strike| {
            strike.idle(self.time);
            strike.nodes.to_vec()
        })
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Time)
    }

    fn is_possible(&self, _: u16) -> bool {
        self.time <= LONGEST
    }

    fn milder(&self) -> Vec<Fault> {
        shorter(self.time).map(|time| Idle { time }.into()).collect()
    }
}

/// The usual lifetimes of tokens and connections below this time, the shortest first.
pub(super) fn shorter(time: Nanos) -> impl Iterator<Item = Nanos> {
    let minutes = [1, 5, 10, 20, 60, 24 * 60].into_iter();
    minutes.map(|it| Nanos::from_secs(60 * it)).filter(move |it| *it < time)
}

//! The date jumps ahead on all machines and stays, so that tokens, leases and certificates expire.
//!
//! `CLOCK_REALTIME` **may** skip any time, and timers that wait for a date fire at once. The date **never** goes back
//! or differs between nodes and clients, and `CLOCK_MONOTONIC` does not jump.

use super::source::{Draw, Keys, Reader, keys};
use super::strike::{Order, Strike, Struck, Trouble};
use super::{Fault, Kind, Strikes};
use chaos_node::Nanos;
use chaos_notation::units::Time;
use chaos_notation::{Diagnostic, Spanned};
use serde::{Deserialize, Serialize};

pub(super) const KIND: Kind = Kind {
    name: "date-jump",
    about: "the date jumps ahead on all nodes, permanently",
    by_default: false,
    outage: None,
};

const FARTHEST: Nanos = Nanos::from_secs(366 * 24 * 3600);

keys! {
    /// Sets the date ahead for the rest of the run. Each injection adds to the earlier ones. It selects exact runs.
    pub struct DateJumpFile, lasts 1 ms {
        /// How far the date jumps: 1h by default, and a year at most.
        by: Option<Spanned<Time>>,
    }
}

impl Keys for DateJumpFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let by = reader.time_up_to(self.by, Nanos::from_secs(3600), FARTHEST)?;
        Ok(Draw::new(move |_| DateJump { by }).needing_exact(true))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DateJump {
    pub by: Nanos,
}

impl Strikes for DateJump {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        strike.if_supported(Trouble::Time, &format!("date {} ahead on", self.by), |strike| {
            strike.orders.push(Order::AdvanceDate { fault: strike.fault, by: self.by });
            strike.nodes.to_vec()
        })
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Time)
    }

    fn is_possible(&self, _: u16) -> bool {
        self.by <= FARTHEST
    }

    fn milder(&self) -> Vec<Fault> {
        super::idle::shorter(self.by).map(|by| DateJump { by }.into()).collect()
    }
}

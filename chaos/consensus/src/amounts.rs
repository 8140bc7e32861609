//! How much evidence a trace has for the properties of this crate.

use chaos_node::Observation::{self, Appended, Applied, Committed, Installed, Restored};
use chaos_property::Traced;

pub fn log_updates(trace: &[Traced]) -> usize {
    count(trace, |observation| {
        matches!(observation, Appended { .. } | Restored { .. } | Installed { .. })
    })
}

pub fn commits(trace: &[Traced]) -> usize {
    count(trace, |observation| matches!(observation, Committed { .. }))
}

pub fn applied_entries(trace: &[Traced]) -> usize {
    count(trace, |observation| matches!(observation, Applied { .. }))
}

pub fn promises(trace: &[Traced]) -> usize {
    count(trace, |observation| observation.stance().is_some())
}

fn count(trace: &[Traced], counts: impl Fn(&Observation) -> bool) -> usize {
    trace.iter().filter(|traced| counts(&traced.observation)).count()
}

//! The names that earlier releases gave to flaws, which users have stored in accepted ids.

use super::{Checked, decide, evidence};
use chaos_checker::{Event, EventType, Value};
use chaos_node::LOCK;
use chaos_property::Run;

/// The flaw of a lock by a model that knows no owners.
pub(super) fn flaw_without_owners(run: &Run<'_>, events: &[Event]) -> Option<String> {
    if Some(run.terms.model) != LOCK.model {
        return None;
    }
    let mut events = events.to_vec();
    for event in events.iter_mut().filter(|event| event.kind != EventType::Ok) {
        event.value = Value::Nil;
    }
    match decide(&run.terms, &events, run.budget) {
        Ok(Checked::Invalid(violation)) => Some(evidence(&violation, &run.terms, &events).flaw),
        _ => None,
    }
}

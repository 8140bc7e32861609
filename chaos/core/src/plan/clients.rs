//! The clients and sessions that follow from a plan.

use super::Plan;
use crate::client::{Clients, Sessions, sessions};
use chaos_checker::Event;

impl Clients {
    pub fn of(plan: &Plan) -> Clients {
        Clients::new(plan.clients.len() as u64, plan.submitted() as u64)
    }
}

impl Sessions {
    pub fn of(plan: &Plan) -> Sessions {
        Sessions {
            seed: plan.seed,
            nodes: plan.serving(),
            clients: Clients::of(plan),
            timeouts: plan.timeouts,
            retries: plan.retries,
        }
    }

    /// Those of a boot that plans with other seeds and clients share.
    pub fn of_boot(plan: &Plan, seed: u64) -> Sessions {
        Sessions { seed, clients: Clients::UNKNOWN, ..Sessions::of(plan) }
    }
}

/// A history with the numbers of sessions instead of clients, as it is saved.
pub fn by_session(plan: &Plan, history: &[Event]) -> Vec<Event> {
    let numbers = sessions(history, Clients::of(plan).count());
    history.iter().zip(numbers).map(|(event, process)| Event { process, ..event.clone() }).collect()
}

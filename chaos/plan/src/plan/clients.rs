//! The clients and sessions that follow from a plan.

use super::{Plan, Property, Timeouts};
use chaos_checker::Event;
use chaos_client::{Clients, Sessions, sessions};

impl Plan {
    pub fn client_numbers(&self) -> Clients {
        Clients::new(self.load.clients.len() as u64, self.submitted() as u64)
    }

    pub fn sessions(&self) -> Sessions {
        Sessions {
            seed: self.id.seed,
            nodes: self.serving(),
            clients: self.client_numbers(),
            timeouts: self.load.policy.timeouts,
            retries: self.load.policy.retries,
        }
    }

    /// The client sessions for a cluster startup that several plans share. Their clients differ, so none is assumed.
    pub fn boot_sessions(&self, seed: u64) -> Sessions {
        Sessions { seed, clients: Clients::UNKNOWN, ..self.sessions() }
    }
}

/// Whether an operation may be [patient](super::PlannedOperation::patient), which means waiting far beyond its timeout.
pub fn allows_patience(timeouts: Timeouts, checks: &[Property]) -> bool {
    timeouts == Timeouts::DEFAULT
        // A patient write may take effect long after the faults. Linearizability allows that, but other checks may not.
        && checks.contains(&Property::LINEARIZABLE)
        && !checks.contains(&Property::AVAILABILITY)
}

/// The history as it is saved: a client gets a new process number after each operation with an unknown outcome, as in Jepsen.
pub fn by_session(plan: &Plan, history: &[Event]) -> Vec<Event> {
    let numbers = sessions(history, plan.client_numbers().count());
    history.iter().zip(numbers).map(|(event, process)| Event { process, ..event.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use crate::testing::plan;

    #[test]
    fn no_two_sessions_have_one_number() {
        let plan = plan();
        let clients = plan.client_numbers();
        let mut session = plan.sessions().open(clients.reader());
        plan.sessions().renew(&mut session);
        assert_eq!(session.id(), clients.reader() + clients.count());
        assert_eq!(clients.count(), clients.reader() + 1 + plan.submitted() as u64);
    }
}

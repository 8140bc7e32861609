//! The clients of a run, and the numbers of their sessions.
//!
//! A client keeps its number for the whole run, and has it in the history, in words and on pages. After an unknown
//! outcome its operation may still happen. Then it goes on in a new session, so that nobody takes the late answer
//! for that of the next request.

use super::{Session, Timeouts};
use chaos_checker::{Event, EventType};
use chaos_node::Rng;
use serde::{Deserialize, Serialize};

/// The numbers of clients: those of the plan, two of the tester, and one for each operation of the script.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clients {
    planned: u64,
    all: u64,
}

impl Clients {
    /// Before the plan is known. No session of any plan gets the number of this probe.
    pub const UNKNOWN: Clients = Clients { planned: 2_000_000_000, all: 2_000_000_002 };

    /// For a plan with this number of clients, whose script submits this number of operations.
    pub fn new(planned: u64, submitted: u64) -> Clients {
        Clients { planned, all: planned + 2 + submitted }
    }

    /// It finds out when the cluster first serves, and stands for the initial state in the history.
    pub fn probe(self) -> u64 {
        self.planned
    }

    /// It records the baseline, and reads every key at the end.
    pub fn reader(self) -> u64 {
        self.planned + 1
    }

    /// How many there are. The sessions of a client have numbers that are that far apart.
    pub fn count(self) -> u64 {
        self.all
    }
}

/// What all sessions of a cluster have in common.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sessions {
    pub seed: u64,
    /// How many nodes clients talk to.
    pub nodes: u16,
    pub clients: Clients,
    pub timeouts: Timeouts,
    pub retries: u32,
}

impl Sessions {
    /// The first session of a client has the client's number.
    pub fn open(&self, number: u64) -> Session {
        let rng = Rng::stream(self.seed, &format!("client {number}"));
        Session::new(number, self.nodes, self.timeouts, rng).with_retries(self.retries)
    }

    /// Replaces a session whose last operation has an unknown outcome.
    pub fn renew(&self, session: &mut Session) {
        *session = self.open(session.id() + self.clients.count());
    }
}

/// The numbers of the sessions in which events of clients happened. `count` is the number of clients.
///
/// Other tools expect that a process of unknown outcome does nothing more, so saved histories have these numbers.
pub fn sessions(events: &[Event], count: u64) -> impl Iterator<Item = u64> {
    let mut renewals: Vec<u64> = Vec::new();
    events.iter().map(move |event| {
        let client = usize::try_from(event.process).unwrap_or(usize::MAX);
        if client >= renewals.len() && event.process < count {
            renewals.resize(client + 1, 0);
        }
        let Some(renewals) = renewals.get_mut(client) else { return event.process };
        let number = event.process + *renewals * count;
        *renewals += u64::from(event.kind == EventType::Info);
        number
    })
}

#[cfg(test)]
mod tests {
    use super::sessions;
    use chaos_checker::{Event, EventType, Nanos, Value};

    #[test]
    fn a_client_goes_on_in_a_new_session_after_an_unknown_outcome() {
        let event = |process, kind| Event {
            index: 0,
            time: Nanos(0),
            process,
            kind,
            f: "get".to_owned(),
            key: None,
            value: Value::Nil,
            error: None,
            node: None,
        };
        use EventType::{Info, Invoke, Ok};
        let history =
            [(1, Invoke), (0, Invoke), (1, Info), (1, Invoke), (0, Ok), (1, Info), (1, Invoke)];
        let history = history.map(|(client, kind)| event(client, kind));
        let numbers: Vec<u64> = sessions(&history, 4).collect();
        assert_eq!(numbers, [1, 0, 1, 5, 0, 5, 9]);
        assert!(numbers.iter().zip(&history).all(|(number, event)| number % 4 == event.process));
    }
}

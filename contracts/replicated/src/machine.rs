//! The replicated state machine: a key/value store that executes each command once.
//!
//! A client retries after a timeout, so the log can contain a command twice. Therefore each client
//! has a *session* and numbers its commands. The state machine stores the last number and result of
//! each session, and answers a retry with the stored result (thesis §6.3). The sessions are part of
//! the replicated state and of snapshots.
//!
//! The first command of a session creates it. If there are too many sessions, the least recently
//! used ones expire, on all replicas at the same entry.

use crate::kv;
use chaos_node::{DecodeError, Reply, Request, Value, decode, encode};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MAX_SESSIONS: usize = 1 << 16;

/// A key/value store with its client sessions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    data: BTreeMap<Value, Value>,
    sessions: BTreeMap<u64, Session>,
    /// The number of executed commands, by which the age of sessions is measured.
    done: u64,
}

/// The last command of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Session {
    sequence: u64,
    reply: Reply,
    used: u64,
}

impl Session {
    /// The response to a command that is not later than its last.
    #[cold]
    fn answer(&self, sequence: u64) -> Reply {
        match sequence == self.sequence {
            true => self.reply.clone(),
            false => {
                Reply::Info(format!("the session has reached command {} already", self.sequence))
            }
        }
    }
}

impl Machine {
    /// The value of a key, or nil.
    #[must_use]
    pub fn get(&self, key: &Value) -> Value {
        self.data.get(key).cloned().unwrap_or_default()
    }

    /// Executes a command, or returns the stored result of a retry.
    pub fn apply(&mut self, request: Request) -> Reply {
        self.execute(request, false)
    }

    /// Executes a command, even if it is a retry. Elsewhere only for mutants.
    pub fn apply_again(&mut self, request: Request) -> Reply {
        self.execute(request, true)
    }

    fn execute(&mut self, Request { session, sequence, op }: Request, again: bool) -> Reply {
        let known = self.sessions.get_mut(&session);
        if let Some(known) = known.as_ref().filter(|known| sequence <= known.sequence && !again) {
            return known.answer(sequence);
        }
        let reply = kv::apply(&mut self.data, op);
        self.done += 1;
        let last = Session { sequence, reply: reply.clone(), used: self.done };
        match known {
            Some(known) => *known = last,
            None => self.open(session, last),
        }
        reply
    }

    /// The stored result, if the request is a retry.
    #[must_use]
    pub fn answered(&self, request: &Request) -> Option<Reply> {
        let session = self.sessions.get(&request.session)?;
        (request.sequence <= session.sequence).then(|| session.answer(request.sequence))
    }

    /// The result of the session's last command, whichever it was. Only for mutants.
    #[must_use]
    pub fn last_answer(&self, session: u64) -> Option<Reply> {
        self.sessions.get(&session).map(|session| session.reply.clone())
    }

    /// Marks a session as used by the latest command. Only for mutants.
    pub fn refresh(&mut self, session: u64) {
        if let Some(session) = self.sessions.get_mut(&session) {
            session.used = self.done;
        }
    }

    /// Forgets the least recently used session if there are more than these. Only for mutants.
    pub fn keep_sessions(&mut self, most: usize) {
        if self.sessions.len() > most {
            let oldest = self.sessions.values().map(|session| session.used).min();
            self.sessions.retain(|_, session| Some(session.used) != oldest);
        }
    }

    /// Its keys, and the last command of each session, for [`chaos_node::Node::variables`].
    #[must_use]
    pub fn variables(&self) -> Vec<(String, String)> {
        let data =
            self.data.iter().map(|(key, value)| (key.plain().to_string(), value.to_string()));
        let sessions = self
            .sessions
            .iter()
            .map(|(id, session)| (format!("session[{id}]"), format!("#{}", session.sequence)));
        data.chain(sessions).collect()
    }

    /// Encodes the state for a snapshot.
    #[must_use]
    pub fn image(&self) -> Vec<u8> {
        encode(self)
    }

    /// Encodes the data alone. Only for mutants.
    #[must_use]
    pub fn image_without_sessions(&self) -> Vec<u8> {
        let data = self.data.clone();
        encode(&Machine { data, sessions: BTreeMap::new(), done: self.done })
    }

    /// Decodes the state of a snapshot.
    ///
    /// # Errors
    /// If the bytes are no such state.
    pub fn from_image(bytes: &[u8]) -> Result<Machine, DecodeError> {
        decode(bytes)
    }

    /// Adds a session, and forgets the oldest if there are too many.
    #[cold]
    fn open(&mut self, id: u64, session: Session) {
        self.sessions.insert(id, session);
        if self.sessions.len() > MAX_SESSIONS {
            let oldest_kept = self.done - MAX_SESSIONS as u64 / 2;
            self.sessions.retain(|_, session| session.used > oldest_kept);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Machine;
    use chaos_node::{Op, Reply, Request, Value};

    fn append(session: u64, sequence: u64, text: &str) -> Request {
        let op = Op { f: "append".to_owned(), key: Value::from("k"), value: Value::from(text) };
        Request { session, sequence, op }
    }

    #[test]
    fn a_repeated_command_is_answered_and_not_done() {
        let mut machine = Machine::default();
        machine.apply(append(1, 1, "a"));
        machine.apply(append(2, 1, "b"));
        assert_eq!(machine.apply(append(1, 1, "a")), Reply::Ok(Value::Nil));
        assert_eq!(machine.get(&Value::from("k")), Value::from("ab"));
    }

    #[test]
    fn what_an_older_command_answered_is_not_known_any_more() {
        let mut machine = Machine::default();
        machine.apply(append(1, 1, "a"));
        machine.apply(append(1, 2, "b"));
        assert!(matches!(machine.apply(append(1, 1, "a")), Reply::Info(_)));
        assert_eq!(machine.get(&Value::from("k")), Value::from("ab"));
    }

    #[test]
    fn an_image_holds_data_and_sessions() {
        let mut machine = Machine::default();
        machine.apply(append(1, 1, "a"));
        let mut copy = Machine::from_image(&machine.image()).unwrap();
        assert_eq!(copy, machine);
        copy.apply(append(1, 1, "a"));
        assert_eq!(copy, machine);
        assert!(Machine::from_image(b"\xff\xff").is_err());
    }
}

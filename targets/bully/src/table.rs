//! The replicated lock table, with the last result of each client session.

use chaos_node::{Reply, Request, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most sessions. Beyond it, the least recently used one expires.
const SESSIONS: usize = 64;

/// Tables are ordered by epoch, then by version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Table {
    /// The epoch of the leader that wrote it.
    pub(crate) epoch: u64,
    /// Counts that leader's changes.
    pub(crate) version: u64,
    /// The last fencing token.
    token: i64,
    /// The token of each lock that is held.
    held: BTreeMap<String, i64>,
    sessions: BTreeMap<u64, Answered>,
}

/// The last operation of a session that changed something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Answered {
    sequence: u64,
    token: Option<i64>,
    /// Orders sessions by their last use.
    turn: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Function {
    Acquire,
    Release,
    Holder,
}

impl Table {
    /// Whether it is at least as new as the other table.
    pub(crate) fn is_at_least(&self, other: &Table) -> bool {
        (self.epoch, self.version) >= (other.epoch, other.version)
    }

    /// `e5#2` is version 2 of the leader of epoch 5.
    pub(crate) fn name(&self) -> String {
        format!("e{}#{}", self.epoch, self.version)
    }

    pub(crate) fn variables(&self) -> Vec<(String, String)> {
        let mut all = vec![
            ("table".to_owned(), self.name()),
            ("last token".to_owned(), self.token.to_string()),
        ];
        all.extend(
            self.held.iter().map(|(key, token)| (format!("lock {key}"), format!("token {token}"))),
        );
        all
    }

    /// Executes a request, or returns the stored result of a retry.
    pub(crate) fn apply(&mut self, function: Function, request: &Request) -> Reply {
        let Some(key) = request.op.key.as_text() else {
            return Reply::Fail("the key of a lock must be a text".to_owned());
        };
        match self.sessions.get(&request.session) {
            Some(last) if last.sequence == request.sequence => return answer(last.token),
            Some(last) if last.sequence > request.sequence => {
                return Reply::Info("the session has sent a later request already".to_owned());
            }
            Some(_) | None => {}
        }
        let token = self.held.get(key).copied();
        match (function, token) {
            (Function::Holder, token) => answer(token),
            (Function::Acquire, None) => {
                self.token += 1;
                self.held.insert(key.to_owned(), self.token);
                self.remember(request, Some(self.token))
            }
            // Held by another client, or not held at all.
            (Function::Acquire, Some(_)) | (Function::Release, None) => {
                Reply::Ok(Value::Bool(false))
            }
            (Function::Release, Some(_)) => {
                self.held.remove(key);
                self.remember(request, None)
            }
        }
    }

    fn remember(&mut self, request: &Request, token: Option<i64>) -> Reply {
        let turn = self.sessions.values().map(|last| last.turn + 1).max().unwrap_or(0);
        let last = Answered { sequence: request.sequence, token, turn };
        self.sessions.insert(request.session, last);
        if self.sessions.len() > SESSIONS {
            let oldest = self.sessions.iter().min_by_key(|(_, last)| last.turn);
            if let Some(session) = oldest.map(|(session, _)| *session) {
                self.sessions.remove(&session);
            }
        }
        answer(token)
    }
}

fn answer(token: Option<i64>) -> Reply {
    Reply::Ok(token.map_or(Value::Nil, Value::Int))
}

#[cfg(test)]
mod tests {
    use super::{Function, SESSIONS, Table};
    use chaos_node::{Op, Reply, Request, Value};

    fn request(session: u64, sequence: u64) -> Request {
        let op = Op { f: String::new(), key: "x".into(), value: Value::Nil };
        Request { session, sequence, op }
    }

    #[test]
    fn a_lock_has_one_holder_and_increasing_tokens() {
        let mut table = Table::default();
        let mut ask = |f, session| table.apply(f, &request(session, 1));
        assert_eq!(ask(Function::Acquire, 1), Reply::Ok(Value::Int(1)));
        assert_eq!(ask(Function::Acquire, 2), Reply::Ok(Value::Bool(false)));
        assert_eq!(ask(Function::Holder, 3), Reply::Ok(Value::Int(1)));
        assert_eq!(ask(Function::Release, 4), Reply::Ok(Value::Nil));
        assert_eq!(ask(Function::Release, 5), Reply::Ok(Value::Bool(false)));
        assert_eq!(ask(Function::Acquire, 6), Reply::Ok(Value::Int(2)));
    }

    #[test]
    fn a_retry_changes_nothing_and_gets_the_same_result() {
        let mut table = Table::default();
        let first = table.apply(Function::Acquire, &request(1, 1));
        table.apply(Function::Release, &request(2, 1));
        assert_eq!(table.apply(Function::Acquire, &request(1, 1)), first);
        assert_eq!(table.apply(Function::Holder, &request(3, 1)), Reply::Ok(Value::Nil));
    }

    #[test]
    fn the_least_recently_used_session_expires() {
        let mut table = Table::default();
        for session in 0..SESSIONS as u64 {
            let f = [Function::Acquire, Function::Release][session as usize % 2];
            table.apply(f, &request(session, 1));
        }
        table.apply(Function::Acquire, &request(900, 1));
        assert_eq!(table.sessions.len(), SESSIONS);
        assert!(!table.sessions.contains_key(&0));
    }
}

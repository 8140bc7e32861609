//! An operation: an invocation paired with its completion.

use std::fmt;

use serde::Serialize;

use super::{Bare, Brief, Dishonest, Event, EventType, Nanos, Text, Value, brief_word};

/// Whether an operation took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// It took effect between its call and its return.
    Ok,
    /// It did not take effect, and never will.
    Fail,
    /// Unknown: it may have taken effect, may do so at any later time, or never.
    Info,
}

impl Outcome {
    /// As in a history. Also the class in the style sheet of reports.
    #[doc(hidden)]
    pub fn name(self) -> &'static str {
        match self {
            Outcome::Ok => "ok",
            Outcome::Fail => "fail",
            Outcome::Info => "info",
        }
    }
}

/// An invocation paired with its completion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Operation {
    /// The logical client.
    pub process: u64,
    /// The name of the client, if the history has names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<Text>,
    /// The operation's name.
    pub f: Text,
    /// The object, in histories of several objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
    /// The argument.
    pub input: Value,
    /// The result; [`Value::Nil`] unless the outcome is [`Outcome::Ok`].
    pub output: Value,
    /// Whether it took effect.
    pub outcome: Outcome,
    /// When it was called.
    pub call: Nanos,
    /// When it returned, if it did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ret: Option<Nanos>,
    /// Position of its invocation among the history's events, from 0.
    pub invoke_index: u64,
    /// Position of its completion among the history's events.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub complete_index: Option<u64>,
    /// Whether its result is the text of a value in Rust, which needs no quotes.
    #[serde(skip)]
    pub(crate) is_bare: bool,
    /// Whether the file marks it as a part of the final phase of a Jepsen test.
    #[serde(skip)]
    pub(crate) is_final: bool,
    #[serde(skip)]
    pub(crate) found: Option<bool>,
    #[serde(skip)]
    pub(crate) lines: Lines,
}

/// The lines of a file that hold the call and the completion of an operation, from 1; 0 if there is none.
#[derive(Clone, Copy, Debug, Default, Eq)]
pub(crate) struct Lines {
    pub(super) call: u32,
    pub(super) end: u32,
    /// Whether the events of the file have a line each, in their order.
    pub(super) give_order: bool,
}

impl Lines {
    /// The line of a record that holds a whole operation.
    pub(super) fn of_record(line: u64) -> Lines {
        Lines { call: u32::try_from(line).unwrap_or(0), ..Lines::default() }
    }
}

/// An operation is the same wherever a file has it.
impl PartialEq for Lines {
    fn eq(&self, _: &Lines) -> bool {
        true
    }
}

impl Operation {
    /// Whether a successful `delete` found its key, if a field of its record says so. Its result may mean other things.
    #[must_use]
    pub fn found(&self) -> Option<bool> {
        if self.outcome == Outcome::Ok { self.found } else { None }
    }

    /// An open operation; `index` is the position of its invocation in the history.
    pub(crate) fn invoked(event: Event, f: Text, client: Option<Text>, index: u64) -> Operation {
        Operation {
            process: event.process,
            client,
            f,
            key: event.key,
            input: event.value,
            output: Value::Nil,
            outcome: Outcome::Info,
            call: event.time,
            ret: None,
            invoke_index: index,
            complete_index: None,
            is_bare: false,
            is_final: false,
            found: None,
            lines: Lines::default(),
        }
    }

    /// An operation of which only the completion is known.
    pub(crate) fn alone(event: Event, client: Option<Text>) -> Operation {
        let (f, call) = (Text::from(event.f.as_str()), event.clone());
        let mut operation = Operation::invoked(call, f, client, 0);
        operation.complete(event, 0);
        operation
    }

    /// Rejects a completion that names another operation or key than the invocation.
    pub(crate) fn check_same(&self, event: &Event) -> Result<(), Dishonest> {
        let process = event.process;
        if self.f.as_str() != event.f && !event.f.is_empty() {
            let open = self.f.to_string();
            return Err(Dishonest::OtherOperation { process, open, f: event.f.clone() });
        }
        if event.key.is_some() && event.key != self.key {
            return Err(Dishonest::OtherKey { process, f: event.f.clone() });
        }
        Ok(())
    }

    /// Adds the outcome; `index` is the position of the completion in the history.
    pub(crate) fn complete(&mut self, event: Event, index: u64) {
        self.complete_index = Some(index);
        match event.kind {
            EventType::Ok => {
                (self.outcome, self.output) = (Outcome::Ok, event.value);
                self.ret = Some(event.time);
            }
            EventType::Fail => {
                self.outcome = Outcome::Fail;
                self.ret = Some(event.time);
            }
            EventType::Info | EventType::Invoke => {}
        }
    }

    /// When it was called and when it returned. Without times, these are lines of its file or numbers of events.
    #[doc(hidden)]
    #[must_use]
    pub fn span(&self) -> (String, Option<String>) {
        let moment = |time: Nanos, line: u32, event: u64| match self.is_timed() {
            true => time.to_string(),
            false if self.lines.give_order => format!("line {line}"),
            false => format!("event {event}"),
        };
        let ret = self.ret.zip(self.complete_index);
        let ret = ret.map(|(time, event)| moment(time, self.lines.end, event));
        (moment(self.call, self.lines.call, self.invoke_index), ret)
    }

    /// Where its file has it, such as `lines 3 and 5`, unless its [span](Operation::span) says so.
    #[doc(hidden)]
    #[must_use]
    pub fn place_in_file(&self) -> Option<String> {
        let Lines { call, end, give_order } = self.lines;
        if call == 0 || give_order && !self.is_timed() {
            None
        } else if end == 0 || end == call {
            Some(format!("line {call}"))
        } else {
            Some(format!("lines {call} and {end}"))
        }
    }

    fn is_timed(&self) -> bool {
        [Some(self.call), self.ret].iter().flatten().any(|time| time.0 > 0)
    }

    /// Its argument and its result, with the two values of a pair apart.
    pub(crate) fn values(&self) -> impl Iterator<Item = &Value> {
        let pair = self.input.as_list().filter(|_| self.f == "cas");
        pair.unwrap_or(std::slice::from_ref(&self.input)).iter().chain([&self.output])
    }

    /// Whether the result is worth showing: a write, for example, returns nil or its own argument.
    pub(crate) fn tells(&self) -> bool {
        const READS: [&str; 10] =
            ["read", "get", "contains", "dequeue", "deq", "pop", "poll", "peek", "stat", "holder"];
        READS.contains(&self.f.as_str()) || !self.output.is_nil() && self.output != self.input
    }
}

/// The client of an operation: `client 3`, or its name.
pub(crate) struct By<'a>(pub(crate) &'a Operation);

impl fmt::Display for By<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0.client {
            Some(name) => f.write_str(&brief_word(name)),
            None => write!(f, "client {}", self.0.process),
        }
    }
}

/// The result of an operation, abbreviated if it is long.
pub(crate) struct Answer<'a>(pub(crate) &'a Operation);

impl fmt::Display for Answer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Answer(operation) = self;
        match operation.is_bare {
            true => write!(f, "{}", Bare(&operation.output)),
            false => write!(f, "{}", Brief(&operation.output)),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&brief_word(&self.f))?;
        if let Some(key) = &self.key {
            write!(f, " {}", Bare(key))?;
        }
        if !self.input.is_nil() {
            write!(f, " {}", Brief(&self.input))?;
        }
        match self.outcome {
            Outcome::Ok if self.tells() => write!(f, " → {}", Answer(self)),
            Outcome::Ok => Ok(()),
            Outcome::Fail => f.write_str(" failed"),
            Outcome::Info => f.write_str(" → ?"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::History;
    use crate::testing::event;

    #[test]
    fn shows_results_that_carry_information() {
        let shown = |f: &str, input: Value, output: Value| {
            let events =
                [event(0, 0, EventType::Invoke, f, input), event(1, 0, EventType::Ok, f, output)];
            History::from_events(events).unwrap().operations()[0].to_string()
        };
        assert_eq!(shown("dequeue", Value::Nil, Value::Nil), "dequeue → nil");
        assert_eq!(shown("acquire", Value::Nil, Value::Nil), "acquire");
        assert_eq!(shown("write", Value::Int(1), Value::Nil), "write 1");
        assert_eq!(shown("write", Value::Int(1), Value::Int(1)), "write 1");
        assert_eq!(shown("read", Value::Int(0), "a".into()), "read 0 → \"a\"");
        assert_eq!(shown("add", Value::Int(1), false.into()), "add 1 → false");
    }
}

//! Pairs events to operations and rejects events that contradict each other.

use rustc_hash::FxHashMap;

use super::{Dishonest, Event, EventType, HistoryError, Lines, Nanos, Operation, Outcome, Text};

/// The most events for which room is reserved in advance.
const MOST_ROOM: usize = 1 << 16;

/// A call or a return of an operation. Packed, because a history has two per operation: the
/// operation's number in the upper 31 bits, and 1 in the lowest for a return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Moment(u32);

impl Moment {
    const MAX_OPERATIONS: usize = (u32::MAX >> 1) as usize;

    pub(crate) fn call(operation: usize) -> Moment {
        Moment((operation as u32) << 1)
    }

    pub(crate) fn ret(operation: usize) -> Moment {
        Moment((operation as u32) << 1 | 1)
    }

    pub(crate) fn operation(self) -> usize {
        (self.0 >> 1) as usize
    }

    pub(crate) fn is_return(self) -> bool {
        self.0 & 1 == 1
    }
}

/// Two operations, by their numbers, of which the first succeeded and took effect before the second, although they
/// overlap in the order of events. The first was called first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Precedence {
    pub(crate) first: usize,
    pub(crate) second: usize,
}

/// A well-formed history: operations in the order of their calls.
///
/// ```
/// use chaos_checker::{Event, EventType, History, Nanos, Outcome, Value};
///
/// let event = |index, kind, value| Event {
///     index,
///     time: Nanos(index),
///     process: 0,
///     kind,
///     f: "read".into(),
///     key: None,
///     value,
///     error: None,
///     node: None,
/// };
/// let events = [event(0, EventType::Invoke, Value::Nil), event(1, EventType::Ok, Value::Int(7))];
/// let history = History::from_events(events)?;
/// let read = &history.operations()[0];
/// assert_eq!((read.outcome, &read.output), (Outcome::Ok, &Value::Int(7)));
/// # Ok::<(), chaos_checker::HistoryError>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct History {
    operations: Vec<Operation>,
    moments: Vec<Moment>,
    /// What the file says about the order besides, and no single order of events can express.
    precedences: Vec<Precedence>,
    without_time: bool,
    notes: Vec<String>,
    alternative: Option<Box<(History, String)>>,
}

impl History {
    /// Pairs and validates the events. Errors name the position of the event, counted from 1.
    ///
    /// # Errors
    /// [`HistoryError::Dishonest`] if the events contradict each other.
    pub fn from_events(events: impl IntoIterator<Item = Event>) -> Result<History, HistoryError> {
        let (mut builder, events) = (HistoryBuilder::default(), events.into_iter());
        let room = events.size_hint().1.unwrap_or_default().min(MOST_ROOM);
        builder.history.operations.reserve(room.div_ceil(2));
        builder.history.moments.reserve(room);
        for (line, event) in (1..).zip(events) {
            builder.take(0, event).map_err(|reason| HistoryError::Dishonest { line, reason })?;
        }
        Ok(builder.finish())
    }

    /// A history of operations whose calls and returns happened in the order of `moments`.
    pub(crate) fn of(operations: Vec<Operation>, moments: Vec<Moment>) -> History {
        History { operations, moments, ..History::default() }
    }

    /// A history that tells only in which order each client did what. No operation ends before another begins,
    /// so only the calls have an order, which counts for each client alone.
    pub(crate) fn of_sessions(mut operations: Vec<Operation>) -> History {
        let count = operations.len() as u64;
        for (number, operation) in (0..).zip(&mut operations) {
            operation.invoke_index = number;
            operation.complete_index = operation.complete_index.map(|_| count + number);
            (operation.call, operation.ret) = (Nanos(0), operation.ret.map(|_| Nanos(0)));
        }
        let calls = (0..operations.len()).map(Moment::call);
        let acknowledged = |number: &usize| operations[*number].outcome == Outcome::Ok;
        let returns = (0..operations.len()).filter(acknowledged).map(Moment::ret);
        let moments = calls.chain(returns).collect();
        History { without_time: true, ..History::of(operations, moments) }
    }

    /// Changes each operation. Its outcome and its place must stay.
    pub(super) fn map(mut self, change: impl FnMut(&mut Operation)) -> History {
        self.operations.iter_mut().for_each(change);
        self
    }

    pub(super) fn with_operations_of(self, other: History) -> History {
        let History { operations, moments, precedences, .. } = other;
        History { operations, moments, precedences, ..self }
    }

    pub(super) fn with_precedences(self, precedences: Vec<Precedence>) -> History {
        History { precedences, ..self }
    }

    pub(super) fn with_note(mut self, note: String) -> History {
        self.notes.push(note);
        self
    }

    pub(super) fn with_alternative(self, other: History, question: String) -> History {
        History { alternative: Some(Box::new((other, question))), ..self }
    }

    /// Changes the history and its alternative.
    pub(super) fn in_each_reading(mut self, change: impl Fn(History) -> History) -> History {
        let alternative = self.alternative.take().map(|other| Box::new((change(other.0), other.1)));
        History { alternative, ..change(self) }
    }

    /// What the reader of a verdict should know about how the file was read.
    #[must_use]
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Another way to read the same file, if the file leaves the order of events or the meaning of an outcome open.
    /// A verdict is certain only if both get it. The text is the error for when they do not.
    #[must_use]
    pub fn alternative(&self) -> Option<(&History, &str)> {
        self.alternative.as_deref().map(|(other, question)| (other, question.as_str()))
    }

    /// Whether the history tells which operations ended before others began. A log of completed transactions does
    /// not.
    #[must_use]
    pub fn has_real_time(&self) -> bool {
        !self.without_time
    }

    /// The same history, with results that are shown without quotes.
    pub(crate) fn with_bare_results(mut self) -> History {
        self.operations.iter_mut().for_each(|operation| operation.is_bare = true);
        self
    }

    /// The operations, in the order of their calls.
    #[must_use]
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    /// The number of operations.
    #[must_use]
    pub fn len(&self) -> usize {
        self.operations.len()
    }

    /// Whether there are no operations.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    pub(crate) fn moments(&self) -> &[Moment] {
        &self.moments
    }

    pub(crate) fn precedences(&self) -> &[Precedence] {
        &self.precedences
    }

    /// For each operation, those that a precedence puts before it.
    pub(crate) fn predecessors(&self) -> Vec<Vec<usize>> {
        let mut earlier = vec![Vec::new(); self.len()];
        for &Precedence { first, second } in &self.precedences {
            earlier[second].push(first);
        }
        earlier
    }
}

/// Builds a [`History`] event by event.
#[derive(Debug, Default)]
pub struct HistoryBuilder {
    history: History,
    open: FxHashMap<u64, usize>,
    names: Names,
    /// The clients that have a name.
    clients: FxHashMap<u64, Text>,
    events: u64,
    order: Order,
    /// The line of the last event, and whether an event did not have a later line than the one before it.
    line: u32,
    has_unordered_lines: bool,
}

impl HistoryBuilder {
    /// A builder that accepts decreasing times.
    pub(super) fn with_any_times() -> HistoryBuilder {
        HistoryBuilder { order: Order { last: None, any_times: true }, ..Default::default() }
    }

    /// Gives the client a name for messages.
    pub(super) fn name(&mut self, process: u64, name: &Text) {
        self.clients.entry(process).or_insert_with(|| name.clone());
    }

    /// Marks the open operation of the client as final, if there is one.
    pub(super) fn mark_final(&mut self, process: u64) {
        if let Some(number) = self.open.get(&process) {
            self.history.operations[*number].is_final = true;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.history.is_empty()
    }

    /// Adds the next event; `line` is its line in the file, for errors and counterexamples.
    ///
    /// # Errors
    /// [`HistoryError::Dishonest`] if it contradicts the events before it.
    pub fn push(&mut self, line: u64, event: Event) -> Result<(), HistoryError> {
        let taken = self.take(u32::try_from(line).unwrap_or(0), event);
        taken.map_err(|reason| HistoryError::Dishonest { line, reason })
    }

    /// Counts an event that is left out, so that the others keep their positions.
    pub fn skip(&mut self) {
        self.events += 1;
    }

    /// Skips all events before the one of this number, from 0.
    pub fn skip_to(&mut self, number: u64) {
        self.events = self.events.max(number);
    }

    /// Returns the history. Operations without a completion have an unknown outcome.
    #[must_use]
    pub fn finish(self) -> History {
        if self.has_unordered_lines {
            return self.history;
        }
        self.history.map(|operation| operation.lines.give_order = true)
    }

    /// `line` is 0 for an event that comes from no file.
    fn take(&mut self, line: u32, event: Event) -> Result<(), Dishonest> {
        self.order.check(&event)?;
        self.has_unordered_lines |= line <= self.line;
        self.line = line;
        match event.kind {
            EventType::Invoke => self.invoke(event)?,
            EventType::Ok | EventType::Fail | EventType::Info => self.complete(event)?,
        }
        self.events += 1;
        Ok(())
    }

    fn invoke(&mut self, event: Event) -> Result<(), Dishonest> {
        let number = self.history.operations.len();
        if number >= Moment::MAX_OPERATIONS {
            return Err(Dishonest::TooLong(Moment::MAX_OPERATIONS as u64));
        }
        if let Some(open) = self.open.insert(event.process, number) {
            let open = self.history.operations[open].f.to_string();
            return Err(Dishonest::TwoOpen { process: event.process, open, f: event.f });
        }
        let f = self.names.share(&event.f);
        self.history.moments.push(Moment::call(number));
        let client = self.clients.get(&event.process).cloned();
        let (operation, lines) =
            (Operation::invoked(event, f, client, self.events), Lines::of_record(self.line.into()));
        self.history.operations.push(Operation { lines, ..operation });
        Ok(())
    }

    fn complete(&mut self, event: Event) -> Result<(), Dishonest> {
        let Some(number) = self.open.remove(&event.process) else {
            return Err(Dishonest::NoInvocation { process: event.process, f: event.f });
        };
        let operation = &mut self.history.operations[number];
        operation.check_same(&event)?;
        if event.kind == EventType::Ok {
            self.history.moments.push(Moment::ret(number));
        }
        operation.complete(event, self.events);
        operation.lines.end = self.line;
        Ok(())
    }
}

/// Checks that times and indexes increase.
#[derive(Debug, Default)]
pub(crate) struct Order {
    last: Option<(u64, Nanos)>,
    any_times: bool,
}

impl Order {
    pub(crate) fn check(&mut self, event: &Event) -> Result<(), Dishonest> {
        if let Some((index, time)) = self.last {
            if event.time < time && !self.any_times {
                return Err(Dishonest::TimeBackwards { before: time, now: event.time });
            }
            if event.index <= index {
                return Err(Dishonest::IndexBackwards { before: index, now: event.index });
            }
        }
        self.last = Some((event.index, event.time));
        Ok(())
    }
}

/// Shares one copy of each operation name.
#[derive(Debug, Default)]
struct Names(Vec<Text>);

impl Names {
    fn share(&mut self, f: &str) -> Text {
        const REMEMBERED: usize = 16;
        if let Some(name) = self.0.iter().find(|name| name.as_str() == f) {
            return name.clone();
        }
        let name = Text::from(f);
        if self.0.len() < REMEMBERED {
            self.0.push(name.clone());
        }
        name
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Value;

    fn event(index: u64, process: u64, kind: EventType, f: &str) -> Event {
        crate::testing::event(index, process, kind, f, Value::Int(7))
    }

    fn reject(events: Vec<Event>) -> (u64, Dishonest) {
        match History::from_events(events) {
            Err(HistoryError::Dishonest { line, reason }) => (line, reason),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn pairs_invocations_with_completions() {
        let history = History::from_events([
            event(0, 1, EventType::Invoke, "write"),
            event(1, 2, EventType::Invoke, "read"),
            event(2, 1, EventType::Ok, "write"),
            event(3, 2, EventType::Info, "read"),
        ])
        .unwrap();
        let [write, read] = history.operations() else { panic!() };
        assert_eq!(
            (write.outcome, write.ret, write.complete_index),
            (Outcome::Ok, Some(Nanos(2)), Some(2))
        );
        assert_eq!((read.outcome, read.ret, read.complete_index), (Outcome::Info, None, Some(3)));
        assert_eq!(history.moments().len(), 3);
    }

    #[test]
    fn rejects_a_completion_without_an_invocation() {
        let (line, reason) = reject(vec![event(0, 1, EventType::Ok, "read")]);
        assert_eq!(line, 1);
        assert_eq!(
            reason.to_string(),
            "process 1 completes `read`, but has no operation open: its `invoke` event is missing"
        );
    }

    #[test]
    fn rejects_two_open_operations_of_one_process() {
        let (line, reason) = reject(vec![
            event(0, 1, EventType::Invoke, "read"),
            event(1, 1, EventType::Invoke, "write"),
        ]);
        assert_eq!(line, 2);
        assert_eq!(reason.to_string(), "process 1 invokes `write`, but its `read` is still open");
    }

    #[test]
    fn rejects_decreasing_times_and_indexes() {
        let mut late = event(1, 2, EventType::Invoke, "read");
        late.time = Nanos(5);
        let mut first = event(0, 1, EventType::Invoke, "read");
        first.time = Nanos(6);
        assert!(matches!(reject(vec![first, late]), (2, Dishonest::TimeBackwards { .. })));
        let same = vec![event(3, 1, EventType::Invoke, "r"), event(3, 2, EventType::Invoke, "r")];
        assert!(matches!(reject(same), (2, Dishonest::IndexBackwards { .. })));
    }

    #[test]
    fn rejects_a_completion_of_a_different_operation() {
        let other = vec![event(0, 1, EventType::Invoke, "read"), event(1, 1, EventType::Ok, "cas")];
        assert!(matches!(reject(other), (2, Dishonest::OtherOperation { .. })));
    }
}

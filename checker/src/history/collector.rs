//! Collects the records of a file to a history. The first record decides whether they are events or whole
//! operations.

use super::excerpt;
use std::collections::BTreeSet;

use super::clerk::Clerk;
use super::form::Form;
use super::operation_log::OperationLog;
use super::operation_record::is_operation;
use super::queue::Queue;
use super::record::{Fields, Record, pairs};
use super::renames::{IGNORE, Renames};
use super::timeline::Timeline;
use super::vocabulary::{Role, plain};
use super::{Event, EventType, History, HistoryBuilder, HistoryError, Malformed, Operation, Value};

#[derive(Debug)]
pub(super) struct Collector<'r> {
    renames: &'r Renames,
    is_strict: bool,
    records: Option<Records>,
}

#[derive(Debug)]
enum Records {
    Events(Box<EventLog>),
    Operations(Box<OperationLog>),
}

impl<'r> Collector<'r> {
    /// For forms that people and their programs write.
    pub(super) fn strict(renames: &'r Renames) -> Collector<'r> {
        Collector { renames, is_strict: true, records: None }
    }

    /// For Jepsen, which adds fields as it likes, and whose lines give the order.
    pub(super) fn jepsen(renames: &'r Renames) -> Collector<'r> {
        Collector { renames, is_strict: false, records: None }
    }

    /// Adds the record in a map.
    pub(super) fn map(&mut self, line: u64, form: Form) -> Result<(), HistoryError> {
        let Form::Map(forms) = form else {
            let reason = Malformed::expected("a map", form.kind());
            return Err(HistoryError::Malformed { line, reason });
        };
        self.add(line, pairs(forms))
    }

    /// Adds a record, or the list of records that a program saved with other data, as in `{"history": […]}`.
    pub(super) fn add(&mut self, line: u64, mut fields: Fields<'_>) -> Result<(), HistoryError> {
        if let Some(at) = self.wrapped(&fields) {
            let Form::List(records) = fields.swap_remove(at).1 else { return Ok(()) };
            return records.into_iter().try_for_each(|record| self.map(line, record));
        }
        let records =
            self.records.get_or_insert_with(|| match is_operation(&fields, self.renames) {
                true => Records::Operations(Box::default()),
                false => Records::Events(Box::new(EventLog::new(self.is_strict))),
            });
        match records {
            Records::Events(log) => log.add(line, fields, self.renames),
            Records::Operations(log) => log.add(line, fields, self.renames),
        }
    }

    /// The field that holds the records: the only list of maps, or the only one with a usual name.
    fn wrapped(&self, fields: &Fields<'_>) -> Option<usize> {
        let lists = fields.iter().enumerate().filter(|(_, (name, form))| {
            matches!(form, Form::List(forms) if matches!(forms.first(), Some(Form::Map(_))))
                && self.renames.field(name) != Some(IGNORE)
        });
        let lists: Vec<_> = lists.map(|(at, (name, _))| (at, self.names_records(name))).collect();
        let mut named = lists.iter().filter(|(_, is_named)| *is_named);
        let ((Some(&(at, _)), None, _) | (_, _, &[(at, _)])) =
            (named.next(), named.next(), &lists[..])
        else {
            return None;
        };
        (!fields.iter().any(|(name, _)| self.marks_record(name))).then_some(at)
    }

    /// Whether a list of this name holds the history.
    pub(super) fn names_records(&self, name: &str) -> bool {
        const NAMES: [&str; 6] = ["history", "events", "ops", "operations", "records", "entries"];
        self.renames.field(name).is_none() && NAMES.contains(&plain(name).as_str())
    }

    /// Whether an object with this field is a record itself.
    pub(super) fn marks_record(&self, name: &str) -> bool {
        matches!(
            Role::of(self.renames.field(name).unwrap_or(name)),
            Some(Role::Client | Role::Name)
        )
    }

    pub(super) fn finish(self) -> Result<History, HistoryError> {
        let (mut is_excerpt, mut starts_late, mut missing) = (false, false, 0);
        let history = match self.records {
            None => History::default(),
            Some(Records::Events(mut log)) => {
                log.release(true)?;
                (starts_late, missing) = (log.held.is_some(), log.indexes.missing());
                is_excerpt = log.release_held()?;
                log.finish()?
            }
            Some(Records::Operations(log)) => log.finish()?,
        };
        let history = match missing {
            0 => history,
            _ => history.with_note(format!(
                "its indexes have gaps ({missing} missing), so it may be an excerpt: the missing events could \
                 explain a violation, or hold one"
            )),
        };
        if !history.has_real_time() {
            return Ok(history);
        }
        let history =
            history.in_each_reading(|one| super::drain::expand(super::independent::split(one)));
        Ok(match (is_excerpt, starts_late) {
            (true, _) => excerpt::with_earlier_state(history),
            (false, true) => history.with_note("its first indexes are missing, so it may be an excerpt. For registers or keys, `--initial` gives the earlier state".to_owned()),
            (false, false) => history,
        })
    }
}

/// Fields that look like results and reach no model, each with its operation.
#[derive(Debug, Default)]
pub(super) struct IgnoredFields(BTreeSet<String>);

impl IgnoredFields {
    const SHOWN: usize = 8;

    pub(super) fn add(&mut self, field: &str, f: &str) {
        if self.0.len() < Self::SHOWN {
            let f = if f.is_empty() { "ok" } else { f };
            self.0.insert(format!("`{}` of `{}`", super::brief_word(field), super::brief_word(f)));
        }
    }

    pub(super) fn note(&self, history: History) -> History {
        if self.0.is_empty() {
            return history;
        }
        let fields = Vec::from_iter(self.0.iter().map(String::as_str)).join(", ");
        history.with_note(format!("these fields are not checked: {fields}"))
    }
}

/// The indexes that the events of a file have.
#[derive(Debug, Default)]
struct Indexes {
    /// The lowest and the highest.
    range: Option<(u64, u64)>,
    count: u64,
}

impl Indexes {
    fn add(&mut self, index: u64) {
        let (low, high) = self.range.unwrap_or((index, index));
        (self.range, self.count) = (Some((low.min(index), high.max(index))), self.count + 1);
    }

    fn missing(&self) -> u64 {
        self.range.map_or(0, |(low, high)| (high - low).saturating_sub(self.count - 1))
    }
}

#[derive(Debug)]
struct EventLog {
    indexes: Indexes,
    ignored: IgnoredFields,
    clerk: Clerk,
    queue: Queue,
    builder: HistoryBuilder,
    /// `None` if the lines or the indexes give the order, whatever the times say.
    timeline: Option<Timeline>,
    /// The file's name for the time.
    time_field: Option<String>,
    /// Transactions without an invocation, in files that have none at all: databases log what they committed.
    alone: Vec<Operation>,
    /// The indexes of queued events that are marked as final.
    finals: BTreeSet<u64>,
    has_begun: bool,
    /// All events with their lines, if the first index shows that the file may be an excerpt.
    held: Option<Vec<(u64, Event)>>,
}

impl EventLog {
    fn new(is_strict: bool) -> EventLog {
        EventLog {
            clerk: if is_strict { Clerk::strict() } else { Clerk::default() },
            indexes: Indexes::default(),
            ignored: IgnoredFields::default(),
            queue: Queue::default(),
            builder: HistoryBuilder::with_any_times(),
            timeline: is_strict.then(Timeline::default),
            time_field: None,
            alone: Vec::new(),
            finals: BTreeSet::new(),
            has_begun: false,
            held: None,
        }
    }

    fn add(
        &mut self,
        line: u64,
        fields: Fields<'_>,
        renames: &Renames,
    ) -> Result<(), HistoryError> {
        let malformed = |reason| HistoryError::Malformed { line, reason };
        let is_final = is_final(&fields, renames);
        let mut record = Record::of(fields, renames).map_err(malformed)?;
        if record.kind == Some(EventType::Ok) {
            for field in &record.unknown {
                if let Some(
                    Role::Output | Role::Value | Role::Found | Role::Applied | Role::Status,
                ) = Role::of(field)
                {
                    self.ignored.add(field, &record.f);
                }
            }
        }
        let (index, time) = (record.index, record.time);
        if let Some(index) = index {
            self.indexes.add(index);
        }
        if !std::mem::replace(&mut self.has_begun, true) && index > Some(1) {
            self.held = Some(Vec::new());
        }
        self.time_field = record.time_field.take().or(self.time_field.take());
        let Some(event) = self.clerk.event(record).map_err(malformed)? else {
            index.into_iter().for_each(|index| self.queue.skip(index));
            return Ok(());
        };
        self.finals.extend(is_final.then_some(event.index));
        match &mut self.timeline {
            Some(timeline) if index.is_none() => timeline.push(line, time),
            timeline => *timeline = None,
        }
        match self.queue.add(line, event) {
            Some(event) => self.event(line, event),
            None => self.release(false),
        }
    }

    /// Adds the events that waited for others.
    fn release(&mut self, at_end: bool) -> Result<(), HistoryError> {
        while let Some((line, event)) = self.queue.take(at_end) {
            self.event(line, event)?;
        }
        Ok(())
    }

    fn event(&mut self, line: u64, event: Event) -> Result<(), HistoryError> {
        // Lines may also just be out of order.
        if self.held.as_ref().is_some_and(Vec::is_empty) && event.index <= 1 {
            self.held = None;
        }
        if let Some(held) = &mut self.held {
            held.push((line, event));
            return Ok(());
        }
        let is_call = event.kind == EventType::Invoke;
        if !self.alone.is_empty() || !is_call && self.builder.is_empty() && has_steps(&event.value)
        {
            if is_call {
                let expected = "a completion, because the events before have no `invoke`";
                let reason = Malformed::expected(expected, "an `invoke`");
                return Err(HistoryError::Malformed { line, reason });
            }
            let name = self.clerk.name(event.process).cloned();
            self.alone.push(Operation::alone(event, name));
            return Ok(());
        }
        if is_call && let Some(name) = self.clerk.name(event.process) {
            self.builder.name(event.process, name);
        }
        if !self.finals.remove(&event.index) {
            return self.builder.push(line, event);
        }
        // The operation is open before its completion, and after its invocation.
        let process = event.process;
        self.builder.mark_final(process);
        self.builder.push(line, event)?;
        self.builder.mark_final(process);
        Ok(())
    }

    /// Returns whether the file begins within an operation.
    fn release_held(&mut self) -> Result<bool, HistoryError> {
        let mut events = self.held.take().unwrap_or_default();
        let is_excerpt = excerpt::invoke_begun(&mut events);
        events.into_iter().try_for_each(|(line, event)| self.event(line, event))?;
        Ok(is_excerpt)
    }

    fn finish(self) -> Result<History, HistoryError> {
        if !self.alone.is_empty() {
            return Ok(self.ignored.note(History::of_sessions(self.alone)));
        }
        let (lines, field) = (self.builder.finish(), self.time_field.as_deref().unwrap_or("time"));
        Ok(self.ignored.note(match self.timeline {
            Some(timeline) => timeline.order(lines, field)?,
            None => lines,
        }))
    }
}

/// Whether the event has Jepsen's mark for a final read, or for the `assign` before the final polls.
fn is_final(fields: &Fields<'_>, renames: &Renames) -> bool {
    fields.iter().any(|(name, form)| {
        matches!((&**name, form), ("final?" | "seek-to-beginning?", Form::Bool(true)))
            && renames.field(name).is_none()
    })
}

/// Whether this is what a transaction did, such as `[["r", "x", 1], ["w", "y", 2]]`.
fn has_steps(value: &Value) -> bool {
    let is_step = |step: &Value| matches!(step.as_list(), Some([Value::Text(_), _, ..]));
    value.as_list().is_some_and(|steps| steps.iter().all(is_step))
}

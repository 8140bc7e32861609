//! Orders operations by their timestamps, for files whose lines are not in real-time order.
//!
//! Equal times of different clients prove no order, so those operations are concurrent, as in Porcupine. A client's
//! own operations keep their order. If several clients return and call at the same time, a single order of events
//! can express that for only one of them. The order of the others becomes [`Precedence`]s.

use std::collections::BTreeMap;

use super::number::{Scale, Stamp};
use super::{History, HistoryError, Malformed, Moment, Operation, Outcome, Precedence};

/// An operation with the ticks of its call and of its return. One of unknown outcome has no return.
#[derive(Clone, Debug)]
pub(super) struct Timed {
    pub(super) operation: Operation,
    pub(super) call: i128,
    pub(super) ret: Option<i128>,
}

impl Timed {
    fn span(&self) -> (i128, i128) {
        (self.call, self.ret.unwrap_or(self.call).max(self.call))
    }
}

/// The history of operations in the order of a file.
pub(super) fn sort(mut all: Vec<Timed>) -> History {
    let (mut last, mut unsorted) = (BTreeMap::new(), BTreeMap::new());
    for timed in &all {
        let before = last.insert(timed.operation.process, timed.span());
        *unsorted.entry(timed.operation.process).or_default() |= before > Some(timed.span());
    }
    all.sort_by_key(Timed::span);
    let (owners, ties) = ties(&all, &unsorted);
    let mut events = Vec::with_capacity(2 * all.len());
    for (number, timed) in all.iter().enumerate() {
        let (call, ret) = timed.span();
        // At one time: the calls, then the owner's events in its order, then the returns.
        let owns = |time| owners.get(&time) == Some(&timed.operation.process);
        events.push((call, u8::from(owns(call)), number, false));
        events.extend(timed.ret.map(|_| (ret, 2 - u8::from(owns(ret)), number, true)));
    }
    events.sort_unstable();
    let events = events.into_iter().map(|(_, _, number, is_return)| (number, is_return));
    let is_instant = unsorted.len() > 1 && events_are_simultaneous(&all);
    let history = arrange(all.into_iter().map(|timed| timed.operation).collect(), events, &ties);
    if !is_instant {
        return history;
    }
    history.with_note(
        "all calls and returns have the same time, so only each client's own order is checked: record finer times"
            .to_owned(),
    )
}

fn events_are_simultaneous(all: &[Timed]) -> bool {
    all.iter().all(|timed| timed.span() == (all[0].call, all[0].call))
}

/// The operations that a client called at the time at which its previous one returned. For each of these times, also
/// the client whose order the events express.
fn ties(all: &[Timed], unsorted: &BTreeMap<u64, bool>) -> (BTreeMap<i128, u64>, Vec<Precedence>) {
    let mut clients = BTreeMap::<u64, Vec<usize>>::new();
    for (number, timed) in all.iter().enumerate() {
        clients.entry(timed.operation.process).or_default().push(number);
    }
    let (mut ties, mut claims) = (Vec::new(), Vec::new());
    for (process, own) in &clients {
        let pairs = || own.iter().zip(&own[1..]).map(|(one, next)| (&all[*one], &all[*next]));
        // Threads that share the name of a client have no order of their own.
        if pairs().any(|(one, next)| one.span().1 > next.call) {
            continue;
        }
        // Only the lines can order operations that begin and end at the same time.
        let is_shuffled = unsorted[process] && pairs().any(|(one, next)| one.span() == next.span());
        let mut previous: Vec<usize> = Vec::new();
        for alike in own.chunk_by(|one, next| is_shuffled && all[*one].span() == all[*next].span())
        {
            for &second in alike {
                let next = &all[second];
                for &first in previous.iter().filter(|first| all[**first].ret == Some(next.call)) {
                    ties.push(Precedence { first, second });
                    if !is_shuffled {
                        let is_other_key = all[first].operation.key != next.operation.key;
                        claims.push((is_other_key, next.call, *process));
                    }
                }
            }
            let succeeded = |number: &usize| all[*number].operation.outcome == Outcome::Ok;
            if alike.iter().any(succeeded) {
                previous = alike.iter().copied().filter(succeeded).collect();
            }
        }
    }
    // The order of operations on the same key matters most.
    claims.sort_unstable();
    let mut owners = BTreeMap::new();
    for (_, time, process) in claims {
        owners.entry(time).or_insert(process);
    }
    (owners, ties)
}

/// The history in which the operations are called (`false`) and return (`true`) in this order. It keeps the
/// precedences that this order does not express.
pub(super) fn arrange(
    mut operations: Vec<Operation>,
    events: impl IntoIterator<Item = (usize, bool)>,
    precedences: &[Precedence],
) -> History {
    let (mut places, mut called, mut moments) = (vec![0; operations.len()], 0, Vec::new());
    for (index, (number, is_return)) in (0..).zip(events) {
        let operation = &mut operations[number];
        if is_return {
            operation.complete_index = Some(index);
            moments.extend((operation.outcome == Outcome::Ok).then(|| Moment::ret(places[number])));
        } else {
            (operation.invoke_index, operation.complete_index) = (index, None);
            moments.push(Moment::call(called));
            (places[number], called) = (called, called + 1);
        }
    }
    let mut others = Vec::new();
    for &Precedence { first, second } in precedences {
        let (earlier, later) = (&operations[first], &operations[second]);
        if later.outcome != Outcome::Fail && earlier.complete_index > Some(later.invoke_index) {
            others.push(Precedence { first: places[first], second: places[second] });
        }
    }
    operations.sort_unstable_by_key(|operation| operation.invoke_index);
    History::of(operations, moments).with_precedences(others)
}

/// The times of the events of a file without indexes.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    /// By the position of the event, up to the last one that has a time.
    ticks: Vec<i128>,
    events: usize,
    scale: Scale,
    latest: Option<i128>,
    /// The first line whose time is earlier than one above it.
    fall: Option<u64>,
}

const UNTIMED: i128 = i128::MIN;

/// A return may be stamped this many ticks (0.1 s) before its call: clocks are adjusted.
const JITTER: i128 = 100_000_000 * 1_000_000_000;

impl Timeline {
    pub(super) fn push(&mut self, line: u64, stamp: Option<Stamp>) {
        if let Some(stamp) = stamp {
            self.ticks.resize(self.events, UNTIMED);
            self.ticks.push(stamp.ticks);
            self.scale.note(stamp);
            self.fall = self.fall.or((Some(stamp.ticks) < self.latest).then_some(line));
            self.latest = self.latest.max(Some(stamp.ticks));
        }
        self.events += 1;
    }

    fn at(&self, event: u64) -> Option<i128> {
        self.ticks.get(event as usize).copied().filter(|ticks| *ticks != UNTIMED)
    }

    fn timed(&self, operation: &Operation) -> Option<Timed> {
        let ret = match operation.outcome {
            Outcome::Info => None,
            Outcome::Ok | Outcome::Fail => Some(self.at(operation.complete_index?)?),
        };
        Some(Timed { operation: operation.clone(), call: self.at(operation.invoke_index)?, ret })
    }

    /// Orders a history that was built line by line. `field` is the file's name for the time.
    pub(super) fn order(&self, lines: History, field: &str) -> Result<History, HistoryError> {
        let nanos = |event| self.at(event).map(|ticks| self.scale.nanos(ticks));
        let lines = lines.map(|one| {
            one.call = nanos(one.invoke_index).unwrap_or(one.call);
            one.ret = one.ret.map(|ret| one.complete_index.and_then(nanos).unwrap_or(ret));
        });
        let Some(line) = self.fall else { return Ok(lines) };
        let ignore = super::renames::flag(field, super::renames::IGNORE);
        let fix = format!("if the lines are in real-time order, add {ignore}");
        let refuse = |why: &str| {
            let reason = Malformed::unclear(format!("the time decreases, and {why}"), fix.clone());
            HistoryError::Malformed { line, reason }
        };
        let all = lines.operations().iter().map(|one| self.timed(one)).collect::<Option<Vec<_>>>();
        let all = all.ok_or_else(|| refuse("the events cannot be sorted, as some have no time"))?;
        if all.iter().any(|one| one.ret.is_some_and(|ret| one.call - ret >= JITTER)) {
            return Err(refuse("an operation returns before it is called"));
        }
        if is_written_afterwards(&all) {
            let note = format!("the events were sorted by time, which decreases in line {line}");
            return Ok(sort(all).with_note(note));
        }
        let question = format!(
            "the time decreases in line {line}, and the order of the lines gives another verdict \
             than that of the times: if all clients read the same clock, sort the lines by time; {fix}"
        );
        Ok(sort(all).with_alternative(lines, question))
    }
}

/// Whether the lines certainly say nothing about real time. Then no client's clock goes back, and no operations
/// overlap in the lines. An early timestamp on a call looks the same, so the times must also show more: a list
/// client by client whose returns are out of order, or many overlaps.
fn is_written_afterwards(all: &[Timed]) -> bool {
    const MANY: usize = 10;
    let (mut ends, mut by_client, mut previous) = (BTreeMap::new(), true, None);
    let (mut overlaps, mut latest) = (0, None);
    for timed in all {
        let Operation { process, invoke_index, complete_index, .. } = timed.operation;
        let end = ends.insert(process, timed.span().1);
        let goes_back = end > Some(timed.call) || timed.ret.is_some_and(|ret| ret < timed.call);
        if goes_back || complete_index.is_some_and(|index| index != invoke_index + 1) {
            return false;
        }
        by_client &= end.is_none() || previous == Some(process);
        overlaps += usize::from(latest > Some(timed.call));
        (previous, latest) = (Some(process), latest.max(timed.ret));
    }
    overlaps >= MANY || by_client && !all.iter().filter_map(|timed| timed.ret).is_sorted()
}

//! Operations that a file has as a whole, with a start and an end, in any order.

use super::{History, Lines, Moment, Nanos, Operation, Outcome, Text, Value};

#[derive(Clone, Debug)]
pub(super) struct Whole {
    pub(super) line: u64,
    pub(super) process: u64,
    pub(super) f: Text,
    pub(super) key: Option<Value>,
    pub(super) input: Value,
    pub(super) output: Value,
    pub(super) start: i64,
    /// Missing if the outcome is unknown: then the operation may still happen.
    pub(super) end: Option<i64>,
}

/// An operation that ends at the time at which another starts precedes it.
pub(super) fn history(mut wholes: Vec<Whole>) -> History {
    const END: u8 = 0;
    const START: u8 = 1;
    const END_AT_ONCE: u8 = 2;
    wholes.sort_by_key(|whole| whole.start);
    let mut moments: Vec<(i64, u8, usize)> = Vec::with_capacity(wholes.len() * 2);
    for (number, whole) in wholes.iter().enumerate() {
        let rank = if whole.end == Some(whole.start) { END_AT_ONCE } else { END };
        moments.push((whole.start, START, number));
        moments.extend(whole.end.map(|end| (end, rank, number)));
    }
    moments.sort_unstable();
    let origin = moments.first().map_or(0, |first| first.0);
    let time = |time: i64| Nanos(time.abs_diff(origin));
    let operation = |whole: Whole| Operation {
        process: whole.process,
        client: None,
        f: whole.f,
        key: whole.key,
        input: whole.input,
        output: whole.output,
        outcome: if whole.end.is_some() { Outcome::Ok } else { Outcome::Info },
        call: time(whole.start),
        ret: whole.end.map(time),
        invoke_index: 0,
        complete_index: None,
        is_bare: false,
        is_final: false,
        found: None,
        lines: Lines::of_record(whole.line),
    };
    let mut operations: Vec<Operation> = wholes.into_iter().map(operation).collect();
    for (index, (_, rank, number)) in (0..).zip(&moments) {
        match *rank {
            START => operations[*number].invoke_index = index,
            _ => operations[*number].complete_index = Some(index),
        }
    }
    let moment = |(_, rank, number): (i64, u8, usize)| match rank {
        START => Moment::call(number),
        _ => Moment::ret(number),
    };
    History::of(operations, moments.into_iter().map(moment).collect())
}

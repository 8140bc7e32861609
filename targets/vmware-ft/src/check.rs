//! All that clients see comes from one machine (§2.2).
//!
//! An answer to `type` is the screen: rows of `[number, line, total, time]`, the last one for the client's own line.
//! There were several machines, or one that forgot, if
//!
//! * two screens show the same row differently,
//! * a line is in two rows, although it was typed once,
//! * a line has a lower row than one that was answered before it was typed,
//! * the time goes back.

use chaos_checker::Value;
use chaos_property::{Definition, Operation, Timeline, Verdict};
use std::collections::BTreeMap;

/// The properties of this system.
pub const PROPERTIES: &[&Definition] = &[&ONE_MACHINE];

static ONE_MACHINE: Definition = Definition {
    name: "one-machine",
    about: "all that clients see comes from one machine",
    demands: "After a failover, the virtual machine must not contradict any earlier response.",
    source: "VMware FT §2.2",
    timed: false,
    check: |run| check(run.timeline),
};

/// A row on a client's screen.
#[derive(Clone, Copy)]
struct Row<'a> {
    seen: &'a Operation<'a>,
    number: i64,
    line: i64,
    total: i64,
    time: i64,
}

fn check(timeline: &Timeline<'_>) -> Verdict {
    let screens: Vec<Vec<Row<'_>>> = timeline.operations.iter().filter_map(screen).collect();
    if screens.is_empty() {
        return Verdict::Unknown("no client saw the screen".to_owned());
    }
    let mut rows: BTreeMap<i64, Row<'_>> = BTreeMap::new();
    let mut lines: BTreeMap<i64, Row<'_>> = BTreeMap::new();
    for row in screens.iter().flatten() {
        let first = rows.entry(row.number).or_insert(*row);
        if (first.line, first.total, first.time) != (row.line, row.total, row.time) {
            let what =
                format!("one client saw row {} as {first}, another one as {row}", row.number);
            return refuted("two-machines", what, first, row);
        }
        let first = lines.entry(row.line).or_insert(*row);
        // Empty lines are no numbers that clients have chosen.
        if row.line != 0 && first.number != row.number {
            let (line, one, two) = (row.line, first.number, row.number);
            let what = format!("line {line} was typed once, and is in the rows {one} and {two}");
            return refuted("line-twice", what, first, row);
        }
    }
    let own: Vec<Row<'_>> = screens.iter().filter_map(|screen| screen.last().copied()).collect();
    went_back(&own).or_else(|| time_went_back(&rows)).unwrap_or(Verdict::Valid)
}

/// The rows that an acknowledged operation shows.
fn screen<'a>(operation: &'a Operation<'a>) -> Option<Vec<Row<'a>>> {
    let rows = operation.ok().filter(|end| end.f == "type")?.value.as_list()?;
    let row = |row: &Value| match row.as_list()? {
        [number, line, total, time] => Some(Row {
            seen: operation,
            number: number.as_int()?,
            line: line.as_int()?,
            total: total.as_int()?,
            time: time.as_int()?,
        }),
        _ => None,
    };
    rows.iter().map(row).collect()
}

/// Finds a line that was typed after the answer to another one, and is not below it. The rows are in the order in
/// which their lines were typed.
fn went_back(own: &[Row<'_>]) -> Option<Verdict> {
    let mut answered: Vec<&Row<'_>> = own.iter().collect();
    answered.sort_by_key(|row| row.seen.ok().map(|end| end.index));
    let mut answered = answered.into_iter().peekable();
    let mut last: Option<&Row<'_>> = None;
    for row in own {
        while let Some(before) = answered.next_if(|before| before.seen.is_before(row.seen)) {
            last = last.filter(|last| last.number > before.number).or(Some(before));
        }
        if let Some(last) = last.filter(|last| last.number >= row.number) {
            let (number, before) = (row.number, last.number);
            let what =
                format!("a line got row {number} after another client had seen row {before}");
            return Some(refuted("forgotten-row", what, last, row));
        }
    }
    None
}

fn time_went_back(rows: &BTreeMap<i64, Row<'_>>) -> Option<Verdict> {
    let pairs = rows.values().zip(rows.values().skip(1));
    let (one, two) = pairs.into_iter().find(|(one, two)| one.time > two.time)?;
    let what = format!("it was {} ms in row {}, and then {} ms", one.time, one.number, two.time);
    Some(refuted("time-went-back", what, one, two))
}

fn refuted(flaw: &str, summary: String, one: &Row<'_>, two: &Row<'_>) -> Verdict {
    let mut screens = vec![one.seen, two.seen];
    screens.dedup_by_key(|operation| operation.call.index);
    Verdict::contradicted(flaw, summary, &screens)
}

impl std::fmt::Display for Row<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "line {}, total {}, time {}", self.line, self.total, self.time)
    }
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_checker::Value;
    use chaos_property::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_property::{Timeline, Verdict};

    /// A client types a line: from when to when, and the rows that it sees.
    type Seen<'a> = ((u64, u64), &'a [[i64; 4]]);

    fn judged(screens: &[Seen<'_>]) -> Verdict {
        let execution = Clients::execution(|clients| {
            for (client, (time, rows)) in (0..).zip(screens) {
                let row = |row: &[i64; 4]| Value::list(row.map(Value::from));
                let typed = rows.last().map_or(Value::Nil, |row| row[1].into());
                let screen = Value::list(rows.iter().map(row));
                clients.did(client, *time, ("type", "", typed), Ok(screen));
            }
        });
        check(&Timeline::of(&execution))
    }

    fn summary(screens: &[Seen<'_>]) -> String {
        invalid(judged(screens)).summary
    }

    #[test]
    fn one_machine_explains_answers_in_any_order_and_gaps() {
        is_valid(&judged(&[
            ((0, 9), &[[1, 7, 9, 5], [2, 8, 20, 5]]),
            ((1, 2), &[[1, 7, 9, 5]]),
            ((10, 11), &[[4, 0, 40, 8], [5, 0, 41, 8]]),
        ]));
    }

    #[test]
    fn a_row_with_two_contents_is_found() {
        let wanted = "one client saw row 1 as line 7, total 9, time 5, another one as line 7, total 11, time 5";
        let screens: [(_, &[[i64; 4]]); 2] =
            [((0, 1), &[[1, 7, 9, 5]]), ((2, 3), &[[1, 7, 11, 5], [2, 8, 20, 6]])];
        assert_eq!(summary(&screens), wanted);
    }

    #[test]
    fn a_line_that_was_executed_twice_is_found() {
        let wanted = "line 7 was typed once, and is in the rows 1 and 2";
        let screens: [(_, &[[i64; 4]]); 2] =
            [((0, 1), &[[1, 7, 9, 5]]), ((2, 3), &[[2, 7, 20, 6], [3, 8, 30, 6]])];
        assert_eq!(summary(&screens), wanted);
    }

    #[test]
    fn a_row_that_was_seen_and_forgotten_is_found() {
        let wanted = "a line got row 3 after another client had seen row 4";
        let screens: [(_, &[[i64; 4]]); 3] =
            [((0, 1), &[[4, 7, 9, 5]]), ((0, 1), &[[2, 6, 4, 5]]), ((2, 3), &[[3, 8, 8, 5]])];
        assert_eq!(summary(&screens), wanted);
    }

    #[test]
    fn a_clock_that_goes_back_is_found() {
        let wanted = "it was 5 ms in row 1, and then 4 ms";
        assert_eq!(summary(&[((0, 1), &[[1, 7, 9, 5], [2, 8, 20, 4]])]), wanted);
    }

    #[test]
    fn without_screens_nothing_is_decided() {
        is_unknown(&judged(&[]), "no client saw the screen");
    }
}

//! Operations as bars on a time axis, for a terminal.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::violation::Violation;
use crate::history::{By, Operation};

/// More operations are a list.
const MOST: usize = 12;

impl Violation {
    /// Draws the operations that contradict each other, one a line, from call to return:
    ///
    /// ```text
    /// whatever the state was before:
    ///
    /// client 1   ├ put x 2 ┤
    /// client 2               ├ get x → 1 ┤
    /// ```
    #[must_use]
    pub fn diagram(&self) -> String {
        match self.counterexample.len() {
            ..=MOST => format!("{}:\n\n{}", self.premise(), draw(&self.counterexample)),
            _ => self.to_string(),
        }
    }
}

/// Each event gets a column: events come in order, and each bar is long enough for its text.
fn draw(operations: &[Operation]) -> String {
    let texts: Vec<String> = operations.iter().map(|operation| format!(" {operation} ")).collect();
    let mut events: Vec<(u64, usize, bool)> = Vec::new();
    for (number, operation) in operations.iter().enumerate() {
        events.push((operation.invoke_index, number, true));
        events.push((operation.complete_index.unwrap_or(u64::MAX), number, false));
    }
    events.sort_unstable();
    let (mut calls, mut returns, mut column) = (BTreeMap::new(), BTreeMap::new(), 0);
    for (_, number, is_call) in events {
        column += 2;
        if is_call {
            calls.insert(number, column);
        } else {
            column = column.max(calls[&number] + texts[number].chars().count() + 1);
            returns.insert(number, column);
        }
    }
    let mut out = String::new();
    for (number, operation) in operations.iter().enumerate() {
        let (from, to, text) = (calls[&number], returns[&number], &texts[number]);
        let client = By(operation).to_string();
        let rest = "─".repeat(to - from - 1 - text.chars().count());
        // An operation of unknown outcome may still happen.
        let end = if operation.complete_index.is_some() { '┤' } else { '┄' };
        let _ = writeln!(out, "{client:<9}{:from$}├{text}{rest}{end}", "");
    }
    out
}

#[cfg(test)]
mod tests {
    use crate::rules::KeyValue;
    use crate::{Budget, Verdict, check, read_jsonl};

    #[test]
    fn bars_overlap_as_operations_do() {
        let text = r#"
{"process":1,"type":"invoke","f":"put","key":"x","value":1}
{"process":1,"type":"ok","f":"put","key":"x"}
{"process":2,"type":"invoke","f":"put","key":"x","value":2}
{"process":1,"type":"invoke","f":"get","key":"x"}
{"process":2,"type":"ok","f":"put","key":"x"}
{"process":1,"type":"ok","f":"get","key":"x","value":2}
{"process":3,"type":"invoke","f":"get","key":"x"}
{"process":3,"type":"ok","f":"get","key":"x","value":1}
"#;
        let history = read_jsonl(text.as_bytes()).unwrap();
        let verdict = check(&KeyValue::default(), &history, &Budget::default()).unwrap();
        let Verdict::Invalid(violation) = verdict else { panic!("{verdict}") };
        let drawn = "whatever the state was before:\n\nclient 1   ├ get x → 2 ┤\nclient 3                 ├ get x → 1 ┤\n";
        assert_eq!(violation.diagram(), drawn);
    }
}

//! Collects records of whole operations, and settles what only the whole file can tell.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::collector::IgnoredFields;
use super::number::Scale;
use super::operation_record::{Doubt, OperationRecord};
use super::record::{Client, Fields, NAMED};
use super::renames::{Renames, flag};
use super::timeline::{Timed, sort};
use super::vocabulary::{Status, reads, writes};
use super::{History, HistoryError, Lines, Malformed, Nanos, Operation, Outcome, Text, Value};

#[derive(Debug, Default)]
pub(super) struct OperationLog {
    all: Vec<Timed>,
    scale: Scale,
    texts: FxHashMap<String, (u64, Text)>,
    first_line: u64,
    has_returns: bool,
    /// With the number of the operation, its return and its line.
    doubts: Vec<(usize, i128, u64, Doubt)>,
    /// Results of reads that were taken for a status, each with its first line and its field.
    statuses: Vec<(Value, u64, String)>,
    /// Written values that look like a status.
    written: BTreeSet<Value>,
    /// The first lines of a successful `cas` without and with a field that says whether it matched.
    swaps: [Option<u64>; 2],
    ignored: IgnoredFields,
}

impl OperationLog {
    pub(super) fn add(
        &mut self,
        line: u64,
        fields: Fields<'_>,
        renames: &Renames,
    ) -> Result<(), HistoryError> {
        let record = OperationRecord::of(fields, renames)
            .map_err(|reason| HistoryError::Malformed { line, reason })?;
        self.note(line, &record);
        let OperationRecord { client, f, key, input, output, outcome, call, ret, .. } = record;
        if let Some((doubt, ret)) = record.doubt.zip(ret) {
            self.doubts.push((self.all.len(), ret.ticks, line, doubt));
        }
        let (process, client) = match client {
            Some(Client::Number(number)) => (number, None),
            Some(Client::Name(name)) => {
                let (number, name) = self.share(name);
                (NAMED + number, Some(name))
            }
            None => (self.all.len() as u64, None),
        };
        let operation = Operation {
            process,
            client,
            f: self.share(f).1,
            key,
            input,
            output,
            outcome,
            call: Nanos(0),
            ret: None,
            invoke_index: 0,
            complete_index: None,
            is_bare: false,
            is_final: false,
            found: record.found,
            lines: Lines::of_record(line),
        };
        let ret = ret.filter(|_| outcome != Outcome::Info).map(|ret| ret.ticks);
        self.all.push(Timed { operation, call: call.ticks, ret });
        Ok(())
    }

    fn share(&mut self, text: String) -> (u64, Text) {
        let number = self.texts.len() as u64;
        self.texts.entry(text).or_insert_with_key(|text| (number, text.as_str().into())).clone()
    }

    fn note(&mut self, line: u64, record: &OperationRecord) {
        if self.all.is_empty() {
            self.first_line = line;
        }
        if let Some(field) = &record.ignored {
            self.ignored.add(field, &record.f);
        }
        self.has_returns |= record.ret.is_some();
        record.ret.into_iter().chain([record.call]).for_each(|stamp| self.scale.note(stamp));
        if let Some((field, word)) = &record.status_in_result
            && self.statuses.iter().all(|(known, ..)| known != word)
        {
            self.statuses.push((word.clone(), line, field.clone()));
        }
        let swap = record.input.as_pair().filter(|_| record.f == "cas");
        let value = swap.map_or(&record.input, |(_, to)| to);
        let is_word = matches!(value, Value::Text(word) if Status::of(word).is_some());
        if writes(&record.f) && (is_word || matches!(value, Value::Bool(_))) {
            self.written.insert(value.clone());
        }
        if swap.is_some() && record.outcome == Outcome::Ok && record.output != Value::Bool(false) {
            self.swaps[usize::from(record.has_applied)].get_or_insert(line);
        }
    }

    /// Go writes unused fields with their defaults, so `found` only counts if it is ever true.
    fn resolve_deletes(&mut self) {
        let is_used = self.all.iter().any(|timed| timed.operation.found() == Some(true));
        for Timed { operation, .. } in &mut self.all {
            let Some(found) = operation.found() else { continue };
            if !is_used {
                operation.found = None;
                self.ignored.add("found", &operation.f);
            } else if operation.output.is_nil() {
                operation.output = Value::Bool(found);
            }
        }
    }

    /// Refuses what would be a guess.
    fn check(&self) -> Result<(), HistoryError> {
        let refuse = |line: u64, problem: &str, fix: &str| {
            Err(HistoryError::Malformed { line, reason: Malformed::unclear(problem, fix) })
        };
        if !self.has_returns {
            let fix = "add the field `return`, or name yours with `--rename FIELD=return`";
            return refuse(self.first_line, "no operation has a return time", fix);
        }
        let is_written = |(word, ..): &&(Value, u64, String)| self.written.contains(word);
        if let Some((word, line, field)) = self.statuses.iter().find(is_written) {
            let problem = format!("{word} in `{field}` may be an outcome, or the written value");
            let fix = format!("add {} or {}", flag(field, "output"), flag(field, "status"));
            return refuse(*line, &problem, &fix);
        }
        if let [Some(line), Some(_)] = self.swaps {
            let problem = "this `cas` does not say whether it matched, but others do";
            return refuse(line, problem, "write the field also if it is false");
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<History, HistoryError> {
        self.check()?;
        self.resolve_deletes();
        // If writes are not `ok` either, the word does not mean that a key is missing.
        let is_read = |number: usize| reads(&self.all[number].operation.f);
        let is_status = self.doubts.iter().any(|(number, ..)| !is_read(*number));
        self.doubts.retain(|(number, .., doubt)| {
            !is_read(*number) || !is_status && doubt.outcome == Outcome::Ok
        });
        let scale = self.scale;
        let history = |mut all: Vec<Timed>| {
            for Timed { operation, call, ret } in &mut all {
                (operation.call, operation.ret) =
                    (scale.nanos(*call), ret.map(|at| scale.nanos(at)));
            }
            self.ignored.note(sort(all))
        };
        let Some((_, _, line, first)) = self.doubts.first() else { return Ok(history(self.all)) };
        let question = question(*line, first, &self.doubts);
        let mut certain = self.all.clone();
        for (number, ret, _, Doubt { outcome, output, .. }) in self.doubts {
            let timed = &mut certain[number];
            (timed.operation.outcome, timed.operation.output) = (outcome, output);
            timed.ret = Some(ret);
        }
        Ok(history(self.all).with_alternative(history(certain), question))
    }
}

fn question(line: u64, first: &Doubt, all: &[(usize, i128, u64, Doubt)]) -> String {
    let Doubt { field, word, .. } = first;
    let has = |output: Value| {
        all.iter().any(|(.., doubt)| doubt.outcome == Outcome::Ok && doubt.output == output)
    };
    let mut fixes = vec![
        format!("{} if such an operation may have taken effect", flag(word, "info")),
        format!("{} if it certainly did not", flag(word, "fail")),
    ];
    if has(Value::Bool(false)) {
        fixes.push(format!("{} if a `cas` did not match", flag(field, "applied")));
    }
    if has(Value::Nil) {
        fixes.push(format!("{} if the key was missing", flag(field, "found")));
    }
    let (field, word) = (super::brief_word(field), super::brief_word(word));
    format!(
        "the verdict depends on what `{field}`: `{word}` means, as in line {line}: add {}",
        fixes.join(", or ")
    )
}

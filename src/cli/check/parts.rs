//! A history that is large for the memory is dealt by key into temporary files, and each is judged alone. It is
//! linearizable if each key is (M. Herlihy and J. Wing, *Linearizability*, 1990, theorem 1).

use super::progress::Progress;
use super::{
    Answer, Model, Object, Options, Promise, budget, detect, has_success, report, source,
    unchecked, unknown, without_success, worse,
};
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::say::say;
use crate::memory;
use anyhow::Context;
use chaos_checker::history::{Events, Renames};
use chaos_checker::{Event, EventType, Format, History, HistoryBuilder, Kind, Nanos, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{BufRead, BufReader, BufWriter, Read, Seek, Write};
use std::path::Path;
use std::time::Instant;

/// A history in memory is at most so many times as large as its file, while it grows.
const GROWTH: u64 = 4;

/// A history may take the memory that is left, within these bounds.
const ROOM: (u64, u64) = (64 << 20, 2 << 30);

/// How much of the file a part has, if keys are alike.
const PART: u64 = 8 << 20;

/// Each part is an open file.
const MOST_PARTS: u64 = 512;

/// In how many parts the history must be judged to fit in memory. Only JSON lines can have more than one.
pub(super) fn needed(path: &Path) -> u64 {
    let Ok(file) = File::open(path) else { return 1 };
    let length = file.metadata().map_or(0, |file| if file.is_file() { file.len() } else { 0 });
    if length * GROWTH <= ROOM.0 || length * GROWTH <= memory::left().min(ROOM.1) {
        return 1;
    }
    let parts = length.div_ceil(PART).min(MOST_PARTS);
    let mut start = Vec::new();
    let is_read = file.take(1 << 10).read_to_end(&mut start).is_ok();
    if is_read && Format::guess(&start) == Format::JsonLines { parts } else { 1 }
}

/// Judges the parts and prints the verdict. Returns `None` if only the whole history can be judged.
pub(super) fn check(
    path: &Path,
    parts: u64,
    model: Option<Model>,
    options: &Options,
    start: Instant,
) -> Result<Option<ExitCode>, Failure> {
    let (expired, progress) = (|| start.elapsed() > options.limit, Progress::default());
    let mut found: Option<(Kind, Answer)> = None;
    let file = source::open(path, &progress).with_context(|| path.display().to_string());
    let Some(parts) = deal(file.usage()?, parts, &options.renames) else { return Ok(None) };
    let (mut has_evidence, mut ignored) = (false, BTreeSet::new());
    for part in parts {
        if let Some((kind, _)) = found.as_ref().filter(|_| expired()) {
            found = Some((*kind, unknown(&"the time was up")));
            break;
        }
        let Some(history) = collect(part) else { return Ok(None) };
        if history.is_empty() {
            continue;
        }
        has_evidence |= has_success(&history);
        progress.judging(&history);
        let model = model.map_or_else(|| detect(path, Format::JsonLines, &history), Ok);
        let Ok(Model::Sequential(kind)) = model else {
            return Ok(None);
        };
        if !kind.has_initial() || found.as_ref().is_some_and(|(other, _)| *other != kind) {
            return Ok(None);
        }
        ignored.extend(unchecked::operations(Model::Sequential(kind), &history, options));
        let object = Object { path, kind, options, history: &history };
        let answer = object.judge(Promise::Linearizable, &budget(&expired))?;
        found = match found {
            Some((_, (code, why))) if worse(code, answer.0) == code => Some((kind, (code, why))),
            _ => Some((kind, answer)),
        };
        if matches!(found, Some((_, (ExitCode::Violation, _)))) {
            break;
        }
    }
    let Some((kind, answer)) = found else { return Ok(None) };
    let answer = report(path, kind, Promise::Linearizable, start, answer);
    let (code, text) = if has_evidence { answer } else { without_success(path, answer) };
    say(&text)?;
    if let (ExitCode::Valid, Some((_, note))) = (code, unchecked::note(&ignored)) {
        say(&note)?;
    }
    Ok(Some(code))
}

fn hash(key: &Value) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(key)
}

/// Deals the events to so many files. `None` if an operation has no key, there is no room, or the history
/// must be sorted or has an error, which reading it whole reports.
fn deal(file: impl BufRead, parts: u64, renames: &Renames) -> Option<Vec<File>> {
    let files = (0..parts).map(|_| tempfile::tempfile().ok().map(BufWriter::new));
    let mut files = files.collect::<Option<Vec<_>>>()?;
    let mut events = Events::renamed(file, renames.clone());
    // The part of each client's open operation: completions need no key.
    let mut open: BTreeMap<u64, u64> = BTreeMap::new();
    for number in 0_u64.. {
        let Some(event) = events.next() else { break };
        let Event { index, time, process, kind, f, key, value, .. } = event.ok()?;
        let part = match (kind, open.remove(&process)) {
            (EventType::Invoke, Some(_)) => return None,
            (EventType::Invoke, None) => {
                *open.entry(process).or_insert(hash(key.as_ref()?) % parts)
            }
            (_, part) => part?,
        };
        let file = &mut files[part as usize];
        let row = (number, events.line(), index, time.0, process, kind, f, key, value);
        serde_json::to_writer(&mut *file, &row).ok()?;
        file.write_all(b"\n").ok()?;
    }
    files.into_iter().map(|file| file.into_inner().ok()).collect()
}

/// Reads a part. Its events keep the numbers that they have in the whole history.
fn collect(mut part: File) -> Option<History> {
    part.rewind().ok()?;
    let mut builder = HistoryBuilder::default();
    for row in BufReader::new(part).lines() {
        let (number, line, index, time, process, kind, f, key, value) =
            serde_json::from_str(&row.ok()?).ok()?;
        builder.skip_to(number);
        let time = Nanos(time);
        builder
            .push(
                line,
                Event { index, time, process, kind, f, key, value, error: None, node: None },
            )
            .ok()?;
    }
    Some(builder.finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_success_in_any_part_is_evidence() {
        let options = Options {
            model_name: String::new(),
            promises: vec![Promise::Linearizable],
            names_levels: false,
            is_default: true,
            model: None,
            initial: None,
            renames: Renames::default(),
            limit: std::time::Duration::MAX,
            drawing: None,
        };
        for (end, expected) in [("ok", ExitCode::Valid), ("fail", ExitCode::Unknown)] {
            let mut file = tempfile::NamedTempFile::new().unwrap();
            for (kind, key) in [("invoke", "x"), (end, "x"), ("invoke", "y"), ("fail", "y")] {
                writeln!(
                    file,
                    r#"{{"process":0,"type":"{kind}","f":"put","key":"{key}","value":1}}"#
                )
                .unwrap();
            }
            let code = check(file.path(), 64, None, &options, Instant::now());
            assert_eq!(code.ok().flatten(), Some(expected));
        }
    }

    #[test]
    fn each_part_has_the_operations_of_its_keys() {
        let line = |process: u64, kind: &str, f: &str, rest: &str| {
            format!(r#"{{"process":{process},"type":"{kind}","f":"{f}"{rest}}}"#) + "\n"
        };
        let text = [
            line(1, "invoke", "put", r#","key":"x","value":1"#),
            line(2, "invoke", "get", r#","key":"y""#),
            line(1, "ok", "put", ""),
            line(2, "ok", "get", r#","value":7"#),
        ]
        .concat();
        for (key, expected, event) in [("x", "put x 1", 2), ("y", "get y → 7", 3)] {
            let mut parts = deal(text.as_bytes(), 64, &Renames::default()).unwrap();
            let history = collect(parts.remove((hash(&key.into()) % 64) as usize)).unwrap();
            let [operation] = history.operations() else { panic!("{key}") };
            assert_eq!(
                (operation.to_string().as_str(), operation.complete_index),
                (expected, Some(event))
            );
        }
        let twice = [
            &text[..],
            &line(3, "invoke", "get", r#","key":"x""#),
            &line(3, "invoke", "get", r#","key":"y""#),
        ];
        assert!(deal(twice.concat().as_bytes(), 64, &Renames::default()).is_none());
        // Each part alone would be in order.
        let by_thread = [
            line(1, "invoke", "get", r#","key":"x","time":5"#),
            line(2, "invoke", "get", r#","key":"y","time":4"#),
        ];
        assert!(deal(by_thread.concat().as_bytes(), 64, &Renames::default()).is_none());
    }
}

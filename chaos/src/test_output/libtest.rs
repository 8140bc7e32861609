//! Rust's libtest. Its JSON needs a nightly compiler, so it is read only if the user asked for it.

use super::Reader;
use super::results::{LONGEST_MESSAGE, MOST_RUNNING, Results, brief, count, number, outcome};
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Libtest {
    /// The test whose name was printed without a result. With `--nocapture` its output comes in between.
    pending: Option<String>,
    /// The failed test whose output is being repeated.
    section: Option<String>,
    panics: Panics,
}

/// The last panic of each thread. A test's thread has its name.
#[derive(Default)]
pub(super) struct Panics {
    messages: BTreeMap<String, String>,
    current: Option<String>,
}

impl Panics {
    /// Returns the thread and the message so far, if the line is part of a panic.
    pub(super) fn line(&mut self, line: &str) -> Option<(&str, &str)> {
        let thread = line.strip_prefix("thread '").and_then(|it| it.split_once('\''));
        if let Some((thread, rest)) = thread {
            let message = rest.split_once("panicked at ").map(|it| it.1);
            let message = message.or(rest.ends_with("its stack").then_some("stack overflow:"))?;
            if self.messages.len() == MOST_RUNNING {
                self.messages.pop_last();
            }
            self.messages.insert(thread.to_owned(), brief(message));
            self.current = Some(thread.to_owned());
        } else if line.is_empty()
            || ["note: ", "stack backtrace:", "test ", "FAILED"]
                .iter()
                .any(|it| line.starts_with(it))
        {
            self.current = None;
        } else {
            let message = self.messages.get_mut(self.current.as_ref()?)?;
            (message.len() < LONGEST_MESSAGE).then(|| message.extend([" ", &brief(line)]))?;
        }
        let thread = self.current.as_ref()?;
        Some((thread, self.messages.get(thread)?))
    }
}

impl Reader for Libtest {
    fn line(&mut self, line: &str, results: &mut Results) -> Option<()> {
        if line.starts_with("{ \"type\": ") {
            return json(&serde_json::from_str(line).ok()?, results);
        } else if let Some(rest) = line.strip_prefix("running ")
            && let Some((tests, "test" | "tests")) = rest.split_once(' ')
        {
            // Other scripts print such a line too, so it claims the output only once a test follows.
            results.is_counted |= number(tests)? == 0;
            (results.is_identified, *self) = (true, Libtest::default());
        } else if let Some(summary) = line.strip_prefix("test result: ") {
            results.close(
                count(summary, &["passed", "failed", "measured"]),
                count(summary, &["ignored"]),
            );
            results.pause(&std::mem::take(self).pending?);
        }
        results.is_identified.then_some(())?;
        if let Some((thread, message)) = self.panics.line(line) {
            if line.ends_with("has overflowed its stack") && thread != "<unknown>" {
                results.running = vec![thread.to_owned()];
            } else if let Some(test) = &self.section {
                results.case(test)?.message = Some(brief(message));
            }
        }
        if let Some(name) =
            line.strip_prefix("---- ").and_then(|it| it.strip_suffix(" stdout ----"))
        {
            self.section = Some(name.to_owned());
        } else if let Some(test) = &self.section {
            let is_reason = line.starts_with("Error: ") || line.starts_with("note: test did not");
            is_reason.then(|| results.explain(test, line))?;
        } else {
            self.progress(line, results)?;
        }
        Some(())
    }
}

impl Libtest {
    fn progress(&mut self, line: &str, results: &mut Results) -> Option<()> {
        let test = line.strip_prefix("test ");
        if let Some((name, _)) = test.and_then(|it| it.split_once(" has been running for over ")) {
            results.begin(name);
        }
        let terse = || line.strip_suffix(" --- FAILED").map(|name| (name, "FAILED"));
        let word = match test.and_then(|it| it.split_once(" ...")).or_else(terse) {
            Some((name, word)) => {
                let name = name.trim_end_matches(" - should panic");
                // Its result was lost in its output.
                self.pending.replace(name.to_owned()).inspect(|last| results.pause(last));
                results.open();
                results.begin(name);
                word.trim().split(',').next()?
            }
            None => line,
        };
        let outcome = outcome(word, ["ok", "FAILED", "ignored"])?;
        let name = self.pending.take()?;
        results.end(&name, outcome, None);
        results.explain(&name, &self.panics.messages.remove(&name)?);
        Some(())
    }
}

fn json(event: &Value, results: &mut Results) -> Option<()> {
    match (event["type"].as_str()?, event["event"].as_str()?, event["name"].as_str()) {
        ("suite", "started", _) => results.open(),
        ("suite", ..) => results.close(0, 0),
        ("test", "started", Some(name)) => results.begin(name),
        ("test", word, Some(name)) => {
            results.end(name, outcome(word, ["ok", "failed", "ignored"])?, None);
            let (mut panics, lines) = (Panics::default(), event["stdout"].as_str()?.lines());
            lines.for_each(|line| _ = panics.line(line));
            results.explain(name, panics.messages.get(name)?);
        }
        _ => {}
    }
    Some(())
}

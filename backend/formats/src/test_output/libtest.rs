//! Rust's libtest. Its JSON needs a nightly compiler, so it is read only if the user asked for it.

use super::Reader;
use super::events::{Evidence, TestEvent};
use super::results::{MOST_RUNNING, Results};
use super::words::{LONGEST_MESSAGE, brief, count, number, outcome};
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Libtest {
    /// The test whose name was printed without a result. With `--nocapture` its output comes in between.
    pending: Option<String>,
    /// The failed test whose output is being repeated.
    section: Option<String>,
    panics: Panics,
    /// The number of tests that the program has announced.
    announced: usize,
    /// Whether a summary has shown that the output is libtest's.
    has_program: bool,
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
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if line.starts_with("{ \"type\": ") {
            return json(&serde_json::from_str(line).ok()?, events);
        } else if let Some(rest) = line.strip_prefix("running ")
            && let Some((tests, "test" | "tests")) = rest.split_once(' ')
        {
            // Other scripts print such a line too, so it claims the output only once a test follows.
            if number(tests)? == 0 {
                events.push(TestEvent::Implied(Evidence::NoneRan));
            }
            events.push(TestEvent::Identified);
            // A test may start its own program again, and a failure repeats that output.
            if self.section.is_none() && (self.has_program || known.is_open()) {
                events.push(TestEvent::Launched);
            }
            *self = Libtest {
                announced: number(tests)?,
                has_program: self.has_program,
                ..Libtest::default()
            };
        } else if let Some(summary) = line.strip_prefix("test result: ") {
            events.push(TestEvent::Summary {
                executed: count(summary, &["passed", "failed", "measured"]),
                skipped: count(summary, &["ignored"]),
            });
            events.push(TestEvent::CountedFailures(count(summary, &["failed"])));
            if count(summary, &["passed", "failed", "measured", "ignored"]) < self.announced {
                events.push(TestEvent::StoppedEarly);
            }
            events.push(TestEvent::Concluded);
            let ended =
                std::mem::replace(self, Libtest { has_program: true, ..Libtest::default() });
            events.push(TestEvent::Paused(ended.pending?));
        }
        known.is_identified().then_some(())?;
        if let Some((thread, message)) = self.panics.line(line) {
            if line.ends_with("has overflowed its stack") && thread != "<unknown>" {
                events.push(TestEvent::Crashed(thread.to_owned()));
            } else if let Some(test) = &self.section {
                events.push(TestEvent::revised(test, message));
            }
        }
        if let Some(name) =
            line.strip_prefix("---- ").and_then(|it| it.strip_suffix(" stdout ----"))
        {
            self.section = Some(name.to_owned());
        } else if let Some(test) = &self.section {
            let is_reason = line.starts_with("Error: ") || line.starts_with("note: test did not");
            is_reason.then(|| events.push(TestEvent::message(test, line)))?;
        } else {
            self.progress(line, known, events)?;
        }
        Some(())
    }
}

impl Libtest {
    fn progress(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let test = line.strip_prefix("test ");
        if let Some((name, _)) = test.and_then(|it| it.split_once(" has been running for over ")) {
            events.push(TestEvent::Started(name.to_owned()));
        }
        let terse = || line.strip_suffix(" --- FAILED").map(|name| (name, "FAILED"));
        let word = match test.and_then(|it| it.split_once(" ...")).or_else(terse) {
            Some((name, word)) => {
                let name = name.trim_end_matches(" - should panic");
                // Its result was lost in its output.
                events.extend(self.pending.replace(name.to_owned()).map(TestEvent::Paused));
                if !known.is_in_program() {
                    events.push(TestEvent::Launched);
                }
                events.push(TestEvent::Banner);
                events.push(TestEvent::Started(name.to_owned()));
                word.trim().split(',').next()?
            }
            None => line,
        };
        let outcome = outcome(word, ["ok", "FAILED", "ignored"])?;
        let name = self.pending.take()?;
        events.push(TestEvent::finished(&name, outcome, None));
        events.push(TestEvent::message(&name, &self.panics.messages.remove(&name)?));
        Some(())
    }
}

fn json(event: &Value, events: &mut Vec<TestEvent>) -> Option<()> {
    match (event["type"].as_str()?, event["event"].as_str()?, event["name"].as_str()) {
        ("suite", "started", _) => events.extend([TestEvent::Launched, TestEvent::Banner]),
        ("suite", ..) => {
            let failed = TestEvent::CountedFailures(event["failed"].as_u64().unwrap_or(0) as usize);
            events.extend([failed, TestEvent::Concluded, TestEvent::END]);
        }
        ("test", "started", Some(name)) => events.push(TestEvent::Started(name.to_owned())),
        ("test", word, Some(name)) => {
            events.push(TestEvent::finished(
                name,
                outcome(word, ["ok", "failed", "ignored"])?,
                None,
            ));
            let (mut panics, lines) = (Panics::default(), event["stdout"].as_str()?.lines());
            lines.for_each(|line| _ = panics.line(line));
            events.push(TestEvent::message(name, panics.messages.get(name)?));
        }
        _ => {}
    }
    Some(())
}

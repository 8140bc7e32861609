//! Go: `go test -json`, and the protocol of `go doc cmd/test2json`, with or without its framing.
//!
//! Subtests count as their parent, unless they are skipped. Go prints `t.Log` like `t.Error`, so the message of a test
//! is the last that it logged before `t.Fatal` began its deferred calls, apart from the known calls of `t.Log`.

use super::Reader;
use super::events::{Evidence, TestEvent};
use super::results::{MOST_RUNNING, Results};
use super::words::{LONGEST_MESSAGE, brief, outcome};
use chaos_plan::facts::notes::TestOutcome::{Failed, Skipped};
use serde::Deserialize;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// With `-test.v=test2json` it precedes the lines of the package `testing`.
const FRAME: char = '\x16';
/// Recent versions also put these around an error.
const ERROR: [char; 2] = ['\x0f', '\x0e'];

/// A line as `go test -v` would print it.
pub fn without_framing(line: &[u8]) -> Cow<'_, [u8]> {
    let is_mark = |byte: &u8| char::from(*byte) == FRAME || ERROR.contains(&char::from(*byte));
    match line.iter().any(is_mark) {
        true if line.trim_ascii_end() == b"\x16=== NAME" => Cow::Borrowed(&[]),
        true => line.iter().copied().filter(|it| !is_mark(it)).collect(),
        false => line.into(),
    }
}

/// An entry of a test's log.
struct Entry {
    text: String,
    /// Whether it is known to come from `t.Log`, and so explains no failure.
    is_log: bool,
    /// Whether it is the test's latest entry, which further lines continue.
    is_latest: bool,
}

#[derive(Default)]
pub(super) struct Go {
    /// See [`super::GO_LOGS`].
    log_calls: BTreeSet<String>,
    is_framed: bool,
    is_verbose: bool,
    /// Whether the present test program has selected no test. Its summary says so only if a package was named.
    is_idle: bool,
    /// The test that output belongs to.
    current: String,
    logged: BTreeMap<String, Entry>,
    /// The test that is making its deferred calls. Go attributes the log lines of these to its own `panic.go`.
    unwinding: Option<String>,
    /// By top-level test, the innermost of its subtests that failed first.
    blamed: BTreeMap<String, String>,
    /// After a panic, the number of goroutines whose stacks have begun.
    stacks: Option<usize>,
    /// Whether the stacks are those of a timeout, in which the test that hangs is yet to be found.
    seeks_hang: bool,
    /// Whether the present stack is that of a test that waits for its turn.
    is_waiting: bool,
    /// Whether a test has failed since the last conclusion.
    has_failure: bool,
    /// The programs whose failure a test explains, and whose package has no summary yet.
    explained: usize,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Event {
    action: String,
    package: Option<String>,
    test: Option<String>,
    #[serde(default)]
    output: String,
    #[serde(default)]
    elapsed: f64,
}

fn is_json(line: &str) -> bool {
    line.starts_with("{\"Time\":") || line.starts_with("{\"Action\":")
}

/// The line of output that an event of `go test -json` has.
pub(super) fn output_in(line: &str) -> Option<String> {
    let event: Event = is_json(line).then(|| serde_json::from_str(line).ok())??;
    Some(event.output.trim_end().to_owned())
}

fn top(name: &str) -> &str {
    name.split_once('/').map_or(name, |it| it.0)
}

fn is_test(name: &str) -> bool {
    ["Test", "Example", "Fuzz", "Benchmark"].iter().any(|it| name.starts_with(it))
}

impl Reader for Go {
    fn line(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if !known.is_open() && is_json(line) {
            return self.json(line, known, events);
        }
        let control = match line.rsplit_once(FRAME) {
            Some((_, control)) => {
                self.is_framed |= control.starts_with("=== RUN");
                self.control(control, known, events)
            }
            None if self.is_framed => None,
            None => self.control(line, known, events),
        };
        control.or_else(|| self.output(line, known, events))
    }
}

impl Go {
    pub(super) fn with_logs(places: &str) -> Go {
        Go { log_calls: places.split_whitespace().map(str::to_owned).collect(), ..Go::default() }
    }

    fn log(&mut self, test: String, text: &str, is_log: bool) {
        match self.logged.get_mut(&test) {
            Some(earlier) if is_log && !earlier.is_log => earlier.is_latest = false,
            _ => _ = self.logged.insert(test, Entry { text: brief(text), is_log, is_latest: true }),
        }
    }

    fn json(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let Event { action, package: name, test, output, elapsed } =
            serde_json::from_str(line).ok()?;
        events.extend(name.map(TestEvent::PackageBegan));
        let Some(test) = test else {
            self.exit(output.trim_end(), events);
            return package(output.trim_end(), false, events);
        };
        if action == "run" {
            self.launch(known, events);
        }
        events.push(TestEvent::Identified);
        self.is_verbose = true;
        self.current.clone_from(&test);
        match &*action.to_ascii_uppercase() {
            "OUTPUT" => self.output(output.trim_end(), known, events),
            word @ ("RUN" | "CONT" | "PAUSE") => self.switch(word, &test, events),
            word => self.result(word, &test, &format!("{elapsed}s"), events),
        }
    }

    fn control(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if let Some(rest) = line.strip_prefix("=== ") {
            let (word, name) = rest.split_once(' ').filter(|it| is_test(it.1.trim()))?;
            self.switch(word, name.trim(), events)?;
            self.launch(known, events);
            events.push(TestEvent::Banner);
        } else if matches!(line, "PASS" | "FAIL") && known.is_open() {
            // Without framing, a child process of a test may have printed it.
            if self.is_framed || known.running().is_empty() {
                self.conclude(events);
                events.push(TestEvent::END);
                self.is_framed = false;
            }
        } else {
            // The output of a test may lack its last newline.
            let (word, rest) = line.rsplit_once("--- ")?.1.split_once(": ")?;
            let (name, time) = rest.strip_suffix(')')?.rsplit_once(" (")?;
            let has_begun = name.contains('/') || known.running().iter().any(|it| it == name);
            let is_first = !known.is_open() && line.starts_with("--- ");
            (is_test(name) && (self.is_framed || has_begun || is_first)).then_some(())?;
            if is_first {
                self.launch(known, events);
                events.push(TestEvent::Identified);
            }
            self.result(word, name, time, events)?;
        }
        Some(())
    }

    fn launch(&mut self, known: &Results, events: &mut Vec<TestEvent>) {
        if !known.is_in_program() {
            // Another package may use the same names.
            if known.running().is_empty() {
                self.blamed.clear();
                self.logged.clear();
            }
            self.stacks = None;
            events.push(TestEvent::Launched);
        }
    }

    fn conclude(&mut self, events: &mut Vec<TestEvent>) {
        self.explained += usize::from(std::mem::take(&mut self.has_failure));
        events.push(TestEvent::Concluded);
    }

    /// A program that reaches its end prints `PASS` or `FAIL`, before `go test` sums up its package.
    fn exit(&mut self, line: &str, events: &mut Vec<TestEvent>) {
        if matches!(line, "PASS" | "FAIL") || line.starts_with("ok  \t") {
            self.conclude(events);
        } else if line.starts_with("FAIL\t") && !line.ends_with(" failed]") {
            match self.explained.checked_sub(1) {
                Some(rest) => self.explained = rest,
                None => {
                    self.has_failure = false;
                    events.push(TestEvent::Died);
                }
            }
        }
    }

    fn switch(&mut self, word: &str, name: &str, events: &mut Vec<TestEvent>) -> Option<()> {
        match word {
            // A benchmark that passes prints no result.
            "RUN" if name.starts_with("Benchmark") => {
                events.push(TestEvent::Implied(Evidence::SomeRan));
            }
            "RUN" | "CONT" => events.push(TestEvent::Started(top(name).to_owned())),
            "PAUSE" => events.push(TestEvent::Paused(name.to_owned())),
            "NAME" => {}
            _ => return None,
        }
        (self.current, self.is_verbose, self.stacks) = (name.to_owned(), true, None);
        Some(())
    }

    fn result(
        &mut self,
        word: &str,
        name: &str,
        time: &str,
        events: &mut Vec<TestEvent>,
    ) -> Option<()> {
        let outcome = outcome(word, ["PASS", "FAIL", "SKIP"])?;
        if name == top(name) || outcome == Skipped {
            events.push(TestEvent::finished(name, outcome, time.parse().ok()));
        } else {
            events.push(TestEvent::Subtest(name.to_owned(), outcome));
        }
        self.has_failure |= outcome == Failed;
        name.clone_into(&mut self.current);
        self.unwinding = None;
        if outcome != Failed || self.blamed.len() == MOST_RUNNING {
            self.logged.remove(name);
            return Some(());
        }
        let blamed = self.blamed.entry(top(name).to_owned()).or_insert_with(|| name.to_owned());
        if name.strip_prefix(&**blamed).is_some_and(|it| it.starts_with('/')) {
            name.clone_into(blamed);
        }
        self.explain(events);
        Some(())
    }

    fn explain(&self, events: &mut Vec<TestEvent>) -> Option<()> {
        let test = top(&self.current);
        let message = self.logged.get(self.blamed.get(test)?).or_else(|| self.logged.get(test))?;
        events.push(TestEvent::revised(test, &message.text));
        Some(())
    }

    fn output(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        if !self.is_framed {
            self.exit(line, events);
        }
        if line == "testing: warning: no tests to run" && known.running().is_empty() {
            // A test passes although none of its subtests was selected.
            events.extend([TestEvent::Retracted, TestEvent::END]);
            (self.is_framed, self.is_idle) = (false, true);
        } else if !self.is_framed
            && package(line, !self.is_verbose && !self.is_idle, events).is_some()
        {
            (self.is_verbose, self.is_idle) = (false, false);
        } else if line.starts_with("Benchmark") && line.contains(" ns/op") {
            events.extend([TestEvent::Identified, TestEvent::Implied(Evidence::SomeRan)]);
        }
        (known.is_identified() || self.is_verbose).then_some(())?;
        self.crash(line, known, events);
        let line = line.replace(ERROR, "");
        let text = line.strip_prefix("    ")?.trim_start();
        let place = text.split(' ').next()?;
        if place.starts_with("panic.go:") {
            self.unwinding = Some(self.current.clone());
        }
        // With `-count`, a later pass has the name of the failure.
        let is_repetition =
            self.is_verbose && self.blamed.get(top(&self.current)) == Some(&self.current);
        if is_repetition || self.unwinding.as_ref() == Some(&self.current) {
            return None;
        } else if place.contains(".go:") && place.ends_with(':') {
            (self.logged.len() < 10 * MOST_RUNNING).then_some(())?;
            let call = place.trim_end_matches(':').rsplit('/').next()?;
            let is_log = self.log_calls.contains(call);
            self.log(self.current.clone(), text, is_log);
        } else if line.starts_with("        ") && !text.starts_with("Error Trace:") {
            let entry = self.logged.get_mut(&self.current)?;
            if entry.is_latest && entry.text.len() < LONGEST_MESSAGE {
                entry.text.extend([" ", &brief(text)]);
            }
        }
        // Without `-v` the log follows the result.
        (!self.is_verbose).then(|| self.explain(events))?
    }

    /// Of several tests that ran, the one in the first stack has crashed.
    fn crash(&mut self, line: &str, known: &Results, events: &mut Vec<TestEvent>) -> Option<()> {
        let is_panic = line.starts_with("panic: ") || line.starts_with("fatal error: ");
        let is_own =
            !line.is_empty() && !line.starts_with("exit status ") && !line.starts_with("=== ");
        if is_panic || (is_own && self.stacks.is_none()) {
            events.push(TestEvent::LastWords(brief(line)));
        }
        if line.starts_with("panic: test timed out") {
            // The first stack is that of the timer, so it counts as read.
            (self.stacks, self.seeks_hang) = (Some(2), !self.is_verbose && self.has_failure);
            events.push(TestEvent::TimedOut);
        } else if line.starts_with("panic: ") && line.contains(" [recovered") {
            let test = self.blamed.get(top(&self.current)).unwrap_or(&self.current);
            self.log(test.clone(), line, false);
            self.explain(events);
            // The test has just failed. `-json` may hold its result back.
            let test = top(&self.current);
            if known.running().iter().any(|name| name == test) {
                events.push(TestEvent::Crashed(test.to_owned()));
            } else {
                events.push(TestEvent::Idle);
            }
            self.has_failure = true;
            self.conclude(events);
            events.push(TestEvent::StoppedEarly);
        } else if is_panic {
            // The next program has died before its first test.
            if !known.is_in_program() {
                events.push(TestEvent::Died);
            }
            self.stacks = Some(0);
        } else if line.starts_with("goroutine ") {
            self.is_waiting = false;
            *self.stacks.as_mut()? += 1;
        } else if self.seeks_hang && self.stacks > Some(1) {
            self.is_waiting |= line.starts_with("testing.(*T).Parallel(");
            let function = line.split_once('(')?.0.rsplit('/').next()?.split('.').nth(1)?;
            if is_test(function) && function != "TestMain" && !self.is_waiting {
                self.seeks_hang = false;
                events.push(TestEvent::Crashed(function.to_owned()));
            }
        } else if self.stacks == Some(1) {
            let mut words = line.split(['.', '(', ' ']);
            let test = words.find(|word| known.running().iter().any(|it| it == word))?;
            events.push(TestEvent::Crashed(test.to_owned()));
        }
        Some(())
    }
}

/// The summary of a package. Without `-v` it looks the same whether its tests passed, were skipped or never began.
fn package(line: &str, is_quiet: bool, events: &mut Vec<TestEvent>) -> Option<()> {
    let (word, rest) = line.split_once('\t')?;
    if let ("FAIL", Some((name, why @ ("[build failed]" | "[setup failed]")))) =
        (word, rest.split_once(' '))
    {
        events.push(TestEvent::StoppedEarly);
        events.push(TestEvent::failed(name));
        events.push(TestEvent::message(name, why.trim_matches(['[', ']'])));
        events.push(TestEvent::END);
        return Some(());
    }
    let (name, time) =
        rest.split_once('\t').filter(|_| ["ok  ", "?   ", "FAIL"].contains(&word))?;
    let has_tests = !time.contains("[no test");
    if has_tests && time.starts_with("(cached)") {
        events.push(TestEvent::Omitted(format!(
            "Go did not run the tests of `{}`, because it had cached their result: pass `-count=1`",
            brief(name)
        )));
    }
    if is_quiet && has_tests {
        events.push(TestEvent::Implied(Evidence::Ambiguous));
    }
    events.push(TestEvent::PackageEnded(name.to_owned()));
    events.push(TestEvent::END);
    Some(())
}

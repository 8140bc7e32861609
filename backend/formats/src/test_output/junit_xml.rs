//! JUnit XML, which most runners can write. A `flakyFailure` passed when it was repeated, so it is a pass.
//!
//! A suite fails like a test if it has an error of its own, or counts more failures than it lists. Its count of tests
//! matters only if it lists none, because some runners count assertions or subtests there.

use super::events::TestEvent;
use super::node::is_file;
use super::scope::{Namesakes, Scope};
use super::words::seconds;
use chaos_node::Nanos;
use chaos_plan::facts::notes::TestOutcome::{self, Failed, Passed, Skipped};
use jiff::Timestamp;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use std::ops::RangeInclusive;

struct Case {
    name: String,
    file: Option<String>,
    /// Node.js gives each test the class `test`.
    is_of_node: bool,
    /// Its failure is expected.
    is_todo: bool,
    outcome: TestOutcome,
    time: Option<Nanos>,
    message: Option<String>,
}

#[derive(Clone, Copy, Default)]
struct Counts {
    tests: usize,
    failures: usize,
}

struct Suite {
    /// Empty for the root of several suites.
    name: String,
    declared: Counts,
    /// The counts of the report when the suite began.
    before: Counts,
    error: Option<String>,
}

#[derive(Default)]
struct Parser {
    events: Vec<TestEvent>,
    suites: Vec<Suite>,
    case: Option<Case>,
    seen: Counts,
    namesakes: Namesakes,
}

/// A document is in UTF-16 if its byte order mark or its first `<` is.
pub(super) fn decode(bytes: &[u8]) -> String {
    match bytes {
        [0xff, 0xfe, ..] | [b'<', 0, ..] => String::from_utf16le_lossy(bytes),
        [0xfe, 0xff, ..] | [0, b'<', ..] => String::from_utf16be_lossy(bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    }
}

/// Keeps the tests before an error, because a crash may cut the file off. `subject` names the report in a sentence.
/// `period` is when the command ran, in seconds since 1970.
pub(super) fn read(subject: &str, xml: &str, period: &RangeInclusive<i64>) -> Vec<TestEvent> {
    let mut reader = Reader::from_str(xml);
    reader.config_mut().expand_empty_elements = true;
    let (mut parser, mut depth, mut has_root) = (Parser::default(), 0_usize, false);
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) => {
                (depth, has_root) = (depth + 1, true);
                parser.start(&tag, period);
            }
            Ok(Event::End(tag)) => {
                depth = depth.saturating_sub(1);
                match tag.name().as_ref() {
                    "testcase" => parser.end_case(),
                    "testsuite" | "testsuites" => parser.end_suite(subject),
                    _ => {}
                }
            }
            Ok(Event::Eof) if depth == 0 && has_root => return parser.events,
            Ok(Event::Eof) | Err(_) => {
                parser.events.push(TestEvent::Omitted(format!(
"{subject} is cut off or malformed, so results may be missing: check what the runner writes there"
)));
                return parser.events;
            }
            Ok(_) => {}
        }
    }
}

impl Parser {
    fn start(&mut self, tag: &BytesStart<'_>, period: &RangeInclusive<i64>) {
        match (tag.name().as_ref(), &mut self.case) {
            ("testsuites", _) => self.start_suite(tag, String::new()),
            ("testsuite", _) => {
                self.events.extend(restored(tag, period));
                self.start_suite(tag, attribute(tag, "name").unwrap_or_default());
            }
            ("testcase", _) => self.case = Some(Case::new(tag)),
            ("failure" | "error", case) => {
                self.seen.failures = self.seen.failures.saturating_add(1);
                let message = attribute(tag, "message").or_else(|| attribute(tag, "type"));
                match (case, self.suites.last_mut()) {
                    (Some(case), _) if case.outcome != Failed => {
                        (case.outcome, case.message) = (Failed, message);
                    }
                    (None, Some(suite)) if suite.error.is_none() => {
                        suite.error = Some(message.unwrap_or_default());
                    }
                    _ => {}
                }
            }
            ("flakyFailure" | "flakyError" | "rerunFailure" | "rerunError", _) => {
                self.seen.failures = self.seen.failures.saturating_add(1);
            }
            ("skipped", Some(case)) => {
                case.is_todo |= attribute(tag, "type").as_deref() == Some("todo");
                if case.outcome != Failed {
                    case.outcome = Skipped;
                }
            }
            _ => {}
        }
    }

    fn start_suite(&mut self, tag: &BytesStart<'_>, name: String) {
        let count =
            |name| attribute(tag, name).and_then(|text| text.parse().ok()).unwrap_or(0_usize);
        let declared = Counts {
            tests: count("tests")
                .saturating_sub(count("skipped"))
                .saturating_sub(count("disabled")),
            // One test may count as both.
            failures: count("failures").max(count("errors")),
        };
        self.suites.push(Suite { name, declared, before: self.seen, error: None });
    }

    fn scope(&self, file: Option<&str>) -> Scope {
        Scope::of(file.into_iter().chain(self.suites.iter().map(|suite| &*suite.name)))
    }

    fn end_case(&mut self) {
        let Some(case) = self.case.take() else { return };
        self.seen.tests += 1;
        let mut scope = self.scope(case.file.as_deref());
        if case.is_of_node {
            scope = self.namesakes.number(scope, &case.name);
        }
        let outcome = if case.is_todo { Skipped } else { case.outcome };
        self.events.extend([
            TestEvent::END,
            TestEvent::Entered(scope),
            TestEvent::finished(&case.name, outcome, case.time),
        ]);
        self.events.extend(case.message.map(|text| TestEvent::Message { name: case.name, text }));
    }

    fn end_suite(&mut self, subject: &str) {
        let Some(Suite { name, declared, before, mut error }) = self.suites.pop() else { return };
        let name = if name.is_empty() { "the test suite" } else { &name };
        let listed = self.seen.failures - before.failures;
        if declared.failures > listed {
            // The suites around it count the same failures.
            self.seen.failures = before.failures.saturating_add(declared.failures);
            error.get_or_insert(format!(
                "its report counts {} as failed, but lists {listed}",
                declared.failures
            ));
        }
        let is_empty = self.seen.tests == before.tests;
        if let Some(error) = error {
            self.events.extend([
                TestEvent::END,
                TestEvent::Entered(self.scope(None)),
                TestEvent::failed(name),
                TestEvent::message(name, &error),
            ]);
            if is_empty {
                self.events.push(TestEvent::StoppedEarly);
            }
        } else if is_empty && declared.tests > 0 {
            self.events.push(TestEvent::Omitted(format!(
"{subject} has a suite that counts tests but lists none: check what the runner writes there"
)));
        }
    }
}

impl Case {
    fn new(tag: &BytesStart<'_>) -> Case {
        let mut parts: Vec<_> =
            ["classname", "name"].into_iter().filter_map(|it| attribute(tag, it)).collect();
        // Runners without classes repeat the name.
        parts.dedup();
        // GoogleTest and CTest mark a disabled test only so.
        let is_disabled =
            matches!(attribute(tag, "status").as_deref(), Some("notrun" | "disabled"));
        // Node.js reports a file without a selected test so.
        let is_empty_file = matches!(&parts[..], [class, name] if class == "test" && is_file(name));
        Case {
            name: parts.join("."),
            file: attribute(tag, "file"),
            is_of_node: attribute(tag, "classname").as_deref() == Some("test"),
            is_todo: false,
            outcome: if is_disabled || is_empty_file { Skipped } else { Passed },
            time: attribute(tag, "time").and_then(|it| it.parse().ok()).map(seconds),
            message: None,
        }
    }
}

/// A build cache restores a report as a new file with the old date in it. A date without a time zone proves nothing.
fn restored(suite: &BytesStart<'_>, period: &RangeInclusive<i64>) -> Option<TestEvent> {
    let date: Timestamp = attribute(suite, "timestamp")?.parse().ok()?;
    // Gradle gives a suite that never started the date 0.
    if date.as_second() <= 0 || period.contains(&date.as_second()) {
        return None;
    }
    Some(TestEvent::Omitted(format!(
        "a JUnit XML report is dated {date}, when the command did not run: turn off the cache of your build tool"
    )))
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Option<String> {
    let value =
        tag.try_get_attribute(name).ok()??.normalized_value(XmlVersion::Implicit1_0).ok()?;
    (!value.is_empty()).then(|| value.into_owned())
}

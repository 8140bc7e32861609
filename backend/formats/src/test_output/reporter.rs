//! The JSON lines of the reporters that chaos adds to pytest, Jest, Vitest and Mocha.

use super::Runner;
use super::events::{Evidence, TestEvent};
use super::javascript::located;
use super::scope::Scope;
use super::words::seconds;
use chaos_plan::facts::notes::TestOutcome;
use chaos_text::text::without_colours;
use serde::Deserialize;

/// Without a name, the start or the end of the runner. Without an outcome, the start of a test.
#[derive(Deserialize)]
struct Line {
    runner: Runner,
    name: Option<String>,
    /// Instead of a name, `TEST/NAME`.
    subtest: Option<String>,
    outcome: Option<TestOutcome>,
    seconds: Option<f64>,
    message: Option<String>,
    /// The calls in the stack of a JavaScript error, innermost first.
    #[serde(default)]
    stack: Vec<String>,
    /// The file of a test whose name lacks it.
    file: Option<String>,
    /// At the end of the runner, whether it has left out tests.
    stopped_early: Option<bool>,
}

pub(super) fn read(line: &str) -> Option<(Runner, Vec<TestEvent>)> {
    let line: Line = serde_json::from_str(line).ok()?;
    // A file of `node --test` has exited. That says nothing about whether tests ran.
    if line.runner == Runner::Script && line.stopped_early == Some(true) {
        return Some((line.runner, vec![TestEvent::Identified, TestEvent::StoppedEarly]));
    }
    if let (Some(name), Some(outcome)) = (line.subtest, line.outcome) {
        return Some((line.runner, vec![TestEvent::Subtest(name, outcome)]));
    }
    // A reporter names every test, so none has run unless it says so.
    let mut events = vec![TestEvent::END];
    match (line.name, line.outcome) {
        (None, _) if line.runner == Runner::Script => {
            events.push(TestEvent::Implied(Evidence::SomeRan));
        }
        (None, _) => match line.stopped_early {
            None => events.push(TestEvent::Attached),
            Some(false) => events.push(TestEvent::Detached),
            Some(true) => {
                events.extend([TestEvent::Detached, TestEvent::StoppedEarly]);
                // The others cancel tests that have begun.
                if line.runner != Runner::Pytest {
                    events.push(TestEvent::Idle);
                }
            }
        },
        (Some(name), None) => events.push(TestEvent::Started(name)),
        (Some(name), Some(outcome)) => {
            events.push(TestEvent::Entered(Scope::of(line.file.as_deref())));
            events.push(TestEvent::finished(&name, outcome, line.seconds.map(seconds)));
            let message = without_colours(line.message.as_deref().unwrap_or_default());
            events.push(TestEvent::message(&name, &located(&message, &line.stack)));
        }
    }
    Some((line.runner, events))
}

//! The JSON lines of the reporters that chaos adds to pytest, Jest, Vitest and Mocha.

use super::Runner;
use super::results::{Results, seconds};
use crate::crash_reports::without_colours;
use crate::notes::TestOutcome;
use serde::Deserialize;
use std::collections::BTreeMap;

/// Without a name, the start of the runner. Without an outcome, the start of a test.
#[derive(Deserialize)]
struct Event {
    runner: Runner,
    name: Option<String>,
    outcome: Option<TestOutcome>,
    seconds: Option<f64>,
    message: Option<String>,
}

pub(super) fn read(line: &str, all: &mut BTreeMap<Runner, Results>) {
    let Ok(event) = serde_json::from_str::<Event>(line) else { return };
    let results = all.entry(event.runner).or_default();
    (results.is_identified, results.is_counted) = (true, true);
    match (event.name, event.outcome) {
        (None, _) => {}
        (Some(name), None) => results.begin(&name),
        (Some(name), Some(outcome)) => {
            results.end(&name, outcome, event.seconds.map(seconds));
            results.explain(&name, &without_colours(&event.message.unwrap_or_default()));
        }
    }
}

//! The message of a failed JavaScript test: the text of its error, after the source line that its stack names.
//!
//! Shrinking needs that line to distinguish two failures of one test.

use super::events::TestEvent;
use super::words::{LONGEST_MESSAGE, brief, number};
use chaos_logs::stack_trace::{Frame, javascript_frame};

#[derive(Default)]
pub(super) struct Thrown {
    test: String,
    text: String,
    /// Whether something else has followed the text.
    is_complete: bool,
    /// The innermost frame that is not in a library.
    place: Option<Frame>,
    /// Where the test is defined. It stands in if the error has no such frame, as after a timeout.
    pub(super) definition: Option<Frame>,
}

impl Thrown {
    pub(super) fn by(test: &str) -> Thrown {
        Thrown { test: test.to_owned(), ..Thrown::default() }
    }

    /// Reads the next line of the printed error. Returns the message so far, if it has changed.
    pub(super) fn line(&mut self, line: &str) -> Option<TestEvent> {
        let text = line.trim();
        // Vitest prints `❯ function file:line:column`.
        let call = text.strip_prefix("at ").or_else(|| text.strip_prefix("❯ ")?.rsplit(' ').next());
        if let Some(call) = call
            && (call.ends_with(')') || javascript_frame(call).is_some())
        {
            self.is_complete = true;
            return self.call(call);
        } else if text.is_empty() {
            return None;
        }
        self.is_complete |= is_excerpt(text)
            || (!line.starts_with(' ') && !self.text.is_empty())
            || self.text.len() >= LONGEST_MESSAGE;
        if self.is_complete {
            return None;
        }
        self.text = brief(&format!("{} {text}", self.text));
        Some(self.event())
    }

    /// The same for a call in its stack, without the `at`.
    pub(super) fn call(&mut self, call: &str) -> Option<TestEvent> {
        if self.place.is_some() {
            return None;
        }
        self.place = Some(own_frame(call)?);
        Some(self.event())
    }

    fn event(&self) -> TestEvent {
        let place = self.place.as_ref().or(self.definition.as_ref());
        TestEvent::revised(&self.test, &message(place, &self.text))
    }
}

fn own_frame(call: &str) -> Option<Frame> {
    javascript_frame(call).filter(|frame| !frame.is_in_library())
}

/// The message for an error whose stack is known apart from its text. Each of the `calls` lacks its `at`.
pub(super) fn located(text: &str, calls: &[String]) -> String {
    message(calls.iter().find_map(|call| own_frame(call)).as_ref(), text)
}

fn message(place: Option<&Frame>, text: &str) -> String {
    match place {
        Some(place) if text.is_empty() => place.to_string(),
        Some(place) => format!("{place}: {text}"),
        None => text.to_owned(),
    }
}

/// Whether a line quotes the source, as Jest does between the text and the stack: `> 13 | expect(…)`.
fn is_excerpt(line: &str) -> bool {
    let line = line.trim_start_matches(['>', ' ']);
    number(line).is_some()
        && line.trim_start_matches(|c: char| c.is_ascii_digit()).starts_with(" |")
}

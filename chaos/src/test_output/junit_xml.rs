//! JUnit XML, as Surefire and Gradle write it. A `flakyFailure` passed when it was repeated, so it is a pass.

use super::events::TestEvent;
use super::words::seconds;
use crate::notes::TestOutcome::{Failed, Passed, Skipped};
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};

/// Keeps the tests before an error, because a crash may cut the file off.
pub(super) fn read(xml: &str) -> Vec<TestEvent> {
    let mut events = Vec::new();
    let mut reader = Reader::from_str(xml);
    reader.config_mut().expand_empty_elements = true;
    let (mut name, mut outcome, mut time, mut message) = (String::new(), Passed, None, None);
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) => match tag.name().as_ref() {
                b"testcase" => {
                    let parts =
                        ["classname", "name"].into_iter().filter_map(|it| attribute(&tag, it));
                    name = parts.collect::<Vec<_>>().join(".");
                    time = attribute(&tag, "time").and_then(|it| it.parse().ok()).map(seconds);
                    (outcome, message) = (Passed, None);
                }
                b"failure" | b"error" if outcome != Failed => {
                    outcome = Failed;
                    message = attribute(&tag, "message").or_else(|| attribute(&tag, "type"));
                }
                b"skipped" if outcome != Failed => outcome = Skipped,
                _ => {}
            },
            Ok(Event::End(tag)) if tag.name().as_ref() == b"testcase" => {
                events.push(TestEvent::END);
                events.push(TestEvent::finished(&name, outcome, time));
                events.push(TestEvent::message(&name, message.as_deref().unwrap_or_default()));
            }
            Ok(Event::Eof) | Err(_) => return events,
            Ok(_) => {}
        }
    }
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Option<String> {
    let value =
        tag.try_get_attribute(name).ok()??.normalized_value(XmlVersion::Implicit1_0).ok()?;
    (!value.is_empty()).then(|| value.into_owned())
}

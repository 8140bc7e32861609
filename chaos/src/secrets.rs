//! Replaces known secrets by `***`, however they are escaped.
//!
//! Encoders disagree on which characters they escape, so each character of a secret is matched by itself: as it is,
//! percent-encoded, as in a form, escaped by backslashes (JSON, also nested, and quoted headers), or as an HTML
//! character reference.

use crate::diagnostic::Diagnostic;
use crate::facts::{Payload, Recorded};
use crate::notes::{
    CommandEnd, CommandFailure, CommandResult, Comparison, Exchange, LOGGED, Loss, Note,
    SuiteFailure, SuiteResult, TestResult,
};
use crate::plan::Plan;
use crate::probe::{Outcome, Probe};
use chaos_checker::EventType;
use chaos_node::Observation;
use regex_lite::Regex;
use serde_json::Value as Json;
use std::ops::Range;

pub const HIDDEN: &str = "***";
/// So many characters identify a secret at the end of a [shortened](crate::text::shortened) text.
const RECOGNIZED: usize = 8;
/// The characters that start an escape sequence.
const ESCAPES: [char; 4] = ['%', '+', '\\', '&'];

/// The text without these secrets. Those that overlap are hidden together.
pub fn hidden(text: &str, secrets: &[impl AsRef<str>]) -> String {
    replaced(text, places(text, secrets))
}

/// Where a text has these secrets.
pub(crate) fn places(text: &str, secrets: &[impl AsRef<str>]) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    for secret in secrets.iter().map(AsRef::as_ref) {
        let Some(first) = secret.chars().next() else { continue };
        for (start, _) in text.match_indices(|c| c == first || ESCAPES.contains(&c)) {
            if let Some(rest) = strip_secret(&text[start..], secret) {
                found.push(start..text.len() - rest.len());
            }
        }
    }
    found
}

/// The text without these parts. Their line breaks stay, so that the lines of a log keep their [times](crate::log_times).
pub fn replaced(text: &str, mut found: Vec<Range<usize>>) -> String {
    found.sort_by_key(|range| range.start);
    let (mut result, mut done) = (String::new(), 0);
    for range in found {
        if range.start >= done {
            result.extend([&text[done..range.start], HIDDEN]);
        }
        result.extend(text[range.start.max(done)..range.end.max(done)].matches('\n'));
        done = done.max(range.end);
    }
    result + &text[done..]
}

/// What follows a secret at the start of a text.
fn strip_secret<'t>(text: &'t str, secret: &str) -> Option<&'t str> {
    // There may be several, because `%25` is both an escaped `%` and a `%` before `25`.
    let mut rests = vec![text];
    for (matched, c) in secret.chars().enumerate() {
        let mut next: Vec<_> = rests.iter().flat_map(|rest| strip_char(rest, c)).collect();
        if next.is_empty() {
            return if matched < RECOGNIZED { None } else { rests.into_iter().find_map(ellipsis) };
        }
        next.sort_by_key(|rest| rest.len());
        next.dedup_by_key(|rest| rest.len());
        rests = next;
    }
    rests.first().copied()
}

/// The text from its `…` on, if only the start of an escape sequence precedes that.
fn ellipsis(text: &str) -> Option<&str> {
    let longest = if text.starts_with(ESCAPES) { r"\ud83d\ude00".len() } else { 1 };
    text.char_indices().take(longest).find(|(_, c)| *c == '…').map(|(at, _)| &text[at..])
}

/// What follows each spelling of a character at the start of a text.
fn strip_char(text: &str, c: char) -> Vec<&str> {
    let mut rests = Vec::from_iter(text.strip_prefix(c));
    match text.chars().next() {
        Some('+') if c == ' ' => rests.push(&text[1..]),
        Some('%') => rests.extend(
            c.encode_utf8(&mut [0; 4])
                .bytes()
                .try_fold(text, |rest, byte| strip_hex(rest.strip_prefix('%')?, 2, byte.into())),
        ),
        Some('&') => rests.extend(strip_reference(&text[1..], c)),
        Some('\\') => {
            let letter = match c {
                '\n' => 'n',
                '\r' => 'r',
                '\t' => 't',
                '\u{8}' => 'b',
                '\u{c}' => 'f',
                other => other,
            };
            for escape in [r"\", r"\\", r"\\\"] {
                rests.extend(text.strip_prefix(escape).and_then(|rest| rest.strip_prefix(letter)));
                rests.extend(c.encode_utf16(&mut [0; 2]).iter().try_fold(text, |rest, unit| {
                    strip_hex(rest.strip_prefix(escape)?.strip_prefix('u')?, 4, (*unit).into())
                }));
            }
        }
        _ => {}
    }
    rests
}

fn strip_hex(text: &str, digits: usize, number: u32) -> Option<&str> {
    let (start, rest) = text.split_at_checked(digits)?;
    (u32::from_str_radix(start, 16) == Ok(number)).then_some(rest)
}

/// `text` follows the `&` of an HTML character reference.
fn strip_reference(text: &str, c: char) -> Option<&str> {
    const NAMED: [(&str, char); 5] =
        [("amp", '&'), ("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\'')];
    let end = text.bytes().take("#x10ffff;".len()).position(|byte| byte == b';')?;
    let name = &text[..end];
    let number = name.strip_prefix('#').and_then(|digits| match digits.strip_prefix(['x', 'X']) {
        Some(hex) => u32::from_str_radix(hex, 16).ok(),
        None => digits.parse().ok(),
    });
    (number == Some(c.into()) || NAMED.contains(&(name, c))).then_some(&text[end + 1..])
}

/// Hides secrets in the logs, notes and errors of a run, before anything checks or stores it.
///
/// The verdict must not change. So the results of operations, promises and assertions stay, and so does a text that
/// a pattern of `refusals` or `never_logged` would match differently without its secret.
pub fn hide(recorded: &mut Recorded, plan: &Plan, secrets: &[String]) {
    if secrets.is_empty() {
        return;
    }
    let Recorded { execution, facts } = recorded;
    let replace = |text: &mut String, patterns: &[Regex]| {
        let new = hidden(text, secrets);
        if new != *text && patterns.iter().all(|it| it.is_match(text) == it.is_match(&new)) {
            *text = new;
        }
    };
    let refusals = plan.refusals.patterns(&plan.model).unwrap_or_default();
    let refusals: Vec<_> = refusals.into_iter().map(|(pattern, _)| pattern).collect();
    for event in &mut execution.history {
        if let Some(error) = &mut event.error {
            replace(error, if event.kind == EventType::Fail { &refusals } else { &[] });
        }
    }
    let never_logged = plan.invariants.iter().filter_map(|it| it.never_logged.as_deref());
    let never_logged: Vec<_> = never_logged.flat_map(Regex::new).collect();
    for traced in execution.trace.iter_mut().filter(|traced| traced.observation.stance().is_none())
    {
        let Observation::Note { topic, text } = &mut traced.observation else { continue };
        match serde_json::from_str(text) {
            _ if topic == LOGGED => replace(text, &never_logged),
            Ok(mut json) => {
                if hide_in_strings(&mut json, secrets) {
                    *text = json.to_string();
                }
            }
            Err(_) => replace(text, &[]),
        }
    }
    let mut texts = Vec::from_iter(&mut execution.trouble);
    for node in &mut execution.nodes {
        texts.push(&mut node.stderr);
        texts.extend(node.crashed.as_mut().map(|crash| &mut crash.last_words));
    }
    for fault in &mut execution.faults {
        texts.extend(fault.effect.iter_mut().chain([&mut fault.what]));
    }
    for (_, payload) in &mut facts.entries {
        hide_in_fact(payload, secrets);
    }
    for text in texts {
        replace(text, &[]);
    }
}

/// A secret may equal a name by which checks or the search identify something. Such names stay.
fn hide_in_fact(payload: &mut Payload, secrets: &[String]) {
    let mut texts = Vec::new();
    match payload {
        Payload::Samples(samples) => {
            for sample in samples.before.iter_mut().chain(&mut samples.after) {
                if let Outcome::Fails(reason) | Outcome::Refused { reason, .. } =
                    &mut sample.outcome
                {
                    texts.push(reason);
                }
                if let Probe::Test(name) = &mut sample.probe {
                    texts.push(name);
                }
            }
        }
        Payload::Note(Note::Test(TestResult { name, outcome: _, time: _ })) => texts.push(name),
        Payload::Note(Note::Diagnostic(Diagnostic::ClientRestarted { error })) => texts.push(error),
        Payload::Note(Note::Command(end)) => texts = texts_of_command(end, secrets),
        Payload::Note(Note::Comparison(Comparison { loss, operations: _ })) => {
            if let Some(Loss { probe, reason, node: _ }) = loss {
                texts.push(reason);
                if let Probe::Succeeds(name) | Probe::Process(name) | Probe::Test(name) = probe {
                    texts.push(name);
                }
            }
        }
        Payload::Note(Note::Exchange(Exchange { request, response, event: _ })) => {
            texts.push(request);
            texts.extend(response);
        }
        Payload::Note(Note::Suite(SuiteResult { excluded, failure, required: _ })) => {
            *excluded = excluded.iter().map(|test| hidden(test, secrets)).collect();
            if let Some(SuiteFailure { test, message, output }) = failure {
                texts.extend(test);
                texts.extend([message, output]);
            }
        }
        Payload::Note(
            Note::Assertion(_)
            | Note::Service(_)
            | Note::Diagnostic(_)
            | Note::Overdue(_)
            | Note::Stalled(_),
        )
        | Payload::MachineLog(_)
        | Payload::LogTimes(_) => {}
        // `Capture::add_to` hides its secrets.
        Payload::Capture(_) => {}
    }
    for text in texts {
        *text = hidden(text, secrets);
    }
}

/// Hides the secrets in the names of its tests, and returns its other texts.
fn texts_of_command<'a>(end: &'a mut CommandEnd, secrets: &[String]) -> Vec<&'a mut String> {
    let CommandEnd { command, result, subtests, client: _, is_setup: _ } = end;
    let mut texts = vec![command];
    hide_in_keys(subtests, secrets);
    match result {
        CommandResult::Failed(CommandFailure {
            kind,
            summary,
            output,
            others,
            stopped_early: _,
        }) => {
            texts.extend([kind, summary, output]);
            hide_in_keys(others, secrets);
            texts.extend(others.values_mut());
        }
        CommandResult::Inconclusive(reason) => texts.push(reason),
        CommandResult::Passed | CommandResult::Interrupted | CommandResult::Skipped => {}
    }
    texts
}

fn hide_in_keys<T>(tests: &mut std::collections::BTreeMap<String, T>, secrets: &[String]) {
    *tests = std::mem::take(tests)
        .into_iter()
        .map(|(name, value)| (hidden(&name, secrets), value))
        .collect();
}

/// Returns whether there was a secret. Numbers and keys stay, so that the note can still be read.
fn hide_in_strings(json: &mut Json, secrets: &[String]) -> bool {
    let either = |found, inner| hide_in_strings(inner, secrets) || found;
    match json {
        Json::String(text) => {
            let new = hidden(text, secrets);
            std::mem::replace(text, new) != *text
        }
        Json::Array(items) => items.iter_mut().fold(false, either),
        Json::Object(fields) => fields.values_mut().fold(false, either),
        Json::Null | Json::Bool(_) | Json::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::{hidden, hide};
    use crate::check::{Property, Status, check};
    use crate::facts::Recorded;
    use crate::notes::{self, Exchange, Note};
    use crate::plan::Plan;
    use crate::testing::{Clients, plan};
    use chaos_checker::{Budget, EventType};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    #[test]
    fn a_secret_is_hidden_in_each_encoding() {
        for spelling in [
            r#"a b/"é&%25"#,
            "a%20b%2F%22%C3%A9%26%2525",
            "a+b/%22%c3%a9%26%2525",
            r#"a b\/\"\u00e9\u0026%25"#,
            r#"a b/\\\"\\u00E9&%25"#,
            r#"a b/\"%C3%A9&%25"#,
            "a b&#x2F;&quot;&#233;&amp;%25",
        ] {
            assert_eq!(
                hidden(&format!("a={spelling}&b"), &[r#"a b/"é&%25"#]),
                "a=***&b",
                "{spelling}"
            );
        }
    }

    #[test]
    fn no_part_stays_of_secrets_that_overlap_or_were_cut() {
        let secrets = ["", "0123", "0123456789/a", "9/abc"];
        assert_eq!(hidden("<0123456789/abc>", &secrets), "<***>");
        assert_eq!(hidden("012345678… 0123456789%2…", &secrets), "***… ***…");
        assert_eq!(hidden("012… 9/ab %é \\ &", &secrets), "012… 9/ab %é \\ &");
    }

    #[test]
    fn a_note_stays_readable() {
        let request = "GET /12345678".to_owned();
        let note = Note::Exchange(Exchange { event: 12_345_678, request, response: None });
        let mut execution = notes::execution(&[note]);
        hide(&mut execution, &plan(), &["12345678".to_owned()]);
        assert_eq!(Exchange::all(&execution)[&12_345_678].request, "GET /***");
    }

    #[test]
    fn a_refusal_keeps_its_verdict() {
        for (pattern, status, stored) in [
            ("is full", Status::Valid, "*** is full"),
            ("is empty", Status::Invalid, "*** is full"),
            (r"\d is full", Status::Valid, "tenant-17 is full"),
        ] {
            let refusals = serde_json::from_value(json!({ pattern: "transient" })).unwrap();
            let plan = Plan { checks: vec![Property::REFUSALS], refusals, ..plan() };
            let mut execution = Recorded::from(Clients::execution(|clients| {
                clients.did(0, (1, 2), ("put", "x", 1.into()), Err(EventType::Fail));
            }));
            execution.history[1].error = Some("tenant-17 is full".to_owned());
            hide(&mut execution, &plan, &["tenant-17".to_owned()]);
            assert_eq!(Status::of(&check(&plan, &execution, &Budget::default())), status);
            assert_eq!(execution.history[1].error.as_deref(), Some(stored));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_secret_is_hidden_in_nested_json(secret in r#"X[\x00-~é😀"\\%]{0,12}X"#) {
            let once = json!(secret).to_string();
            prop_assert_eq!(hidden(&once, &[&secret]), r#""***""#);
            prop_assert_eq!(hidden(&json!(once).to_string(), &[&secret]), r#""\"***\"""#);
        }
    }
}

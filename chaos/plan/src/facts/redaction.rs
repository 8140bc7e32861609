//! Removes [secrets](chaos_text::secrets) from a recorded run.

use crate::diagnostic::Diagnostic;
use crate::facts::notes::{
    CommandEnd, CommandFailure, CommandResult, Comparison, Exchange, Hit, LOGGED, Loss, Note,
    SuiteFailure, SuiteResult, TestResult,
};
use crate::facts::probe::{Outcome, Probe};
use crate::facts::{Payload, Recorded};
use crate::plan::Plan;
use chaos_checker::EventType;
use chaos_node::Observation;
use chaos_property::ScriptEnd;
use chaos_text::secrets::Secrets;
use regex_lite::Regex;
use serde_json::Value as Json;

/// Hides secrets in the logs, notes and errors of a run, before anything checks or stores it.
///
/// The verdict must not change. So the results of operations, promises and the names of assertions stay, and so does a text that
/// a pattern of `refusals` or `never_logged` would match differently without its secret.
pub fn hide_secrets(recorded: &mut Recorded, plan: &Plan, secrets: &[String]) {
    if secrets.is_empty() {
        return;
    }
    for record in &mut recorded.facts.listings {
        record.listing.hide_secrets(secrets);
    }
    let secrets = &Secrets::new(secrets);
    let Recorded { execution, facts } = recorded;
    let replace = |text: &mut String, patterns: &[Regex]| {
        let new = secrets.hidden(text);
        if new != *text && patterns.iter().all(|it| it.is_match(text) == it.is_match(&new)) {
            *text = new;
        }
    };
    let refusals = plan.oracle.refusals.patterns(&plan.oracle.model).unwrap_or_default();
    let refusals: Vec<_> = refusals.into_iter().map(|(pattern, _)| pattern).collect();
    for event in &mut execution.history {
        if let Some(error) = &mut event.error {
            replace(error, if event.kind == EventType::Fail { &refusals } else { &[] });
        }
    }
    let never_logged = plan.oracle.invariants.iter().filter_map(|it| it.never_logged.as_deref());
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
    match &mut execution.script {
        Some(ScriptEnd::Failed(failure)) => {
            texts.extend([&mut failure.expected, &mut failure.seen]);
        }
        Some(ScriptEnd::Unseen(why)) => texts.push(why),
        Some(ScriptEnd::Passed) | None => {}
    }
    for message in execution.messages.iter_mut().flat_map(|messages| &mut messages.sent) {
        texts.extend(&mut message.text);
    }
    for (_, payload) in &mut facts.entries {
        hide_in_fact(payload, secrets);
    }
    for text in texts {
        replace(text, &[]);
    }
}

/// A secret may equal a name by which checks or the search identify something. Such names stay.
fn hide_in_fact(payload: &mut Payload, secrets: &Secrets) {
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
        Payload::Note(Note::Diagnostic(diagnostic)) => hide_in_diagnostic(diagnostic, secrets),
        Payload::Note(Note::Assertion(Hit { details, assertion: _, holds: _ })) => {
            texts.push(details);
        }
        Payload::Note(Note::Command(end)) => texts = texts_of_command(end, secrets),
        Payload::Note(Note::Comparison(Comparison { loss, operations: _ })) => {
            if let Some(Loss { probe, reason, node: _ }) = loss {
                texts.push(reason);
                if let Probe::Succeeds(name)
                | Probe::Reliable(name)
                | Probe::Process(name)
                | Probe::Test(name) = probe
                {
                    texts.push(name);
                }
            }
        }
        Payload::Note(Note::Exchange(Exchange { request, response, event: _ })) => {
            texts.push(request);
            texts.extend(response);
        }
        Payload::Note(Note::Suite(SuiteResult { excluded, failure, required: _ })) => {
            *excluded = excluded.iter().map(|test| secrets.hidden(test)).collect();
            if let Some(SuiteFailure { test, message, output }) = failure {
                texts.extend(test);
                texts.extend([message, output]);
            }
        }
        Payload::Note(
            Note::Service(_)
            | Note::Overdue(_)
            | Note::Decided(_)
            | Note::ClientHung(_)
            | Note::Stalled(_),
        )
        | Payload::MachineLog(_)
        | Payload::LogTimes(_) => {}
        // `Capture::add_to` hides its secrets.
        Payload::Capture(_) => {}
    }
    for text in texts {
        *text = secrets.hidden(text);
    }
}

fn hide_in_diagnostic(diagnostic: &mut Diagnostic, secrets: &Secrets) {
    if let Ok(mut json) = serde_json::to_value(&*diagnostic)
        && hide_in_strings(&mut json, secrets)
        && let Ok(hidden) = serde_json::from_value(json)
    {
        *diagnostic = hidden;
    }
}

/// Hides the secrets in the names of its tests, and returns its other texts.
fn texts_of_command<'a>(end: &'a mut CommandEnd, secrets: &Secrets) -> Vec<&'a mut String> {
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

fn hide_in_keys<T>(tests: &mut std::collections::BTreeMap<String, T>, secrets: &Secrets) {
    *tests = std::mem::take(tests)
        .into_iter()
        .map(|(name, value)| (secrets.hidden(&name), value))
        .collect();
}

/// Returns whether there was a secret. Numbers and keys stay, so that the note can still be read.
fn hide_in_strings(json: &mut Json, secrets: &Secrets) -> bool {
    let either = |found, inner| hide_in_strings(inner, secrets) || found;
    match json {
        Json::String(text) => {
            let new = secrets.hidden(text);
            std::mem::replace(text, new) != *text
        }
        Json::Array(items) => items.iter_mut().fold(false, either),
        Json::Object(fields) => fields.values_mut().fold(false, either),
        Json::Null | Json::Bool(_) | Json::Number(_) => false,
    }
}

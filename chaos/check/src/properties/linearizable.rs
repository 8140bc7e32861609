//! Linearizability (Herlihy & Wing 1990): the operations could have happened one at a time, each at
//! some instant between its call and its return. The `chaos-checker` crate decides it.

#[allow(clippy::disallowed_methods, reason = "an edge: it runs a program of the user's")]
mod program;
pub(crate) mod refused_write;
mod stored;

pub use program::ModelProgram;

use super::refusals::as_reads;
use super::wrong_read;
use chaos_checker::{
    Budget, Cause, Event, EventType, History, Kind, Operation, Retold, Verdict as Checked,
};
use chaos_client::Completion;
use chaos_consensus::evidence::noted;
use chaos_node::Nanos;
use chaos_plan::plan::is_model_program;
use chaos_property::{Definition, Evidence, Execution, Run, Terms, Verdict};
use refused_write::RefusedWrite;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) static PROPERTY: Definition = Definition {
    name: "linearizable",
    about: "every key behaves as if operations happened one at a time",
    demands: "Every operation must seem to take effect once, at one instant between its call and \
        its return. So every response must fit all operations that were acknowledged before its \
        call.",
    source: "Herlihy & Wing 1990",
    timed: false,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    check_events(run, &as_reads(&run.execution.history, run.terms.model))
}

/// Checks these events in place of the run's history.
pub(crate) fn check_events(run: &Run<'_>, events: &[Event]) -> Verdict {
    match decide(&run.terms, events, run.budget) {
        Ok(Checked::Valid(valid)) if valid.operations == 0 => {
            Verdict::Unknown("no client operation returned anything to check".to_owned())
        }
        Ok(Checked::Valid(_)) => Verdict::Valid,
        Ok(Checked::Unknown(unknown)) => Verdict::Unknown(unknown.to_string()),
        Ok(Checked::Invalid(violation)) => {
            let mut evidence = evidence(&violation, &run.terms, events);
            evidence.flaw = stored::flaw_without_owners(run, events).unwrap_or(evidence.flaw);
            evidence.summary = wrong_read::summary(run, &evidence).unwrap_or(evidence.summary);
            let mut evidence = explained(evidence, run.execution);
            let operations = &run.timeline.operations;
            if let Some(refused) = RefusedWrite::behind(run.terms.model, operations, &evidence) {
                refused.restate(&mut evidence);
            }
            Verdict::Invalid(Box::new(evidence))
        }
        Err(reason) => Verdict::Unknown(reason),
    }
}

/// Fails if the history is malformed or the model cannot read it.
fn decide(terms: &Terms<'_>, events: &[Event], budget: &Budget<'_>) -> Result<Checked, String> {
    if is_model_program(terms.model) {
        return ModelProgram::start(terms.model)?.check(&operations(terms, events)?, budget);
    }
    let (kind, history) = history(terms, events)?;
    kind.check(&history, budget).map_err(|error| error.to_string())
}

pub(crate) fn history(terms: &Terms<'_>, events: &[Event]) -> Result<(Kind, History), String> {
    Ok((terms.model.parse().map_err(|error| format!("{error}"))?, operations(terms, events)?))
}

fn operations(terms: &Terms<'_>, events: &[Event]) -> Result<History, String> {
    History::from_events(modelled(terms, events).map(bare)).map_err(|error| error.to_string())
}

/// The events of the operations that the model knows.
fn modelled<'a>(
    terms: &Terms<'a>,
    events: &'a [Event],
) -> impl Iterator<Item = &'a Event> + use<'a> {
    let unmodelled = terms.unmodelled;
    events.iter().filter(|event| !unmodelled.contains(&event.f))
}

/// A copy of the event without the fields that the checker ignores.
fn bare(event: &Event) -> Event {
    let (f, key, value) = (event.f.clone(), event.key.clone(), event.value.clone());
    Event { f, key, value, error: None, node: None, ..*event }
}

/// Explains the violation of a history at length, for a page: how far each order of its operations
/// gets, with the indexes of the events that call them. `None` if there is no violation or the
/// explanation takes too long.
pub fn retold(terms: &Terms<'_>, execution: &Execution) -> Option<(Vec<u64>, Retold)> {
    let events = &as_reads(&execution.history, terms.model);
    let budget = Budget { configurations: 100_000, ..Budget::default() };
    let program = if is_model_program(terms.model) {
        Some(ModelProgram::running(terms.model)?)
    } else {
        None
    };
    let Ok(Checked::Invalid(violation)) = decide(terms, events, &budget) else { return None };
    let (history, key) = (operations(terms, events).ok()?, violation.key.as_ref());
    let retold = match program {
        Some(program) => program.retell(&history, key, &budget)?,
        None => terms.model.parse::<Kind>().ok()?.retell(&history, key, &budget).ok()??,
    };
    let known: Vec<&Event> = modelled(terms, events).collect();
    let calls = retold.operations.iter().map(|operation| index(&known, operation.invoke_index));
    Some((calls.collect::<Option<Vec<u64>>>()?, retold))
}

/// The index in the execution of an event of the modelled history.
fn index(known: &[&Event], place: u64) -> Option<u64> {
    known.get(usize::try_from(place).ok()?).map(|event| event.index)
}

fn evidence(violation: &chaos_checker::Violation, terms: &Terms<'_>, events: &[Event]) -> Evidence {
    let wrong = std::iter::once(&violation.operation);
    let operations = violation.ending.operations.iter().chain(wrong);
    let places = |operation: &Operation| {
        std::iter::once(operation.invoke_index).chain(operation.complete_index)
    };
    let places: BTreeSet<u64> = operations.flat_map(places).collect();
    let known: Vec<&Event> = modelled(terms, events).collect();
    let flaw = match violation.cause {
        Cause::Stale => "stale-or-lost-value",
        Cause::Unwritten => "value-never-written",
        Cause::Impossible => "impossible-result",
    };
    Evidence {
        flaw: flaw.to_owned(),
        summary: violation.sentence.clone(),
        time: violation.operation.ret.map(|time| Nanos(time.0)),
        story: violation.to_string().lines().skip(1).map(str::to_owned).collect(),
        events: places.into_iter().filter_map(|place| index(&known, place)).collect(),
        start: Some(violation.ending.start.clone()),
        ..Evidence::default()
    }
}

/// Adds what the history alone does not show: which of its reads were refusals, and which of its writes were
/// sent more than once.
fn explained(mut evidence: Evidence, execution: &Execution) -> Evidence {
    let involved =
        execution.history.iter().filter(|it| evidence.events.binary_search(&it.index).is_ok());
    let ends: BTreeMap<u64, &Event> =
        involved.filter(|it| it.kind != EventType::Invoke).map(|it| (it.time.0, it)).collect();
    let blamed = evidence.time.and_then(|time| ends.get(&time.0));
    if let Some(Event { kind: EventType::Fail, f, error: Some(reason), .. }) = blamed {
        evidence.flaw = "wrong-refusal".to_owned();
        evidence.summary = format!("`{f}` was refused with `{reason}`, as if {}", evidence.summary);
    }
    if let Some(Event { node: Some(node), process, index, .. }) = blamed
        && execution.nodes.len() > 1
    {
        let call = execution.history.iter().rfind(|it| it.process == *process && it.index < *index);
        let called = call.map(|it| Nanos(it.time.0));
        let is_final = execution.phases.healed.is_some() && called >= execution.phases.healed;
        evidence.summary +=
            &format!(" (served by {node}{})", if is_final { ", after the faults" } else { "" });
    }
    let notes = execution.trace.iter().filter(|traced| ends.contains_key(&traced.time.0));
    evidence.facts.extend(notes.filter_map(|traced| noted(traced, Completion::RETRY)));
    evidence
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Clients, invalid, is_unknown, is_valid, judge, plan};
    use chaos_checker::{EventType, Value};
    use chaos_node::Nanos;
    use chaos_property::{Evidence, Verdict};

    fn judged(script: impl FnOnce(&mut Clients)) -> Verdict {
        judge(&PROPERTY, &plan(), &Clients::execution(script))
    }

    fn stale_read() -> Evidence {
        invalid(judged(|clients| {
            clients
                .did(0, (10, 20), ("put", "x", 1.into()), Ok(Value::Nil))
                .did(1, (25, 28), ("put", "y", 5.into()), Ok(Value::Nil))
                .did(0, (30, 40), ("put", "x", 2.into()), Ok(Value::Nil))
                .did(2, (50, 60), ("get", "x", Value::Nil), Ok(1.into()));
        }))
    }

    #[test]
    fn a_right_history_with_unknown_outcomes_is_fine() {
        is_valid(&judged(|clients| {
            clients
                .did(0, (10, 20), ("put", "x", 1.into()), Ok(Value::Nil))
                .did(0, (30, 40), ("put", "x", 2.into()), Err(EventType::Info))
                .did(1, (50, 60), ("get", "x", Value::Nil), Ok(1.into()))
                .did(1, (70, 80), ("get", "x", Value::Nil), Ok(2.into()));
        }));
    }

    #[test]
    fn a_stale_read_is_a_violation_with_a_sentence_a_story_and_events() {
        let violation = stale_read();
        assert!(!violation.summary.is_empty() && !violation.story.is_empty());
        assert!(!violation.events.is_empty() && violation.time.is_some());
        assert!(!violation.events.contains(&2), "the put of y has nothing to do with it");
    }

    #[test]
    fn a_stale_read_is_named_with_the_events_that_suffice() {
        let violation = stale_read();
        assert!(violation.summary.starts_with("get x by client 2 returned 1 at 0.060 s"));
        assert_eq!(violation.time, Some(Nanos::from_millis(60)));
        assert_eq!(
            (violation.start.as_deref(), &violation.events[..]),
            (Some("1"), &[4, 5, 6, 7][..])
        );
    }

    #[test]
    fn stale_and_invented_values_are_different_flaws() {
        let read = |found: Value| {
            let violation = invalid(judged(|clients| {
                clients.did(0, (10, 20), ("put", "x", 1.into()), Ok(Value::Nil)).did(
                    1,
                    (30, 40),
                    ("get", "x", Value::Nil),
                    Ok(found),
                );
            }));
            violation.flaw
        };
        assert_eq!(read(Value::Nil), "stale-or-lost-value");
        assert_eq!(read(7.into()), "value-never-written");
        assert_eq!(stale_read().flaw, "stale-or-lost-value");
    }

    #[test]
    fn what_cannot_be_judged_is_unknown() {
        is_unknown(&judged(|_| {}), "no client operation returned anything to check");
        let strange = judged(|clients| {
            clients.did(0, (1, 2), ("pop", "x", Value::Nil), Ok(Value::Nil));
        });
        assert!(matches!(strange, Verdict::Unknown(_)));
        let dishonest = judged(|clients| {
            clients.did(0, (1, 20), ("get", "x", Value::Nil), Ok(Value::Nil));
            clients.did(0, (5, 10), ("get", "x", Value::Nil), Ok(Value::Nil));
        });
        assert!(matches!(dishonest, Verdict::Unknown(_)));
    }
}

//! A refusal that names the state is a read: "no such key" says that the key had no value at some instant
//! of the operation. So it must fit the model like any other response.
//!
//! `linearizable` knows one such reason for each model. A workload's `refusals` list all reasons, each with its
//! [`Claim`], and then any other reason is a violation.

use super::flaws::ranked;
use super::linearizable::check_events;
use chaos_checker::{Event, EventType, Value};
use chaos_client::GaveUp;
use chaos_node::{Nanos, is_compare_and_set};
use chaos_plan::plan::refusals::{Claim, Refusals, read_of};
use chaos_property::{Definition, Evidence, Operation, Run, Verdict};
use chaos_text::text::shortened;
use std::borrow::Cow;
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "refusals",
    about: "each refusal has a known reason, and that reason holds",
    demands: "A node may refuse an operation only for a reason that the workload's `refusals` list. What the \
        reason claims, such as an absent key, must fit the history.",
    source: "",
    timed: false,
    check: |_| Verdict::Unknown("the workload has no `refusals`".to_owned()),
};

/// The claims of refusals, by the index of the event that ends each.
type Claims = BTreeMap<u64, Claim>;

pub(crate) fn verdicts(refusals: &Refusals, run: &Run<'_>) -> Vec<Verdict> {
    let mut refused =
        run.timeline.operations.iter().filter_map(|it| Some((it, reason(it.end?)?))).peekable();
    if refused.peek().is_none() {
        return Vec::new();
    }
    let patterns = match refusals.patterns(run.terms.model) {
        Ok(patterns) => patterns,
        Err(error) => return vec![Verdict::Unknown(error)],
    };
    let (mut claims, mut unexpected) = (Claims::new(), None);
    for (operation, reason) in refused {
        let applies =
            |claim: Claim| claim != Claim::Mismatch || is_compare_and_set(&operation.call.f);
        let found =
            patterns.iter().find(|(pattern, claim)| applies(*claim) && pattern.is_match(reason));
        let Some((_, claim)) = found else {
            unexpected.get_or_insert(operation);
            continue;
        };
        claims.extend(operation.end.map(|end| (end.index, *claim)));
    }
    let needless = idle(&run.timeline.operations, &claims).map(|operation| {
        let why = format!("although no other `{}` was in progress", operation.call.f);
        wrong(operation, "wrong-refusal", &why)
    });
    let unexpected = unexpected
        .map(|operation| wrong(operation, "unexpected-refusal", "which `refusals` does not list"));
    ranked([needless.unwrap_or_else(|| fit_the_model(run, &claims))].into_iter().chain(unexpected))
}

/// The reason that a node gave, if the event is a refusal.
fn reason(end: &Event) -> Option<&str> {
    if end.kind == EventType::Fail && GaveUp::of(end).is_none() {
        end.error.as_deref()
    } else {
        None
    }
}

fn wrong(operation: &Operation<'_>, flaw: &str, why: &str) -> Verdict {
    let (call, end) = (operation.call, operation.end.unwrap_or(operation.call));
    let reason = shortened(reason(end).unwrap_or_default(), 300);
    Verdict::Invalid(Box::new(Evidence {
        flaw: flaw.to_owned(),
        summary: format!(
            "`{}` by client {} was refused with `{reason}`, {why}",
            call.f, call.process
        ),
        time: Some(Nanos(end.time.0)),
        events: vec![call.index, end.index],
        ..Evidence::default()
    }))
}

/// The first operation that was refused as `busy` while no other one of its name can have been in progress.
/// One with an unknown outcome may be in progress for ever.
fn idle<'a>(operations: &'a [Operation<'a>], claims: &Claims) -> Option<&'a Operation<'a>> {
    let is_busy =
        |it: &&Operation<'_>| it.end.and_then(|end| claims.get(&end.index)) == Some(&Claim::Busy);
    // By name and in order of calls: each call, and the latest end up to it.
    let mut others: BTreeMap<&str, Vec<(u64, u64)>> = BTreeMap::new();
    for other in operations.iter().filter(|it| !is_busy(it)) {
        let end =
            other.end.filter(|end| end.kind != EventType::Info).map_or(u64::MAX, |end| end.index);
        let spans = others.entry(&other.call.f).or_default();
        spans.push((other.call.index, spans.last().map_or(end, |(_, latest)| end.max(*latest))));
    }
    operations.iter().filter(is_busy).find(|refused| {
        let spans = others.get(&*refused.call.f).map_or(&[][..], Vec::as_slice);
        let earlier =
            spans.partition_point(|(call, _)| refused.end.is_some_and(|end| *call < end.index));
        spans[..earlier].last().is_none_or(|(_, latest)| *latest < refused.call.index)
    })
}

fn fit_the_model(run: &Run<'_>, claims: &Claims) -> Verdict {
    let (history, model) = (&run.execution.history, run.terms.model);
    let Cow::Owned(events) = rewritten(history, model, |end| claims.get(&end.index).copied())
    else {
        return Verdict::Valid;
    };
    match check_events(run, &events) {
        Verdict::Invalid(_) if matches!(check_events(run, history), Verdict::Invalid(_)) => {
            Verdict::Unknown(
                "the history is not linearizable, even without its refusals".to_owned(),
            )
        }
        Verdict::Invalid(mut evidence) => {
            "wrong-refusal".clone_into(&mut evidence.flaw);
            Verdict::Invalid(evidence)
        }
        verdict => verdict,
    }
}

/// The history with reads in the place of refusals that have the model's own reason for an absent key.
pub(crate) fn as_reads<'a>(history: &'a [Event], model: &str) -> Cow<'a, [Event]> {
    let Some((_, absent)) = read_of(model) else { return Cow::Borrowed(history) };
    rewritten(history, model, |end| {
        reason(end)?.eq_ignore_ascii_case(absent).then_some(Claim::Absent)
    })
}

/// The history in which refusals that claim a state are operations that observe it.
fn rewritten<'a>(
    history: &'a [Event],
    model: &str,
    claim: impl Fn(&Event) -> Option<Claim>,
) -> Cow<'a, [Event]> {
    let mut changed = Cow::Borrowed(history);
    for (at, end) in history.iter().enumerate() {
        match (claim(end), read_of(model)) {
            (Some(Claim::Mismatch), _) => {
                let end = &mut changed.to_mut()[at];
                (end.kind, end.value) = (EventType::Ok, Value::Bool(false));
            }
            (Some(Claim::Absent), Some((read, _))) => {
                let call = history[..at].iter().rposition(|call| call.process == end.process);
                let Some(call) = call else { continue };
                for (place, kind) in [(call, EventType::Invoke), (at, EventType::Ok)] {
                    let event = &mut changed.to_mut()[place];
                    (event.kind, event.f, event.value) = (kind, read.to_owned(), Value::Nil);
                }
            }
            _ => {}
        }
    }
    changed
}

#[cfg(test)]
mod tests {
    use crate::properties::flaws::worst;
    use crate::testing::{Clients, invalid, is_valid, plan};
    use chaos_checker::{Budget, EventType, Value};
    use chaos_property::{Run, Timeline, Verdict};

    /// A put of 1 takes from 10 ms to 20 ms. Then this operation is refused.
    fn judged(
        put: Result<Value, EventType>,
        (f, value): (&str, Value),
        from: u64,
        reason: &str,
    ) -> Verdict {
        let mut execution = Clients::execution(|clients| {
            clients.did(0, (10, 20), ("put", "x", 1.into()), put);
            clients.did(1, (from, 40), (f, "x", value), Err(EventType::Fail));
        });
        execution.history.last_mut().unwrap().error = Some(reason.to_owned());
        let refusals = r#"{"gone": "absent", "differs": "mismatch", "^busy": "busy", "no leader": "transient"}"#;
        let (timeline, budget, plan) = (&Timeline::of(&execution), &Budget::default(), &plan());
        let run = Run { execution: &execution, timeline, terms: plan.terms(), budget };
        worst(super::verdicts(&serde_json::from_str(refusals).unwrap(), &run))
    }

    fn cas(from: i64) -> (&'static str, Value) {
        ("cas", Value::List(vec![from.into(), 9.into()].into()))
    }

    #[test]
    fn a_claim_must_hold_at_some_instant_of_the_operation() {
        for (operation, reason) in
            [(cas(1), "gone"), (cas(1), "it differs"), (("put", 2.into()), "busy")]
        {
            is_valid(&judged(Ok(Value::Nil), operation.clone(), 15, reason));
            is_valid(&judged(Err(EventType::Info), operation.clone(), 30, reason));
            let violation = invalid(judged(Ok(Value::Nil), operation, 30, reason));
            assert_eq!(violation.flaw, "wrong-refusal");
            assert!(
                violation.summary.contains(&format!("refused with `{reason}`")),
                "{}",
                violation.summary
            );
        }
        is_valid(&judged(Ok(Value::Nil), cas(2), 30, "it differs"));
    }

    #[test]
    fn only_listed_reasons_are_allowed() {
        let get = |reason| judged(Ok(Value::Nil), ("get", Value::Nil), 30, reason);
        is_valid(&get("no leader"));
        is_valid(&get("timed out: no connection to n1"));
        for reason in ["not busy", "it differs"] {
            assert_eq!(invalid(get(reason)).flaw, "unexpected-refusal");
        }
    }
}

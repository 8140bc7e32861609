//! Checks a counterexample as its reader would: with nothing but its own operations.

use std::collections::BTreeSet;

use chaos_checker::{Budget, Event, EventType, History, Kind, Nanos, Operation, Outcome};
use chaos_checker::{Value, Verdict, Violation};

/// Checks that the operations of a counterexample are not linearizable from the initial state, nor from any other value
/// if it claims that. They must also be wrong for the right reason: no single operation that it leaves out, such as the
/// write of a value that was read, gives them an order.
///
/// # Errors
/// What is wrong with the counterexample.
pub fn stands_by_itself(kind: Kind, whole: &History, violation: &Violation) -> Result<(), String> {
    let blamed = &violation.operation;
    let of_key =
        Vec::from_iter(whole.operations().iter().filter(|one| one.key == blamed.key).cloned());
    let mut values = BTreeSet::new();
    for one in &of_key {
        let pair = one.input.as_list().filter(|_| one.f == "cas");
        values.extend(pair.unwrap_or(std::slice::from_ref(&one.input)).iter().chain([&one.output]));
    }
    let mut starts = vec![None];
    if violation.is_for_any_start && kind.has_initial() {
        starts.extend(values.iter().copied().map(Some));
    }
    let has_order = |history: &History, start: Option<&Value>| {
        let verdict = match start {
            Some(start) => kind.check_from(start, history, &Budget::default()),
            None => kind.check(history, &Budget::default()),
        };
        !matches!(verdict, Ok(Verdict::Invalid(_)))
    };
    let shown = up_to(&violation.counterexample, blamed)?;
    if let Some(start) = starts.iter().find(|start| has_order(&shown, **start)) {
        return Err(format!("the counterexample has an order from {start:?}: {violation}"));
    }
    for other in of_key.iter().filter(|one| !violation.counterexample.contains(one)) {
        let more = [&violation.counterexample[..], std::slice::from_ref(other)].concat();
        if has_order(&up_to(&more, blamed)?, None) {
            let event = other.invoke_index;
            return Err(format!(
                "the counterexample has an order with {other} (event {event}): {violation}"
            ));
        }
    }
    Ok(())
}

/// The history of these operations up to the return of the blamed one.
fn up_to(operations: &[Operation], blamed: &Operation) -> Result<History, String> {
    let mut events = Vec::new();
    for (process, one) in (0..).zip(operations) {
        let event = |index, kind, value: &Value| Event {
            index,
            time: Nanos(0),
            process,
            kind,
            f: one.f.to_string(),
            key: one.key.clone(),
            value: value.clone(),
            error: None,
            node: None,
        };
        let is_over = one.outcome == Outcome::Ok && one.complete_index <= blamed.complete_index;
        // A `cas` that is known not to match changes nothing, unlike one of unknown outcome.
        let is_idle = !is_over && one.output == Value::Bool(false);
        if one.outcome != Outcome::Fail
            && !is_idle
            && Some(one.invoke_index) < blamed.complete_index
        {
            events.push(event(one.invoke_index, EventType::Invoke, &one.input));
            let end = one.complete_index.filter(|_| is_over);
            events.extend(end.map(|index| event(index, EventType::Ok, &one.output)));
        }
    }
    events.sort_by_key(|event| event.index);
    History::from_events(events).map_err(|error| error.to_string())
}

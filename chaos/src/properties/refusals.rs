//! A refusal that names the state is a read: "no such key" says that the key had no value at some instant
//! of the operation. So it must fit the model like any other answer.

use chaos_checker::{Event, EventType, Value};
use std::borrow::Cow;

/// For each model the reason of a refusal that means "nothing is there", and the read that says the same.
const ABSENT: [(&str, &str, &str); 2] =
    [("kv", "no such key", "get"), ("namespace", "no such file", "stat")];

/// The history with reads in the place of such refusals.
pub(super) fn as_reads<'a>(history: &'a [Event], model: &str) -> Cow<'a, [Event]> {
    let mut changed = Cow::Borrowed(history);
    let Some((_, reason, read)) = ABSENT.iter().find(|(known, ..)| *known == model) else {
        return changed;
    };
    let is_absent = |end: &Event| {
        end.kind == EventType::Fail
            && end.error.as_ref().is_some_and(|it| it.eq_ignore_ascii_case(reason))
    };
    for (at, end) in history.iter().enumerate().filter(|(_, end)| is_absent(end)) {
        let Some(call) = history[..at].iter().rposition(|call| call.process == end.process) else {
            continue;
        };
        for (place, kind) in [(call, EventType::Invoke), (at, EventType::Ok)] {
            let event = &mut changed.to_mut()[place];
            (event.kind, event.f, event.value) = (kind, (*read).to_owned(), Value::Nil);
        }
    }
    changed
}

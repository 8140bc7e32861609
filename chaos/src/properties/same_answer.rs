//! Echo: a node returns exactly what it got.

use chaos_property::{Definition, Run, Verdict};

pub(super) static PROPERTY: Definition = Definition {
    name: "same-answer",
    about: "nodes return what they get",
    demands: "The response to an `echo` must be what the client sent.",
    source: "Maelstrom, echo",
    timed: false,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    let mut answered = false;
    for echo in run.timeline.operations.iter().filter(|operation| operation.call.f == "echo") {
        let Some(end) = echo.ok() else { continue };
        answered = true;
        if end.value != echo.call.value {
            let node = end.node.as_deref().unwrap_or("a node");
            let summary = format!("{node} answered {} to `echo {}`", end.value, echo.call.value);
            return Verdict::contradicted("other-answer", summary, &[echo]);
        }
    }
    match answered {
        true => Verdict::Valid,
        false => Verdict::Unknown("no node responded to an `echo`".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Clients, invalid, is_unknown, is_valid, judge, plan};
    use chaos_checker::{EventType, Value};
    use chaos_property::Verdict;

    fn answered(answer: Result<Value, EventType>) -> Verdict {
        let execution = Clients::execution(|clients| {
            clients.did(0, (10, 20), ("echo", "", "hello".into()), answer).by(2);
        });
        judge(&PROPERTY, &plan(), &execution)
    }

    #[test]
    fn only_the_same_answer_is_right() {
        is_valid(&answered(Ok("hello".into())));
        let violation = invalid(answered(Ok("hullo".into())));
        assert_eq!(violation.summary, "n2 answered \"hullo\" to `echo \"hello\"`");
        is_unknown(&answered(Err(EventType::Info)), "no node responded to an `echo`");
    }
}

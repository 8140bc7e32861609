//! Echo: a node returns exactly what it got.

use super::last_reads::node;
use chaos_checker::maelstrom::guarantees::check_echoes;
use chaos_property::{Definition, Run, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "same-answer",
    about: "nodes return what they get",
    demands: "The response to an `echo` must be what the client sent.",
    source: "Maelstrom, echo",
    timed: false,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    let echoes = run.timeline.operations.iter().filter(|operation| operation.call.f == "echo");
    match check_echoes(echoes.filter_map(|it| Some((it, &it.call.value, &it.ok()?.value)))) {
        Ok(true) => Verdict::Valid,
        Ok(false) => Verdict::Unknown("no node responded to an `echo`".to_owned()),
        Err((echo, response)) => {
            let summary =
                format!("{} answered {response} to `echo {}`", node(echo), echo.call.value);
            Verdict::contradicted("other-answer", summary, &[echo])
        }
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

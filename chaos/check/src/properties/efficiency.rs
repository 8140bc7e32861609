//! Efficiency: a workload may limit how many messages nodes send to each other for an operation.

use chaos_checker::EventType;
use chaos_property::{Definition, Run, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "efficiency",
    about: "nodes send no more messages for an operation than stated",
    demands: "Nodes may exchange at most `messages_per_operation` messages per operation, on \
        average.",
    source: "",
    timed: false,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    let Some(messages) = run.execution.messages_sent() else {
        return Verdict::Unknown("the messages between these nodes are not known".to_owned());
    };
    let calls = run.execution.history.iter().filter(|event| event.kind == EventType::Invoke);
    let operations = calls.count() as u64;
    let Some(limit) = run.terms.messages_per_operation else {
        return Verdict::Unknown("the workload has no `messages_per_operation`".to_owned());
    };
    if operations == 0 {
        return Verdict::Unknown("clients did nothing".to_owned());
    }
    if messages <= operations.saturating_mul(u64::from(limit)) {
        return Verdict::Valid;
    }
    let each = messages as f64 / operations as f64;
    let summary = format!(
        "nodes sent {messages} messages for {operations} operations: {each:.1} for each one, {limit} are allowed"
    );
    Verdict::refuted("too-many-messages", summary, Vec::new())
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::check::{Costs, Property, Span};
    use crate::testing::{Clients, invalid, is_unknown, is_valid, judge, plan};
    use chaos_checker::{EventType, Value};
    use chaos_node::Nanos;
    use chaos_property::{Execution, Messages, Verdict};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    fn execution(messages: u64) -> Execution {
        let execution = Clients::execution(|clients| {
            let list = |values: &[i64]| Ok(Value::list(values.iter().map(|value| (*value).into())));
            clients.did(0, (10, 20), ("broadcast", "", 1.into()), Ok(Value::Nil));
            clients.did(0, (30, 35), ("read", "", Value::Nil), list(&[])).by(2);
            clients.did(0, (40, 70), ("read", "", Value::Nil), list(&[1])).by(2);
            clients.did(0, (80, 99), ("read", "", Value::Nil), Err(EventType::Info)).by(2);
        });
        Execution {
            messages: Some(Messages { left_out: messages, ..Messages::default() }),
            ..execution
        }
    }

    fn judged(messages: u64) -> Verdict {
        let mut plan = plan();
        plan.oracle.messages_per_operation = Some(2);
        judge(&PROPERTY, &plan, &execution(messages))
    }

    #[test]
    fn more_messages_than_allowed_are_counted() {
        is_valid(&judged(8));
        let wanted = "nodes sent 9 messages for 4 operations: 2.2 for each one, 2 are allowed";
        assert_eq!(invalid(judged(9)).summary, wanted);
        let silent = judge(&PROPERTY, &plan(), &Execution::default());
        is_unknown(&silent, "the messages between these nodes are not known");
    }

    #[test]
    fn costs_are_measured_from_the_history() {
        let mut plan = plan();
        assert_eq!(Costs::of(&plan, &execution(9)).unwrap().until_everywhere, None);
        plan.oracle.checks = Property::named("same-set").into_iter().collect();
        let costs = Costs::of(&plan, &execution(9)).unwrap();
        assert_eq!((costs.messages, costs.operations), (9, 4));
        assert_eq!(costs.latency, Span { median: MS(10), longest: MS(30) });
        let everywhere = Span { median: MS(10), longest: MS(10) };
        assert_eq!(costs.until_everywhere, Some(everywhere), "a read at 30 ms still lacked it");
    }
}

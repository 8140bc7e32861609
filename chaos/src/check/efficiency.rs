//! Efficiency: how many messages nodes send to each other for an operation, and how long clients wait. The
//! workload may limit the messages.

use super::same_set;
use super::settings::Setting;
use crate::plan::Plan;
use chaos_checker::EventType;
use chaos_node::Nanos;
use chaos_property::{Definition, Execution, Run, Timeline, Verdict};
use serde::{Deserialize, Serialize};

pub(super) static PROPERTY: Definition = Definition {
    name: "efficiency",
    about: "nodes send no more messages for an operation than stated",
    demands: "Nodes must not send each other more messages for an operation than the workload allows.",
    source: "",
    timed: false,
    check,
};

pub(super) static SETTING: Setting = Setting {
    key: "messages_per_operation",
    about: "The most messages that nodes may send to each other for an operation, on average. With this \
        key, the property `efficiency` is checked.",
    turns_on: Some(&PROPERTY),
    state: |terms, most| terms.messages_per_operation = Some(most),
};

/// What a run cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// Messages between nodes.
    pub messages: u64,
    /// Operations that clients began.
    pub operations: u64,
    /// How long successful operations took.
    pub latency: Span,
    /// How long it took until every node had a new value, as far as reads show it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_everywhere: Option<Span>,
}

/// Some times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub median: Nanos,
    pub longest: Nanos,
}

impl Span {
    /// `None` for no times.
    fn of(mut times: Vec<Nanos>) -> Option<Span> {
        times.sort_unstable();
        Some(Span { median: *times.get(times.len() / 2)?, longest: *times.last()? })
    }
}

impl Costs {
    /// `None` if the messages between nodes are unknown, or no operation succeeded.
    pub fn of(plan: &Plan, execution: &Execution) -> Option<Costs> {
        let messages = execution.messages_sent()?;
        let timeline = Timeline::of(execution);
        let took = timeline.operations.iter().filter_map(|operation| {
            Some(Nanos(operation.ok()?.time.0.saturating_sub(operation.call.time.0)))
        });
        Some(Costs {
            messages,
            operations: timeline.operations.len() as u64,
            latency: Span::of(took.collect())?,
            until_everywhere: plan
                .checks
                .iter()
                .any(|property| property.name() == same_set::PROPERTY.name)
                .then(|| Span::of(same_set::until_everywhere(&timeline)))
                .flatten(),
        })
    }
}

fn check(run: &Run<'_>) -> Verdict {
    let Some(messages) = run.execution.messages_sent() else {
        return Verdict::Unknown("the messages between these nodes are not known".to_owned());
    };
    let calls = run.execution.history.iter().filter(|event| event.kind == EventType::Invoke);
    let operations = calls.count() as u64;
    let Some(limit) = run.terms.messages_per_operation else { return Verdict::Valid };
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
    use super::{Costs, PROPERTY, Span};
    use crate::check::Property;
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
        plan.settings.0.insert(super::SETTING.key, 2);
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
        plan.checks = Property::named("same-set").into_iter().collect();
        let costs = Costs::of(&plan, &execution(9)).unwrap();
        assert_eq!((costs.messages, costs.operations), (9, 4));
        assert_eq!(costs.latency, Span { median: MS(10), longest: MS(30) });
        let everywhere = Span { median: MS(10), longest: MS(10) };
        assert_eq!(costs.until_everywhere, Some(everywhere), "a read at 30 ms still lacked it");
    }
}

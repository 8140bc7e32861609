//! The control run for a failure: the same operations from a single client, without faults.
//!
//! Few servers fail such a run. If one does, the workload file probably describes the server wrongly, and this module diagnoses the
//! error from the history.

use crate::properties::linearizable::refused_write::RefusedWrite;
use crate::properties::recovery::{last_responses, unresponsive};
use chaos_checker::Value;
use chaos_network::LinkParams;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::notes::Exchange;
use chaos_plan::facts::probe::{Outcome, Probe, Samples, Stage};
use chaos_plan::plan::{ClientPlan, Ending, Faults, Plan, PlannedOperation, Property};
use chaos_property::{Evidence, Operation, Timeline};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::fmt;

/// The smallest page size that is assumed. A list that stops growing below this length is unlikely to be paginated.
const SMALLEST_PAGE: usize = 5;

/// The plan that repeats a failed run without faults. Its one client stays with a node, to rule out replication lag.
pub fn plan(failed: &Plan, property: Property) -> Plan {
    let all = failed.load.clients.iter().flat_map(|client| &client.operations);
    let mut operations: Vec<_> =
        all.map(|it| PlannedOperation { first: None, stays: false, ..it.clone() }).collect();
    operations.sort_by_key(|operation| operation.at);
    let mut plan = without_faults(failed)
        .with_clients(vec![ClientPlan { operations }])
        .with_checks(vec![property]);
    if property != Property::RECOVERY {
        plan.baseline.operations.clear();
    }
    plan
}

/// A node responded, but did not serve the request.
pub struct Refusal {
    pub operation: String,
    pub status: Option<u16>,
    pub reason: String,
    /// The time since which the node has refused the operation.
    pub since: Nanos,
}

/// The refusal that keeps a run from recovering: that of an operation which succeeded before the faults, or else that of the last
/// final read. `None` if anything else stopped working too, apart from the visibility of the refused writes.
pub fn refusal(execution: &Recorded) -> Option<Refusal> {
    let [operations, last] = [Stage::Operations, Stage::Reads]
        .map(|stage| Samples::of(execution, stage).map(|(_, samples)| samples));
    let lost = operations.as_ref().map(|samples| (samples.began, samples.lost()));
    let (since, lost) = match lost {
        Some((since, lost)) if !lost.is_empty() => (since, lost),
        _ => last.as_ref().map(|last| (last.began, Vec::from_iter(&last.after)))?,
    };
    let mut first = None;
    for loss in lost {
        match (loss.probe.clone(), loss.outcome.clone()) {
            (
                Probe::Succeeds(operation) | Probe::Reliable(operation),
                Outcome::Refused { status, reason },
            ) => {
                first.get_or_insert(Refusal { operation, status, reason, since });
            }
            (Probe::ShowsWrites, _) => {}
            _ => return None,
        }
    }
    first
}

/// The same plan with no faults, no final test with nodes down, a default network, and no extra wait for recovery.
pub fn without_faults(plan: &Plan) -> Plan {
    let mut calm = plan.clone();
    (calm.schedule.faults, calm.schedule.ending) = (Faults::None, Ending::None);
    (calm.schedule.network, calm.schedule.wait.overtime) = (LinkParams::default(), None);
    calm
}

/// The likely reason why a re-execution without faults failed too. Mostly the workload describes the server wrongly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    ErrorInBody,
    /// The server paginates a list with this page size, and the client reads only the first page.
    Pages(usize),
    SharedObject,
    DefaultValue(Value),
    /// The server stops serving under load, even without faults.
    Exhausted,
    /// A node stops responding under load, even without faults.
    Hangs,
    RefusedWrite,
    Unclear,
}

impl Cause {
    /// The cause for a run without faults whose cluster was unavailable at the end.
    pub fn of_outage(execution: &Recorded) -> Cause {
        let is_silent = !unresponsive(&last_responses(execution)).is_empty();
        let has_crashed = execution.nodes.iter().any(|node| node.crashed.is_some());
        if is_silent && !has_crashed { Cause::Hangs } else { Cause::Exhausted }
    }
}

/// Why a failure also occurred in the control, a re-execution with one client and no faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosis {
    pub cause: Cause,
    /// The requests and responses of the suspected write and of the operation with the wrong result.
    pub exchanges: Vec<Exchange>,
}

/// Diagnoses a failure without faults. `None` if the write and the read went to two nodes, since replicas can diverge.
pub fn diagnose(plan: &Plan, execution: &Recorded, evidence: &Evidence) -> Option<Diagnosis> {
    let (operations, exchanges) = (Timeline::of(execution).operations, Exchange::all(execution));
    if let Some(RefusedWrite { write, read }) =
        RefusedWrite::behind(&plan.oracle.model, &operations, evidence)
    {
        let shown = [write, read].into_iter().filter_map(|one| exchanges.get(&one.end?.index));
        return Some(Diagnosis { cause: Cause::RefusedWrite, exchanges: shown.cloned().collect() });
    }
    let involved: Vec<_> =
        operations.iter().filter(|it| evidence.events.contains(&it.call.index)).collect();
    let wrong = *involved.last()?;
    // A duplicate delivery cannot be caused by a wrong description of a write or a read.
    if plan.oracle.checks == [Property::QUEUE_ONCE] {
        return None;
    }
    let is_write = |it: &&Operation<'_>| {
        (it.call.f != plan.load.read || plan.reads_in_transactions())
            && it.key() == wrong.key()
            && it.is_before(wrong)
    };
    let write =
        involved.iter().copied().rfind(is_write).or_else(|| operations.iter().rfind(is_write));
    let node = |it: &Operation<'_>| it.end?.node.as_ref()?.parse::<chaos_node::NodeId>().ok();
    if write.and_then(node).is_some_and(|other| Some(other) != node(wrong)) {
        return None;
    }
    let shown = write.into_iter().chain([wrong]);
    let exchanges: Vec<_> = shown.filter_map(|it| exchanges.get(&it.end?.index).cloned()).collect();
    let cause = match exchanges.iter().filter_map(|it| it.response.as_deref()).any(has_error) {
        true => Cause::ErrorInBody,
        false => cause(wrong, &operations).unwrap_or(Cause::Unclear),
    };
    Some(Diagnosis { cause, exchanges })
}

fn cause(wrong: &Operation<'_>, all: &[Operation<'_>]) -> Option<Cause> {
    let found = &wrong.ok()?.value;
    let values = found.as_list().unwrap_or(std::slice::from_ref(found));
    // For each value, whether it was written only to other keys.
    let mut is_elsewhere: FxHashMap<&Value, bool> = FxHashMap::default();
    for operation in all {
        let written = &operation.call.value;
        for value in written.as_list().unwrap_or(std::slice::from_ref(written)) {
            *is_elsewhere.entry(value).or_insert(true) &= operation.key() != wrong.key();
        }
    }
    for value in values.iter().filter(|value| matches!(value, Value::Text(_))) {
        // Clients write only numbers, which `append` concatenates, so a value without digits came from the server.
        let is_foreign = !value.to_string().contains(|c: char| c.is_ascii_digit());
        if is_foreign && found.as_list().is_none() {
            return Some(Cause::DefaultValue(value.clone()));
        } else if is_elsewhere.get(value) == Some(&true) {
            return Some(Cause::SharedObject);
        }
    }
    let longest = all.iter().filter_map(|it| Some(it.ok()?.value.as_list()?.len())).max()?;
    (wrong.call.f != chaos_node::BALANCES.f && values.len() == longest && longest >= SMALLEST_PAGE)
        .then_some(Cause::Pages(longest))
}

/// Whether the JSON of a response reports a failure in one of the usual ways.
fn has_error(response: &str) -> bool {
    let body = response.find('{').map_or("", |start| &response[start..]);
    let Ok(body) = serde_json::from_str::<Json>(body) else {
        // A long body is recorded truncated and does not parse, so search its text.
        return body.contains("\"errors\"") || body.contains("\"error\"");
    };
    let is_set = |it: &Json| {
        !(it.is_null() || it == false || it == "" || it.as_array().is_some_and(Vec::is_empty))
    };
    is_set(&body["error"])
        || is_set(&body["errors"])
        || body["ok"] == false
        || body["success"] == false
        || body["status"] == "error"
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::ErrorInBody => f.write_str(
                "the server reports an error in a response that counts as success, such as one with a 2xx status. Add \
                 a condition to `client`, such as `ok: { /errors: null }`",
            ),
            Cause::Pages(size) => write!(f, "the list has pages of {size}, and only the first is read. Add `next` to the rule, such as `next: /next`"),
            Cause::SharedObject => f.write_str("all keys are the same object. Put `${key}` into the requests, or set `keys: 1`"),
            Cause::DefaultValue(value) => write!(f, "the server returns the default value {value} instead of none. Check `value` and `missing`"),
            Cause::Exhausted => f.write_str("the load alone uses something up, such as a quota, a session or a pool that leaks"),
            Cause::Hangs => f.write_str("a node hangs under the load alone, so look for a deadlock or a call without a timeout"),
            Cause::RefusedWrite => f.write_str("a response that counts as a refusal also follows writes that take effect"),
            Cause::Unclear => f.write_str("the write and the read name different objects, or the server applies writes later"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Cause, Timeline, Value, cause, has_error};
    use crate::testing::Clients;

    /// One client writes 1 to 6 to `x` and 7 to `y`, and then reads `x`.
    fn after_reading(found: Value) -> Option<Cause> {
        let execution = Clients::execution(|clients| {
            for n in 1..=7 {
                let write = ("add", if n < 7 { "x" } else { "y" }, n.to_string().as_str().into());
                clients.did(0, (2 * n, 2 * n + 1), write, Ok(Value::Nil));
            }
            clients.did(0, (20, 21), ("read", "x", Value::Nil), Ok(found));
        });
        let all = Timeline::of(&execution).operations;
        cause(all.last().unwrap(), &all)
    }

    #[test]
    fn the_wrong_result_names_the_cause() {
        let first =
            |count: u8| Value::list((1..=count).map(|n| Value::from(n.to_string().as_str())));
        assert_eq!(after_reading(first(5)), Some(Cause::Pages(5)));
        assert_eq!(after_reading(first(7)), Some(Cause::SharedObject));
        assert_eq!(after_reading("none".into()), Some(Cause::DefaultValue("none".into())));
        assert_eq!(after_reading(first(2)), None);
        assert_eq!(after_reading("5".into()), None);
    }

    #[test]
    fn an_empty_error_is_none() {
        for body in [r#"{"errors": [{}]}"#, r#"{"ok": false}"#, r#"{"error": "a long te…"#] {
            assert!(has_error(&format!("200 {body}")), "{body}");
        }
        for body in [r#"{"errors": []}"#, r#"{"error": null, "ok": true}"#, "error", ""] {
            assert!(!has_error(&format!("200 {body}")), "{body}");
        }
    }
}

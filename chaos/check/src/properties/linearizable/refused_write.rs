//! Finds the refused write behind a value that no other write explains.
//!
//! A refusal promises that a write never takes effect, so the checker leaves that write out and sees a value from
//! nowhere. Either the server is wrong, or the workload counts a response as a refusal that is none.

use chaos_checker::{EventType, Value};
use chaos_client::GaveUp;
use chaos_consensus::evidence::At;
use chaos_node::{Nanos, is_compare_and_set};
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Plan;
use chaos_property::{Evidence, Operation, Timeline};
use chaos_text::text::{bare, shortened};
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// A write that failed, and the operation that saw its value.
pub(crate) struct RefusedWrite<'a> {
    pub(crate) write: Operation<'a>,
    pub(crate) read: Operation<'a>,
}

impl<'a> RefusedWrite<'a> {
    /// The one that the blamed operation of a violation saw.
    pub(crate) fn behind(
        model: &str,
        operations: &[Operation<'a>],
        evidence: &Evidence,
    ) -> Option<RefusedWrite<'a>> {
        // The sum of a counter does not show which increments it has.
        if !["kv", "set", "log"].contains(&model) {
            return None;
        }
        let read = *operations.iter().find(|read| {
            read.ok().is_some_and(|end| Some(Nanos(end.time.0)) == evidence.time)
                && evidence.events.contains(&read.call.index)
        })?;
        let sources = Sources::of(operations.iter().filter(|other| other.key() == read.key()));
        let write = sources.refused_in(&read).into_iter().next()?;
        Some(RefusedWrite { write, read })
    }

    /// Names the write and its response in the violation. The flaw stays, because stored regressions have it.
    pub(crate) fn restate(&self, evidence: &mut Evidence) {
        let RefusedWrite { write, read } = self;
        let (end, key) = (write.end.unwrap_or(write.call), bare(&write.key()));
        evidence.summary = format!(
            "{} {key} {} by client {} was refused at {}, but {} {key} by client {} found its value at {}. The refusal: {}",
            write.call.f,
            shortened(&write.call.value.to_string(), 80),
            write.call.process,
            At(Nanos(end.time.0)),
            read.call.f,
            read.call.process,
            At(evidence.time.unwrap_or_default()),
            shortened(end.error.as_deref().unwrap_or("no reason"), 300),
        );
        evidence.events.extend([write.call.index, end.index]);
        evidence.events.sort_unstable();
        evidence.events.dedup();
    }

    /// Names the key of the workload that made the write fail. `refused` ends an operation, and after `redirect` its
    /// client goes on until it gives up.
    pub(crate) fn advice(&self, plan: &Plan) -> String {
        let rules = plan.target.server().and_then(|server| server.http());
        let rule = rules.map(|rules| match self.write.end.and_then(GaveUp::of) {
            Some(_) => ("redirect", &rules.redirect),
            None => ("refused", &rules.refused),
        });
        match rule.filter(|(_, matchers)| matchers.iter().next().is_some()) {
            Some((key, _)) => {
                format!("The response matched `{key}`: narrow that rule, or fix the server")
            }
            None => {
                "A node must not refuse or redirect a write that may still take effect".to_owned()
            }
        }
    }
}

/// The execution in which each refused write whose value was seen has an unknown outcome. What that violates is another
/// failure.
pub(crate) fn without_refusals(execution: &Recorded) -> Recorded {
    let mut by_key = BTreeMap::<Value, Vec<Operation<'_>>>::new();
    for operation in Timeline::of(execution).operations {
        by_key.entry(operation.key()).or_default().push(operation);
    }
    let mut ends = BTreeSet::new();
    for operations in by_key.values() {
        let sources = Sources::of(operations.iter());
        let seen = operations.iter().flat_map(|read| sources.refused_in(read));
        ends.extend(seen.filter_map(|write| write.end).map(|end| end.index));
    }
    let mut changed = execution.clone();
    for event in changed.history.iter_mut().filter(|event| ends.contains(&event.index)) {
        event.kind = EventType::Info;
    }
    changed
}

/// A compare-and-set has the old value first.
pub(crate) fn written<'a>(write: &Operation<'a>) -> &'a Value {
    write.call.value.as_list().and_then(<[Value]>::last).unwrap_or(&write.call.value)
}

/// Whether it brings a value of its own into its key, if it takes effect.
fn adds_value(operation: &Operation<'_>) -> bool {
    let f = operation.call.f.as_str();
    (matches!(f, "put" | "append" | "add") || is_compare_and_set(f))
        && !written(operation).is_nil()
        && operation.ok().is_none_or(|end| end.value != Value::Bool(false))
}

/// What a successful read or compare-and-set found in its key.
fn seen<'a>(operation: &Operation<'a>) -> Option<&'a Value> {
    let (f, result) = (operation.call.f.as_str(), &operation.ok()?.value);
    if is_compare_and_set(f) && *result != Value::Bool(false) {
        return operation.call.value.as_list()?.first();
    }
    matches!(f, "get" | "read").then_some(result)
}

/// The values that were written to one key.
#[derive(Default)]
struct Sources<'a> {
    /// For a value that only failed writes have, the first of them.
    writes: FxHashMap<&'a Value, Option<Operation<'a>>>,
    /// The lengths of the texts among them, if the key has appends.
    lengths: BTreeSet<usize>,
}

impl<'a> Sources<'a> {
    fn of<'s>(operations: impl Iterator<Item = &'s Operation<'a>>) -> Sources<'a>
    where
        'a: 's,
    {
        let (mut sources, mut has_appends) = (Sources::default(), false);
        for write in operations.filter(|write| adds_value(write)) {
            let known = sources.writes.entry(written(write)).or_insert(Some(*write));
            if !write.failed() {
                *known = None;
            }
            has_appends |= write.call.f == "append";
            if let Value::Text(text) = written(write) {
                sources.lengths.extend(Some(text.len()).filter(|length| *length > 0));
            }
        }
        if !has_appends {
            sources.lengths.clear();
        }
        sources
    }

    /// The refused writes without which the operation could not have seen what it saw.
    fn refused_in(&self, read: &Operation<'_>) -> Vec<Operation<'a>> {
        let Some(found) = seen(read) else { return Vec::new() };
        let refused = |value: &Value| self.writes.get(value).copied().flatten();
        let mut all = match found {
            Value::List(elements) => elements.iter().filter_map(refused).collect(),
            Value::Text(text) if !self.lengths.is_empty() => self.refused_parts(text),
            value => Vec::from_iter(refused(value)),
        };
        all.retain(|write| !read.is_before(write));
        all
    }

    /// The fewest refused writes with which the written values add up to the text. One value may be the end of another.
    fn refused_parts(&self, text: &str) -> Vec<Operation<'a>> {
        let mut up_to: Vec<Option<Vec<Operation<'a>>>> = vec![None; text.len() + 1];
        up_to[0] = Some(Vec::new());
        for start in 0..text.len() {
            let Some(earlier) = up_to[start].take() else { continue };
            for end in self.lengths.iter().map(|length| start + length) {
                let part =
                    text.get(start..end).and_then(|part| self.writes.get(&Value::from(part)));
                let Some(write) = part else { continue };
                let refused = Vec::from_iter(earlier.iter().chain(write).copied());
                if up_to[end].as_ref().is_none_or(|known| refused.len() < known.len()) {
                    up_to[end] = Some(refused);
                }
            }
        }
        up_to.pop().flatten().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use crate::check::check;
    use crate::finding::{Case, Failure, Signature};
    use crate::properties::linearizable::PROPERTY;
    use crate::testing::{history, invalid, judge};
    use chaos_checker::{Budget, EventType};
    use chaos_plan::facts::Recorded;

    /// The summary of operations in turn, of which the second is refused as a protocol in Rust does it.
    fn summary(model: &str, operations: &str) -> String {
        let (plan, mut execution) = history(model, operations);
        execution.history[3].kind = EventType::Fail;
        execution.history[3].error = Some("timed out: n2 is not the leader, and names none".into());
        invalid(judge(&PROPERTY, &plan, &execution)).summary
    }

    #[test]
    fn a_refused_write_is_named_if_nothing_else_explains_a_value() {
        for (model, operations, is_named) in [
            ("kv", "put=a put=b get=b", true),
            ("kv", "append=a append=b append=c get=abc", true),
            ("kv", "append=a put=b append=c get=bc", true),
            ("set", "add=1 add=2 read=[1,2]", true),
            ("kv", "put=a put=b get=z", false),
            ("kv", "put=b put=b put=c get=b", false),
            ("kv", "append=ab append=b append=c get=ab", false),
            ("counter", "add=1 add=2 read=2", false),
        ] {
            let summary = summary(model, operations);
            assert_eq!(summary.contains("was refused at 2.001 s"), is_named, "{summary}");
            assert_eq!(summary.contains("n2 is not the leader"), is_named, "{summary}");
        }
    }

    /// The failures of operations in turn, of which the second is refused as a protocol in Rust does it.
    fn failures(model: &str, operations: &str, accepted: &[&str]) -> Vec<Failure> {
        let (plan, mut execution) = history(model, operations);
        execution.history[3].kind = EventType::Fail;
        execution.history[3].error = Some("timed out: n2 is not the leader, and names none".into());
        let execution = Recorded::from(execution);
        let outcomes = check(&plan, &execution, &Budget::default());
        let accepted = accepted.iter().map(|id| id.parse().unwrap()).collect();
        Case::new(plan, execution, outcomes, &accepted).failures
    }

    #[test]
    fn a_refused_write_has_its_own_symptom_and_hides_no_other() {
        for (model, operations, expected) in [
            ("kv", "put=a put=b get=a", ""),
            ("kv", "put=a put=b get=b", "refused-write"),
            ("kv", "append=a append=b append=c get=abc", "refused-write"),
            ("kv", "append=a put=b append=c get=bc get=bc", "refused-write"),
            ("set", "add=1 add=2 read=[1,2]", "refused-write"),
            ("kv", "put=a put=b get=z", "value-never-written"),
            ("kv", "append=ab append=b append=c get=ab", "lost-write"),
            ("kv", "put=a put=b get=b get=z", "refused-write value-never-written"),
            ("kv", "put=a put=b get=b put=c get=null", "refused-write lost-write"),
        ] {
            let all = failures(model, operations, &[]);
            let names = all.iter().map(|failure| failure.id.symptom().replace("linearizable/", ""));
            assert_eq!(Vec::from_iter(names).join(" "), expected, "{operations}");
        }
    }

    #[test]
    fn an_earlier_id_covers_a_refused_write_and_the_new_one_covers_nothing_else() {
        let (old, new) = ("linearizable/value-never-written", "linearizable/refused-write");
        assert_eq!(failures("kv", "put=a put=b get=b", &[old])[0].id.symptom(), old);
        assert_eq!(failures("kv", "put=a put=b get=z", &[new])[0].id.symptom(), old);
        let refused = failures("kv", "put=a put=b get=b", &[]).remove(0);
        for stored in [
            Signature::Symptom { id: old.parse().unwrap(), needs_proof: false },
            Signature::Kind("linearizable: value-never-written".to_owned().into()),
        ] {
            assert!(stored.matches(&refused), "{stored}");
        }
    }
}

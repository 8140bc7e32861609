//! The last reads of a run: one from each node, after the time to agree. For systems in which a node answers
//! from its own state.

use chaos_checker::Value;
use chaos_consensus::evidence::At;
use chaos_node::Nanos;
use chaos_property::{Operation, Run, Timeline, Verdict};
use std::collections::BTreeMap;

pub(super) struct LastReads<'a> {
    /// Sorted by key and node. Only one that was answered.
    pub(super) reads: Vec<(&'a str, Operation<'a>)>,
    /// What clients knew then must be in the reads.
    pub(super) healed: Nanos,
    settle: Nanos,
}

/// The last reads, or why the run has none.
pub(super) fn last_reads<'a>(run: &Run<'a>) -> Result<LastReads<'a>, String> {
    let settled = run.end_of_settle()?;
    let mut last = BTreeMap::new();
    for operation in run.timeline.operations.iter().filter(|operation| operation.call.f == "read") {
        if let Some(node) = operation.ok().and_then(|end| end.node.as_deref())
            && operation.call.time.0 >= settled.0
        {
            last.insert((operation.key(), node), *operation);
        }
    }
    if last.is_empty() {
        return Err("no node responded to a read after the last fault".to_owned());
    }
    let reads = last.into_iter().map(|((_, node), operation)| (node, operation)).collect();
    Ok(LastReads {
        reads,
        healed: settled.saturating_sub(run.terms.settle),
        settle: run.terms.settle,
    })
}

/// The node that responded to an operation.
pub(super) fn node<'a>(operation: &Operation<'a>) -> &'a str {
    operation.end.and_then(|end| end.node.as_deref()).unwrap_or("a node")
}

/// The operations on each key. Every key is an object of its own.
pub(super) fn by_key<'a>(timeline: &Timeline<'a>) -> BTreeMap<Value, Vec<Operation<'a>>> {
    let mut keys: BTreeMap<Value, Vec<Operation<'a>>> = BTreeMap::new();
    for operation in &timeline.operations {
        keys.entry(operation.key()).or_default().push(*operation);
    }
    keys
}

impl<'a> LastReads<'a> {
    /// The reads of one key.
    pub(super) fn of_key(&self, key: &Value) -> &[(&'a str, Operation<'a>)] {
        let rest = &self.reads[self.reads.partition_point(|(_, read)| read.key() < *key)..];
        &rest[..rest.partition_point(|(_, read)| read.key() == *key)]
    }

    /// The verdict `Unknown` for the first of these keys that has no last read.
    pub(super) fn unread<'k>(&self, keys: impl IntoIterator<Item = &'k Value>) -> Option<Verdict> {
        let key = keys.into_iter().find(|key| self.of_key(key).is_empty())?;
        Some(Verdict::Unknown(format!("no node responded to a read of {key} after the last fault")))
    }

    /// When they happened, in words.
    pub(super) fn when(&self) -> String {
        format!("{} after the last fault", At(self.settle))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use crate::check::{Property, each_flaw};
    use crate::testing::{Clients, judge, plan};
    use chaos_node::Nanos;
    use chaos_plan::plan::Plan;
    use chaos_property::{Definition, Execution, Phases, Verdict};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    /// Judges a run whose faults end after 1 s. Nodes have 100 ms to agree.
    pub(in crate::properties) fn judged(
        property: &'static Definition,
        script: impl FnOnce(&mut Clients),
    ) -> Verdict {
        let (plan, execution) = settled(script);
        judge(property, &plan, &execution)
    }

    /// The flaws of a property in such a run, the worst first.
    pub(in crate::properties) fn flaws(
        property: &'static Definition,
        script: impl FnOnce(&mut Clients),
    ) -> Vec<String> {
        let (plan, execution) = settled(script);
        let all = each_flaw(Property::named(property.name).unwrap(), &plan, &execution.into());
        all.into_iter().map(|violation| violation.evidence.flaw).collect()
    }

    fn settled(script: impl FnOnce(&mut Clients)) -> (Plan, Execution) {
        let phases = Phases {
            ready: Some(MS(0)),
            healed: Some(MS(1_000)),
            recovered: Some(MS(2_000)),
            drilled: None,
            end: MS(2_000),
        };
        (
            plan().edited(|new| new.oracle.settle = MS(100)),
            Execution { phases, ..Clients::execution(script) },
        )
    }

    /// Judges a run that ended with its faults.
    pub(in crate::properties) fn unsettled(property: &'static Definition) -> Verdict {
        let end = MS(1_000);
        let phases = Phases { healed: Some(end), end, ..Phases::default() };
        let mut plan = plan();
        plan.oracle.settle = MS(100);
        judge(property, &plan, &Execution { phases, ..Execution::default() })
    }
}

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

    /// The first violation in a key's last reads, or else `Unknown` if a key has no read or no verdict. None if all
    /// keys pass.
    pub(super) fn judge_each_key<T>(
        &self,
        keys: &BTreeMap<Value, T>,
        judge: impl Fn(&T, &LastReads<'a>) -> Option<Verdict>,
    ) -> Option<Verdict> {
        let mut unknown = None;
        for (key, object) in keys {
            let reads = self.of_key(key).to_vec();
            if reads.is_empty() {
                let reason = format!("no node responded to a read of {key} after the last fault");
                unknown = Some(Verdict::Unknown(reason));
                continue;
            }
            match judge(object, &LastReads { reads, ..*self }) {
                violated @ Some(Verdict::Invalid(_)) => return violated,
                other => unknown = other.or(unknown),
            }
        }
        unknown
    }

    /// When they happened, in words.
    pub(super) fn when(&self) -> String {
        format!("{} after the last fault", At(self.settle))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use crate::testing::{Clients, judge, plan};
    use chaos_node::Nanos;
    use chaos_property::{Definition, Execution, Phases, Verdict};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    /// Judges a run whose faults end after 1 s. Nodes have 100 ms to agree.
    pub(in crate::properties) fn judged(
        property: &'static Definition,
        script: impl FnOnce(&mut Clients),
    ) -> Verdict {
        let phases = Phases {
            ready: Some(MS(0)),
            healed: Some(MS(1_000)),
            recovered: Some(MS(2_000)),
            drilled: None,
            end: MS(2_000),
        };
        let execution = Execution { phases, ..Clients::execution(script) };
        let mut plan = plan();
        plan.settle = MS(100);
        judge(property, &plan, &execution)
    }

    /// Judges a run that ended with its faults.
    pub(in crate::properties) fn unsettled(property: &'static Definition) -> Verdict {
        let end = MS(1_000);
        let phases = Phases { healed: Some(end), end, ..Phases::default() };
        let mut plan = plan();
        plan.settle = MS(100);
        judge(property, &plan, &Execution { phases, ..Execution::default() })
    }
}

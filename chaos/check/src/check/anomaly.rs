//! Classifies the anomalies of a non-linearizable history as stale reads, lost writes or duplicates, where the history proves which.
//!
//! A read that lacks an acknowledged write is *stale* if a later read has that write. The write is *lost* if the final
//! read of its key lacks it, or if a single server lacks it after a restart. If another write has replaced it by then,
//! the history does not say which.

use crate::properties::linearizable::refused_write::written;
use chaos_checker::Value;
use chaos_node::Nanos;
use chaos_plan::faults::{Outage, outage};
use chaos_plan::plan::AllowedLoss;
use chaos_property::{Execution, Operation, Timeline};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of reads to examine from the violation on, besides the final reads. Each costs a pass over the writes of its key.
const READS: usize = 200;

/// A write that the final read lacks counts as lost only if it is at least this old. A newer write may not have been replicated yet.
const SETTLED: Nanos = Nanos::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Anomaly {
    StaleRead,
    LostWrite,
    Duplicate,
}

/// The names of the anomalies as they appear in the ids of findings.
pub(crate) const NAMES: [&str; 4] = ["stale-read", "lost-write", "lost-update", "duplicate"];
pub(crate) const UNCLASSIFIED: &str = "unclassified";
/// The checker's name for a read of a corrupt value. It is not in `NAMES`, because an unclassified anomaly is never a corrupt value.
pub const NEVER_WRITTEN: &str = "value-never-written";

pub(crate) fn lacks_write(name: &str) -> bool {
    let [stale_read, lost_write, lost_update, _] = NAMES;
    [stale_read, lost_write, lost_update].contains(&name)
}

/// Whether a transaction anomaly cannot be a consequence of a lost commit, and so indicates a separate bug.
pub(crate) fn is_independent_of_loss(flaw: &str) -> bool {
    use chaos_checker::transactions::AnomalyKind::{
        DuplicateElements, G1a, G1b, G2Item, GarbageRead, Internal,
    };
    [DuplicateElements, G1a, G1b, G2Item, GarbageRead, Internal]
        .iter()
        .any(|kind| kind.name() == flaw)
}

impl Anomaly {
    /// The anomaly's name in the id of a finding, and its headline in a report.
    pub(crate) fn names(self, model: &str) -> (&'static str, &'static str) {
        let [stale_read, lost_write, lost_update, duplicate] = NAMES;
        match self {
            Anomaly::StaleRead => (stale_read, "Stale read"),
            Anomaly::LostWrite if model == "counter" => (lost_update, "Lost update"),
            Anomaly::LostWrite => (lost_write, "Lost write"),
            Anomaly::Duplicate => (duplicate, "Duplicate write"),
        }
    }

    /// What is wrong with a read that has this anomaly, as a phrase for the summary of the violation.
    pub(crate) fn defect(self) -> &'static str {
        match self {
            Anomaly::StaleRead => "lacks an acknowledged write that a later read has",
            Anomaly::LostWrite => "lacks an acknowledged write, as all later reads do",
            Anomaly::Duplicate => "has one write twice",
        }
    }
}

/// The first read that proves each anomaly.
pub(crate) type Proofs<'a> = BTreeMap<Anomaly, Operation<'a>>;

pub(crate) fn knows(model: &str) -> bool {
    ["kv", "set", "log", "counter"].contains(&model)
}

/// Finds the first read that proves each anomaly. `seen` is the time of the first violation, and `serving` is the number of nodes
/// that clients talk to.
pub(crate) fn proofs<'a>(
    model: &str,
    execution: &'a Execution,
    seen: Nanos,
    serving: u16,
) -> Proofs<'a> {
    let operations = Timeline::of(execution).operations;
    let keys = by_key(model, &operations);
    let examined =
        operations.iter().filter(|it| is_whole_read(it) && ended(it) >= seen).take(READS);
    let last = final_reads(&keys, execution);
    let mut proofs = Proofs::new();
    for read in examined.chain(&last) {
        let key = &keys[&read.key()];
        if key.has_duplicate(read) {
            proofs.entry(Anomaly::Duplicate).or_insert(*read);
        } else if key.is_stale(read) {
            proofs.entry(Anomaly::StaleRead).or_insert(*read);
        } else if execution.nodes.len() == 1
            && key.missed(read).is_some_and(|write| has_restarted(execution, write, read))
        {
            proofs.entry(Anomaly::LostWrite).or_insert(*read);
        }
    }
    // If reads can be stale, a write counts as lost only if every serving node has returned a read without it.
    let witnesses = if proofs.contains_key(&Anomaly::StaleRead) { serving } else { 1 };
    let absences = last.iter().filter_map(|read| keys[&read.key()].absence(read, execution));
    let losses =
        absences.filter(|absence| absence.has_settled && absence.nodes >= witnesses.into());
    if let Some(read) = losses.map(|absence| absence.first_read).min_by_key(ended) {
        proofs.entry(Anomaly::LostWrite).or_insert(read);
    }
    proofs
}

/// The first read after which every read of its key, including the final one, lacks an acknowledged write. That write is either
/// lost or not yet replicated.
pub(crate) fn possible_loss<'a>(model: &str, execution: &'a Execution) -> Option<Operation<'a>> {
    let keys = by_key(model, &Timeline::of(execution).operations);
    let last = final_reads(&keys, execution);
    let absences = last.iter().filter_map(|read| keys[&read.key()].absence(read, execution));
    absences.map(|absence| absence.first_read).min_by_key(ended)
}

/// The first read after which every read of its key lacks a write whose loss the workload's `may_lose` does not allow.
pub(crate) fn excess_loss<'a>(
    model: &str,
    execution: &'a Execution,
    allowed: AllowedLoss,
) -> Option<Operation<'a>> {
    let is_safe = safe_writes(execution, allowed);
    let keys = by_key(model, &Timeline::of(execution).operations);
    let lacks = |key: &Key<'a>, read: &Operation<'a>| {
        !key.is_counter && key.missed_among(read, &is_safe).is_some()
    };
    let first_lacking = |last: &Operation<'a>| {
        let key = &keys[&last.key()];
        key.reads.iter().rev().take(READS).take_while(|read| lacks(key, read)).last().copied()
    };
    final_reads(&keys, execution).iter().filter_map(first_lacking).min_by_key(ended)
}

/// The last read of each key, if it began after all faults had ended.
fn final_reads<'a>(keys: &BTreeMap<Value, Key<'a>>, execution: &Execution) -> Vec<Operation<'a>> {
    let is_final =
        |read: &Operation<'_>| execution.phases.healed.is_some_and(|it| read.call.time.0 >= it.0);
    keys.values().filter_map(|key| key.reads.last().copied()).filter(is_final).collect()
}

/// The anomaly of the read that completed at `seen`. Used if the workload allows losses, because other reads may then lack writes legally.
pub(crate) fn of_read<'a>(model: &str, execution: &'a Execution, seen: Nanos) -> Proofs<'a> {
    let keys = by_key(model, &Timeline::of(execution).operations);
    let proof = |key: &Key<'a>| {
        let read = key.reads.iter().find(|read| ended(read) == seen)?;
        let anomaly = if key.has_duplicate(read) {
            Anomaly::Duplicate
        } else if key.is_stale(read) {
            Anomaly::StaleRead
        } else {
            let write = key.missed(read)?;
            let mut later = key.reads.iter().filter(|later| read.is_before(later)).take(READS);
            (later.all(|later| key.missed(later).is_some())
                || has_restarted(execution, write, read))
            .then_some(Anomaly::LostWrite)?
        };
        Some((anomaly, *read))
    };
    keys.values().find_map(proof).into_iter().collect()
}

/// The last acknowledged write that `read` lacks, among the writes that `counts` selects.
pub(crate) fn missed_write<'a>(
    model: &str,
    operations: &[Operation<'a>],
    read: &Operation<'_>,
    counts: &dyn Fn(&Operation<'_>) -> bool,
) -> Option<Operation<'a>> {
    let key = by_key(model, operations).remove(&read.key())?;
    let has_values = knows(model) && !key.is_counter && is_whole_read(read);
    if has_values { key.missed_among(read, counts).copied() } else { None }
}

/// A predicate for writes that must not be lost: those further than the allowed window before the first fault or after the last.
fn safe_writes(execution: &Execution, allowed: AllowedLoss) -> impl Fn(&Operation<'_>) -> bool {
    let applied =
        || execution.faults.iter().filter_map(|fault| Some((fault.applied?, fault.ended)));
    move |write| {
        let (Some(window), called) = (allowed.window(), Nanos(write.call.time.0)) else {
            return false;
        };
        applied().all(|(began, _)| ended(write) + window < began)
            || applied().all(|(_, over)| over.is_some_and(|over| over + window < called))
    }
}

/// Whether the read that completed at `seen` is non-monotonic: it lacks no acknowledged write, but is older than an earlier read.
pub(crate) fn goes_back(model: &str, execution: &Execution, seen: Nanos) -> bool {
    let keys = by_key(model, &Timeline::of(execution).operations);
    model == "kv"
        && keys
            .values()
            .any(|key| key.reads.iter().any(|read| ended(read) == seen && key.goes_back(read)))
}

/// The first read of a value that no client wrote.
pub(crate) fn corrupt_read<'a>(model: &str, execution: &'a Execution) -> Option<Operation<'a>> {
    let keys = by_key(model, &Timeline::of(execution).operations);
    keys.values().filter_map(Key::corruption).min_by_key(ended)
}

fn by_key<'a>(model: &str, operations: &[Operation<'a>]) -> BTreeMap<Value, Key<'a>> {
    let mut keys: BTreeMap<Value, Key<'a>> = BTreeMap::new();
    for operation in operations {
        let key = keys.entry(operation.key()).or_default();
        key.is_counter = model == "counter";
        if is_whole_read(operation) {
            key.reads.push(*operation);
        } else if !is_read(operation)
            && !operation.failed()
            && result(operation) != &Value::Bool(false)
        {
            key.has_appends |= operation.call.f == "append";
            key.writes.push(*operation);
        }
    }
    keys
}

fn is_read(operation: &Operation<'_>) -> bool {
    ["get", "read"].contains(&&*operation.call.f)
}

/// Whether the operation is a successful read of its key's entire value.
fn is_whole_read(operation: &Operation<'_>) -> bool {
    is_read(operation) && operation.ok().is_some() && operation.call.value.is_nil()
}

fn has_restarted(execution: &Execution, write: &Operation<'_>, read: &Operation<'_>) -> bool {
    let kills = execution.faults.iter().filter(|it| outage(it) == Some(Outage::Killed));
    kills.filter_map(|it| it.applied).any(|time| (ended(write)..ended(read)).contains(&time))
}

pub(crate) fn ended(operation: &Operation<'_>) -> Nanos {
    Nanos(operation.end.unwrap_or(operation.call).time.0)
}

fn result<'a>(operation: &Operation<'a>) -> &'a Value {
    operation.ok().map_or(&Value::Nil, |end| &end.value)
}

fn is_additive(write: &Operation<'_>) -> bool {
    ["add", "append"].contains(&&*write.call.f)
}

/// The trailing reads of a key that all lack an acknowledged write.
struct Absence<'a> {
    first_read: Operation<'a>,
    /// The number of nodes that served those reads.
    nodes: usize,
    /// Whether the write had enough time to be replicated to the node that served the final read.
    has_settled: bool,
}

/// The operations on one key, in the order of their calls.
#[derive(Default)]
struct Key<'a> {
    is_counter: bool,
    has_appends: bool,
    /// The reads that succeeded.
    reads: Vec<Operation<'a>>,
    /// The writes that may have taken effect: the acknowledged ones, and those with an unknown outcome.
    writes: Vec<Operation<'a>>,
}

impl<'a> Key<'a> {
    /// How many times the value of `write` occurs in the result of `read`.
    fn count(&self, read: &Operation<'_>, write: &Operation<'_>) -> usize {
        match (result(read), written(write)) {
            (Value::List(all), element) => all.iter().filter(|it| *it == element).count(),
            (Value::Text(text), Value::Text(part)) if is_additive(write) => {
                text.matches(&**part).count()
            }
            (Value::Text(text), Value::Text(part)) if self.has_appends => {
                text.starts_with(&**part).into()
            }
            (_, Value::Nil) if self.has_appends => 1,
            (value, own) => (value == own).into(),
        }
    }

    /// The value of a counter in `read`, minus the sum of the increments that `counts` selects.
    fn surplus(&self, read: &Operation<'_>, counts: impl Fn(&Operation<'_>) -> bool) -> i128 {
        let number = |value: &Value| if let Value::Int(it) = value { i128::from(*it) } else { 0 };
        number(result(read))
            - self.writes.iter().filter(|it| counts(it)).map(|it| number(written(it))).sum::<i128>()
    }

    /// The last acknowledged write that a read lacks, although no other write can have replaced it.
    fn missed(&self, read: &Operation<'_>) -> Option<&Operation<'a>> {
        self.missed_among(read, &|_| true)
    }

    fn missed_among(
        &self,
        read: &Operation<'_>,
        counts: &dyn Fn(&Operation<'_>) -> bool,
    ) -> Option<&Operation<'a>> {
        let acknowledged = self.writes.iter().rev().filter(|write| write.ok().is_some());
        let mut earlier = acknowledged.filter(|write| write.is_before(read) && counts(write));
        if self.is_counter {
            return (self.surplus(read, |it| it.is_before(read)) < 0).then(|| earlier.next())?;
        }
        let is_removal = |write: &Operation<'_>| write.call.f == "remove";
        let possible = self.writes.iter().filter(|it| !read.is_before(it) && !is_additive(it));
        let (removals, mut sources): (Vec<&Operation<'_>>, Vec<_>) =
            possible.partition(|it| is_removal(it));
        let removed: BTreeSet<_> = removals.into_iter().map(written).collect();
        sources.retain(|it| self.count(read, it) > 0);
        // A value that no client wrote is corruption, not a missed write.
        if sources.is_empty()
            && !self.has_appends
            && matches!(result(read), Value::Text(it) if !it.is_empty())
        {
            return None;
        }
        let elements: BTreeSet<_> = result(read).as_list().unwrap_or_default().iter().collect();
        earlier.find(|write| {
            !removed.contains(written(write))
                && !elements.contains(written(write))
                && sources.iter().all(|it| it.is_before(write))
                && self.count(read, write) == 0
        })
    }

    fn goes_back(&self, read: &Operation<'_>) -> bool {
        let sources =
            Vec::from_iter(self.writes.iter().filter(|write| self.count(read, write) > 0));
        let is_newer = |earlier: &Operation<'_>| {
            earlier.is_before(read)
                && result(earlier) != result(read)
                && sources.iter().all(|write| write.is_before(earlier))
        };
        !self.has_appends && self.missed(read).is_none() && self.reads.iter().any(is_newer)
    }

    fn is_stale(&self, read: &Operation<'_>) -> bool {
        let Some(write) = self.missed(read) else { return false };
        let mut later = self.reads.iter().filter(|it| read.is_before(it));
        if self.is_counter {
            return later
                .next_back()
                .is_some_and(|last| self.surplus(last, |it| !last.is_before(it)) == 0);
        }
        // A later read of nil does not prove a write of nil, because a node that has lost all data returns nil too.
        !written(write).is_nil()
            && self.is_unique(write)
            && later.any(|it| self.count(it, write) > 0)
    }

    /// Whether no other write could have put the value of `write` into a read.
    fn is_unique(&self, write: &Operation<'_>) -> bool {
        let overlaps = |other: &&Operation<'_>| match (written(other), written(write)) {
            (Value::Text(text), Value::Text(part)) if self.has_appends => {
                text.contains(&**part) || part.ends_with(&**text)
            }
            (one, own) => one == own,
        };
        self.writes.iter().filter(overlaps).count() == 1
    }

    fn absence(&self, last: &Operation<'a>, execution: &Execution) -> Option<Absence<'a>> {
        let lacks = |read: &&Operation<'_>| self.missed(read).is_some();
        let mut lacking: Vec<_> = self.reads.iter().rev().take(READS).take_while(lacks).collect();
        // Drop the earliest read if a later read has the write that it lacks. `READS` bounds this quadratic search.
        while let Some((first, later)) = lacking.split_last()
            && !self.is_counter
            && self
                .missed(first)
                .is_some_and(|write| later.iter().any(|it| self.count(it, write) > 0))
        {
            lacking.pop();
        }
        let nodes: BTreeSet<_> =
            lacking.iter().filter_map(|it| it.end).map(|end| &end.node).collect();
        let first = **lacking.last()?;
        let write = self.missed(&first)?;
        let has_settled = ended(write) + SETTLED <= Nanos(last.call.time.0)
            || has_restarted(execution, write, last);
        Some(Absence { first_read: first, nodes: nodes.len(), has_settled })
    }

    /// The first read of a string that the writes cannot have produced. For a key with appends, only the last reads are examined.
    fn corruption(&self) -> Option<Operation<'a>> {
        let values: BTreeSet<_> = self.writes.iter().map(written).collect();
        let is_corrupt = |read: &&Operation<'_>| {
            let Value::Text(text) = result(read) else { return false };
            if text.is_empty() || values.contains(result(read)) {
                return false;
            }
            let share = |value: &&Value| match value {
                Value::Text(part) => text.matches(&**part).count() * part.len(),
                _ => 0,
            };
            !self.has_appends || values.iter().map(share).sum::<usize>() < text.len()
        };
        let skipped = if self.has_appends { self.reads.len().saturating_sub(READS) } else { 0 };
        self.reads[skipped..].iter().find(is_corrupt).copied()
    }

    fn has_duplicate(&self, read: &Operation<'_>) -> bool {
        if self.is_counter {
            return self.surplus(read, |it| !read.is_before(it)) > 0;
        }
        let elements = result(read).as_list();
        if elements.is_some_and(|all| all.iter().collect::<BTreeSet<_>>().len() == all.len()) {
            return false;
        }
        self.writes
            .iter()
            .any(|it| is_additive(it) && self.count(read, it) > 1 && self.is_unique(it))
    }
}

//! Says in plain words that a read of a set or a log lacks an element.

use chaos_checker::Value;
use chaos_client::INITIAL_STATE;
use chaos_consensus::evidence::At;
use chaos_node::Nanos;
use chaos_property::{Evidence, Operation, Run};
use chaos_text::text::bare;
use rustc_hash::FxHashSet;

/// None if the violation is not that of a read which lacks an acknowledged element of its counterexample.
pub(super) fn summary(run: &Run<'_>, evidence: &Evidence) -> Option<String> {
    let operations = &run.timeline.operations;
    let involved =
        || operations.iter().filter(|it| evidence.events.binary_search(&it.call.index).is_ok());
    let ended = |it: &Operation<'_>| it.ok().map(|end| Nanos(end.time.0));
    let is_whole = |it: &&Operation<'_>| it.call.f == "read" && it.call.value.is_nil();
    let read = involved().filter(is_whole).find(|it| ended(it) == evidence.time)?;
    let end = read.ok().filter(|_| ["set", "log"].contains(&run.terms.model))?;
    let earlier =
        || operations.iter().filter(|it| it.key() == read.key() && it.call.index < end.index);
    let removed = earlier().filter(|it| it.call.f == "remove" && !it.failed());
    let excused: FxHashSet<&Value> =
        removed.map(|it| &it.call.value).chain(end.value.as_list()?).collect();
    let is_lost = |it: &&Operation<'_>| {
        ["add", "append"].contains(&&*it.call.f)
            && it.key() == read.key()
            && it.is_before(read)
            && !excused.contains(&it.call.value)
    };
    let lost = involved().find(is_lost).or_else(|| earlier().find(is_lost))?;
    let origin = match lost.ok()?.node.as_deref() {
        Some(INITIAL_STATE) => "existed before the run".to_owned(),
        _ => format!("was acknowledged at {}", At(ended(lost)?)),
    };
    Some(format!(
        "{} {origin}, and is missing from the read of {} by client {} at {}",
        lost.call.value,
        bare(&read.key()),
        read.call.process,
        At(ended(read)?)
    ))
}

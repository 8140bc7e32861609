//! Says in plain words what is wrong with the read at which a history stops being linearizable.

use chaos_checker::Value;
use chaos_client::INITIAL_STATE;
use chaos_consensus::evidence::At;
use chaos_node::Nanos;
use chaos_property::{Evidence, Operation, Run};
use chaos_text::text::bare;
use rustc_hash::FxHashSet;
use std::collections::BTreeMap;

/// None unless the read lacks an acknowledged element, has a removed one, or has the value of another key.
pub(super) fn summary(run: &Run<'_>, evidence: &Evidence) -> Option<String> {
    let is_involved =
        |operation: &&Operation<'_>| evidence.events.binary_search(&operation.call.index).is_ok();
    let involved = Vec::from_iter(run.timeline.operations.iter().filter(is_involved));
    let blamed = |f| {
        let mut reads = involved.iter().copied().filter(|read| is_whole_read(read, f));
        reads.find(|read| acknowledged(read) == evidence.time)
    };
    match run.terms.model {
        "set" | "log" => {
            let read = blamed("read")?;
            lost(run, &involved, read).or_else(|| restored(run, &involved, read))
        }
        "kv" => Some(format!("{}; {}", evidence.summary, of_other_key(run, blamed("get")?)?)),
        _ => None,
    }
}

fn is_whole_read(operation: &Operation<'_>, f: &str) -> bool {
    operation.call.f == f && operation.call.value.is_nil()
}

fn acknowledged(operation: &Operation<'_>) -> Option<Nanos> {
    operation.ok().map(|end| Nanos(end.time.0))
}

fn lost(run: &Run<'_>, involved: &[&Operation<'_>], read: &Operation<'_>) -> Option<String> {
    let end = read.ok()?;
    let earlier = || {
        let of_key = run.timeline.operations.iter().filter(|other| other.key() == read.key());
        of_key.filter(|other| other.call.index < end.index)
    };
    let removes = earlier().filter(|other| other.call.f == "remove" && !other.failed());
    let excused: FxHashSet<&Value> =
        removes.map(|remove| &remove.call.value).chain(end.value.as_list()?).collect();
    let is_lost = |add: &&Operation<'_>| {
        ["add", "append"].contains(&&*add.call.f)
            && add.key() == read.key()
            && add.is_before(read)
            && !excused.contains(&add.call.value)
    };
    let add = involved.iter().copied().find(is_lost).or_else(|| earlier().find(is_lost))?;
    let origin = match add.ok()?.node.as_deref() {
        Some(INITIAL_STATE) => "existed before the run".to_owned(),
        _ => format!("was acknowledged at {}", At(acknowledged(add)?)),
    };
    let element = &add.call.value;
    let link = match differing_nodes(run, read, element) {
        Some(nodes) => format!(" and is in the last read at {nodes}, but"),
        None => ", and".to_owned(),
    };
    Some(format!("{element} {origin}{link} is missing from {}", described(read)?))
}

fn restored(run: &Run<'_>, involved: &[&Operation<'_>], read: &Operation<'_>) -> Option<String> {
    let found = read.ok()?.value.as_list()?;
    let is_undone = |remove: &&&Operation<'_>| {
        let may_add_later = |add: &Operation<'_>| {
            add.call.f == "add"
                && (add.key(), &add.call.value) == (read.key(), &remove.call.value)
                && !(add.failed() || add.is_before(remove))
        };
        remove.call.f == "remove"
            && remove.key() == read.key()
            && remove.is_before(read)
            && remove.ok().is_some_and(|end| end.value != Value::Bool(false))
            && found.contains(&remove.call.value)
            && !run.timeline.operations.iter().any(may_add_later)
    };
    let remove = involved.iter().find(is_undone)?;
    let element = &remove.call.value;
    let link = match differing_nodes(run, read, element) {
        Some(nodes) => format!(" and is not in the last read at {nodes}, but"),
        None => ", and".to_owned(),
    };
    let at = At(acknowledged(remove)?);
    Some(format!("{element} was removed at {at}{link} is still in {}", described(read)?))
}

fn described(read: &Operation<'_>) -> Option<String> {
    let (key, client) = (read.key(), read.call.process);
    Some(format!("the read of {} by client {client} at {}", bare(&key), At(acknowledged(read)?)))
}

/// The nodes whose last reads disagree with this one about an element, if all of these reads follow the faults.
fn differing_nodes(run: &Run<'_>, read: &Operation<'_>, element: &Value) -> Option<String> {
    let healed = run.execution.phases.healed?;
    let observation = |read: &Operation<'_>| {
        let end = read.ok().filter(|_| read.call.time.0 >= healed.0)?;
        Some((end.node.clone()?, end.value.as_list()?.contains(element)))
    };
    let (node, has_element) = observation(read)?;
    let reads = run.timeline.operations.iter().filter(|other| is_whole_read(other, "read"));
    let mut last: BTreeMap<String, bool> =
        reads.filter(|other| other.key() == read.key()).filter_map(observation).collect();
    last.retain(|other, has| *other != node && *has != has_element);
    (!last.is_empty()).then(|| Vec::from_iter(last.into_keys()).join(" and "))
}

fn of_other_key(run: &Run<'_>, read: &Operation<'_>) -> Option<String> {
    let value = Some(&read.ok()?.value).filter(|value| !value.is_nil())?;
    let has_value = |put: &&Operation<'_>| put.call.f == "put" && put.call.value == *value;
    let puts = Vec::from_iter(run.timeline.operations.iter().filter(has_value));
    match puts[..] {
        [put] if put.key() != read.key() && !read.is_before(put) => {
            Some(format!("{value} is the value of a `put` to {}", bare(&put.key())))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::properties::linearizable::PROPERTY;
    use crate::testing::{Clients, invalid, judge, plan};
    use chaos_checker::Value;
    use chaos_node::Nanos;

    /// The faults end at 45 ms.
    fn summary(model: &str, script: impl FnOnce(&mut Clients)) -> String {
        let mut execution = Clients::execution(script);
        execution.phases.healed = Some(Nanos::from_millis(45));
        invalid(judge(&PROPERTY, &plan().edited(|new| new.oracle.model = model.into()), &execution))
            .summary
    }

    /// Adds 5 and perhaps removes it. Then n1 and n2 return a set with or without it.
    fn of_set(is_removed: bool, has_element: [bool; 2]) -> String {
        summary("set", |clients| {
            clients.did(0, (10, 20), ("add", "x", 5.into()), Ok(Value::Nil));
            if is_removed {
                clients.did(0, (30, 40), ("remove", "x", 5.into()), Ok(Value::Nil));
            }
            for ((node, at), has) in [(1, 50), (2, 70)].into_iter().zip(has_element) {
                let found = Value::List(Vec::from_iter(has.then(|| 5.into())).into());
                clients.did(1, (at, at + 10), ("read", "x", Value::Nil), Ok(found)).by(node);
            }
        })
    }

    #[test]
    fn a_lost_element_differs_from_one_that_another_node_has() {
        let end = "is missing from the read of x by client 1 at 0.060 s";
        assert_eq!(of_set(false, [false; 2]), format!("5 was acknowledged at 0.020 s, and {end}"));
        assert_eq!(
            of_set(false, [false, true]),
            format!("5 was acknowledged at 0.020 s and is in the last read at n2, but {end}")
        );
    }

    #[test]
    fn a_removed_element_is_named_with_its_removal() {
        let end = "is still in the read of x by client 1 at 0.060 s";
        assert_eq!(of_set(true, [true; 2]), format!("5 was removed at 0.040 s, and {end}"));
        assert_eq!(
            of_set(true, [true, false]),
            format!("5 was removed at 0.040 s and is not in the last read at n2, but {end}")
        );
    }

    #[test]
    fn the_value_of_another_key_is_named() {
        let read = |found: i64| {
            summary("kv", |clients| {
                clients.did(0, (10, 20), ("put", "y", 5.into()), Ok(Value::Nil));
                clients.did(1, (30, 40), ("get", "x", Value::Nil), Ok(found.into()));
            })
        };
        assert!(read(5).ends_with("; 5 is the value of a `put` to y"), "{}", read(5));
        assert!(!read(6).contains("`put`"), "{}", read(6));
    }
}

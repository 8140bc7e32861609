//! Sets and logs, each of whose elements may be rolled back on its own.

use std::collections::{BTreeMap, BTreeSet};

use super::narrowing::is_possible;
use super::{Crash, Explained, each_object};
use crate::history::{History, Moment, Operation, Outcome, Value};
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::partition::split;
use crate::linearizable::search::space::Space;
use crate::linearizable::{Budget, Kind, Verdict};
use crate::rules::{Membership, NotInModel};

/// The operations on one set or log.
#[derive(Default)]
struct Collection<'a> {
    /// Those that returned all elements.
    reads: Vec<(&'a Operation, BTreeSet<&'a Value>)>,
    by_element: BTreeMap<&'a Value, Vec<&'a Operation>>,
    lost: BTreeSet<&'a Value>,
}

pub(super) fn check(
    kind: Kind,
    history: &History,
    crashes: &[Crash],
    budget: &Budget<'_>,
) -> Result<Explained, NotInModel> {
    let mut collections = BTreeMap::<_, Collection<'_>>::new();
    for operation in history.operations() {
        let collection = collections.entry(&operation.key).or_default();
        if operation.f != *"read" {
            collection.by_element.entry(&operation.input).or_default().push(operation);
        } else if operation.outcome == Outcome::Ok && operation.input.is_nil() {
            let elements = operation.output.as_list().unwrap_or_default();
            collection.reads.push((operation, elements.iter().collect()));
        }
    }
    let (model, mut explained) = (Membership::each(), Explained::All);
    let space = Space::new(&model);
    for collection in collections.values_mut() {
        for (element, operations) in &collection.by_element {
            let is_near = |crash: &Crash| {
                let is_recent = |operation: &&Operation| {
                    operation.call <= crash.to && operation.ret.is_none_or(|ret| ret >= crash.since)
                };
                operations.iter().any(is_recent)
            };
            let near = Vec::from_iter(crashes.iter().copied().filter(is_near));
            if near.is_empty() {
                continue;
            }
            let own = collection.history_of(element);
            let passes = |crashes: &[Crash]| {
                let mut objects = split(&space, &own)?.into_iter();
                Ok(objects.all(|one| is_possible(one, crashes, Limits::of(budget)) == Ok(true)))
            };
            if !passes(&[])? {
                collection.lost.insert(element);
                if !passes(&near)? {
                    explained = explained.and(each_object(&space, &own, crashes, budget)?);
                }
            }
        }
    }
    let kept = |operation: &Operation| collections[&operation.key].without_lost(operation);
    let kept = history.operations().iter().map(kept).collect();
    Ok(explained.and(match kind.check(&History::of(kept, history.moments().to_vec()), budget)? {
        Verdict::Valid(_) => Explained::All,
        Verdict::Invalid(violation) => Explained::Not(Box::new(violation.operation)),
        Verdict::Unknown(_) => Explained::Unknown,
    }))
}

impl Collection<'_> {
    /// That of a set, in which each read only asks for this element.
    fn history_of(&self, element: &Value) -> History {
        let mut operations = Vec::from_iter(self.by_element[element].iter().copied().cloned());
        for operation in operations.iter_mut().filter(|operation| operation.f == *"append") {
            (operation.f, operation.output) = ("add".into(), Value::Nil);
        }
        operations.extend(self.reads.iter().map(|(read, found)| Operation {
            f: "contains".into(),
            input: element.clone(),
            output: Value::Bool(found.contains(element)),
            client: None,
            key: read.key.clone(),
            ..**read
        }));
        let mut moments = BTreeMap::new();
        for (number, operation) in operations.iter().enumerate() {
            moments.insert(operation.invoke_index, Moment::call(number));
            if let (Outcome::Ok, Some(index)) = (operation.outcome, operation.complete_index) {
                moments.insert(index, Moment::ret(number));
            }
        }
        History::of(operations, moments.into_values().collect())
    }

    fn without_lost(&self, operation: &Operation) -> Operation {
        let (mut kept, is_read) = (operation.clone(), operation.f == *"read");
        if self.lost.contains(if is_read { &operation.output } else { &operation.input }) {
            kept.outcome = Outcome::Fail;
        } else if let (true, Some(found)) = (is_read, operation.output.as_list()) {
            kept.output = Value::list(found.iter().filter(|one| !self.lost.contains(one)).cloned());
        } else if operation.f == *"append"
            && self.reads.last().map(|(read, _)| read.invoke_index) < operation.complete_index
        {
            // Its offset may reflect a loss that no read has shown yet.
            kept.output = Value::Nil;
        }
        kept
    }
}

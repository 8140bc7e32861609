//! The properties that only this system has. Clients' operations are described in the README.

mod file_region;
mod mutation_order;
mod record_append;
mod shadow_reads;
mod snapshot;

use chaos_checker::{Event, Value};
use chaos_property::{Definition, Operation};
use std::collections::BTreeSet;

/// The properties of this system, in the order in which they are reported.
pub const PROPERTIES: &[&Definition] = &[
    &mutation_order::PROPERTY,
    &record_append::PROPERTY,
    &file_region::PROPERTY,
    &snapshot::PROPERTY,
    &shadow_reads::PROPERTY,
];

/// An acknowledged answer that begins with the number of a file or a snapshot: that number and the
/// rest.
fn answer<'a>(operation: &Operation<'a>) -> Option<(i64, &'a [Value])> {
    let (number, rest) = operation.ok()?.value.as_list()?.split_first()?;
    Some((number.as_int()?, rest))
}

/// The record of an acknowledged append as reads return it: `[chunk, offset, text]`.
fn record(append: &Operation<'_>) -> Vec<Value> {
    let place = answer(append).map_or_default(|(_, place)| place);
    [place, std::slice::from_ref(&append.call.value)].concat()
}

/// The renames that may have happened, in the order of their calls.
struct Renames<'a>(Vec<&'a Event>);

impl<'a> Renames<'a> {
    fn of(all: &[Operation<'a>]) -> Renames<'a> {
        let renames = all.iter().filter(|done| done.call.f == "rename" && !done.failed());
        Renames(renames.map(|done| done.call).collect())
    }

    /// All names that a file may have had before this event, if it has this name at the event or
    /// while a client reads it.
    fn names(&self, name: Option<&'a Value>, event: u64) -> BTreeSet<Option<&'a Value>> {
        let mut names = BTreeSet::from([name]);
        let mut known = 0;
        while known < names.len() {
            known = names.len();
            for rename in self.0.iter().take_while(|rename| rename.index < event) {
                let pair = [rename.key.as_ref(), Some(&rename.value)];
                if pair.iter().any(|name| names.contains(name)) {
                    names.extend(pair);
                }
            }
        }
        names
    }
}

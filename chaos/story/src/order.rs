//! Sorts that many callers share. The compiler generates a whole sort for each closure of `sort_by`, and for each type
//! that is collected into a `BTreeSet`, which is much of the time that this crate takes to compile.

use std::cmp::Reverse;

/// Items of equal weight keep their order. Weights are not negative, so their bits have the same order.
pub(crate) fn sort_descending<T>(items: &mut [T], weight: impl Fn(&T) -> f64) {
    items.sort_by_cached_key(|item| Reverse(weight(item).to_bits().cast_signed()));
}

/// In ascending order.
pub(crate) fn distinct<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items = Vec::from_iter(items);
    items.sort_unstable();
    items.dedup();
    items
}

//! Sorts that many callers share. The compiler generates a whole sort for each closure of `sort_by`, and for each type
//! that is collected into a `BTreeSet`, which is much of the time that this crate takes to compile.

use std::cmp::Reverse;

/// Items of equal weight keep their order.
pub(crate) fn sort_descending<T>(items: &mut [T], weight: impl Fn(&T) -> f64) {
    items.sort_by_cached_key(|item| {
        let weight = weight(item);
        assert!(weight.is_sign_positive(), "only the bits of such floats have their order");
        Reverse(weight.to_bits())
    });
}

/// In ascending order.
pub(crate) fn distinct<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items = Vec::from_iter(items);
    items.sort_unstable();
    items.dedup();
    items
}

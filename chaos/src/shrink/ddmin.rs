//! Delta debugging of a list: the minimizing algorithm *ddmin* of Zeller & Hildebrandt (2002), with
//! complements only.
//!
//! The list is cut into pieces, and the list is tried without each of them. If no piece can be
//! removed, the pieces are halved. Single items are tried until none can be removed, so the
//! result is **1-minimal**. The original algorithm also tries each piece alone. With halves that is the
//! same, and with smaller pieces it hardly ever succeeds. Like *Lithium* (Ruderman) it goes from the end
//! to the beginning and continues after a success, because the last events matter least.

use std::ops::Range;

/// Tries candidate lists. It gets the number of candidates, and a function from a candidate's index to the range that
/// the candidate removes. It returns the index of the first candidate that still fails.
pub type Trial<'a> =
    dyn FnMut(usize, &(dyn Fn(usize) -> Range<usize> + Sync)) -> Option<usize> + 'a;

/// Removes as much as possible from a list of length `len`, cutting it into at most `most` pieces. The ranges that
/// `first` receives refer to the list as it is after all removals so far.
pub fn ddmin(mut len: usize, most: usize, first: &mut Trial<'_>) {
    if len == 0 || first(1, &|_| 0..len).is_some() {
        return;
    }
    let mut size = len.div_ceil(2);
    while len.div_ceil(size) <= most {
        let before = len;
        len = sweep(len, size, first);
        match size {
            1 if len == before || len == 0 => return,
            1 => {}
            _ => size = size.min(len).div_ceil(2).max(1),
        }
    }
}

/// Goes through the list once, in pieces of `size`. Returns the new length.
fn sweep(mut len: usize, size: usize, first: &mut Trial<'_>) -> usize {
    let mut end = len;
    while end > 0 {
        let part = |index: usize| {
            let end = end - index * size;
            end.saturating_sub(size)..end
        };
        let Some(index) = first(end.div_ceil(size), &part) else { break };
        let gone = part(index);
        end = gone.start;
        len -= gone.len();
    }
    len
}

#[cfg(test)]
mod tests {
    use super::ddmin;
    use proptest::prelude::*;

    /// Minimizes `0..len`.
    fn minimized(len: usize, fails: &dyn Fn(&[usize]) -> bool) -> Vec<usize> {
        let mut list: Vec<usize> = (0..len).collect();
        ddmin(len, usize::MAX, &mut |count, part| {
            let without = |index: usize| {
                let mut list = list.clone();
                list.drain(part(index));
                list
            };
            let found = (0..count).find(|index| fails(&without(*index)))?;
            list = without(found);
            Some(found)
        });
        list
    }

    proptest! {
        #[test]
        fn exactly_the_needed_items_are_left(
            len in 0_usize..200,
            needed in prop::collection::btree_set(0_usize..200, 0..8),
        ) {
            let needed: Vec<usize> = needed.into_iter().filter(|item| *item < len).collect();
            let left = minimized(len, &|list| needed.iter().all(|item| list.contains(item)));
            prop_assert_eq!(left, needed);
        }

        #[test]
        fn no_single_item_can_be_removed_however_strange_the_failure(len in 1_usize..60, odd in 1_u64..99) {
            let sum = |list: &[usize]| list.iter().map(|item| *item as u64 + odd).sum::<u64>();
            let fails = |list: &[usize]| sum(list) % 3 == sum(&(0..len).collect::<Vec<_>>()) % 3;
            let left = minimized(len, &fails);
            prop_assert!(fails(&left));
            for place in 0..left.len() {
                let mut less = left.clone();
                less.remove(place);
                prop_assert!(!fails(&less));
            }
        }
    }
}

//! A final read of a counter is the sum of all acknowledged adds and any of those in doubt. An add is *in doubt* if
//! its outcome is unknown or it overlaps the read.

use std::ops::RangeInclusive;

use super::Recorded;
use crate::consistency::Undecided;
use crate::{Budget, Outcome};

/// What a final read may return.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Sums {
    /// How many adds were acknowledged before it.
    pub acknowledged: usize,
    /// Their sum.
    pub certain: i128,
    /// The amounts in doubt, without zeros.
    pub doubtful: Vec<i128>,
}

impl Sums {
    /// `adds` are all adds of the counter, with their amounts.
    pub fn at<O: Recorded>(read: O, adds: &[(O, i128)]) -> Sums {
        let mut sums = Sums::default();
        for &(add, amount) in adds {
            if add.outcome() == Outcome::Ok && add.precedes(read) {
                sums.acknowledged += 1;
                sums.certain += amount;
            } else if add.outcome() != Outcome::Fail && !read.precedes(add) && amount != 0 {
                sums.doubtful.push(amount);
            }
        }
        sums
    }

    /// From the lowest to the highest. Not every number in between is a possible sum.
    #[must_use]
    pub fn bounds(&self) -> RangeInclusive<i128> {
        let below: i128 = self.doubtful.iter().filter(|amount| **amount < 0).sum();
        let above: i128 = self.doubtful.iter().filter(|amount| **amount > 0).sum();
        self.certain + below..=self.certain + above
    }

    /// Whether some choice of the adds in doubt gives this sum.
    ///
    /// # Errors
    /// If there are too many possible sums for the budget.
    pub fn contain(&self, sum: i128, budget: &Budget<'_>) -> Result<bool, Undecided> {
        Ok(self.bounds().contains(&sum)
            && is_subset_sum(sum - self.certain, &self.doubtful, budget)?)
    }
}

/// Keeps the possible sums as ranges, of which small amounts leave only a few.
fn is_subset_sum(sum: i128, amounts: &[i128], budget: &Budget<'_>) -> Result<bool, Undecided> {
    let (mut ranges, mut amounts) = (Vec::from_iter(std::iter::once(0..1)), amounts.iter());
    while !ranges.iter().any(|range| range.contains(&sum)) {
        let Some(amount) = amounts.next() else { return Ok(false) };
        if (budget.expired)() {
            return Err(Undecided::Time);
        }
        if ranges.len() > budget.configurations / 2 || size_of_val(&ranges[..]) > budget.bytes / 4 {
            return Err(Undecided::Space);
        }
        let shifted: Vec<_> = ranges.iter().map(|it| it.start + amount..it.end + amount).collect();
        ranges.extend(shifted);
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, last| {
            let touches = next.start <= last.end;
            if touches {
                last.end = last.end.max(next.end);
            }
            touches
        });
    }
    Ok(true)
}

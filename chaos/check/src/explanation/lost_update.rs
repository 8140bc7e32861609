//! Which additions a counter may have lost.
//!
//! The checker's counterexample starts from the value that the counter should have had. So it contains the additions
//! that overlap the wrong read, although only earlier ones can be missing.

use super::{Operation, Outcome, Run};
use crate::check::{Property, Violation};
use chaos_node::Nanos;

#[derive(Debug, PartialEq, Eq)]
pub struct LostUpdate {
    /// The sum of the additions that were acknowledged before the read.
    pub expected: i128,
    /// The calls of the suspected additions, and of the read.
    pub events: Vec<u64>,
    /// Whether only additions that overlap another are suspected, because no fault preceded the read.
    pub is_race: bool,
}

impl LostUpdate {
    /// None unless a read of a counter that only grows returned too little.
    pub fn of(
        run: &Run<'_>,
        violation: &Violation,
        operations: &[Operation],
    ) -> Option<LostUpdate> {
        if violation.property != Property::LINEARIZABLE || run.plan.oracle.model != "counter" {
            return None;
        }
        let read = operations
            .iter()
            .find(|it| it.ret == violation.time && violation.events.contains(&it.index))?;
        let has_fault =
            run.execution.faults.iter().any(|it| it.applied.is_some() && it.applied <= read.ret);
        LostUpdate::before(read, operations, has_fault)
    }

    fn before(read: &Operation, operations: &[Operation], has_fault: bool) -> Option<LostUpdate> {
        let value = |read: &Operation| read.output.as_int().map(i128::from);
        let amount = |add: &&Operation| add.input.as_int().map_or(-1, i128::from);
        let end =
            |it: &Operation| it.ret.filter(|_| it.outcome == Outcome::Ok).unwrap_or(Nanos::MAX);
        let (reads, adds): (Vec<_>, Vec<_>) = operations
            .iter()
            .filter(|it| it.key == read.key && it.outcome != Outcome::Fail && it.call <= end(read))
            .partition(|it| it.input.is_nil());
        let mut suspects: Vec<_> = adds.iter().copied().filter(|it| end(it) < read.call).collect();
        let expected = suspects.iter().map(amount).sum();
        if !read.input.is_nil() || value(read)? >= expected || adds.iter().any(|it| amount(it) < 0)
        {
            return None;
        }
        // A read that saw all additions so far clears them, unless the counter has fallen below it since.
        let cleared = reads.iter().rfind(|it| {
            end(it) < read.call
                && value(it) <= value(read)
                && value(it)
                    == Some(adds.iter().filter(|add| add.call <= end(it)).map(amount).sum())
        });
        suspects.retain(|add| cleared.is_none_or(|it| add.call > end(it)));
        let overlaps = |add: &&Operation| {
            adds.iter().any(|it| it.index != add.index && it.overlaps(&(add.call..end(add))))
        };
        let is_race = !has_fault && suspects.iter().any(overlaps);
        if is_race {
            suspects.retain(overlaps);
        }
        let events = suspects.iter().map(|it| it.index).chain([read.index]).collect();
        Some(LostUpdate { expected, events, is_race })
    }
}

#[cfg(test)]
mod tests {
    use super::LostUpdate;
    use crate::explanation::operations;
    use crate::testing::Clients;
    use chaos_checker::Value;
    use chaos_property::Timeline;

    /// The times at which the blamed operations began.
    fn blamed(result: i64, has_fault: bool) -> Option<Vec<u64>> {
        let execution = Clients::execution(|clients| {
            for (client, times) in
                [(0, (1, 2)), (0, (5, 7)), (1, (6, 8)), (0, (9, 10)), (0, (11, 14))]
            {
                clients.did(client, times, ("add", "x", 1.into()), Ok(Value::Nil));
            }
            clients.did(2, (3, 4), ("read", "x", Value::Nil), Ok(1.into()));
            clients.did(2, (12, 13), ("read", "x", Value::Nil), Ok(result.into()));
        });
        let all = operations(&Timeline::of(&execution));
        let events = LostUpdate::before(all.last()?, &all, has_fault)?.events;
        Some(
            all.iter()
                .filter(|it| events.contains(&it.index))
                .map(|it| it.call.as_millis())
                .collect(),
        )
    }

    #[test]
    fn additions_that_were_seen_or_overlap_the_read_are_innocent() {
        assert_eq!(blamed(3, false), Some(vec![5, 6, 12]));
        assert_eq!(blamed(3, true), Some(vec![5, 6, 9, 12]));
        assert_eq!(blamed(0, true), Some(vec![1, 5, 6, 9, 12]));
        assert_eq!(blamed(9, false), None);
    }
}

//! The one wait: how often a stage of the recovery is tried, and until when.
//!
//! A stage only says whether something is still pending. It has a usual time, which follows from `recovery`. A plan with
//! [overtime](chaos_plan::plan::Overtime) then keeps waiting. A stated deadline does not run while load from outside the run
//! keeps the cluster waiting, so a cluster that misses it has had its whole time.

use chaos_node::Nanos;
use chaos_plan::facts::probe::Stage;
use chaos_plan::plan::Overtime;

/// What one attempt of a stage costs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// A look at the nodes' state.
    Poll,
    /// A few requests.
    Request,
    /// A read of all data, or a test suite.
    Round,
}

impl Pace {
    /// A fraction of the wait so far, which is also the error of a time to recover.
    pub fn pause(self, waited: Nanos) -> Nanos {
        let (fraction, least, most) = match self {
            // With longer pauses, the traffic of a worker would not count as sustained.
            Pace::Poll => (10, 50, Nanos::from_secs(2)),
            Pace::Request => (10, 50, Nanos::from_secs(10)),
            Pace::Round => (2, 500, Nanos::MAX),
        };
        (waited / fraction).clamp(Nanos::from_millis(least), most)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    /// When the last fault ended.
    pub since: Nanos,
    pub usual: Nanos,
    /// The length of the whole wait with overtime, or 0.
    pub(super) overtime: Nanos,
}

/// A run that is in overtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overdue {
    pub stage: Stage,
    pub waited: Nanos,
}

impl Wait {
    pub fn last(self) -> Nanos {
        self.usual.max(self.since + self.overtime)
    }

    #[must_use]
    pub fn without_overtime(self) -> Wait {
        Wait { overtime: Nanos::ZERO, ..self }
    }

    pub fn overdue(self, stage: Stage, now: Nanos) -> Option<Overdue> {
        (self.usual < now && now <= self.last())
            .then(|| Overdue { stage, waited: now - self.since })
    }

    /// When to try again after an attempt that began at `began` and has failed. One attempt begins at the end of the
    /// usual time, and the last at the limit.
    pub fn retry(self, pace: Pace, began: Nanos, now: Nanos) -> Option<Nanos> {
        let limit = [self.usual, self.last()].into_iter().find(|limit| began < *limit)?;
        Some((now + pace.pause(now.saturating_sub(self.since))).min(limit).max(now))
    }
}

/// How long load from outside the run has kept nodes, their messages or the tester waiting for a CPU.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stall {
    pub total: Nanos,
    pub longest: Nanos,
}

/// The time that does not count towards the present deadline.
#[derive(Clone, Copy, Default)]
pub(super) struct Excused {
    since: Nanos,
    time: Nanos,
}

impl Excused {
    /// A single stall of this length can make the operations of clients fail, whatever their timeout.
    const LONG_STALL: Nanos = Nanos::from_millis(250);

    pub(super) fn since(since: Nanos) -> Excused {
        Excused { since, time: Nanos::ZERO }
    }

    /// Short stalls add up. One beyond `tolerated` causes timeouts and elections, so the cluster gets its whole time again.
    pub(super) fn add(&mut self, stall: Stall, tolerated: Nanos, now: Nanos) {
        let elapsed = now.saturating_sub(self.since);
        let is_long = stall.longest > tolerated.min(Self::LONG_STALL);
        self.time = if is_long { elapsed } else { elapsed.min(self.time + stall.total) };
    }

    pub(super) fn time(self) -> Nanos {
        self.time.min(Overtime::LIMIT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pace_tries_at_both_limits_and_then_stops() {
        let (since, usual) = (Nanos::from_secs(5), Nanos::from_secs(8));
        let whole = Wait { since, usual, overtime: Overtime::LIMIT };
        for (pace, most) in [(Pace::Poll, 230), (Pace::Request, 100), (Pace::Round, 20)] {
            for wait in [whole, whole.without_overtime()] {
                let attempts =
                    std::iter::successors(Some(since), |now| wait.retry(pace, *now, *now));
                let attempts = Vec::from_iter(attempts.take(most));
                assert!(attempts.contains(&usual), "{pace:?}");
                assert_eq!(attempts.last(), Some(&wait.last()), "{pace:?}");
            }
        }
    }

    #[test]
    fn an_attempt_that_outlasts_the_limit_is_not_the_last() {
        let wait = Wait { since: Nanos(0), usual: Nanos(10), overtime: Nanos::ZERO };
        assert_eq!(wait.retry(Pace::Round, Nanos(9), Nanos(20)), Some(Nanos(20)));
        assert_eq!(wait.retry(Pace::Round, Nanos(20), Nanos(30)), None);
    }
}

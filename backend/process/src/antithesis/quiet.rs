//! Decides whether a program that has stopped the faults, and still runs, has finished its check.
//!
//! An assertion alone does not show that: a check may evaluate one, and then poll for ever for a server that never recovers.
//! SDKs report only the first evaluation of an assertion, so a repeated check is finished by the request of the next one.
//! A check that shares its assertions with the load reports none at all. It differs from a program that only renews its
//! period, because it lets the faults resume.

use chaos_node::Nanos;
use chaos_plan::facts::notes::AssertionKind;

/// The requests of one node for quiet periods.
#[derive(Clone, Copy, Default)]
pub struct QuietRequests {
    /// When all their periods are over.
    pub until: Nanos,
    /// It begins with the first request after the setup.
    check: Option<Check>,
    /// Whether the node evaluated an `always` before its check began.
    has_earlier_assertion: bool,
}

#[derive(Clone, Copy, Default)]
struct Check {
    last_request: Nanos,
    /// Whether an assertion lies between the first request and the last.
    is_repeated: bool,
    /// Since the first request.
    has_assertion: bool,
    /// Since the last request.
    has_always: bool,
}

/// The time in which chaos waits for the end of a check.
#[derive(Clone, Copy)]
pub struct CheckWindow {
    pub began: Nanos,
    pub now: Nanos,
    pub expects_exit: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unfinished {
    NoAssertion,
    InPeriod,
    NoExit,
    NoAlways,
}

impl QuietRequests {
    pub fn request(&mut self, now: Nanos, until: Nanos) {
        let is_next_round = self.has_earlier_assertion && self.until < now;
        self.until = self.until.max(until);
        let has_assertion = self.check.is_some_and(|check| check.has_assertion || is_next_round);
        self.check = Some(Check {
            last_request: now,
            is_repeated: has_assertion,
            has_assertion,
            has_always: false,
        });
    }

    pub fn evaluated(&mut self, kind: AssertionKind, holds: bool) {
        let is_always = matches!(kind, AssertionKind::Always | AssertionKind::AlwaysOrUnreachable);
        match &mut self.check {
            Some(check) => {
                check.has_assertion |= holds || kind != AssertionKind::Sometimes;
                check.has_always |= is_always;
            }
            None => self.has_earlier_assertion |= is_always,
        }
    }

    /// The requests so far only protected the setup.
    pub fn end_setup(&mut self) {
        self.check = None;
    }

    /// When it last asked after the setup.
    pub fn last_check(&self) -> Option<Nanos> {
        self.check.map(|check| check.last_request)
    }

    pub fn unfinished(&self, wait: CheckWindow) -> Option<Unfinished> {
        match self.check {
            Some(Check { has_assertion: false, .. }) => Some(Unfinished::NoAssertion),
            Some(check) if check.is_repeated && check.last_request > wait.began => None,
            _ if self.until > wait.now => Some(Unfinished::InPeriod),
            Some(_) if wait.expects_exit => Some(Unfinished::NoExit),
            Some(Check { has_always: false, .. }) => Some(Unfinished::NoAlways),
            _ => None,
        }
    }
}

impl Unfinished {
    pub fn reason(self, name: &str) -> String {
        let what = match self {
            Unfinished::NoAssertion => "then neither exited nor evaluated a new assertion",
            Unfinished::InPeriod => "did not exit, and its quiet period outlasted the run",
            Unfinished::NoExit => "then neither exited nor asked for another quiet period",
            Unfinished::NoAlways => "then neither exited nor evaluated a new `always`",
        };
        let advice = match self {
            Unfinished::NoExit => {
                "If its check has finished and it never exits, add `x-chaos-job: false` to its service"
            }
            _ => "If its check has finished, let it exit",
        };
        format!(
            "`{name}` stopped the faults, but {what}: its log may show what it waits for. {advice}. \
             If it needs longer, raise `timeouts.operation`"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::AssertionKind::{self, Always, Reachable, Sometimes};
    use super::Unfinished::{self, InPeriod, NoAlways, NoAssertion, NoExit};
    use super::{CheckWindow, Nanos, QuietRequests};

    /// Each period has its start, its end and its assertions, of which a `sometimes` is false. Returns the result of
    /// a wait from 50 to 100 s if an exit is expected, and if not.
    fn decide(periods: &[(u64, u64, &[AssertionKind])]) -> [Option<Unfinished>; 2] {
        let mut requests = QuietRequests::default();
        for &(start, end, kinds) in periods {
            requests.request(Nanos::from_secs(start), Nanos::from_secs(end));
            kinds.iter().for_each(|kind| requests.evaluated(*kind, *kind != Sometimes));
        }
        let [began, now] = [50, 100].map(Nanos::from_secs);
        [true, false]
            .map(|expects_exit| requests.unfinished(CheckWindow { began, now, expects_exit }))
    }

    #[test]
    fn an_assertion_alone_does_not_finish_a_check() {
        assert_eq!(decide(&[(1, 5, &[])]), [Some(NoAssertion); 2]);
        assert_eq!(decide(&[(1, 5, &[Reachable])]), [Some(NoExit), Some(NoAlways)]);
        assert_eq!(decide(&[(1, 5, &[Always, Reachable])]), [Some(NoExit), None]);
        assert_eq!(decide(&[(1, 999, &[]), (2, 3, &[Always])]), [Some(InPeriod); 2]);
    }

    #[test]
    fn a_check_that_shares_its_assertion_is_finished_by_the_next_round() {
        for (first_end, expected) in [(60, None), (95, Some(NoAssertion))] {
            let (mut requests, at) = (QuietRequests::default(), Nanos::from_secs);
            requests.evaluated(Always, true);
            requests.request(at(55), at(first_end));
            let wait = CheckWindow { began: at(50), now: at(100), expects_exit: false };
            assert_eq!(requests.unfinished(wait), Some(NoAssertion));
            requests.request(at(90), at(95));
            assert_eq!(requests.unfinished(wait), expected);
        }
    }

    #[test]
    fn a_further_request_finishes_a_check_that_has_an_assertion() {
        assert_eq!(decide(&[(1, 5, &[Reachable]), (90, 120, &[])]), [None; 2]);
        assert_eq!(decide(&[(1, 5, &[Always]), (20, 25, &[])]), [Some(NoExit), Some(NoAlways)]);
        assert_eq!(decide(&[(1, 5, &[Sometimes]), (90, 120, &[])]), [Some(NoAssertion); 2]);
        assert_eq!(decide(&[(90, 120, &[Always])]), [Some(InPeriod); 2]);
    }
}

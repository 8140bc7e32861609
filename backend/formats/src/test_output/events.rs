//! What a runner has reported, whatever its format. [`Results`](super::results::Results) folds these events.

use super::scope::Scope;
use chaos_node::Nanos;
use chaos_plan::facts::notes::TestOutcome;

#[derive(Debug)]
pub(super) enum TestEvent {
    /// The output is this runner's, but others may still print.
    Identified,
    /// All output up to the next summary is this runner's.
    Banner,
    /// A test program has begun that always says when it is [done](TestEvent::Concluded).
    Launched,
    /// The test program is over, and its results explain its exit.
    Concluded,
    /// The test program is over, and no result explains that.
    Died,
    /// A reporter has begun. Several may write at once.
    Attached,
    /// A reporter has seen the end of its runner.
    Detached,
    /// What the test program printed last, in case it dies.
    LastWords(String),
    /// The runner leaves out the remaining tests.
    StoppedEarly,
    /// The following results and messages are of tests in this scope.
    Entered(Scope),
    /// The following tests are those of this package of Go, or test program of Rust.
    PackageBegan(String),
    /// The test program that has just exited was that of this package. `go test` names it only then.
    PackageEnded(String),
    Started(String),
    /// A test no longer runs, and has no result.
    Paused(String),
    /// No test runs any more.
    Idle,
    /// Of several results of one test, the worst counts.
    Finished {
        name: String,
        outcome: TestOutcome,
        time: Option<Nanos>,
    },
    /// The result of `TEST/NAME`, which counts as its parent.
    Subtest(String, TestOutcome),
    /// The result of a retry, which replaces the earlier ones.
    Retried {
        name: String,
        outcome: TestOutcome,
    },
    /// Why a test failed. The first message counts.
    Message {
        name: String,
        text: String,
    },
    /// Replaces the message of a test.
    Revised {
        name: String,
        text: String,
    },
    /// The process is dying in this test.
    Crashed(String),
    /// The oldest test that still runs has taken too long.
    TimedOut,
    /// What a line implies about tests that it does not name.
    Implied(Evidence),
    /// The results since the last summary do not show that a test ran: they may be those of empty groups.
    Retracted,
    /// Ends the runner's output. The counts of several summaries add up.
    Summary {
        executed: usize,
        skipped: usize,
    },
    /// The number of failures according to a summary. Those of several summaries add up.
    CountedFailures(usize),
    /// The runner gave up because it found no test.
    FoundNothing,
    /// So many announced tests have no result yet.
    Outstanding(u64),
    /// Why some tests have not run, although the runner has neither skipped them nor failed.
    Omitted(String),
    /// The runner writes JUnit XML.
    WritesReports,
}

/// Whether any test ran. The greatest value counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    #[default]
    Unreported,
    NoneRan,
    /// A summary looks the same either way.
    Ambiguous,
    SomeRan,
}

impl TestEvent {
    /// A summary without counts.
    pub(super) const END: TestEvent = TestEvent::Summary { executed: 0, skipped: 0 };

    pub(super) fn finished(name: &str, outcome: TestOutcome, time: Option<Nanos>) -> TestEvent {
        TestEvent::Finished { name: name.to_owned(), outcome, time }
    }

    pub(super) fn failed(name: &str) -> TestEvent {
        TestEvent::finished(name, TestOutcome::Failed, None)
    }

    pub(super) fn message(name: &str, text: &str) -> TestEvent {
        TestEvent::Message { name: name.to_owned(), text: text.to_owned() }
    }

    pub(super) fn revised(name: &str, text: &str) -> TestEvent {
        TestEvent::Revised { name: name.to_owned(), text: text.to_owned() }
    }
}

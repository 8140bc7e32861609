//! The user's own tests and assertions: their results in a run, and their sums in a campaign.

use chaos::facts::Recorded;
use chaos::facts::notes::{
    Assertion, AssertionKind, CommandEnd, CommandResult, Note, TestOutcome, TestResult, flaw,
};
use chaos::plan::Plan;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of distinct tests, and of distinct assertions, that a campaign counts.
const MOST: usize = 100_000;

/// The result of one of the user's assertions in a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssertionResult {
    #[serde(flatten)]
    pub assertion: Assertion,
    /// Whether the assertion's condition was ever true.
    pub held: bool,
    pub failed: bool,
}

/// The worst result of each test, or of each Antithesis-style test command. A command that was killed every time counts
/// as skipped.
pub fn tests(plan: &Plan, execution: &Recorded) -> Vec<TestResult> {
    if plan.target.server().is_none() && plan.load.template.is_none() {
        return Vec::new();
    }
    let mut worst: BTreeMap<String, TestResult> = BTreeMap::new();
    for (_, note) in Note::all(execution) {
        let test = match note {
            Note::Test(test) => test,
            Note::Command(end) if !plan.target.is_test() && plan.scenario().is_none() => {
                let outcome = match end.result {
                    CommandResult::Passed => TestOutcome::Passed,
                    CommandResult::Failed(_) => TestOutcome::Failed,
                    _ => TestOutcome::Skipped,
                };
                TestResult { name: end.command, outcome, time: None }
            }
            _ => continue,
        };
        if worst.get(&test.name).is_none_or(|known| known.outcome < test.outcome) {
            worst.insert(test.name.clone(), test);
        }
    }
    worst.into_values().collect()
}

/// Whether a test runner stopped at a failure, before it had run all tests.
pub fn stopped_early(execution: &Recorded) -> bool {
    Note::all(execution).any(|(_, note)| match note {
        Note::Command(CommandEnd { result: CommandResult::Failed(failure), .. }) => {
            failure.stopped_early
        }
        _ => false,
    })
}

/// By name, the summaries of the tests that failed after the first failed test. Empty if the plan focuses on one test.
pub fn also_failed(plan: &Plan, execution: &Recorded) -> BTreeMap<String, String> {
    let others = |(_, note)| match note {
        Note::Command(CommandEnd { result: CommandResult::Failed(failure), .. }) => {
            Some(failure.others)
        }
        _ => None,
    };
    let is_wanted = plan.target.is_test() && plan.load.focus.is_none();
    is_wanted.then(|| Note::all(execution).find_map(others)).flatten().unwrap_or_default()
}

pub fn assertions(execution: &Recorded) -> Vec<AssertionResult> {
    let unevaluated = |assertion: Assertion| {
        (
            (assertion.message.clone(), assertion.kind),
            AssertionResult { assertion, held: false, failed: false },
        )
    };
    let mut all: BTreeMap<_, _> = Assertion::declared(execution).map(unevaluated).collect();
    if all.is_empty() {
        return Vec::new();
    }
    for (_, note) in Note::all(execution) {
        if let Note::Assertion(hit) = note
            && let Some(result) = all.get_mut(&(hit.assertion.message.clone(), hit.assertion.kind))
        {
            result.held |= hit.holds;
            result.failed |= hit.is_violation();
        }
    }
    all.into_values().collect()
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cases {
    tests: BTreeMap<String, TestTotal>,
    assertions: BTreeMap<(String, AssertionKind), AssertionTotal>,
}

/// The numbers of runs in which a test passed, failed and was skipped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TestTotal {
    pub name: String,
    pub passed: u64,
    pub failed: u64,
    pub skipped: u64,
    /// The sum and the number of the durations that the test runner reported for this test.
    time: (Nanos, u64),
}

/// The numbers of runs in which an assertion held and failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssertionTotal {
    pub assertion: Assertion,
    pub held: u64,
    pub failed: u64,
}

impl TestTotal {
    pub fn mean_time(&self) -> Option<Nanos> {
        (self.time.1 > 0).then(|| self.time.0 / self.time.1)
    }
}

impl AssertionTotal {
    /// Whether the assertion must hold in some run, and has neither held nor failed in any.
    pub fn is_missed(&self) -> bool {
        self.assertion.kind.is_expected() && self.held + self.failed == 0
    }
}

impl Cases {
    pub fn add(&mut self, tests: &[TestResult], assertions: &[AssertionResult]) {
        for TestResult { name, outcome, time } in tests {
            if self.tests.len() == MOST && !self.tests.contains_key(name) {
                continue;
            }
            let new = || TestTotal { name: name.clone(), ..TestTotal::default() };
            let total = self.tests.entry(name.clone()).or_insert_with(new);
            match outcome {
                TestOutcome::Passed => total.passed += 1,
                TestOutcome::Failed => total.failed += 1,
                TestOutcome::Skipped => total.skipped += 1,
            }
            if let Some(time) = time {
                total.time = (Nanos(total.time.0.0.saturating_add(time.0)), total.time.1 + 1);
            }
        }
        for AssertionResult { assertion, held, failed } in assertions {
            let key = (assertion.message.clone(), assertion.kind);
            if self.assertions.len() == MOST && !self.assertions.contains_key(&key) {
                continue;
            }
            let new = || AssertionTotal { assertion: assertion.clone(), held: 0, failed: 0 };
            let total = self.assertions.entry(key).or_insert_with(new);
            (total.held, total.failed) =
                (total.held + u64::from(*held), total.failed + u64::from(*failed));
            // The greatest location is kept, so that the result does not depend on the order in which runs end.
            if assertion.location > total.assertion.location {
                total.assertion.location.clone_from(&assertion.location);
            }
        }
    }

    /// The name of the failed test that a violation refers to. `of_violation` is that name in its normalized form.
    pub fn failed_test(&self, of_violation: &str) -> Option<&str> {
        self.tests
            .values()
            .find(|it| it.failed > 0 && flaw(&it.name) == of_violation)
            .map(|it| it.name.as_str())
    }

    /// The totals of all tests. The tests that failed most often come first.
    pub fn tests(&self) -> Vec<&TestTotal> {
        let mut all: Vec<_> = self.tests.values().collect();
        all.sort_by_key(|test| std::cmp::Reverse(test.failed));
        all
    }

    /// The totals of all assertions. Failed assertions come first, and then those that were [missed](AssertionTotal::is_missed).
    pub fn assertions(&self) -> Vec<&AssertionTotal> {
        let mut all: Vec<_> = self.assertions.values().collect();
        all.sort_by_key(|it| std::cmp::Reverse((it.failed, it.is_missed())));
        all
    }
}

//! The evidence of a fix: what must happen in an execution, so that the absence of a failure means something.

use crate::check::Property;
use crate::client::INITIAL_STATE;
use crate::facts::notes::{Assertion, CommandResult, Note, TestOutcome, flaw};
use crate::facts::probe::{Samples, Stage};
use crate::finding::{Case, Signature};
use crate::text::bare;
use chaos_checker::{Event, EventType};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The most faults of one kind that a fix must have. Each smaller number is a witness too, so that those of all runs have a common part.
const MOST_FAULTS: usize = 16;

/// An event that must occur in a run before its pass counts as evidence of a fix. Names are normalized by [`flaw`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Witness {
    /// The test with this name passes.
    Test(String),
    /// The command with this name, from a test template, passes.
    Command(String),
    /// The assertion with this name holds. One that need not be reached only has to be still declared in the program.
    Assertion(String),
    /// A scenario injects at least this number of faults of this kind.
    Faults { kind: String, count: usize },
    /// An operation of this kind succeeds, on this key if the violation is about one.
    Operation {
        f: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key: Option<String>,
    },
}

impl Witness {
    /// What must happen after a fix. A scenario is a program that may have changed too, so it must inject the same faults.
    pub fn of(case: &Case, signature: &Signature) -> BTreeSet<Witness> {
        let mut all = Witness::of_violation(case, signature);
        if case.plan.scenario().is_some() {
            for kind in BTreeSet::from_iter(case.execution.faults.iter().map(|fault| &fault.kind)) {
                let counts = 1..=injected(case, kind).min(MOST_FAULTS);
                all.extend(counts.map(|count| Witness::Faults { kind: kind.clone(), count }));
            }
        }
        all
    }

    /// The failed test or assertion, or else the operations that succeeded in `case`.
    fn of_violation(case: &Case, signature: &Signature) -> BTreeSet<Witness> {
        let Some(violation) = signature.violation(&case.plan, &case.execution, &case.outcomes)
        else {
            return BTreeSet::new();
        };
        let name = violation.flaw.clone();
        if violation.property == Property::ASSERTIONS {
            return [Witness::Assertion(name)].into();
        } else if violation.property == Property::SUITE
            || case.plan.target.names_tests(violation.property)
        {
            let mut named =
                BTreeSet::from([Witness::Test(name.clone()), Witness::Command(name.clone())]);
            named.extend(Witness::of_failed_command(&name));
            named.retain(|witness| !witness.results(case).is_empty());
            if let Some(failure) = case.find(signature) {
                // Do not demand that the parent test passes, because an accepted subtest may keep failing it.
                if failure.wider.is_some() {
                    named.clear();
                }
                named.extend(failure.subtests.iter().cloned().map(Witness::Test));
            }
            return named;
        }
        // Use only the keys that the plan names. Other keys, such as ids that a server issues, differ from run to run.
        let planned: BTreeSet<_> =
            case.plan.load.final_reads.iter().map(ToString::to_string).collect();
        let named =
            case.execution.history.iter().filter(|event| violation.events.contains(&event.index));
        let planned = named.filter(|event| {
            event.key.as_ref().is_some_and(|key| planned.contains(&key.to_string()))
        });
        let keys: BTreeSet<_> = planned.filter_map(key_of).collect();
        let witness = |event: &Event| {
            let key = key_of(event).filter(|key| keys.contains(key));
            (key.is_some() || keys.is_empty())
                .then(|| Witness::Operation { f: event.f.clone(), key })
        };
        successes(case).filter_map(witness).collect()
    }

    /// The test named in a failed command's description (`flaw`). `None` for a bare timeout, exit status or signal.
    pub fn of_failed_command(flaw: &str) -> Option<Witness> {
        let is_unnamed =
            flaw == "timeout" || flaw.starts_with("exit-status-") || flaw.starts_with("signal-");
        (!is_unnamed).then(|| Witness::Test(flaw.trim_prefix("timeout-in-").to_owned()))
    }

    /// The same witness without its key, for use with a plan that has other keys.
    #[must_use]
    pub fn on_any_key(self) -> Witness {
        match self {
            Witness::Operation { f, .. } => Witness::Operation { f, key: None },
            other => other,
        }
    }

    pub(super) fn is_in(&self, case: &Case) -> bool {
        match self {
            Witness::Operation { f, key } => successes(case)
                .any(|event| event.f == *f && (key.is_none() || key_of(event) == *key)),
            Witness::Faults { kind, count } => injected(case, kind) >= *count,
            _ => self.results(case).contains(&true),
        }
    }

    /// The results (`true` for a pass) that this test, command or assertion had in an execution. Empty if it never ran.
    fn results(&self, Case { execution, .. }: &Case) -> BTreeSet<bool> {
        let mut results = BTreeSet::new();
        let mut add = |witness: fn(String) -> Witness, name: &str, has_passed: bool| {
            if witness(flaw(name)) == *self {
                results.insert(has_passed);
            }
        };
        let mut namesakes = Vec::new();
        for (_, note) in Note::all(execution) {
            match note {
                Note::Test(test) => {
                    let has_passed = test.outcome == TestOutcome::Passed;
                    add(Witness::Test, &test.name, has_passed);
                    if let Some((_, name)) = test.name.rsplit_once(" > ")
                        && Witness::Test(flaw(name)) == *self
                    {
                        namesakes.push(has_passed);
                    }
                }
                Note::Command(end) => {
                    add(Witness::Command, &end.command, end.result == CommandResult::Passed);
                    for (test, outcome) in &end.subtests {
                        add(Witness::Test, test, *outcome == TestOutcome::Passed);
                    }
                }
                Note::Assertion(hit) => add(Witness::Assertion, &hit.assertion.message, hit.holds),
                _ => {}
            }
        }
        for assertion in Assertion::declared(execution) {
            add(Witness::Assertion, &assertion.message, !assertion.kind.is_expected());
        }
        if let Some((_, samples)) = Samples::of(execution, Stage::Suite) {
            for sample in &samples.after {
                if let Some(test) = sample.test() {
                    add(Witness::Test, test, sample.works());
                }
            }
        }
        // Several tests share this short name, and the failed run ended too early to tell them apart, so all of them must pass.
        if results.is_empty() && namesakes.len() > 1 {
            results.insert(!namesakes.contains(&false));
        }
        results
    }
}

fn injected(case: &Case, kind: &str) -> usize {
    case.execution
        .faults
        .iter()
        .filter(|fault| fault.kind == kind && fault.applied.is_some())
        .count()
}

fn successes(case: &Case) -> impl Iterator<Item = &Event> {
    let is_success = |event: &&Event| {
        event.kind == EventType::Ok && event.node.as_deref() != Some(INITIAL_STATE)
    };
    case.execution.history.iter().filter(is_success)
}

fn key_of(event: &Event) -> Option<String> {
    event.key.as_ref().filter(|key| !key.is_nil()).map(|key| bare(key).to_string())
}

/// Formats the message that this witness is missing from a run.
impl fmt::Display for Witness {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Witness::Test(name) => {
                write!(out, "the test `{}` was skipped or did not run", name.replace("->-", " > "))
            }
            Witness::Faults { kind, .. } => {
                write!(out, "the scenario injects fewer faults `{kind}` than when it failed")
            }
            Witness::Command(name) => write!(out, "the command `{name}` never passed"),
            Witness::Assertion(name) => write!(out, "the assertion `{name}` was never evaluated"),
            Witness::Operation { f, key } => {
                let key = key.as_ref().map_or_default(|key| format!(" {key}"));
                write!(out, "`{f}{key}` no longer succeeds, even without faults")
            }
        }
    }
}

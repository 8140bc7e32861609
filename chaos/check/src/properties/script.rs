//! Every step of the workload's script holds, or its scenario passes.

use super::test_commands;
use chaos_plan::facts::RecordedRun;
use chaos_property::{Definition, Execution, Fact, ScriptEnd, ScriptFailure, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "script",
    about: "every step of the script did what it says",
    demands: "Each expectation in the workload's `steps` must hold, and its `scenario` must inject a fault and exit with 0.",
    source: "",
    timed: true,
    check: |run| check(run.execution),
};

pub(crate) fn check(execution: &Execution) -> Verdict {
    match &execution.script {
        Some(ScriptEnd::Passed) => Verdict::Valid,
        Some(ScriptEnd::Unseen(why)) => Verdict::Unknown(why.clone()),
        None => Verdict::Unknown("the script did not reach its end".to_owned()),
        Some(ScriptEnd::Failed(failure)) => failed(failure),
    }
}

/// A scenario's violation is named after its failed test.
pub(crate) fn check_scenario(run: &RecordedRun<'_>) -> Verdict {
    let Some(ScriptEnd::Failed(failure)) = &run.execution.script else {
        return check(run.execution);
    };
    let ScriptFailure { line, expected, seen, time, .. } = failure;
    let summary = format!("expected {expected}, found {seen}");
    match test_commands::check(None, run) {
        invalid @ Verdict::Invalid(_) if *line == 0 => invalid,
        _ if *line == 0 => {
            Verdict::refuted("timeout", summary.clone(), vec![Fact::at(*time, summary)])
        }
        _ => Verdict::refuted(
            &format!("step-{line}"),
            format!("step {line}: {summary}"),
            vec![Fact::at(*time, summary)],
        ),
    }
}

fn failed(failure: &ScriptFailure) -> Verdict {
    let ScriptFailure { step, line, expected, seen, entered, time } = failure;
    let summary = format!("step {step} (line {line}): expected {expected}, found {seen}");
    let began = format!("step {step} (line {line}) began: expected {expected}");
    let facts = vec![Fact::at(*entered, began), Fact::at(*time, format!("found {seen}"))];
    // Shrinking changes the numbers of steps, but not their lines.
    Verdict::refuted(&format!("line-{line}"), summary, facts)
}

#[cfg(test)]
mod tests {
    use super::check;
    use crate::testing::{invalid, is_unknown, is_valid};
    use chaos_node::Nanos;
    use chaos_property::{Execution, ScriptEnd, ScriptFailure};

    fn played(end: ScriptEnd) -> Execution {
        Execution { script: Some(end), ..Execution::default() }
    }

    fn failure() -> ScriptEnd {
        ScriptEnd::Failed(ScriptFailure {
            step: 3,
            line: 7,
            expected: "no new leader for 1s".to_owned(),
            seen: "n1 leader in term 2".to_owned(),
            entered: Nanos::from_millis(10),
            time: Nanos::from_millis(20),
        })
    }

    #[test]
    fn a_script_that_reached_its_end_holds() {
        is_valid(&check(&played(ScriptEnd::Passed)));
    }

    #[test]
    fn the_failed_step_is_named_with_its_line() {
        let violation = invalid(check(&played(failure())));
        let wanted = "step 3 (line 7): expected no new leader for 1s, found n1 leader in term 2";
        assert_eq!(violation.summary, wanted);
        assert_eq!(violation.facts.len(), 2);
    }

    #[test]
    fn an_unfinished_unobservable_or_late_step_is_unknown() {
        is_unknown(&check(&Execution::default()), "the script did not reach its end");
        is_unknown(&check(&played(ScriptEnd::Unseen("dark".to_owned()))), "dark");
        let busy = Execution { lag: Nanos::from_millis(700), ..played(failure()) };
        let verdict = crate::testing::judge(&super::PROPERTY, &crate::testing::plan(), &busy);
        is_unknown(&verdict, "the machine was overloaded");
    }
}

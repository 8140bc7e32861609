//! The user's test commands pass. The backend notes how each ended.

use chaos_plan::facts::notes::{CommandEnd, CommandResult, Note, flaw};
use chaos_plan::facts::{RecordedRun, stored};
use chaos_property::{Definition, Evidence, Operation, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "tests",
    about: "every test command exits with 0",
    demands: "The command of `chaos test`, and each command of an Antithesis test template, must exit with 0 unless chaos kills it.",
    source: "",
    timed: false,
    check: |run| stored::with_facts(run, |run| check(None, run)),
};

/// Reports the test with the flaw `focus` if it has failed, and otherwise the first.
pub(crate) fn check(focus: Option<&str>, run: &RecordedRun<'_>) -> Verdict {
    let (mut has_passed, mut inconclusive) = (false, None);
    for (traced, note) in Note::all(run.execution) {
        let Note::Command(CommandEnd { client, is_setup, result, .. }) = note else { continue };
        let mut failure = match result {
            CommandResult::Failed(failure) => failure,
            other => {
                has_passed |= other == CommandResult::Passed && !is_setup;
                if let CommandResult::Inconclusive(reason) = other {
                    inconclusive.get_or_insert(reason);
                }
                continue;
            }
        };
        if let Some(other) =
            failure.others.into_iter().find(|(test, _)| Some(&*flaw(test)) == focus)
        {
            (failure.kind, failure.summary) = other;
        }
        let is_it =
            |it: &&Operation<'_>| Some(it.call.process) == client && it.call.time.0 < traced.time.0;
        let operation = run.timeline.operations.iter().rfind(is_it);
        let events = operation.into_iter().flat_map(|it| [Some(it.call), it.end]).flatten();
        return Verdict::Invalid(Box::new(Evidence {
            flaw: flaw(&failure.kind),
            time: Some(traced.time),
            facts: vec![traced.fact(failure.summary.clone())],
            summary: failure.summary,
            story: failure.output.lines().map(str::to_owned).collect(),
            events: events.map(|event| event.index).collect(),
            ..Evidence::default()
        }));
    }
    let refusal = run.execution.history.iter().find_map(|event| event.error.as_ref());
    match (inconclusive, refusal) {
        (Some(reason), _) => Verdict::Unknown(reason),
        _ if has_passed => Verdict::Valid,
        (None, Some(why)) => Verdict::Unknown(format!("no test command finished: {why}")),
        (None, None) => Verdict::Unknown("no test command finished: raise `duration`".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{invalid, is_unknown, is_valid, judge, plan};
    use chaos_plan::facts::notes::CommandResult::{
        self, Failed, Inconclusive, Interrupted, Passed,
    };
    use chaos_plan::facts::notes::{CommandEnd, CommandFailure, Note, execution};

    #[test]
    fn a_run_needs_a_command_that_passed_and_none_that_failed() {
        // The first one is the setup.
        let check = |results: &[CommandResult]| {
            let end = |(index, result): (usize, &CommandResult)| {
                let (command, result) = ("c".to_owned(), result.clone());
                Note::Command(CommandEnd {
                    command,
                    client: None,
                    is_setup: index == 0,
                    result,
                    subtests: [].into(),
                })
            };
            judge(
                &PROPERTY,
                &plan(),
                &execution(&results.iter().enumerate().map(end).collect::<Vec<_>>()),
            )
        };
        is_valid(&check(&[Passed, Interrupted, Passed]));
        is_unknown(&check(&[Passed, Interrupted]), "no test command finished: raise `duration`");
        let hung = Inconclusive("it hangs".to_owned());
        is_unknown(&check(&[Passed, Passed, hung.clone()]), "it hangs");
        let (kind, summary, output) = ("Test A".into(), "it failed".into(), "a\nb".into());
        let violation = invalid(check(&[
            Passed,
            hung,
            Failed(CommandFailure {
                kind,
                summary,
                output,
                others: [].into(),
                stopped_early: false,
            }),
        ]));
        assert_eq!((&*violation.flaw, violation.story.len()), ("Test-A", 2));
    }
}

//! The user's own rules. They are part of the plan.

#[allow(clippy::disallowed_methods, reason = "an edge: it runs a program of the user's")]
pub(crate) mod program;

use chaos_checker::Event;
use chaos_client::Completion;
use chaos_node::Observation;
use chaos_plan::facts::notes::{BASELINE, LOGGED, flaw};
use chaos_plan::plan::Invariant;
use chaos_property::{Definition, Evidence, Operation, Run, Verdict};
use chaos_text::text::shortened;
use regex_lite::Regex;

pub(crate) static PROPERTY: Definition = Definition {
    name: "invariants",
    about: "the invariants of the workload hold",
    demands: "No node may log a line that a `never_logged` pattern matches, and each `check` program must accept the history.",
    source: "",
    timed: false,
    check: |_| Verdict::Unknown("the workload has no `invariants`".to_owned()),
};

/// The first invariant that is violated, or else the first that is unknown. Programs get the history as it is saved.
pub(crate) fn check(
    invariants: &[Invariant],
    saved_history: &dyn Fn() -> Vec<Event>,
    are_notes_logged: bool,
    run: &Run<'_>,
) -> Verdict {
    let mut worst = Verdict::Valid;
    for Invariant { name, never_logged, check } in invariants {
        let verdict = match (never_logged, check) {
            (Some(pattern), _) => logged(name, pattern, are_notes_logged, run),
            // A program could take a history that was cut short for one with lost work.
            (None, Some(command)) if run.execution.trouble.is_none() => {
                checked(name, program::run(command, &saved_history(), run), run)
            }
            (None, _) => Verdict::Unknown(format!("`{name}` was not checked")),
        };
        match verdict {
            Verdict::Invalid(_) => return verdict,
            Verdict::Unknown(_) if worst == Verdict::Valid => worst = verdict,
            _ => {}
        }
    }
    worst
}

/// Backends note the lines that match. The log of a node that chaos hosts also has the node's own notes.
fn logged(name: &str, pattern: &str, are_notes_logged: bool, run: &Run<'_>) -> Verdict {
    let Ok(pattern) = Regex::new(pattern) else {
        return Verdict::Unknown(format!("the pattern of `{name}` is not a regular expression"));
    };
    let is_log = |topic: &str| {
        topic == LOGGED
            || (are_notes_logged && !Completion::TOPICS.contains(&topic) && topic != BASELINE)
    };
    let found = run.execution.trace.iter().find_map(|traced| match &traced.observation {
        observation if observation.is_bookkeeping() => None,
        Observation::Note { topic, text } if is_log(topic) && pattern.is_match(text) => {
            Some((traced, text))
        }
        _ => None,
    });
    let Some((traced, line)) = found else { return Verdict::Valid };
    let said = format!("logged: {}", shortened(line, 300));
    let summary = format!("\"{name}\" does not hold: {} {said}", traced.node);
    Verdict::refuted(&flaw(name), summary, vec![traced.fact(said)])
}

fn checked(name: &str, result: program::Result, run: &Run<'_>) -> Verdict {
    let program::Objection { message, events } = match result {
        Ok(None) => return Verdict::Valid,
        Ok(Some(objection)) => objection,
        Err(why) => return Verdict::Unknown(format!("the check of `{name}` {why}")),
    };
    let summary = format!("\"{name}\" does not hold: {}", shortened(&message[0], 300));
    let is_named = |it: &&Operation<'_>| {
        events.contains(&it.call.index) || it.end.is_some_and(|end| events.contains(&end.index))
    };
    let mut named: Vec<_> = run.timeline.operations.iter().filter(is_named).collect();
    named.sort_by_key(|it| it.end.unwrap_or(it.call).index);
    let story = if message.len() > 1 { message } else { Vec::new() };
    match Verdict::contradicted(&flaw(name), summary, &named) {
        Verdict::Invalid(evidence) => Verdict::Invalid(Box::new(Evidence { story, ..*evidence })),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use crate::check::{Property, Verdict, check};
    use crate::testing::{Clients, plan};
    use chaos_checker::Budget;
    use chaos_node::{Nanos, NodeId, Observation};
    use chaos_plan::plan::Invariant;
    use chaos_property::{Execution, Traced};

    fn verdict(never_logged: Option<&str>, program: Option<&str>) -> Verdict {
        let (never_logged, program) = (never_logged.map(Into::into), program.map(Into::into));
        let invariants =
            vec![Invariant { name: "my rule".to_owned(), never_logged, check: program }];
        let mut clients = Clients::default();
        clients.did(0, (10, 20), ("put", "x", 1.into()), Ok(1.into()));
        clients.did(0, (30, 40), ("put", "x", 23.into()), Ok(23.into()));
        let note = |(topic, text): (&str, &str)| {
            let observation = Observation::Note { topic: topic.to_owned(), text: text.to_owned() };
            Traced { time: Nanos(5), node: NodeId(2), clock: Nanos(5), observation }
        };
        let trace = [("log", "stock is -1"), ("refusal", "sold out")].map(note).into();
        let execution = Execution { history: clients.done(), trace, ..Execution::default() };
        let plan = plan()
            .with_checks(vec![Property::INVARIANTS])
            .edited(|new| new.oracle.invariants = invariants);
        check(&plan, &execution.into(), &Budget::default()).remove(0).verdict
    }

    #[test]
    fn a_pattern_matches_only_what_nodes_logged() {
        assert_eq!(verdict(Some("sold"), None), Verdict::Valid);
        let Verdict::Invalid(violation) = verdict(Some(r"is -\d"), None) else { panic!() };
        assert_eq!(violation.summary, "\"my rule\" does not hold: n2 logged: stock is -1");
    }

    #[test]
    fn a_program_reads_the_history_and_names_operations() {
        assert_eq!(verdict(None, Some("test $(wc -l) = 4")), Verdict::Valid);
        let program = "grep -q 23 && echo too many && echo operations: 3 && exit 1";
        let Verdict::Invalid(violation) = verdict(None, Some(program)) else { panic!() };
        assert_eq!(violation.summary, "\"my rule\" does not hold: too many");
        assert_eq!((&violation.events[..], &*violation.flaw), (&[2, 3][..], "my-rule"));
        assert!(matches!(
            verdict(None, Some("! grep -q 23 || { echo assertion failed >&2; exit 1; }")),
            Verdict::Invalid(_)
        ));
    }

    #[test]
    fn a_program_that_a_signal_kills_runs_again() {
        let folder = tempfile::tempdir().unwrap();
        let program = format!("! mkdir {}/once || kill $$", folder.path().display());
        assert_eq!(verdict(None, Some(&program)), Verdict::Valid);
        assert!(matches!(verdict(None, Some("kill $$")), Verdict::Unknown(_)));
    }

    #[test]
    fn a_program_that_breaks_decides_nothing() {
        for (program, reason) in [
            ("exit 1", "without a message"),
            ("echo no; exit 2", "exit status: 2"),
            ("./missing", "missing"),
            ("echo no module named stock >&2; exit 1", "no module"),
            (
                "printf 'Traceback (most recent call last):\\n  File \"a\"\\nKeyError: 1\\n' >&2; exit 1",
                "KeyError",
            ),
        ] {
            let found = verdict(None, Some(program));
            assert!(matches!(&found, Verdict::Unknown(it) if it.contains(reason)), "{found:?}");
        }
    }
}

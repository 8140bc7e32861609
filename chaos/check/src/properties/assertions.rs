//! The assertions that the user's programs make with an Antithesis SDK.

use chaos_plan::facts::notes::{Note, flaw};
use chaos_plan::facts::{Recorded, stored};
use chaos_property::{Definition, Verdict};
use chaos_text::text::shortened;

pub(crate) static PROPERTY: Definition = Definition {
    name: "assertions",
    about: "no assertion of an Antithesis SDK fails",
    demands: "No `always` assertion of a node, a client or a test command may be false, and no `unreachable` one may be \
        reached.",
    source: "",
    timed: false,
    check: |run| stored::with_facts(run, |run| check(run.execution)),
};

/// Whether any program of the run had an assertion.
pub(crate) fn exist(execution: &Recorded) -> bool {
    chaos_plan::facts::notes::Assertion::declared(execution).next().is_some()
}

pub(crate) fn check(execution: &Recorded) -> Verdict {
    let failed = Note::all(execution).find_map(|(traced, note)| match note {
        Note::Assertion(hit) if hit.is_violation() => Some((traced, hit)),
        _ => None,
    });
    match failed {
        Some((traced, hit)) => {
            let (text, flaw) = (hit.to_string(), flaw(&hit.assertion.message));
            Verdict::refuted(
                &flaw,
                shortened(&text, 600).into_owned(),
                vec![traced.fact(text.clone())],
            )
        }
        None if exist(execution) => Verdict::Valid,
        None => Verdict::Unknown("no program made an assertion".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::check;
    use crate::testing::{invalid, is_unknown, is_valid};
    use chaos_plan::facts::Recorded;
    use chaos_plan::facts::notes::{Assertion, AssertionKind, Hit, Note, execution};
    use chaos_property::Verdict;

    fn after(kind: AssertionKind, holds: bool) -> Verdict {
        let assertion =
            Assertion { message: "in stock".to_owned(), kind, location: "a.py:3".to_owned() };
        let declared = vec![assertion.clone()];
        let hit = Note::Assertion(Hit { assertion, holds, details: r#"{"left":-1}"#.to_owned() });
        let mut execution = execution(&[hit]);
        execution.facts.declared = declared;
        check(&execution)
    }

    #[test]
    fn only_a_false_always_or_a_reached_unreachable_fails() {
        is_valid(&after(AssertionKind::Always, true));
        is_valid(&after(AssertionKind::Sometimes, false));
        is_valid(&after(AssertionKind::Reachable, true));
        let violation = invalid(after(AssertionKind::Always, false));
        assert_eq!(violation.summary, r#"always "in stock" was false at a.py:3: {"left":-1}"#);
        assert_eq!(violation.flaw, "in-stock");
        assert!(invalid(after(AssertionKind::Unreachable, false)).summary.contains("was reached"));
        is_unknown(&check(&Recorded::default()), "no program made an assertion");
    }
}

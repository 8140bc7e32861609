//! Each node keeps its [`Promise`]s, also across restarts. Only the loss of its whole disk frees it.

use crate::evidence::{At, restarts, was_wiped};
use chaos_node::{NodeId, Promise, Stance};
use chaos_property::{Definition, Execution, OutageKind, Run, Traced, Verdict};
use rustc_hash::FxHashMap;

pub static PROPERTY: Definition = Definition {
    name: "promises",
    about: "each node keeps what it promised, also after a restart",
    demands: "A promised number, such as a node's term, must never fall, and a promised choice, such as \
        its vote, must never change, even after a restart (`chaos help invariants`).",
    source: "",
    timed: false,
    check,
};

/// The flaws of a promise that a running node breaks: if the node reported both statements, and if a message implies one.
pub const BROKEN: [&str; 2] = ["broken", "message-contradicted"];
/// The same flaws if the node restarted between the statements.
pub const FORGOTTEN: [&str; 2] = ["forgotten", "message-forgotten"];

/// A promise, with the note that has it.
#[derive(Clone, Copy)]
struct Statement<'a> {
    stance: Stance,
    promise: Promise<'a>,
    traced: &'a Traced,
}

fn check(run: &Run<'_>) -> Verdict {
    match first_broken(run.execution) {
        Ok(Some([before, now])) => broken(run, before, now),
        Ok(None) => Verdict::Valid,
        Err(reason) => Verdict::Unknown(reason),
    }
}

/// Names the broken promise: `n1 changed its vote in term 3`.
pub fn headline(execution: &Execution) -> Option<String> {
    let [_, now] = first_broken(execution).ok()??;
    let verb = match (now.stance, now.promise) {
        (Stance::Recalled, _) => "forgot",
        (_, Promise::AtLeast(..)) => "lowered",
        _ => "changed",
    };
    Some(format!("{} {verb} its {}", now.traced.node, now.promise.name()))
}

/// A promise and the statement that breaks it, or why that is unknown.
fn first_broken(execution: &Execution) -> Result<Option<[Statement<'_>; 2]>, String> {
    let mut binding: FxHashMap<(NodeId, &str), Statement<'_>> = FxHashMap::default();
    let mut has_any = false;
    for traced in &execution.trace {
        let Some((stance, text)) = traced.observation.stance() else { continue };
        if stance == Stance::Released {
            binding.retain(|(node, name), _| *node != traced.node || !name.starts_with(text));
            continue;
        }
        let Some(promise) = Promise::parse(text) else {
            return Err(format!(
                "expected a promise such as `term >= 3` or `vote in term 3 = n2`, found `{text}`"
            ));
        };
        let (now, key) = (Statement { stance, promise, traced }, (traced.node, promise.name()));
        if let Some(&before) = binding.get(&key)
            && !promise.keeps(before.promise)
            && !was_wiped(execution, before.traced, traced)
        {
            match (stance, promise) {
                (Stance::Implied, Promise::AtLeast(..)) => continue,
                _ => return Ok(Some([before, now])),
            }
        }
        if stance != Stance::Recalled {
            binding.insert(key, now);
            has_any = true;
        }
    }
    match has_any {
        true => Ok(None),
        false => Err("no node reported a promise".to_owned()),
    }
}

fn broken(run: &Run<'_>, before: Statement<'_>, now: Statement<'_>) -> Verdict {
    let mut facts = restarts(run, before.traced, now.traced);
    let is_implied = |it: Statement<'_>| it.stance == Stance::Implied;
    // What a node reports at the instant of its start has survived that restart.
    let has_restarted = run.timeline.outages.iter().any(|outage| {
        let Some(start) = outage.to else { return false };
        (outage.node, outage.kind) == (now.traced.node, OutageKind::Killed)
            && (before.traced.time <= outage.from || before.traced.time < start)
            && start <= now.traced.time
    });
    let (flaws, when) = if has_restarted { (FORGOTTEN, ", after a restart") } else { (BROKEN, "") };
    let flaw = flaws[usize::from(is_implied(before) || is_implied(now))];
    let verb = |it, own| if is_implied(it) { "sent a message that promises" } else { own };
    let (promised, reported) = (verb(before, "promised"), verb(now, "reported"));
    let summary = format!(
        "{} {promised} `{}` at {}, but {reported} `{}` at {}{when}",
        now.traced.node,
        before.promise,
        At(before.traced.time),
        now.promise,
        At(now.traced.time)
    );
    facts.extend([
        before.traced.fact(format!("{promised} {}", before.promise)),
        now.traced.fact(format!("{reported} {}", now.promise)),
    ]);
    Verdict::refuted(flaw, summary, facts)
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::judge;
    use chaos_node::Stance::{self, Given, Implied, Recalled, Released};
    use chaos_plan::testing::{Trace, fault, invalid, is_unknown, is_valid};
    use chaos_property::{Execution, Verdict};

    /// The fault strikes n1 between the first two promises.
    fn judged(promises: &[(u16, &str)], kind: &str) -> Verdict {
        stated(promises.iter().map(|(node, text)| (*node, Given, *text)), kind)
    }

    fn stated<'a>(notes: impl Iterator<Item = (u16, Stance, &'a str)>, kind: &str) -> Verdict {
        let mut trace = Trace::new();
        for (node, stance, text) in notes {
            trace.reports(node, stance.note(text.to_owned()));
        }
        let at = trace.done().first().map_or(0, |first| first.time.as_millis());
        let faults = vec![fault(kind, (at, at), &[1], &[])];
        judge(&PROPERTY, &Execution { faults, ..trace.execution(2) })
    }

    #[test]
    fn numbers_rise_and_choices_stay() {
        is_valid(&judged(
            &[(1, "t >= 2"), (2, "t >= 1"), (1, "t >= 2"), (1, "v = nothing"), (1, "v = a")],
            "kill",
        ));
        assert_eq!(invalid(judged(&[(1, "t >= 2"), (1, "t >= 1")], "pause")).flaw, "broken");
        assert_eq!(invalid(judged(&[(1, "v = a"), (1, "v = b")], "pause")).flaw, "broken");
        assert_eq!(invalid(judged(&[(1, "v = a"), (1, "v = nothing")], "kill")).flaw, "forgotten");
        is_valid(&judged(&[(1, "v = a"), (1, "v = nothing")], "wipe"));
        is_unknown(&judged(&[], "kill"), "no node reported a promise");
    }

    #[test]
    fn a_promise_that_a_node_repeats_as_it_starts_has_survived_the_restart() {
        let mut trace = Trace::new();
        for text in ["v = a", "v = a", "v = b"] {
            trace.reports(1, Given.note(text.to_owned()));
        }
        let [first, second] = [0, 1].map(|index| trace.done()[index].time.as_millis());
        let faults = vec![fault("kill", (first, second), &[1], &[])];
        let violation = invalid(judge(&PROPERTY, &Execution { faults, ..trace.execution(1) }));
        assert_eq!(violation.flaw, "broken");
        assert!(!violation.summary.contains("restart"), "{}", violation.summary);
    }

    #[test]
    fn a_message_binds_its_sender_and_what_it_recalls_does_not() {
        let of = |notes: &[(Stance, &str)]| stated(notes.iter().map(|it| (1, it.0, it.1)), "kill");
        let acked = (Implied, "c1 log >= 5");
        is_valid(&of(&[acked, (Recalled, "c1 log >= 9"), (Recalled, "c1 log >= 5")]));
        is_valid(&of(&[acked, (Implied, "c1 log >= 3")]));
        is_valid(&of(&[acked, (Released, "c1 "), (Recalled, "c1 log >= 0")]));
        for between in [(Implied, "c1 log >= 3"), (Released, "c2 ")] {
            let violation = invalid(of(&[acked, between, (Recalled, "c1 log >= 4")]));
            assert_eq!(violation.flaw, "message-forgotten");
            assert!(violation.summary.starts_with("n1 sent a message that promises `c1 log >= 5`"));
        }
        invalid(of(&[(Implied, "v = a"), (Implied, "v = b")]));
        is_unknown(&of(&[(Recalled, "v = a")]), "no node reported a promise");
    }
}

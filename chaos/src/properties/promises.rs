//! Each node keeps its [`Promise`]s, also across restarts. Only the loss of its whole disk frees it.

use super::evidence::{At, restarts, was_wiped};
use chaos_node::{NodeId, Promise};
use chaos_property::{Definition, Run, Traced, Verdict};
use std::collections::BTreeMap;

pub(super) static PROPERTY: Definition = Definition {
    name: "promises",
    about: "each node keeps what it promised, also after a restart",
    demands: "What a node reports must fit its earlier promises, also after a restart: a number such as \
        its term never falls, and a choice such as its vote never changes.",
    source: "",
    timed: false,
    check,
};

fn check(run: &Run<'_>) -> Verdict {
    let mut given: BTreeMap<(NodeId, &str), (Promise<'_>, &Traced)> = BTreeMap::new();
    for traced in &run.execution.trace {
        let Some(text) = traced.observation.promise() else { continue };
        let Some(now) = Promise::parse(text) else {
            return Verdict::Unknown(format!(
                "expected a promise such as `term >= 3` or `vote in term 3 = n2`, found `{text}`"
            ));
        };
        let Some((before, at)) = given.insert((traced.node, now.name()), (now, traced)) else {
            continue;
        };
        if now.keeps(before) || was_wiped(run.execution, at, traced) {
            continue;
        }
        let mut facts = restarts(run, at, traced);
        let (flaw, when) =
            if facts.is_empty() { ("broken", "") } else { ("forgotten", ", after a restart") };
        let summary = format!(
            "{} promised `{before}` at {}, but reported `{now}` at {}{when}",
            traced.node,
            At(at.time),
            At(traced.time)
        );
        facts.extend([
            at.fact(format!("promised {before}")),
            traced.fact(format!("reported {now}")),
        ]);
        return Verdict::refuted(flaw, summary, facts);
    }
    match given.is_empty() {
        true => Verdict::Unknown("no node reported a promise".to_owned()),
        false => Verdict::Valid,
    }
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Trace, fault, invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::Promise;
    use chaos_property::{Execution, Verdict};

    /// The fault strikes n1 between the first two promises.
    fn judged(promises: &[(u16, &str)], kind: &str) -> Verdict {
        let mut trace = Trace::new();
        for (node, text) in promises {
            trace.reports(*node, Promise::parse(text).unwrap().into());
        }
        let at = trace.done().first().map_or(0, |first| first.time.as_millis());
        let faults = vec![fault(kind, (at, at), &[1], &[])];
        judge(&PROPERTY, &plan(), &Execution { faults, ..trace.execution(2) })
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
}

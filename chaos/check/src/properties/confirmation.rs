//! No lost order: each acknowledged `submit` is confirmed at the end, and none that was confirmed goes back.
//!
//! A store that loses its last rows gives their ids to the next submissions. Those would be confirmed in their place, so
//! an id that is returned twice is a loss too.

use chaos_checker::Value;
use chaos_consensus::evidence::{At, described};
use chaos_node::Nanos;
use chaos_plan::facts::notes::Exchange;
use chaos_plan::facts::{RecordedRun, stored};
use chaos_plan::faults::was_injected;
use chaos_plan::quantities::count;
use chaos_property::{Definition, FaultRecord, Operation, Run, Verdict};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "confirmation",
    about: "each acknowledged submission is done eventually, and stays done",
    demands: "After the faults, the operation `confirm` must report each acknowledged `submit` as done. \
        A confirmed submission must stay done. No two submissions may get the same id.",
    source: "",
    timed: true,
    check: |run| stored::with_facts(run, check),
};

const ID_REUSED: &str = "id-reused";
const UNDONE: &str = "confirmed-then-undone";
struct Submission<'a> {
    submit: &'a Operation<'a>,
    /// In the order of their calls.
    confirms: Vec<&'a Operation<'a>>,
}

pub(crate) fn check(run: &RecordedRun<'_>) -> Verdict {
    let all = submissions(&run.timeline.operations);
    if all.is_empty() {
        return Verdict::Unknown("no `submit` was acknowledged".to_owned());
    }
    let undone = || all.iter().find_map(|it| it.undone(run));
    reused_id(&all, run).or_else(undone).unwrap_or_else(|| unconfirmed(&all, run))
}

/// One of each flaw. Work that was undone does not also count as never done.
pub(crate) fn violations(run: &RecordedRun<'_>) -> Vec<Verdict> {
    let mut all = submissions(&run.timeline.operations);
    let earlier = [reused_id(&all, run), all.iter().find_map(|it| it.undone(run))];
    all.retain(|it| !it.confirms.iter().any(|confirm| is(true, confirm)));
    let later = Some(unconfirmed(&all, run)).filter(|verdict| *verdict != Verdict::Valid);
    earlier.into_iter().chain([later]).flatten().collect()
}

/// The acknowledged ones, in the order of their calls.
fn submissions<'a>(operations: &'a [Operation<'a>]) -> Vec<Submission<'a>> {
    let (mut all, mut places) = (Vec::new(), BTreeMap::new());
    for operation in operations {
        if operation.call.f == "submit" && operation.ok().is_some() {
            places.insert(&operation.call.value, all.len());
            all.push(Submission { submit: operation, confirms: Vec::new() });
        } else if let Some(place) = places.get(&operation.call.value) {
            all[*place].confirms.push(operation);
        }
    }
    all
}

fn is(result: bool, confirm: &Operation<'_>) -> bool {
    confirm.ok().is_some_and(|end| end.value == Value::Bool(result))
}

fn ended(operation: &Operation<'_>) -> Nanos {
    Nanos(operation.end.unwrap_or(operation.call).time.0)
}

/// The request and the response, or else the error, as the end of a sentence.
fn response(confirm: &Operation<'_>, run: &RecordedRun<'_>) -> String {
    let exchange = confirm.end.and_then(|end| Exchange::all(run.execution).remove(&end.index));
    let text = exchange.map(|it| it.to_string()).or_else(|| confirm.end?.error.clone());
    text.map_or_default(|text| format!(": {text}"))
}

/// The faults from the call of one operation to the end of another, as a part of a sentence.
fn faults_between(first: &Operation<'_>, last: &Operation<'_>, run: &Run<'_>) -> String {
    const NAMED: usize = 2;
    let is_between = |fault: &&FaultRecord| {
        was_injected(fault)
            && fault.applied <= Some(ended(last))
            && fault.ended.is_none_or(|end| end.0 >= first.call.time.0)
    };
    let mut all: Vec<_> = run.execution.faults.iter().filter(is_between).collect();
    all.sort_by_key(|fault| (fault.effect.is_none(), fault.applied));
    let named = Vec::from_iter(all.iter().take(NAMED).map(|fault| described(fault)));
    if let [first, _, ..] = all[..]
        && all.iter().all(|it| (&it.kind, &it.victims) == (&first.kind, &first.victims))
    {
        return format!(
            ", after {} and {} of that kind",
            named[0],
            count(all.len() as u64 - 1, "more fault")
        );
    }
    match all.len() {
        0 if let Some(earlier) = run
            .execution
            .faults
            .iter()
            .rfind(|fault| was_injected(fault) && fault.applied <= Some(ended(last))) =>
        {
            format!("; the last fault was {}", described(earlier))
        }
        0 => ", with no fault in between".to_owned(),
        1..=NAMED => format!(", after {}", named.join(" and ")),
        count => format!(", after {} and {} more", named.join(", "), count - NAMED),
    }
}

fn reused_id(all: &[Submission<'_>], run: &RecordedRun<'_>) -> Option<Verdict> {
    let mut owners = BTreeMap::new();
    all.iter().find_map(|Submission { submit, .. }| {
        let id =
            Some(&submit.ok()?.value).filter(|id| matches!(id, Value::Text(_) | Value::Int(_)))?;
        let first = owners.insert((submit.key(), id), *submit)?;
        let (lost, at) = (&first.call.value, At(ended(first)));
        let summary = format!(
            "{lost} was acknowledged with the id {id} at {at}, and {} got the same id at {}{}",
            submit.call.value,
            At(ended(submit)),
            faults_between(first, submit, run)
        );
        Some(Verdict::contradicted(ID_REUSED, summary, &[first, submit]))
    })
}

impl Submission<'_> {
    fn undone(&self, run: &RecordedRun<'_>) -> Option<Verdict> {
        let done = self.confirms.iter().filter(|it| is(true, it)).min_by_key(|it| ended(it))?;
        let later = self.confirms.iter().find(|it| is(false, it) && done.is_before(it))?;
        let done = self.confirms.iter().rfind(|it| is(true, it) && it.is_before(later))?;
        let (value, first, then) = (&self.submit.call.value, At(ended(done)), At(ended(later)));
        let summary = format!(
            "{value} was confirmed at {first}, and no longer at {then}{}{}",
            faults_between(done, later, run),
            response(later, run)
        );
        Some(Verdict::contradicted(UNDONE, summary, &[self.submit, done, later]))
    }
}

fn unconfirmed(all: &[Submission<'_>], run: &RecordedRun<'_>) -> Verdict {
    let phases = run.execution.phases;
    let Some(healed) = phases.healed.filter(|_| phases.recovered.is_some()) else {
        return Verdict::Unknown(
            "the cluster did not serve again, so nothing was confirmed".to_owned(),
        );
    };
    let is_final = |confirm: &&Operation<'_>| is(true, confirm) && confirm.call.time.0 >= healed.0;
    let lost: Vec<_> = all.iter().filter(|it| !it.confirms.iter().any(is_final)).collect();
    let Some(Submission { submit, confirms }) = lost.first() else { return Verdict::Valid };
    let Some(last) = confirms.last().filter(|last| last.call.time.0 >= healed.0) else {
        return Verdict::Unknown("the run ended before all submissions were confirmed".to_owned());
    };
    let summary = format!(
        "{} was acknowledged at {}, and still not confirmed at {}{} ({} of {} were not, {} after the faults ended){}",
        submit.call.value,
        At(ended(submit)),
        At(ended(last)),
        faults_between(submit, last, run),
        lost.len(),
        all.len(),
        At(ended(last).saturating_sub(healed)),
        response(last, run)
    );
    Verdict::contradicted("never-confirmed", summary, &[submit, last])
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{Clients, invalid, is_unknown, is_valid, judge, plan};
    use chaos_checker::Value;
    use chaos_node::Nanos;
    use chaos_property::{Execution, FaultRecord, Verdict};

    /// Submits "a" and "b" with these ids, and confirms "a" so. The faults end before the second confirm.
    fn execution(ids: [&str; 2], results: &[bool]) -> Execution {
        let mut execution = Clients::execution(|clients| {
            clients.did(0, (1, 2), ("submit", "k", "a".into()), Ok(ids[0].into()));
            clients.did(0, (3, 4), ("submit", "k", "b".into()), Ok(ids[1].into()));
            for (at, result) in (10..).step_by(10).zip(results) {
                clients.did(
                    1,
                    (at, at + 1),
                    ("confirm", "k", "a".into()),
                    Ok(Value::Bool(*result)),
                );
            }
            clients.did(1, (90, 91), ("confirm", "k", "b".into()), Ok(Value::Bool(true)));
        });
        let second = execution.history.get(6).map(|event| Nanos(event.time.0));
        (execution.phases.healed, execution.phases.recovered) = (second, second);
        execution
    }

    fn check(ids: [&str; 2], results: &[bool]) -> Verdict {
        judge(&PROPERTY, &plan(), &execution(ids, results))
    }

    #[test]
    fn a_violation_names_the_faults_in_between() {
        let summary = |results: &[bool]| {
            let mut execution = execution(["1", "2"], results);
            // Each lasts from the end of one operation to just before the next call.
            for (index, event) in [5, 7].into_iter().enumerate() {
                let at = |event: usize| Nanos(execution.history[event].time.0);
                execution.faults.push(FaultRecord {
                    index,
                    kind: "kill".to_owned(),
                    what: String::new(),
                    victims: vec![chaos_node::NodeId(index as u16 + 1)],
                    sides: Vec::new(),
                    cut: Vec::new(),
                    attempted: at(event),
                    applied: Some(at(event)),
                    ended: Some(at(event + 1).saturating_sub(Nanos(1))),
                    effect: None,
                    ..FaultRecord::default()
                });
            }
            invalid(judge(&PROPERTY, &plan(), &execution)).summary
        };
        let undone = summary(&[true, true, false]);
        assert!(undone.contains(", after n2 was down for ") && !undone.contains("n1"), "{undone}");
        let lost = summary(&[false, false, false]);
        assert!(lost.contains(", after n1 was down") && lost.contains(" and n2 was"), "{lost}");
    }

    #[test]
    fn a_submission_is_done_at_the_end_stays_done_and_keeps_its_id() {
        is_valid(&check(["1", "2"], &[false, false, true]));
        assert_eq!(invalid(check(["1", "2"], &[false, false])).flaw, "never-confirmed");
        assert_eq!(invalid(check(["1", "2"], &[true, false, true])).flaw, "confirmed-then-undone");
        assert_eq!(invalid(check(["1", "1"], &[true, true])).flaw, "id-reused");
        let unknown = "the cluster did not serve again, so nothing was confirmed";
        is_unknown(&check(["1", "2"], &[]), unknown);
    }
}

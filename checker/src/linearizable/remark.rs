//! What a verdict does not say, although its reader has to know it.

use rustc_hash::FxHashSet;

use super::search::space::{Code, Space};
use super::{Budget, Cause, Kind, Verdict, Violation};
use crate::history::{Bare, Brief, History, Operation, Outcome, Value, brief_elements};
use crate::rules::OwnedMutex;

impl Kind {
    /// Remarks on the verdict that [`check`](Kind::check) gave, each in a sentence.
    #[must_use]
    pub fn remarks(self, history: &History, verdict: &Verdict, budget: &Budget<'_>) -> Vec<String> {
        let remarks = match verdict {
            Verdict::Valid(_) if self == Kind::Knossos => {
                vec![nil_decides(history, budget), one_sided(self, history)]
            }
            Verdict::Valid(_) if self == Kind::Mutex => {
                vec![without_owners(history), one_sided(self, history)]
            }
            Verdict::Invalid(why) if self == Kind::Queue => {
                vec![lost(history, why), looks_alike(history, why)]
            }
            Verdict::Invalid(why) => {
                vec![looks_alike(history, why), starts_with(self, history, why, budget)]
            }
            Verdict::Valid(_) => vec![one_sided(self, history)],
            Verdict::Unknown(_) => vec![],
        };
        remarks.into_iter().flatten().collect()
    }
}

/// Whether operations on a mutex have arguments that were not taken for owners.
fn without_owners(history: &History) -> Option<String> {
    let has_arguments = history.operations().iter().any(|one| !one.input.is_nil());
    let remark = "owners are not checked: each `acquire` and its `release` need the same argument";
    (has_arguments && !OwnedMutex::fits(history)).then(|| remark.to_owned())
}

/// Whether all that succeeded are writes that are possible in every state, or reads with the same result.
fn one_sided(kind: Kind, history: &History) -> Option<String> {
    let succeeded = history.operations().iter().filter(|one| one.outcome == Outcome::Ok);
    let first = succeeded.clone().next()?;
    let remark = |mut space: Space<'_>| {
        let is_blind = |it: Code| it.is_total() && !it.is_idle();
        if succeeded.clone().all(|one| space.encode(one).is_ok_and(is_blind)) {
            return Some("no read succeeded, so nothing could contradict the writes");
        }
        let mut only_observes = |one: &Operation| {
            one.output == first.output && space.encode(one).is_ok_and(Code::is_observer)
        };
        succeeded
            .clone()
            .all(&mut only_observes)
            .then_some("no write succeeded, and all reads returned the same, so this tests little")
    };
    kind.with_checked_deletes(None, history, remark).map(str::to_owned)
}

/// Whether the history is only linearizable because Knossos accepts nil as any value.
fn nil_decides(history: &History, budget: &Budget<'_>) -> Option<String> {
    let found_nil =
        |one: &&Operation| one.f == "read" && one.outcome == Outcome::Ok && one.output.is_nil();
    let count = history.operations().iter().filter(found_nil).count();
    if count == 0 {
        return None;
    }
    let Ok(Verdict::Invalid(why)) = Kind::CasRegister.check(history, budget) else { return None };
    Some(format!(
        "a read that returned nil counts as any value, as in Knossos. If nil means that there was no value, \
         this is a violation: {}. Check it with `--model cas-register`",
        why.sentence
    ))
}

/// The elements that were enqueued before the queue was found empty, and never dequeued.
fn lost(history: &History, why: &Violation) -> Option<String> {
    let all = history.operations().iter().filter(|one| one.key == why.operation.key);
    let dequeues = all.clone().filter(|one| matches!(one.f.as_str(), "dequeue" | "deq"));
    if dequeues.clone().any(|one| one.outcome == Outcome::Info) {
        return None;
    }
    let dequeues = dequeues.filter(|one| one.outcome == Outcome::Ok);
    let empty = dequeues.clone().rfind(|one| one.output.is_nil())?;
    let taken: FxHashSet<&Value> = dequeues.map(|one| &one.output).collect();
    let enqueues = all.filter(|one| matches!(one.f.as_str(), "enqueue" | "enq"));
    let earlier = enqueues
        .filter(|one| one.outcome == Outcome::Ok && one.complete_index < Some(empty.invoke_index));
    let lost: Vec<&Value> =
        earlier.map(|one| &one.input).filter(|it| !taken.contains(it)).collect();
    let verb = if lost.len() == 1 { "is" } else { "are" };
    (!lost.is_empty()).then(|| {
        let lost = brief_elements(lost.into_iter());
        format!(
            "{lost} {verb} lost: enqueued and never dequeued, although the queue was empty later"
        )
    })
}

/// Whether a value was written as a number and read as text, or the other way round.
fn looks_alike(history: &History, why: &Violation) -> Option<String> {
    let found = &why.operation.output;
    let twin = match found {
        Value::Int(number) => Value::from(number.to_string()),
        Value::Text(text) => Value::Int(text.parse().ok()?),
        _ => return None,
    };
    let has =
        |value: &Value| *value == twin || value.as_list().is_some_and(|all| all.contains(&twin));
    let written = history.operations().iter().any(|one| has(&one.input));
    let [number, text] = match found {
        Value::Int(_) => ["read", "written"],
        _ => ["written", "read"],
    };
    let shown = Bare(found);
    written.then(|| {
        format!("{shown} was {number} as a number and {text} as text, which are different values")
    })
}

/// Whether the history would be linearizable if the objects had held what the wrong read returned.
fn starts_with(
    kind: Kind,
    history: &History,
    why: &Violation,
    budget: &Budget<'_>,
) -> Option<String> {
    let found = &why.operation.output;
    let is_read = matches!(why.operation.f.as_str(), "read" | "get");
    if why.cause != Cause::Unwritten || !is_read || !kind.has_initial() {
        return None;
    }
    let valid = kind.check_from(found, history, budget).is_ok_and(|verdict| verdict.is_valid());
    valid.then(|| {
        let initial = Brief(found);
        format!(
            "if {initial} was there at first, add `--initial {initial}`: then it is linearizable"
        )
    })
}

#[cfg(test)]
mod tests {
    use crate::{Budget, Kind, read};

    #[test]
    fn a_history_without_reads_or_writes_is_pointed_out() {
        let remarks = |kind: Kind, text: &str| {
            let (history, budget) = (read(text.as_bytes()).unwrap().1, Budget::default());
            let verdict = kind.check(&history, &budget).unwrap();
            kind.remarks(&history, &verdict, &budget)
        };
        assert!(remarks(Kind::Queue, "enq 7 0 2\n")[0].starts_with("no read succeeded"));
        assert!(remarks(Kind::Queue, "enq 7 0 2\ndeq 7 1 3\n").is_empty());
        let done = |f: &str| {
            format!(
                "{{:process 1 :type :invoke :f :{f} :key 1}} {{:process 1 :type :ok :f :{f} :key 1}}"
            )
        };
        assert_eq!(remarks(Kind::KeyValue, &done("delete")).len(), 1);
        assert!(remarks(Kind::KeyValue, &done("get"))[0].starts_with("no write succeeded"));
        assert!(remarks(Kind::Mutex, &done("acquire")).is_empty());
    }
}

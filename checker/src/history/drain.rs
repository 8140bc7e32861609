//! Jepsen's `drain` dequeues until the queue is empty, and returns the list of what it got. It is read as those
//! dequeues.

use std::collections::BTreeMap;

use super::timeline::arrange;
use super::{History, Operation, Outcome, Precedence, Value};

/// Replaces each `drain` of a queue with dequeues.
pub(super) fn expand(history: History) -> History {
    let all = history.operations();
    if !all.iter().any(is_drain) || !all.iter().any(|one| matches!(&*one.f, "enqueue" | "enq")) {
        return history;
    }
    let mut left = left_over(all);
    let (mut operations, mut events, mut precedences) = (Vec::new(), Vec::new(), Vec::new());
    // The numbers of the operations that each one becomes.
    let mut ranges = Vec::with_capacity(all.len());
    for one in all {
        let results = match one.outcome {
            _ if !is_drain(one) => None,
            Outcome::Ok => Some([drained(one), &[Value::Nil]].concat()),
            Outcome::Fail => Some(vec![Value::Nil]),
            // It may have taken all that was never seen. Later ones could take no more.
            Outcome::Info => Some(vec![Value::Nil; left.remove(&one.key).unwrap_or(0)]),
        };
        // If nothing happens meanwhile, the dequeues can follow each other. Otherwise that would also order them
        // among the other operations, which the file does not, so only precedences order them.
        let is_alone = one.complete_index == Some(one.invoke_index + 1);
        let dequeue =
            |output| Operation { f: "dequeue".into(), input: Value::Nil, output, ..one.clone() };
        let parts =
            results.map_or_else(|| vec![one.clone()], |all| all.into_iter().map(dequeue).collect());
        let range = operations.len()..operations.len() + parts.len();
        if one.outcome == Outcome::Ok {
            let later = range.clone().skip(1);
            precedences.extend(later.map(|second| Precedence { first: second - 1, second }));
        }
        ranges.push(range);
        for part in parts {
            let number = operations.len();
            events.push((one.invoke_index, number, false));
            let ret = one.complete_index.map(|ret| if is_alone { one.invoke_index } else { ret });
            events.extend(ret.map(|ret| (ret, number, true)));
            operations.push(part);
        }
    }
    events.sort_unstable();
    let events = events.into_iter().map(|(_, number, is_return)| (number, is_return));
    for Precedence { first, second } in history.precedences() {
        let first = ranges[*first].end - 1;
        precedences.extend(ranges[*second].clone().map(|second| Precedence { first, second }));
    }
    history.with_operations_of(arrange(operations, events, &precedences))
}

fn is_drain(one: &Operation) -> bool {
    one.f == "drain" && (one.output.is_nil() || one.output.as_list().is_some())
}

fn drained(one: &Operation) -> &[Value] {
    one.output.as_list().unwrap_or_default()
}

/// How many elements of each queue may have been enqueued and were never returned.
fn left_over(all: &[Operation]) -> BTreeMap<&Option<Value>, usize> {
    let mut counts = BTreeMap::<_, (usize, usize)>::new();
    for one in all.iter().filter(|one| one.outcome != Outcome::Fail) {
        let (added, taken) = counts.entry(&one.key).or_default();
        match one.f.as_str() {
            "enqueue" | "enq" => *added += 1,
            "dequeue" | "deq" => *taken += usize::from(!one.output.is_nil()),
            "drain" => *taken += drained(one).len(),
            _ => {}
        }
    }
    counts.into_iter().map(|(key, (added, taken))| (key, added.saturating_sub(taken))).collect()
}

//! Transactions that depend on each other in a circle: a box for each, and an arrow for each dependency.

use chaos::explanation::Operation;
use chaos::text;
use chaos_property::Cycle;
use maud::{Html, html};

/// The longest text of a transaction, in characters.
const LONGEST: usize = 400;

pub(super) fn circle(cycle: &Cycle, operations: &[Operation]) -> Html {
    let last = cycle.dependencies.len().saturating_sub(1);
    html! {
        p { "Each of these transactions came before the next one, and the last before the first. No order allows that." }
        div.cycle role="group" aria-label="a cycle of transactions" {
            @for (place, dependency) in cycle.dependencies.iter().enumerate() {
                (transaction(cycle, dependency.from, operations))
                p.because.back[place == last] {
                    span aria-hidden="true" { @if place == last { "↩" } @else { "↓" } }
                    " " (text::one_line(&dependency.why))
                    @if place == last { ", so it came before T" (dependency.to + 1) }
                }
            }
        }
    }
}

fn transaction(cycle: &Cycle, place: usize, operations: &[Operation]) -> Html {
    let index = cycle.transactions.get(place);
    let operation = operations.iter().find(|operation| Some(&operation.index) == index);
    html! {
        @if let Some(operation) = operation {
            a.transaction href={ "#op" (operation.index) } {
                strong { "T" (place + 1) } " "
                small { "client " (operation.process) }
                " " (text::shortened(&text::one_line(&operation.summary()), LONGEST))
            }
        }
    }
}

/// The name of an operation in the cycle, with a space.
pub(super) fn name(cycle: Option<&Cycle>, operation: &Operation) -> String {
    let mut transactions = cycle.into_iter().flat_map(|cycle| &cycle.transactions);
    let place = transactions.position(|index| *index == operation.index);
    place.map_or_else(String::new, |place| format!("T{} ", place + 1))
}

#[cfg(test)]
mod tests {
    use super::{circle, name};
    use chaos::explanation::{Operation, Outcome};
    use chaos_checker::Value;
    use chaos_checker::transactions::{Dependency, Relation};
    use chaos_node::Nanos;
    use chaos_property::Cycle;

    fn transaction(index: u64, step: [Value; 3]) -> Operation {
        let steps = Value::list([Value::list(step)]);
        Operation {
            index,
            process: index,
            f: "txn".to_owned(),
            key: None,
            input: steps.clone(),
            output: steps,
            outcome: Outcome::Ok,
            call: Nanos(index),
            ret: Some(Nanos(index + 1)),
            node: None,
            error: None,
        }
    }

    #[test]
    fn each_transaction_has_a_box_and_a_reason() {
        let why = |from, to, why: &str| Dependency {
            from,
            to,
            relation: Relation::Saw,
            key: None,
            value: None,
            why: why.to_owned(),
        };
        let cycle = Cycle {
            transactions: vec![4, 0],
            dependencies: vec![why(0, 1, "T2 saw T1's append"), why(1, 0, "T1 did not see <b>")],
        };
        let read = Value::list([7.into()]);
        let operations = [
            transaction(0, ["r".into(), "x".into(), read]),
            transaction(4, ["append".into(), "x".into(), 7.into()]),
        ];
        let page = circle(&cycle, &operations).into_string();
        let places = ["append 7 to x", "T2 saw T1", "read [7] from x", "T1 did not see &lt;b&gt;"];
        let found = places.map(|text| page.find(text));
        assert!(found.is_sorted() && found[0].is_some(), "{found:?} in {page}");
        assert_eq!(name(Some(&cycle), &operations[0]), "T2 ");
        assert_eq!(name(None, &operations[0]), "");
    }
}

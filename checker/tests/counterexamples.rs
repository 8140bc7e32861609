//! A counterexample can be checked without the rest of its history.

use chaos_checker::{Budget, Event, EventType, Kind, Verdict};

use crate::common::cases;
use crate::common::counterexample::stands_by_itself;
use crate::common::random::Rng;
use crate::common::simulated::{Load, cas_register, growing_text, history, unique_register};

/// Lets a read return what one of the ten reads before it returned.
fn with_old_result(mut events: Vec<Event>, rng: &mut Rng) -> Vec<Event> {
    let is_result =
        |event: &&mut Event| event.kind == EventType::Ok && matches!(&*event.f, "read" | "get");
    let mut results = Vec::from_iter(events.iter_mut().filter(is_result));
    let at = rng.below(results.len() as u64) as usize;
    results[at].value = results[at.saturating_sub(1 + rng.below(10) as usize)].value.clone();
    events
}

#[test]
fn the_operations_of_a_counterexample_are_not_linearizable_by_themselves() {
    type Generate = fn(u64, &Load) -> Vec<Event>;
    let all: [(Kind, Generate); 3] = [
        (Kind::CasRegister, |seed, load| cas_register(seed, load, 5)),
        (Kind::Register, unique_register),
        (Kind::KeyValue, growing_text),
    ];
    for (kind, generate) in all {
        let (mut violations, mut anchored) = (0, 0);
        for seed in 0..cases(120) {
            let unknown = [0, 0, 5][seed as usize % 3];
            let load = Load { operations: 60, clients: 1 + seed % 4, keys: 1, unknown };
            let history = history(with_old_result(generate(seed, &load), &mut Rng(seed)));
            let Ok(Verdict::Invalid(violation)) = kind.check(&history, &Budget::default()) else {
                continue;
            };
            stands_by_itself(kind, &history, &violation)
                .unwrap_or_else(|error| panic!("{kind}, seed {seed}: {error}"));
            violations += 1;
            anchored += u64::from(violation.is_for_any_start);
        }
        assert!(violations > cases(30) && anchored > cases(10), "{kind}: {violations} {anchored}");
    }
}

#[test]
fn the_counterexample_of_a_long_history_is_short() {
    for seed in 0..cases(3) {
        let load = Load { operations: 3_000, clients: 4, keys: 1, unknown: 0 };
        for (kind, mut events) in [
            (Kind::CasRegister, cas_register(seed, &load, 50)),
            (Kind::KeyValue, growing_text(seed, &load)),
        ] {
            let is_result = |event: &&mut Event| {
                event.kind == EventType::Ok && matches!(&*event.f, "read" | "get")
            };
            events.iter_mut().rfind(is_result).expect("a read").value = "invented".into();
            let verdict = kind.check(&history(events), &Budget::default()).expect("in the model");
            let Verdict::Invalid(violation) = verdict else { panic!("{verdict}") };
            assert!(violation.counterexample.len() <= 20, "{violation}");
        }
    }
}

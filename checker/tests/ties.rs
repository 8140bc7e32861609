//! The cost of histories with tied timestamps. `tests/cli/ties.rs` compares their verdicts with a brute-force search.

use chaos_checker::{Budget, Kind, read};
use serde_json::json;

use crate::common::cases;
use crate::common::simulated::{Load, cas_register, growing_text, history, unique_register};

/// Clients that call at once after each return tie all the time. The budget allows only a few dead ends for each operation.
#[test]
fn a_long_correct_history_with_a_coarse_clock_is_valid() {
    let line = |one: &chaos_checker::Operation| {
        let record = json!({
            "process": one.process, "f": one.f, "key": one.key, "input": one.input, "output": one.output,
            "status": one.outcome, "call": one.call.0, "return": one.ret.map(|ret| ret.0),
        });
        record.to_string() + "\n"
    };
    for seed in 0..cases(2) {
        let load = Load { operations: 1_000, clients: 6, keys: 1 + seed % 2 * 4, unknown: 0 };
        for (kind, mut events) in [
            (Kind::Register, unique_register(seed, &Load { unknown: 1, ..load })),
            (Kind::KeyValue, growing_text(seed, &load)),
            (Kind::CasRegister, cas_register(seed, &load, 5)),
        ] {
            for (place, event) in (0..).zip(&mut events) {
                event.time.0 = 1 + place / 12;
            }
            let text = String::from_iter(history(events).operations().iter().map(line));
            let budget = Budget { configurations: 200_000, ..Budget::default() };
            let (_, history) = read(text.as_bytes()).expect("well-formed");
            let verdict = kind.check(&history, &budget).expect("in the model");
            assert!(verdict.is_valid(), "{kind}, seed {seed}: {verdict}");
        }
    }
}

//! Compares the checker with a brute-force oracle on small random histories of every model.
//!
//! A debug build checks few histories; a release build checks 200,000 per
//! model. `CHAOS_TEST_FACTOR` multiplies these numbers, and a filter selects models. This checks
//! ten million histories of each kind of queue:
//!
//! ```sh
//! CHAOS_TEST_FACTOR=50 cargo test --release -p chaos-checker --test main oracle::queue
//! ```

use crate::common::{cases, models};

const HISTORIES: u64 = if cfg!(debug_assertions) { 1_500 } else { 200_000 };

fn check(trial: fn(u64) -> bool) {
    let histories = cases(HISTORIES);
    let linearizable = (0..histories).filter(|seed| trial(*seed)).count() as u64;
    println!("{linearizable} of {histories} are linearizable");
    let balanced = histories / 100..=histories * 99 / 100;
    assert!(balanced.contains(&linearizable), "almost all histories have the same verdict");
}

/// Makes one test per model, so that they run in parallel and can be selected by name.
macro_rules! agrees_with_the_oracle {
    ($($model:ident)*) => {
        $(#[test]
        fn $model() {
            check(models::$model);
        })*
    };
}

agrees_with_the_oracle! {
    register
    unique_register
    cas_register
    rare_cas_register
    unique_cas_register
    guarded_register
    key_value
    key_value_append
    key_value_with_mistakes
    counter
    set
    set_with_mistakes
    membership
    queue
    queue_with_mistakes
    stack
    stack_with_mistakes
    priority_queue
    priority_queue_with_mistakes
    mutex
    semaphore
    fenced_lock
    log
    log_with_mistakes
    namespace
    directory
    unique_ids
    consensus
}

/// Seeds for which an earlier version pruned a linearizable history or accepted a wrong one.
#[test]
fn regressions() {
    // A write of the current value allows other operations to take effect before it, ahead of a
    // cas.
    assert!(models::cas_register(18_331));
    // The search must reach a value before a cas, although no write that resets it is due.
    assert!(models::rare_cas_register(21_101_393));
    // A delete is useful right before an append whose source must not be the current text.
    assert!(!models::key_value_with_mistakes(303_715));
}

//! Three tests that are flaky on purpose: `chaos test -n 40 -- cargo test`

#![cfg(test)]

use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

/// Two threads withdraw without a lock, and write to a journal in between.
#[test]
fn race() {
    let (journal, balance) = (env::temp_dir().join("flaky-journal"), AtomicU32::new(10));
    let withdraw = |delay| {
        thread::sleep(Duration::from_millis(delay));
        for _ in 0..5 {
            let before = balance.load(SeqCst);
            fs::write(&journal, "withdrawal").unwrap();
            balance.store(before - 1, SeqCst);
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| withdraw(0));
        scope.spawn(|| withdraw(2));
    });
    assert_eq!(balance.into_inner(), 0, "withdrawals were lost");
}

/// The deadline leaves little room for a thread that is not scheduled.
#[test]
fn timeout() {
    let began = Instant::now();
    for _ in 0..10 {
        thread::sleep(Duration::from_millis(10));
        fs::read_dir(".").unwrap().for_each(drop);
    }
    assert!(began.elapsed() < Duration::from_millis(102), "it took {:?}", began.elapsed());
}

/// The order of a `HashMap` depends on a random seed.
#[test]
fn map_order() {
    let roles = HashMap::from([("primary", 1), ("replica", 2)]);
    assert_eq!(roles.keys().next(), Some(&"primary"));
}

//! Measures the checker.
//!
//! ```sh
//! alias measure='cargo run --release -p chaos-checker --example measure'
//! measure               # CPU time and memory
//! measure queue 100000  # only names with `queue`, up to this size
//! measure limits        # hard histories with small budgets
//! measure files FILE…   # recorded histories
//! ```
//!
//! Memory is the peak of the process, which includes the history and what the allocator keeps.
#![allow(clippy::disallowed_methods, reason = "reads clocks and files")]

use std::error::Error;
use std::fs::{self, File};
use std::io::BufReader;
use std::time::{Duration, Instant};

use chaos_checker::transactions::{Workload, check_transactions};
use chaos_checker::{Budget, Event, History, HistoryBuilder, Kind, Verdict, read};

#[path = "../tests/common/mod.rs"]
mod common;

use common::hard;
use common::simulated::{
    Load, cas_register, changing_set, history, log, make_stale, priority_queue, queue,
    record_unique_cas, record_unique_register, stack, swap_results,
};

type Simulate = fn(u64, &Load, u64) -> Vec<Event>;

const COLLECTIONS: [(&str, Kind, Simulate); 3] = [
    ("queue", Kind::Queue, queue),
    ("stack", Kind::Stack, stack),
    ("priority queue", Kind::PriorityQueue, priority_queue),
];

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        ["limits"] => limits(""),
        ["limits", filter] => limits(filter),
        ["files", ref paths @ ..] => files(paths)?,
        [] => speed("", 1_000_000),
        [filter] => speed(filter, 1_000_000),
        [filter, largest] => speed(filter, largest.parse()?),
        _ => return Err("usage: measure [FILTER [SIZE]] | limits [FILTER] | files FILE…".into()),
    }
    Ok(())
}

/// Prints CPU time and peak memory for each history whose name contains the filter.
fn speed(filter: &str, largest: u64) {
    println!("{:<52} {:>12} {:>10} verdict", "history", "CPU", "peak");
    for operations in [1_000, 10_000, 100_000, 1_000_000].into_iter().filter(|n| *n <= largest) {
        for unknown in [0, 1, 5] {
            unique(filter, operations, unknown);
        }
        for unknown in [0, 1, 5] {
            let load = Load { operations, clients: 10, keys: 1, unknown };
            let name = format!("cas5 c10 {operations} unknown {unknown}%");
            simulated(filter, &name, Kind::CasRegister, || history(cas_register(7, &load, 5)));
        }
        for (name, kind, simulate) in COLLECTIONS {
            collections(filter, &format!("{name} c10 {operations}"), kind, simulate, operations);
        }
        let load = Load { operations, clients: 10, keys: 1, unknown: 5 };
        let name = format!("log c10 {operations} unknown 5%");
        simulated(filter, &name, Kind::Log, || history(log(7, &load, 0, 100)));
        let load = Load { operations, clients: 50, keys: 10, unknown: 5 };
        let name = format!("10 keys c50 {operations} unknown 5%");
        simulated(filter, &name, Kind::Register, || unique_register(&load, |_| {}));
        on_two_threads(filter, &name, Kind::Register, || unique_register(&load, |_| {}));
    }
    for operations in [1_000, 10_000].into_iter().filter(|n| *n <= largest) {
        let load = Load { operations, clients: 50, keys: 1, unknown: 0 };
        let name = format!("cas5 c50 {operations}");
        simulated(filter, &name, Kind::CasRegister, || history(cas_register(7, &load, 5)));
    }
    sets(filter, largest);
}

/// A set with additions, removals and reads of all elements.
fn sets(filter: &str, largest: u64) {
    for operations in [5_000, 50_000, 500_000].into_iter().filter(|n| *n <= largest) {
        for (elements, unknown) in [(30, 1), (30, 5), (200, 1)] {
            let load = Load { operations, clients: 10, keys: 1, unknown };
            let name = format!("set of {elements} c10 {operations} unknown {unknown}%");
            simulated(filter, &name, Kind::Set, || history(changing_set(7, &load, elements)));
        }
    }
}

/// Prints the CPU time of reading and of checking each file, and the sums.
fn files(paths: &[&str]) -> Result<(), Box<dyn Error>> {
    let (mut reading, mut checking) = (0.0, 0.0);
    for path in paths {
        let load = || Ok::<_, Box<dyn Error>>(read(BufReader::new(File::open(path)?))?);
        reading += measure(&format!("read {path}"), || load().map_or("error", |_| "").into());
        let (format, history) = load()?;
        if let Some(workload) = Workload::detect(&history) {
            checking += measure(&format!("check {path}"), || isolation(workload, &history));
        } else if !history.is_empty() {
            let kind = Kind::detect(format, &history).ok_or("no model fits")?;
            checking += measure(&format!("check {path}"), || summary(kind, &history));
        }
    }
    println!("in all: {reading:.1} µs to read, {checking:.1} µs to check");
    Ok(())
}

fn isolation(workload: Workload, history: &History) -> String {
    match check_transactions(history, workload, &Budget::default()) {
        Ok(found) => format!("{:?}", found.holds),
        Err(error) => error.to_string(),
    }
}

/// A correct history of a collection, and one with two results swapped near the end.
fn collections(filter: &str, name: &str, kind: Kind, simulate: Simulate, operations: u64) {
    for unknown in [0, 5] {
        let load = Load { operations, clients: 10, keys: 1, unknown };
        let name = format!("{name} unknown {unknown}%");
        simulated(filter, &name, kind, || history(simulate(7, &load, 0)));
        simulated(filter, &format!("{name} swapped"), kind, || {
            let mut events = simulate(7, &load, 0);
            swap_results(&mut events);
            history(events)
        });
    }
}

fn unique(filter: &str, operations: u64, unknown: u64) {
    let load = Load { operations, clients: 10, keys: 1, unknown };
    let name = format!("unique c10 {operations} unknown {unknown}%");
    simulated(filter, &name, Kind::Register, || unique_register(&load, |_| {}));
    let stale = make_stale(operations);
    simulated(filter, &format!("{name} stale"), Kind::Register, || unique_register(&load, stale));
    let name = format!("unique cas c10 {operations} unknown {unknown}%");
    simulated(filter, &name, Kind::Register, || unique_cas(&load, |_| {}));
    let stale = make_stale(operations);
    simulated(filter, &format!("{name} stale"), Kind::Register, || unique_cas(&load, stale));
}

fn unique_register(load: &Load, change: impl FnMut(&mut Event)) -> History {
    streamed(|sink| record_unique_register(7, load, sink), change)
}

fn unique_cas(load: &Load, change: impl FnMut(&mut Event)) -> History {
    streamed(|sink| record_unique_cas(7, load, sink), change)
}

/// Builds the history without holding its events, so that they do not count for the peak.
fn streamed(
    record: impl FnOnce(&mut dyn FnMut(Event)),
    mut change: impl FnMut(&mut Event),
) -> History {
    let mut builder = HistoryBuilder::default();
    record(&mut |mut event| {
        change(&mut event);
        builder.push(event.index + 1, event).expect("a well-formed history");
    });
    builder.finish()
}

fn simulated(filter: &str, name: &str, kind: Kind, history: impl FnOnce() -> History) {
    if name.contains(filter) {
        let history = history();
        measure(name, || summary(kind, &history));
    }
}

fn on_two_threads(filter: &str, name: &str, kind: Kind, history: impl FnOnce() -> History) {
    if !name.contains(filter) {
        return;
    }
    let history = history();
    let began = Instant::now();
    let verdict = kind.check(&history, &Budget { threads: 2, ..Budget::default() });
    let (micros, peak) = (began.elapsed().as_micros(), peak() / 1024);
    let valid = verdict.is_ok_and(|verdict| verdict.is_valid());
    println!("{name:<52} {micros:>7} µs elapsed {peak:>4} MB valid: {valid}");
}

fn summary(kind: Kind, history: &History) -> String {
    match kind.check(history, &Budget::within(Duration::from_secs(600))) {
        Ok(Verdict::Valid(_)) => "valid".to_owned(),
        Ok(Verdict::Invalid(violation)) => violation.sentence.clone(),
        Ok(Verdict::Unknown(unknown)) => format!("UNKNOWN: {unknown}"),
        Err(error) => error.to_string(),
    }
}

/// Repeats short work, because the kernel updates the CPU time only every few milliseconds.
/// Returns the microseconds of one repetition.
fn measure(name: &str, work: impl Fn() -> String) -> f64 {
    reset_peak();
    let start = cpu();
    let mut result = work();
    let mut times = 1;
    while start > 0 && cpu() - start < 100_000_000 {
        result = work();
        times += 1;
    }
    let micros = (cpu() - start) as f64 / 1000.0 / f64::from(times);
    println!("{name:<52} {micros:>9.1} µs {:>7} MB {result}", peak() / 1024);
    micros
}

/// Checks hard histories with small limits on time and memory, and prints what they used.
fn limits(filter: &str) {
    println!("{:<48} {:>8} {:>9} {:>9} verdict", "history", "limit", "time", "memory");
    for (name, kind, make) in hard::ALL.into_iter().filter(|(name, ..)| name.contains(filter)) {
        let history = make();
        for seconds in [1, 5] {
            let limit = Duration::from_secs(seconds);
            let began = Instant::now();
            let budget = Budget { expired: &|| began.elapsed() > limit, ..unbounded() };
            measure_limit(name, &format!("{seconds} s"), kind, &history, &budget);
        }
        for megabytes in [32, 256] {
            let began = Instant::now();
            let expired = || began.elapsed() > Duration::from_secs(20);
            let budget = Budget { bytes: megabytes << 20, expired: &expired, ..unbounded() };
            measure_limit(name, &format!("{megabytes} MB"), kind, &history, &budget);
        }
    }
}

fn unbounded() -> Budget<'static> {
    Budget { configurations: usize::MAX, bytes: usize::MAX, ..Budget::default() }
}

fn measure_limit(name: &str, asked: &str, kind: Kind, history: &History, budget: &Budget<'_>) {
    reset_peak();
    let (before, began) = (memory(), Instant::now());
    let verdict = kind.check(history, budget);
    let (seconds, grown) = (began.elapsed().as_secs_f64(), peak().saturating_sub(before) / 1024);
    let verdict = match verdict {
        Ok(Verdict::Valid(_)) => "valid".to_owned(),
        Ok(Verdict::Invalid(_)) => "invalid".to_owned(),
        Ok(Verdict::Unknown(unknown)) => format!("unknown: {unknown}"),
        Err(error) => error.to_string(),
    };
    println!("{name:<44} {asked:>8} {seconds:>7.3} s {grown:>6} MB {verdict}");
}

/// CPU time of this thread, in nanoseconds.
fn cpu() -> u64 {
    let text = fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    text.split(' ').next().and_then(|word| word.parse().ok()).unwrap_or(0)
}

/// Restarts the measurement of [`peak`].
fn reset_peak() {
    const PEAK: &str = "5";
    // Without the permission, the peak is that of the whole run.
    let _ = fs::write("/proc/self/clear_refs", PEAK);
}

/// The most memory that the process has used, in kilobytes.
fn peak() -> u64 {
    status("VmHWM")
}

/// The memory that the process uses, in kilobytes.
fn memory() -> u64 {
    status("VmRSS")
}

fn status(field: &str) -> u64 {
    let text = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = text.lines().find(|line| line.starts_with(field)).unwrap_or_default();
    line.split_whitespace().nth(1).and_then(|word| word.parse().ok()).unwrap_or(0)
}

//! Clocks go wrong in programs that know nothing about it.

use crate::stage::{Ear, cast, eventually, links};
use chaos_cli::host::true_time;
use chaos_cli::process::{Arena, Arenas, Clocks, NodeProcess};
use chaos_node::Nanos;
use std::ops::Range;

const HOUR: Nanos = Nanos::from_secs(3_600);

/// A process that prints what its clocks show.
struct Watched {
    process: NodeProcess,
    ear: Ear,
    first: Option<[i64; 2]>,
    /// The changes during which a busy machine held the tester up for longer than a change is announced.
    late: Vec<Range<Nanos>>,
}

impl Watched {
    fn start(arena: &Arena, part: &[&str]) -> Watched {
        let mut process = cast(arena, 1, part);
        let ear = Ear::new(process.take_stdout().expect("its first time"));
        Watched { process, ear, first: None, late: Vec::new() }
    }

    fn changed_since(&mut self, began: Nanos) {
        let now = true_time();
        self.late.extend((now - began >= Nanos::from_millis(4)).then_some(began..now));
    }

    /// Waits until the process sees its real-time clock and its raw clock so many hours ahead.
    /// The raw clock must not go back, unless the tester was late with a change.
    fn sees(&mut self, hours: [i64; 2]) {
        eventually(&format!("it is {hours:?} hours ahead"), || {
            let lines = self.ear.lines();
            let seen = lines.iter().filter(|line| {
                let fields = line.split(' ').map(|field| field.parse().expect("a number"));
                let fields: Vec<i64> = fields.collect();
                let [from, to] = [3, 4].map(|index| Nanos(fields[index].cast_unsigned()));
                let was_late = self.late.iter().any(|it| it.start < to && from < it.end);
                assert!(fields[2] == 0 || was_late, "the raw clock went back");
                let first = *self.first.get_or_insert([fields[0], fields[1]]);
                let ahead = |clock: usize| (fields[clock] - first[clock]) as f64 / HOUR.0 as f64;
                [0, 1].map(|clock| ahead(clock).round() as i64) == hours
            });
            seen.count() > 0
        });
    }
}

pub(crate) fn go_wrong(arenas: &Arenas) {
    let arena = arenas.acquire(links(1)).expect("an arena");
    let mut node = Watched::start(&arena, &["clocks"]);
    node.sees([0, 0]);
    let (mut clocks, processes) = (Clocks::new().expect("a vDSO"), node.process.processes());
    clocks.skew(0, HOUR, &processes).expect("a leap");
    node.sees([1, 1]);
    for turn in 0..50 {
        let ppm = if turn % 2 == 0 { 900_000 } else { -900_000 };
        let began = true_time();
        clocks.skew(ppm, Nanos::ZERO, &processes).expect("a turn");
        node.changed_since(began);
        node.sees([1, 1]);
    }
    let began = true_time();
    clocks.correct(&processes).expect("a correction");
    node.changed_since(began);
    node.sees([0, 1]);
}

/// A program that another one starts has its own vDSO.
pub(crate) fn a_late_process(arenas: &Arenas) {
    let arena = arenas.acquire(links(1)).expect("an arena");
    let mut early = Watched::start(&arena, &["clocks"]);
    early.sees([0, 0]);
    let mut clocks = Clocks::new().expect("a vDSO");
    clocks.skew(0, HOUR, &early.process.processes()).expect("a leap");
    early.sees([1, 1]);
    let mut late = Watched::start(&arena, &["parent", "clocks"]);
    late.sees([0, 0]);
    clocks.tend(&late.process.processes()).expect("wrong clocks");
    // Its raw clock goes on from what it has seen.
    late.sees([1, 0]);
}

//! Faults inside the machine of a node, in runs of a node that prints all the time.

use crate::processes::run_alone;
use chaos::facts::Recorded;
use chaos_cli::process::Arenas;
use chaos_node::Nanos;
use serde_json::{Value, json};

/// Runs a node that prints a note with the true time, and with the real-time clock as its own, every
/// millisecond. The last fault must end within four seconds.
fn run(arenas: &Arenas, faults: Value) -> Recorded {
    let program = std::env::current_exe().expect("a test knows its program");
    let execution = run_alone(arenas, Nanos::from_secs(6), faults, program, &["node", "beats"]);
    assert_eq!(execution.trouble, None);
    for fault in &execution.faults {
        println!("{}: {:?}", fault.what, fault.effect);
        assert!(fault.effect.is_some(), "it made a difference");
    }
    execution
}

fn fault(at: u64, lasts: u64, fault: &Value) -> Value {
    json!({ "at": at * 1_000_000, "lasts": lasts * 1_000_000, "fault": fault, "draw": 1 })
}

/// It is killed as well, and is slow when it starts again.
pub(crate) fn a_slow_node_stays_paused(arenas: &Arenas) {
    let execution = run(
        arenas,
        json!([
            fault(0, 4_000, &json!({ "slow": { "victims": "n1", "step": 50_000_000 } })),
            fault(1_000, 1_000, &json!({ "pause": { "victims": "n1" } })),
            fault(2_600, 50, &json!({ "kill": { "victims": "n1" } })),
        ]),
    );
    let ended = |fault: usize| execution.faults[fault].ended.expect("all have ended");
    let beats: Vec<Nanos> = execution.trace.iter().map(|traced| traced.time).collect();
    let (before, after) = beats.split_at(beats.partition_point(|beat| *beat < ended(2)));
    assert!(longest(before) > Some(Nanos::from_millis(200)), "it was paused");
    assert!(longest(after) > Some(Nanos::from_millis(40)), "it is still slow");
    assert!(after.last() > Some(&ended(0)), "it goes on in the end");
}

/// The longest time between two beats.
fn longest(beats: &[Nanos]) -> Option<Nanos> {
    beats.windows(2).map(|pair| pair[1] - pair[0]).max()
}

pub(crate) fn a_slow_disk_delays_syncs(arenas: &Arenas) {
    let slow =
        json!({ "disk": { "victims": "n1", "trouble": { "slow": { "sync": 100_000_000 } } } });
    let execution = run(arenas, json!([fault(1_000, 2_000, &slow)]));
    let beats: Vec<Nanos> = execution.trace.iter().map(|traced| traced.time).collect();
    assert!(longest(&beats) >= Some(Nanos::from_millis(100)));
    assert!(beats.last() > execution.faults[0].ended.as_ref(), "it goes on in the end");
}

/// The node panics when a sync fails, and starts again when the disk works.
pub(crate) fn a_broken_disk_is_no_crash(arenas: &Arenas) {
    let broken = json!({ "disk": { "victims": "n1", "trouble": "broken" } });
    let execution = run(arenas, json!([fault(1_000, 2_000, &broken)]));
    assert_eq!((execution.nodes[0].starts, &execution.nodes[0].crashed), (2, &None));
    let last = execution.trace.last().expect("a beat").time;
    assert!(Some(last) > execution.faults[0].ended, "it goes on in the end");
}

pub(crate) fn a_clock_leaps_and_is_set_right(arenas: &Arenas) {
    let hour = Nanos::from_secs(3_600);
    let leap = json!({ "clock": { "victims": "n1", "skew": { "jump": { "by": hour } } } });
    let execution = run(arenas, json!([fault(1_000, 2_000, &leap)]));
    let ahead = |traced: &chaos_property::Traced| traced.clock.saturating_sub(traced.time);
    let first = ahead(execution.trace.first().expect("a beat"));
    let most = execution.trace.iter().map(ahead).max().expect("a beat");
    let last = ahead(execution.trace.last().expect("a beat"));
    assert!(most > first + hour / 2 && last < first + hour / 2);
}

//! The effects of faults on processes, disks and clocks.

use super::{Case, DELAY};
use crate::observed::{Note, Observed, Span};
use crate::setup::{Check, Launcher, ensure};
use crate::witness::Report;
use chaos_node::{Nanos, NodeId};
use serde_json::json;

const JUMP: Nanos = Nanos::from_secs(3600);

pub(super) fn case(kind: &str, variant: &str) -> Option<Case> {
    let victims = ["n2"];
    let disk = json!({ "victims": victims, "kinds": [variant], "sync": DELAY.to_string() });
    let clock = json!({
        "victims": victims, "kinds": [variant], "rate": "50%", "jump": JUMP.to_string(), "period": "100ms",
    });
    let plain = json!({ "victims": victims });
    let helper = Some(json!({ "kill": { "victims": victims, "every": "150ms", "lasts": "10ms" } }));
    Some(match (kind, variant) {
        // A crash may also keep what was not synced.
        ("kill" | "terminate", "") => Case {
            sometimes: |it| it.setup.launcher == Launcher::Command || lost_unsynced(it),
            ..Case::new(plain, killed)
        },
        ("power-cut", "") => Case { sometimes: lost_unsynced, ..Case::new(plain, lost_power) },
        ("command", "") => Case::new(
            json!({ "victims": victims, "run": "test $CHAOS_ID = n2", "heal": "true" }),
            |it| works(it, it.victim(), &it.during),
        ),
        ("wipe", "") => Case::new(plain, wiped),
        ("recreate" | "vanish", "") => Case::new(plain, killed),
        ("date-jump", "") => Case::new(json!({ "by": JUMP.to_string() }), stays_ahead),
        ("idle", "") => Case::new(json!({ "lasts": "3s" }), idled),
        ("upgrade", "") => Case::new(json!({}), upgraded),
        ("pause", "") => Case::new(plain, paused),
        ("slow", "") => Case::new(json!({ "victims": victims, "step": DELAY.to_string() }), slowed),
        ("disk", "slow") => Case::new(disk, fsyncs_are_slow),
        ("disk", "full" | "broken") => Case::new(disk, writes_fail),
        ("disk", "bit-flip") => Case { helper, ..Case::new(disk, read_a_wrong_bit) },
        ("disk", "unreadable") => Case { helper, ..Case::new(disk, read_nothing) },
        ("clock", "fast") => Case::new(clock, |it| runs_at(it, it.victim(), &it.during, 1.5)),
        ("clock", "slow") => Case::new(clock, |it| runs_at(it, it.victim(), &it.during, 0.5)),
        ("clock", "jump") => Case::new(clock, |it| jumped(it, JUMP.as_secs_f64())),
        ("clock", "back") => Case::new(clock, |it| jumped(it, -JUMP.as_secs_f64())),
        ("clock", "strobe") => Case::new(clock, strobed),
        _ => return None,
    })
}

/// The other nodes ran all along.
pub(super) fn spares_bystanders(observed: &Observed) -> Check {
    observed.bystanders().try_for_each(|node| {
        assert!(restarts(observed, node).is_empty(), "{node} restarted, but is no victim");
        works(observed, node, &observed.during)
    })
}

pub(super) fn healed(observed: &Observed) -> Check {
    observed.nodes().try_for_each(|node| works(observed, node, &observed.after))
}

fn works(observed: &Observed, node: NodeId, span: &Span) -> Check {
    let fsyncs = observed.fsyncs(node, span);
    ensure!(
        fsyncs.iter().any(|it| *it < DELAY),
        "{node} had no quick fsync in {span:?}: {fsyncs:?}"
    );
    let is_quick = |ticks: &[Note]| ticks[1].time - ticks[0].time < DELAY;
    ensure!(observed.ticks(node, span).windows(2).any(is_quick), "{node} was slow in {span:?}");
    runs_at(observed, node, span, 1.0)
}

#[derive(Debug)]
struct Restart {
    time: Nanos,
    /// The records that the node last reported as durable, and those that it found.
    synced: usize,
    found: usize,
    wrong_bits: u32,
    is_upgraded: bool,
}

fn restarts(observed: &Observed, node: NodeId) -> Vec<Restart> {
    let (mut restarts, mut synced) = (Vec::new(), 0);
    for &Note { time, report, .. } in observed.all(node).iter().skip(1) {
        match report {
            Report::Synced(records) => synced = records,
            Report::Started { records: found, wrong_bits, is_upgraded } => {
                restarts.push(Restart { time, synced, found, wrong_bits, is_upgraded });
            }
            Report::Tick(_) | Report::Ping(..) => {}
        }
    }
    restarts
}

fn is_silent(observed: &Observed) -> Check {
    let notes = observed.notes(observed.victim(), &observed.during);
    ensure!(notes.is_empty(), "the victim ran during the fault: {:?}", notes[0]);
    Ok(())
}

/// The victim was down until the fault ended, and then started once.
fn restarted(observed: &Observed) -> Result<Restart, String> {
    is_silent(observed)?;
    let restarts = <[Restart; 1]>::try_from(restarts(observed, observed.victim()));
    let [restart] = restarts.map_err(|all| format!("expected one restart: {all:?}"))?;
    ensure!(restart.time >= observed.during.end, "restarted during the fault: {restart:?}");
    Ok(restart)
}

fn killed(observed: &Observed) -> Check {
    if observed.setup.launcher == Launcher::Hosted {
        return lost_power(observed);
    }
    let restart = restarted(observed)?;
    assert!(restart.found > restart.synced, "a kill lost the page cache: {restart:?}");
    assert!(!restart.is_upgraded, "{restart:?}");
    Ok(())
}

fn lost_power(observed: &Observed) -> Check {
    let restart = restarted(observed)?;
    assert!(restart.found >= restart.synced, "durable data was lost: {restart:?}");
    Ok(())
}

fn lost_unsynced(observed: &Observed) -> bool {
    restarts(observed, observed.victim()).iter().any(|restart| restart.found == restart.synced)
}

fn wiped(observed: &Observed) -> Check {
    let restart = restarted(observed)?;
    assert!(restart.synced > 0 && restart.found == 0, "{restart:?}");
    Ok(())
}

fn upgraded(observed: &Observed) -> Check {
    let restart = restarted(observed)?;
    assert!(restart.is_upgraded && restart.found > restart.synced, "{restart:?}");
    Ok(())
}

fn paused(observed: &Observed) -> Check {
    assert!(restarts(observed, observed.victim()).is_empty(), "a paused node restarted");
    is_silent(observed)
}

fn slowed(observed: &Observed) -> Check {
    let Observed { during, .. } = observed;
    ensure!(!observed.notes(observed.victim(), during).is_empty(), "the victim stood still");
    let (slow, usual) = (observed.victim(), observed.bystanders().next().unwrap());
    let [slow, usual] = [slow, usual].map(|node| observed.ticks(node, during).len());
    ensure!(slow * 2 < usual, "the victim had {slow} ticks, and another node {usual}");
    Ok(())
}

fn fsyncs_are_slow(observed: &Observed) -> Check {
    let fsyncs = observed.fsyncs(observed.victim(), &observed.during);
    ensure!(fsyncs.iter().min() >= Some(&DELAY), "fsyncs took {fsyncs:?}");
    Ok(())
}

/// The node exits, and starts again when its disk works.
fn writes_fail(observed: &Observed) -> Check {
    let restart = restarted(observed)?;
    assert!(restart.found >= restart.synced, "durable data was lost: {restart:?}");
    Ok(())
}

fn read_a_wrong_bit(observed: &Observed) -> Check {
    let restarts = restarts(observed, observed.victim());
    let applied = observed.fault.applied.unwrap();
    let (before, since): (Vec<_>, Vec<_>) = restarts.iter().partition(|it| it.time < applied);
    ensure!(before.iter().all(|it| it.wrong_bits == 0), "damage before the fault: {before:?}");
    ensure!(since.iter().any(|it| it.wrong_bits == 1), "no start read one wrong bit: {since:?}");
    Ok(())
}

fn read_nothing(observed: &Observed) -> Check {
    let restarts = restarts(observed, observed.victim());
    ensure!(
        restarts.iter().any(|it| it.synced > 0 && it.found == 0),
        "each start read its file: {restarts:?}"
    );
    Ok(())
}

fn is_about(rate: f64, expected: f64) -> bool {
    (rate - expected).abs() < 0.05
}

fn runs_at(observed: &Observed, node: NodeId, span: &Span, expected: f64) -> Check {
    let rates = observed.clock_rates(node, span);
    let holds = rates.get(rates.len() / 2).is_some_and(|median| is_about(*median, expected));
    ensure!(holds, "expected the clock of {node} to run at {expected} in {span:?}: {rates:?}");
    Ok(())
}

fn strobed(observed: &Observed) -> Check {
    let rates = observed.clock_rates(observed.victim(), &observed.during);
    let has = |expected| rates.iter().any(|rate| is_about(*rate, expected));
    ensure!(has(0.5) && has(1.5), "the clock did not run both slow and fast: {rates:?}");
    Ok(())
}

/// The date of a command is set back afterwards. The clock of a hosted node never goes back.
fn jumped(observed: &Observed, seconds: f64) -> Check {
    let offset = |note: &Note| note.clock.as_secs_f64() - note.time.as_secs_f64();
    let first = offset(&observed.all(observed.victim())[0]);
    let kept = if observed.setup.launcher == Launcher::Hosted { seconds } else { 0.0 };
    for (span, expected) in [(&observed.during, seconds), (&observed.after, kept)] {
        let ticks = observed.ticks(observed.victim(), span);
        let ahead = ticks.get(ticks.len() / 2).map(|note| offset(note) - first);
        let holds = ahead.is_some_and(|ahead| (ahead - expected).abs() < 1.0);
        ensure!(holds, "expected the clock {expected} s ahead in {span:?}, found {ahead:?} s");
    }
    Ok(())
}

fn stays_ahead(observed: &Observed) -> Check {
    let offset = |note: &Note| note.clock.as_secs_f64() - note.time.as_secs_f64();
    for node in observed.nodes() {
        let notes = observed.all(node);
        let ahead = offset(notes.last().unwrap()) - offset(&notes[0]);
        ensure!((ahead - JUMP.as_secs_f64()).abs() < 1.0, "{node} ended {ahead} s ahead");
    }
    Ok(())
}

/// The fault outlasts the plan, and the nodes' timers go on.
fn idled(observed: &Observed) -> Check {
    let Observed { fault, during, .. } = observed;
    ensure!(during.end - fault.applied.unwrap() >= Nanos::from_secs(3), "it ended early");
    observed.nodes().try_for_each(|node| works(observed, node, during))
}

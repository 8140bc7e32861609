//! Draws the strikes of a seed.
//!
//! With *swarm testing* (Groce et al., *Swarm Testing*, ISSTA 2012) each seed draws which sources are
//! on and how hard they strike. Runs with few kinds of faults reach states that runs with all of them
//! never do.

use super::Workload;
use crate::faults::{SHORTEST, Source, When, upgrade};
use crate::plan::{Moment, PlannedFault};
use chaos_node::{Nanos, Rng};

/// How likely a source is on in a run of a swarm, in millionths.
const ON: u32 = 550_000;
/// How likely the strikes of a source are very short, in millionths.
const BLINK: u32 = 300_000;
/// How likely a strike of a swarm waits for an election, in millionths. Most strikes do not wait,
/// because they cause the elections that others wait for.
const AT_ELECTIONS: u64 = 150_000;
/// How likely it waits for an election or for a new leader.
const AT_EITHER: u64 = 350_000;
/// How likely it waits for any event.
const AT_EVENTS: u64 = 550_000;

/// The last message that a fault delayed arrives in this part of the time in which the cluster has to
/// recover.
const LATEST: u64 = 4;

/// All faults of a seed, in order of time.
pub(super) fn plan(workload: &Workload, seed: u64) -> Vec<PlannedFault> {
    let mut swarm = Rng::stream(seed, "swarm");
    let mut faults = Vec::new();
    for (index, source) in workload.faults.iter().enumerate() {
        let source = match workload.swarm {
            true => strengthen(source, &mut swarm),
            false => {
                let when = source.when.clone().or(Some(When::Anytime));
                Some(Source { when, ..source.clone() })
            }
        };
        if let Some(source) = source {
            // Each source has a stream of its own, so that removing one changes no other.
            let mut rng = Rng::stream(seed, &format!("schedule {index}"));
            let end = workload.duration.saturating_sub(workload.calm);
            let first = faults.len();
            strikes(&source, end, &mut rng, &mut faults);
            if workload.swarm {
                let times = lateness(&mut Rng::stream(seed, &format!("lateness {index}")));
                let most = (workload.settle + workload.recovery) / LATEST;
                faults[first..].iter_mut().for_each(|planned| planned.fault.delay(times, most));
            }
        }
    }
    faults.sort_by_key(|fault| (fault.at, fault.draw));
    faults
}

/// Draws whether the source is on, and then how often and how long it strikes: half to double of what
/// the workload says, or very briefly. Brief strikes find what a node forgets while others still
/// remember it. Draws the same number of times in every case.
fn strengthen(source: &Source, rng: &mut Rng) -> Option<Source> {
    // A workload with a new version is about that version.
    let on = rng.chance(ON) || source.kind == upgrade::KIND.name;
    let every = scale(source.every, rng.within(50..=200));
    let (blink, short, long) = (rng.chance(BLINK), rng.within(2..=20), rng.within(50..=200));
    let lasts = scale(source.lasts, if blink { short } else { long });
    on.then(|| Source { every, lasts, ..source.clone() })
}

/// Draws how many times longer than the workload says a source delays messages: not at all in half of
/// the runs, and else up to 16 times. Then messages of one election or lease arrive in a later one.
fn lateness(rng: &mut Rng) -> u64 {
    if rng.chance(500_000) { 1 } else { 1 << rng.within(1..=4) }
}

fn scale(time: Nanos, percent: u64) -> Nanos {
    time * percent / 100
}

/// All strikes of one source. All are over at the end, because recovery is checked then.
fn strikes(source: &Source, end: Nanos, rng: &mut Rng, faults: &mut Vec<PlannedFault>) {
    let mut at = rng.time(Nanos::ZERO..=source.every);
    while at < end {
        let lasts = scale(source.lasts, rng.within(50..=150));
        let lasts = lasts.min(end.saturating_sub(at));
        let fault = source.draw.fault(rng);
        let when = moment(source.when.clone(), rng);
        faults.push(PlannedFault { at, when, lasts, fault, draw: rng.next_u64() });
        at += scale(source.every, rng.within(50..=150)).max(SHORTEST);
    }
}

/// Draws what a strike waits for. Draws the same number of times in every case.
fn moment(when: Option<When>, rng: &mut Rng) -> Moment {
    let drawn = match rng.below(1_000_000) {
        0..AT_ELECTIONS => When::Election,
        AT_ELECTIONS..AT_EITHER => When::Leadership,
        AT_EITHER..AT_EVENTS => When::AnyEvent,
        _ => When::Anytime,
    };
    let reflex = reflex(rng);
    match when.unwrap_or(drawn) {
        When::Anytime => Moment::Anytime,
        When::Election => Moment::Election { reflex },
        When::Leadership => Moment::Leadership { reflex },
        When::AnyEvent => Moment::AnyEvent { reflex },
        When::Event(name) => Moment::Event { name, reflex },
    }
}

/// Draws how long after the event it strikes. An election takes half a millisecond, or a hundred times
/// that on slow links, so every order of magnitude from 16 µs to 64 ms is equally likely.
fn reflex(rng: &mut Rng) -> Nanos {
    let size = 1 << rng.within(4..=15);
    rng.time(Nanos::from_micros(size)..=Nanos::from_micros(2 * size))
}

#[cfg(test)]
mod tests {
    use super::plan;
    use crate::faults::Fault;
    use crate::plan::{Moment, PlannedFault};
    use crate::targets::Targets;
    use crate::workload::load;
    use chaos_node::Nanos;

    fn strikes(text: &str) -> Vec<PlannedFault> {
        let workload = load("w.yaml", text, &Targets::own()).expect("it is valid");
        (0..100).flat_map(|seed| plan(&workload, seed)).collect()
    }

    #[test]
    fn messages_are_late_by_many_orders_but_arrive_before_the_cluster_must_serve() {
        let text = "target: raft\nrecovery: 2s\nfaults: [links: { reorder: 5%, hold: 60ms }]";
        let hold = |planned: &PlannedFault| match &planned.fault {
            Fault::Links(links) => links.params.hold,
            other => panic!("unexpected: {other:?}"),
        };
        let holds: Vec<Nanos> = strikes(text).iter().map(hold).collect();
        assert_eq!(holds.iter().min(), Some(&Nanos::from_millis(60)));
        assert_eq!(holds.iter().max(), Some(&Nanos::from_millis(500)));
    }

    #[test]
    fn a_file_names_the_event_that_strikes_wait_for() {
        let text = "target: raft\nfaults: [kill: { when: { event: snapshot } }]";
        let awaits = |planned: &PlannedFault| match &planned.when {
            Moment::Event { name, .. } => name == "snapshot",
            _ => false,
        };
        assert!(strikes(text).iter().all(awaits));
        let any = |planned: &PlannedFault| matches!(planned.when, Moment::AnyEvent { .. });
        assert!(strikes("target: raft").iter().any(any));
    }
}

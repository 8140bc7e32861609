//! Draws the strikes of a seed.
//!
//! With *swarm testing* (Groce et al., *Swarm Testing*, ISSTA 2012) each seed draws which sources are
//! on and how hard they strike. Runs with few kinds of faults reach states that runs with all of them
//! never do.

use super::Workload;
use chaos_node::{Nanos, NodeId, Rng};
use chaos_plan::faults::{Fault, SHORTEST, Source, When, idle, upgrade};
use chaos_plan::plan::{Moment, PlannedFault};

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

/// Of so many consecutive seeds of a swarm, one may be fault-free. Such a run shows what fails without faults.
const FAULT_FREE_EVERY: u64 = 10;

/// How often a fault is sampled again until it finds eligible victims.
const TRIES: usize = 64;

/// A planned fault and where it comes from.
pub(super) struct Sampled<'a> {
    pub(super) source: &'a Source,
    pub(super) planned: PlannedFault,
}

impl Sampled<'_> {
    fn can_hit(&self, workload: &Workload) -> bool {
        self.planned.fault.can_hit(&eligible(workload, self.source))
    }

    /// Whether it is injected whatever the cluster does. An awaited event may never happen.
    pub(super) fn is_certain(&self, workload: &Workload) -> bool {
        self.planned.when == Moment::Anytime && self.can_hit(workload)
    }
}

/// All faults of a seed, in order of time.
pub(super) fn plan(workload: &Workload, seed: u64) -> Vec<Sampled<'_>> {
    let mut swarm = Rng::stream(seed, "swarm");
    let mut faults = Vec::new();
    for (index, source) in workload.faults.iter().enumerate() {
        let (is_on, varied) = vary(workload, source, &mut swarm);
        if is_on {
            // Each source has a stream of its own, so that removing one changes no other.
            let mut rng = Rng::stream(seed, &format!("schedule {index}"));
            let first = rng.time(Nanos::ZERO..=varied.every);
            let mut planned = strikes(workload, &varied, first, &mut rng);
            if workload.swarm {
                let times = lateness(&mut Rng::stream(seed, &format!("lateness {index}")));
                let most = (workload.oracle.settle + workload.oracle.recovery) / LATEST;
                planned.iter_mut().for_each(|planned| planned.fault.delay(times, most));
            }
            faults.extend(planned.into_iter().map(|planned| Sampled { source, planned }));
        }
    }
    let may_be_fault_free = workload.swarm && seed % FAULT_FREE_EVERY == FAULT_FREE_EVERY - 1;
    if workload.sampling.ensures_faults() && !may_be_fault_free {
        ensure_one(workload, &mut faults, &mut Rng::stream(seed, "certain fault"));
    }
    faults.sort_by_key(|Sampled { planned, .. }| (planned.at, planned.draw));
    faults
}

/// Makes sure that a fault is injected, if the workload has one that can be.
fn ensure_one<'a>(workload: &'a Workload, faults: &mut Vec<Sampled<'a>>, rng: &mut Rng) {
    if faults.iter().any(|fault| fault.is_certain(workload)) {
        return;
    }
    let need_not_wait = |source: &Source| matches!(source.when, None | Some(When::Anytime));
    let can_start = |fault: &Sampled<'_>| need_not_wait(fault.source) && fault.can_hit(workload);
    if !faults.iter().any(can_start) {
        let mut sources: Vec<&Source> = workload.faults.iter().collect();
        sources.retain(|source| hitting(source, &eligible(workload, source), rng).is_some());
        if sources.iter().any(|source| need_not_wait(source)) {
            sources.retain(|source| need_not_wait(source));
        } else if faults.iter().any(|fault| fault.can_hit(workload)) {
            return;
        }
        let Some(&source) = rng.pick(&sources) else { return };
        let (_, varied) = vary(workload, source, rng);
        let first = rng.time(Nanos::ZERO..=varied.every.min(end(workload) / 2));
        let planned = strikes(workload, &varied, first, rng);
        faults.extend(planned.into_iter().map(|planned| Sampled { source, planned }));
    }
    if let Some(first) = faults.iter_mut().find(|fault| can_start(fault)) {
        first.planned.when = Moment::Anytime;
    }
}

/// The nodes whose roles allow a fault.
fn eligible(workload: &Workload, source: &Source) -> Vec<NodeId> {
    let server = workload.target.server();
    let allows = |node: &NodeId| server.is_none_or(|server| server.exposes(*node, source.kind));
    (1..=workload.nodes).map(NodeId).filter(allows).collect()
}

/// Samples a fault that finds victims among these nodes.
fn hitting(source: &Source, eligible: &[NodeId], rng: &mut Rng) -> Option<Fault> {
    (0..TRIES).map(|_| source.draw.fault(rng)).find(|fault| fault.can_hit(eligible))
}

/// When all faults are over.
pub(super) fn end(workload: &Workload) -> Nanos {
    workload.duration.saturating_sub(workload.calm)
}

/// Whether a source is on in this run, and its timing.
fn vary(workload: &Workload, source: &Source, rng: &mut Rng) -> (bool, Source) {
    match workload.swarm {
        true => strengthen(source, rng),
        false => {
            (true, Source { when: source.when.clone().or(Some(When::Anytime)), ..source.clone() })
        }
    }
}

/// Draws whether the source is on, and then how often and how long it strikes: half to double of what
/// the workload says, or very briefly. Brief strikes find what a node forgets while others still
/// remember it. Draws the same number of times in every case.
fn strengthen(source: &Source, rng: &mut Rng) -> (bool, Source) {
    // A workload with a new version is about that version.
    let on = rng.chance(ON) || source.kind == upgrade::KIND.name;
    let every = scale(source.every, rng.within(50..=200));
    let (blink, short, long) = (rng.chance(BLINK), rng.within(2..=20), rng.within(50..=200));
    let lasts = scale(source.lasts, if blink { short } else { long });
    (on, Source { every, lasts, ..source.clone() })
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
fn strikes(workload: &Workload, source: &Source, first: Nanos, rng: &mut Rng) -> Vec<PlannedFault> {
    let (end, eligible) = (end(workload), eligible(workload, source));
    // The idle time begins with the end.
    let first = if source.kind == idle::KIND.name { end.saturating_sub(SHORTEST) } else { first };
    let (mut faults, mut at) = (Vec::new(), first);
    while at < end {
        let lasts = scale(source.lasts, rng.within(50..=150));
        let lasts = lasts.min(end.saturating_sub(at));
        let mut fault = source.draw.fault(rng);
        let (when, draw) = (moment(workload, source.when.clone(), rng), rng.next_u64());
        if workload.sampling.ensures_faults() && !fault.can_hit(&eligible) {
            // One that cannot hit stays in the plan, so that its record says why.
            fault = hitting(source, &eligible, &mut Rng::stream(draw, "victims")).unwrap_or(fault);
        }
        faults.push(PlannedFault { at, when, lasts, fault, draw });
        at += scale(source.every, rng.within(50..=150)).max(SHORTEST);
    }
    faults
}

/// Draws what a strike waits for. Draws the same number of times in every case.
fn moment(workload: &Workload, when: Option<When>, rng: &mut Rng) -> Moment {
    let drawn = match rng.below(1_000_000) {
        0..AT_ELECTIONS => When::Election,
        AT_ELECTIONS..AT_EITHER => When::Leadership,
        AT_EITHER..AT_EVENTS => When::AnyEvent,
        _ => When::Anytime,
    };
    let drawn = match (workload.target.server(), drawn) {
        (_, drawn) if !workload.sampling.awaits_possible_events() => drawn,
        // No key says that a node of the user's is a candidate.
        (Some(_), When::Election) => When::Anytime,
        (Some(server), When::Leadership) if !server.reports_leaders() => When::Anytime,
        (_, drawn) => drawn,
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
    use crate::load;
    use chaos_node::Nanos;
    use chaos_plan::faults::Fault;
    use chaos_plan::plan::{Moment, PlannedFault};

    fn strikes(text: &str) -> Vec<PlannedFault> {
        let workload = load("w.yaml", text, &crate::test_targets()).expect("it is valid");
        (0..100).flat_map(|seed| plan(&workload, seed)).map(|fault| fault.planned).collect()
    }

    #[test]
    fn at_most_one_run_in_ten_is_fault_free() {
        let cases = [
            "faults: [pause: {}]",
            "faults: [kill: { every: 1h }]",
            "faults: [kill: { every: 1h }]\nswarm: false",
            "faults: [kill: { when: election }, pause: {}]",
            "nodes: 1\nfaults: [links: {}, kill: {}]",
            "",
        ];
        for case in cases {
            let workload =
                load("w.yaml", &format!("target: raft\n{case}"), &crate::test_targets()).unwrap();
            let is_free = |seed| !plan(&workload, seed).iter().any(|it| it.is_certain(&workload));
            let free: Vec<bool> = (0..500).map(is_free).collect();
            assert!(
                free.windows(10).all(|ten| ten.iter().filter(|it| **it).count() <= 1),
                "{case}"
            );
        }
    }

    #[test]
    fn a_fault_that_must_wait_is_on_but_keeps_waiting() {
        let workload = "target: raft\nfaults: [kill: { when: election }]";
        let workload = load("w.yaml", workload, &crate::test_targets()).unwrap();
        for seed in 0..9 {
            let faults = plan(&workload, seed);
            assert!(!faults.is_empty());
            assert!(faults.iter().all(|it| matches!(it.planned.when, Moment::Election { .. })));
        }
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

//! Samples the faults of a seed. Each entry of the workload's `faults` is a *source*, which injects faults repeatedly.
//!
//! With *swarm testing* (Groce et al., *Swarm Testing*, ISSTA 2012) each seed samples which sources are enabled, and
//! their intensity. Runs with few kinds of faults reach states that runs with all of them never do.

use super::Workload;
use chaos_node::{Nanos, NodeId, Rng};
use chaos_plan::faults::{Fault, SHORTEST, Source, When, idle, upgrade};
use chaos_plan::plan::{Moment, PlannedFault};

/// The probability, in millionths, that swarm testing enables an entry of `faults` in a run.
const ON: u32 = 550_000;
/// The probability, in millionths, that all faults of one entry of `faults` are very short in a run.
const BLINK: u32 = 300_000;
/// The probability, in millionths, that a fault waits for an election. It is low, because the faults that do not wait
/// cause the elections that the others wait for.
const AT_ELECTIONS: u64 = 150_000;
/// The cumulative probability, in millionths, that a fault waits for an election or for a new leader.
const AT_EITHER: u64 = 350_000;
/// The cumulative probability, in millionths, that a fault waits for any kind of event.
const AT_EVENTS: u64 = 550_000;

/// Longer message delays are capped at the time in which the cluster must recover, divided by this number.
const LATEST: u64 = 4;

/// With swarm testing, one seed in this many may have no faults, to show what fails even without them.
const FAULT_FREE_EVERY: u64 = 10;

/// The maximum number of times that a fault is resampled to find one whose victims' roles allow it.
const TRIES: usize = 64;

/// A planned fault, and the entry of the workload's `faults` from which it was sampled.
pub(super) struct Sampled<'a> {
    pub(super) source: &'a Source,
    pub(super) planned: PlannedFault,
}

impl Sampled<'_> {
    fn can_hit(&self, workload: &Workload) -> bool {
        self.planned.fault.can_hit(&eligible(workload, self.source))
    }

    /// Whether the fault is injected whatever the cluster does: it has victims, and waits for no event.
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
            // Each entry of `faults` has its own random stream, so that its choices do not affect the others.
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

/// Ensures that the run has a fault that is certain to be injected, if the workload allows such a fault.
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

/// The nodes whose roles allow this kind of fault.
fn eligible(workload: &Workload, source: &Source) -> Vec<NodeId> {
    let server = workload.target.server();
    let allows = |node: &NodeId| server.is_none_or(|server| server.exposes(*node, source.kind));
    (1..=workload.nodes).map(NodeId).filter(allows).collect()
}

fn hitting(source: &Source, eligible: &[NodeId], rng: &mut Rng) -> Option<Fault> {
    (0..TRIES).map(|_| source.draw.fault(rng)).find(|fault| fault.can_hit(eligible))
}

/// The time by which all faults must have ended.
pub(super) fn end(workload: &Workload) -> Nanos {
    workload.duration.saturating_sub(workload.calm)
}

/// Whether this entry of `faults` is enabled in this run, and the entry with this run's frequency and length.
fn vary(workload: &Workload, source: &Source, rng: &mut Rng) -> (bool, Source) {
    match workload.swarm {
        true => strengthen(source, rng),
        false => {
            (true, Source { when: source.when.clone().or(Some(When::Anytime)), ..source.clone() })
        }
    }
}

/// Samples whether an entry of `faults` is enabled, and scales its interval and length by 0.5 to 2, or makes its faults
/// very brief. Brief faults find state that a node forgets while its peers still remember it. Every outcome consumes
/// the same amount of randomness, so that later choices do not shift.
fn strengthen(source: &Source, rng: &mut Rng) -> (bool, Source) {
    // `upgrade` is always enabled, because testing the new version is the purpose of a workload that has one.
    let on = rng.chance(ON) || source.kind == upgrade::KIND.name;
    let every = scale(source.every, rng.within(50..=200));
    let (blink, short, long) = (rng.chance(BLINK), rng.within(2..=20), rng.within(50..=200));
    let lasts = scale(source.lasts, if blink { short } else { long });
    (on, Source { every, lasts, ..source.clone() })
}

/// Samples a factor for the workload's message delays: 1 in half of the runs, and otherwise up to 16. With long delays,
/// messages from one election or lease arrive during a later one.
fn lateness(rng: &mut Rng) -> u64 {
    if rng.chance(500_000) { 1 } else { 1 << rng.within(1..=4) }
}

fn scale(time: Nanos, percent: u64) -> Nanos {
    time * percent / 100
}

/// Samples all faults of one entry of `faults`, from the time `first` on. All end before recovery is checked.
fn strikes(workload: &Workload, source: &Source, first: Nanos, rng: &mut Rng) -> Vec<PlannedFault> {
    let (end, eligible) = (end(workload), eligible(workload, source));
    // The fault `idle` (a long period without activity) must follow all operations and all other faults.
    let first = if source.kind == idle::KIND.name { end.saturating_sub(SHORTEST) } else { first };
    let (mut faults, mut at) = (Vec::new(), first);
    while at < end {
        let lasts = scale(source.lasts, rng.within(50..=150));
        let lasts = lasts.min(end.saturating_sub(at));
        let mut fault = source.draw.fault(rng);
        let (when, draw) = (moment(workload, source.when.clone(), rng), rng.next_u64());
        if workload.sampling.ensures_faults() && !fault.can_hit(&eligible) {
            // If resampling finds no victims either, the fault stays, so that the report says why it was skipped.
            fault = hitting(source, &eligible, &mut Rng::stream(draw, "victims")).unwrap_or(fault);
        }
        faults.push(PlannedFault { at, when, lasts, fault, draw });
        at += scale(source.every, rng.within(50..=150)).max(SHORTEST);
    }
    faults
}

/// Samples the event that triggers a fault. It consumes the same amount of randomness even if `when` is set.
fn moment(workload: &Workload, when: Option<When>, rng: &mut Rng) -> Moment {
    let drawn = match rng.below(1_000_000) {
        0..AT_ELECTIONS => When::Election,
        AT_ELECTIONS..AT_EITHER => When::Leadership,
        AT_EITHER..AT_EVENTS => When::AnyEvent,
        _ => When::Anytime,
    };
    let drawn = match (workload.target.server(), drawn) {
        (_, drawn) if !workload.sampling.awaits_possible_events() => drawn,
        // A user's server has no way to report that a node is a candidate, so the event would never come.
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

/// Samples the delay between a triggering event and its fault. An election takes half a millisecond, or a hundred times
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

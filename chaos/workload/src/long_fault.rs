//! Lengthens faults: in some runs one fault outlasts the system's timeouts, and in others several get a medium length.
//!
//! Default faults last a few hundred milliseconds, so a system with an election timeout of 2 s would never fail over.
//! No other fault begins during the long one, because a restart or a pause would reset the system's timers.

use super::Workload;
use super::loader::MOST_OPERATIONS;
use super::strikes::{Sampled, end};
use chaos_node::{Nanos, Rng};
use chaos_plan::faults::ladder;

/// The share of runs with a long fault, in millionths.
const SHARE: u32 = 500_000;
/// Faults of the default length already outlast a timeout this short, so they need no lengthening.
const SHORT: Nanos = Nanos::from_millis(500);
/// The gap between the planned end of earlier faults and a long fault, because in real time faults end a little late.
const GAP: Nanos = Nanos::from_millis(100);
/// The cap on the system's assumed timeout. A long fault lasts up to three timeouts, so at most a minute.
const LONGEST_TIMEOUT: Nanos = Nanos::from_secs(20);

const MOST_MEDIUM: usize = 3;

/// In some runs, lengthens faults and postpones those after them. Returns the time to add to the run's duration.
pub(super) fn lengthen(workload: &Workload, seed: u64, faults: &mut Vec<Sampled<'_>>) -> Nanos {
    let rng = &mut Rng::stream(seed, "long fault");
    let mut growth = Nanos::ZERO;
    if !workload.swarm || !workload.sampling.has_long_faults() {
        return growth;
    }
    let Some(timeout) = longest_timeout(workload) else { return growth };
    let candidates = candidates(workload, faults);
    if rng.chance(SHARE) {
        // If the workload fixes `duration`, the earliest fault has the most room to grow.
        let chosen =
            if workload.is_default.duration { rng.pick(&candidates) } else { candidates.first() };
        let Some(&chosen) = chosen else { return growth };
        // The fault lasts between half and three times the timeout. Shorter lengths are more likely.
        let wanted = timeout * rng.within(100..=300) / (100 << rng.below(2));
        growth = stretch(workload, faults, chosen, wanted, growth);
    } else if workload.sampling.has_medium_faults() && rng.chance(SHARE) {
        for chosen in candidates.into_iter().take(MOST_MEDIUM) {
            // If `duration` is fixed, lengthening an earlier fault may have pushed this fault out of the run.
            if chosen < faults.len() {
                growth += stretch(workload, faults, chosen, ladder(SHORT, timeout, rng), growth);
            }
        }
    }
    growth
}

/// Lengthens fault `chosen` towards `wanted`, and returns the time that this adds to the run. `grown` was added before.
fn stretch(
    workload: &Workload,
    faults: &mut Vec<Sampled<'_>>,
    chosen: usize,
    wanted: Nanos,
    grown: Nanos,
) -> Nanos {
    // Start after all earlier faults end: a node that is still down would not be recorded as a victim of this fault.
    let quiet = faults[..chosen].iter().map(|it| it.planned.at + it.planned.lasts + GAP).max();
    let (end, long) = (end(workload) + grown, &mut faults[chosen].planned);
    let wait = quiet.unwrap_or_default().saturating_sub(long.at);
    let room = match workload.is_default.duration {
        true => (workload.every * MOST_OPERATIONS).saturating_sub(workload.duration + grown),
        false => end.saturating_sub(long.at),
    };
    let lasts = wanted.min(room.saturating_sub(wait));
    if lasts <= long.lasts {
        return Nanos::ZERO;
    }
    (long.at, long.lasts) = (long.at + wait, lasts);
    let postponed = wait + lasts;
    let growth = if workload.is_default.duration { postponed } else { Nanos::ZERO };
    let end = end + growth;
    for Sampled { planned, .. } in &mut faults[chosen + 1..] {
        planned.at += postponed;
        planned.lasts = planned.lasts.min(end.saturating_sub(planned.at));
    }
    faults.retain(|fault| fault.planned.at < end);
    growth
}

/// The indices of the faults that may be lengthened. Faults that make nodes unreachable are preferred.
fn candidates(workload: &Workload, faults: &[Sampled<'_>]) -> Vec<usize> {
    let may_be_long = |index: &usize| {
        let fault = &faults[*index];
        fault.source.has_default_length && fault.is_certain(workload)
    };
    let all = (0..faults.len()).filter(may_be_long);
    let (silencing, others): (Vec<_>, _) =
        all.partition(|index| faults[*index].planned.fault.silences());
    if silencing.is_empty() { others } else { silencing }
}

/// The longest timeout that the system may have. None if it is unknown, or so short that default faults outlast it.
pub fn longest_timeout(workload: &Workload) -> Option<Nanos> {
    let stated = workload.option_times().map(|(_, time)| time);
    let longest = stated.chain(workload.assumed_timeout).max()?;
    (longest > SHORT).then(|| longest.min(LONGEST_TIMEOUT))
}

#[cfg(test)]
mod tests {
    use crate::{draw, load};
    use chaos_node::Nanos;
    use chaos_plan::plan::Plan;

    const SLOW: &str = "target: { name: raft, options: { election_timeout: 2s } }";

    fn plans(text: &str) -> Vec<Plan> {
        let workload = load("w.yaml", text, &crate::test_targets()).unwrap();
        let plans: Vec<Plan> = (0..200).map(|seed| draw::plan(&workload, seed)).collect();
        plans.iter().for_each(|plan| plan.check(&crate::test_targets()).unwrap());
        plans
    }

    fn longer_than(seconds: u64, text: &str) -> usize {
        let is_long =
            |plan: &&Plan| plan.faults().iter().any(|it| it.lasts > Nanos::from_secs(seconds));
        plans(text).iter().filter(is_long).count()
    }

    #[test]
    fn default_faults_reach_past_the_timeouts() {
        assert!((15..=60).contains(&longer_than(4, SLOW)));
        assert!((15..=60).contains(&longer_than(20, "target: raft\nrecovery: 10s")));
        assert_eq!(longer_than(2, "target: raft"), 0);
    }

    #[test]
    fn the_lengths_of_faults_have_no_hole() {
        let plans = plans("target: raft\nrate: 2/s\nrecovery: 15s");
        let mut lengths: Vec<_> =
            plans.iter().flat_map(|it| it.faults()).map(|it| it.lasts).collect();
        lengths.retain(|length| *length > Nanos::from_millis(10));
        lengths.sort_unstable();
        assert!(lengths.windows(2).all(|pair| pair[1] < pair[0] * 5 / 4), "{lengths:?}");
    }

    #[test]
    fn what_the_workload_states_is_kept() {
        assert_eq!(longer_than(2, &format!("{SLOW}\nfaults: [kill: {{ lasts: 300ms }}]")), 0);
        assert_eq!(longer_than(2, &format!("{SLOW}\nswarm: false")), 0);
        let fixed = format!("{SLOW}\nduration: 4s\ncalm: 1s");
        assert!(longer_than(2, &fixed) > 15);
        for plan in plans(&fixed) {
            assert_eq!(plan.schedule.duration, Nanos::from_secs(4));
            assert!(plan.faults().iter().all(|it| it.at + it.lasts <= Nanos::from_secs(3)));
        }
    }

    #[test]
    fn no_fault_overlaps_a_long_one_and_clients_keep_working() {
        for plan in plans(SLOW) {
            let Some(long) = plan.faults().iter().find(|it| it.lasts > Nanos::from_secs(2)) else {
                continue;
            };
            let end = long.at + long.lasts;
            assert!(
                plan.faults()
                    .iter()
                    .all(|it| it == long || it.at + it.lasts < long.at || it.at >= end)
            );
            let late = plan.schedule.duration - Nanos::from_millis(100);
            assert!(plan.load.clients.iter().flat_map(|it| &it.operations).any(|it| it.at > late));
        }
    }
}

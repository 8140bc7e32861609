//! One fault of some runs outlasts the system's timeouts.
//!
//! Default faults last a few hundred milliseconds, so a system with an election timeout of 2 s would never fail
//! over. No other fault begins during the long one, because a restart or a pause resets the timers that are to
//! expire.

use super::Workload;
use super::file::MOST_OPERATIONS;
use super::strikes::{Sampled, end};
use chaos_node::{Nanos, Rng, Value};

/// The share of runs with a long fault, in millionths.
const SHARE: u32 = 500_000;
/// Default faults outlast timeouts up to this one anyway.
const SHORT: Nanos = Nanos::from_millis(500);
/// Between the planned end of earlier faults and the long one. In real time they end a little late.
const GAP: Nanos = Nanos::from_millis(100);
/// Limits a long fault to a minute.
const LONGEST_TIMEOUT: Nanos = Nanos::from_secs(20);

/// Perhaps makes one of the faults long, and postpones those after it. Returns by how much the run grows.
pub(super) fn lengthen(workload: &Workload, seed: u64, faults: &mut Vec<Sampled<'_>>) -> Nanos {
    let rng = &mut Rng::stream(seed, "long fault");
    let Some(timeout) = longest_timeout(workload).filter(|_| workload.swarm && rng.chance(SHARE))
    else {
        return Nanos::ZERO;
    };
    let candidates = candidates(workload, faults);
    // In a run of fixed length the first one has the most room.
    let chosen =
        if workload.has_default_duration { rng.pick(&candidates) } else { candidates.first() };
    let Some(&chosen) = chosen else { return Nanos::ZERO };
    // From half of the timeout to three times it, shorter times more often.
    let wanted = timeout * rng.within(100..=300) / (100 << rng.below(2));
    // A node that an earlier fault still holds would be missing from the long one's record.
    let quiet = faults[..chosen].iter().map(|it| it.planned.at + it.planned.lasts + GAP).max();
    let (end, long) = (end(workload), &mut faults[chosen].planned);
    let wait = quiet.unwrap_or_default().saturating_sub(long.at);
    let room = match workload.has_default_duration {
        true => (workload.every * MOST_OPERATIONS).saturating_sub(workload.duration),
        false => end.saturating_sub(long.at),
    };
    let lasts = wanted.min(room.saturating_sub(wait));
    if lasts <= long.lasts {
        return Nanos::ZERO;
    }
    (long.at, long.lasts) = (long.at + wait, lasts);
    let postponed = wait + lasts;
    let growth = if workload.has_default_duration { postponed } else { Nanos::ZERO };
    let end = end + growth;
    for Sampled { planned, .. } in &mut faults[chosen + 1..] {
        planned.at += postponed;
        planned.lasts = planned.lasts.min(end.saturating_sub(planned.at));
    }
    faults.retain(|fault| fault.planned.at < end);
    growth
}

/// The faults that may become long: those that make nodes unreachable, if there are any.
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

/// The longest timeout that the system may have, unless default faults outlast it.
pub(crate) fn longest_timeout(workload: &Workload) -> Option<Nanos> {
    let time = |value: &Value| match value {
        Value::Text(text) => text.parse().ok(),
        _ => None,
    };
    let stated = workload.target.options.0.values().filter_map(time);
    let longest = stated.chain(workload.assumed_timeout).max()?;
    (longest > SHORT).then(|| longest.min(LONGEST_TIMEOUT))
}

#[cfg(test)]
mod tests {
    use crate::plan::Plan;
    use crate::targets::Targets;
    use crate::workload::{draw, load};
    use chaos_node::Nanos;

    const SLOW: &str = "target: { name: raft, options: { election_timeout: 2s } }";

    fn plans(text: &str) -> Vec<Plan> {
        let workload = load("w.yaml", text, &Targets::own()).unwrap();
        let plans: Vec<Plan> = (0..200).map(|seed| draw::plan(&workload, seed)).collect();
        plans.iter().for_each(|plan| plan.check(&Targets::own()).unwrap());
        plans
    }

    fn longer_than(seconds: u64, text: &str) -> usize {
        let is_long =
            |plan: &&Plan| plan.faults.iter().any(|it| it.lasts > Nanos::from_secs(seconds));
        plans(text).iter().filter(is_long).count()
    }

    #[test]
    fn default_faults_reach_past_the_timeouts() {
        assert!((15..=60).contains(&longer_than(4, SLOW)));
        assert!((15..=60).contains(&longer_than(20, "target: raft\nrecovery: 10s")));
        assert_eq!(longer_than(2, "target: raft"), 0);
    }

    #[test]
    fn what_the_workload_states_is_kept() {
        assert_eq!(longer_than(2, &format!("{SLOW}\nfaults: [kill: {{ lasts: 300ms }}]")), 0);
        assert_eq!(longer_than(2, &format!("{SLOW}\nswarm: false")), 0);
        let fixed = format!("{SLOW}\nduration: 4s\ncalm: 1s");
        assert!(longer_than(2, &fixed) > 15);
        for plan in plans(&fixed) {
            assert_eq!(plan.duration, Nanos::from_secs(4));
            assert!(plan.faults.iter().all(|it| it.at + it.lasts <= Nanos::from_secs(3)));
        }
    }

    #[test]
    fn no_fault_overlaps_a_long_one_and_clients_keep_working() {
        for plan in plans(SLOW) {
            let Some(long) = plan.faults.iter().find(|it| it.lasts > Nanos::from_secs(2)) else {
                continue;
            };
            let end = long.at + long.lasts;
            assert!(
                plan.faults
                    .iter()
                    .all(|it| it == long || it.at + it.lasts < long.at || it.at >= end)
            );
            let late = plan.duration - Nanos::from_millis(100);
            assert!(plan.clients.iter().flat_map(|it| &it.operations).any(|it| it.at > late));
        }
    }
}

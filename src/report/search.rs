//! How far the search has come: whether more runs are worthwhile.

use super::words;
use crate::record::CampaignEnd;
use chaos::check::Reactions;

pub(super) fn reactions(end: &CampaignEnd) -> Reactions {
    let mut sum = Reactions::default();
    for part in end.start.workloads.iter().filter_map(|it| end.runs.part(&it.name)) {
        sum.add(part.reactions);
    }
    sum
}

/// What the system went through, if anything.
pub(super) fn caused(end: &CampaignEnd) -> Option<String> {
    let Reactions { failovers, inferred_failovers, catch_ups, restarts, drills } = reactions(end);
    // Only a leader shows that nodes replicate.
    let observed = failovers.saturating_sub(inferred_failovers);
    let all = [
        (observed, "failover"),
        (inferred_failovers, "survived outage"),
        (if observed > 0 { catch_ups } else { 0 }, "catch-up"),
        (restarts, "restart"),
        (drills, "drill"),
    ];
    let counts =
        all.into_iter().filter(|it| it.0 > 0).map(|(count, noun)| words::count(count, noun));
    counts.reduce(|all, next| format!("{all}, {next}"))
}

/// How much of the sweeps was run, if there are any.
pub(super) fn sweep(end: &CampaignEnd) -> Option<String> {
    let workloads = || end.start.workloads.iter();
    let all = workloads().filter_map(|workload| workload.sweep).reduce(u64::saturating_add)?;
    let parts = workloads().filter_map(|workload| end.runs.part(&workload.name));
    let done = parts.map(|part| part.swept).sum::<u64>().min(all);
    Some(format!("{done} of the {} with one fault at one node", words::count(all, "run")))
}

/// For each feature the number of the run that reached it first, in order, and the number of the last run.
pub(super) fn discoveries(end: &CampaignEnd) -> (Vec<u64>, u64) {
    let parts = end.start.workloads.iter().filter_map(|it| end.runs.part(&it.name));
    let is_saved = |id: u64| end.start.regressions().iter().any(|it| it.regression.seed == id);
    let number = |id: &u64| {
        if is_saved(*id) { 1 } else { id.wrapping_sub(end.start.seed).saturating_add(1) }
    };
    let mut all: Vec<u64> =
        parts.clone().flat_map(|part| part.features.values().map(number)).collect();
    all.sort_unstable();
    let runs = parts.map(|part| part.tally.runs()).chain(all.last().copied()).max().unwrap_or(1);
    (all, runs)
}

pub(super) fn reached(end: &CampaignEnd) -> Option<String> {
    let (all, runs) = discoveries(end);
    Some(format!(
        "{} to aim faults at, such as a write to a file, and the last new one in run {} of {runs}",
        words::count(all.len() as u64, "place"),
        all.last()?
    ))
}

//! What all reports say about a campaign with `--state`.

use super::words;
use crate::record::{CampaignEnd, Life, Night, Slowdown, Tracked};
use chaos::text;
use schemars::JsonSchema;
use serde::Serialize;

/// `1 new · 1 open · recovery after a kill 140× slower · 143 of 201 situations in 5 nights`
pub(crate) fn headline(night: &Night<'_>, end: &CampaignEnd) -> String {
    let groups = night.findings.chunk_by(|one, other| name(one.life) == name(other.life));
    let mut parts = Vec::from_iter(groups.map(|all| match (all.len(), all[0].life) {
        (count @ 2.., Life::StaysFixed(_)) => format!("{count} stay fixed"),
        (count, life) => format!("{count} {}", name(life)),
    }));
    if parts.is_empty() {
        parts.push("nothing new".to_owned());
    }
    let unknown = end.runs.tally.unknown;
    if end.status() == crate::record::Status::Unknown {
        parts.push(match unknown {
            0 => "evidence is missing".to_owned(),
            runs => format!("{} unknown", words::count(runs, "run")),
        });
    }
    parts.extend(night.slowdowns.first().map(|first| slower(first, end)));
    let nights = words::count(night.nights, "night");
    parts.push(match night.total {
        0 => format!("night {}", night.number),
        total => format!("{} of {total} situations in {nights}", night.tried),
    });
    parts.join(" · ")
}

fn name(life: Life) -> &'static str {
    match life {
        Life::New => "new",
        Life::Back(_) => "back",
        Life::Open(_) => "open",
        Life::Fixed => "fixed",
        Life::StaysFixed(_) => "stays fixed",
    }
}

/// `open since night 4`
pub(super) fn life(life: Life) -> String {
    match life {
        Life::New | Life::Fixed => name(life).to_owned(),
        Life::Back(night) => format!("back after the fix of night {night}"),
        Life::Open(night) => format!("open since night {night}"),
        Life::StaysFixed(night) => format!("fixed since night {night}"),
    }
}

fn slower(slowdown: &Slowdown<'_>, end: &CampaignEnd) -> String {
    let mut what = match &slowdown.fault {
        Some(fault) => format!("recovery after a {fault}"),
        None => "operations".to_owned(),
    };
    if end.start.workloads.len() > 1 {
        what += &format!(" in {}", slowdown.workload);
    }
    format!("{} {}× slower", text::one_line(&what), slowdown.factor())
}

/// `recovery after a kill 140× slower: 2.1 s, and before at most 14.9 ms`
pub(super) fn slowdown(slowdown: &Slowdown<'_>, end: &CampaignEnd) -> String {
    let (now, before) = (words::span(slowdown.now), words::span(slowdown.before));
    format!("{}: {now}, and before at most {before}", slower(slowdown, end))
}

/// The lines below the headline: slowdowns, and the known findings that no run shows.
pub(super) fn details(night: &Night<'_>, end: &CampaignEnd) -> Vec<String> {
    let unseen = night.findings.iter().filter(|own| !own.has_occurred && own.life != Life::Fixed);
    let unseen = unseen.map(|Tracked { id, life: own, .. }| match own {
        Life::StaysFixed(_) => format!("{id}: {}", life(*own)),
        _ => format!("{id}: {}, and no fix is verified", life(*own)),
    });
    // A cache of CI may be gone, or `--read-state` may name the wrong folder.
    let first = (night.number == 1).then(|| "the state has no earlier night".to_owned());
    let slowdowns = night.slowdowns.iter().map(|own| slowdown(own, end));
    first.into_iter().chain(slowdowns).chain(unseen).collect()
}

/// A campaign compared with the earlier ones of its state.
#[derive(Serialize, JsonSchema)]
pub(super) struct NightReport {
    /// The first night of a state is 1.
    number: u64,
    /// The first line of the summary.
    headline: String,
    findings: Vec<TrackedReport>,
    /// The times that have at least tripled, the largest factor first.
    slowdowns: Vec<SlowdownReport>,
    /// The situations that this night or an earlier one has tried.
    tried: u64,
    /// All situations.
    situations: u64,
}

/// A finding of this night or an earlier one.
#[derive(Serialize, JsonSchema)]
struct TrackedReport {
    id: String,
    workload: String,
    title: String,
    /// `new`, `back`, `open`, `fixed` or `stays fixed`.
    life: &'static str,
    /// The night since which it is open, or in which its last fix was verified.
    since: u64,
}

/// A time of the reference run, in nanoseconds.
#[derive(Serialize, JsonSchema)]
struct SlowdownReport {
    workload: String,
    /// The fault whose recovery is slower. Null for the duration of operations.
    fault: Option<String>,
    /// The longest time of the recent nights.
    before: u64,
    now: u64,
}

impl NightReport {
    pub(super) fn of(night: &Night<'_>, end: &CampaignEnd) -> NightReport {
        let tracked = |own: &Tracked<'_>| TrackedReport {
            id: own.id.to_string(),
            workload: own.workload.to_owned(),
            title: own.title.clone(),
            life: name(own.life),
            since: match own.life {
                Life::New | Life::Fixed => night.number,
                Life::Back(since) | Life::Open(since) | Life::StaysFixed(since) => since,
            },
        };
        let slowdown = |own: &Slowdown<'_>| SlowdownReport {
            workload: own.workload.to_owned(),
            fault: own.fault.clone(),
            before: own.before.0,
            now: own.now.0,
        };
        NightReport {
            number: night.number,
            headline: headline(night, end),
            findings: night.findings.iter().map(tracked).collect(),
            slowdowns: night.slowdowns.iter().map(slowdown).collect(),
            tried: night.tried,
            situations: night.total,
        }
    }
}

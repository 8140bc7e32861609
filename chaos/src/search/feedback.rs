//! What a run has reached, for the strategies that build on it.

use crate::check::{Status, foremost};
use crate::facts::Recorded;
use crate::facts::machine_log::{Feature, MachineLog, Sighting};
use crate::facts::notes::{AssertionKind, Note};
use crate::faults::before_drill;
use crate::finding::Case;
use crate::nemesis::PATTERN;
use crate::plan::Plan;
use crate::plan::script::Act;
use chaos_node::{Nanos, Rng};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The rarest features of a run that are kept. A campaign stores them, so that it can be resumed.
const MOST: usize = 200;

/// One sighting of each feature at each node. A child has only those after its new fault.
pub fn feedback(plan: &Plan, execution: &Recorded) -> Vec<Sighting> {
    let ready = execution.phases.ready.unwrap_or_default();
    let from = match plan.lineage.as_ref().and_then(|it| it.parent) {
        None => Some(ready),
        Some(_) => execution
            .faults
            .iter()
            .find(|it| it.index + 1 == plan.faults.len())
            .and_then(|it| it.applied),
    };
    let Some(from) = from.map(|from| from.saturating_sub(ready)) else { return Vec::new() };
    let assertions = Note::all(execution).filter_map(|(traced, note)| {
        let Note::Assertion(hit) = note else { return None };
        let is_rare =
            matches!(hit.assertion.kind, AssertionKind::Sometimes | AssertionKind::Reachable);
        let (feature, at) =
            (Feature::Assertion(hit.assertion.message), traced.time.saturating_sub(ready));
        (is_rare && hit.holds).then_some(Sighting {
            feature,
            node: traced.node,
            occurrence: 0,
            previous: None,
            at,
            count: 1,
        })
    });
    let mut all: BTreeMap<_, Vec<Sighting>> = BTreeMap::new();
    let sightings = MachineLog::of(execution).points.into_iter().chain(assertions);
    for it in sightings.filter(|it| from < it.at && it.at < plan.duration) {
        all.entry((it.node, it.feature.clone())).or_default().push(it);
    }
    let mut rng = Rng::stream(plan.id(), "feedback");
    let one = |same: Vec<Sighting>| {
        let any = rng.pick(&same)?.clone();
        Some(Sighting { count: same.last()?.count, ..any })
    };
    let mut kept: Vec<Sighting> = all.into_values().filter_map(one).collect();
    kept.sort_by_key(|it| (!it.feature.follows_truncation(), it.count));
    kept.truncate(MOST);
    kept
}

/// How far a run got with its part of the list. A campaign stores it, so that it can be resumed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// For each episode that began before the violation, whether its faults were injected, and at their I/O point.
    pub(super) episodes: Vec<bool>,
    pub(super) has_verdict: bool,
    pub(super) is_violated: bool,
    /// The name of the episode that showed the violation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_in: Option<String>,
    /// The result of [`values`](crate::experiment::values), if that followed the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) value_size: Option<u32>,
}

impl Progress {
    pub fn of(run: &Case, value_size: Option<u32>) -> Progress {
        let is_listed =
            run.plan.lineage.as_ref().is_some_and(|lineage| lineage.strategy == super::LIST);
        let has_verdict = is_listed && run.status() != Status::Unknown;
        let is_violated = has_verdict && run.status() == Status::Invalid;
        let episodes = if has_verdict { episodes(run) } else { Vec::new() };
        let acts = run.plan.script.iter().map(|step| &step.act);
        let names =
            acts.filter_map(|act| if let Act::Pattern { name } = act { Some(name) } else { None });
        let failed_in = if is_violated { names.take(episodes.len()).last().cloned() } else { None };
        Progress { episodes, has_verdict, is_violated, failed_in, value_size }
    }

    pub fn is_empty(&self) -> bool {
        *self == Progress::default()
    }
}

fn episodes(Case { plan, execution, outcomes, .. }: &Case) -> Vec<bool> {
    let seen = foremost(outcomes).and_then(|violation| violation.time);
    let begun = patterns_begun(execution, seen);
    // Each step of an episode injects one fault, so steps and records are in the same order.
    let mut records = before_drill(execution).iter();
    let mut episodes = Vec::new();
    for steps in
        plan.script.chunk_by(|_, next| !matches!(next.act, Act::Pattern { .. })).take(begun)
    {
        let count = steps.iter().filter(|step| matches!(step.act, Act::Inject { .. })).count();
        let own: Vec<_> = records.by_ref().take(count).collect();
        episodes.push(if steps.iter().any(|step| matches!(step.act, Act::Watch { .. })) {
            // Only a fault at a point was attempted before it was applied.
            own.iter().any(|record| record.applied > Some(record.attempted))
        } else {
            own.len() == count && own.iter().all(|record| record.applied.is_some())
        });
    }
    episodes
}

/// The number of patterns that began before a violation at this time.
pub(crate) fn patterns_begun(execution: &Recorded, seen: Option<Nanos>) -> usize {
    let marks = execution.trace.iter().filter(|traced| traced.observation.event() == PATTERN);
    marks.filter(|mark| seen.is_none_or(|seen| mark.time <= seen)).count()
}

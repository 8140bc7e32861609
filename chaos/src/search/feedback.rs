//! What a run has reached, for the strategies that build on it.

use crate::facts::Recorded;
use crate::facts::machine_log::{Feature, MachineLog, Sighting};
use crate::facts::notes::{AssertionKind, Note};
use crate::plan::Plan;
use chaos_node::Rng;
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

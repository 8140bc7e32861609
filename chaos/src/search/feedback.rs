//! What the search learns from a run: what it has reached, tried and cost.

use super::generators::random;
use super::scripts::actions::CLOSING_CRASH;
use super::state::State;
use super::{LIST, REFERENCE, Reference, SWEEP};
use crate::check::{Status, foremost};
use crate::client::padding;
use crate::diagnostic::Diagnostic;
use crate::experiment::vary::episodes_begun;
use crate::experiment::{Examined, Spent, backlog_pace};
use crate::facts::Recorded;
use crate::facts::machine_log::{Feature, MachineLog, Sighting};
use crate::facts::notes::EPISODE;
use crate::facts::notes::{AssertionKind, Note};
use crate::faults::{before_drill, outage, partition};
use crate::finding::{Case, Id};
use crate::limit::Limit;
use crate::plan::Plan;
use crate::plan::script::Act;
use crate::world::WorldKind;
use chaos_checker::EventType;
use chaos_node::{Nanos, Observation, Rng};
use chaos_property::ScriptEnd;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How many I/O points and assertions of a run are kept, the rarest first. A campaign stores them for `--resume`.
const MOST: usize = 200;

/// The I/O points and rare assertions that a run reached, once per node. A run that replays another with one more fault
/// counts only those after that fault. A run of an operator action counts only those before its closing crash.
pub fn feedback(plan: &Plan, execution: &Recorded) -> Vec<Sighting> {
    let ready = execution.phases.ready.unwrap_or_default();
    let from = match plan.id.lineage.as_ref().and_then(|it| it.parent) {
        None => Some(ready),
        Some(_) => before_drill(execution).last().and_then(|own| own.applied),
    };
    let Some(from) = from.map(|from| from.saturating_sub(ready)) else { return Vec::new() };
    let assertions = Note::all(execution).filter_map(|(traced, note)| {
        let Note::Assertion(hit) = note else { return None };
        let is_rare =
            matches!(hit.assertion.kind, AssertionKind::Sometimes | AssertionKind::Reachable);
        let (feature, at) =
            (Feature::Assertion(hit.assertion.message), traced.time.saturating_sub(ready));
        let sighting = Sighting { feature, node: traced.node, occurrence: 0, at, count: 1 };
        (is_rare && hit.holds).then_some(sighting)
    });
    let crash = execution.trace.iter().find(|traced| {
        matches!(&traced.observation, Observation::Note { topic, text } if topic == EPISODE && text == CLOSING_CRASH)
    });
    let until = crash.map_or(plan.schedule.duration, |traced| traced.time.saturating_sub(ready));
    let mut all: BTreeMap<_, Vec<Sighting>> = BTreeMap::new();
    let sightings = MachineLog::of(execution).points.into_iter().chain(assertions);
    for it in sightings.filter(|it| from < it.at && it.at < until) {
        all.entry((it.node, it.feature.clone())).or_default().push(it);
    }
    let mut rng = Rng::stream(plan.run_id(), "feedback");
    let one = |same: Vec<Sighting>| {
        let any = rng.pick(&same)?.clone();
        Some(Sighting { count: same.last()?.count, ..any })
    };
    let mut kept: Vec<Sighting> = all.into_values().filter_map(one).collect();
    kept.sort_by_key(|it| (!it.feature.follows_truncation(), it.count));
    kept.truncate(MOST);
    kept
}

pub struct RunResult {
    /// The plan of the run. Its client operations may be omitted, because the search does not read them.
    pub plan: Plan,
    /// The I/O points and assertions that the run reached ([`feedback`]), if the run is valid.
    pub reached: Vec<Sighting>,
    pub progress: Progress,
    pub failures: Vec<Id>,
}

/// What a run has tried and measured. A campaign stores it, so that it can be resumed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// The name of the generator that proposed the run. None if the search did not plan it.
    pub generator: Option<String>,
    /// The names of the fault scenarios that the run was to try.
    pub entries: Vec<String>,
    /// For each episode (one fault scenario in the script) that began before any violation: whether its faults were
    /// injected as planned. Empty if the run has no verdict.
    pub episodes: Vec<bool>,
    pub(super) is_violated: bool,
    /// The name of the fault scenario during which the violation appeared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_in: Option<String>,
    /// The largest value size that the program stores, if [`values`](crate::experiment::values) measured it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value_size: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) backlog_pace: Option<Nanos>,
    /// The cost of the run and of its re-executions.
    pub spent: Spent,
    /// The number of acknowledged writes.
    pub(super) writes: u64,
    /// The longest time for which a node was dead, paused or cut off.
    pub(super) outage: Nanos,
    /// The time from the end of the faults to the end of the run, if the run is valid.
    pub(super) recovery: Nanos,
    /// The limits of the system that the run exceeded. The other fields then describe its repetition with less.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) limits: Vec<Limit>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<Reference>,
}

impl Progress {
    /// Records what the run did. Call it with the original run, before any re-execution.
    pub fn measure(&mut self, Case { plan, execution, outcomes, .. }: &Case) {
        let seen = foremost(outcomes).and_then(|violation| violation.time);
        self.episodes = episodes(plan, execution, seen);
        self.backlog_pace = backlog_pace(plan, execution);
        // If the script passed all its health checks, any of its fault scenarios may have caused the violation.
        let is_ambiguous = self.entries.len() > 1
            && execution.script == Some(ScriptEnd::Passed)
            && seen.is_none_or(|seen| Some(seen) > execution.phases.healed);
        match plan.id.lineage.as_ref().map(|lineage| &*lineage.strategy) {
            // The replay of a saved plan takes the place of a random run, whose entries it does not try.
            Some(LIST | SWEEP) if self.generator.as_deref() == Some(random::NAME) => {}
            Some(LIST | SWEEP) if !is_ambiguous => {
                self.failed_in = self.entries.iter().take(self.episodes.len()).next_back().cloned();
            }
            Some(REFERENCE) => self.reference = Some(Reference::of(plan, execution)),
            Some(SWEEP) if seen.is_some() && plan.exact.boot.is_some() => self.episodes.clear(),
            _ => {}
        }
        let is_write = |f: &str| plan.load.write.as_deref() == Some(f) || padding::stores_value(f);
        let writes = execution.history.iter().filter(|event| is_write(&event.f));
        self.writes = writes.filter(|event| event.kind == EventType::Ok).count() as u64;
        let outages = before_drill(execution).iter().filter_map(|fault| {
            let is_outage = outage(fault).is_some() || fault.kind == partition::KIND.name;
            is_outage.then_some(fault.ended?.saturating_sub(fault.applied?))
        });
        self.outage = outages.max().unwrap_or_default();
        self.recovery = execution
            .phases
            .healed
            .map_or(Nanos::ZERO, |healed| execution.phases.end.saturating_sub(healed));
    }

    /// Measures the repetition with less instead of the run, if the run has exceeded a limit of the system.
    pub fn limited(&mut self, Examined { case, diagnostics, .. }: &Examined) {
        for diagnostic in diagnostics {
            if let Diagnostic::LimitFound { limit } = diagnostic {
                self.limits.push(limit.clone());
            }
        }
        if !self.limits.is_empty() {
            self.measure(case);
        }
    }

    /// Records the final verdict of the run, after controls and other re-executions.
    pub fn conclude(&mut self, verdict: Status, spent: Spent) {
        let verdict = if spent.is_repetition { Status::Invalid } else { verdict };
        if verdict != Status::Valid {
            self.recovery = Nanos::ZERO;
        }
        (self.is_violated, self.spent) = (verdict == Status::Invalid, spent);
        if !self.is_violated {
            self.failed_in = None;
        }
        if verdict == Status::Unknown {
            (self.episodes, self.writes, self.outage) = Default::default();
        }
    }

    pub fn is_empty(&self) -> bool {
        *self == Progress::default()
    }
}

fn episodes(plan: &Plan, execution: &Recorded, seen: Option<Nanos>) -> Vec<bool> {
    if plan.script().is_empty() {
        // A plan of the search had to inject its last fault. A randomly sampled plan has no fault that it must inject.
        let last = before_drill(execution).last().filter(|_| plan.id.lineage.is_some());
        return vec![last.is_none_or(|record| record.applied.is_some())];
    }
    let begun = episodes_begun(execution, seen);
    // Each `Inject` step leaves one fault record, so steps and records are in the same order.
    let mut records = before_drill(execution).iter();
    let mut episodes = Vec::new();
    for steps in
        plan.script().chunk_by(|_, next| !matches!(next.act, Act::Episode { .. })).take(begun)
    {
        let count = steps.iter().filter(|step| matches!(step.act, Act::Inject { .. })).count();
        let own: Vec<_> = records.by_ref().take(count).collect();
        episodes.push(if steps.iter().any(|step| matches!(step.act, Act::Watch { .. })) {
            // A fault that waited for its I/O point was applied later than attempted. Otherwise the point was missed.
            own.iter().any(|record| record.applied > Some(record.attempted))
        } else {
            own.len() == count && own.iter().all(|record| record.applied.is_some())
        });
    }
    episodes
}

/// Estimates a run's cost as its milliseconds in real time. All simulated runs get the same cost.
pub(super) fn estimate(state: &State, plan: Option<&Plan>) -> u64 {
    // The assumed duration of a boot, a restart or a failover.
    let reaction = Nanos::from_secs(1);
    let time = match plan {
        _ if state.world == WorldKind::Sim => Nanos::ZERO,
        None => state.workload.duration,
        Some(plan) if plan.script().is_empty() => plan.schedule.duration,
        Some(plan) => {
            let times = plan.script().iter().map(|step| match &step.act {
                Act::Wait { time } if !step.scaled => *time,
                Act::Inject { .. } => reaction / 2,
                act => Nanos::from_millis(act.operations().len() as u64),
            });
            times.sum()
        }
    };
    (reaction + time).as_millis()
}

//! A child run replays an earlier run (its parent) up to a rare I/O point or assertion, and adds a fault there.
//!
//! Children are used at assertions, and at I/O points for which no script can wait. `-n auto` runs one child for each
//! that a parentless run reached. A child can be a parent too, which puts a fault inside the recovery from another.
//!
//! A child's timing drifts once it has read its new fault, so the fault waits for the n-th occurrence of its point.

use super::points::{self, MAX_CLASSES};
use super::{Proposal, ending};
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::disk::DiskTrouble;
use crate::faults::{Fault, NodeSpec};
use crate::plan::{Io, IoPoint, Moment, Plan, PlannedFault};
use crate::search::RunResult;
use crate::search::allowed::{self, Allowed};
use crate::search::ledger::{EntryId, RUN};
use crate::search::listed::role_of;
use crate::search::state::{Key, State};
use crate::workload::{Workload, draw};
use crate::world::WorldKind;
use chaos_node::{Nanos, Rng};
use std::collections::BTreeMap;
use std::sync::Arc;

const NAME: &str = "child";
/// The maximum number of faults at I/O points in one plan.
const DEEPEST: usize = 4;
/// How many runs are kept, for each I/O point or assertion, to be replayed with a fault there.
const PARENTS: usize = 6;
/// How far the timing of a replay with an added fault may drift from the original run.
const DRIFT: Nanos = Nanos::from_millis(50);
/// One in this many child runs ends with reads at every node and a restart, to reveal damage.
const ENDINGS: u64 = 4;

pub(super) struct Children {
    allowed: Vec<Allowed>,
    /// For each I/O point or assertion, the runs that have reached it, the newest last.
    parents: BTreeMap<Key, Vec<(Arc<Plan>, Sighting)>>,
    choices: Vec<Choice>,
}

/// A fault that is worth injecting at one I/O point or assertion.
struct Choice {
    key: Key,
    /// An index into [`Children::allowed`].
    fault: usize,
    tries: u64,
    entry: Option<EntryId>,
}

impl Children {
    /// `None` outside deterministic mode, or if the workload allows the search no fault.
    pub(super) fn new(state: &State) -> Option<Children> {
        let (allowed, (parents, choices)) = (allowed::all(&state.workload), Default::default());
        (state.world == WorldKind::Exact && !allowed.is_empty()).then_some(Children {
            allowed,
            parents,
            choices,
        })
    }

    pub(super) fn has_pending(&self, state: &State) -> bool {
        self.choices.iter().filter_map(|choice| choice.entry).any(|id| state.ledger.is_pending(id))
    }

    pub(super) fn observe(&mut self, state: &mut State, result: &RunResult) {
        let plan = &result.plan;
        let depth =
            plan.faults().iter().filter(|it| matches!(it.when, Moment::Point { .. })).count();
        // After a backlog the search lowers the request rate, so a replay would not have the load of this run.
        let is_unsuitable = result.progress.backlog_pace.is_some() || plan.has_startup_faults();
        if depth >= DEEPEST || is_unsuitable || plan.has_generated_steps() {
            return;
        }
        let plan = Arc::new(plan.clone());
        let has_scripts = points::applies(state);
        for sighting in &result.reached {
            if has_scripts && matches!(sighting.feature, Feature::Point(_)) {
                continue;
            }
            let key = (role_of(&state.workload, sighting.node), sighting.feature.clone());
            if !self.parents.contains_key(&key) {
                self.add(state, &key, sighting, depth);
            }
            let parents = self.parents.entry(key).or_default();
            parents.push((plan.clone(), sighting.clone()));
            parents.drain(..parents.len().saturating_sub(PARENTS));
        }
    }

    /// Prefers rare I/O points, and those after a truncation: a file rewritten in place seldom survives a crash.
    pub(super) fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let pending = |choice: &Choice| choice.entry.filter(|id| state.ledger.is_pending(*id));
        let (index, choice) = self.choices.iter().enumerate().min_by_key(|(_, choice)| {
            let Choice { key, tries, .. } = choice;
            (pending(choice).is_none(), tries, !key.1.follows_truncation(), state.reached[key])
        })?;
        let (entry, rng) = (pending(choice), &mut Rng::stream(seed, NAME));
        let (plan, parent) = self.plan(&state.workload, choice, rng).unzip();
        self.choices[index].tries += 1;
        Some(Proposal { parent, ..Proposal::new(NAME, plan, entry) })
    }

    /// Adds the faults to try at a newly reached I/O point or assertion. At most the first goes on the to-do list.
    fn add(&mut self, state: &mut State, key: &Key, sighting: &Sighting, depth: usize) {
        let mut moment = match &key.1 {
            _ if depth > 0 || self.parents.len() >= MAX_CLASSES => None,
            Feature::Point(point) => Some(point.to_string()),
            Feature::Assertion(message) => Some(format!("at the assertion `{message}`")),
        };
        for (fault, allowed) in self.allowed.iter().enumerate() {
            if !forms(&state.workload, allowed, sighting, false).is_empty() {
                let name = moment.take().map(|moment| format!("{} {moment}", allowed.source.kind));
                let entry = name.map(|name| state.ledger.add(points::NAME, name, RUN));
                self.choices.push(Choice { key: key.clone(), fault, tries: 0, entry });
            }
        }
    }

    /// Replays a run that reached the chosen point early, with the chosen fault there. Also returns that run's id.
    fn plan(&self, workload: &Workload, choice: &Choice, rng: &mut Rng) -> Option<(Plan, u64)> {
        let parents = (0..2).filter_map(|_| rng.pick(&self.parents[&choice.key]));
        let (parent, sighting) = parents.min_by_key(|(_, sighting)| sighting.at)?.clone();
        let allowed @ Allowed { source, .. } = &self.allowed[choice.fault];
        let faults = forms(workload, allowed, &sighting, rng.below(5) == 0);
        let is_urgent = choice.tries == 0 && sighting.feature.follows_truncation();
        // A system may tolerate faults only as far apart as its workload says.
        let is_recent = |it: &PlannedFault| {
            it.fault.kind() == source.kind
                && (it.at..it.at + source.every / 4).contains(&sighting.at)
        };
        if !source.has_default_interval && parent.faults().iter().any(is_recent) {
            return None;
        }
        let tenths =
            if source.has_default_length && !is_urgent { *rng.pick(&[1, 10, 30])? } else { 10 };
        let lasts = source.lasts * tenths * rng.within(50..=150) / 1000;
        let (lead, when) = match sighting.feature {
            Feature::Point(point) => {
                let point = IoPoint { occurrence: sighting.occurrence, ..point };
                (DRIFT.min(sighting.at), Moment::Point { node: sighting.node, point })
            }
            Feature::Assertion(_) => (Nanos::ZERO, Moment::Anytime),
        };
        let (fault, draw) = (rng.pick(&faults)?.clone(), rng.next_u64());
        let fault = PlannedFault { at: sighting.at - lead, when, lasts: lead + lasts, fault, draw };
        let mut plan = child(workload, &parent, fault, sighting.at);
        let wants_ending = is_urgent || rng.below(ENDINGS) == 0;
        if wants_ending && ending::suits(&plan) && workload.calm == Nanos::ZERO {
            let mut all = self.allowed.iter().flat_map(|it| it.on(NodeSpec::All));
            let restart = all.find(|fault| matches!(fault, Fault::Kill(_)));
            ending::add(&mut plan, sighting.at + DRIFT, restart);
        }
        Some((plan, parent.run_id()))
    }
}

/// The variants of a fault that are worth injecting at `at`, aimed at the node that got there or at all nodes.
fn forms(workload: &Workload, allowed: &Allowed, at: &Sighting, prefers_all: bool) -> Vec<Fault> {
    let [one, all] = [NodeSpec::Node(at.node), NodeSpec::All].map(|victims| allowed.on(victims));
    let mut faults = if one.is_empty() || (prefers_all && !all.is_empty()) { all } else { one };
    faults.retain(|fault| matters(fault, &at.feature, workload.nodes));
    faults
}

/// A plan that equals `parent` up to `time`, and injects only `fault` after that.
fn child(workload: &Workload, parent: &Plan, fault: PlannedFault, time: Nanos) -> Plan {
    let mut faults: Vec<_> =
        parent.faults().iter().filter(|it| it.at < time).cloned().chain([fault]).collect();
    let mut workload = draw::choose(workload, parent.id.seed);
    let usual = workload.duration;
    // The parent's faults may be long, so end them at most one usual run duration after `time`.
    let healed = faults.iter().map(|it| (it.at + it.lasts).min(time + usual)).max().unwrap_or(time);
    faults.iter_mut().for_each(|it| it.lasts = it.lasts.min(healed - it.at));
    let mut end = healed + DRIFT + usual / 5 + workload.calm;
    if !ending::writes_in_baseline(parent) {
        end = end.max(usual);
    }
    workload.duration = parent.schedule.duration.max(end);
    let mut plan = draw::with_faults(&workload, parent.id.seed, faults);
    plan.load.clients.iter_mut().for_each(|client| client.operations.retain(|it| it.at < end));
    plan.baseline.values_above = plan.baseline.values_above.max(parent.baseline.values_above);
    plan.schedule.start.observe = parent.schedule.start.observe;
    let mut machine = parent.exact.machine.clone();
    machine.iter_mut().for_each(|machine| machine.loops = None);
    plan.with_duration(end).edited(|new| {
        new.exact.boot = parent.exact.boot.clone();
        new.exact.machine = machine;
    })
}

/// Whether a fault is worth injecting at this I/O point or assertion, and is not covered by a neighbouring point.
pub(super) fn matters(fault: &Fault, feature: &Feature, nodes: u16) -> bool {
    let Feature::Point(point) = feature else { return fault.silences() };
    let (after, before) = (point.after.as_ref().map(|it| it.io), point.before.io);
    match fault {
        Fault::Kill(_) => !matches!(after, None | Some(Io::Sync)),
        Fault::PowerCut(_) => after.is_some(),
        Fault::Pause(_) | Fault::Partition(_) => before == Io::Send && nodes > 1,
        Fault::Disk(disk) if disk.trouble == DiskTrouble::Broken => before == Io::Sync,
        Fault::Disk(disk) if disk.trouble == DiskTrouble::Full => {
            matches!(before, Io::Write | Io::Resize)
        }
        _ => false,
    }
}

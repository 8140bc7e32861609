//! Children: a run repeats an earlier one up to something rare, and has one more fault exactly there.
//!
//! A crash window between two system calls lasts microseconds, so a random time does not hit it. A child can be a
//! parent, which puts a fault inside the recovery from another. Random seeds are better where windows are wide, so
//! they keep as many runs. That is more time, because a child ends soon after its fault.

use super::allowed::{self, Allowed};
use super::{Slot, Strategy, ending};
use crate::faults::disk::DiskTrouble;
use crate::faults::{Fault, NodeSpec};
use crate::machine_log::{Feature, Sighting};
use crate::plan::{Io, Moment, Plan, PlannedFault};
use crate::workload::{Workload, draw};
use crate::world::WorldKind;
use chaos_node::{Nanos, NodeId, Rng};
use std::collections::BTreeMap;
use std::sync::Arc;

const NAME: &str = "child";
/// The most faults at points in one plan.
const DEEPEST: usize = 4;
const MOST_FEATURES: usize = 5000;
/// The runs that are kept for each feature.
const PARENTS: usize = 6;
/// How much the times of a child may differ from those of its parent.
const DRIFT: Nanos = Nanos::from_millis(50);
/// One child in so many has the ending that reveals damage.
const ENDINGS: u64 = 4;

struct Children {
    workload: Workload,
    allowed: Vec<Allowed>,
    shares_with_patterns: bool,
    /// By the first node of a role.
    archive: BTreeMap<(NodeId, Feature), Entry>,
}

#[derive(Default)]
struct Entry {
    /// About how often it was reached.
    seen: u64,
    /// The newest last. Their plans have no clients.
    parents: Vec<(Arc<Plan>, Sighting)>,
    /// How often each allowed fault that matters here was tried, by its index.
    tried: BTreeMap<usize, u64>,
}

pub(super) fn open(workload: &Workload, world: WorldKind) -> Option<Box<dyn Strategy>> {
    let allowed = allowed::all(workload);
    (world == WorldKind::Exact && !allowed.is_empty()).then(|| {
        Box::new(Children {
            workload: workload.clone(),
            allowed,
            shares_with_patterns: super::patterns::exist(workload, world),
            archive: BTreeMap::new(),
        }) as _
    })
}

impl Strategy for Children {
    fn name(&self) -> &'static str {
        NAME
    }

    fn claims(&self, slot: Slot) -> bool {
        if self.shares_with_patterns { slot.index % 4 == 2 } else { slot.index % 2 == 1 }
    }

    fn observes(&self) -> bool {
        true
    }

    fn observe(&mut self, plan: &Plan, reached: &[Sighting]) {
        let depth = plan.faults.iter().filter(|it| matches!(it.when, Moment::Point { .. })).count();
        if depth >= DEEPEST || plan.has_startup_faults() || plan.has_patterns() {
            return;
        }
        let plan = Arc::new(plan.clone());
        for sighting in reached.iter().filter(|it| (1..=plan.nodes).contains(&it.node.0)) {
            let replica = plan
                .target
                .server
                .as_ref()
                .map_or(sighting.node.0, |it| it.replica_of(sighting.node));
            let key = (NodeId(sighting.node.0 + 1 - replica), sighting.feature.clone());
            if self.archive.len() < MOST_FEATURES && !self.archive.contains_key(&key) {
                let matters = |index: &usize| !self.faults(*index, sighting, false).is_empty();
                let tried =
                    (0..self.allowed.len()).filter(matters).map(|index| (index, 0)).collect();
                self.archive.insert(key.clone(), Entry { tried, ..Entry::default() });
            }
            let Some(entry) = self.archive.get_mut(&key) else { continue };
            entry.seen += sighting.count;
            entry.parents.push((plan.clone(), sighting.clone()));
            entry.parents.drain(..entry.parents.len().saturating_sub(PARENTS));
        }
    }

    fn propose(&mut self, slot: Slot) -> Option<(Plan, Option<u64>)> {
        let rng = &mut Rng::stream(slot.seed, NAME);
        let (parent, sighting, index) = self.pick(rng)?;
        let (source, faults) =
            (&self.allowed[index].source, self.faults(index, &sighting, rng.below(5) == 0));
        // A system may tolerate faults only as far apart as its workload says.
        let is_recent = |it: &PlannedFault| {
            it.fault.kind() == source.kind
                && (it.at..it.at + source.every / 4).contains(&sighting.at)
        };
        if !source.has_default_interval && parent.faults.iter().any(is_recent) {
            return None;
        }
        let tenths = if source.has_default_length { *rng.pick(&[1, 10, 30])? } else { 10 };
        let (at, when) = match sighting.feature {
            Feature::Point(point) => {
                let lead = DRIFT.min(sighting.at.saturating_sub(sighting.previous) / 2);
                (sighting.at - lead, Moment::Point { node: sighting.node, point })
            }
            Feature::Assertion(_) => (sighting.at, Moment::Anytime),
        };
        let lasts = source.lasts * tenths * rng.within(50..=150) / 1000;
        let fault = PlannedFault {
            at,
            when,
            lasts,
            fault: rng.pick(&faults)?.clone(),
            draw: rng.next_u64(),
        };
        let mut plan = self.child(&parent, fault, sighting.at);
        if rng.below(ENDINGS) == 0 && ending::suits(&plan) && self.workload.calm == Nanos::ZERO {
            let mut all = self.allowed.iter().flat_map(|it| it.on(NodeSpec::All));
            ending::add(
                &mut plan,
                sighting.at + DRIFT,
                all.find(|it| matches!(it, Fault::Kill(_))),
            );
        }
        Some((plan, Some(parent.id())))
    }
}

impl Children {
    /// A rare feature with a fault that was seldom tried there, and a run that reached it early.
    fn pick(&mut self, rng: &mut Rng) -> Option<(Arc<Plan>, Sighting, usize)> {
        let choices = self.archive.iter().flat_map(|(key, entry)| {
            let weight = |tried: u64| {
                (1 << 40) / (1 + tried.min(100)).pow(4) / entry.seen.max(1).isqrt() + 1
            };
            entry.tried.iter().map(move |(index, tried)| (key, *index, weight(*tried)))
        });
        let mut left = rng.below(choices.clone().map(|it| it.2).sum::<u64>().max(1));
        let mut choices = choices;
        let (key, index, _) = choices
            .find(|(.., weight)| left.checked_sub(*weight).map(|rest| left = rest).is_none())?;
        let key = key.clone();
        let entry = self.archive.get_mut(&key)?;
        *entry.tried.get_mut(&index)? += 1;
        let (plan, sighting) =
            (0..2).filter_map(|_| rng.pick(&entry.parents)).min_by_key(|it| it.1.at)?.clone();
        Some((plan, sighting, index))
    }

    /// The forms of an allowed fault that matter at a sighting: for its node or for all, whichever is allowed.
    fn faults(&self, index: usize, sighting: &Sighting, prefers_all: bool) -> Vec<Fault> {
        let [one, all] =
            [NodeSpec::Node(sighting.node), NodeSpec::All].map(|it| self.allowed[index].on(it));
        let mut faults = if one.is_empty() || (prefers_all && !all.is_empty()) { all } else { one };
        faults.retain(|fault| matters(fault, &sighting.feature, self.workload.nodes));
        faults
    }

    /// The parent up to this time, and then only this fault.
    fn child(&self, parent: &Plan, fault: PlannedFault, time: Nanos) -> Plan {
        let mut faults: Vec<_> =
            parent.faults.iter().filter(|it| it.at < time).cloned().chain([fault]).collect();
        let mut workload = draw::choose(&self.workload, parent.seed);
        let usual = workload.duration;
        // Earlier faults may be long.
        let healed =
            faults.iter().map(|it| (it.at + it.lasts).min(time + usual)).max().unwrap_or(time);
        faults.iter_mut().for_each(|it| it.lasts = it.lasts.min(healed - it.at));
        let mut end = healed + DRIFT + usual / 5 + workload.calm;
        if !ending::writes_in_baseline(parent) {
            end = end.max(usual);
        }
        workload.duration = parent.duration.max(end);
        let mut plan = draw::with_faults(&workload, parent.seed, faults);
        plan.clients.iter_mut().for_each(|client| client.operations.retain(|it| it.at < end));
        plan.baseline.values_above = plan.baseline.values_above.max(parent.baseline.values_above);
        plan.baseline.observe = parent.baseline.observe;
        let mut machine = parent.machine.clone();
        machine.iter_mut().for_each(|machine| machine.loops = None);
        Plan { duration: end, boot: parent.boot.clone(), machine, ..plan }
    }
}

/// False if the fault does about the same at a neighbouring point.
fn matters(fault: &Fault, feature: &Feature, nodes: u16) -> bool {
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

//! Children: a run repeats an earlier one up to something rare, and has one more fault exactly there.
//!
//! A crash window between two system calls lasts microseconds, so a random time does not hit it. A child can be a
//! parent, which puts a fault inside the recovery from another. Random seeds are better where windows are wide, so
//! they keep as many runs. That is more time, because a child ends soon after its fault.
//!
//! The times of a child drift once it has read its new fault. So the fault names the occurrence of its point.

use super::allowed::{self, Allowed};
use super::rotation::{Rotation, Share};
use super::{Slot, Strategy, ending};
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::disk::DiskTrouble;
use crate::faults::{Fault, NodeSpec, kill};
use crate::plan::{Io, IoPoint, Moment, Plan, PlannedFault};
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

/// The node is the first of its role.
type Key = (NodeId, Feature);

struct Children {
    workload: Workload,
    allowed: Vec<Allowed>,
    rotation: Rotation,
    archive: BTreeMap<Key, Entry>,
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
            rotation: Rotation::of(workload, world),
            archive: BTreeMap::new(),
        }) as _
    })
}

impl Strategy for Children {
    fn name(&self) -> &'static str {
        NAME
    }

    fn claims(&self, slot: Slot) -> bool {
        self.rotation.share(slot.index) == Share::Child
    }

    fn observes(&self) -> bool {
        true
    }

    fn observe(&mut self, plan: &Plan, reached: &[Sighting]) {
        let depth = plan.faults.iter().filter(|it| matches!(it.when, Moment::Point { .. })).count();
        if depth >= DEEPEST || plan.has_startup_faults() || plan.has_generated_steps() {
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
        let urgent = self.untried_truncation();
        let is_urgent = urgent.is_some();
        let (key, index) = urgent.or_else(|| self.pick(rng))?;
        let (parent, sighting) = self.attempt(&key, index, rng)?;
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
        let tenths =
            if source.has_default_length && !is_urgent { *rng.pick(&[1, 10, 30])? } else { 10 };
        let lasts = source.lasts * tenths * rng.within(50..=150) / 1000;
        let (at, when, lasts) = match sighting.feature {
            Feature::Point(point) => {
                let point = IoPoint { occurrence: sighting.occurrence, ..point };
                let when = Moment::Point { node: sighting.node, point };
                if let Some(previous) = sighting.previous {
                    (sighting.at - DRIFT.min(sighting.at.saturating_sub(previous) / 2), when, lasts)
                } else {
                    let lead = DRIFT.min(sighting.at);
                    (sighting.at - lead, when, lead + lasts)
                }
            }
            Feature::Assertion(_) => (sighting.at, Moment::Anytime, lasts),
        };
        let fault = PlannedFault {
            at,
            when,
            lasts,
            fault: rng.pick(&faults)?.clone(),
            draw: rng.next_u64(),
        };
        let mut plan = self.child(&parent, fault, sighting.at);
        let wants_ending = is_urgent || rng.below(ENDINGS) == 0;
        if wants_ending && ending::suits(&plan) && self.workload.calm == Nanos::ZERO {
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
    /// A truncation that no kill has followed yet. It goes first however frequent it is, because a file that is rewritten
    /// in place seldom survives that.
    fn untried_truncation(&self) -> Option<(Key, usize)> {
        let is_kill = |index: usize| self.allowed[index].source.kind == kill::KIND.name;
        self.archive.iter().filter(|(key, _)| key.1.follows_truncation()).find_map(
            |(key, entry)| {
                let (index, tried) = entry.tried.iter().find(|(index, _)| is_kill(**index))?;
                (*tried == 0).then(|| (key.clone(), *index))
            },
        )
    }

    /// A rare feature with a fault that was seldom tried there.
    fn pick(&self, rng: &mut Rng) -> Option<(Key, usize)> {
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
        Some((key.clone(), index))
    }

    /// Counts a try of this fault, and returns a run that reached the feature early.
    fn attempt(&mut self, key: &Key, index: usize, rng: &mut Rng) -> Option<(Arc<Plan>, Sighting)> {
        let entry = self.archive.get_mut(key)?;
        *entry.tried.get_mut(&index)? += 1;
        (0..2).filter_map(|_| rng.pick(&entry.parents)).min_by_key(|it| it.1.at).cloned()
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

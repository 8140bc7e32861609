//! Makes a plan of some parts of a case.
//!
//! Without the other parts, clients would be earlier and at other nodes, and another node would lead. So each operation
//! gets the time and the node at which it happened, and nodes swap names so that they keep their roles. After passes,
//! random variations give luck a chance. One that makes the failure likelier is found sooner, and then stays.

use super::parts::{Case, Id, Part, What};
use super::{races, uniform};
use crate::experiment::vary::{Fork, reschedule};
use crate::faults::partition::Partition;
use crate::faults::{Between, Fault, NodeSpec, View, no_limits};
use crate::nemesis::Nemesis;
use crate::plan::{ClientPlan, Moment, Plan, PlannedFault, PlannedOperation, Size};
use crate::shrink::{operations, time};
use chaos_node::{Nanos, NodeId, Rng};
use chaos_property::FaultRecord;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// So much of an idle time stays when it is removed.
pub(super) const IDLE: Nanos = Nanos::from_millis(200);
/// How long a candidate continues after its last part, which may take longer than it did.
pub(super) const MARGIN: Nanos = Nanos::from_millis(200);
/// An operation that began at most so much later than planned keeps its time, so that more of the run stays the same.
const PUNCTUAL: Nanos = Nanos::from_millis(1);
/// A boot is costly and may have another leader, so others are tried only after so many passes, each for some trials.
const PASSES_BEFORE_BOOT: usize = 32;
/// How many seeds are tried for a fault to hit the wanted nodes.
const DRAWS: usize = 64;

pub(super) struct Candidate {
    pub(super) plan: Plan,
    /// Those of its faults, and of the operations of one client after the other.
    pub(super) ids: Vec<Id>,
    /// The shortcuts that it does not take.
    left: Vec<Id>,
}

impl Candidate {
    pub(super) fn whole(plan: Plan) -> Candidate {
        let operations = plan.clients.iter().map(|client| client.operations.len()).sum();
        let ids = (0..plan.faults.len()).map(Id::Fault).chain((0..operations).map(Id::Operation));
        Candidate { ids: ids.collect(), plan, left: Id::SHORTCUTS.to_vec() }
    }

    /// The case up to its violation. None if nothing comes after that.
    pub(super) fn cut(case: &Case) -> Option<Candidate> {
        let end = (case.seen + PUNCTUAL).min(case.plan.duration);
        let is_before = |part: &&Part| match part.what {
            What::Fault { place, .. } => case.plan.faults[place].at < end,
            What::Operation { client, place, .. } => {
                case.plan.clients[client].operations[place].at < end
            }
            What::Shortcut => false,
        };
        let ids: Vec<Id> = case.parts.iter().filter(is_before).map(|part| part.id).collect();
        let is_smaller = ids.len() + Id::SHORTCUTS.len() < case.parts.len();
        is_smaller.then(|| Candidate {
            plan: crate::experiment::vary::until(&case.plan, end),
            ids,
            left: Id::SHORTCUTS.to_vec(),
        })
    }

    /// The parts that are `kept`, after so many passes.
    pub(super) fn of(case: &Case, kept: &BTreeSet<Id>, passes: usize, rng: &mut Rng) -> Candidate {
        let variation = Variation::after(passes, rng);
        let parts = case
            .parts
            .iter()
            .filter(|it| kept.contains(&it.id) && !matches!(it.what, What::Shortcut));
        let parts: Vec<&Part> = parts.collect();
        let mut builder = Builder { case, swap: Swap::of(case, &parts), variation, rng };
        let mut plan = Plan { clients: Vec::new(), faults: Vec::new(), ..case.plan.clone() };
        let mut draft = builder.draft(&plan, &parts);
        if variation.cleared || variation.chained || variation.aimed {
            races::clear(case, &mut draft);
        }
        if variation.chained {
            races::chain(case, &mut draft);
        }
        if variation.aimed {
            let size = Size::of(&case.plan);
            races::aim(case, &mut draft, !size.is_readable() && size.operations > parts.len(), rng);
        }
        if !kept.contains(&Id::Drill) {
            (plan.drill, plan.tour) = (Vec::new(), Vec::new());
        }
        plan.clients = vec![ClientPlan { operations: Vec::new() }; case.plan.clients.len()];
        let ids = draft.write(&mut plan, case, kept);
        let left = Id::SHORTCUTS.into_iter().filter(|id| kept.contains(id)).collect();
        Candidate { plan, ids, left }.varied(variation, rng)
    }

    fn varied(mut self, variation: Variation, rng: &mut Rng) -> Candidate {
        if !variation.reads_all {
            self.plan = operations::without_unused_keys(&self.plan);
        }
        if variation.seed {
            self.plan.seed = rng.below(1_000_000);
        }
        if let (Some(boot), Some(number)) = (&mut self.plan.boot, variation.boot) {
            boot.seed = Rng::stream(boot.seed, &format!("boot {number}")).below(1_000_000);
        }
        if variation.noise {
            self.vary_noise(rng);
        }
        self
    }

    pub(super) fn kept(&self) -> BTreeSet<Id> {
        self.ids.iter().chain(&self.left).copied().collect()
    }

    /// Changes the noise from the start, or from one of the parts on. That keeps the luck of the run before it.
    pub(super) fn vary_noise(&mut self, rng: &mut Rng) {
        let moments: Vec<Nanos> = time::moments(&self.plan).into_iter().collect();
        let at = rng.pick(&moments).copied().filter(|_| rng.below(2) == 0).unwrap_or_default();
        self.plan = reschedule(self.plan.clone(), Fork::At(at, None), rng.below(1_000_000));
    }
}

/// The parts of a candidate, in the time of its case.
#[derive(Default)]
pub(super) struct Draft {
    pub(super) faults: Vec<DraftFault>,
    pub(super) operations: Vec<DraftOperation>,
}

pub(super) struct DraftFault {
    pub(super) id: Id,
    pub(super) planned: PlannedFault,
    /// Until when it is expected to matter.
    pub(super) end: Nanos,
    /// What it did, in the words of its record.
    pub(super) what: Option<String>,
}

pub(super) struct DraftOperation {
    pub(super) id: Id,
    pub(super) client: usize,
    pub(super) planned: PlannedOperation,
    pub(super) end: Nanos,
}

impl Draft {
    /// Adds the parts to a plan that has none, without the idle times that are not `kept`. Returns their ids.
    fn write(mut self, plan: &mut Plan, case: &Case, kept: &BTreeSet<Id>) -> Vec<Id> {
        self.faults.sort_by_key(|it| (it.planned.at, Reverse(it.planned.lasts)));
        self.faults.dedup_by(|later, fault| fault.covers(later));
        self.operations.sort_by_key(|it| (it.client, it.planned.at));
        let faults = self.faults.iter().map(|it| (it.planned.at, it.end));
        let operations = self.operations.iter().map(|it| (it.planned.at, it.end));
        let clock = Clock::of(faults.chain(operations).collect(), case, kept);
        let mut ids = Vec::new();
        for DraftFault { id, planned, .. } in self.faults {
            let at = clock.time(planned.at);
            ids.push(id);
            plan.faults.push(PlannedFault {
                at,
                lasts: planned.lasts.min(clock.end - at),
                ..planned
            });
        }
        for DraftOperation { id, client, planned, .. } in self.operations {
            ids.push(id);
            let at = clock.time(planned.at);
            plan.clients[client].operations.push(PlannedOperation { at, ..planned });
        }
        plan.duration = clock.end;
        plan.noise.iter_mut().for_each(|noise| noise.at = clock.time(noise.at));
        ids
    }
}

impl DraftFault {
    /// Whether it does all that a later one does.
    fn covers(&self, later: &DraftFault) -> bool {
        let (own, other) = (&self.planned, &later.planned);
        (own.when == Moment::Anytime && other.when == Moment::Anytime)
            && (self.what.is_some() && self.what == later.what && own.fault == other.fault)
            && other.at + other.lasts <= own.at + own.lasts + PUNCTUAL * 5
    }
}

/// How a candidate differs from what happened.
#[derive(Clone, Copy)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
struct Variation {
    noise: bool,
    /// Also changes how long messages and system calls take.
    seed: bool,
    /// The number of another boot, in which programs choose other seeds for their own random numbers.
    boot: Option<usize>,
    /// Faults hit the same nodes with other random numbers: a power cut loses other sectors.
    draws: bool,
    /// Faults come when they came, and wait for no event.
    on_time: bool,
    /// A fault also takes the time of those like it that it overlapped.
    merged: bool,
    longer: bool,
    /// Operations begin later. They may have waited for others, or have tried other nodes first.
    later: bool,
    earlier: bool,
    /// See [`races`].
    cleared: bool,
    chained: bool,
    aimed: bool,
    /// Keys that no operation names are read at the end, too.
    reads_all: bool,
}

impl Variation {
    fn after(passes: usize, rng: &mut Rng) -> Variation {
        let boldness = (passes as f64 / 6.0).min(1.0);
        let mut is = |share: f64| uniform(rng) < share * boldness;
        Variation {
            noise: is(0.5),
            seed: is(0.25),
            boot: (passes >= PASSES_BEFORE_BOOT && passes % 8 >= 4).then_some(passes / 8),
            draws: is(0.3),
            on_time: is(0.5),
            merged: !is(0.5),
            longer: is(0.15),
            later: is(0.25),
            earlier: is(0.1),
            cleared: is(0.2),
            chained: is(0.2),
            aimed: is(0.3),
            reads_all: is(0.05),
        }
    }
}

struct Builder<'a> {
    case: &'a Case,
    swap: Swap,
    variation: Variation,
    rng: &'a mut Rng,
}

impl Builder<'_> {
    /// `bare` is the plan without faults and operations.
    fn draft(&mut self, bare: &Plan, parts: &[&Part]) -> Draft {
        let mut draft = Draft::default();
        for part in parts {
            let id = part.id;
            match &part.what {
                What::Fault { place, record } => {
                    let (planned, end) = self.fault(bare, part, *place, record.as_deref());
                    let what = record.as_ref().map(|record| record.what.clone());
                    draft.faults.push(DraftFault { id, planned, end, what });
                }
                &What::Operation { client, place, node } => {
                    let planned = &self.case.plan.clients[client].operations[place];
                    let planned = self.operation(part, planned, node);
                    draft.operations.push(DraftOperation { id, client, planned, end: part.end });
                }
                What::Shortcut => {}
            }
        }
        draft
    }

    fn operation(
        &mut self,
        part: &Part,
        planned: &PlannedOperation,
        node: Option<NodeId>,
    ) -> PlannedOperation {
        let took = part.end - part.start;
        let mut at = if part.start <= planned.at + PUNCTUAL { planned.at } else { part.start };
        if self.variation.later && self.rng.below(2) == 0 {
            at += self.rng.time(Nanos::ZERO..=took);
        } else if self.variation.earlier {
            at = at.saturating_sub(self.rng.time(Nanos::ZERO..=took.min(IDLE)));
        }
        let first = node.filter(|_| self.case.plan.serving() > 1).map(|node| self.swap.name(node));
        PlannedOperation { at, first, ..planned.clone() }
    }

    /// The fault, and when it is expected to end.
    fn fault(
        &mut self,
        bare: &Plan,
        part: &Part,
        place: usize,
        record: Option<&FaultRecord>,
    ) -> (PlannedFault, Nanos) {
        let mut fault = self.case.plan.faults[place].clone();
        let Some(record) = record else { return (fault, part.end) };
        let mut end = part.end;
        if self.variation.on_time
            && !matches!(fault.when, Moment::Anytime | Moment::Point { .. } | Moment::Startup)
        {
            (fault.at, fault.when) = (part.start, Moment::Anytime);
        }
        if self.variation.merged && fault.when == Moment::Anytime {
            for other in &self.case.parts[..self.case.plan.faults.len()] {
                let What::Fault { place, record: Some(its) } = &other.what else { continue };
                let twin = &self.case.plan.faults[*place];
                if twin.fault == fault.fault
                    && its.what == record.what
                    && other.start <= part.end
                    && part.start <= other.end
                {
                    let start = fault.at.min(other.start);
                    fault.lasts = (fault.at + fault.lasts).max(other.start + twin.lasts) - start;
                    (fault.at, end) = (start, end.max(other.end));
                }
            }
        }
        if self.variation.longer && self.rng.below(2) == 0 {
            let room = self.case.origin.longest(&fault) - fault.lasts;
            let more = self.rng.time(Nanos::ZERO..=room.min(part.end - part.start));
            if self.rng.below(2) == 0 {
                end += more;
                fault.lasts += more;
            } else {
                fault.lasts += more.min(fault.at);
                fault.at = fault.at.saturating_sub(more);
            }
        }
        if let Some(NodeSpec::Node(node)) = fault.fault.victims_mut() {
            *node = self.swap.name(*node);
        }
        if let Moment::Point { node, .. } = &mut fault.when {
            *node = self.swap.name(*node);
        }
        if let Fault::Partition(Partition { node: Some(node), .. }) = &mut fault.fault {
            *node = self.swap.name(*node);
        }
        for node in fault.fault.between_mut().into_iter().flat_map(Between::nodes_mut) {
            *node = self.swap.name(*node);
        }
        fault.draw = self.draw(bare, &fault, part, record);
        (fault, end)
    }

    /// A seed with which the fault hits the nodes that it hit, by their new names.
    fn draw(
        &mut self,
        bare: &Plan,
        fault: &PlannedFault,
        part: &Part,
        record: &FaultRecord,
    ) -> u64 {
        let view = View { leader: self.case.leader(part.start).map(|node| self.swap.name(node)) };
        let wanted = targets(record, self.swap);
        let hits = |draw: &u64| {
            let alone = PlannedFault { when: Moment::Anytime, draw: *draw, ..fault.clone() };
            let mut nemesis =
                Nemesis::new(&Plan { faults: vec![alone], ..bare.clone() }, no_limits);
            nemesis.act(fault.at, &view);
            nemesis.records().first().is_some_and(|record| targets(record, Swap(None)) == wanted)
        };
        // The seed also chooses the event.
        if matches!(fault.when, Moment::AnyEvent { .. })
            || (!self.variation.draws && hits(&fault.draw))
        {
            return fault.draw;
        }
        std::iter::repeat_with(|| self.rng.next_u64()).take(DRAWS).find(hits).unwrap_or(fault.draw)
    }
}

/// The nodes that a fault hit and the links that it cut.
fn targets(record: &FaultRecord, swap: Swap) -> (BTreeSet<NodeId>, BTreeSet<(NodeId, NodeId)>) {
    let cut = record.cut.iter().map(|(from, to)| (swap.name(*from), swap.name(*to)));
    (record.victims.iter().map(|node| swap.name(*node)).collect(), cut.collect())
}

/// Two nodes that exchange their names.
#[derive(Clone, Copy)]
struct Swap(Option<(NodeId, NodeId)>);

impl Swap {
    /// Without the faults before them, the parts meet the first leader instead of the one of their time.
    fn of(case: &Case, parts: &[&Part]) -> Swap {
        let faults = parts.iter().filter(|part| matches!(part.what, What::Fault { .. }));
        let time = faults.map(|part| part.start).min().unwrap_or(case.seen);
        let serves = |node: &NodeId| node.0 <= case.plan.serving();
        Swap(case.leader(Nanos::ZERO).filter(serves).zip(case.leader(time).filter(serves)))
    }

    fn name(self, node: NodeId) -> NodeId {
        match self.0 {
            Some((one, other)) if node == one => other,
            Some((one, other)) if node == other => one,
            _ => node,
        }
    }
}

/// Converts the times of a case to those of a candidate with less idle time.
struct Clock {
    /// The spans that are removed, in order, each with the sum of those before it.
    removed: Vec<(Nanos, Nanos, Nanos)>,
    /// The candidate's duration.
    end: Nanos,
}

impl Clock {
    fn of(mut busy: Vec<(Nanos, Nanos)>, case: &Case, kept: &BTreeSet<Id>) -> Clock {
        busy.sort_unstable();
        let longest =
            busy.last().map_or(Nanos::ZERO, |(start, _)| *start + MARGIN).max(case.plan.duration);
        let (mut removed, mut sum, mut last) = (Vec::new(), Nanos::ZERO, None::<Nanos>);
        for (start, end) in busy {
            let from = last.unwrap_or_default() + IDLE;
            let idle = start.saturating_sub(from);
            let less = match last {
                None if !kept.contains(&Id::Lead) => idle,
                Some(_) if !kept.contains(&Id::Gaps) => idle * 3 / 4,
                _ => Nanos::ZERO,
            };
            if less > Nanos::ZERO {
                removed.push((from, less, sum));
                sum += less;
            }
            last = last.max(Some(end.max(start)));
        }
        let last = last.unwrap_or_default();
        let end = if kept.contains(&Id::Tail) { last.max(case.seen) } else { last };
        Clock { removed, end: longest.min(end + MARGIN) - sum }
    }

    fn time(&self, time: Nanos) -> Nanos {
        let before = &self.removed[..self.removed.partition_point(|(from, ..)| *from < time)];
        before.last().map_or(time, |(from, less, sum)| time - *sum - (*less).min(time - *from))
    }
}

//! The parts of a failing plan as they happened, and how likely the execution makes it that each is needed.
//!
//! The figures are guesses that only order the trials. A wrong one costs time, and never gives a wrong result.

use super::Failed;
use super::candidate::Candidate;
use super::choice::Scale;
use crate::faults::Trouble;
use crate::plan::{Plan, PlannedFault};
use crate::shrink::witness::{Happened, happened};
use chaos_checker::Value;
use chaos_node::{Nanos, NodeId, Role};
use chaos_property::{FaultRecord, Operation, Timeline};

/// For what never happened, or happened after the violation.
const UNLIKELY: f64 = 1e-5;

/// So many faults and operations of the evidence make their neighbours likely, and so many neighbours on each side.
const ANCHORS: usize = 8;
const NEIGHBOURS: usize = 40;

/// Names a part in all cases of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Id {
    Fault(usize),
    Operation(usize),
    /// The idle time before the first fault or operation.
    Lead,
    /// The idle time between them.
    Gaps,
    /// The idle time after the last.
    Tail,
    /// The drill or the tour.
    Drill,
}

impl Id {
    /// The parts that every case has.
    pub(super) const SHORTCUTS: [Id; 4] = [Id::Lead, Id::Gaps, Id::Tail, Id::Drill];
}

#[derive(Clone, Debug)]
pub(super) struct Part {
    pub(super) id: Id,
    pub(super) what: What,
    /// When it began and ended, in the plan's time. It ends with the violation at the latest.
    pub(super) start: Nanos,
    pub(super) end: Nanos,
    /// The probability that it is needed, before any trial.
    pub(super) prior: f64,
}

#[derive(Clone, Debug)]
pub(super) enum What {
    /// The record is there if the fault was applied.
    Fault {
        place: usize,
        record: Option<Box<FaultRecord>>,
    },
    /// The node is the one that was asked last.
    Operation {
        client: usize,
        place: usize,
        node: Option<NodeId>,
    },
    Shortcut,
}

/// A plan that fails.
pub(super) struct Case {
    pub(super) plan: Plan,
    /// The faults, the operations of one client after the other, and the shortcuts.
    pub(super) parts: Vec<Part>,
    /// When the violation was visible, or the end of the plan.
    pub(super) seen: Nanos,
    /// Each leader with the time of its election.
    leaders: Vec<(Nanos, NodeId)>,
    /// The last operation of the evidence that succeeded before the one with the wrong result began, and that one.
    pub(super) race: Option<(Id, Id)>,
    pub(super) origin: Origin,
}

/// What all cases keep of the original plan.
pub(super) struct Origin {
    pub(super) scale: Scale,
    pub(super) faults: Vec<(Id, PlannedFault)>,
}

impl Origin {
    /// No fault is made longer than the longest of its kind: a system may only promise to survive short ones.
    pub(super) fn longest(&self, like: &PlannedFault) -> Nanos {
        let faults = self.faults.iter().map(|(_, planned)| planned);
        let alike = faults.filter(|it| it.fault.kind() == like.fault.kind());
        alike.map(|it| it.lasts).fold(like.lasts, Nanos::max)
    }
}

impl Case {
    pub(super) fn first(plan: Plan, failed: &Failed) -> Case {
        let scale = Scale::of(&plan, &failed.execution);
        let faults = (0..).map(Id::Fault).zip(plan.faults.iter().cloned()).collect();
        Case::of(Candidate::whole(plan), failed, Origin { scale, faults })
    }

    pub(super) fn of(candidate: Candidate, failed: &Failed, origin: Origin) -> Case {
        let Candidate { plan, ids, .. } = candidate;
        let timeline = Timeline::of(&failed.execution);
        let run = Run::of(&plan, failed, &timeline);
        let mut parts = run.faults();
        parts.extend(run.operations(&parts));
        parts.iter_mut().zip(ids).for_each(|(part, id)| part.id = id);
        parts.extend(run.shortcuts());
        let leaders = timeline.roles.iter().filter(|span| span.role == Role::Leader);
        let leaders =
            leaders.map(|span| (span.from.saturating_sub(run.ready), span.node)).collect();
        let (seen, race) = (run.seen, run.race(&parts));
        Case { plan, parts, seen, leaders, race, origin }
    }

    pub(super) fn is_reducible(&self) -> bool {
        self.parts.len() > Id::SHORTCUTS.len()
    }

    /// The node that was elected last by this time.
    pub(super) fn leader(&self, time: Nanos) -> Option<NodeId> {
        self.leaders.iter().rfind(|(elected, _)| *elected <= time).map(|(_, node)| *node)
    }
}

/// A failing execution.
struct Run<'a> {
    plan: &'a Plan,
    failed: &'a Failed,
    ready: Nanos,
    seen: Nanos,
    /// The operations that the evidence names, final reads included, in the order of their calls.
    witnesses: Vec<Operation<'a>>,
    /// The planned operations that began before the violation, in that order.
    happened: Vec<Happened<'a>>,
}

impl<'a> Run<'a> {
    fn of(plan: &'a Plan, failed: &'a Failed, timeline: &Timeline<'a>) -> Run<'a> {
        let Failed { execution, evidence } = failed;
        let ready = execution.phases.ready.unwrap_or_default();
        let is_named = |it: &&Operation<'_>| evidence.events.contains(&it.call.index);
        let witnesses: Vec<_> = timeline.operations.iter().filter(is_named).copied().collect();
        let seen = evidence.time.map_or(plan.duration, |time| time.saturating_sub(ready));
        let mut happened = happened(plan, execution, timeline);
        happened.retain(|it| it.planned.at <= seen);
        Run { plan, failed, ready, seen: seen.min(plan.duration), witnesses, happened }
    }

    fn span(&self, operation: &Operation<'_>) -> (Nanos, Nanos) {
        let time = |time: u64| Nanos(time).saturating_sub(self.ready).min(self.seen);
        (time(operation.call.time.0), operation.end.map_or(self.seen, |end| time(end.time.0)))
    }

    fn is_wrong(&self, witness: &Operation<'_>) -> bool {
        witness.end.map(|end| Nanos(end.time.0)) == self.failed.evidence.time
    }

    fn race(&self, parts: &[Part]) -> Option<(Id, Id)> {
        let wrong = self.witnesses.iter().rfind(|it| self.is_wrong(it))?;
        let before = self.witnesses.iter().filter(|it| it.is_before(wrong));
        let earlier = before.max_by_key(|it| (it.call.f != self.plan.read, it.call.index))?;
        let id = |operation: &Operation<'_>| {
            let happened =
                self.happened.iter().find(|it| it.operation.call.index == operation.call.index)?;
            let wanted = (operation.call.process as usize, happened.place);
            let is_it = |part: &&Part| matches!(part.what, What::Operation { client, place, .. } if (client, place) == wanted);
            parts.iter().find(is_it).map(|part| part.id)
        };
        id(earlier).zip(id(wrong))
    }

    fn faults(&self) -> Vec<Part> {
        let mut parts: Vec<Part> = Vec::new();
        for (place, planned) in self.plan.faults.iter().enumerate() {
            let (start, end) = (planned.at, planned.at + planned.lasts);
            let what = What::Fault { place, record: None };
            parts.push(Part { id: Id::Fault(place), what, start, end, prior: UNLIKELY });
        }
        let mut applied = Vec::new();
        for record in &self.failed.execution.faults {
            let start = record.applied.map(|time| time.saturating_sub(self.ready));
            let start = start.filter(|start| *start <= self.seen);
            let (Some(part), Some(start)) = (parts.get_mut(record.index), start) else { continue };
            let end = record.ended.map_or(self.seen, |time| time.saturating_sub(self.ready));
            (part.start, part.end) = (start, end.min(self.seen).max(start));
            part.what = What::Fault { place: record.index, record: Some(Box::new(record.clone())) };
            applied.push((record.index, record.effect.is_some()));
        }
        applied.sort_by_key(|(place, _)| parts[*place].start);
        // A failure seldom needs two faults of a kind, but often two kinds.
        let kind = |place: usize| {
            let fault = &self.plan.faults[place].fault;
            (fault.kind(), fault.trouble().filter(|it| matches!(it, Trouble::Disk(_))))
        };
        while let Some(&(first, _)) = applied.first() {
            let alike: Vec<_> = applied.extract_if(.., |it| kind(it.0) == kind(first)).collect();
            let effective: Vec<usize> = alike.iter().filter(|it| it.1).map(|it| it.0).collect();
            alike.iter().for_each(|(place, _)| parts[*place].prior = 0.05 / alike.len() as f64);
            self.rank_faults(&mut parts, &effective);
        }
        parts
    }

    /// Of the faults of one kind, those are likely that are next to the violation or to a witness.
    fn rank_faults(&self, parts: &mut [Part], places: &[usize]) {
        let witnesses = self.witnesses.iter().rev().take(3).map(|it| self.span(it));
        let anchors: Vec<_> = witnesses.chain([(self.seen, self.seen)]).collect();
        let first = anchors.iter().map(|(start, _)| *start).min().unwrap_or(self.seen);
        for (start, end) in anchors {
            let (before, after) =
                places.split_at(places.partition_point(|it| parts[*it].start <= end));
            for (rank, place) in before.iter().rev().enumerate() {
                let part = &mut parts[*place];
                // What destroyed an acknowledged write came soon after it, and not just before the read that shows it.
                let is_near = part.end >= start || start == first;
                let top = if part.end >= start {
                    0.5
                } else if is_near {
                    0.35
                } else {
                    0.15
                };
                part.prior = part.prior.max(top * decay(rank));
            }
            for (rank, place) in after.iter().enumerate() {
                parts[*place].prior = parts[*place].prior.max(0.4 * decay(rank));
            }
        }
    }

    fn operations(&self, faults: &[Part]) -> Vec<Part> {
        let mut parts = Vec::new();
        let mut offsets = Vec::new();
        for (client, plan) in self.plan.clients.iter().enumerate() {
            offsets.push(parts.len());
            parts.extend(plan.operations.iter().enumerate().map(|(place, planned)| Part {
                id: Id::Operation(0),
                what: What::Operation { client, place, node: planned.first },
                start: planned.at,
                end: planned.at,
                prior: UNLIKELY,
            }));
        }
        for (happened, prior) in self.happened.iter().zip(self.rank_operations(faults)) {
            let (client, place) = (happened.operation.call.process as usize, happened.place);
            let part = &mut parts[offsets[client] + place];
            (part.start, part.end) = (happened.planned.at, self.span(&happened.operation).1);
            part.end = part.end.max(part.start);
            part.what = What::Operation { client, place, node: happened.planned.first };
            part.prior = prior;
        }
        parts
    }

    /// The priors of the operations that happened.
    fn rank_operations(&self, faults: &[Part]) -> Vec<f64> {
        let count = self.happened.len();
        let operation = |place: usize| &self.happened[place].operation;
        let is_read = |place: usize| operation(place).call.f == self.plan.read;
        let weight = |place: usize| if is_read(place) { 0.4 } else { 1.0 };
        let spread = (1.0 + count as f64 / 5.0).ln().max(1.0);
        let background = |place: usize| 0.3 * weight(place) / spread / (count - place + 4) as f64;
        let mut priors: Vec<f64> = (0..count).map(background).collect();
        let mut raise = |places: &mut dyn Iterator<Item = usize>, top: f64| {
            for (rank, place) in places.take(NEIGHBOURS).enumerate() {
                priors[place] += (1.0 - priors[place]) * top * decay(rank) * weight(place);
            }
        };
        let mut faults: Vec<&Part> = faults.iter().collect();
        faults.sort_by(|one, other| other.prior.total_cmp(&one.prior));
        for fault in faults.into_iter().take(ANCHORS) {
            let begun = |time: Nanos| self.happened.partition_point(|it| it.planned.at < time);
            let (start, end) = (begun(fault.start), begun(fault.end));
            let is_hit = |place: &usize| self.span(operation(*place)).1 >= fault.start;
            let is_upset = |place: &usize| operation(*place).ok().is_none();
            raise(&mut (0..end).filter(is_hit).filter(is_upset), 0.5 * fault.prior);
            raise(&mut (start..end), 0.15 * fault.prior);
            raise(&mut (0..start).rev(), 0.1 * fault.prior);
            raise(&mut (end..count), 0.1 * fault.prior);
        }
        let place_of = |it: &Operation<'_>| {
            self.happened.binary_search_by_key(&it.call.index, |it| it.operation.call.index)
        };
        let anchors = self.witnesses.len().clamp(1, ANCHORS) as f64;
        for witness in self.witnesses.iter().rev().take(ANCHORS) {
            let (Ok(place) | Err(place)) = place_of(witness);
            let wrote = |it: &usize| !is_read(*it) && operation(*it).key() == witness.key();
            raise(&mut (0..place).rev().filter(wrote), 0.3 / anchors);
            raise(&mut (0..place).rev(), 0.08 / anchors);
            raise(&mut (place + 1..count), 0.05 / anchors);
        }
        for witness in &self.witnesses {
            let Ok(place) = place_of(witness) else { continue };
            // Of a long explanation, mostly the acknowledged writes and the last operation matter.
            let share = (3.0 / self.witnesses.len() as f64).min(1.0);
            let share = if witness.ok().is_some() { share } else { share * 0.5 };
            // A final read may show the same as the last read.
            let last = if is_read(place) { 0.6 } else { 0.8 };
            priors[place] =
                priors[place].max(if self.is_wrong(witness) { last } else { 0.8 * share });
        }
        self.add_prerequisites(&mut priors);
        priors
    }

    /// A likely operation may need the one that opened its connection, and the one that wrote a value that it names.
    fn add_prerequisites(&self, priors: &mut [f64]) {
        let mut left = 4 * ANCHORS;
        for place in (0..priors.len()).rev() {
            let (own, prior) = (&self.happened[place], priors[place]);
            if prior < 0.3 || left == 0 {
                continue;
            }
            left -= 1;
            let (call, earlier) = (own.operation.call, &self.happened[..place]);
            let connected = |it: &Happened<'_>| {
                it.operation.call.process == call.process && it.planned.first == own.planned.first
            };
            let named = parts_of(&call.value);
            let wrote = |it: &Happened<'_>| {
                let other = it.operation.call;
                let last = parts_of(&other.value).last().filter(|value| !value.is_nil());
                other.key == call.key
                    && !it.operation.failed()
                    && last.is_some_and(|it| named.contains(it))
            };
            let needs = [
                (earlier.iter().rposition(connected), 0.5),
                (earlier.iter().rposition(wrote), 0.9),
            ];
            for (other, share) in needs {
                other
                    .into_iter()
                    .for_each(|other| priors[other] = priors[other].max(share * prior));
            }
        }
    }

    fn shortcuts(&self) -> [Part; 4] {
        let Failed { execution, evidence } = self.failed;
        let is_in_drill = evidence
            .time
            .zip(execution.phases.recovered)
            .is_none_or(|(seen, recovered)| seen > recovered);
        // A node needs time to crash.
        let tail =
            if self.witnesses.is_empty() && self.seen < self.plan.duration { 0.4 } else { 0.1 };
        let priors = [0.15, 0.2, tail, if is_in_drill { 0.9 } else { 0.01 }];
        std::array::from_fn(|place| Part {
            id: Id::SHORTCUTS[place],
            what: What::Shortcut,
            start: Nanos::ZERO,
            end: Nanos::ZERO,
            prior: priors[place],
        })
    }
}

/// The share of the likeliest one's probability for the one of this rank.
fn decay(rank: usize) -> f64 {
    (rank as f64 + 1.0).powf(-1.6)
}

fn parts_of(value: &Value) -> &[Value] {
    match value {
        Value::List(parts) => parts,
        _ => std::slice::from_ref(value),
    }
}

//! Finds a linearization of a set with additions, removals and reads of all elements, in linear time.
//!
//! Only the reads tie the elements together: once it is fixed when each read takes effect, each element is a register
//! of true and false on its own (see `element`). So this search branches only on when the reads are *placed*. Within a
//! [`Branch`], each element has its own list of possible situations ([`Local`]), and every combination of them is
//! possible. What all branches agree on is stored once. No set is ever built, so an operation on an element takes the
//! same time however large the set is.
//!
//! As in `frontier`, nothing takes effect before a return demands it. A read is placed at its own return, or before
//! the return of an operation that leaves an element otherwise than the read found it.
//!
//! It is a beam search: it prefers the branches that have used the fewest operations of unknown outcome. So only a
//! success is certain.

use std::collections::BTreeSet;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use crate::history::Value;
use crate::linearizable::search::case::Case;
use crate::linearizable::search::config::Deadline;
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::partition::Step;
use crate::linearizable::search::space::{Space, StateId};
use crate::rules::{CellAction, Grown};

/// Which branches to keep.
#[derive(Clone, Copy, Debug)]
pub(super) struct Beam {
    width: usize,
    /// How many more operations of unknown outcome a branch may have used than the best with as many placed reads.
    slack: i64,
    /// Whether it matters on which elements they were used.
    by_element: bool,
}

pub(super) const NARROW: Beam = Beam { width: 16, slack: 1, by_element: false };
pub(super) const WIDE: Beam = Beam { width: 64, slack: 4, by_element: true };

/// The most situations of one element in a branch.
const LOCALS: usize = 32;

/// How many moments pass between two looks at the clock.
const OFTEN: usize = 16;

/// Whether the object is a set and a linearization was found.
pub(super) fn finds(space: &Space<'_>, case: &Case, beam: Beam, limits: Limits<'_>) -> bool {
    Search::new(space, case, beam).and_then(|search| search.run(case, limits)).is_some()
}

/// Pending operations, in slots that are reused. A slot is a bit of a mask.
struct Slots<T>(Vec<Option<T>>);

impl<T> Slots<T> {
    /// `None` if all are taken.
    fn insert(&mut self, thing: T) -> Option<u8> {
        let slot = self.0.iter().position(Option::is_none).unwrap_or(self.0.len());
        if slot == self.0.len() {
            self.0.push(None);
        }
        self.0[slot] = Some(thing);
        (slot < 64).then_some(slot as u8)
    }

    /// The bit of each, and the operation.
    fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        self.0.iter().enumerate().filter_map(|(slot, thing)| Some((1 << slot, thing.as_ref()?)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    Read,
    Write,
    /// A write that is known to have changed the element.
    Swap,
}

/// An operation on one element.
#[derive(Clone, Copy, Debug)]
struct Pending {
    access: Access,
    /// Whether the element is a member afterwards.
    member: bool,
    deadline: Deadline,
}

/// One possible situation of an element. The masks are as in `frontier`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Local {
    member: bool,
    satisfied: u64,
    spent: u64,
    /// How many removals and additions of unknown outcome have taken effect.
    used: [u32; 2],
}

type Locals = Rc<[Local]>;

impl Local {
    fn cost(&self) -> i64 {
        i64::from(self.used[0]) + i64::from(self.used[1])
    }

    /// Whether it can do all that the other can with the pending operations.
    fn covers(&self, other: &Local) -> bool {
        self.member == other.member
            && other.satisfied & !self.satisfied == 0
            && self.spent & !other.spent == 0
    }

    fn dominates(&self, other: &Local) -> bool {
        self.covers(other) && self.used[0] <= other.used[0] && self.used[1] <= other.used[1]
    }
}

/// Those that no other dominates, the cheapest first; `None` if there are none.
fn best(mut all: Vec<Local>) -> Option<Locals> {
    all.sort_by_key(|it| (it.cost(), it.spent.count_ones(), it.satisfied.count_zeros(), it.member));
    let mut kept = 0;
    for at in 0..all.len() {
        if kept < LOCALS && !all[..kept].iter().any(|other| other.dominates(&all[at])) {
            all[kept] = all[at];
            kept += 1;
        }
    }
    (kept > 0).then(|| all[..kept].into())
}

struct Element {
    pending: Slots<Pending>,
    /// How many removals and additions of unknown outcome were called.
    unknown: [u32; 2],
    /// Its situations in the branches that have none of their own.
    common: Locals,
}

impl Element {
    /// Marks the operations as satisfied that can take effect without a change.
    fn absorb(&self, mut local: Local) -> Local {
        for (bit, pending) in self.pending.iter() {
            if pending.member == local.member && pending.access != Access::Swap {
                local.satisfied |= bit;
            }
        }
        local
    }

    /// The ways to change whether the element is a member. Of equal operations the one that returns first is best, and
    /// one of unknown outcome never returns.
    fn flips(&self, local: Local) -> impl Iterator<Item = Local> {
        let flipped = Local { member: !local.member, ..self.absorb(local) };
        let by = |access| {
            let able = self.pending.iter().filter(|(bit, it)| {
                (it.access, it.member) == (access, flipped.member) && local.spent & bit == 0
            });
            let (bit, _) = able.min_by_key(|(_, it)| it.deadline)?;
            Some(Local { satisfied: flipped.satisfied | bit, spent: local.spent | bit, ..flipped })
        };
        let (write, swap) = (by(Access::Write), by(Access::Swap));
        let (mut used, kind) = (local.used, usize::from(flipped.member));
        used[kind] += 1;
        let lends = write.or(swap).is_none() && used[kind] <= self.unknown[kind];
        let flips = [write, swap, lends.then_some(Local { used, ..flipped })];
        flips.into_iter().flatten().map(|local| self.absorb(local))
    }

    /// The situations after a read of the set.
    fn read(&self, locals: &[Local], member: bool) -> Option<Locals> {
        let mut next = Vec::new();
        for local in locals {
            match local.member == member {
                true => next.push(*local),
                false => next.extend(self.flips(*local)),
            }
        }
        best(next)
    }

    /// The situations after an operation has returned. It needs at most two changes; further ones can come later.
    fn ret(&self, locals: &[Local], bit: u64, goal: Pending) -> Option<Locals> {
        let mut next = Vec::new();
        for local in locals.iter().map(|local| self.absorb(*local)) {
            next.push(local);
            if is_over(&local, bit, goal) {
                continue;
            }
            match local.member == goal.member {
                true => next.extend(self.flips(local).flat_map(|local| self.flips(local))),
                false => next.extend(self.flips(local)),
            }
        }
        next.retain(|local| local.satisfied & bit != 0);
        for local in &mut next {
            local.satisfied &= !bit;
            local.spent &= !bit;
        }
        best(next)
    }
}

/// Whether an operation can return, and has nothing left to give.
fn is_over(local: &Local, bit: u64, goal: Pending) -> bool {
    bit & if goal.access == Access::Read { local.satisfied } else { local.spent } != 0
}

/// A pending read of the set.
struct Snapshot {
    /// In ascending order.
    members: Vec<u32>,
    /// The elements that have a common situation with which it disagrees.
    differs: BTreeSet<u32>,
}

impl Snapshot {
    fn has(&self, element: u32) -> bool {
        self.members.binary_search(&element).is_ok()
    }

    fn agrees(&self, element: u32, locals: &[Local]) -> bool {
        let member = self.has(element);
        locals.iter().all(|local| local.member == member)
    }
}

/// One way to place the reads so far.
#[derive(Clone, Debug, Default)]
struct Branch {
    /// The pending reads that have taken effect.
    placed: u64,
    /// The elements whose situations are not the common ones, in ascending order.
    own: Vec<(u32, Locals)>,
    /// The fewest operations of unknown outcome that it must have used.
    cost: i64,
}

impl Branch {
    fn own(&self, element: u32) -> Option<&Locals> {
        let at = self.own.binary_search_by_key(&element, |(element, _)| *element);
        at.ok().map(|at| &self.own[at].1)
    }
}

struct Search<'a> {
    space: &'a Space<'a>,
    beam: Beam,
    numbers: FxHashMap<&'a Value, u32>,
    elements: Vec<Element>,
    /// The elements that are members in some common situation.
    present: BTreeSet<u32>,
    reads: Slots<Snapshot>,
    branches: Vec<Branch>,
}

/// Where a pending step is.
#[derive(Clone, Copy)]
enum Place {
    Element(u32, u8),
    Read(u8),
}

const ABSENT: Local = Local { member: false, satisfied: 0, spent: 0, used: [0, 0] };

impl<'a> Search<'a> {
    fn new(space: &'a Space<'a>, case: &Case, beam: Beam) -> Option<Search<'a>> {
        let mut search = Search {
            space,
            beam,
            numbers: FxHashMap::default(),
            elements: Vec::new(),
            present: BTreeSet::new(),
            reads: Slots(Vec::new()),
            branches: vec![Branch::default()],
        };
        for element in search.members(case.initial)? {
            search.share(element, Rc::new([Local { member: true, ..ABSENT }]));
        }
        Some(search)
    }

    fn run(mut self, case: &Case, limits: Limits<'_>) -> Option<()> {
        let mut places = FxHashMap::default();
        for (at, moment) in case.moments.iter().enumerate() {
            if at.is_multiple_of(OFTEN) && limits.is_expired() {
                return None;
            }
            let (number, step) = (moment.operation(), &case.steps[moment.operation()]);
            if moment.is_return() {
                self.ret(places.remove(&number)?)?;
            } else if step.returns() {
                places.insert(number, self.call(step)?);
            } else if let Some((element, Access::Write, member)) = self.access(step) {
                self.elements[element as usize].unknown[usize::from(member)] += 1;
            }
        }
        Some(())
    }

    fn number(&mut self, element: &'a Value) -> u32 {
        *self.numbers.entry(element).or_insert_with(|| {
            let (pending, common) = (Slots(Vec::new()), Rc::new([ABSENT]));
            self.elements.push(Element { pending, unknown: [0, 0], common });
            self.elements.len() as u32 - 1
        })
    }

    fn members(&mut self, state: StateId) -> Option<Vec<u32>> {
        let Grown::Members(all) = self.space.grown(state)? else { return None };
        let mut members: Vec<u32> = all.iter().map(|element| self.number(element)).collect();
        members.sort_unstable();
        Some(members)
    }

    /// The element of a step, what the step does, and whether the element is a member afterwards.
    fn access(&mut self, step: &Step) -> Option<(u32, Access, bool)> {
        let (element, action) = self.space.membership(step.code)?;
        let (access, member) = match action {
            CellAction::Read(Value::Bool(member)) => (Access::Read, member),
            CellAction::Write(Value::Bool(member)) => (Access::Write, member),
            CellAction::Swap(Value::Bool(from), Value::Bool(to)) if from != to => {
                (Access::Swap, to)
            }
            _ => return None,
        };
        Some((self.number(element), access, member))
    }

    fn call(&mut self, step: &Step) -> Option<Place> {
        if let Some((element, access, member)) = self.access(step) {
            let pending = Pending { access, member, deadline: step.deadline };
            let slot = self.elements[element as usize].pending.insert(pending)?;
            return Some(Place::Element(element, slot));
        }
        let members = self.members(step.code.needed().filter(|_| step.code.is_observer())?)?;
        let mut read = Snapshot { members, differs: BTreeSet::new() };
        let differs = |it: &u32| !read.agrees(*it, &self.elements[*it as usize].common);
        read.differs = read.members.iter().chain(&self.present).copied().filter(differs).collect();
        self.reads.insert(read).map(Place::Read)
    }

    /// `None` if no branch survives.
    fn ret(&mut self, place: Place) -> Option<()> {
        let branches = std::mem::take(&mut self.branches);
        let mut next = match place {
            Place::Read(slot) => {
                let bit = 1 << slot;
                let mut next = self.with_reads(branches, bit, |branch| branch.placed & bit == 0);
                next.retain(|branch| branch.placed & bit != 0);
                next.iter_mut().for_each(|branch| branch.placed &= !bit);
                self.reads.0[usize::from(slot)] = None;
                next
            }
            Place::Element(element, slot) => {
                let next = self.ret_element(branches, element, slot)?;
                self.elements[element as usize].pending.0[usize::from(slot)] = None;
                next
            }
        };
        self.prune(&mut next);
        self.branches = next;
        self.share_agreed()
    }

    fn ret_element(&self, branches: Vec<Branch>, number: u32, slot: u8) -> Option<Vec<Branch>> {
        let (element, bit) = (&self.elements[number as usize], 1 << slot);
        let goal = element.pending.0[usize::from(slot)]?;
        let others = self.reads.iter().filter(|(_, read)| read.has(number) != goal.member);
        let others = others.fold(0, |all, (read, _)| all | read);
        let mut next = self.with_reads(branches, others, |branch| {
            let mut locals = self.locals(branch, number).iter();
            others & !branch.placed != 0 && !locals.all(|local| is_over(local, bit, goal))
        });
        next.retain_mut(|branch| {
            let locals = element.ret(self.locals(branch, number), bit, goal);
            locals.map(|locals| self.set(branch, number, locals)).is_some()
        });
        Some(next)
    }

    /// The branches, and those that follow from them by placing reads, of which the last is one of `last`.
    fn with_reads(
        &self,
        mut all: Vec<Branch>,
        last: u64,
        goes_on: impl Fn(&Branch) -> bool,
    ) -> Vec<Branch> {
        let mut round: Vec<Branch> = all.iter().filter(|branch| goes_on(branch)).cloned().collect();
        while !round.is_empty() {
            let mut next = Vec::new();
            for branch in &round {
                for (bit, read) in self.reads.iter().filter(|(bit, _)| branch.placed & bit == 0) {
                    let Some(placed) = self.place(branch, bit, read) else { continue };
                    if bit & last != 0 {
                        all.push(placed.clone());
                    }
                    if goes_on(&placed) {
                        next.push(placed);
                    }
                }
            }
            self.prune(&mut next);
            round = next;
        }
        all
    }

    /// Lets a read take effect now.
    fn place(&self, branch: &Branch, bit: u64, read: &Snapshot) -> Option<Branch> {
        let mut next = Branch { placed: branch.placed | bit, ..branch.clone() };
        for number in read.differs.iter().chain(branch.own.iter().map(|(number, _)| number)) {
            let locals = self.locals(&next, *number);
            if !read.agrees(*number, locals) {
                let locals = self.elements[*number as usize].read(locals, read.has(*number))?;
                self.set(&mut next, *number, locals);
            }
        }
        Some(next)
    }

    fn locals<'b>(&'b self, branch: &'b Branch, element: u32) -> &'b Locals {
        branch.own(element).unwrap_or(&self.elements[element as usize].common)
    }

    fn set(&self, branch: &mut Branch, element: u32, locals: Locals) {
        branch.cost += locals[0].cost() - self.locals(branch, element)[0].cost();
        match branch.own.binary_search_by_key(&element, |(element, _)| *element) {
            Ok(at) => branch.own[at].1 = locals,
            Err(at) => branch.own.insert(at, (element, locals)),
        }
    }

    /// Drops the branches that are dominated or outside the beam.
    fn prune(&self, branches: &mut Vec<Branch>) {
        if branches.len() < 2 {
            return;
        }
        // A read may prove that operations of unknown outcome took effect. A branch that has not placed it will pay later.
        let mut least = [i64::MAX; 65];
        let level = |branch: &Branch| branch.placed.count_ones() as usize;
        branches.iter().for_each(|it| least[level(it)] = least[level(it)].min(it.cost));
        let excess = |branch: &Branch| branch.cost - least[level(branch)];
        branches.retain(|branch| excess(branch) <= self.beam.slack);
        branches.sort_by_key(|branch| (excess(branch), branch.cost, branch.placed.count_zeros()));
        let mut kept: Vec<Branch> = Vec::new();
        for branch in branches.drain(..) {
            if kept.len() < self.beam.width && !kept.iter().any(|it| self.dominates(it, &branch)) {
                kept.retain(|other| !self.dominates(&branch, other));
                kept.push(branch);
            }
        }
        *branches = kept;
    }

    fn dominates(&self, first: &Branch, second: &Branch) -> bool {
        let covers = |one: &Local, other: &Local| match self.beam.by_element {
            true => one.dominates(other),
            false => one.covers(other),
        };
        second.placed & !first.placed == 0
            && first.cost <= second.cost
            && first.own.iter().chain(&second.own).all(|(element, _)| {
                let (ones, others) = (self.locals(first, *element), self.locals(second, *element));
                others.iter().all(|other| ones.iter().any(|one| covers(one, other)))
            })
    }

    /// Makes the situations common that all branches have; `None` if there is no branch.
    fn share_agreed(&mut self) -> Option<()> {
        let (first, others) = self.branches.split_first()?;
        let is_agreed = |(element, locals): &&(u32, Locals)| {
            others.iter().all(|other| self.locals(other, *element) == locals)
        };
        for (element, locals) in first.own.iter().filter(is_agreed).cloned().collect::<Vec<_>>() {
            self.branches.iter_mut().for_each(|branch| branch.own.retain(|own| own.0 != element));
            self.share(element, locals);
        }
        Some(())
    }

    fn share(&mut self, element: u32, locals: Locals) {
        let note = |all: &mut BTreeSet<u32>, is_in| match is_in {
            true => all.insert(element),
            false => all.remove(&element),
        };
        note(&mut self.present, locals.iter().any(|local| local.member));
        for read in self.reads.0.iter_mut().flatten() {
            let differs = !read.agrees(element, &locals);
            note(&mut read.differs, differs);
        }
        self.elements[element as usize].common = locals;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::History;
    use crate::linearizable::search::guess::tests::LIMITS;
    use crate::linearizable::search::partition::partitions;
    use crate::rules::Set;
    use crate::testing::{by_definition, cases, simulated};

    /// `add` and `remove` may return whether they changed anything. Some results are those of an earlier state.
    fn random(seed: u64) -> History {
        let (elements, tells) = (1 + seed % 3, seed.is_multiple_of(5));
        let call = |below: &mut dyn FnMut(u64) -> u64, _: &BTreeSet<Value>| {
            let f =
                ["add", "add", "remove", "remove", "contains", "read", "read"][below(7) as usize];
            (f, if f == "read" { Value::Nil } else { Value::Int(below(elements) as i64) })
        };
        let mut count = 0;
        let apply = |set: &mut BTreeSet<Value>, f: &str, element: &Value| {
            let changed = match f {
                "read" => return Some(Value::list(set.iter().cloned())),
                "contains" => return Some(set.contains(element).into()),
                "add" => set.insert(element.clone()),
                _ => set.remove(element),
            };
            count += 1;
            Some(if tells && count % 3 > 0 { changed.into() } else { Value::Nil })
        };
        simulated(seed, 4 + seed % 17, BTreeSet::new(), call, apply)
    }

    /// A beam that drops nothing finds every linearization, and no beam finds one too many.
    #[test]
    fn agrees_with_the_definition() {
        let all = Beam { width: usize::MAX, slack: i64::MAX, by_element: true };
        let (mut alive, mut dead) = (0, 0);
        for seed in 0..cases(10_000) {
            let history = random(seed);
            let Some(part) = partitions(&Set, &history).unwrap().pop() else { continue };
            let lives = by_definition(&Set, history.operations());
            let finds = |beam| finds(&part.space, &part.case, beam, LIMITS);
            assert_eq!(finds(all), lives, "seed {seed}");
            assert!(lives || !finds(NARROW) && !finds(WIDE), "seed {seed}");
            *(if lives { &mut alive } else { &mut dead }) += 1;
        }
        assert!(alive.min(dead) > 500, "{alive} {dead}");
    }
}

//! Searches for an order of operations on several objects that keeps real time and all precedences.
//!
//! The search is depth first and remembers its dead ends (Wing & Gong 1993, Lowe 2017). Each object is searched alone
//! first. The search over all objects then takes only moves after which the object's own search can finish, so it
//! backtracks only where the orders of two objects contradict each other.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};

use crate::history::History;
use crate::linearizable::search::limits::{Limits, Meter, Stop};
use crate::linearizable::search::space::{Make, Space, StateId};
use crate::linearizable::story::dependents::Access;

/// An operation to order. A list of tasks is in the order of their calls.
#[derive(Clone, Copy, Debug)]
pub(super) struct Task {
    /// Its number in the history.
    pub(super) operation: usize,
    pub(super) access: Access,
}

impl Task {
    /// Whether its outcome is unknown, so that an order need not have it.
    fn is_optional(&self) -> bool {
        self.access.ret == u64::MAX
    }
}

pub(super) struct Problem<'h, 'm> {
    pub(super) history: &'h History,
    /// For each operation, those that a precedence puts before it.
    pub(super) earlier: Vec<Vec<usize>>,
    /// The states of each object, and its initial one.
    pub(super) objects: Vec<(Space<'m>, StateId)>,
}

pub(super) enum Decision {
    Ordered,
    /// These tasks have no order: those of one object, or all.
    Impossible(Vec<Task>),
}

impl Problem<'_, '_> {
    pub(super) fn decide(&mut self, tasks: &[Task], limits: Limits<'_>) -> Result<Decision, Stop> {
        let mut by_object = BTreeMap::<usize, Vec<Task>>::new();
        for task in tasks {
            by_object.entry(task.access.object).or_default().push(*task);
        }
        let mut guides: Guides =
            by_object.into_iter().map(|(object, own)| (object, Search::new(self, own))).collect();
        let joint = (guides.len() > 1).then(|| Search::new(self, tasks.to_vec()));
        let mut shared =
            Shared { objects: &mut self.objects, limits, meter: Meter::default(), dead_ends: 0 };
        for search in guides.values_mut() {
            if !search.can_finish(&mut Guides::new(), &mut shared)? {
                return Ok(Decision::Impossible(search.tasks.clone()));
            }
        }
        let Some(mut joint) = joint else { return Ok(Decision::Ordered) };
        Ok(match joint.can_finish(&mut guides, &mut shared)? {
            true => Decision::Ordered,
            false => Decision::Impossible(joint.tasks),
        })
    }

    /// The places of the tasks that precedences put before this one, also by way of operations that are not among them.
    fn predecessors(&self, tasks: &[Task], task: &Task) -> Vec<usize> {
        let (mut found, mut todo) = (Vec::new(), self.earlier[task.operation].clone());
        while let Some(operation) = todo.pop() {
            if self.history.operations()[operation].complete_index > Some(task.access.call) {
                match place_of(tasks, operation) {
                    Some(place) => found.push(place),
                    None => todo.extend(&self.earlier[operation]),
                }
            }
        }
        found
    }
}

fn place_of(tasks: &[Task], operation: usize) -> Option<usize> {
    tasks.binary_search_by_key(&operation, |task| task.operation).ok()
}

/// The searches of single objects.
type Guides = BTreeMap<usize, Search>;

/// What all searches of a decision use.
struct Shared<'a, 'm> {
    objects: &'a mut [(Space<'m>, StateId)],
    limits: Limits<'a>,
    meter: Meter,
    dead_ends: usize,
}

impl Shared<'_, '_> {
    /// Counts a move on an object.
    fn spend(&mut self, object: usize) -> Result<(), Stop> {
        /// A dead end takes about so many bytes, also while its table grows.
        const DEAD_END: usize = 64;
        if self.dead_ends > self.limits.configurations {
            Err(Stop::Configurations)
        } else if !self.meter.spend(64) {
            Ok(())
        } else if self.limits.is_expired() {
            Err(Stop::Expired)
        } else if self.objects[object].0.bytes() + self.dead_ends * DEAD_END > self.limits.bytes {
            Err(Stop::Bytes)
        } else {
            Ok(())
        }
    }
}

#[derive(Clone, Copy)]
struct Object {
    state: StateId,
    /// Whether an optional task led to the state. Overwriting it unseen would be the same as leaving that task out.
    must_be_seen: bool,
    /// Whether each of its tasks needs one state or none, and leads to one state or changes nothing.
    is_simple: bool,
}

/// How many of the remaining tasks use a state.
#[derive(Clone, Copy, Default)]
struct Uses {
    makers: i32,
    finders: i32,
    /// The finders that are not optional.
    due_finders: i32,
}

/// A task, by its place, and the state that it leads to.
#[derive(Clone, Copy)]
struct Move {
    task: usize,
    state: StateId,
}

/// The moves from a configuration that were not tried yet. The last one is next.
struct Choices {
    moves: Vec<Move>,
    /// Whether optional tasks are still to be considered. There may be thousands, so they come last.
    has_optional: bool,
}

/// A move that was made: its task, its object before it, and the other choices.
struct Made {
    task: usize,
    before: Object,
    choices: Choices,
}

/// A configuration: the tasks that have taken effect, and the states of their objects.
struct Search {
    tasks: Vec<Task>,
    predecessors: Vec<Vec<usize>>,
    is_done: Vec<bool>,
    /// The remaining tasks that must take effect, by their calls and by their returns.
    due: BTreeSet<usize>,
    deadlines: BTreeSet<(u64, usize)>,
    optional: BTreeSet<usize>,
    objects: FxHashMap<usize, Object>,
    uses: FxHashMap<(usize, StateId), Uses>,
    /// Identifies the configuration (Zobrist 1970).
    hash: u128,
    /// Whether the search can finish from the configurations that it has left.
    known: FxHashMap<u128, bool>,
}

impl Search {
    fn new(problem: &Problem<'_, '_>, tasks: Vec<Task>) -> Search {
        let mut search = Search {
            predecessors: tasks.iter().map(|task| problem.predecessors(&tasks, task)).collect(),
            is_done: vec![true; tasks.len()],
            tasks,
            due: BTreeSet::new(),
            deadlines: BTreeSet::new(),
            optional: BTreeSet::new(),
            objects: FxHashMap::default(),
            uses: FxHashMap::default(),
            hash: 0,
            known: FxHashMap::default(),
        };
        for place in 0..search.tasks.len() {
            let Access { object, code, .. } = search.tasks[place].access;
            let first =
                Object { state: problem.objects[object].1, must_be_seen: false, is_simple: true };
            let object = search.objects.entry(object).or_insert(first);
            object.is_simple &= code.is_plain() && (code.is_reset() || code.needed().is_some());
            let object = *object;
            search.toggle(place, object);
        }
        search
    }

    /// Whether the remaining tasks have an order. Unless it fails, the configuration is the same afterwards.
    fn can_finish(
        &mut self,
        guides: &mut Guides,
        shared: &mut Shared<'_, '_>,
    ) -> Result<bool, Stop> {
        if let Some(known) = self.known.get(&self.hash) {
            return Ok(*known);
        }
        let (mut path, mut choices) = (Vec::<Made>::new(), self.choices(shared));
        while !self.due.is_empty() && self.known.get(&self.hash) != Some(&true) {
            if choices.moves.is_empty() && std::mem::take(&mut choices.has_optional) {
                choices.moves = self.optional_moves(shared);
            }
            let Some(Move { task, state }) = choices.moves.pop() else {
                self.known.insert(self.hash, false);
                shared.dead_ends += 1;
                let Some(made) = path.pop() else { return Ok(false) };
                self.toggle_with(guides, made.task, made.before);
                choices = made.choices;
                continue;
            };
            let object = self.tasks[task].access.object;
            shared.spend(object)?;
            let (before, must_be_seen) = (self.objects[&object], self.tasks[task].is_optional());
            self.toggle_with(guides, task, Object { state, must_be_seen, ..before });
            let is_hopeful = match guides.get_mut(&object) {
                _ if self.known.get(&self.hash) == Some(&false) => false,
                Some(guide) => guide.can_finish(&mut Guides::new(), shared)?,
                None => true,
            };
            if is_hopeful {
                let choices = std::mem::replace(&mut choices, self.choices(shared));
                path.push(Made { task, before, choices });
            } else {
                self.toggle_with(guides, task, before);
            }
        }
        self.known.insert(self.hash, true);
        while let Some(made) = path.pop() {
            self.toggle_with(guides, made.task, made.before);
            self.known.insert(self.hash, true);
        }
        Ok(true)
    }

    /// The tasks of a set that may take effect now, as far as the order is concerned.
    fn enabled<'s>(&'s self, tasks: &'s BTreeSet<usize>) -> impl Iterator<Item = usize> + use<'s> {
        let deadline = self.deadlines.first().map_or(0, |(ret, _)| *ret);
        let called =
            tasks.iter().copied().take_while(move |task| self.tasks[*task].access.call < deadline);
        called.filter(|task| self.predecessors[*task].iter().all(|earlier| self.is_done[*earlier]))
    }

    /// The moves of tasks that must take effect, the most promising one last. If one of them can do no harm, only that.
    fn choices(&self, shared: &mut Shared<'_, '_>) -> Choices {
        let mut moves = Vec::new();
        for task in self.enabled(&self.due) {
            let (count, Access { object, code, .. }) = (moves.len(), self.tasks[task].access);
            self.add_moves(task, shared, &mut moves);
            let Some(&own) = moves.get(count) else { continue };
            let Object { state, is_simple, .. } = self.objects[&object];
            let is_unread = |state| self.uses(object, state).finders == 0;
            if code.is_observer() || is_simple && is_unread(state) && is_unread(own.state) {
                return Choices { moves: vec![own], has_optional: false };
            }
        }
        moves.sort_by_cached_key(|next| {
            (self.progress(*next, shared), std::cmp::Reverse(self.tasks[next.task].access.ret))
        });
        Choices { moves, has_optional: true }
    }

    /// How much closer a move leads to the state that the most urgent task needs. Concurrent appends have too many
    /// orders to try, but a later read shows the right one.
    fn progress(&self, next: Move, shared: &Shared<'_, '_>) -> i64 {
        /// The most tasks to look ahead.
        const AHEAD: usize = 256;
        let Access { object, code, .. } = self.tasks[next.task].access;
        let (space, state) = (&shared.objects[object].0, self.objects[&object].state);
        if code.is_plain() {
            return 0;
        } else if self.uses(object, state).due_finders > 0 {
            return i64::MIN;
        }
        let urgent = self.deadlines.iter().take(AHEAD).map(|(_, task)| self.tasks[*task].access);
        let mut own = urgent.filter(|other| other.object == object);
        let Some(needed) = own.find_map(|other| other.code.needed()) else { return 0 };
        let distance = |from| space.distance(from, needed).unwrap_or(0) as i64;
        distance(state) - distance(next.state)
    }

    /// An optional task can wait until the next operation on its object needs it. That one is enabled, or is
    /// another such optional task.
    fn optional_moves(&self, shared: &mut Shared<'_, '_>) -> Vec<Move> {
        // For each object, the states that are needed; `None` stands for several.
        let mut needs = FxHashMap::<usize, BTreeSet<Option<StateId>>>::default();
        let mut useful = Vec::from_iter(self.enabled(&self.due));
        // Those with the same action are interchangeable.
        let mut actions = FxHashSet::default();
        let mut others = Vec::from_iter(self.enabled(&self.optional).filter(|task| {
            let Access { object, code, .. } = self.tasks[*task].access;
            actions.insert((object, code))
        }));
        let mut moves = Vec::new();
        while !useful.is_empty() {
            for Access { object, code, .. } in useful.iter().map(|task| self.tasks[*task].access) {
                if !code.is_reset() {
                    needs.entry(object).or_default().insert(code.needed());
                }
            }
            let is_useful = |task: &mut usize| {
                let Access { object, code, .. } = self.tasks[*task].access;
                needs.get(&object).is_some_and(|needs| match code.make {
                    Make::Same => false,
                    Make::To(state) => needs.contains(&Some(state)) || needs.contains(&None),
                    Make::Opaque => true,
                })
            };
            useful = others.extract_if(.., is_useful).collect();
            for task in &useful {
                self.add_moves(*task, shared, &mut moves);
            }
        }
        moves.retain(|next| next.state != self.objects[&self.tasks[next.task].access.object].state);
        moves
    }

    fn add_moves(&self, task: usize, shared: &mut Shared<'_, '_>, moves: &mut Vec<Move>) {
        let Access { object, code, .. } = self.tasks[task].access;
        let Object { state, must_be_seen, is_simple } = self.objects[&object];
        if must_be_seen && code.is_reset() {
            return;
        }
        let uses = self.uses(object, state);
        let is_finder = code.needed() == Some(state) && !self.tasks[task].is_optional();
        // Other tasks need the state, and nothing could restore it.
        let must_stay = is_simple && uses.makers == 0 && uses.due_finders > i32::from(is_finder);
        let space = &mut shared.objects[object].0;
        let steps = space.step(state, code);
        let targets = space.targets(steps).filter(|next| !must_stay || *next == state);
        moves.extend(targets.map(|state| Move { task, state }));
    }

    fn uses(&self, object: usize, state: StateId) -> Uses {
        self.uses.get(&(object, state)).copied().unwrap_or_default()
    }

    /// Like [`toggle`](Search::toggle), also in the search of the task's object.
    fn toggle_with(&mut self, guides: &mut Guides, place: usize, after: Object) {
        let Task { operation, access } = self.tasks[place];
        self.toggle(place, after);
        if let Some(guide) = guides.get_mut(&access.object)
            && let Some(place) = place_of(&guide.tasks, operation)
        {
            guide.toggle(place, after);
        }
    }

    /// Lets a task take effect, or undoes that. `after` is what its object becomes.
    fn toggle(&mut self, place: usize, after: Object) {
        let task = self.tasks[place];
        let Access { object, code, ret, .. } = task.access;
        self.is_done[place] ^= true;
        let change = if self.is_done[place] { -1 } else { 1 };
        if task.is_optional() {
            flip(&mut self.optional, place);
        } else {
            flip(&mut self.due, place);
            flip(&mut self.deadlines, (ret, place));
        }
        if let Some(state) = code.made() {
            self.uses.entry((object, state)).or_default().makers += change;
        }
        if let Some(state) = code.needed() {
            let uses = self.uses.entry((object, state)).or_default();
            uses.finders += change;
            uses.due_finders += if task.is_optional() { 0 } else { change };
        }
        let before = self.objects.insert(object, after).unwrap_or(after);
        // Tasks have even numbers, and states odd ones.
        let number = |of: Object| {
            (object as u64) << 34 | u64::from(of.state) << 2 | u64::from(of.must_be_seen) << 1 | 1
        };
        self.hash ^=
            scrambled((place as u64) << 1) ^ scrambled(number(before)) ^ scrambled(number(after));
    }
}

fn flip<T: Ord>(set: &mut BTreeSet<T>, element: T) {
    if !set.remove(&element) {
        set.insert(element);
    }
}

/// 128 bits that look random, from the finalizer of SplitMix64 (Steele, Lea & Flood 2014).
fn scrambled(number: u64) -> u128 {
    let mix = |mut bits: u64| {
        bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ bits >> 31
    };
    let low = mix(number.wrapping_add(0x9e37_79b9_7f4a_7c15));
    u128::from(mix(low.wrapping_add(0x9e37_79b9_7f4a_7c15))) << 64 | u128::from(low)
}

//! Searches depth first for an interleaving of the sessions that explains all results.
//!
//! These reductions lose no solution:
//!
//! * A read is done as soon as it is possible, since it changes nothing.
//! * A value is not overwritten if it is still needed and cannot be written again.
//! * A step with an unknown outcome is *optional*. Nothing has to follow it, so it is tried only
//!   right before a step on its key that may depend on it. Of equal ones, one is tried.
//! * A configuration that failed is not explored again.
//!
//! Most systems order writes nearly in real time. So a write may at first overtake only operations
//! that returned within a *window* before its call, which makes wrong choices fail early. The window
//! grows until it excludes nothing.

use std::cmp::Reverse;

use rustc_hash::{FxHashMap, FxHashSet};

use super::Step;
use crate::Budget;
use crate::consistency::Undecided;
use crate::history::Operation;
use crate::linearizable::{Make, Space, StateId};

/// Moves between two checks of the time limit.
const CLOCK_INTERVAL: usize = 64;
/// What a remembered configuration takes beside its numbers, in a table that is about to grow.
const ENTRY_BYTES: usize = 96;

pub(super) enum Ordering<'a> {
    Found,
    /// There is none. The attempt that got furthest could not explain this operation.
    StuckAt(&'a Operation),
}

/// Orders the steps, and deducts the work from `moves`. Running out of them is [`Undecided::Space`].
pub(super) fn order<'a>(
    space: &mut Space<'_>,
    steps: &[Step<'a>],
    budget: &Budget<'_>,
    moves: &mut usize,
) -> Result<Ordering<'a>, Undecided> {
    let mut window = 0;
    loop {
        if (budget.expired)() {
            return Err(Undecided::Time);
        }
        *moves = moves.checked_sub(steps.len()).ok_or(Undecided::Space)?;
        let mut search = Search::new(space, steps, window);
        match search.run(budget, moves) {
            Ok(Ordering::StuckAt(_)) | Err(Undecided::Space) if search.is_partial => {}
            result => return result,
        }
        window = window.saturating_mul(8).max(16);
    }
}

/// Totally ordered steps: those of a session, or a single optional one.
struct Sequence<'a> {
    steps: Vec<Step<'a>>,
    /// The session of an optional step, and how many of its steps come first.
    after: Option<(usize, u32)>,
}

/// How many of the remaining steps need a value, and how many can write it.
#[derive(Clone, Copy, Default)]
struct Uses {
    readers: i32,
    writers: i32,
}

/// The next step of a sequence, with the value of its key before and after it.
#[derive(Clone, Copy)]
struct Move {
    sequence: usize,
    from: StateId,
    to: StateId,
}

struct Search<'s, 'm, 'a> {
    space: &'s mut Space<'m>,
    sequences: Vec<Sequence<'a>>,
    /// The number of steps done in each sequence.
    at: Vec<u32>,
    values: Vec<StateId>,
    uses: FxHashMap<(usize, StateId), Uses>,
    /// The keys with steps that may produce any value, such as appends.
    opaque: FxHashSet<usize>,
    done: Vec<Move>,
    /// In events.
    window: u64,
    /// Whether the window has excluded a move.
    is_partial: bool,
}

impl<'s, 'm, 'a> Search<'s, 'm, 'a> {
    fn new(space: &'s mut Space<'m>, steps: &[Step<'a>], window: u64) -> Self {
        let (sequences, at, values, uses, opaque, done, is_partial) = Default::default();
        let mut search =
            Search { space, sequences, at, values, uses, opaque, done, window, is_partial };
        let (mut sessions, mut keys) = (FxHashMap::<u64, usize>::default(), FxHashMap::default());
        for step in steps {
            let next = keys.len();
            let step = Step { key: *keys.entry(step.key).or_insert(next), ..*step };
            search.count(step, 1);
            search.opaque.extend((step.code.make == Make::Opaque).then_some(step.key));
            let all = &mut search.sequences;
            match sessions.get(&step.operation.process).copied() {
                session if step.is_optional() => {
                    let after = session.map(|session| (session, all[session].steps.len() as u32));
                    all.push(Sequence { steps: vec![step], after });
                }
                Some(session) => all[session].steps.push(step),
                None => {
                    sessions.insert(step.operation.process, all.len());
                    all.push(Sequence { steps: vec![step], after: None });
                }
            }
        }
        search.at = vec![0; search.sequences.len()];
        search.values = vec![search.space.initial(); keys.len()];
        search
    }

    fn run(&mut self, budget: &Budget<'_>, left: &mut usize) -> Result<Ordering<'a>, Undecided> {
        if let Some(step) = self.unwritten() {
            return Ok(Ordering::StuckAt(step.operation));
        }
        let (mut tried, mut choices) = (FxHashSet::default(), Vec::<(usize, Move)>::new());
        let mut furthest: Option<&Operation> = None;
        let room = (self.at.len() + self.values.len() + 1) * size_of::<u32>() + ENTRY_BYTES;
        loop {
            self.read_all();
            let heads = self.heads().map(|(_, step)| step).filter(|step| !step.is_optional());
            let Some(oldest) =
                heads.map(|step| step.operation).min_by_key(|one| one.complete_index)
            else {
                return Ok(Ordering::Found);
            };
            let stuck = furthest.filter(|one| one.complete_index > oldest.complete_index);
            let stuck = *furthest.insert(stuck.unwrap_or(oldest));
            *left = left.checked_sub(1).ok_or(Undecided::Space)?;
            if left.is_multiple_of(CLOCK_INTERVAL) && (budget.expired)() {
                return Err(Undecided::Time);
            }
            let bytes = tried.len() * room + 3 * size_of_val(&choices[..]) + self.space.bytes();
            if tried.len() >= budget.configurations || bytes > budget.bytes {
                return Err(Undecided::Space);
            }
            let moves = self.moves(oldest);
            if moves.len() < 2 || tried.insert(self.configuration()) {
                choices.extend(moves.into_iter().map(|next| (self.done.len(), next)));
            }
            let Some((length, next)) = choices.pop() else { return Ok(Ordering::StuckAt(stuck)) };
            self.undo(length);
            self.act(next);
        }
    }

    /// A step that needs a value which is neither there nor written.
    fn unwritten(&self) -> Option<Step<'a>> {
        self.sequences.iter().flat_map(|sequence| &sequence.steps).copied().find(|step| {
            let is_absent =
                |value| value != self.values[step.key] && self.is_irreplaceable(step.key, value, 0);
            !step.is_optional() && step.code.needed().is_some_and(is_absent)
        })
    }

    /// Whether more than so many `readers` need the value, and nothing can write it.
    fn is_irreplaceable(&self, key: usize, value: StateId, readers: i32) -> bool {
        let uses = self.uses.get(&(key, value)).copied().unwrap_or_default();
        uses.readers > readers && uses.writers == 0 && !self.opaque.contains(&key)
    }

    fn head(&self, sequence: usize) -> Option<Step<'a>> {
        let Sequence { steps, after } = &self.sequences[sequence];
        let is_ready = after.is_none_or(|(session, count)| self.at[session] >= count);
        steps.get(self.at[sequence] as usize).copied().filter(|_| is_ready)
    }

    fn heads(&self) -> impl Iterator<Item = (usize, Step<'a>)> {
        (0..self.at.len()).filter_map(|sequence| Some((sequence, self.head(sequence)?)))
    }

    /// The key of the last step, if that was optional: the next one has to use its value.
    fn pending_key(&self) -> Option<usize> {
        let step = self.sequences[self.done.last()?.sequence].steps[0];
        step.is_optional().then_some(step.key)
    }

    fn configuration(&self) -> Box<[u32]> {
        let pending = self.pending_key().map_or(u32::MAX, |key| key as u32);
        [&self.at[..], &self.values, &[pending]].concat().into()
    }

    fn is_possible(&mut self, step: Step<'_>) -> bool {
        let targets = self.space.step(self.values[step.key], step.code);
        self.space.targets(targets).next().is_some()
    }

    fn read_all(&mut self) {
        for sequence in 0..self.at.len() {
            while let Some(step) = self.head(sequence)
                && step.code.is_observer()
                && self.is_possible(step)
            {
                let value = self.values[step.key];
                self.act(Move { sequence, from: value, to: value });
            }
        }
    }

    /// The moves that can come next, the most promising last.
    fn moves(&mut self, oldest: &Operation) -> Vec<Move> {
        let mut heads: Vec<_> = self.heads().collect();
        if let Some(key) = self.pending_key() {
            heads.retain(|(_, step)| step.key == key && !step.code.is_reset());
        }
        let required = heads.iter().map(|(_, step)| *step).filter(|step| !step.is_optional());
        let waiting = required.filter(|step| !step.code.is_plain() || !self.is_possible(*step));
        let waiting: FxHashSet<usize> = waiting.map(|step| step.key).collect();
        let mut distinct = FxHashSet::default();
        heads.retain(|(_, step)| {
            !step.is_optional()
                || waiting.contains(&step.key) && distinct.insert((step.key, step.code))
        });
        heads.sort_by_key(|(_, step)| Reverse((step.is_optional(), step.operation.complete_index)));
        let horizon = oldest.complete_index.unwrap_or(u64::MAX).saturating_add(self.window);
        let mut moves = Vec::new();
        for (sequence, step) in heads {
            let from = self.values[step.key];
            let reads = !step.is_optional() && step.code.needed() == Some(from);
            let must_stay = self.is_irreplaceable(step.key, from, reads.into());
            let targets = self.space.step(from, step.code);
            let is_useful =
                |to: &StateId| if *to == from { !step.is_optional() } else { !must_stay };
            for to in self.space.targets(targets).filter(is_useful) {
                match step.operation.invoke_index <= horizon {
                    true => moves.push(Move { sequence, from, to }),
                    false => self.is_partial = true,
                }
            }
        }
        moves
    }

    fn count(&mut self, step: Step<'_>, change: i32) {
        if let Some(value) = step.code.needed().filter(|_| !step.is_optional()) {
            self.uses.entry((step.key, value)).or_default().readers += change;
        }
        if let Some(value) = step.code.made() {
            self.uses.entry((step.key, value)).or_default().writers += change;
        }
    }

    fn act(&mut self, next: Move) {
        let step = self.sequences[next.sequence].steps[self.at[next.sequence] as usize];
        self.at[next.sequence] += 1;
        self.values[step.key] = next.to;
        self.count(step, -1);
        self.done.push(next);
    }

    fn undo(&mut self, length: usize) {
        while self.done.len() > length
            && let Some(last) = self.done.pop()
        {
            self.at[last.sequence] -= 1;
            let step = self.sequences[last.sequence].steps[self.at[last.sequence] as usize];
            self.values[step.key] = last.from;
            self.count(step, 1);
        }
    }
}

//! The states and actions of one object, as small numbers, and how actions lead from state to
//! state.
//!
//! An action with a complete [`Hint`](crate::rules::Hint) becomes a *plain* code, which steps
//! without asking the model. Any other code is *opaque*: the model is asked once per state and
//! action.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::interning::{ByNumber, Interning};
use super::limits::room;
use crate::history::{Operation, Value};
use crate::rules::{CellAction, CollectionAction, Discipline, Grown, Growth, NotInModel, Rules};

/// The number of a state.
pub(crate) type StateId = u32;

/// When an action is possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Need {
    Any,
    Is(StateId),
    Not(StateId),
    Opaque,
}

/// Where an action leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Make {
    Same,
    To(StateId),
    Opaque,
}

/// An action as the search sees it. Operations with equal codes are interchangeable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Code {
    pub(crate) need: Need,
    pub(crate) make: Make,
    /// The number of the action, to ask the model about it; [`PLAIN`] if the hint is complete.
    pub(crate) action: u32,
}

/// The action of a plain code.
pub(crate) const PLAIN: u32 = u32::MAX;

impl Code {
    /// Possible in every state, and always leads to the same one, like a write. Nothing can observe
    /// what happened right before it.
    pub(crate) fn is_reset(self) -> bool {
        matches!(self, Code { need: Need::Any, make: Make::To(_), .. })
    }

    /// Possible in every state.
    pub(crate) fn is_total(self) -> bool {
        self.need == Need::Any
    }

    /// Never changes the state.
    pub(crate) fn is_observer(self) -> bool {
        self.make == Make::Same
    }

    /// The hint is complete, so there is nothing to ask the model.
    pub(crate) fn is_plain(self) -> bool {
        self.action == PLAIN
    }

    /// Possible in every state but one, and changes the state.
    pub(crate) fn is_guarded(self) -> bool {
        matches!(self, Code { need: Need::Not(_), make: Make::To(_), .. })
    }

    /// The state it needs, if there is only one.
    pub(crate) fn needed(self) -> Option<StateId> {
        match self.need {
            Need::Is(state) => Some(state),
            Need::Any | Need::Not(_) | Need::Opaque => None,
        }
    }

    /// The state it leads to, if it is always the same.
    pub(crate) fn made(self) -> Option<StateId> {
        match self.make {
            Make::To(state) => Some(state),
            Make::Same | Make::Opaque => None,
        }
    }

    /// Possible in every state and without effect, so that it carries no information.
    pub(crate) fn is_idle(self) -> bool {
        self.is_total() && self.is_observer()
    }
}

/// The states that a step may lead to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steps {
    None,
    One(StateId),
    Many { start: u32, len: u32 },
}

/// An action that is not the model's own, for [rollbacks](crate::linearizable::rollback). Their numbers count down from
/// [`PLAIN`].
enum Choice {
    /// Possible in these states, which are sorted.
    Read(Vec<StateId>),
    Write(Steps),
    /// Possible in no state. It keeps those in which it was tried.
    Impossible(BTreeSet<StateId>),
}

/// A model with the states and actions of one object, and the steps asked for so far.
pub(crate) struct Space<'m> {
    model: Box<dyn ByNumber + 'm>,
    memo: FxHashMap<(StateId, u32), Steps>,
    several: Vec<StateId>,
    choices: Vec<Choice>,
    /// The cost of the steps since the last [`Space::take_work`], in units of a `Meter`.
    work: usize,
}

impl<'m> Space<'m> {
    pub(crate) fn new<M: Rules>(model: &'m M) -> Space<'m> {
        Space::of(Box::new(Interning::new(model)))
    }

    pub(crate) fn of(model: Box<dyn ByNumber + 'm>) -> Space<'m> {
        Space {
            model,
            memo: FxHashMap::default(),
            several: Vec::new(),
            choices: Vec::new(),
            work: 0,
        }
    }

    /// The same model without states, for another object.
    pub(crate) fn fresh(&self) -> Space<'m> {
        Space::of(self.model.fresh())
    }

    /// The number of states seen so far.
    pub(crate) fn states(&self) -> usize {
        self.model.states()
    }

    /// The key of the object that an operation belongs to.
    pub(crate) fn partition(&self, operation: &Operation) -> Option<Value> {
        self.model.partition(operation)
    }

    pub(crate) fn initial(&mut self) -> StateId {
        self.model.initial()
    }

    pub(crate) fn encode(&mut self, operation: &Operation) -> Result<Code, NotInModel> {
        self.model.encode(operation)
    }

    pub(crate) fn describe(&self, state: StateId) -> String {
        self.model.describe(state)
    }

    /// The result that the operation would have in this state, if the state does not tell it.
    pub(crate) fn answer(&self, state: StateId, code: Code) -> Option<String> {
        if code.is_plain() { None } else { self.model.answer(state, code.action) }
    }

    pub(crate) fn difference(&self, possible: StateId, found: StateId) -> Option<String> {
        self.model.difference(possible, found)
    }

    /// Where the action leads from the state.
    #[inline]
    pub(crate) fn step(&mut self, state: StateId, code: Code) -> Steps {
        if !code.is_plain() {
            return self.ask(state, code.action);
        }
        let legal = match code.need {
            Need::Any | Need::Opaque => true,
            Need::Is(needed) => needed == state,
            Need::Not(refused) => refused != state,
        };
        match code.make {
            _ if !legal => Steps::None,
            Make::Same | Make::Opaque => Steps::One(state),
            Make::To(made) => Steps::One(made),
        }
    }

    /// The distance between two states, if the model defines one and both are its own: a resolved case
    /// has a state that no model knows.
    pub(crate) fn distance(&self, from: StateId, to: StateId) -> Option<usize> {
        let known = from.max(to) < self.states() as StateId;
        known.then(|| self.model.distance(from, to)).flatten()
    }

    /// The effect of an action on a collection.
    pub(crate) fn collection(&self, code: Code) -> Option<(Discipline, &CollectionAction)> {
        if code.is_plain() { None } else { self.model.collection(code.action) }
    }

    /// The effect of an action on an object that only grows.
    pub(crate) fn growth(&self, code: Code) -> Option<Growth<'_>> {
        if code.is_plain() { None } else { self.model.growth(code.action) }
    }

    /// The effect of an action on one element of a set.
    pub(crate) fn membership(&self, code: Code) -> Option<(&Value, CellAction)> {
        if code.is_plain() { None } else { self.model.membership(code.action) }
    }

    /// The elements of a state, if the object only grows.
    pub(crate) fn grown(&self, state: StateId) -> Option<Grown<'_>> {
        self.model.grown(state)
    }

    /// All states from which the action leads to the state, if the model can list them.
    pub(crate) fn sources(&mut self, code: Code, state: StateId) -> Option<Vec<StateId>> {
        if code.is_plain() { None } else { self.model.sources(code.action, state) }
    }

    pub(crate) fn targets(&self, steps: Steps) -> impl Iterator<Item = StateId> + use<'_> {
        let (one, many): (_, &[StateId]) = match steps {
            Steps::None => (None, &[]),
            Steps::One(state) => (Some(state), &[]),
            Steps::Many { start, len } => {
                (None, &self.several[start as usize..(start + len) as usize])
            }
        };
        one.into_iter().chain(many.iter().copied())
    }

    /// Whether the action may leave the state as it is.
    pub(crate) fn may_stay(&mut self, state: StateId, code: Code) -> bool {
        match self.step(state, code) {
            Steps::None => false,
            Steps::One(next) => next == state,
            many @ Steps::Many { .. } => self.targets(many).any(|next| next == state),
        }
    }

    /// The cost of the steps since the last call, in units of a `Meter`.
    pub(crate) fn take_work(&mut self) -> usize {
        std::mem::take(&mut self.work)
    }

    pub(crate) fn bytes(&self) -> usize {
        const ENTRY: usize = size_of::<((StateId, u32), Steps)>() + 1;
        let memo = room(self.memo.len() / 7 * 8, self.memo.capacity() / 7 * 8, ENTRY);
        let several = room(self.several.len(), self.several.capacity(), size_of::<StateId>());
        self.model.bytes() + memo + several
    }

    /// A read that returned one of these states, which are sorted.
    pub(crate) fn read_of_any(&mut self, states: &[StateId]) -> Code {
        match *states {
            [state] => Code { need: Need::Is(state), make: Make::Same, action: PLAIN },
            _ => self.add(Need::Opaque, Make::Same, Choice::Read(states.to_vec())),
        }
    }

    pub(crate) fn write_of_any(&mut self, states: &[StateId]) -> Code {
        if let [state] = *states {
            return Code { need: Need::Any, make: Make::To(state), action: PLAIN };
        }
        let steps = Steps::Many { start: self.several.len() as u32, len: states.len() as u32 };
        self.several.extend(states);
        self.add(Need::Any, Make::Opaque, Choice::Write(steps))
    }

    pub(crate) fn impossible_read(&mut self) -> Code {
        self.add(Need::Opaque, Make::Same, Choice::Impossible(BTreeSet::new()))
    }

    /// The states in which a search has tried the [`Space::impossible_read`] that was added last.
    pub(crate) fn offered_states(&self) -> Vec<StateId> {
        let Some(Choice::Impossible(states)) = self.choices.last() else { return Vec::new() };
        states.iter().copied().collect()
    }

    /// Their codes become invalid.
    pub(crate) fn forget_choices(&mut self) {
        self.choices.clear();
    }

    fn add(&mut self, need: Need, make: Make, choice: Choice) -> Code {
        self.choices.push(choice);
        Code { need, make, action: PLAIN - self.choices.len() as u32 }
    }

    fn ask(&mut self, state: StateId, action: u32) -> Steps {
        match self.choices.get_mut((PLAIN - 1 - action) as usize) {
            Some(Choice::Read(states)) => {
                return states.binary_search(&state).map_or(Steps::None, |_| Steps::One(state));
            }
            Some(Choice::Write(steps)) => return *steps,
            Some(Choice::Impossible(offered)) => {
                offered.insert(state);
                return Steps::None;
            }
            None => {}
        }
        if let Some(steps) = self.memo.get(&(state, action)) {
            return *steps;
        }
        let start = self.several.len();
        self.work += self.model.step(state, action, &mut self.several);
        let next = &mut self.several[start..];
        next.sort_unstable();
        let steps = match *next {
            [] => Steps::None,
            [first, .., last] if first != last => {
                let mut distinct = self.several.split_off(start);
                distinct.dedup();
                self.several.extend(&distinct);
                Steps::Many { start: start as u32, len: distinct.len() as u32 }
            }
            [one, ..] => {
                self.several.truncate(start);
                Steps::One(one)
            }
        };
        self.memo.insert((state, action), steps);
        steps
    }
}

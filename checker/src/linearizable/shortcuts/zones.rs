//! Registers to which each value is written once, in `O(n log n)`, with compare-and-swap and unknown outcomes
//! (after Gibbons & Korach, *Testing shared memories*, 1997).
//!
//! If only one operation leads to a state, then an operation that found the state proves that this *maker* took
//! effect, whatever its outcome. If the maker is a swap, it has found a state itself. So the operations that
//! certainly took effect form *chains*: a write, the reads of its value, the swap that replaced it, the reads of the
//! new value, and so on. All other operations can be left out.
//!
//! In a linearization nothing comes between the operations of a chain. So there is one if and only if
//! * each state that is found has a maker that was called in time;
//! * at most one swap replaces each state, and no read of the state begins after that;
//! * and there are no two chains of which each has a return before a call of the other. A chain's first return and
//!   last call bound its *zone*.
//!
//! One pass checks this at every return, so it stops at the first one up to which there is no linearization, and
//! knows the few operations that contradict each other.
//!
//! Other operations can be *relaxed*: one that needs a state with several makers, or anything but a state, needs
//! nothing. A contradiction among the rest is still one, although there may be an earlier one.

use std::collections::BTreeSet;

use crate::linearizable::search::case::Case;
use crate::linearizable::search::limits::Limits;
use crate::linearizable::search::passes::Death;
use crate::linearizable::search::space::{Code, Need, Space, StateId};

/// The result of this algorithm.
#[derive(Debug)]
pub(super) enum Judged {
    Alive,
    Dead(Box<Death>),
    /// Values repeat, or time is up.
    Unclear,
}

/// What to do about operations that have to be relaxed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ambiguity {
    GiveUp,
    Relax,
}

/// How many moments pass between two looks at the clock.
const OFTEN: usize = 4096;

/// Decides a case in which all hints are complete.
pub(super) fn judge(
    space: &Space<'_>,
    case: &Case,
    ambiguity: Ambiguity,
    limits: Limits<'_>,
) -> Judged {
    // A resolved case has one more state.
    let mut chains = Chains::of(case, space.states() + 1);
    for (now, moment) in (1..).zip(&case.moments) {
        if (now as usize).is_multiple_of(OFTEN) && limits.is_expired() {
            return Judged::Unclear;
        }
        if !moment.is_return() {
            chains.calls.push(now);
            continue;
        }
        let found = chains.ret(moment.operation(), now);
        if chains.is_relaxed && ambiguity == Ambiguity::GiveUp {
            return Judged::Unclear;
        }
        if let Err(conflict) = found {
            let Some(witness) = chains.witness(conflict, now) else { return Judged::Unclear };
            let death = Death { witness: Some(witness), ..Death::at(now as usize - 1, case) };
            return Judged::Dead(Box::new(death));
        }
    }
    if chains.is_relaxed { Judged::Unclear } else { Judged::Alive }
}

/// The index of a moment plus one; 0 is before the first.
type Time = u32;

const NOT_YET: Time = Time::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Maker {
    Nobody,
    Initial,
    Step(u32),
    Several,
}

/// What is known about a state.
#[derive(Clone, Copy, Debug)]
struct State {
    maker: Maker,
    /// The return that proved that it was made, and its chain from then on.
    made: Time,
    chain: u32,
    /// The return that proved that a swap replaced it.
    replaced: Time,
}

#[derive(Clone, Copy, Debug)]
struct Zone {
    first_return: Time,
    last_call: Time,
    /// The return that proved that the operation with the last call took effect.
    proof: Time,
}

/// Why a return is impossible.
#[derive(Clone, Copy, Debug)]
enum Conflict {
    /// Nothing can have led to a state that it needs.
    Unmade,
    /// A swap has replaced this state.
    Replaced(StateId),
    /// The zone of its chain, which reaches to this call now, conflicts with another.
    Overlap { own: u32, call: Time, other: u32 },
}

struct Chains<'a> {
    case: &'a Case,
    states: Vec<State>,
    /// The call of each step so far.
    calls: Vec<Time>,
    /// By chain, in the order of first returns. The first chain begins with the initial state.
    zones: Vec<Zone>,
    last_calls: LastCalls,
    is_relaxed: bool,
}

/// The state that a step leads to, unless it only finds it.
fn made(code: Code) -> Option<StateId> {
    code.made().filter(|state| code.needed() != Some(*state))
}

impl<'a> Chains<'a> {
    fn of(case: &'a Case, states: usize) -> Chains<'a> {
        let unknown = State { maker: Maker::Nobody, made: NOT_YET, chain: 0, replaced: NOT_YET };
        let mut states = vec![unknown; states];
        states[case.initial as usize] = State { maker: Maker::Initial, made: 0, ..unknown };
        let mut most = 1;
        for (number, step) in (0..).zip(&case.steps) {
            if let Some(state) = made(step.code) {
                let maker = &mut states[state as usize].maker;
                *maker = if *maker == Maker::Nobody { Maker::Step(number) } else { Maker::Several };
                most += 1;
            }
        }
        Chains {
            case,
            states,
            calls: Vec::with_capacity(case.steps.len()),
            zones: vec![Zone { first_return: 0, last_call: 0, proof: 0 }],
            last_calls: LastCalls(vec![[(0, 0); 2]; most]),
            is_relaxed: false,
        }
    }

    fn is_unique(&self, state: StateId) -> bool {
        self.states[state as usize].maker != Maker::Several
    }

    fn is_ambiguous(&self, code: Code) -> bool {
        code.need != Need::Any && code.needed().is_none_or(|state| !self.is_unique(state))
    }

    /// Adds a step that returns to its chain, with the makers that it proves.
    fn ret(&mut self, step: usize, now: Time) -> Result<(), Conflict> {
        let code = self.case.steps[step].code;
        let is_known = |state| self.is_unique(state) && self.states[state as usize].made != NOT_YET;
        if made(code).is_some_and(is_known) {
            return Ok(());
        }
        if made(code).is_none() && code.needed().is_none_or(|state| !self.is_unique(state)) {
            self.is_relaxed |= self.is_ambiguous(code);
            return Ok(());
        }
        let (call, joint) = self.trace(step, now)?;
        let chain =
            joint.map_or(self.zones.len() as u32, |state| self.states[state as usize].chain);
        self.enlist(step, chain, now);
        if joint.is_none() {
            self.zones.push(Zone { first_return: now, last_call: 0, proof: now });
        }
        self.extend(chain, call, now)
    }

    /// Goes back over the makers that are in no chain yet. Returns the last call among them and the step, and the
    /// state at which they join a chain, unless they begin one.
    fn trace(&mut self, mut step: usize, now: Time) -> Result<(Time, Option<StateId>), Conflict> {
        let mut last_call = 0;
        loop {
            let (code, call) = (self.case.steps[step].code, self.calls[step]);
            last_call = last_call.max(call);
            if let Some(state) = made(code) {
                self.states[state as usize].made = now;
            }
            let Some(found) = code.needed().filter(|state| self.is_unique(*state)) else {
                self.is_relaxed |= self.is_ambiguous(code);
                return Ok((last_call, None));
            };
            let state = &mut self.states[found as usize];
            let is_swap = made(code).is_some();
            // Swaps that only lead to each other.
            if state.made == now {
                return Err(Conflict::Unmade);
            }
            if state.replaced < if is_swap { now } else { call } {
                return Err(Conflict::Replaced(found));
            }
            if is_swap {
                state.replaced = now;
            }
            match state.maker {
                _ if state.made != NOT_YET => return Ok((last_call, Some(found))),
                Maker::Step(maker) if (maker as usize) < self.calls.len() => step = maker as usize,
                _ => return Err(Conflict::Unmade),
            }
        }
    }

    /// Notes the chain of the states that this return has proved.
    fn enlist(&mut self, step: usize, chain: u32, now: Time) {
        let code = self.case.steps[step].code;
        let mut next = made(code).or(code.needed());
        if let Some(state) = next.filter(|state| !self.is_unique(*state)) {
            debug_assert_eq!(made(code), Some(state));
            next = code.needed();
        }
        while let Some(state) = next.map(|state| &mut self.states[state as usize]) {
            let (Maker::Step(maker), true) = (state.maker, state.made == now) else { break };
            state.chain = chain;
            next = self.case.steps[maker as usize].code.needed();
        }
    }

    /// Extends a zone to a call.
    fn extend(&mut self, own: u32, call: Time, now: Time) -> Result<(), Conflict> {
        let zone = self.zones[own as usize];
        if call <= zone.last_call {
            return Ok(());
        }
        // No call comes after the first return of a new chain.
        if zone.first_return < now {
            let earlier = self.zones.partition_point(|other| other.first_return < call);
            let (other_call, other) = self.last_calls.last_but(earlier, own);
            if zone.first_return < other_call {
                return Err(Conflict::Overlap { own, call, other });
            }
        }
        self.zones[own as usize] = Zone { last_call: call, proof: now, ..zone };
        self.last_calls.raise(own, call);
        Ok(())
    }
}

/// A longer counterexample begins in the middle of a chain.
const SHORT: usize = 16;

impl Chains<'_> {
    /// The step that is called or returns at this time.
    fn at(&self, time: Time) -> Option<usize> {
        Some(self.case.moments[time.checked_sub(1)? as usize].operation())
    }

    /// The step that made the state that another one needs, if it was called.
    fn maker(&self, finder: usize) -> Option<usize> {
        match self.states[self.case.steps[finder].code.needed()? as usize].maker {
            Maker::Step(maker) => Some(maker as usize).filter(|maker| *maker < self.calls.len()),
            Maker::Nobody | Maker::Initial | Maker::Several => None,
        }
    }

    /// The steps at these times with their makers, back to a write or to the state `start`.
    fn with_makers(&self, times: &[Time], start: StateId) -> BTreeSet<usize> {
        let mut steps = BTreeSet::new();
        for time in times {
            let mut next = self.at(*time);
            while let Some(step) = next.filter(|step| steps.insert(*step)) {
                next =
                    self.maker(step).filter(|_| self.case.steps[step].code.needed() != Some(start));
            }
        }
        steps
    }

    /// The operations that contradict each other; `None` if one of them was relaxed, so that they alone would seem
    /// wrong for another reason.
    fn witness(&self, conflict: Conflict, now: Time) -> Option<Case> {
        let (mut times, mut start) = (vec![now], self.case.initial);
        let (mut first, mut middle) = (0, None);
        match conflict {
            Conflict::Unmade => {}
            Conflict::Replaced(state) => {
                times.push(self.states[state as usize].replaced);
                middle = Some(state);
            }
            Conflict::Overlap { own, call, other } => {
                first = self.zones[own as usize].first_return;
                let other = self.write_within(first, call).unwrap_or(self.zones[other as usize]);
                times.extend([other.first_return, other.proof]);
                middle = self.made_before(now, other.last_call);
            }
        }
        let mut steps = self.with_makers(&[&times[..], &[first]].concat(), start);
        if let Some(middle) = middle.filter(|_| steps.len() > SHORT) {
            (steps, start) = (self.with_makers(&times, middle), middle);
        }
        if steps.iter().any(|step| self.is_ambiguous(self.case.steps[*step].code)) {
            return None;
        }
        let part = self.case.part(now as usize - 1, |step| !steps.contains(&step));
        Some(Case { initial: start, ..part })
    }

    /// The last write that was called and returned between two times, as a zone. No conflict is easier to see.
    fn write_within(&self, from: Time, until: Time) -> Option<Zone> {
        (from + 1..until).rev().find_map(|time| {
            let moment = self.case.moments[time as usize - 1];
            let (step, call) = (moment.operation(), self.calls[moment.operation()]);
            let is_within = moment.is_return() && from < call;
            let zone = Zone { first_return: time, last_call: call, proof: time };
            (is_within && self.case.steps[step].code.is_reset()).then_some(zone)
        })
    }

    /// Of the states that led to the return at `now`, the last that was certainly made before a time.
    fn made_before(&self, now: Time, time: Time) -> Option<StateId> {
        let steps = std::iter::successors(self.at(now), |step| self.maker(*step));
        let mut found = steps.filter_map(|step| self.case.steps[step].code.needed());
        found.find(|state| self.is_unique(*state) && self.states[*state as usize].made < time)
    }
}

/// The last calls of the first so many chains: a Fenwick tree. Each node has the latest two of different chains, as
/// pairs of call and chain.
struct LastCalls(Vec<[(Time, u32); 2]>);

impl LastCalls {
    fn raise(&mut self, chain: u32, call: Time) {
        let mut at = chain as usize;
        while let Some([first, second]) = self.0.get_mut(at) {
            if first.1 == chain {
                first.0 = call;
            } else if call > first.0 {
                (*first, *second) = ((call, chain), *first);
            } else if call > second.0 {
                *second = (call, chain);
            }
            at |= at + 1;
        }
    }

    /// The last call among the first `chains` chains except one, and its chain.
    fn last_but(&self, mut chains: usize, but: u32) -> (Time, u32) {
        let mut last = (0, 0);
        while chains > 0 {
            let [first, second] = self.0[chains - 1];
            last = last.max(if first.1 == but { second } else { first });
            chains &= chains - 1;
        }
        last
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{History, Outcome, Value};
    use crate::linearizable::search::guess::tests::LIMITS;
    use crate::linearizable::search::partition::{Partition, partitions};
    use crate::rules::Register;
    use crate::testing::{by_definition, cases, simulated};

    /// A register to which mostly new values are written. Some results are those of an earlier state.
    fn random(seed: u64, operations: u64, writes: u64) -> History {
        let (mut next, repeats, compares) = (0, seed.is_multiple_of(4), seed % 8 == 1);
        let call = |below: &mut dyn FnMut(u64) -> u64, state: &i64| {
            next += 1;
            let new = if repeats && below(4) == 0 { below(3) as i64 } else { next };
            let from = if below(4) > 0 { *state } else { (next + 1 - below(4) as i64).max(0) };
            match below(100) {
                kind if kind < writes => ("write", Value::Int(new)),
                ..60 => ("cas", Value::list([from.into(), new.into()])),
                _ => ("read", Value::Nil),
            }
        };
        let apply = |state: &mut i64, f: &str, input: &Value| {
            match (f, input.as_pair()) {
                ("read", _) => return Some(Value::Int(*state)),
                (_, None) => *state = input.as_int()?,
                (_, Some((from, to))) if from.as_int()? == *state => *state = to.as_int()?,
                _ => return compares.then_some(false.into()),
            }
            Some(input.clone())
        };
        simulated(seed, operations, 0, call, apply)
    }

    /// Whether a case is linearizable by the definition.
    fn lives(part: &Partition<'_>, case: &Case) -> bool {
        let operation = |step: &crate::linearizable::search::partition::Step| {
            let mut operation = part.operation(step).clone();
            if !step.returns() {
                operation.outcome = Outcome::Info;
            }
            operation
        };
        // Without its result, a `cas` that failed could succeed.
        let steps = case.steps.iter().filter(|step| step.returns() || !step.code.is_observer());
        let initial = Value::Int(part.space.describe(case.initial).parse().unwrap());
        by_definition(&Register::with_initial(initial), &steps.map(operation).collect::<Vec<_>>())
    }

    /// Counts the results: alive, dead, dead although relaxed, and dead from the middle of a chain.
    fn compare(seeds: u64, operations: impl Fn(u64) -> u64, writes: u64) -> [u32; 4] {
        let (model, mut counts) = (Register::with_initial(Value::Int(0)), [0; 4]);
        for seed in 0..cases(seeds) {
            let history = random(seed, operations(seed), writes);
            let Some(part) = partitions(&model, &history).unwrap().pop() else { continue };
            let case = &part.case;
            let exact = judge(&part.space, case, Ambiguity::GiveUp, LIMITS);
            let is_unique = !seed.is_multiple_of(4) && seed % 8 != 1;
            assert!(!is_unique || !matches!(exact, Judged::Unclear), "seed {seed}");
            match judge(&part.space, case, Ambiguity::Relax, LIMITS) {
                Judged::Alive => {
                    assert!(by_definition(&model, history.operations()), "seed {seed}");
                    counts[0] += 1;
                }
                Judged::Dead(death) => {
                    assert!(!by_definition(&model, history.operations()), "seed {seed}");
                    assert!(!lives(&part, &case.part(death.moment, |_| false)), "seed {seed}");
                    let witness = death.witness.unwrap();
                    assert!(witness.culprit().is_some() && !lives(&part, &witness), "seed {seed}");
                    let is_exact = matches!(exact, Judged::Dead(_));
                    let before = case.part(death.moment - 1, |_| false);
                    assert!(!is_exact || lives(&part, &before), "seed {seed}: not the first");
                    counts[if is_exact { 1 } else { 2 }] += 1;
                    counts[3] += u32::from(witness.initial != case.initial);
                }
                Judged::Unclear => assert!(matches!(exact, Judged::Unclear), "seed {seed}"),
            }
        }
        counts
    }

    #[test]
    fn agrees_with_the_definition() {
        let [alive, dead, relaxed, _] = compare(10_000, |seed| 3 + seed % 13, 25);
        assert!(alive.min(dead) > 1_000 && relaxed > 20, "{alive} {dead} {relaxed}");
    }

    #[test]
    fn a_counterexample_in_a_long_chain_begins_in_its_middle() {
        let [alive, _, _, middle] = compare(3_000, |_| 62, 1);
        assert!(alive.min(middle) > 20, "{alive} {middle}");
    }
}

//! Samples the operations of clients.
//!
//! Clients compete for a few *hot* keys, where the next write soon hides a lost write. So some runs also have *cold*
//! keys, which keep their values until the final reads.

use super::Workload;
use super::draw::weighted;
use super::script::Numbers;
use chaos_check::check::{PropertyExt, Trait};
use chaos_client::padding;
use chaos_node::behaviour::POLL;
use chaos_node::{KEY_VALUE, Nanos, NodeId, Op, Operation, Rng, Value, Values, is_transaction};
use chaos_plan::plan::{ClientPlan, PlannedFault, PlannedOperation};

/// The probability, in millionths, that a client first asks a random node instead of the one that responded last.
/// Without this, clients would never return to a node that was once unresponsive.
const WANDER: u32 = 150_000;

/// The possible numbers of cold keys (extra keys that are seldom overwritten). Each seed samples one entry.
pub(super) const COLD_KEYS: [u16; 4] = [0, 0, 12, 40];
/// The number of operations over which the first writes to the cold keys are spread: about one default run.
const SPREAD: u64 = 400;

/// Clients slow down in a long fault: the mean gap between operations is at least its age divided by this number.
const SLOWDOWN: u64 = 100;

impl Workload {
    /// Whether runs may add seldom-written keys. The reasons in `refusals` may depend on the number of keys, and forbid it.
    fn may_have_cold_keys(&self) -> bool {
        self.is_default.keys
            && self.keys > 1
            && self.hot_keys.is_none()
            && self.oracle.refusals.is_empty()
    }

    pub(super) fn has_check_program(&self) -> bool {
        self.oracle.invariants.iter().any(|invariant| invariant.check.is_some())
    }

    /// Whether a check limits a rate, such as leader changes, and so needs the stated load and frequency of faults.
    pub fn checks_rates(&self) -> bool {
        self.oracle.checks.iter().any(|check| check.has(Trait::LimitsRate))
    }

    /// The write for extra, seldom-overwritten keys, if runs may have them. Only the key-value model needs such keys.
    pub fn cold_write(&self) -> Option<&'static Operation> {
        if !self.may_have_cold_keys() || Some(&*self.oracle.model) != KEY_VALUE.model {
            return None;
        }
        let mut used = self.operations.iter().filter(|(_, weight)| *weight > 0).map(|it| it.0);
        used.find(|operation| Some(operation.f) == self.profile.write)
    }

    /// The operation that stores a value, if every operation of the workload supports [padded](padding) values.
    pub fn padded_write(&self) -> Option<&'static Operation> {
        let all = self.choices.operations.iter().flatten().chain(&self.operations);
        let mut used = all.filter(|(_, weight)| *weight > 0).map(|(operation, _)| *operation);
        let suits = |operation: &Operation| {
            !self.target.is_own_operation(operation.f)
                && (operation.reads || padding::suits(operation.f))
        };
        if !self.is_external || self.target.is_clientless() || !used.clone().all(suits) {
            return None;
        }
        used.find(|operation| padding::stores_value(operation.f))
    }

    pub(super) fn check_value_size(&self) -> Result<(), String> {
        let size = self.max_value_size.unwrap_or(0);
        chaos_plan::validation::check_value_size(size)?;
        if size > 0 && self.padded_write().is_none() {
            return Err("long values need an unmodified program with `put` or `enqueue`, and no transactions \
                        or operations of your own: remove this key".to_owned());
        }
        Ok(())
    }

    /// Whether transactions may move on to fresh keys during a run, so that they often race for a key's first write.
    pub fn may_move_on(&self) -> bool {
        self.may_have_cold_keys()
            && self.operations.iter().any(|(it, weight)| *weight > 0 && is_transaction(it.f))
    }

    /// The operation of the final reads: the clients' transaction, unless a check needs the API's plain read.
    pub(super) fn final_read(&self) -> &'static str {
        let mut used = self.operations.iter().filter(|(_, weight)| *weight > 0);
        if !self.sampling.reads_in_transactions()
            || self.oracle.checks.iter().any(|check| check.has(Trait::ComparesData))
        {
            return self.read.f;
        }
        used.find(|(known, _)| is_transaction(known.f)).map_or(self.read.f, |(known, _)| known.f)
    }

    /// Whether the operation is never retried. Retrying a poll would hide that the first attempt consumed messages.
    pub(super) fn sends_once(&self, operation: &Operation) -> bool {
        operation.once
            || (operation.f == POLL
                && self.target.keeps_poll_position()
                && self.sampling.polls_once())
    }

    /// All keys: first those that clients compete for, and then the extra keys that are seldom overwritten.
    pub fn all_keys(&self) -> Vec<Value> {
        Values::new(self.nodes, self.keys + self.cold_keys).keys().collect()
    }

    /// Whether seeds may vary the load, by adding keys and by slowing clients down during long faults.
    pub(super) fn varies_load(&self) -> bool {
        self.sampling.varies_load() && self.is_external && self.swarm && !self.faults.is_empty()
    }
}

/// Makes the operations of one run, each with a new value.
pub struct Generator<'a> {
    workload: &'a Workload,
    values: Values,
    cold_keys: Vec<Value>,
    cold_writes: usize,
    /// The number of operations so far, if that number decides which keys are in use. None otherwise.
    moves: Option<u64>,
}

impl<'a> Generator<'a> {
    pub fn new(workload: &'a Workload) -> Generator<'a> {
        let moves_on = workload.cold_keys > 0 && workload.may_move_on();
        let mut values = Values::new(
            workload.nodes,
            workload.keys + if moves_on { workload.cold_keys } else { 0 },
        )
        .above(Numbers::of(&workload.script).highest());
        // Make some `cas` operations expect a stale value. On built-in targets, failed writes already cause that.
        if workload.target.server().is_some() && workload.sampling.has_stale_comparisons() {
            values.include_stale();
        }
        let cold_keys = match workload.cold_keys {
            0 => Vec::new(),
            _ => workload.all_keys().split_off(workload.keys.into()),
        };
        Generator { workload, values, cold_keys, cold_writes: 0, moves: moves_on.then_some(0) }
    }

    /// With `hot_keys`, slides the window of keys in use to its position at time `at` of a run that lasts until `end`.
    pub fn advance(&mut self, at: Nanos, end: Nanos) {
        if let Some(count) = self.workload.hot_keys {
            self.values.move_on(count, at, end);
        }
    }

    pub fn hot_key(&mut self, rng: &mut Rng) -> Value {
        self.values.next_key(rng)
    }

    /// Samples an operation from `mix`, on one of the hot keys, which clients compete for.
    pub fn hot(&mut self, mix: &[(&Operation, u32)], rng: &mut Rng) -> PlannedOperation {
        if let Some(moves) = &mut self.moves {
            *moves += 1;
            self.values.move_on(self.workload.keys, Nanos(*moves), Nanos(SPREAD));
        }
        let key = self.values.next_key(rng);
        let operation = weighted(mix, rng);
        let value = (operation.argument)(&mut self.values, rng);
        let key = if operation.keyless { Value::Nil } else { key };
        let op = Op { f: operation.f.to_owned(), key, value };
        let once = self.workload.sends_once(operation);
        let serving = self.workload.target.serving(self.workload.nodes);
        let first = (operation.anywhere || rng.chance(WANDER))
            .then(|| NodeId(rng.within(1..=u64::from(serving)) as u16));
        PlannedOperation {
            at: Nanos::ZERO,
            op,
            first,
            stays: false,
            once,
            patient: false,
            direct: false,
        }
    }

    /// A write to the least recently written of the cold (seldom-overwritten) keys. None if the run has no such keys.
    pub fn cold(&mut self) -> Option<PlannedOperation> {
        let key = self.cold_keys[self.cold_writes.checked_rem(self.cold_keys.len())?].clone();
        let write = self.workload.cold_write()?;
        self.cold_writes += 1;
        let op =
            Op { f: write.f.to_owned(), key, value: Value::Text(self.values.fresh().to_string()) };
        Some(PlannedOperation {
            at: Nanos::ZERO,
            op,
            first: None,
            stays: false,
            once: write.once,
            patient: false,
            direct: false,
        })
    }
}

/// Samples the operations, which start at random times and go to the clients in turn. No operation depends on later
/// faults, so a plan that the search derives by changing those faults begins like the original.
pub(super) fn clients(workload: &Workload, faults: &[PlannedFault], seed: u64) -> Vec<ClientPlan> {
    let mut clients = vec![ClientPlan { operations: Vec::new() }; usize::from(workload.clients)];
    if clients.is_empty() || workload.target.is_clientless() {
        return Vec::new();
    }
    let (rng, mut generator) = (&mut Rng::stream(seed, "operations"), Generator::new(workload));
    let slows_down = workload.varies_load() && workload.is_default.rate && !workload.checks_rates();
    let is_long = |fault: &&PlannedFault| slows_down && fault.lasts > workload.every * SLOWDOWN;
    let mut long = faults.iter().filter(is_long).peekable();
    let mut at = Nanos::ZERO;
    for turn in 0.. {
        while long.next_if(|fault| fault.at + fault.lasts <= at).is_some() {}
        let lasted = long.peek().map_or(Nanos::ZERO, |fault| at.saturating_sub(fault.at));
        at += rng.time(Nanos::ZERO..=workload.every.max(lasted / SLOWDOWN) * 2);
        if at >= workload.duration {
            break;
        }
        generator.advance(at, workload.duration);
        let is_cold = generator.cold_writes < generator.cold_keys.len()
            && rng.below(SPREAD) < workload.cold_keys.into();
        let cold = if is_cold { generator.cold() } else { None };
        let operation = cold.unwrap_or_else(|| generator.hot(&workload.operations, rng));
        let client = turn % clients.len();
        clients[client].operations.push(PlannedOperation { at, ..operation });
    }
    clients
}

#[cfg(test)]
mod tests {
    use crate::{Workload, draw, load};
    use chaos_plan::plan::Plan;
    use std::collections::BTreeSet;

    fn plans(keys: &str) -> Vec<Plan> {
        let workload = load("w", &format!("target: raft\n{keys}"), &crate::test_targets()).unwrap();
        let workload = Workload { is_external: true, ..workload };
        (0..20).map(|seed| draw::plan(&workload, seed)).collect()
    }

    #[test]
    fn runs_vary_their_keys_unless_the_workload_states_them() {
        let counts = |keys| -> BTreeSet<_> {
            plans(keys).iter().map(|it| it.load.final_reads.len()).collect()
        };
        assert_eq!(counts(""), [3, 15, 43].into());
        for keys in ["keys: 3", "swarm: false", "operations: { get: 1, append: 1 }"] {
            assert_eq!(counts(keys), [3].into(), "{keys}");
        }
    }

    #[test]
    fn a_cold_key_is_written_at_most_once() {
        let mut writes = BTreeSet::new();
        for plan in plans("") {
            for key in &plan.load.final_reads[3..] {
                let all = plan.load.clients.iter().flat_map(|it| &it.operations);
                writes.insert(all.filter(|it| it.op.key == *key).count());
            }
        }
        assert_eq!(writes.last(), Some(&1));
    }

    #[test]
    fn clients_slow_down_in_a_long_fault_unless_the_workload_states_their_rate() {
        let rate = |keys: &str| {
            let plans = plans(&format!("recovery: 10s\n{keys}"));
            let longest = plans.iter().max_by_key(|plan| plan.schedule.duration).unwrap();
            chaos_plan::plan::Size::of(longest).operations as u64 * 1000
                / longest.schedule.duration.as_millis()
        };
        assert!(rate("") < 60 && rate("rate: 150/s") > 140);
    }
}

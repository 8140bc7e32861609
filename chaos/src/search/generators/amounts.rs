//! Runs that scale up one quantity (*amount*): the number or bytes of writes, or the length of an outage or idle time.
//!
//! Systems compact, give up and expire at thresholds that chaos cannot know. So each amount is multiplied by 4 from one
//! run (a *step*) to the next, and the cheapest step goes first. All earlier steps together cost a third of the last.
//!
//! The shortest outages of one node role share a run.

use super::{Finished, PlanGenerator, Proposal};
use crate::client::padding;
use crate::experiment::growth::FACTOR;
use crate::experiment::limits::Amount as Bound;
use crate::faults::Fault;
use crate::plan::AllowedLoss;
use crate::search::ledger::{EntryId, RUN, Status};
use crate::search::listed::{LEASES, ListedFault};
use crate::search::schedule::Share;
use crate::search::situation::{self, Data, Load, Situation, Victim};
use crate::search::state::State;
use crate::search::{LIST, limits};
use crate::world::WorldKind;
use chaos_node::{Nanos, NodeId};
use std::collections::BTreeSet;

const NAME: &str = "amounts";
pub(super) const FIRST_WRITES: u64 = 800;
/// The number of outages of the shortest length that share one run.
const SHARED: u64 = 4;
const FIRST_TIME: Nanos = LEASES;
/// Stores flush, rotate and checkpoint after 64 to 100 MB, which this exceeds.
const FIRST_MEGABYTES: u64 = 128;
/// A run that stores many megabytes is skipped if, with the program's value size, it needs more writes than this.
const MAX_WRITES: u64 = 51_200;
/// A larger run is skipped if its estimated cost exceeds this, because it could hit the CPU limit of a run.
const MAX_COST: u64 = 10_000_000;

#[derive(Clone, Copy)]
enum Amount {
    Writes,
    Bytes,
    Idleness,
    /// Two crashes, as far apart as the time in `may_lose`. Holds the index of the crash fault, and that time.
    Window(usize, Nanos),
    /// The length of an outage. Holds the index of the fault, and the length to start with.
    Outage(usize, Nanos),
}

impl Amount {
    /// Whether this step of the quantity exceeds a bound that keeps runs within the system's limits.
    fn exceeds(self, step: usize, bound: Bound) -> bool {
        let times = FACTOR.pow(step as u32);
        match (self, bound) {
            // The first step is shortened instead, or no outage would come near a short lifetime.
            (Amount::Idleness | Amount::Outage(..), Bound::Age(_)) if step == 0 => false,
            (Amount::Writes, Bound::Operations(most)) => FIRST_WRITES * times > most,
            (Amount::Bytes, Bound::Operations(_)) => true,
            (Amount::Idleness, Bound::Age(most)) => FIRST_TIME * times > most,
            (Amount::Window(_, time) | Amount::Outage(_, time), Bound::Age(most)) => {
                time * times > most
            }
            _ => false,
        }
    }

    /// The node role whose shortest outages may share a run with this one. Replicas need a whole run to catch up.
    fn shared_role(self, state: &State) -> Option<NodeId> {
        let Amount::Outage(index, FIRST_TIME) = self else { return None };
        let (fault, workload) = (&state.faults[index], &state.workload);
        fault
            .group()
            .filter(|_| fault.has_episodes && (workload.target.has_roles() || workload.nodes == 1))
    }
}

struct Ladder {
    amount: Amount,
    steps: Vec<EntryId>,
    /// The index and the cost of the last step that has finished.
    measured: Option<(usize, u64)>,
}

struct Amounts(Vec<Ladder>);

pub(super) fn open(state: &mut State, weight: u64) -> Option<Share> {
    let State { workload, world, faults, .. } = &*state;
    // Each entry is a quantity to scale up, the number of sizes that `-n auto` tries, and the maximum number of sizes.
    let mut amounts = Vec::new();
    amounts.extend(allows(state, Data::Writes(0)).then_some((Amount::Writes, 3, 5)));
    amounts.extend(allows(state, Data::Aged(FIRST_TIME)).then_some((Amount::Idleness, 2, 4)));
    let mut seen = BTreeSet::new();
    for (index, fault) in faults.iter().enumerate() {
        if let Some(window) = workload.oracle.allowed_loss.and_then(AllowedLoss::window)
            && (fault.kills_all() || (fault.is_crash() && fault.victim == Victim::Leader))
            && (fault.has_episodes && !fault.is_long)
        {
            amounts.insert(0, (Amount::Window(index, window), 1, 1));
        }
        let is_kill = matches!(fault.form(), Fault::Kill(_));
        let is_silent = fault.form().silences() && !fault.form().kills();
        // Brief kills count too: a lone node has no peer to time out, but may discard old data when it restarts.
        if (is_kill || (fault.is_long && (is_silent || fault.resets_all())))
            && limits::of_minutes(workload, *world).is_none()
            && seen.insert((fault.label, fault.role))
        {
            amounts.push(match fault.lasts >= FIRST_TIME {
                // The basic list of faults already has an outage of `FIRST_TIME`, so start with the next length.
                true if !is_kill => (Amount::Outage(index, FIRST_TIME * FACTOR), 1, 3),
                // The third length, 640 s, outlasts two rounds of five-minute retries.
                _ => (Amount::Outage(index, FIRST_TIME), if is_kill { 3 } else { 2 }, 4),
            });
        }
    }
    let mut ladders = Amounts(Vec::new());
    for (amount, needed, most) in amounts {
        ladders.add(state, amount, needed, most);
    }
    if let (Some(size), WorldKind::Exact) = (state.workload.max_value_size, state.world) {
        ladders.add_bytes(state, size);
    }
    (state.scope.has_list && !state.faults.is_empty()).then(|| Share::new(NAME, weight, ladders))
}

impl Amounts {
    /// Lists the runs that scale up one quantity: `needed` sizes for `-n auto`, and up to `most` in a longer campaign.
    fn add(&mut self, state: &mut State, amount: Amount, needed: usize, most: usize) {
        if !(state.scope.has_list && state.deal()) {
            return;
        }
        let goes_beyond = !state.scope.is_auto && state.world == WorldKind::Exact;
        let steps = (0..if goes_beyond { most } else { needed }).map(|step| {
            let situation::Episode { name, situation, .. } =
                episodes(state, amount, step, 0).remove(0);
            let size = match step {
                0 if amount.shared_role(state).is_some() => RUN / SHARED,
                _ if step < needed => RUN,
                _ => 0,
            };
            let writes = situation.data.writes(state);
            state.ledger.add_large(NAME, name, size, writes)
        });
        self.0.push(Ladder { amount, steps: steps.collect(), measured: None });
    }

    /// Lists the runs that store many megabytes. That needs the program's maximum value size, which is known at the
    /// start if the workload states `max_value_size`, and otherwise after the first run.
    fn add_bytes(&mut self, state: &mut State, value_size: u32) {
        let fits = |step: &u32| {
            let megabytes = FIRST_MEGABYTES * FACTOR.pow(*step);
            padding::values_for(megabytes, value_size).is_some_and(|writes| writes <= MAX_WRITES)
        };
        let steps = (0..2).take_while(fits).count();
        if steps > 0 && allows(state, Data::Writes(0)) {
            self.add(state, Amount::Bytes, 1, steps);
            // Storing many bytes reveals new I/O points, so it goes before long outages and idle times.
            self.0.sort_by_key(|ladder| {
                matches!(ladder.amount, Amount::Idleness | Amount::Outage(..))
            });
        }
    }
}

fn allows(state: &State, data: Data) -> bool {
    limits::of_data(&state.workload, state.world, data).is_none()
        && !closing_faults(state).is_empty()
}

/// The faults that test whether stored data survives: a follower's outage, the leader's, and a restart of all nodes.
fn closing_faults(state: &State) -> Vec<usize> {
    let first = |holds: &dyn Fn(&ListedFault) -> bool| {
        let suitable = state.faults.iter().enumerate().filter(|(_, fault)| {
            fault.has_episodes && !fault.is_long && fault.form().silences() && holds(fault)
        });
        suitable.min_by_key(|(_, fault)| state.is_suspect(fault)).map(|(index, _)| index)
    };
    let Some(main) = first(&|_| true) else { return Vec::new() };
    let role = state.faults[main].role;
    let follower = first(&|fault| fault.role == role && fault.victim == Victim::Follower);
    follower.into_iter().chain([main]).chain(first(&ListedFault::kills_all)).collect()
}

fn episodes(state: &State, amount: Amount, step: usize, seed: u64) -> Vec<situation::Episode> {
    let times = FACTOR.pow(step as u32);
    let (faults, data) = match amount {
        Amount::Writes => (closing_faults(state), Data::Writes(FIRST_WRITES * times)),
        Amount::Bytes => (closing_faults(state), Data::Megabytes(FIRST_MEGABYTES * times)),
        Amount::Idleness => (closing_faults(state), Data::Aged(FIRST_TIME * times)),
        Amount::Window(fault, window) => (vec![fault; 2], Data::Aged(window)),
        Amount::Outage(fault, _) => (vec![fault], Data::Tiny),
    };
    let episode = |fault| Situation { data, ..Situation::usual(fault) }.episode(state, seed);
    let mut episodes = Vec::from_iter(faults.into_iter().map(episode));
    if let Amount::Outage(fault, first) = amount {
        episodes[0].name = format!("{} for {}", state.faults[fault].name, first * times);
        episodes[0].lasts = situation::offbeat(first * times, seed);
    } else if let Amount::Window(..) = amount {
        episodes[0].name += " since a restart";
        episodes[0].situation.data = Data::Tiny;
        // A request after the wait could make the store flush.
        for episode in &mut episodes {
            episode.situation.load = Load::Idle;
        }
    }
    episodes[0].needs_victim = !state.workload.target.has_roles();
    episodes
}

impl Amounts {
    /// The next run that scales up a quantity: its estimated cost, the quantity's list of sizes, and the index in it.
    fn next(&self, state: &State, mean: u64) -> Option<(u64, &Ladder, usize)> {
        let steps = self.0.iter().filter_map(|ladder| {
            let step = ladder.steps.iter().position(|id| state.ledger.is_pending(*id))?;
            let (known, cost) = ladder.measured.unwrap_or((0, mean));
            Some((cost * FACTOR.pow(step.saturating_sub(known) as u32), ladder, step))
        });
        // Try the smallest size of every quantity first. Then go by cost, with unmeasured costs last.
        steps.min_by_key(|(cost, ladder, step)| {
            let rank = match ladder.measured {
                _ if *step == 0 => 0,
                Some(_) => *cost,
                None => u64::MAX,
            };
            // Earlier nights may have done all steps that precede an optional one.
            (state.has_memory && state.ledger[ladder.steps[*step]].is_optional(), rank)
        })
    }
}

impl PlanGenerator for Amounts {
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let (_, first, step) = self.next(state, 0)?;
        let role = |ladder: &Ladder| {
            let entry = &state.ledger[ladder.steps[0]];
            let is_fresh = entry.status == Status::Pending && !entry.was_missed;
            if is_fresh { ladder.amount.shared_role(state) } else { None }
        };
        let mut ladders = vec![first];
        if role(first).is_some() {
            let alike = self.0.iter().filter(|ladder| role(ladder) == role(first));
            ladders = alike.take(SHARED as usize).collect();
        }
        let tries = ladders.iter().map(|ladder| ladder.steps[step]).collect();
        let episodes = ladders.iter().flat_map(|ladder| episodes(state, ladder.amount, step, seed));
        let episodes = Vec::from_iter(episodes);
        let (plan, data) = (situation::plan(state, &episodes, seed), episodes[0].situation.data);
        Some(Proposal { plan, strategy: LIST, parent: None, tries, data })
    }

    fn next_cost(&self, state: &State, mean: u64) -> Option<u64> {
        Some(self.next(state, mean)?.0)
    }

    fn observe(&mut self, state: &mut State, run: &Finished<'_>) {
        let progress = &run.result.progress;
        if let Some(size) = progress.value_size {
            self.add_bytes(state, size);
        }
        for ladder in &mut self.0 {
            for (step, id) in ladder.steps.iter().enumerate() {
                let has_passed = state.ledger[*id].status == Status::Tried
                    && (progress.limits.is_empty() || !run.tries.contains(id));
                if !has_passed && state.bounds().any(|bound| ladder.amount.exceeds(step, bound)) {
                    state.ledger.set(*id, Status::Excluded);
                }
            }
            let Some(step) = ladder.steps.iter().position(|id| run.tries.contains(id)) else {
                continue;
            };
            let entry = &state.ledger[ladder.steps[step]];
            // Another outage in the same run may have ended the run before this outage was tested.
            if run.tries.len() > 1 && entry.status == Status::Pending {
                continue;
            }
            let cost = progress.spent.cost / run.tries.len() as u64;
            ladder.measured = Some((step, cost));
            // If this size caused a failure, skip the larger sizes, which would only repeat it.
            let is_blamed = progress.failed_in.as_ref().is_none_or(|name| *name == entry.name);
            let has_failed = (progress.is_violated && is_blamed) || progress.episodes.is_empty();
            for (ahead, id) in (0..).zip(&ladder.steps[step..]) {
                let is_costly = cost * FACTOR.pow(ahead) > MAX_COST;
                if state.ledger.is_pending(*id) && (has_failed || is_costly) {
                    state.ledger.set(*id, Status::Missed);
                }
            }
        }
    }
}

//! Tries fault scenarios (*situations*): each condition alone, then each fault with each, then random combinations.
//!
//! The first stage is the *sweep*: each operator action, each fault at each victim under the usual conditions, and each
//! other timing, load and kind of data with one fault.

use super::amounts::FIRST_WRITES;
use super::points::POWER_CUTS;
use super::{Finished, PlanGenerator, Proposal};
use crate::faults::{Fault, disk::DiskTrouble};
use crate::search::ledger::{EntryId, RUN, Status};
use crate::search::listed::ListedFault;
use crate::search::schedule::Share;
use crate::search::situation::{self, Data, Load, Moment, Situation, Victim};
use crate::search::state::State;
use crate::search::{Scope, actions, limits, scripts};
use crate::workload::Workload;
use crate::world::WorldKind;
use chaos_node::{NodeId, Rng};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub const NAME: &str = "situations";
pub const SWEEP: &str = "sweep";
const BLOCK: u32 = 4096;

#[derive(Default)]
struct Situations {
    entries: BTreeMap<EntryId, Listed>,
    /// The to-do entries that test one operator action or a pair in a run of their own, with the actions' indexes.
    actions: BTreeMap<EntryId, Vec<usize>>,
}

#[derive(Clone, Copy)]
struct Listed {
    situation: Situation,
    tier: Tier,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    Sweep,
    /// The first scenario with a larger kind of data. It is listed once the maximum value size has been measured.
    Measured,
    Pair,
}

pub(super) fn open(state: &mut State, weight: u64) -> Option<Share> {
    let mut situations = Situations::default();
    situations.add_actions(state);
    situations.add(state, &initial(state));
    (!state.faults.is_empty() || !state.actions.is_empty())
        .then(|| Share::new(NAME, weight, situations))
}

/// The number of fault scenarios in the first stage of a campaign, which tries each fault, timing, load and data once.
pub fn sweep_length(workload: &Workload, world: WorldKind) -> u64 {
    let state = State::new(workload, world, Scope::WHOLE);
    let situations = initial(&state).into_iter().filter(|listed| listed.tier == Tier::Sweep);
    (state.actions.len() + situations.count()) as u64
}

fn initial(state: &State) -> Vec<Listed> {
    let usual = (0..state.faults.len()).map(Situation::usual);
    let mut all = Vec::from_iter(usual.map(|situation| Listed { situation, tier: Tier::Sweep }));
    let mut seen = BTreeSet::new();
    for situation in (0..state.faults.len()).flat_map(|fault| variations(state, fault)) {
        let Situation { fault, moment, load, data } = situation;
        // Try each fault timing once per node role, because each role starts and connects in its own way.
        let role = (moment != Moment::Any).then_some(state.faults[fault].role);
        let single = if data >= Data::Long { Tier::Measured } else { Tier::Sweep };
        let is_new = seen.insert((role, moment, load, data)) || data == Data::Unflushed;
        let tier = if is_new { single } else { Tier::Pair };
        all.push(Listed { situation, tier });
    }
    // Nodes start at different times in every deployment, so test that before less common faults, dependencies first.
    all.sort_by_key(|Listed { situation, .. }| {
        let fault = &state.faults[situation.fault];
        match situation.moment {
            Moment::Any if fault.is_early() => (0, None),
            Moment::LoneStart | Moment::FirstBoot => (1, Some(Reverse(fault.role))),
            _ => (2, None),
        }
    });
    // After the sweep, each seed begins at another place, so that short campaigns do not all try the same pairs.
    let mut pairs = Vec::from_iter(all.extract_if(.., |listed| listed.tier == Tier::Pair));
    Rng::stream(state.scope.seed, "pairs").shuffle(&mut pairs);
    all.extend(pairs);
    all
}

/// The scenarios of one fault that differ from its default scenario in exactly one of timing, load and stored data.
fn variations(state: &State, index: usize) -> Vec<Situation> {
    let State { workload, world, faults, .. } = state;
    let (fault, usual, mut all) = (&faults[index], Situation::usual(index), Vec::new());
    if matches!(fault.victim, Victim::Node(_)) || fault.interrupts_catch_up() {
        return all;
    }
    let (form, is_brief) = (fault.form(), fault.has_episodes && !fault.is_long);
    let has_crash = state.has_crash(fault.role);
    let is_shutdown = matches!(form, Fault::Terminate(_)) && fault.victim == Victim::Leader;
    let follows_crash = is_brief && has_crash && (fault.is_crash() || is_shutdown || !form.kills());
    let has_stages = fault.is_long
        && workload.nodes > 1
        && matches!(form, Fault::Reset(reset) if reset.at.is_none() && !fault.resets_all());
    let may_be_late = fault.is_long && form.silences() && fault.victim != Victim::Own;
    let (has_peers, has_restart) =
        (fault.replicas.len() > 1, faults.iter().any(ListedFault::kills_all));
    let is_main = fault.victim == Victim::Leader && !fault.is_spaced;
    let leaves_one = is_main && fault.is_long && has_peers;
    let makes_others_wait =
        if fault.role > NodeId(1) { is_main && !fault.is_long } else { leaves_one };
    let target = &workload.target;
    let forms_cluster =
        has_peers && !(target.has_roles() || target.has_containers() || target.is_clientless());
    let is_brief_kill =
        matches!(form, Fault::Kill(_)) && !fault.is_long && (is_main || fault.kills_all());
    for (moment, applies) in [
        (Moment::Recovery, follows_crash),
        (Moment::Restart, follows_crash),
        (Moment::Handshake, has_stages),
        (Moment::Response, has_stages),
        (Moment::LateStart, may_be_late && has_restart),
        (Moment::LoneStart, matches!(form, Fault::Kill(_)) && leaves_one && has_restart),
        (Moment::FirstBoot, matches!(form, Fault::Pause(_)) && makes_others_wait),
        (Moment::FirstBoot, is_brief_kill && forms_cluster),
    ] {
        all.extend(applies.then_some(Situation { moment, ..usual }));
    }
    let is_longest =
        !faults.iter().any(|other| other.name == fault.name && other.lasts > fault.lasts);
    for load in [Load::Idle, Load::Light, Load::Saturated] {
        // Without requests, only a fault that makes a node unreachable has any effect.
        let applies = fault.has_episodes && is_longest && (load != Load::Idle || form.silences());
        if applies && limits::of_load(workload, load).is_none() {
            all.push(Situation { load, ..usual });
        }
    }
    // Small values may all fit into a file's last block, so a full disk shows only after many writes.
    let may_fit = matches!(form, Fault::Disk(disk) if disk.trouble == DiskTrouble::Full)
        && state.value_size.is_some_and(|size| size < BLOCK);
    let (long, much) = (state.value_size > Some(0), Data::Writes(FIRST_WRITES));
    for (data, applies) in
        [(Data::Empty, form.kills() && !is_shutdown), (Data::Long, long), (much, may_fit)]
    {
        if applies && is_brief && limits::of_data(workload, *world, data).is_none() {
            all.push(Situation { data, ..usual });
        }
    }
    // Only the first power cut of a run can lose what the boot wrote.
    let data = Data::Unflushed;
    if matches!(form, Fault::PowerCut(_))
        && is_brief
        && fault.victim == Victim::Leader
        && limits::of_data(workload, *world, data).is_none()
    {
        all.extend([Situation { data, ..usual }; POWER_CUTS]);
    }
    all
}

impl Situations {
    fn add_actions(&mut self, state: &mut State) {
        let singles = (0..state.actions.len()).map(|index| vec![index]);
        let pairs = if state.scope.has_list { actions::pairs(&state.actions) } else { Vec::new() };
        for indexes in singles.chain(pairs.into_iter().map(Vec::from)) {
            if state.deal() {
                let names =
                    Vec::from_iter(indexes.iter().map(|index| &*state.actions[*index].name));
                let id = state.ledger.add(NAME, names.join(" together with "), RUN);
                if let [only] = indexes[..] {
                    state.actions[only].entry = Some(id);
                }
                self.actions.insert(id, indexes);
            }
        }
    }

    fn add(&mut self, state: &mut State, all: &[Listed]) {
        for &listed @ Listed { situation, tier } in all {
            if (state.scope.has_list || tier == Tier::Sweep) && state.deal() {
                let is_alone = tier != Tier::Pair && situation.setting() != Default::default();
                let size = if is_alone { RUN } else { situation.size(state) };
                self.entries.insert(state.ledger.add(NAME, situation.name(state), size), listed);
            }
        }
    }

    /// Random combinations of fault, timing, load and data for one run, once the campaign's to-do list is done.
    fn combinations(&self, state: &State, rng: &mut Rng) -> Option<Vec<Situation>> {
        let mut all = Vec::from_iter(self.entries.values().map(|listed| listed.situation));
        all.retain(|situation| situation.size(state) < RUN);
        let (load, data) = (rng.pick(&all)?.load, rng.pick(&all)?.data);
        rng.shuffle(&mut all);
        let role = state.faults[all[0].fault].group();
        all.retain(|situation| state.faults[situation.fault].group() == role);
        all.truncate(RUN as usize / 2);
        all.sort_by_key(|situation| state.is_suspect(&state.faults[situation.fault]));
        Some(all.into_iter().map(|situation| Situation { load, data, ..situation }).collect())
    }
}

impl PlanGenerator for Situations {
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let rank = |Listed { situation, tier }: &Listed| {
            (state.is_suspect(&state.faults[situation.fault]), *tier, situation.setting())
        };
        let pending = self.entries.iter().filter(|(id, _)| state.ledger.is_pending(**id));
        let first = pending.clone().map(|(_, listed)| listed).min_by_key(|listed| {
            let (is_suspect, tier, (data, load)) = rank(listed);
            (is_suspect, tier, data, (tier != Tier::Pair).then_some(load))
        });
        if let Some((id, indexes)) =
            self.actions.iter().find(|(id, _)| state.ledger.is_pending(**id))
            && (indexes.len() == 1 || first.is_none_or(|first| first.tier != Tier::Sweep))
        {
            let plan = scripts::actions::plan(state, &state.ledger[*id].name, indexes, seed);
            let strategy = if indexes.len() == 1 { SWEEP } else { NAME };
            return Some(Proposal::new(strategy, plan, Some(*id)));
        }
        let (mut situations, mut tries, mut strategy) = (Vec::new(), Vec::new(), NAME);
        if let Some(first) = first {
            let role = |listed: &Listed| state.faults[listed.situation.fault].group();
            let mut room = RUN;
            for (id, listed @ Listed { situation, .. }) in pending {
                let size = if state.ledger[*id].was_missed { RUN } else { situation.size(state) };
                if rank(listed) == rank(first) && role(listed) == role(first) && size <= room {
                    situations.push(*situation);
                    tries.push(*id);
                    room -= size;
                }
            }
            strategy = if first.tier == Tier::Sweep { SWEEP } else { NAME };
        } else if state.ledger.runs(Status::Pending) == 0 {
            situations = self.combinations(state, &mut Rng::stream(seed, NAME))?;
        }
        let data = situations.first()?.data;
        let episodes = situations.iter().map(|situation| situation.episode(state, seed));
        let plan = situation::plan(state, &Vec::from_iter(episodes), seed);
        Some(Proposal { plan, strategy, parent: None, tries, data })
    }

    fn observe(&mut self, state: &mut State, run: &Finished<'_>) {
        let progress = &run.result.progress;
        if progress.value_size.is_some() {
            let mut new = initial(state);
            new.retain(|listed| listed.situation.data >= Data::Long);
            self.add(state, &new);
        }
        let last = run.tries.iter().take(progress.episodes.len()).next_back();
        if let Some(Listed { situation, .. }) = last.and_then(|id| self.entries.get(id))
            && progress.failed_in.is_some()
            && *situation == Situation::usual(situation.fault)
        {
            state.blamed.insert(situation.fault);
        }
    }
}

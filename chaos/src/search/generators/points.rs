//! Injects a fault at each I/O point that a run has reached, into the node that reaches the point or into its peer.
//!
//! A script waits for the point. If no script can, and at assertions, a [child](super::children) run injects the fault.
//!
//! A *class* of points is a pair of consecutive I/O operations of one thread. A thread pool produces almost every pair,
//! so a class on files is tried only if its first or its second operation is new in that position.
//!
//! If a class first appeared during an operator's [action](crate::search::actions), the script repeats that action.

use super::amounts::FIRST_WRITES;
use super::children::{Children, matters};
use super::{Finished, PlanGenerator, Proposal};
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::Fault;
use crate::plan::{Io, IoPoint};
use crate::search::actions::{Action, is_action};
use crate::search::ledger::{EntryId, RUN};
use crate::search::listed::{ListedFault, role_of};
use crate::search::memory::Discovery;
use crate::search::schedule::Share;
use crate::search::situation::{self, Cause, Data, Episode, Moment, Situation, Victim, Watch};
use crate::search::state::State;
use crate::search::{LIST, limits};
use crate::world::WorldKind;
use chaos_node::NodeId;

pub(super) const NAME: &str = "I/O points";
/// The number of power cuts in one place, because each samples only one way in which the disk may lose data.
pub(super) const POWER_CUTS: usize = 3;
/// An I/O point that a run reaches this often is assumed to be reached by ordinary writes, without a restart.
pub(in crate::search) const FREQUENT: u64 = 16;
/// The most I/O points to try. It bounds the work for a program whose file names all differ.
pub(super) const MAX_CLASSES: usize = 400;

/// An I/O point (a pair of consecutive I/O operations of one thread), with one fault to inject there.
struct Class {
    watch: Watch,
    /// An index into [`State::faults`].
    fault: usize,
    /// The least stored data with which a run has reached the point.
    data: Data,
    count: u64,
    /// The index of the operator action, such as an upgrade, in whose run the point was first seen.
    action: Option<usize>,
    entries: Vec<EntryId>,
}

struct Points {
    classes: Vec<Class>,
    children: Children,
}

pub(in crate::search) fn open(state: &mut State) -> Option<Share> {
    let mut points = Points { classes: Vec::new(), children: Children::new(state)? };
    for Discovery { sighting, data, action } in std::mem::take(&mut state.recalled) {
        let index = state.actions.iter().position(|own| Some(&own.name) == action.as_ref());
        // The workload may have changed since.
        let is_possible = index.is_some() == action.is_some()
            && (1..=state.workload.nodes).contains(&sighting.node.0)
            && limits::of_data(&state.workload, state.world, data).is_none();
        if is_possible {
            points.add(state, &sighting, data, index);
        }
    }
    let has_scripts = state.faults.iter().any(|fault| fault.has_episodes) || applies(state);
    Some(Share::new(NAME, if has_scripts { 3 } else { 6 }, points))
}

pub(in crate::search) fn applies(state: &State) -> bool {
    state.world == WorldKind::Exact && state.faults.iter().any(|fault| may_wait(state, fault))
}

/// Whether a script can wait for an I/O point, and inject this fault there.
fn may_wait(State { workload, .. }: &State, fault: &ListedFault) -> bool {
    let is_election = workload.target.is_election() && limits::of_scripts(workload).is_none();
    (fault.has_episodes || (is_election && !fault.is_spaced))
        && fault.victim == Victim::Leader
        && !fault.is_long
        && (fault.is_crash() || matches!(fault.form(), Fault::Disk(_)))
}

fn has_followers(state: &State, fault: &ListedFault) -> bool {
    state.faults.iter().any(|other| other.role == fault.role && other.victim == Victim::Follower)
}

impl Points {
    fn add(&mut self, state: &mut State, sighting: &Sighting, data: Data, action: Option<usize>) {
        let Feature::Point(point) = &sighting.feature else { return };
        let role = role_of(&state.workload, sighting.node);
        // A node that depends on other services keeps its state in them, so killing it between two messages matters.
        let has_dependency = role < role_of(&state.workload, NodeId(state.workload.nodes));
        let mut classes = Vec::new();
        for (fault, listed) in state.faults.iter().enumerate() {
            let is_kill = matches!(listed.form(), Fault::Kill(_));
            let hits_node = listed.role == role
                && matters(listed.form(), &sighting.feature, 1)
                && (!point.is_between_messages() || (is_kill && has_dependency));
            let hits_dependency = listed.role > role && point.before.io == Io::Send;
            let hits_leader =
                listed.role == role && has_followers(state, listed) && point.before.io != Io::Send;
            for (applies, peer) in [
                (hits_node, None),
                (is_kill && hits_dependency, Some(Victim::Node(role))),
                (is_kill && hits_leader, Some(Victim::Follower)),
            ] {
                if applies && may_wait(state, listed) {
                    let watch = Watch { point: IoPoint { occurrence: 1, ..point.clone() }, peer };
                    let (count, entries) = (sighting.count, Vec::new());
                    classes.push(Class { watch, fault, data, count, action, entries });
                }
            }
        }
        let known = self.classes.len();
        for class in classes {
            self.add_class(state, class);
        }
        let entries =
            Vec::from_iter(self.classes[known..].iter().flat_map(|new| new.entries.clone()));
        if !entries.is_empty() {
            let action = action.map(|index| state.actions[index].name.clone());
            state
                .discoveries
                .push((Discovery { sighting: sighting.clone(), data, action }, entries));
        }
    }

    fn add_class(&mut self, state: &mut State, mut new: Class) {
        let (fault, Watch { point, peer }) = (&state.faults[new.fault], &new.watch);
        // A disk error or a dead peer fails the next I/O operation, so the previous operation is irrelevant.
        let (mut has_after, mut has_before) = (!fault.form().kills() || peer.is_some(), false);
        let cause = new.cause(state).map(|action| action.origin);
        for known in &mut self.classes {
            if known.cause(state).map(|action| action.origin) != cause {
                continue;
            }
            if (known.fault, &known.watch) == (new.fault, &new.watch) {
                if new.data < known.data {
                    (known.data, known.count) = (new.data, new.count);
                }
                return;
            } else if (known.fault, known.watch.peer) == (new.fault, *peer) {
                has_after |= known.watch.point.after == point.after && !point.is_between_messages();
                has_before |= known.watch.point.before == point.before;
            }
        }
        // Points that appear only after thousands of writes are optional, because each attempt repeats those writes.
        let is_optional = matches!(new.data, Data::Writes(count) if count > FIRST_WRITES);
        let is_excluded = self.classes.len() >= MAX_CLASSES || (is_optional && state.scope.is_auto);
        if (has_after && has_before) || is_excluded {
            return;
        }
        let during = new.cause(state).map(|action| format!(" during {}", action.name));
        let whose = peer.map_or("", |_| " when a peer is");
        let name = format!("{}{whose} {point}{}", fault.name, during.unwrap_or_default());
        let size = if is_optional { 0 } else { new.size(state) };
        let writes = new.data.writes(state);
        for _ in 0..if matches!(fault.form(), Fault::PowerCut(_)) { POWER_CUTS } else { 1 } {
            new.entries.push(state.ledger.add_large(NAME, name.clone(), size, writes));
        }
        self.classes.push(new);
    }
}

impl Class {
    /// The operator action that is probably needed to reach this point. A frequent point comes from ordinary writes.
    fn cause<'s>(&self, state: &'s State) -> Option<&'s Action> {
        self.action.filter(|_| self.count < FREQUENT).map(|index| &state.actions[index])
    }

    /// The part of a run that one attempt at this point takes. Each attempt must first store the data that it needs.
    fn size(&self, state: &State) -> u64 {
        match self.data {
            _ if state.workload.target.is_election() => RUN,
            _ if self.cause(state).is_some_and(|action| !action.is_repeatable()) => RUN,
            Data::Tiny | Data::Empty | Data::Unflushed => 1,
            Data::Long => 2,
            Data::Aged(_) | Data::Writes(..=FIRST_WRITES) => RUN / 2,
            Data::Writes(_) | Data::Megabytes(_) => RUN,
        }
    }

    /// One attempt to inject the fault at this I/O point. A rare point is first awaited while a follower catches up,
    /// and a frequent point at the leader. If that missed the point, the second attempt restarts the other node.
    fn episode(&self, state: &State, id: EntryId, seed: u64) -> Episode {
        let (entry, is_rare) = (&state.ledger[id], self.count < FREQUENT);
        let moment = if is_rare || entry.was_missed { Moment::Restart } else { Moment::Any };
        let situation = Situation { moment, data: self.data, ..Situation::usual(self.fault) };
        let mut episode = situation.episode(state, seed);
        if has_followers(state, &state.faults[self.fault]) && self.watch.peer.is_none() {
            episode.victim =
                if is_rare == entry.was_missed { Victim::Leader } else { Victim::Follower };
        }
        if let Some(index) = self.action
            && (is_rare || (entry.was_missed && state.actions[index].is_repeatable()))
        {
            let role = match self.watch.peer {
                Some(Victim::Node(role)) => role,
                _ => state.faults[self.fault].role,
            };
            let may_be_remote =
                is_rare && entry.was_missed && has_followers(state, &state.faults[self.fault]);
            let is_local = state.actions[index].role == role && !may_be_remote;
            episode.cause = Some(Cause { action: index, is_local });
            episode.victim = if may_be_remote { Victim::Follower } else { Victim::Leader };
        }
        Episode { name: entry.name.clone(), watch: Some(self.watch.clone()), ..episode }
    }
}

impl PlanGenerator for Points {
    fn propose(&mut self, state: &State, seed: u64) -> Option<Proposal> {
        let mut pending = Vec::new();
        for class in &self.classes {
            let fault = &state.faults[class.fault];
            let after = class.watch.point.after.as_ref().map(|operation| operation.io);
            let has_all_files = !matches!(after, Some(Io::Truncate | Io::Rename | Io::Remove));
            let group = (state.is_suspect(fault), class.data, fault.role, class.size(state));
            for (repetition, &id) in class.entries.iter().enumerate() {
                let attempt = repetition + usize::from(state.ledger[id].was_missed);
                let is_rare = class.count < FREQUENT;
                let late = (class.cause(state).is_none(), fault.role, has_all_files, is_rare);
                let rank = (group.0, class.data, attempt, late);
                pending.extend(state.ledger.is_pending(id).then_some((rank, group, class, id)));
            }
        }
        if pending.is_empty() || self.children.has_pending(state) {
            return self.children.propose(state, seed);
        }
        pending.sort_by_key(|(rank, _, class, _)| (*rank, class.fault));
        let (_, first @ (_, data, _, size), ..) = *pending.first()?;
        pending.retain(|(_, group, ..)| *group == first);
        pending.truncate((RUN / size) as usize);
        // Power cuts go last, because many systems fail at the first, which would end the run.
        pending.sort_by_key(|(.., class, _)| {
            matches!(state.faults[class.fault].form(), Fault::PowerCut(_))
        });
        let episodes = pending.iter().map(|(.., class, id)| class.episode(state, *id, seed));
        let plan = situation::plan(state, &Vec::from_iter(episodes), seed);
        let tries = pending.iter().map(|(.., id)| *id).collect();
        Some(Proposal { plan, strategy: LIST, parent: None, tries, data })
    }

    fn observe(&mut self, state: &mut State, run: &Finished<'_>) {
        self.children.observe(state, run.result);
        if !state.scope.has_list {
            return;
        }
        let data = if run.data < Data::Long { Data::Tiny } else { run.data };
        let is_tried = |action: &Action| action.entry.is_some_and(|id| run.tries.contains(&id));
        let action = state.actions.iter().position(is_tried);
        // If a run mixed operator actions with other faults, it is unknown which I/O points need them, so skip it.
        if action.is_none()
            && !state.actions.is_empty()
            && run.result.plan.all_faults().any(is_action)
        {
            return;
        }
        for sighting in &run.result.reached {
            self.add(state, sighting, data, action);
        }
    }
}

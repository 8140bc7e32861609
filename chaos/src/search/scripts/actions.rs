//! The scripts of operators' [actions](crate::search::actions).

use super::builder::{DOWNTIME, LEADER, all, only};
use super::episodes::{Run, VICTIM, reference};
use super::{COLD_KEYS, has_cold_keys};
use crate::faults::{Fault, NodeSpec};
use crate::plan::Plan;
use crate::plan::script::{Act, Condition, NodeRef, Selection, except};
use crate::search::actions::{Action, Deed};
use crate::search::generators::points::FREQUENT;
use crate::search::situation::{Cause, Episode, Victim, Watch};
use crate::search::state::State;
use crate::workload::draw;
use chaos_node::Nanos;

/// Marks the end of the I/O points that an action may have caused.
pub(in crate::search) const CLOSING_CRASH: &str = "crash after the action";
/// The name of an action's fault and of its nodes.
const ACTOR: &str = "actor";
/// Work in the background may outlive the command that has started it.
const AFTERMATH: Nanos = Nanos::from_secs(1);
/// The number of keys that are read again after a crash.
const LATEST_KEYS: usize = 12;

/// The run of one action, or of two at once. After each step the cluster must serve, and survive a crash of all nodes.
pub(in crate::search) fn plan(
    state: &State,
    name: &str,
    indexes: &[usize],
    seed: u64,
) -> Option<Plan> {
    let actions = Vec::from_iter(indexes.iter().map(|index| state.actions[*index].clone()));
    let (mut workload, first) = (draw::choose(&state.workload, seed), &actions[0]);
    if has_cold_keys(&workload) {
        workload.cold_keys = COLD_KEYS[COLD_KEYS.len() - 1];
    }
    let mut run = Run::new(state, &workload, first.role, seed)?;
    for step in 0..first.steps {
        run.builder.mark(name, step, first.steps);
        if step == 0 {
            // These keep the points of ordinary writes from being rare.
            let writes = run.writes(2 * FREQUENT);
            run.builder.work(writes, all());
        } else if let Some(time) = first.every {
            run.builder.wait(time);
        }
        run.work();
        run.start(&actions, true);
        run.finish(&actions);
        let actor = if matches!(first.deed, Deed::Fault(_)) { only(ACTOR) } else { all() };
        run.demand_service(&actor);
        let crash = match (run.builder.faults.crash_of_all(), run.builder.faults.crash()) {
            (Some(crash), _) => Some((crash, None)),
            (None, crash) => crash.map(|crash| (crash, Some(run.builder.replica(LEADER, all())))),
        };
        if let Some((crash, on)) = crash {
            run.builder.push(Act::Episode { name: CLOSING_CRASH.to_owned() });
            run.crash_after_writes(&crash, on);
            run.read_latest(actor);
        }
    }
    Some(run.builder.finish(seed))
}

impl Run<'_> {
    /// Starts the actions, and a load that lasts for as long as they may. It may repeat an action that is an operation.
    fn start(&mut self, actions: &[Action], repeats: bool) {
        let (mut own, mut to) = (None, all());
        for (index, action) in actions.iter().enumerate() {
            match action.deed.clone() {
                Deed::Fault(mut fault) => {
                    if let Fault::Command(command) = &mut fault {
                        command.overlaps = index > 0;
                    }
                    self.builder.inject(&fault, action.on.clone(), ACTOR);
                }
                Deed::Operation(operation) => {
                    (own, to) = (Some(operation), action.on.clone().unwrap_or_default());
                }
            }
        }
        self.builder.probe(&to, self.builder.reaction, |builder, turn| match own {
            Some(operation) if turn == 0 || (repeats && turn % 4 == 0) => {
                builder.operation(operation)
            }
            _ => builder.mixed(1).remove(0),
        });
    }

    fn finish(&mut self, actions: &[Action]) {
        self.builder.wait(actions.iter().map(|action| action.lasts).max().unwrap_or_default());
        self.end_actions(actions);
        self.builder.load(Vec::new(), all());
        self.builder.wait(AFTERMATH);
    }

    /// Waits for their commands too, because one that still runs would keep the next from starting.
    fn end_actions(&mut self, actions: &[Action]) {
        let mut within = self.builder.reaction;
        for action in actions {
            if let Deed::Fault(Fault::Command(command)) = &action.deed {
                within = within.max(command.timeout * 2 + AFTERMATH);
            }
        }
        self.builder.end(ACTOR);
        self.builder.await_at_most(Condition::Healed, all(), within);
    }

    fn read_latest(&mut self, at: Selection) {
        let reads = self.builder.latest_reads(LATEST_KEYS);
        self.builder.read_all(reads, at);
    }

    /// The episode of a fault at an I/O point of an action. If no node reaches that, the fault follows the action.
    pub(super) fn during_action(
        &mut self,
        actions: &[Action],
        episode: &Episode,
        watch: &Watch,
        cause: Cause,
    ) {
        let action = &actions[cause.action..=cause.action];
        let actor = match &action[0] {
            Action { deed: Deed::Operation(_), on, .. } => on.clone(),
            // The fault of the episode must not hit several nodes.
            Action { deed: Deed::Fault(fault), .. } => has_one_victim(fault).then(|| only(ACTOR)),
        };
        let watched = match (actor.filter(|_| cause.is_local), watch.peer) {
            (Some(actor), _) => actor,
            (None, Some(peer @ Victim::Node(_))) => {
                Selection { nodes: vec![reference(peer)], ..all() }
            }
            (None, peer) => self.builder.replica(reference(peer.unwrap_or(episode.victim)), all()),
        };
        let victim = match watch.peer {
            None => watched.clone(),
            Some(_) if watched == only(ACTOR) => self.builder.replica(LEADER, except(&[ACTOR])),
            Some(_) => self.builder.replica(LEADER, all()),
        };
        self.work();
        self.start(action, true);
        self.builder.push(Act::Watch { of: watched, points: vec![watch.point.clone()] });
        self.finish(action);
        self.builder.inject(&episode.fault, Some(victim), VICTIM);
        self.builder.load(Vec::new(), all());
        self.builder.wait(if watch.peer.is_some() { episode.lasts } else { DOWNTIME });
        self.builder.end(VICTIM);
        self.end_actions(action);
        self.demand_service(&only(VICTIM));
        self.reveal_damage(actions, action[0].origin, episode);
    }

    /// What an interrupted action has left behind may do harm only in the next action, and show only after a restart.
    fn reveal_damage(&mut self, actions: &[Action], origin: usize, episode: &Episode) {
        let is_due = |(index, action): &(usize, &Action)| {
            action.origin == *index
                && action.role == actions[origin].role
                && action.is_repeatable()
                && !action.restarts()
        };
        for (_, action) in actions.iter().enumerate().filter(is_due) {
            self.work();
            let mut again = [action.clone()];
            if let Some(on) = &mut again[0].on
                && self.builder.faults.replicas.contains(&action.role)
            {
                on.nodes = vec![NodeRef::Named(VICTIM.to_owned())];
            }
            // A further repetition could repair the damage.
            self.start(&again, false);
            self.finish(&again);
        }
        if let Some(crash) = &episode.crash {
            self.crash_after_writes(crash, Some(only(VICTIM)));
            self.read_latest(only(VICTIM));
        }
    }
}

fn has_one_victim(fault: &Fault) -> bool {
    let victims = fault.clone().victims_mut().copied();
    matches!(victims, None | Some(NodeSpec::Node(_) | NodeSpec::One | NodeSpec::Leader))
}

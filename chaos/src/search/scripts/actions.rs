//! Scripts that test operator [actions](crate::search::actions), such as an upgrade or a wipe.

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

/// The label of the crash that ends the test of an operator action. Later I/O is not attributed to the action.
pub(in crate::search) const CLOSING_CRASH: &str = "crash after the action";
/// The name by which script steps refer to an operator action's fault, and to the nodes that it targets.
const ACTOR: &str = "actor";
/// The wait after an operator's command, whose background work may outlive it.
const AFTERMATH: Nanos = Nanos::from_secs(1);
/// The number of keys that are read again after a crash.
const LATEST_KEYS: usize = 12;

/// The plan for one operator action, or two at once. After each step the cluster must serve, and survive a crash.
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
            // Write enough that the I/O points of ordinary writes are frequent, and so not attributed to the action.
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
    /// Starts the operator actions and a client load. With `repeats`, an action that is a client operation is repeated.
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

    /// Ends the actions and waits for their commands, because a running command would keep the next from starting.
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

    /// Injects a fault at an I/O point of an operator action, or after the action if no node reaches that point.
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
            // Watch the action's victim only if there is just one, because the fault at the point must hit one node.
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

    /// Repeats the actions and crashes the node: an interrupted action's leftovers may harm only the next action.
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
            // Send the operation only once, because a second one could repair the damage.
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

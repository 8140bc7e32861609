//! Carries out the orders of the nemesis on real processes.

use super::clients::Worker;
use super::disks;
use super::nodes::{self, Hold};
use super::stage::Stage;
use super::troubles;
use crate::process::Signalled;
use crate::process::sockets::abort_on_exit;
use chaos::conductor::Conductor;
use chaos::faults::{self, Limits, Order};
use chaos::nemesis::{Nemesis, Wish};
use chaos::network::Endpoint;
use chaos::plan::{Plan, PlannedOperation};
use chaos_checker::EventType;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::FaultRecord;
use std::io;
use std::rc::Rc;
use tokio::task::JoinSet;

/// The nemesis of a run.
pub(super) struct Striker {
    nemesis: Nemesis,
    misses: Misses,
}

impl Striker {
    pub(super) fn new(plan: &Plan, limits: Limits) -> Striker {
        let nemesis = Nemesis::new(plan, limits);
        Striker { nemesis, misses: Misses::default() }
    }
}

/// Lets the nemesis strike for the plan's duration, then ends all faults.
pub(super) async fn strike(stage: &Rc<Stage>) -> Result<(), String> {
    let ready = stage.ready();
    let end = stage.plan.duration;
    loop {
        let due = stage.striker.borrow().nemesis.next().map_or(end, |next| next.min(end));
        tokio::select! {
            () = stage.sleep_until(ready + due) => {}
            () = stage.stirred.notified() => continue,
        }
        if due == end {
            break;
        }
        let now = stage.conduct(|run, now| run.time(now));
        let view = stage.view();
        let orders = {
            let mut striker = stage.striker.borrow_mut();
            striker.misses.now = now;
            striker.nemesis.act(now, &view)
        };
        obey(stage, orders)?;
    }
    let now = stage.conduct(|run, now| run.time(now));
    let orders = stage.striker.borrow_mut().nemesis.heal(now);
    obey(stage, orders)?;
    note(stage);
    Ok(())
}

/// Lets the next node of the drill die. False if the drill is over.
pub(super) fn drill(stage: &Rc<Stage>) -> Result<bool, String> {
    let now = stage.conduct(|run, now| run.time(now));
    let orders = {
        let mut striker = stage.striker.borrow_mut();
        striker.misses.now = now;
        striker.nemesis.drill(now, &stage.view())
    };
    let goes_on = !orders.is_empty();
    if goes_on {
        stage.conduct(Conductor::died);
    }
    obey(stage, orders)?;
    if goes_on {
        note(stage);
    }
    Ok(goes_on)
}

/// Plays the plan's script to its end, then ends its faults.
pub(super) async fn play(stage: &Rc<Stage>, clients: &mut JoinSet<()>) -> Result<(), String> {
    stage.script(|script| script.begin(stage.arena.now()));
    loop {
        let now = stage.arena.now();
        let sent = stage.all_sent();
        let wishes = stage.script(|script| script.act(now, sent)).unwrap_or_default();
        for wish in wishes {
            match wish {
                Wish::Order(order) => obey(stage, vec![order])?,
                Wish::Submit { number, operation } => {
                    clients.spawn_local(submit(stage.clone(), number, operation));
                }
            }
        }
        let next = stage.script(|script| script.end().is_none().then(|| script.next()));
        let Some(next) = next.flatten() else { break };
        tokio::select! {
            () = stage.sleep_until(next) => {}
            () = stage.stirred.notified() => {}
        }
    }
    let orders = stage.script(|script| script.heal(stage.arena.now())).unwrap_or_default();
    obey(stage, orders)?;
    note(stage);
    Ok(())
}

async fn submit(stage: Rc<Stage>, number: usize, operation: PlannedOperation) {
    let client = stage.clients().of_script(number);
    let done = Worker::new(stage.clone(), client).operation(&operation).await;
    stage.script(|script| script.completed(number, done.kind == EventType::Ok));
    stage.stirred.notify_one();
}

/// Reports an event of a node to the nemesis.
pub(super) fn saw(stage: &Stage, node: NodeId, observation: &Observation) {
    let now = stage.conduct(|run, now| run.time(now));
    if stage.striker.borrow_mut().nemesis.saw(node, observation, now) {
        stage.stirred.notify_one();
    }
}

/// Saves the records of all faults so far.
pub(super) fn note(stage: &Stage) {
    let played = stage.script(|script| script.records().to_vec());
    stage.set_faults(played.unwrap_or_else(|| records(stage, stage.ready())));
}

/// The records of the nemesis, in the run's own time.
fn records(stage: &Stage, ready: Nanos) -> Vec<FaultRecord> {
    let striker = stage.striker.borrow();
    let troubles = stage.troubles.borrow();
    let corrected = |mut record: FaultRecord| {
        striker.misses.correct(&mut record);
        troubles.correct(&mut record);
        record.since(ready)
    };
    striker.nemesis.records().into_iter().map(corrected).collect()
}

/// Nodes that had already stopped by themselves when a fault struck them, and when that was.
#[derive(Default)]
struct Misses {
    now: Nanos,
    nodes: Vec<(Nanos, NodeId)>,
}

impl Misses {
    fn note(&mut self, node: NodeId, signalled: Signalled) {
        if signalled == Signalled::Dead {
            self.nodes.push((self.now, node));
        }
    }

    /// A fault was not applied if all its victims had stopped before.
    fn correct(&self, record: &mut FaultRecord) {
        let Some(applied) = record.applied.filter(|_| faults::outage(record).is_some()) else {
            return;
        };
        if record.victims.iter().all(|node| self.nodes.contains(&(applied, *node))) {
            record.applied = None;
        }
    }
}

/// A machine without power sends nothing, not even a FIN or an RST, and forgets its connections.
fn silence(stage: &Stage, node: NodeId) -> io::Result<()> {
    if stage.runner.system().is_none() {
        return Ok(());
    }
    stage.arena.with_links(|links, _| links.power_off(Endpoint::of(node)));
    stage.live(node, |live| {
        live.freeze();
        live.processes().into_iter().try_for_each(abort_on_exit)
    })
}

fn obey(stage: &Rc<Stage>, orders: Vec<Order>) -> Result<(), String> {
    let miss = |node, signalled| stage.striker.borrow_mut().misses.note(node, signalled);
    for order in orders {
        match order {
            Order::Kill(node) => {
                miss(node, stage.live(node, |live| live.kill(stage.arena.now())));
                stage.no_leader(node);
            }
            Order::CutPower(node) => {
                silence(stage, node)
                    .and_then(|()| disks::cut_power(stage, node))
                    .map_err(|error| format!("cannot cut the power of {node}: {error}"))?;
                miss(node, stage.live(node, |live| live.kill(stage.arena.now())));
                stage.no_leader(node);
            }
            Order::Wipe(node) => {
                disks::wipe(stage, node).map_err(|error| format!("cannot wipe {node}: {error}"))?;
            }
            Order::Upgrade(node) => stage.live(node, |live| live.is_upgraded = true),
            Order::Pause(node) => miss(node, stage.live(node, |live| live.hold(Hold::Pause))),
            Order::Resume(node) => {
                stage.live(node, |live| live.release(Hold::Pause));
            }
            // A node that crashed by itself is left as it is: its crash is the finding.
            Order::Start(node) if stage.live(node, |live| live.crashed.is_some()) => {}
            Order::Start(node) => {
                nodes::start(stage, node)?;
                troubles::started(stage, node);
            }
            Order::Cut { fault, from, to } => stage
                .arena
                .with_links(|links, _| links.cut(fault, Endpoint::of(from), Endpoint::of(to))),
            Order::Degrade { fault, from, to, params } => stage.arena.with_links(|links, _| {
                links.degrade(fault, Endpoint::of(from), Endpoint::of(to), params);
            }),
            Order::Trouble { fault, node, trouble } => {
                troubles::begin(stage, fault, node, trouble);
            }
            Order::Lift { fault } => {
                stage.arena.with_links(|links, _| links.lift(fault));
                troubles::lift(stage, fault)?;
            }
        }
    }
    Ok(())
}

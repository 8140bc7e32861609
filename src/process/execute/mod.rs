//! Executes a plan on real processes.
//!
//! A run has these phases: start every node; wait until the cluster first serves; let clients work
//! and faults happen for the plan's duration; end all faults; read every key until the cluster
//! serves again or its time is over; let nodes die one after the other, and do the same after each
//! death; kill all nodes.
//!
//! All tasks of a run share a `Stage` and run on one thread. The future can be dropped at any
//! moment, because the arena kills all nodes.

mod clients;
mod disks;
mod faults;
mod holders;
mod inside;
mod messages;
mod nodes;
mod probe;
mod program;
mod runner;
mod stage;
mod startup;
mod troubles;

pub use inside::{Inside, Question};
pub use runner::Runner;

use crate::process::{Arena, ArenaError, Arenas};
use chaos::client::Completion;
use chaos::conductor::Conductor;
use chaos::faults::{Fault, Outage, outage};
use chaos::network::Links;
use chaos::plan::Plan;
use chaos::world::troubles::with_effects;
use chaos_checker::{Event, EventType};
use chaos_node::Nanos;
use chaos_property::{Execution, FaultRecord, Traffic, given_up};
use chaos_system::System;
use holders::Holder;
use stage::Stage;
use std::rc::Rc;
use std::time::Duration;
use tokio::task::JoinSet;

/// How often the tester measures how late it is.
const GLANCE: Nanos = Nanos::from_millis(50);

/// Runs the plan's cluster in an arena of the pool, within a [`tokio::task::LocalSet`]. A run that
/// takes longer than the limit ends and is unknown.
///
/// # Errors
/// If there is no arena. Later failures are part of the execution.
pub async fn execute(
    plan: Rc<Plan>,
    arenas: &Arenas,
    runner: Runner,
    limit: Option<Duration>,
    inside: Option<Inside>,
) -> Result<Execution, ArenaError> {
    let links = Links::new(usize::from(plan.nodes) + 1, plan.network, plan.seed);
    let links = links.named(plan.draws());
    let links = inside.iter().fold(links, |links, inside| links.everywhere(inside.links));
    let arena = arenas.acquire(links)?;
    let stage = Rc::new(Stage::new(plan, arena, runner, inside.is_some()));
    // It must outlive the nodes.
    let mut surroundings = JoinSet::new();
    match messages::surroundings(&stage) {
        Ok(Some(work)) => drop(surroundings.spawn_local(work)),
        Ok(None) => {}
        Err(error) => {
            stage.trouble(format!("cannot prepare the surroundings of the nodes: {error}"));
        }
    }
    tokio::select! {
        ended = run(&stage) => match ended {
            Ok(()) => {}
            Err(trouble) => stage.trouble(trouble),
        },
        limit = over(limit) => {
            faults::note(&stage);
            stage.trouble(given_up(limit.into()));
        }
        () = stage.flooded.notified() => faults::note(&stage),
        () = moment(&stage, inside.as_ref()) => {}
        () = watch(&stage) => unreachable!("it never returns"),
    }
    Ok(finish(&stage))
}

/// Returns when a question about an exact run was answered, which ends the run.
async fn moment(stage: &Stage, inside: Option<&Inside>) {
    match inside {
        Some(inside) => {
            inside.moment(stage).await;
            inside.ask(stage);
        }
        None => std::future::pending().await,
    }
}

/// Without a limit it never returns.
async fn over(limit: Option<Duration>) -> Duration {
    match limit {
        Some(limit) => {
            tokio::time::sleep(limit).await;
            limit
        }
        None => std::future::pending().await,
    }
}

/// Measures again and again how late the tester is, and looks whether nodes ended.
async fn watch(stage: &Stage) {
    loop {
        let next = stage.arena.now() + GLANCE;
        stage.look_at(next);
        stage.sleep_until(next).await;
        stage.note_waits();
        stage.nodes.borrow_mut().iter_mut().for_each(nodes::Live::sweep);
    }
}

/// All phases but the last. The error says why the run cannot be judged.
async fn run(stage: &Rc<Stage>) -> Result<(), String> {
    disks::prepare(stage).map_err(|error| format!("cannot make the disks of nodes: {error}"))?;
    nodes::start_all(stage).await?;
    if let Err(why) = probe::serves(stage).await {
        return startup::never_served(stage, &why);
    }
    disks::sync_all(stage).map_err(|error| format!("cannot sync the disks of nodes: {error}"))?;
    let (workers, mut reader) = probe::clients(stage).await?;
    stage.begin();
    let mut clients = JoinSet::new();
    for (index, worker) in workers.into_iter().enumerate() {
        clients.spawn_local(work(stage.clone(), index, worker));
    }
    match stage.plan.script.is_empty() {
        true => faults::strike(stage).await?,
        false => faults::play(stage, &mut clients).await?,
    }
    let reads = stage.conduct(Conductor::healed);
    stage.sleep_until(reads).await;
    let recovered = answers(stage, &mut reader).await;
    // The cluster may have served again long before a slow client has its answer.
    while let Some(ended) = clients.join_next().await {
        ended.map_err(|error| format!("a client of the tester failed: {error}"))?;
    }
    if recovered {
        drill(stage, &mut reader).await?;
        reader.drain().await;
    }
    Ok(())
}

/// Does the operations of a client of the plan.
async fn work(stage: Rc<Stage>, index: usize, mut client: Holder) {
    for planned in &stage.plan.clients[index].operations {
        stage.sleep_until(stage.ready() + planned.at).await;
        if !stage.conduct(|run, now| run.is_open(now)) {
            return;
        }
        client.operation(planned).await;
    }
}

/// Lets nodes die one after the other, as long as the cluster serves again after each death.
async fn drill(stage: &Rc<Stage>, reader: &mut Holder) -> Result<(), String> {
    while faults::drill(stage)? {
        if !answers(stage, reader).await {
            return Ok(());
        }
    }
    stage.conduct(Conductor::drilled);
    Ok(())
}

/// Repeats each question of the conductor until it is answered. False if the time is over first.
async fn answers(stage: &Stage, reader: &mut Holder) -> bool {
    let questions = stage.conduct(|run, _| run.questions(&stage.plan));
    let is_late = || stage.conduct(|run, now| run.deadline().is_some_and(|end| now >= end));
    for question in &questions {
        while reader.operation(question).await.kind != EventType::Ok {
            if is_late() {
                return false;
            }
        }
    }
    let in_time = !is_late();
    if in_time {
        stage.conduct(Conductor::answered);
    }
    in_time
}

/// Kills the cluster and collects what happened.
fn finish(stage: &Stage) -> Execution {
    stage.conduct(Conductor::ended);
    let nodes = stage.end_nodes();
    let (faults, traffic) = arena_facts(stage, &stage.arena);
    let execution = stage.execution(nodes, faults, traffic);
    let nothing = stage.runner.system().and_then(|system| nothing_written(system, &execution));
    Execution { trouble: execution.trouble.or(nothing), ..execution }
}

/// Says if no write was acknowledged, for then reads prove nothing. Our client may be wrong for the
/// system, for example because its rules name a wrong path.
fn nothing_written(system: &dyn System, execution: &Execution) -> Option<String> {
    const ENOUGH: usize = 5;
    let profile = system.profile();
    let writes = |event: &&Event| profile.operation(&event.f).is_none_or(|known| !known.reads);
    let ends =
        execution.history.iter().filter(writes).filter(|event| event.kind != EventType::Invoke);
    let ends: Vec<&Event> = ends.collect();
    if ends.len() < ENOUGH || ends.iter().any(|end| end.kind == EventType::Ok) {
        return None;
    }
    let first = ends.first()?;
    let why = first.error.as_deref().unwrap_or("without a reason");
    Some(format!("none of {} writes was acknowledged; the first ended: {why}", ends.len()))
}

fn arena_facts(stage: &Stage, arena: &Arena) -> (Vec<FaultRecord>, Traffic) {
    arena.with_links(|links, _| {
        let totals = links.totals();
        let traffic = Traffic {
            delivered: totals.delivered,
            dropped: totals.dropped,
            duplicated: totals.duplicated,
            reordered: totals.reordered,
        };
        let faults = with_effects(stage.take_faults(), links, "frames", &troubles::harm(stage));
        (
            if stage.runner.system().is_some() { what_survived(stage, faults) } else { faults },
            traffic,
        )
    })
}

/// Says what a kill did to unsynced writes. The nodes that chaos hosts always lose them.
fn what_survived(stage: &Stage, mut faults: Vec<FaultRecord>) -> Vec<FaultRecord> {
    for fault in faults.iter_mut().filter(|fault| outage(fault) == Some(Outage::Killed)) {
        let planned = stage.plan.faults.get(fault.index).map(|it| &it.fault);
        let Some(effect) = &mut fault.effect else { continue };
        match planned {
            Some(Fault::Wipe(_)) => effect.push_str("; all files are lost"),
            Some(Fault::PowerCut(_)) => disks::describe_power_cut(stage, fault),
            _ => effect.push_str("; unsynced writes survive"),
        }
    }
    faults
}

type Done = Completion;

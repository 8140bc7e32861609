//! Executes the orders of faults on real processes, and records their effects.

use super::disk::describe_power_cut;
use super::fault_commands::FaultCommand;
use super::node::{Hold, Phase};
use super::shutdown::Shutdown;
use super::state::{Cluster, News, TICK, Timer};
use crate::process::sockets::abort_on_exit;
use crate::process::{Arena, Signalled};
use chaos::faults::clock::Skew;
use chaos::faults::power_cut::Files;
use chaos::faults::terminate::Stop;
use chaos::faults::{Fault, Order, Outage, Trouble, outage};
use chaos::network::Endpoint;
use chaos::plan::PlannedFault;
use chaos::world::Storage;
use chaos::world::troubles::with_effects;
use chaos_node::{Nanos, NodeId};
use chaos_property::FaultRecord;
use nix::time::{ClockId, clock_gettime, clock_settime};
use std::io;
use std::time::Duration;

/// The shortest time after which a strobing clock changes its rate.
const SHORTEST_TURN: Nanos = Nanos::from_millis(2);

/// `decided` is when the driver gave the order.
pub(super) fn inject(
    cluster: &mut Cluster,
    faults: &[PlannedFault],
    order: Order,
    decided: Nanos,
) -> Result<(), String> {
    let site = cluster.site.clone();
    match order {
        Order::Arm { fault } => super::points::arm(cluster, fault, &faults[fault])?,
        Order::Kill(node) => kill(cluster, node, decided, false),
        Order::CutPower { fault, node } => {
            let cut = cut_power(cluster, node, fault, &faults[fault]);
            let was_up = cut.map_err(|error| format!("cannot cut the power of {node}: {error}"))?;
            kill(cluster, node, decided, was_up);
        }
        Order::Terminate { fault, node, stop } => terminate(cluster, fault, node, stop, decided),
        Order::Run { fault, node, stage } => {
            let Fault::Command(command) = &faults[fault].fault else {
                unreachable!("no other fault runs one")
            };
            cluster.fault_commands.push(FaultCommand::new(
                fault,
                node,
                command.clone(),
                stage,
                cluster.now(),
            ));
            cluster.poll_faults();
        }
        Order::Wipe(node) => {
            cluster.node(node).is_new = true;
            cluster
                .node(node)
                .disk
                .wipe()
                .map_err(|error| format!("cannot wipe {node}: {error}"))?;
        }
        Order::Upgrade(node) => cluster.node(node).is_upgraded = true,
        Order::Pause(node) => {
            let missed = cluster.node(node).hold(Hold::Pause) == Signalled::Dead;
            cluster.misses.extend(missed.then_some((decided, node)));
        }
        Order::Resume(node) => cluster.node(node).release(Hold::Pause),
        Order::Start(node) if cluster.node(node).is_over() => {}
        Order::Start(node) => {
            cluster.node(node).service.iter_mut().for_each(|service| service.is_revived = true);
            cluster.start(node)?;
        }
        Order::Recreate { fault, node } => cluster.node(node).recreated_by = Some(fault),
        Order::Cut { .. } | Order::Degrade { .. } | Order::Reset { .. } | Order::Tamper { .. } => {
            change_link(&site.arena, faults, order);
        }
        Order::AdvanceDate { fault, by } => {
            advance_date(cluster, by).map_err(|error| format!("cannot set the date: {error}"))?;
            cluster.outcomes.entry(fault).or_default().push(Ok("the date stays".to_owned()));
        }
        Order::Idle { fault, node, time } => {
            cluster.idle_until = cluster.now() + time;
            cluster.after(time, Timer::Driver(News::Executed { fault, node }));
            cluster.outcomes.entry(fault).or_default().push(Ok(format!("{time} passed")));
        }
        Order::Trouble { fault, node, trouble } => begin(cluster, fault, node, trouble)?,
        Order::Lift { fault } => {
            site.arena.with_links(|links, _| links.lift(fault));
            if matches!(
                faults.get(fault).map(|it| &it.fault),
                Some(Fault::Http(_) | Fault::Split(_))
            ) {
                site.arena.with_middlebox(|middlebox| middlebox.lift(fault));
            }
            lift(cluster, fault)
                .map_err(|error| format!("cannot restore `/etc/hosts`: {error}"))?;
            site.spec.node_ids().try_for_each(|node| cluster.restart_after_repair(node))?;
        }
    }
    Ok(())
}

fn change_link(arena: &Arena, faults: &[PlannedFault], order: Order) {
    let end = Endpoint::of;
    match order {
        Order::Cut { fault, from, to } => {
            arena.with_links(|it, _| it.cut(fault, end(from), end(to)));
        }
        Order::Degrade { fault, from, to, params } => {
            arena.with_links(|it, _| it.degrade(fault, end(from), end(to), params));
        }
        Order::Reset { fault, from, to, share } => {
            arena.with_links(|it, _| it.reset_link(fault, end(from), end(to), share));
        }
        Order::Tamper { fault, from, to, tampering } => {
            let (seed, ends) = (faults[fault].draw, [from.map(end), to.map(end)]);
            arena.with_middlebox(|it| it.add(fault, seed, ends, tampering));
        }
        _ => unreachable!("the order is about no link"),
    }
}

fn advance_date(cluster: &Cluster, by: Nanos) -> nix::Result<()> {
    assert!(cluster.site.world.is_deterministic(), "only the guest's date may be set");
    let date = Duration::from(clock_gettime(ClockId::CLOCK_REALTIME)?) + by.into();
    clock_settime(ClockId::CLOCK_REALTIME, date.into())
}

fn kill(cluster: &mut Cluster, node: NodeId, decided: Nanos, has_lost_power: bool) {
    let missed =
        cluster.kill_node(node, "was killed by another fault", has_lost_power) == Signalled::Dead;
    cluster.misses.extend(missed.then_some((decided, node)));
}

fn terminate(cluster: &mut Cluster, fault: usize, id: NodeId, stop: Stop, decided: Nanos) {
    let (now, is_container) = (cluster.now(), cluster.launcher.is_container(id));
    let node = cluster.node(id);
    let start = node.starts;
    if !node.runs(start) {
        kill(cluster, id, decided, false);
        cluster.news.push_back(News::Executed { fault, node: id });
        return;
    }
    let mut shutdown = Shutdown::new(fault, stop, node.service.as_ref(), now);
    node.processes.iter().for_each(|process| shutdown.begin(process, is_container));
    let grace = shutdown.grace;
    node.phase = Phase::Stopping(shutdown);
    node.release(Hold::Pause);
    cluster.after(grace, Timer::Grace { node: id, start });
    cluster.after(TICK, Timer::Exit { node: id, start, pause: TICK });
}

/// A machine without power sends nothing, not even a FIN or an RST, and forgets its connections. For a node without
/// a volume of its own, the kill is the power cut. Returns whether it cut the power of a node that ran.
fn cut_power(
    cluster: &mut Cluster,
    id: NodeId,
    fault: usize,
    planned: &PlannedFault,
) -> io::Result<bool> {
    let site = cluster.site.clone();
    let node = cluster.node(id);
    if !node.disk.has_volume() {
        return Ok(false);
    }
    // It must see no error before its death.
    node.freeze();
    site.arena.with_links(|links, _| links.power_off(Endpoint::of(id)));
    node.processes().into_iter().try_for_each(abort_on_exit)?;
    // SIGSTOP reaches the other threads of a process late. One may still see its fsync fail, and exit.
    let was_up = node.runs(node.starts);
    let spared = if let Fault::PowerCut(cut) = &planned.fault { cut.spared } else { Files::NONE };
    // The fault's own seed stays when other faults are shrunk away.
    node.disk.cut_power(id, fault, planned.draw, spared).map(|()| was_up)
}

fn begin(cluster: &mut Cluster, fault: usize, id: NodeId, trouble: Trouble) -> Result<(), String> {
    match trouble {
        Trouble::Slow(step) => {
            cluster.after(Nanos::ZERO, Timer::Slow { fault, node: id, step, stops: true });
        }
        Trouble::Clock(skew) => {
            let processes = cluster.node(id).processes();
            cluster.clocks.begin(fault, id, skew, &processes);
            let every = if let Skew::Strobe { period, .. } = skew {
                period.max(SHORTEST_TURN)
            } else {
                TICK
            };
            cluster.after(every, Timer::Clock { fault, node: id, every });
        }
        Trouble::Disk(trouble) => cluster.node(id).disk.inject(fault, trouble),
        Trouble::Reset(share) => {
            cluster.site.arena.with_links(|links, _| links.reset(fault, Endpoint::of(id), share));
        }
        Trouble::Dns(failure) => {
            cluster
                .break_dns(fault, id, failure)
                .map_err(|error| format!("cannot inject `dns` on {id}: {error}"))?;
        }
        Trouble::PowerCut
        | Trouble::Terminate
        | Trouble::Command
        | Trouble::Split
        | Trouble::Http
        | Trouble::Time => {}
    }
    Ok(())
}

fn lift(cluster: &mut Cluster, lifted: usize) -> io::Result<()> {
    let Cluster { timers, nodes, clocks, .. } = cluster;
    timers.cancel(|timer| matches!(timer, Timer::Slow { fault, .. } | Timer::Clock { fault, .. } if *fault == lifted));
    for node in nodes.iter_mut() {
        node.release(Hold::Slow(lifted));
        node.disk.lift(lifted);
    }
    clocks.lift(lifted, |node| nodes[usize::from(node.0) - 1].processes());
    nodes.iter().flat_map(|node| &node.name_server).try_for_each(|server| server.lift(lifted))
}

/// Completes the driver's records with what the faults really did.
pub(super) fn effects(
    cluster: &mut Cluster,
    faults: &[PlannedFault],
    mut records: Vec<FaultRecord>,
) -> Vec<FaultRecord> {
    let (mut harm, clocks) = (std::mem::take(&mut cluster.harm), &cluster.clocks);
    clocks
        .reached
        .iter()
        .for_each(|(fault, nodes)| harm.entry(*fault).or_default().clocks = nodes.len() as u64);
    cluster.nodes.iter().for_each(|node| node.disk.add_harm(&mut harm));
    cluster.nodes.iter().flat_map(|node| &node.name_server).for_each(|it| it.add_harm(&mut harm));
    for record in &mut records {
        let missed = |at| record.victims.iter().all(|node| cluster.misses.contains(&(at, *node)));
        if outage(record).is_some() && record.applied.is_some_and(missed) {
            record.applied = None;
        }
        if let Some(reason) =
            clocks.refusals.get(&record.index).filter(|_| !harm.contains_key(&record.index))
        {
            (record.applied, record.what) = (None, chaos::faults::refused(&record.what, reason));
        }
    }
    let mut records =
        cluster.site.arena.with_links(|links, _| with_effects(records, links, "frames", &harm));
    if cluster.launcher.software().habits().storage == Storage::Kernel {
        let kills = records.iter_mut().filter(|it| outage(it) == Some(Outage::Killed));
        kills.for_each(|record| what_survived(cluster, faults, record));
    }
    let names = cluster.site.spec.target.names();
    for record in &mut records {
        let outcomes = cluster.outcomes.remove(&record.index).unwrap_or_default();
        let (done, failed): (Vec<_>, Vec<_>) = outcomes.into_iter().partition(Result::is_ok);
        let done: Vec<String> = done.into_iter().flatten().collect();
        let tampered =
            || tampered(&cluster.site.arena, record.index, &faults.get(record.index)?.fault);
        record.effect =
            (!done.is_empty()).then(|| done.join("; ")).or_else(tampered).or(record.effect.take());
        record
            .what
            .extend(failed.into_iter().filter_map(Result::err).map(|why| format!(" ({why})")));
        record.effect.iter_mut().chain([&mut record.what]).for_each(|text| names.apply(text));
    }
    records
}

/// Says which segments or requests a fault has hit.
fn tampered(arena: &Arena, index: usize, fault: &Fault) -> Option<String> {
    let hits = || arena.with_middlebox(|middlebox| middlebox.hits(index).collect::<Vec<_>>());
    let counted =
        |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    match fault {
        Fault::Split(_) => {
            let count = hits().into_iter().map(|it| it.1).reduce(|sum, count| sum + count)?;
            Some(format!("{} split", counted(count, "segment")))
        }
        Fault::Http(_) => {
            let each = hits().into_iter().map(|((from, to), count)| {
                format!(
                    "{} from {} to {}",
                    counted(count, "request"),
                    NodeId(from.0 + 1),
                    NodeId(to.0 + 1)
                )
            });
            each.reduce(|all, next| format!("{all}, {next}"))
        }
        _ => None,
    }
}

/// Says what a kill did to the node's files.
fn what_survived(cluster: &mut Cluster, faults: &[PlannedFault], record: &mut FaultRecord) {
    let Some(effect) = &mut record.effect else { return };
    match faults.get(record.index).map(|planned| &planned.fault) {
        Some(Fault::Wipe(_)) => effect.push_str("; all files are lost"),
        Some(Fault::PowerCut(_)) => {
            let (site, victims) = (cluster.site.clone(), record.victims.clone());
            victims.iter().for_each(|id| cluster.node(*id).disk.find_unreached(site.place(*id)));
            let nodes = cluster.nodes.iter().filter(|node| victims.contains(&node.id));
            let unreached =
                describe_power_cut(nodes.map(|node| (node.id, &node.disk.cuts)), record);
            unreached.into_iter().for_each(|reason| cluster.inconclusive(reason));
        }
        _ => effect.push_str("; unsynced writes survive"),
    }
}

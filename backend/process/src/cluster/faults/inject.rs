//! Injects and heals faults on real processes, by executing the orders of the nemesis.

use super::Faults;
use super::command::FaultCommand;
use crate::cluster::context::{Context, News, TICK, Timer};
use crate::cluster::nodes::{Hold, Node, Nodes};
use crate::sockets::abort_on_exit;
use crate::{Arena, Signalled};
use chaos_network::Endpoint;
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::clock::Skew;
use chaos_plan::faults::power_cut::Files;
use chaos_plan::faults::reset::Reset;
use chaos_plan::faults::terminate::Stop;
use chaos_plan::faults::{Fault, Order, Trouble};
use chaos_plan::plan::PlannedFault;
use nix::time::{ClockId, clock_gettime, clock_settime};
use std::io;
use std::time::Duration;

/// The shortest time after which a strobing clock changes its rate.
const SHORTEST_TURN: Nanos = Nanos::from_millis(2);

/// The nodes that the cluster must start after it has injected or healed a fault.
#[must_use]
pub enum Restart {
    Nobody,
    Node(NodeId),
    /// The nodes that exited because of a disk or DNS fault which is now healed.
    Repaired,
}

impl Faults {
    /// Executes one order to inject or heal a fault. `decided` is the time at which the driver gave the order.
    pub fn inject(
        &mut self,
        context: &mut Context,
        nodes: &mut Nodes,
        faults: &[PlannedFault],
        order: Order,
        decided: Nanos,
    ) -> Result<Restart, String> {
        let site = context.site.clone();
        nodes.prepare_for_fault(context);
        self.lasting.extend(lasts_until_lifted(order));
        match order {
            Order::Arm { fault } => super::points::arm(context, fault, &faults[fault])?,
            Order::Kill(node) => self.kill(context, nodes, node, decided, false),
            Order::CutPower { fault, node } => {
                let cut = cut_power(&site.arena, &mut nodes[node], fault, &faults[fault]);
                let was_up =
                    cut.map_err(|error| format!("cannot cut the power of {node}: {error}"))?;
                self.kill(context, nodes, node, decided, was_up);
            }
            Order::Terminate { fault, node, stop } => {
                self.terminate(context, nodes, fault, node, stop, decided);
            }
            Order::Run { fault, node, stage } => {
                let Fault::Command(command) = &faults[fault].fault else {
                    unreachable!("no other fault runs one")
                };
                self.commands.push(FaultCommand::new(
                    fault,
                    &mut nodes[node],
                    command,
                    stage,
                    decided,
                ));
                self.poll_commands(context, nodes);
            }
            Order::Wipe(node) => {
                nodes[node].wipe().map_err(|error| format!("cannot wipe {node}: {error}"))?;
            }
            Order::Upgrade(node) => nodes[node].change_version(),
            Order::Pause(node) => {
                let missed = nodes[node].hold(Hold::Pause) == Signalled::Dead;
                self.misses.extend(missed.then_some((decided, node)));
            }
            Order::Resume(node) => nodes[node].release(Hold::Pause),
            Order::Start(node) if nodes[node].is_over() => {}
            Order::Start(node) => {
                nodes[node].revive();
                return Ok(Restart::Node(node));
            }
            Order::Recreate { fault, node } => _ = self.recreated.insert(node, fault),
            Order::Cut { .. }
            | Order::Degrade { .. }
            | Order::Reset { .. }
            | Order::Tamper { .. } => {
                change_link(&site.arena, faults, order);
            }
            Order::AdvanceDate { fault, by } => {
                advance_date(context, by)?;
                self.outcomes.entry(fault).or_default().push(Ok("the date stays".to_owned()));
            }
            Order::Idle { fault, node, time } => {
                self.idle_until = context.now() + time;
                context.after(time, Timer::Driver(News::Executed { fault, node }));
                self.outcomes.entry(fault).or_default().push(Ok(format!("{time} passed")));
            }
            Order::Trouble { fault, node, trouble } => {
                self.begin(context, nodes, fault, node, trouble)?;
            }
            Order::Lift { fault } => {
                restore_links(&site.arena, faults, fault);
                self.lift(context, nodes, fault)
                    .map_err(|error| format!("cannot restore `/etc/hosts`: {error}"))?;
                return Ok(Restart::Repaired);
            }
        }
        Ok(Restart::Nobody)
    }

    fn kill(
        &mut self,
        context: &mut Context,
        nodes: &mut Nodes,
        node: NodeId,
        decided: Nanos,
        has_lost_power: bool,
    ) {
        let outcome =
            if nodes[node].may_exit { "was killed" } else { "was killed by another fault" };
        let missed =
            self.kill_node(context, &mut nodes[node], outcome, has_lost_power) == Signalled::Dead;
        self.misses.extend(missed.then_some((decided, node)));
    }

    fn terminate(
        &mut self,
        context: &mut Context,
        nodes: &mut Nodes,
        fault: usize,
        id: NodeId,
        stop: Stop,
        decided: Nanos,
    ) {
        let (now, is_container) = (context.now(), context.launcher.is_container(id));
        let node = &mut nodes[id];
        let start = node.starts();
        if !node.runs(start) {
            self.kill(context, nodes, id, decided, false);
            context.events.announce(News::Executed { fault, node: id });
            return;
        }
        let grace = node.terminate(fault, stop, is_container, now);
        context.after(grace, Timer::Grace { node: id, start });
        context.after(TICK, Timer::Exit { node: id, start, pause: TICK });
    }

    fn begin(
        &mut self,
        context: &mut Context,
        nodes: &mut Nodes,
        fault: usize,
        id: NodeId,
        trouble: Trouble,
    ) -> Result<(), String> {
        match trouble {
            Trouble::Slow(step) => {
                context.after(Nanos::ZERO, Timer::Slow { fault, node: id, step, stops: true });
            }
            Trouble::Clock(skew) => {
                let processes = nodes[id].processes();
                self.clocks.begin(fault, id, skew, &processes);
                let every = if let Skew::Strobe { period, .. } = skew {
                    period.max(SHORTEST_TURN)
                } else {
                    TICK
                };
                context.after(every, Timer::Clock { fault, node: id, every });
            }
            Trouble::Disk(trouble) => nodes[id].disk.inject(fault, trouble),
            Trouble::Reset(share) => {
                context
                    .site
                    .arena
                    .with_links(|links, _| links.reset(fault, Endpoint::of(id), share));
            }
            Trouble::Dns(failure) => {
                nodes
                    .break_dns(context, fault, id, failure)
                    .map_err(|error| format!("cannot inject `dns` on {id}: {error}"))?;
            }
            Trouble::NoName => {
                nodes
                    .remove_names(context, fault, id)
                    .map_err(|error| format!("cannot remove the names of {id}: {error}"))?;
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

    fn lift(&mut self, context: &mut Context, nodes: &mut Nodes, lifted: usize) -> io::Result<()> {
        self.lasting.remove(&lifted);
        context.events.cancel(|timer| matches!(timer, Timer::Slow { fault, .. } | Timer::Clock { fault, .. } if *fault == lifted));
        for node in nodes.iter_mut() {
            node.release(Hold::Slow(lifted));
            node.disk.lift(lifted);
        }
        self.clocks.lift(lifted, |node| nodes[node].processes());
        nodes.repair_dns(lifted)
    }
}

fn lasts_until_lifted(order: Order) -> Option<usize> {
    match order {
        Order::Cut { fault, .. }
        | Order::Degrade { fault, .. }
        | Order::Reset { fault, .. }
        | Order::Trouble { fault, .. } => Some(fault),
        _ => None,
    }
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

fn restore_links(arena: &Arena, faults: &[PlannedFault], fault: usize) {
    arena.with_links(|links, _| links.lift(fault));
    if matches!(
        faults.get(fault).map(|it| &it.fault),
        Some(Fault::Http(_) | Fault::Split(_) | Fault::Reset(Reset { at: Some(_), .. }))
    ) {
        arena.with_middlebox(|middlebox| middlebox.lift(fault));
    }
}

pub fn advance_date(context: &Context, by: Nanos) -> Result<(), String> {
    assert!(context.site.world.is_deterministic(), "only the guest's date may be set");
    let set =
        |now| clock_settime(ClockId::CLOCK_REALTIME, (Duration::from(now) + by.into()).into());
    clock_gettime(ClockId::CLOCK_REALTIME)
        .and_then(set)
        .map_err(|error| format!("cannot set the date: {error}"))
}

/// Cuts the power of a node that has a volume of its own, and returns whether the node was running. For any other node, the
/// kill that follows is the power cut. A machine without power sends nothing, not even a FIN or an RST, and forgets its
/// connections.
fn cut_power(
    arena: &Arena,
    node: &mut Node,
    fault: usize,
    planned: &PlannedFault,
) -> io::Result<bool> {
    let id = node.id;
    if !node.disk.has_volume() {
        return Ok(false);
    }
    // Suspend the node first, so that it sees no I/O error before it is killed.
    node.freeze();
    arena.with_links(|links, _| links.power_off(Endpoint::of(id)));
    node.processes().into_iter().try_for_each(abort_on_exit)?;
    // SIGSTOP reaches the other threads of a process late. One of them may still see its fsync fail and exit, so check now
    // whether the node runs.
    let was_up = node.runs(node.starts());
    let spared = if let Fault::PowerCut(cut) = &planned.fault { cut.spared } else { Files::NONE };
    // The damage depends on the fault's own seed, which stays the same when shrinking removes other faults.
    node.disk.cut_power(id, fault, planned.draw, spared).map(|()| was_up)
}

//! The event loop: calls the node with what happened, and carries out its actions in order.

use super::disk::HostDisk;
use super::net::{Inbound, Net};
use super::output::{Observed, Output};
use super::{HostConfig, HostError, PANICKED, machine_time, true_time};
use chaos_network::Sent;
use chaos_network::clock::Clock;
use chaos_node::{Action, Context, Implications, Nanos, Node, NodeId, Rng, Target, Timer};
use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::panic;

/// A node and its machine.
pub(super) struct Hosted<'a> {
    node: Box<dyn Node>,
    machine: Machine<'a>,
    /// The actions of a step; empty between steps.
    actions: Vec<Action>,
    /// The events of a turn; empty between turns.
    inbound: Vec<Inbound>,
}

/// Everything that a node acts on.
struct Machine<'a> {
    target: &'a dyn Target,
    implications: Implications,
    id: NodeId,
    nodes: Vec<NodeId>,
    clock: Clock,
    rng: Rng,
    disk: HostDisk,
    timers: Timers,
    net: Net,
    output: Output,
    /// The marks that it has printed.
    reached: BTreeSet<&'static str>,
    /// What the node has sent to its peers, and how much of that it has printed, if it is to print
    /// that.
    sent: Option<(Sent, Sent)>,
}

/// Whether the loop goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    On,
    /// SIGTERM came.
    Stop,
    /// The reader of the output is gone, and the tester with it.
    Unread,
}

impl<'a> Hosted<'a> {
    /// Takes over the process, the ports and the disk. The node's clock starts here.
    pub(super) fn open(
        target: &'a dyn Target,
        config: HostConfig,
    ) -> Result<Hosted<'a>, HostError> {
        let node = target.node(&config.node)?;
        let clock = Clock::new(machine_time(), config.clock_ppm);
        let id = config.node.id;
        let machine = Machine {
            target,
            implications: Implications::default(),
            id,
            clock,
            rng: Rng::stream(config.seed, &format!("node {id}")),
            disk: HostDisk::open(&config.data)?,
            timers: Timers::default(),
            net: Net::open(&config, prepare_process(id)?)?,
            output: Output::default(),
            reached: BTreeSet::new(),
            sent: config.count.then(Default::default),
            nodes: config.node.nodes,
        };
        Ok(Hosted { node, machine, actions: Vec::new(), inbound: Vec::new() })
    }

    /// Starts the node, and prints that it serves.
    pub(super) fn start(&mut self) -> Result<(), HostError> {
        self.step(|node, ctx| node.start(ctx))?;
        self.machine.output.ready();
        self.machine.print_sent();
        self.machine.flush()
    }

    /// Waits for events and lets the node handle them.
    ///
    /// Messages come before timers: after a pause, a message that arrived in time must count before
    /// the node's own timeout.
    pub(super) fn turn(&mut self) -> Result<Turn, HostError> {
        let wait = |own| self.machine.clock.when(own).saturating_sub(machine_time());
        let until = self.machine.timers.next().map(|own| true_time() + wait(own));
        let mut inbound = std::mem::take(&mut self.inbound);
        self.machine.net.wait(until, &mut inbound)?;
        let mut turn = Turn::On;
        for event in inbound.drain(..) {
            match event {
                Inbound::Message { from, bytes } => {
                    self.step(|node, ctx| node.receive(ctx, from, &bytes))?;
                }
                Inbound::Request { ticket, request } => {
                    self.step(|node, ctx| node.request(ctx, ticket, request))?;
                }
                Inbound::Stop => turn = Turn::Stop,
            }
        }
        self.inbound = inbound;
        self.run_timers()?;
        self.machine.print_sent();
        self.machine.flush()?;
        Ok(if self.machine.output.is_closed() { Turn::Unread } else { turn })
    }

    /// Makes everything durable, for a graceful end.
    pub(super) fn sync(&mut self) -> Result<(), HostError> {
        self.machine.disk.sync()
    }

    /// A timer that is armed meanwhile, even with no time to run, waits for the next turn.
    fn run_timers(&mut self) -> Result<(), HostError> {
        if self.machine.timers.next().is_none() {
            return Ok(());
        }
        let now = self.machine.clock.at(machine_time());
        while let Some(timer) = self.machine.timers.take_due(now) {
            self.step(|node, ctx| node.timeout(ctx, timer))?;
        }
        Ok(())
    }

    fn step(
        &mut self,
        call: impl FnOnce(&mut dyn Node, &mut Context<'_>),
    ) -> Result<(), HostError> {
        let Machine { id, nodes, clock, rng, disk, .. } = &mut self.machine;
        let now = clock.at(machine_time());
        let mut ctx = Context::new(*id, nodes, now, rng, disk, &mut self.actions);
        call(self.node.as_mut(), &mut ctx);
        for mark in ctx.marks() {
            if self.machine.reached.insert(mark) {
                self.machine.output.reached(mark);
            }
        }
        self.machine.carry_out(now, self.actions.drain(..))
    }
}

impl Machine<'_> {
    /// Carries out the actions of one step.
    ///
    /// Output waits for the end of the turn, unless a sync follows it in the same step: then it is
    /// written before the sync. A node that answers before it persists must be seen to do so.
    fn carry_out(
        &mut self,
        now: Nanos,
        actions: impl Iterator<Item = Action>,
    ) -> Result<(), HostError> {
        let mut spoken = false;
        for action in actions {
            spoken |=
                matches!(action, Action::Send { .. } | Action::Reply { .. } | Action::Observe(_));
            match action {
                Action::Send { to, message } => {
                    if let Some((sent, _)) = &mut self.sent {
                        sent.count(&message);
                    }
                    self.implications.of(self.target, (self.id, to), &message, |observation| {
                        self.output.observe(&Observed {
                            time: true_time(),
                            clock: now,
                            observation,
                        });
                    });
                    self.net.send(to, &message);
                }
                Action::Reply { ticket, reply } => self.net.reply(ticket, reply),
                Action::Observe(observation) => {
                    self.implications.saw(&observation);
                    let (time, clock) = (true_time(), self.clock.at(machine_time()));
                    self.output.observe(&Observed { time, clock, observation });
                }
                Action::Arm { timer, after } => self.timers.arm(timer, now + after),
                Action::Disarm(timer) => self.timers.disarm(timer),
                Action::Write { file, bytes } => self.disk.write(file, bytes),
                Action::Append { file, bytes } => self.disk.append(file, bytes),
                Action::Truncate { file, len } => self.disk.truncate(file, len),
                Action::Rename { from, to } => self.disk.rename(from, to)?,
                Action::Sync if self.disk.is_synced() => {}
                Action::Sync => {
                    if std::mem::take(&mut spoken) {
                        self.flush()?;
                    }
                    self.disk.sync()?;
                }
            }
        }
        Ok(())
    }

    fn print_sent(&mut self) {
        if let Some((sent, printed)) = &mut self.sent
            && sent != printed
        {
            *printed = *sent;
            self.output.sent(*sent);
        }
    }

    /// Observations go first, so that the tester knows the reason for a message before its effects.
    fn flush(&mut self) -> Result<(), HostError> {
        self.output.flush()?;
        self.net.flush();
        Ok(())
    }
}

/// Makes the process die with its parent and exit when its node panics. SIGTERM arrives by the
/// descriptor that this returns.
fn prepare_process(id: NodeId) -> Result<SignalFd, HostError> {
    let system = |verb: &'static str| {
        move |error: nix::Error| HostError::System { verb, source: error.into() }
    };
    // A panic is a crash: no action of the step happens. Exiting from the hook keeps destructors
    // from running on a broken state.
    panic::set_hook(Box::new(move |info| {
        let _ = writeln!(io::stderr(), "node {id} {info}");
        std::process::exit(PANICKED);
    }));
    prctl::set_pdeathsig(Signal::SIGKILL).map_err(system("die with the parent"))?;
    let mut mask = SigSet::empty();
    mask.add(Signal::SIGTERM);
    mask.thread_block().map_err(system("block SIGTERM"))?;
    SignalFd::with_flags(&mask, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)
        .map_err(system("wait for SIGTERM"))
}

/// The armed timers, by the node's own clock. The same deadlines twice: by timer, and in order.
#[derive(Debug, Default)]
struct Timers {
    deadlines: BTreeMap<Timer, Nanos>,
    queue: BTreeSet<(Nanos, Timer)>,
}

impl Timers {
    /// Arms a timer, or moves it.
    fn arm(&mut self, timer: Timer, deadline: Nanos) {
        self.disarm(timer);
        self.deadlines.insert(timer, deadline);
        self.queue.insert((deadline, timer));
    }

    fn disarm(&mut self, timer: Timer) {
        if let Some(deadline) = self.deadlines.remove(&timer) {
            self.queue.remove(&(deadline, timer));
        }
    }

    /// The next deadline.
    fn next(&self) -> Option<Nanos> {
        self.queue.first().map(|(deadline, _)| *deadline)
    }

    /// Removes and returns the earliest timer, if its deadline has passed.
    fn take_due(&mut self, now: Nanos) -> Option<Timer> {
        let (deadline, timer) = *self.queue.first()?;
        if deadline > now {
            return None;
        }
        self.disarm(timer);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use super::Timers;
    use chaos_node::{Nanos, Timer};

    #[test]
    fn fire_in_order_and_once() {
        let mut timers = Timers::default();
        timers.arm(Timer(1), Nanos(30));
        timers.arm(Timer(2), Nanos(10));
        timers.arm(Timer(3), Nanos(20));
        assert_eq!(timers.next(), Some(Nanos(10)));
        assert_eq!(timers.take_due(Nanos(9)), None);
        let due: Vec<_> = std::iter::from_fn(|| timers.take_due(Nanos(20))).collect();
        assert_eq!(due, [Timer(2), Timer(3)]);
        assert_eq!(timers.next(), Some(Nanos(30)));
    }

    #[test]
    fn move_when_armed_again_and_vanish_when_disarmed() {
        let mut timers = Timers::default();
        timers.arm(Timer(1), Nanos(10));
        timers.arm(Timer(1), Nanos(20));
        assert_eq!(timers.take_due(Nanos(10)), None);
        timers.disarm(Timer(1));
        timers.disarm(Timer(2));
        assert_eq!(timers.take_due(Nanos::MAX), None);
    }
}

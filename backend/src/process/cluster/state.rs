//! A cluster: its nodes, and the events that change them.

use super::assertions::Assertions;
use super::clocks::ClockFaults;
use super::command::Commands;
use super::disk;
use super::dns::NameServer;
use super::fault_commands::FaultCommand;
use super::healthcheck::HealthCheck;
use super::limits::Usage;
use super::messages::MessageLog;
use super::node::{Ended, Hold, Node, Phase};
use super::output::{BACKLOG, Event, Source, read};
use super::service::{Exit, Service};
use super::timers::Timers;
use crate::host::true_time;
use crate::process::launcher::{Launcher, Output, Site, Start};
use crate::process::node::any_has_exited;
use crate::process::{NodeProcess, Signalled, Waits};
use chaos::check::EXITED;
use chaos::driver::Alarm;
use chaos::network::{Endpoint, Sent};
use chaos::notes::{CommandResult, Note, UNPREPARED};
use chaos::plan::template::CommandKind;
use chaos::world::troubles::Harm;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::{Crash, FaultRecord, Traced};
use chaos_system::Passage;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::OwnedFd;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use tokio::net::unix::pipe;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;

/// How often the tester measures how late it is, and looks for nodes that have exited.
pub(super) const TICK: Nanos = Nanos::from_millis(50);
/// The same while the fault `idle` lasts.
const IDLE_TICK: Nanos = Nanos::from_secs(1);
/// How long a slow node runs at a time.
const SLICE: Nanos = Nanos::from_millis(1);
/// How many bytes of observations a node may print, and all nodes together. They stay in memory until the run is
/// checked.
const MOST_OF_NODE: usize = 32 << 20;
const MOST_OF_RUN: usize = 64 << 20;

pub(super) struct Cluster {
    /// Before the site, which removes the directories of their mounts.
    pub(super) assertions: Assertions,
    pub(super) site: Rc<Site>,
    pub(super) launcher: Arc<dyn Launcher>,

    pub(super) nodes: Vec<Node>,
    pub(super) commands: Commands,
    pub(super) timers: Timers<Timer>,
    /// What the driver has not heard yet.
    pub(super) news: VecDeque<News>,
    pub(super) trace: Vec<Traced>,
    pub(super) reached: BTreeSet<String>,
    /// By node and start.
    sent: BTreeMap<(NodeId, u32), Sent>,
    pub(super) messages: Option<(MessageLog, std::sync::mpsc::Receiver<(Nanos, Passage)>)>,
    pub(super) clocks: ClockFaults,
    pub(super) harm: BTreeMap<usize, Harm>,
    pub(super) fault_commands: Vec<FaultCommand>,
    /// What shutdowns and commands did, by fault, and why commands did nothing.
    pub(super) outcomes: BTreeMap<usize, Vec<Result<String, String>>>,
    /// Nodes that had already exited when a fault hit them, and when that was.
    pub(super) misses: Vec<(Nanos, NodeId)>,
    /// The faults that were injected during the boot.
    pub(super) startup_faults: Vec<FaultRecord>,
    /// When the fault `idle` is over.
    pub(super) idle_until: Nanos,
    /// Whether chaos waits for health checks to pass.
    pub(super) awaits_health: bool,
    /// The first reason why the run cannot be checked.
    pub(super) trouble: Option<String>,
    /// The latest that the tester, a frame or a node was for lack of a CPU.
    pub(super) lag: Nanos,
    waits: Waits,
    /// The time between two measurements of the waits, and the time of the next.
    next_waits: (Nanos, Nanos),
    events: (Sender<Event>, Receiver<Event>),
    /// Last, so that surroundings outlive the nodes.
    tasks: JoinSet<()>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Timer {
    Tick,
    /// A node has closed its output. Mostly it has exited with that, but a program may go on.
    Exit {
        node: NodeId,
        start: u32,
        pause: Nanos,
    },
    /// A node's restart policy starts it again after this start.
    Restart {
        node: NodeId,
        start: u32,
    },
    /// A slow node stands still for a step, or continues.
    Slow {
        fault: usize,
        node: NodeId,
        step: Nanos,
        stops: bool,
    },
    Clock {
        fault: usize,
        node: NodeId,
        every: Nanos,
    },
    /// The grace period of a node's shutdown is over.
    Grace {
        node: NodeId,
        start: u32,
    },
    /// It repeats while a fault's command is under way.
    Poll,
    /// A test command has closed its output.
    Commands,
    Driver(News),
}

/// An event for the driver.
#[derive(Clone, Copy, Debug)]
pub(super) enum News {
    Alarm(Alarm),
    /// A thread is held at the I/O point of this fault.
    Held {
        fault: usize,
    },
    Slept {
        client: usize,
    },
    /// The test command of a client has exited with this code, or was killed.
    Exited {
        client: usize,
        code: Option<i32>,
    },
    /// With its place in the trace.
    Observed {
        index: usize,
        is_current: bool,
    },
    Down {
        node: NodeId,
        crashed: bool,
    },
    /// A shutdown or a fault's command is over.
    Executed {
        fault: usize,
        node: NodeId,
    },
}

impl Cluster {
    /// No node runs yet.
    pub(super) fn new(site: Site, launcher: Arc<dyn Launcher>) -> Cluster {
        let now = site.arena.now();
        let mut timers = Timers::new(now);
        timers.set(now, now + TICK, Timer::Tick);
        // Other software may have many threads.
        let forks = launcher.software().habits().forks;
        let interval = Nanos::from_millis(if forks { 250 } else { 100 });
        let waits = Waits::every(interval);
        Cluster {
            nodes: site
                .spec
                .node_ids()
                .map(|id| Node::new(id, &site.spec, launcher.lifecycle(id).map(Service::new)))
                .collect(),
            site: Rc::new(site),
            launcher,
            commands: Commands::default(),
            assertions: Assertions::default(),
            timers,
            news: VecDeque::new(),
            trace: Vec::new(),
            reached: BTreeSet::new(),
            sent: BTreeMap::new(),
            messages: None,
            clocks: ClockFaults::default(),
            harm: BTreeMap::new(),
            fault_commands: Vec::new(),
            outcomes: BTreeMap::new(),
            misses: Vec::new(),
            startup_faults: Vec::new(),
            idle_until: Nanos::ZERO,
            awaits_health: true,
            trouble: None,
            lag: Nanos::ZERO,
            waits: if forks { waits } else { waits.of_main_threads() },
            next_waits: (interval, Nanos::ZERO),
            events: channel(BACKLOG),
            tasks: JoinSet::new(),
        }
    }

    pub(super) fn now(&self) -> Nanos {
        self.site.arena.now()
    }

    pub(super) fn node(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[usize::from(node.0) - 1]
    }

    pub(super) fn after(&mut self, time: Nanos, timer: Timer) {
        let now = self.now();
        self.timers.set(now, now + time, timer);
    }

    pub(super) fn has_crashed(&self) -> bool {
        self.nodes.iter().any(|node| node.crashed.is_some())
    }

    pub(super) fn inconclusive(&mut self, reason: String) {
        self.trouble.get_or_insert(reason);
    }

    /// Notes that every boot would fail for this reason, and returns it.
    pub(super) fn unprepared(&mut self, reason: String) -> String {
        let (topic, text) = (UNPREPARED.to_owned(), reason.clone());
        self.note(NodeId(1), Observation::Note { topic, text });
        reason
    }

    /// The messages of all nodes so far, if they print them.
    pub(super) fn sent(&self) -> Option<Sent> {
        self.sent.values().copied().reduce(Sent::and)
    }

    /// Waits for one event and handles it. It can be cancelled. An error ends the run.
    pub(super) async fn step(&mut self) -> Result<(), String> {
        let now = self.now();
        tokio::select! {
            biased;
            Some((at, timer)) = self.timers.next(now) => self.fire(at, timer),
            Some(event) = self.events.1.recv() => self.handle(event),
        }
    }

    /// Handles events until the work is done, or until the cluster makes it pointless.
    pub(super) async fn until<T>(
        &mut self,
        work: impl Future<Output = T>,
        is_pointless: impl Fn(&Cluster) -> bool,
    ) -> Result<Option<T>, String> {
        let mut work = pin!(work);
        while !is_pointless(self) {
            tokio::select! {
                biased;
                done = &mut work => return Ok(Some(done)),
                stepped = self.step() => stepped?,
            }
        }
        Ok(None)
    }

    fn fire(&mut self, at: Nanos, timer: Timer) -> Result<(), String> {
        self.lag = self.lag.max(self.now().saturating_sub(at));
        match timer {
            Timer::Tick => {
                // A test that hangs for minutes of virtual time must cost little.
                let is_patient =
                    self.site.spec.target.is_test() && self.site.world.is_deterministic();
                let tick = if at + IDLE_TICK < self.idle_until { IDLE_TICK } else { TICK };
                self.after(if is_patient { TICK.max(at / 32) } else { tick }, Timer::Tick);
                self.measure();
                // Mostly all are alive, which one system call can say.
                let mut processes = self.nodes.iter().flat_map(|node| &node.processes);
                if processes.any(NodeProcess::is_reaped) || any_has_exited() {
                    self.nodes.iter_mut().for_each(Node::sweep);
                }
                self.read_assertions();
                self.poll_commands();
                self.check_health();
                self.check_resources()?;
            }
            Timer::Grace { node, start } => {
                let grace = self.node(node).shutdown().map(|it| it.grace);
                if let Some(grace) = grace.filter(|_| self.node(node).runs(start)) {
                    let outcome = format!("was killed after its grace period of {grace}");
                    self.kill_node(node, &outcome, false);
                }
            }
            Timer::Poll => self.poll_faults(),
            Timer::Commands => self.poll_commands(),
            Timer::Exit { node, start, pause } => return self.check_exit(node, start, pause),
            Timer::Restart { node, start } => match self.node(node) {
                own if own.starts != start || !matches!(own.phase, Phase::AwaitsRestart) => {}
                own if own.is_held() => self.after(TICK, timer),
                _ => _ = self.start(node)?,
            },
            Timer::Slow { fault, node, step, stops } => {
                if !stops {
                    self.node(node).release(Hold::Slow(fault));
                } else if self.node(node).hold(Hold::Slow(fault)) == Signalled::Alive {
                    self.harm.entry(fault).or_default().stops += 1;
                }
                self.after(
                    if stops { step } else { SLICE },
                    Timer::Slow { fault, node, step, stops: !stops },
                );
            }
            Timer::Clock { fault, node, every } => {
                let processes = self.node(node).processes();
                self.clocks.tend(fault, node, &processes);
                self.after(every, timer);
            }
            Timer::Driver(news) => self.news.push_back(news),
        }
        Ok(())
    }

    /// Notes how late frames were and how long nodes waited for a CPU, and collects reported messages.
    pub(super) fn measure(&mut self) {
        self.lag = self.lag.max(self.site.arena.take_late());
        let (now, (interval, next)) = (self.now(), self.next_waits);
        if now >= next {
            self.next_waits = (interval, now + interval);
            self.lag = self.lag.max(self.waits.look(&self.waiting()));
        }
        if let Some((log, passages)) = &mut self.messages {
            passages.try_iter().for_each(|(time, passage)| log.note(time, passage));
        }
    }

    /// How late anything was until now does not matter.
    pub(super) fn forget_lag(&mut self) {
        self.waits.reset(&self.waiting());
        self.site.arena.take_late();
        self.timers.cancel(|timer| matches!(timer, Timer::Tick));
        self.after(TICK, Timer::Tick);
        self.lag = Nanos::ZERO;
    }

    /// The processes whose waits count. Computing takes no time in an exact run.
    fn waiting(&self) -> Vec<i32> {
        let of =
            if self.launcher.software().habits().forks { Node::processes } else { Node::leaders };
        self.nodes.iter().filter(|_| !self.site.world.is_deterministic()).flat_map(of).collect()
    }
}

/// Starts and exits.
impl Cluster {
    /// Starts what nodes need besides each other, and records the messages that it reports.
    pub(super) fn start_surroundings(&mut self) -> io::Result<()> {
        self.assertions = Assertions::open(&self.site)?;
        self.connect_containers()?;
        let ((sender, passages), epoch) = (std::sync::mpsc::channel(), self.site.arena.epoch());
        let witness =
            Rc::new(move |passage| _ = sender.send((true_time().saturating_sub(epoch), passage)));
        if let Some(work) = self.launcher.software().surroundings(&self.site, witness)? {
            // Such a system reports all messages, so an empty list means that there were none.
            self.messages = Some((MessageLog::default(), passages));
            self.tasks.spawn_local(work);
        }
        Ok(())
    }

    /// Starts a node on the files of its last start. Returns how long the next node of a booting cluster waits.
    pub(super) fn start(&mut self, id: NodeId) -> Result<Nanos, String> {
        // The new process may truncate a file of the old one.
        self.read_assertions();
        if let Some(fault) = self.node(id).recreated_by.take() {
            let changes =
                self.recreate(id).map_err(|error| format!("cannot recreate {id}: {error}"))?;
            self.outcomes.entry(fault).or_default().push(Ok(changes));
        }
        let site = self.site.clone();
        let node = self.node(id);
        node.starts += 1;
        (node.phase, node.started) = (Phase::Up, site.arena.now());
        node.name_server.iter().for_each(NameServer::node_starts);
        node.release(Hold::Throttled);
        node.service.iter_mut().for_each(|service| service.start(node.starts == 1, node.started));
        (node.health, node.usage) = (HealthCheck::new(node.started), Usage::default());
        let is_new = std::mem::take(&mut node.is_new);
        let start = Start {
            node: id,
            number: node.starts,
            is_new,
            is_upgraded: node.is_upgraded,
            layer: node.layer,
        };
        let notes = node.disk.power_on(site.spec.seed, start);
        for note in notes.map_err(|error| format!("the disk of {id}: {error}"))? {
            self.note(id, note);
        }
        site.arena.with_links(|links, _| links.power_on(Endpoint::of(id)));
        let launched = self.launcher.launch(&site, start);
        let (commands, delay) =
            launched.map_err(|error| format!("cannot prepare {id}: {error}"))?;
        for mut command in commands {
            command.intercepted = disk::intercepts_syncs(&site.spec);
            let failed =
                |error| format!("cannot start {id} ({}): {error}", command.program.display());
            let mut process = site.arena.spawn(id, &command).map_err(failed)?;
            if let Some(syncs) = process.take_syncs() {
                self.node(id).disk.serve(syncs).map_err(failed)?;
            }
            self.follow(&mut process, Source::Node { node: id, start: start.number })
                .map_err(failed)?;
            self.node(id).processes.push(process);
        }
        self.clocks.started(id, || self.nodes[usize::from(id.0) - 1].processes());
        Ok(delay)
    }

    fn check_exit(&mut self, id: NodeId, start: u32, pause: Nanos) -> Result<(), String> {
        if self.node(id).runs(start) {
            self.after(pause, Timer::Exit { node: id, start, pause: (pause * 2).min(TICK) });
            return Ok(());
        }
        let now = self.now();
        let node = self.node(id);
        if let Some(since) = node.shutdown().map(|it| it.since).filter(|_| node.is_at(start)) {
            let status =
                node.processes[0].try_wait().map(|it| format!(" ({it})")).unwrap_or_default();
            let outcome = format!("exited after {} ms{status}", (now - since).as_millis());
            self.kill_node(id, &outcome, false);
            return Ok(());
        }
        let Some((exit, crash, lacks_names)) = node.own_end(start, now) else { return Ok(()) };
        // Most programs exit when an fsync fails. That is no crash.
        let culprit = node.disk.culprit().filter(|_| exit != Exit::Done);
        match (culprit, exit) {
            (Some(_), _) => node.phase = Phase::AwaitsRepair,
            (None, Exit::Crash) if lacks_names => {
                node.phase = Phase::AwaitsRepair;
                self.note_exit(
                    id,
                    format!("exited after a failed lookup, and was restarted ({})", crash.status),
                );
            }
            (None, Exit::Crash) => _ = node.crashed.get_or_insert(crash),
            (None, Exit::Restart) => self.restart_later(id, &crash),
            (None, Exit::Done) => {
                self.note_exit(id, "exited with 0, and counts as a finished job".to_owned());
            }
        }
        let crashed = culprit.is_none() && exit == Exit::Crash && !lacks_names;
        self.news.push_back(News::Down { node: id, crashed });
        culprit.into_iter().for_each(|fault| self.harm.entry(fault).or_default().ended += 1);
        self.restart_after_repair(id)
    }

    fn restart_later(&mut self, id: NodeId, crash: &Crash) {
        let line = crash.telling_line().map(|line| format!(": {line}")).unwrap_or_default();
        let (exit, now) = (format!("{}{line}", crash.status), self.now());
        self.note_exit(id, format!("exited and was restarted ({exit})"));
        let node = self.node(id);
        let delay = node.service.as_mut().map_or(Nanos::ZERO, |it| it.restart(exit, now));
        let timer = Timer::Restart { node: id, start: node.starts };
        node.phase = Phase::AwaitsRestart;
        self.after(delay, timer);
    }

    fn note_exit(&mut self, id: NodeId, text: String) {
        self.note(id, Observation::Note { topic: EXITED.to_owned(), text });
    }

    /// Starts a node that waits for its disk and for DNS, if they work.
    pub(super) fn restart_after_repair(&mut self, id: NodeId) -> Result<(), String> {
        let node = self.node(id);
        let resolves = !node.name_server.as_ref().is_some_and(NameServer::is_faulty);
        if node.disk.works() && resolves && matches!(node.phase, Phase::AwaitsRepair) {
            self.start(id)?;
        }
        Ok(())
    }

    /// Kills all nodes.
    pub(super) fn end_nodes(&mut self) -> Vec<Ended> {
        // A last line may report a crash.
        while let Ok(event) = self.events.1.try_recv() {
            if matches!(event, Event::Lines(..)) {
                self.handle(event).unwrap_or_else(|reason| self.inconclusive(reason));
            }
        }
        let now = self.now();
        self.measure();
        // None may see the exit of another and exit by itself, which would look like a crash.
        self.nodes.iter_mut().for_each(Node::sweep);
        self.nodes.iter().for_each(Node::freeze);
        self.read_assertions();
        self.nodes.iter_mut().map(|node| node.end(now)).collect()
    }
}

/// The output of nodes.
impl Cluster {
    /// Reads the output of a process from now on.
    pub(super) fn follow(&mut self, process: &mut NodeProcess, source: Source) -> io::Result<()> {
        process.take_stdout().map_or(Ok(()), |output| self.read(output, source))
    }

    pub(super) fn read(&mut self, output: OwnedFd, source: Source) -> io::Result<()> {
        let output = pipe::Receiver::from_owned_fd(output)?;
        self.tasks.spawn_local(read(output, source, self.events.0.clone()));
        Ok(())
    }

    fn handle(&mut self, event: Event) -> Result<(), String> {
        let (node, start, bytes) = match event {
            Event::Lines(Source::Node { node, start }, bytes) => (node, start, bytes),
            Event::Closed(Source::Node { node, start }) => {
                return self.check_exit(node, start, Nanos::from_millis(1));
            }
            Event::Lines(Source::Points, bytes) => {
                let text = String::from_utf8_lossy(&bytes);
                self.news
                    .extend(text.lines().flat_map(str::parse).map(|fault| News::Held { fault }));
                return Ok(());
            }
            Event::Closed(Source::Points) => return Ok(()),
            Event::Lines(Source::Command(id), bytes) => return self.command_printed(id, &bytes),
            Event::Closed(Source::Command(id)) => {
                self.commands.running.entry(id).and_modify(|running| running.is_closed = true);
                self.after(Nanos::from_millis(1), Timer::Commands);
                return Ok(());
            }
        };
        let (launcher, site) = (self.launcher.clone(), self.site.clone());
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            launcher
                .software()
                .read(line, site.place(node), &mut |output| self.output(node, start, line, output));
        }
        self.within_limits(node)
    }

    fn within_limits(&mut self, node: NodeId) -> Result<(), String> {
        let all: usize = self.nodes.iter().map(|node| node.observed).sum();
        let (who, most) = match () {
            () if self.node(node).observed > MOST_OF_NODE => (node.to_string(), MOST_OF_NODE),
            () if all > MOST_OF_RUN => ("the nodes".to_owned(), MOST_OF_RUN),
            () => return Ok(()),
        };
        Err(format!("{who} printed more than {} MiB of observations", most >> 20))
    }

    fn output(&mut self, id: NodeId, start: u32, line: &[u8], output: Output) {
        let (now, epoch) = (self.now(), self.site.arena.epoch());
        if matches!(output, Output::Observed(..) | Output::Reached(_)) {
            self.node(id).observed += line.len().max(size_of::<Traced>());
            if self.within_limits(id).is_err() {
                return;
            }
        }
        let node = self.node(id);
        match output {
            Output::Log => node.log(line, now),
            Output::Ready => node.ready |= node.starts == start,
            // Without a time of its own, it would stand behind the newer promises of the next start.
            Output::Observed(observation, None)
                if observation.is_passive() && node.starts != start => {}
            Output::Observed(observation, times) => {
                // A line may be read after its node was killed. It counts for the checks, but not for the faults.
                let is_current = node.is_at(start);
                // No observation can be from the future.
                let (time, clock) = times
                    .map_or((now, now), |(at, clock)| (at.saturating_sub(epoch).min(now), clock));
                self.news.push_back(News::Observed { index: self.trace.len(), is_current });
                self.trace.push(Traced { time, node: id, clock, observation });
            }
            Output::Reached(mark) => _ = self.reached.insert(mark),
            Output::Sent(sent) => _ = self.sent.insert((id, start), sent),
            Output::Unreadable(what, why) => {
                self.inconclusive(format!("{id} printed an unreadable {what}: {why}"));
            }
        }
    }

    /// Adds to the trace what has no part in the course of the run.
    pub(super) fn note(&mut self, node: NodeId, observation: Observation) {
        let time = self.now();
        self.trace.push(Traced { time, node, clock: time, observation });
    }
}

/// Test commands and assertions.
impl Cluster {
    pub(super) fn read_assertions(&mut self) {
        let mut hits = Vec::new();
        self.assertions.read(&mut hits).unwrap_or_else(|reason| self.inconclusive(reason));
        hits.into_iter()
            .for_each(|(node, hit)| self.note(node, Note::Assertion(hit).observation()));
    }

    fn command_printed(&mut self, id: u64, bytes: &[u8]) -> Result<(), String> {
        let now = self.now();
        let Some(running) = self.commands.running.get_mut(&id) else { return Ok(()) };
        let (node, prefix, mut results) =
            (running.command.node.unwrap_or(NodeId(1)), running.prefix(), Vec::new());
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.nodes[usize::from(node.0) - 1].output.add(&prefix, &running.logged(line), now);
            results.extend(running.printed(line));
        }
        for result in results {
            self.node(node).observed += size_of::<Traced>() + result.name.len();
            self.note(node, Note::Test(result).observation());
        }
        self.within_limits(node)
    }

    /// Notes the commands that are over.
    fn poll_commands(&mut self) {
        let now = self.now();
        let running = self.commands.running.iter_mut();
        let over: Vec<_> =
            running.filter_map(|(id, running)| Some((*id, running.poll(now)?))).collect();
        for (id, status) in over {
            let running = self.commands.running.remove(&id).expect("it was just seen");
            let (node, client) = (running.command.node.unwrap_or(NodeId(1)), running.client);
            let has_lost_container =
                running.start.is_some_and(|start| !self.node(node).runs(start));
            let is_noted = !matches!(running.command.kind, CommandKind::Suite | CommandKind::Setup);
            let finished = running.end(status, has_lost_container);
            self.read_assertions();
            self.assertions.forget_commands(node);
            let has_finished =
                matches!(finished.end.result, CommandResult::Passed | CommandResult::Failed(_));
            let code = status.code().filter(|_| has_finished);
            self.news.extend(client.map(|client| News::Exited { client, code }));
            self.commands.has_unfinished |= !has_finished;
            let tests = finished.tests.iter().cloned().map(Note::Test);
            // Assertions show that it has tested something.
            let caveat = finished.caveat().filter(|_| !self.assertions.has_sdk);
            let notes = tests.chain([Note::Command(finished.end.clone())]);
            for note in notes.map(|it| it.observation()).chain(caveat).filter(|_| is_noted) {
                self.note(node, note);
            }
            self.commands.last = Some(finished);
        }
    }
}

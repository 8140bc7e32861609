//! The state of a running cluster, and the dispatch of each event to the part of it that the event concerns.

use super::commands::Commands;
use super::context::{Context, Event, Input, News, Source, TICK, Timer};
use super::faults::{Faults, Restart, advance_date};
use super::lag::Lag;
use super::nodes::{self, Ended, Exited, Node, Nodes};
use super::overtime::Overtime;
use super::services::Services;
use super::surroundings::Surroundings;
use super::traffic::Traffic;
use crate::container::Condition;
use crate::launcher::{Launcher, Output, Site};
use chaos_check::check::final_violation;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::Payload;
use chaos_plan::facts::notes::Note;
use chaos_plan::faults::Order;
use chaos_plan::plan::{Plan, PlannedFault, Property};
use chaos_property::Execution;
use chaos_run::driver::{self, Alarm, Command, Driver};
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

/// A tick is the timer for periodic work, such as health checks. This is the longest interval of ticks while such work is
/// needed.
const IDLE_TICK: Nanos = Nanos::from_secs(1);
/// In a deterministic run, the interval of periodic work is the time since the last change divided by this number.
const BACKOFF: u64 = 32;

pub struct Cluster {
    pub(super) context: Context,
    pub(super) nodes: Nodes,
    pub(super) services: Services,
    pub(super) commands: Commands,
    pub(super) faults: Faults,
    pub(super) lag: Lag,
    pub(super) traffic: Traffic,
    pub(super) overtime: Rc<Overtime>,
    /// When a node last started or exited, a fault was injected, or a step after the faults began.
    changed: Nanos,
    /// Whether the next round of periodic work was scheduled after more than the usual [`TICK`].
    has_backed_off: bool,
    /// The helper services of the nodes. This field is last, so that they are dropped after the nodes.
    pub(super) surroundings: Surroundings,
}

impl Cluster {
    /// Creates a cluster in which no node runs yet.
    pub(super) fn new(site: Site, launcher: Arc<dyn Launcher>) -> Cluster {
        let context = Context::new(site, launcher);
        let mut nodes = Nodes::new(&context);
        for id in context.site.spec.node_ids() {
            Services::define(&context, &mut nodes, id);
        }
        Cluster {
            services: Services::new(&nodes),
            commands: Commands::default(),
            faults: Faults::default(),
            lag: Lag::new(&context),
            traffic: Traffic::default(),
            overtime: Rc::default(),
            changed: context.now(),
            has_backed_off: false,
            surroundings: Surroundings::default(),
            context,
            nodes,
        }
    }

    pub(super) fn now(&self) -> Nanos {
        self.context.now()
    }

    pub(super) fn node(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[node]
    }

    pub(super) fn has_crashed(&self) -> bool {
        self.nodes.iter().any(|node| node.crashed().is_some())
    }

    pub(super) fn note(&mut self, node: NodeId, observation: Observation) {
        self.context.note(node, observation);
    }

    pub(super) fn record(&mut self, node: NodeId, payload: impl Into<Payload>) {
        self.context.record(node, payload);
    }

    pub(super) fn inconclusive(&mut self, reason: String) {
        self.context.inconclusive(reason);
    }

    pub(super) fn diagnose(&mut self, diagnostic: Diagnostic) {
        self.record(NodeId(1), Note::Diagnostic(diagnostic));
    }

    /// Reports to the run's caller whether the run is in overtime, which is the extra wait for a late recovery. Ends the
    /// overtime if the caller has cancelled it, and returns whether the caller has.
    pub(super) fn share_overtime(&mut self, driver: &mut Driver<'_>) -> bool {
        if self.overtime.is_cancelled() {
            driver.end_overtime();
        }
        self.overtime.overdue.set(driver.overdue(self.now()));
        if self.overtime.overdue.get().is_some() {
            self.lag.freeze();
        }
        self.overtime.is_cancelled()
    }

    /// Executes a command of the driver that concerns no client, timer or fault.
    pub(super) fn obey(
        &mut self,
        plan: &Plan,
        driver: &mut Driver<'_>,
        command: Command,
    ) -> Result<(), String> {
        match command {
            Command::GiveUp(reason) => return Err(reason),
            Command::Record(node, payload) => self.record(node, *payload),
            Command::Note(node, note) => self.note(node, note),
            Command::AdvanceDate(time) => {
                self.end_backoff();
                advance_date(&self.context, time)?;
            }
            Command::FindViolation => {
                if let Some(property) = self.final_violation(plan, driver) {
                    driver.on(self.now(), driver::Event::Violated(property));
                }
            }
            other => unreachable!("the phase of the run executes {other:?}"),
        }
        Ok(())
    }

    /// A property that is already violated for good, so that waiting longer cannot change the verdict.
    fn final_violation(&self, plan: &Plan, driver: &Driver<'_>) -> Option<Property> {
        let recorder = &self.context.recorder;
        if plan.oracle.checks.contains(&Property::INVARIANTS) && self.nodes.have_forbidden_line() {
            return Some(Property::INVARIANTS);
        } else if plan.oracle.checks.contains(&Property::ASSERTIONS)
            && recorder.has_failed_assertion
        {
            return Some(Property::ASSERTIONS);
        }
        final_violation(
            plan,
            Execution { trace: recorder.trace().to_vec(), ..driver.so_far()? }.into(),
        )
    }

    /// Waits for one timer or one output of a node, and handles it. The future is cancel-safe. An error ends the run.
    pub(super) async fn step(&mut self) -> Result<(), String> {
        let now = self.now();
        match poll_fn(|task| self.context.events.poll_next(now, task)).await {
            Input::Timer(at, timer) => self.fire(at, timer),
            Input::Output(event) => self.handle(event),
            Input::Changed => {
                self.end_backoff();
                self.nodes.sweep();
                self.nodes.check_claims(&mut self.context);
                Ok(())
            }
        }
    }

    /// Handles all that nodes have printed or asserted by now. Call it before each decision that depends on their reports.
    pub(super) fn catch_up(&mut self) -> Result<(), String> {
        if self.context.assertions.needs_polling() {
            self.context.read_assertions();
        }
        self.context.events.drain().into_iter().try_for_each(|event| self.handle(event))
    }

    fn fire(&mut self, at: Nanos, timer: Timer) -> Result<(), String> {
        let Cluster { context, nodes, commands, faults, lag, .. } = self;
        lag.record(context.now().saturating_sub(at));
        match timer {
            Timer::Tick => self.tick(at)?,
            Timer::Grace { node, start } => faults.end_grace(context, &mut nodes[node], start),
            Timer::Poll => faults.poll_commands(context, nodes),
            Timer::Commands => commands.poll(context, nodes),
            Timer::Exit { node, start, pause } => self.check_exit(node, start, pause)?,
            Timer::Restart { node, start } if !nodes[node].awaits_restart(start) => {}
            Timer::Restart { node, .. } if nodes[node].is_held() => context.after(TICK, timer),
            Timer::Restart { node, .. } => _ = self.start(node)?,
            Timer::Slow { fault, node, step, stops } => {
                faults.slow_down(context, &mut nodes[node], fault, step, stops);
            }
            Timer::Clock { fault, node, every } => {
                faults.tend_clock(fault, &nodes[node]);
                context.after(every, timer);
            }
            // Read the pending output before a fault. Otherwise an earlier line would get a later time than the fault, or
            // count as that of a dead node.
            Timer::Driver(news @ News::Alarm(Alarm::Nemesis | Alarm::Heal)) => {
                self.catch_up()?;
                self.context.events.announce(news);
            }
            Timer::Driver(news) => context.events.announce(news),
        }
        Ok(())
    }

    /// The time until the next round of periodic work. A deterministic run backs off, so that idle minutes of virtual
    /// time cost little CPU. In real time rounds stay frequent, because they measure how long chaos waits for a CPU.
    fn time_to_next_tick(&self, at: Nanos) -> Nanos {
        let site = &self.context.site;
        if !site.world.is_deterministic() {
            return if at + IDLE_TICK < self.faults.idle_until() { IDLE_TICK } else { TICK };
        }
        // Ticks must stay regular for containers, whose health checks have intervals, and for a program with an Antithesis
        // SDK, which may ask for a period without faults.
        let is_watched =
            site.spec.target.has_containers() || self.context.assertions.needs_polling();
        let longest =
            if is_watched && !site.spec.target.is_test() { IDLE_TICK } else { Nanos::MAX };
        (at.saturating_sub(self.changed) / BACKOFF).clamp(TICK, longest)
    }

    /// Makes the periodic work, such as polling, frequent again after a change in the cluster.
    pub(super) fn end_backoff(&mut self) {
        self.changed = self.now();
        if std::mem::take(&mut self.has_backed_off) {
            self.context.events.cancel(|timer| matches!(timer, Timer::Tick));
            self.context.after(TICK, Timer::Tick);
        }
    }

    fn tick(&mut self, at: Nanos) -> Result<(), String> {
        let interval = self.time_to_next_tick(at);
        self.has_backed_off = interval > TICK;
        self.context.after(interval, Timer::Tick);
        self.measure();
        if self.overtime.overdue().is_some()
            && let Some(reason) = self.nodes.unreachable_peer(&self.context.site)
        {
            return Err(reason);
        }
        let Cluster { context, nodes, services, commands, faults, .. } = self;
        nodes.sweep();
        nodes.check_claims(context);
        context.assertions.acknowledge();
        if context.assertions.needs_polling() {
            context.read_assertions();
        }
        commands.poll(context, nodes);
        services.check_health(context, nodes);
        for id in context.site.spec.node_ids() {
            nodes.check_disk(context, id)?;
            if let Some(out_of_memory) = services.enforce_limits(context, &mut nodes[id]) {
                faults.kill_node(context, &mut nodes[id], "was killed for lack of memory", false);
                out_of_memory.record(context, &mut nodes[id]);
            }
        }
        self.continue_upgrade()
    }

    fn continue_upgrade(&mut self) -> Result<(), String> {
        let due = self.services.continue_upgrade(&self.context, &mut self.nodes);
        due.into_iter().try_for_each(|id| self.start(id).map(drop))
    }

    fn handle(&mut self, event: Event) -> Result<(), String> {
        let Cluster { context, nodes, commands, .. } = self;
        match event {
            Event::Lines(Source::Node { node, start }, bytes) => {
                nodes.printed(context, node, start, &bytes)?;
            }
            Event::Closed(Source::Node { node, start }) => {
                self.end_backoff();
                self.check_exit(node, start, Nanos::from_millis(1))?;
            }
            Event::Lines(Source::Command(id), bytes) => {
                commands.printed(context, nodes, id, &bytes)?;
            }
            Event::Closed(Source::Command(id)) => commands.closed(context, id),
            Event::Lines(Source::Points, bytes) => {
                for fault in String::from_utf8_lossy(&bytes).lines().flat_map(str::parse) {
                    context.events.announce(News::Held { fault });
                }
            }
            Event::Closed(Source::Points) => {}
            Event::Status { node, start, response } => {
                nodes.responded(context, node, start, response);
            }
        }
        Ok(())
    }

    /// Measures how long nodes have waited for a CPU, and collects the messages between nodes that helper services have
    /// reported.
    pub(super) fn measure(&mut self) {
        self.lag.measure(&self.context, &self.nodes);
        self.surroundings.collect_messages();
    }

    /// Starts what nodes need besides each other: the inbox for assertions, the network of containers, and helper services.
    pub(super) fn start_surroundings(&mut self) -> io::Result<()> {
        self.context.open_assertions()?;
        self.nodes.connect_containers(&self.context)?;
        self.surroundings.start(&self.context)
    }

    /// Starts a node. Returns how long the boot should wait before it starts the next node.
    pub(super) fn start(&mut self, id: NodeId) -> Result<Nanos, String> {
        self.end_backoff();
        self.traffic.conclude(&mut self.context, &self.nodes, id);
        let Cluster { context, nodes, services, faults, .. } = self;
        // Read the assertions first, because the new process may truncate the file to which its predecessor wrote them.
        context.read_assertions();
        faults.before_start(context, nodes, id)?;
        let now = context.now();
        log::debug!("seed {} at {now}: {id} starts", context.site.spec.seed);
        services.reset(id, now);
        let delay = nodes::launch(context, &mut nodes[id], now)?;
        faults.after_start(&nodes[id]);
        let start = nodes[id].starts();
        if let Some(election) = &mut nodes.election {
            election.started(context, id, start);
        }
        // Other containers may have exited because this one's name did not resolve, and can start again now.
        if context.launcher.is_container(id) {
            self.start_repaired()?;
            if self.nodes[id].starts() > 1 {
                self.warn_of_sidecars(id, "restarted");
            }
        }
        Ok(delay)
    }

    /// The other nodes that run in the network namespace of `owner`.
    pub(super) fn sidecars(&self, owner: NodeId) -> impl Iterator<Item = &Node> {
        let arena = &self.context.site.arena;
        self.nodes
            .iter()
            .filter(move |node| node.id != owner && arena.network_owner(node.id) == owner)
    }

    /// Warns of a difference from Docker, which removes the network of a container that stops and so leaves its sidecars
    /// without one.
    pub(super) fn warn_of_sidecars(&mut self, owner: NodeId, event: &str) {
        // A sidecar that chaos has not started yet counts as running if Docker would already have started it.
        let is_held_back = |node: &Node| {
            let mut needs = node.service.iter().flat_map(|service| &service.lifecycle.needs);
            node.starts() == 0 && needs.all(|(_, condition)| *condition == Condition::Started)
        };
        let running = self.sidecars(owner).filter(|node| {
            is_held_back(node) || (node.has_processes() && !node.is_killed() && !node.is_over())
        });
        for sidecar in Vec::from_iter(running.map(|node| node.id)) {
            let [owner, sidecar] =
                [owner, sidecar].map(|node| self.context.site.spec.target.names().of(node));
            let detail = format!(
                "`{sidecar}` kept its network when `{owner}` {event}, but under Docker it has none until both have restarted"
            );
            self.diagnose(Diagnostic::ComposeDiffers { detail });
        }
    }

    /// Injects or heals a fault, and then starts the nodes that this requires. `decided` is the time at which the driver
    /// gave the order.
    pub(super) fn inject(
        &mut self,
        planned: &[PlannedFault],
        order: Order,
        decided: Nanos,
    ) -> Result<(), String> {
        log::trace!("seed {} at {decided}: {order:?}", self.context.site.spec.seed);
        self.end_backoff();
        let restart =
            self.faults.inject(&mut self.context, &mut self.nodes, planned, order, decided)?;
        if let Order::Upgrade(id) = order {
            self.services.version_changed(&mut self.nodes[id]);
        }
        match restart {
            Restart::Nobody => Ok(()),
            Restart::Node(id) if Services::define(&self.context, &mut self.nodes, id) => {
                self.nodes[id].await_dependencies();
                self.continue_upgrade()
            }
            Restart::Node(id) => self.start(id).map(drop),
            Restart::Repaired => self.start_repaired(),
        }
    }

    fn check_exit(&mut self, id: NodeId, start: u32, pause: Nanos) -> Result<(), String> {
        let (context, node) = (&mut self.context, &mut self.nodes[id]);
        match nodes::check_exit(context, node, start, pause) {
            None => {}
            Some(Exited::OnRequest { outcome }) => {
                self.faults.kill_node(context, node, &outcome, false);
            }
            Some(Exited::ByItself { culprit }) => {
                if let Some(fault) = culprit {
                    self.faults.count_exit(fault);
                }
                if let Some(election) = &mut self.nodes.election
                    && let Some(role) = election.observer.exited(id)
                {
                    self.note(id, role);
                }
                self.start_if_repaired(id)?;
            }
        }
        Ok(())
    }

    fn start_repaired(&mut self) -> Result<(), String> {
        self.context.site.spec.node_ids().try_for_each(|id| self.start_if_repaired(id))
    }

    fn start_if_repaired(&mut self, id: NodeId) -> Result<(), String> {
        if self.nodes[id].is_repaired() {
            self.start(id)?;
        }
        Ok(())
    }

    /// Suspends all nodes, and reads their last lines. Such a line may report a crash, or explain what another node has
    /// reported.
    pub(super) fn freeze_nodes(&mut self) {
        self.nodes.freeze();
        self.catch_up().unwrap_or_else(|reason| self.inconclusive(reason));
        // An unfinished line is logged, but not parsed as an observation, because its last number may lack digits.
        let Cluster { context, nodes, .. } = self;
        for (source, line) in context.events.take_unfinished() {
            let Source::Node { node, .. } = source else { continue };
            context.launcher.software().read(&line, context.site.place(node), &mut |output| {
                if matches!(output, Output::Log) {
                    nodes[node].log(&line, context.now());
                }
            });
        }
    }

    /// Kills the [frozen](Cluster::freeze_nodes) nodes.
    pub(super) fn end_nodes(&mut self) -> Vec<Ended> {
        if let Some(reason) = self.nodes.unreachable_peer(&self.context.site) {
            self.inconclusive(reason);
        }
        let now = self.now();
        self.measure();
        self.nodes.end(&mut self.context, now)
    }
}

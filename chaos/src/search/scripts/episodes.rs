//! Scripts with several episodes, each of which injects one fault and then checks the cluster's health.
//!
//! The script ends at a check that fails, so no later restart repairs the damage before the run is checked.

use super::builder::{Builder, DOWNTIME, LEADER, all, only};
use super::faults::{Faults, is_disk_error};
use super::{CHURN_CLIENTS, COLD_KEYS, elections, has_cold_keys, replicas};
use crate::client::padding;
use crate::experiment::growth::FACTOR;
use crate::faults::{Fault, NodeSpec};
use crate::plan::script::{Act, Condition, NodeRef, Selection, except};
use crate::plan::{AllowedLoss, Plan, PlannedOperation};
use crate::search::situation::{Data, Episode, Load, Moment, Victim, Watch};
use crate::search::state::State;
use crate::workload::{Workload, draw};
use chaos_node::{Nanos, NodeId, Rng};

/// The number of clients in a saturating load, which exceeds the size of a usual connection pool.
const SATURATING_CLIENTS: u16 = 32;
/// The time between two operations of a light load.
const LIGHT_GAP: Nanos = Nanos::from_secs(1);
/// During a fault, the gap between two operations grows to the fault's age divided by this.
const SLOWDOWN: u64 = 12;
/// The number of writes that make a stopped replica fall behind, or that should cause a compaction.
const SOME_WRITES: u64 = 96;
/// The longest wait for a restarted node to listen. A node without clients may never open a port.
const LONGEST_START: Nanos = Nanos::from_secs(10);

/// The least delay between a restart and the first interruption of a catch-up, and the number of interruptions.
const FIRST_INTERRUPTION: Nanos = Nanos::from_millis(8);
const INTERRUPTIONS: u32 = 4;

/// In real time, a `may_lose` window longer than this is waited out only in a dedicated run.
const LONGEST_REAL_WINDOW: Nanos = Nanos::from_secs(5);

const CRASHED: &str = "crashed";
pub(super) const VICTIM: &str = "victim";

pub(in crate::search) fn plan(state: &State, episodes: &[Episode], seed: u64) -> Option<Plan> {
    let (mut workload, first) = (draw::choose(&state.workload, seed), episodes[0].situation);
    let (data, load) = first.setting();
    if has_cold_keys(&workload) {
        workload.cold_keys = COLD_KEYS[usize::from(episodes.len() > 2)];
    }
    if load == Load::Saturated {
        // A client program gets fewer clients, because each is a process with its own connection pool.
        let clients =
            if workload.target.has_client_program() { CHURN_CLIENTS } else { SATURATING_CLIENTS };
        workload.clients = workload.clients.max(clients);
    }
    // Runs with more operations have shorter values.
    workload.max_value_size.get_or_insert(state.value_size.unwrap_or(0).min(match (data, load) {
        (Data::Long, Load::Saturated) => padding::MAX_SIZE / 32,
        (Data::Long, Load::Usual) if episodes.len() > 1 => padding::MAX_SIZE / 4,
        (Data::Long | Data::Megabytes(_), _) => padding::MAX_SIZE,
        (Data::Writes(_), _) => padding::MAX_SIZE / 500,
        _ => 0,
    }));
    let mut run =
        Run { load, data, ..Run::new(state, &workload, state.faults[first.fault].role, seed)? };
    for (index, episode) in (0..).zip(episodes) {
        run.builder.mark(&episode.name, index, episodes.len() as u64);
        if episode.situation.data != data {
            run.data = episode.situation.data;
        }
        match (&episode.watch, episode.cause) {
            (Some(watch), _) if workload.target.is_election() => {
                elections::at_point(&mut run.builder, episode, watch);
            }
            (Some(watch), Some(cause)) => run.during_action(&state.actions, episode, watch, cause),
            _ => run.play(episode),
        }
    }
    let mut plan = run.builder.finish(seed);
    if data == Data::Empty {
        (plan.schedule.start.is_empty, plan.baseline.operations) = (true, Vec::new());
    } else if data == Data::Unflushed {
        plan.schedule.start.is_unflushed = true;
    } else if let Data::Megabytes(count) = data {
        plan.schedule.start.megabytes = count;
    }
    Some(plan)
}

pub(super) struct Run<'a> {
    pub builder: Builder<'a>,
    load: Load,
    /// The data to store before the next fault.
    data: Data,
    /// The time for which `may_lose` lets a write stay unsaved. `None` if it is unset, or too long to wait out.
    window: Option<Nanos>,
}

impl<'a> Run<'a> {
    /// A script builder with the usual load and data, whose faults target the nodes of `role`.
    pub fn new(state: &State, workload: &'a Workload, role: NodeId, seed: u64) -> Option<Run<'a>> {
        let faults =
            Faults::sample(workload, state.world, role, &mut Rng::stream(seed, "episodes"));
        let window = workload.oracle.allowed_loss.and_then(AllowedLoss::window);
        let window = window
            .filter(|window| state.world.is_deterministic() || *window <= LONGEST_REAL_WINDOW);
        let builder = Builder::new(workload, state.world, faults, seed)?;
        Some(Run { builder, load: Load::Usual, data: Data::Tiny, window })
    }

    fn play(&mut self, episode: &Episode) {
        if self.data == Data::Empty {
            self.load = Load::Idle;
        } else {
            self.work();
        }
        match &episode.watch {
            Some(watch) => self.at_point(episode, watch),
            None if episode.interrupts_catch_up => self.interrupt_catch_up(&episode.fault),
            None => self.outage(episode),
        }
        self.check_health(episode);
        if episode.situation.data == Data::Empty {
            self.work();
        }
        if episode.needs_victim
            && self.builder.faults.spare() > 0
            && episode.victim != Victim::Own
            && let Some(outage) = self.builder.faults.silence()
        {
            self.builder.push(Act::Episode { name: episode.name.clone() });
            replicas::needs(&mut self.builder, &outage, VICTIM);
        }
    }

    pub fn work(&mut self) {
        let mut operations = self.builder.lasting_writes(2);
        operations.extend(self.builder.mixed(2));
        self.builder.work(operations, all());
    }

    fn store(&mut self, data: Data, at: Selection) {
        match data {
            Data::Writes(count) => {
                let writes = self.writes(count);
                self.builder.work(writes, at);
            }
            Data::Megabytes(count) => {
                let size = self.builder.workload.max_value_size.unwrap_or(0);
                self.store(Data::Writes(padding::values_for(count, size).unwrap_or(0)), at);
            }
            // Only a write that no later one replaces shows whether the store has flushed by itself.
            Data::Aged(time) if self.load == Load::Idle => {
                let write = self.builder.lasting_writes(1);
                self.builder.work(write, at);
                self.builder.wait(time);
            }
            Data::Aged(time) => {
                self.builder.wait(time);
                // Check the cluster before the fault, because a restart could repair what the idle time has broken.
                self.builder.await_service(&at);
            }
            Data::Tiny | Data::Empty | Data::Unflushed | Data::Long => {}
        }
    }

    fn outage(&mut self, episode: &Episode) {
        let (data, is_disk) = (std::mem::take(&mut self.data), is_disk_error(&episode.fault));
        // Write during the fault, so that a follower needs a snapshot afterwards, or a full disk refuses writes.
        let may_lag = episode.victim == Victim::Follower && self.builder.faults.spare() > 0;
        let writes_meanwhile =
            matches!(data, Data::Writes(_) | Data::Megabytes(_)) && (may_lag || is_disk);
        // Time must also pass after a recovery, which may start timers that the first boot does not.
        if matches!(data, Data::Aged(_))
            && self.load != Load::Idle
            && episode.fault.kills()
            && !episode.is_suspect
        {
            self.restart();
        }
        if !writes_meanwhile {
            self.store(data, all());
        }
        let mut victim = reference(episode.victim);
        if episode.situation.moment.follows_crash() && self.crash_first(&mut victim) {
            self.builder.end(CRASHED);
            self.await_moment(episode);
        } else if matches!(self.load, Load::Usual | Load::Saturated) {
            let operations =
                self.concurrent_operations(2 * u64::from(self.builder.workload.clients));
            self.builder.load(operations, all());
            let within = self.builder.workload.policy.timeouts.operation;
            self.builder.await_at_most(Condition::Operations(3), all(), within);
        }
        for fault in episode.companion.iter().chain([&episode.fault]) {
            match episode.victim {
                Victim::Own => self.builder.inject(fault, None, VICTIM),
                Victim::Role => self.builder.hit_all(fault, VICTIM),
                _ => self.builder.hit(fault, victim, all(), VICTIM),
            }
            victim = NodeRef::Named(VICTIM.to_owned());
        }
        self.keep_up_load(episode);
        if writes_meanwhile {
            self.store(data, if may_lag { except(&[VICTIM]) } else { all() });
        }
        self.end_outage(&episode.fault);
    }

    /// Lets a follower fall behind, and injects the fault after each of several restarts. The delay grows by a factor of four, so
    /// it soon falls into a catch-up of any length.
    fn interrupt_catch_up(&mut self, fault: &Fault) {
        self.builder.hit(fault, NodeRef::Follower, all(), VICTIM);
        let writes = self.writes(SOME_WRITES);
        self.builder.work(writes, except(&[VICTIM]));
        let first = self.builder.rng.time(FIRST_INTERRUPTION..=FIRST_INTERRUPTION * FACTOR);
        for step in 0..INTERRUPTIONS {
            self.end_outage(fault);
            self.builder.await_listening(only(VICTIM));
            self.builder.wait(first * FACTOR.pow(step));
            self.builder.hit(fault, NodeRef::Named(VICTIM.to_owned()), all(), VICTIM);
            self.builder.wait(DOWNTIME);
        }
        self.end_outage(fault);
    }

    /// A node may serve while it shuts down, so the script waits until it has exited.
    fn end_outage(&mut self, fault: &Fault) {
        self.builder.end(VICTIM);
        if matches!(fault, Fault::Terminate(_)) {
            self.builder.require(Condition::Healed, all());
        }
    }

    /// Kills all nodes, or else one, and waits until the cluster serves reads again.
    fn restart(&mut self) {
        match (self.builder.faults.kill_of_all(), self.builder.faults.kill()) {
            (Some(kill), _) => self.builder.inject(&kill, None, CRASHED),
            (None, Some(kill)) => self.builder.hit(&kill, LEADER, all(), CRASHED),
            (None, None) => return,
        }
        self.builder.wait(DOWNTIME);
        self.builder.end(CRASHED);
        self.builder.await_listening(all());
        self.builder.await_service(&all());
    }

    /// Crashes a node, to test a fault during its restart, and points `victim` at it. False if crashes are ruled out.
    fn crash_first(&mut self, victim: &mut NodeRef) -> bool {
        let Some(crash) = self.builder.faults.kill().or_else(|| self.builder.faults.crash()) else {
            return false;
        };
        self.builder.hit(&crash, victim.clone(), all(), CRASHED);
        if *victim == NodeRef::Follower {
            let writes = self.writes(SOME_WRITES);
            self.builder.work(writes, except(&[CRASHED]));
        } else if self.builder.workload.nodes > 1 && self.load != Load::Idle {
            // Send requests, because peers notice the crash only when they use their connections.
            let operations = self.concurrent_operations(self.builder.workload.clients.into());
            self.builder.load(operations, all());
            self.builder.wait(self.builder.workload.policy.timeouts.attempt);
        }
        self.builder.load(Vec::new(), all());
        self.builder.wait(DOWNTIME);
        *victim = NodeRef::Named(CRASHED.to_owned());
        true
    }

    /// Delays a fault into a restart. Most servers read their files before they open their port, and join peers after.
    fn await_moment(&mut self, episode: &Episode) {
        let within = match episode.situation.moment {
            Moment::Recovery => self.builder.workload.oracle.recovery.min(LONGEST_START),
            _ if episode.fault.kills() => self.builder.up_to(1000),
            _ => return,
        };
        self.builder.await_at_most(Condition::Listening, only(CRASHED), within);
    }

    /// Sends the run's client load for as long as the fault lasts.
    fn keep_up_load(&mut self, episode: &Episode) {
        let (workload, load) = (self.builder.workload, self.load);
        let clients = u64::from(workload.clients);
        let (mut operations, lasts) = match load {
            // This fault leaves the node reachable, so it has no effect without a request.
            Load::Light if !episode.fault.silences() => {
                (self.builder.lasting_writes(2), episode.lasts + LIGHT_GAP)
            }
            Load::Saturated => (self.concurrent_operations(clients), episode.lasts),
            _ => (Vec::new(), episode.lasts),
        };
        let mut time = Nanos::ZERO;
        loop {
            let gap = match load {
                Load::Idle => break,
                Load::Light => LIGHT_GAP,
                Load::Usual => workload.every.max(time / SLOWDOWN),
                // While nothing responds, this keeps all clients waiting.
                Load::Saturated => workload.policy.timeouts.operation / clients,
            };
            time += gap;
            if time >= lasts {
                break;
            }
            operations
                .push(PlannedOperation { at: gap, ..self.concurrent_operations(1).remove(0) });
        }
        self.builder.load(operations, all());
        self.builder.wait(lasts);
        if episode.situation.moment == Moment::Restart && is_disk_error(&episode.fault) {
            self.builder.await_at_most(Condition::Listening, only(VICTIM), LIGHT_GAP * 2);
        }
    }

    /// Injects the fault when a node reaches the I/O point in `watch`, or after the last write if no node does.
    fn at_point(&mut self, episode: &Episode, watch: &Watch) {
        // Rare I/O points of a follower, or of a service's clients, are often reached only after a restart.
        let watches_follower = watch.peer == Some(Victim::Follower);
        let mut node = reference(if watches_follower { Victim::Follower } else { episode.victim });
        let restarts = episode.situation.moment.follows_crash() && self.crash_first(&mut node);
        let of = match watch.peer {
            Some(peer @ Victim::Node(_)) => Selection { nodes: vec![reference(peer)], ..all() },
            _ => self.builder.replica(node.clone(), all()),
        };
        let victim = if watches_follower { LEADER } else { node };
        self.builder.push(Act::Watch { of, points: vec![watch.point.clone()] });
        if restarts {
            self.builder.end(CRASHED);
            self.builder.await_listening(only(CRASHED));
            self.builder.await_service(&all());
        }
        let mut operations = self.builder.mixed(8);
        operations.extend(self.writes(SOME_WRITES));
        self.builder.work(operations, all());
        self.store(self.data, all());
        self.builder.wait(LIGHT_GAP);
        self.builder.hit(&episode.fault, victim, all(), VICTIM);
        self.builder.load(Vec::new(), all());
        self.builder.wait(if watch.peer.is_some() { episode.lasts } else { DOWNTIME });
        self.builder.end(VICTIM);
    }

    /// Checks that the cluster serves before crashing the victim, because a restart would repair a node that hangs.
    fn check_health(&mut self, episode: &Episode) {
        let is_disk_error = is_disk_error(&episode.fault);
        let crash = episode.crash.as_ref().filter(|_| {
            episode.victim != Victim::Own
                && (is_disk_error || (self.window.is_some() && !episode.fault.kills()))
        });
        if crash.is_none() || !episode.is_suspect {
            self.demand_service(&only(VICTIM));
        }
        if let Some(crash) = crash {
            self.builder.await_listening(only(VICTIM));
            self.crash_after_writes(crash, Some(only(VICTIM)));
        }
    }

    /// Writes, and then crashes a node. Only a restart shows whether the node has persisted what it acknowledged.
    pub fn crash_after_writes(&mut self, crash: &Fault, on: Option<Selection>) {
        let writes = self.builder.lasting_writes(2);
        self.builder.work(writes, all());
        if let Some(window) = self.window {
            self.builder.wait(window + DOWNTIME);
        }
        self.builder.inject(crash, on, VICTIM);
        self.builder.wait(DOWNTIME);
        self.builder.end(VICTIM);
        self.demand_service(&only(VICTIM));
    }

    /// Adds a health check: the cluster must serve, and the nodes `at` must respond and return the latest writes.
    pub fn demand_service(&mut self, at: &Selection) {
        let key = self.builder.hot_key();
        self.builder.load(Vec::new(), all());
        // A recovery deadline counts from the last fault, so a cluster that misses it must get no further fault.
        let workload = self.builder.workload;
        let within = match workload.overtime {
            Some(overtime) if overtime.has_deadline => {
                workload.oracle.settle + workload.oracle.recovery
            }
            _ => self.builder.reaction,
        };
        self.builder.await_listening_within(at.clone(), within);
        self.builder.await_service_within(&all(), within);
        if workload.is_external && workload.nodes > 1 {
            self.builder.await_response(at);
        }
        self.builder.read_back(at.clone());
        self.builder.await_with_writes(Condition::Writes(1), &key, &all());
    }

    /// Samples `count` writes. The first, the last and a few between go to keys that are not overwritten.
    pub fn writes(&mut self, count: u64) -> Vec<PlannedOperation> {
        let mut writes = Vec::new();
        for index in 0..count {
            if index % SOME_WRITES.max(count / 8) == 0 || index + 1 == count {
                writes.extend(self.builder.lasting_writes(1));
            } else {
                let key = self.builder.hot_key();
                writes.push(self.builder.write(&key));
            }
        }
        writes
    }

    /// Samples operations. A saturating load mostly reads, because checking is exponential in concurrent writes.
    fn concurrent_operations(&mut self, count: u64) -> Vec<PlannedOperation> {
        let mut operations = Vec::new();
        for _ in 0..count {
            if self.load != Load::Saturated || self.builder.one_in(4) {
                operations.extend(self.builder.mixed(1));
            } else {
                let key = self.builder.hot_key();
                operations.push(self.builder.read(&key));
            }
        }
        operations
    }
}

pub(super) fn reference(victim: Victim) -> NodeRef {
    match victim {
        Victim::Follower => NodeRef::Follower,
        Victim::Node(node) => NodeRef::Spec(NodeSpec::Node(node)),
        Victim::Leader | Victim::Role | Victim::Own => LEADER,
    }
}

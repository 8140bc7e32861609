//! The nemesis injects the faults of a plan at their times, and heals them.
//!
//! It does no I/O. Its caller asks for the time of the next action ([`Nemesis::next`]), calls
//! [`Nemesis::act`] at that time, and has the backend execute the returned [`Order`]s. The caller also
//! reports what nodes observe ([`Nemesis::saw`]), because a fault may wait for an event.
//!
//! Each fault has a record of when it was *attempted* (due), *applied* (injected into a node) and *ended*.
//! The backend adds the *effect*: evidence that the fault made a difference.
//!
//! Faults overlap. A node stays down until every fault that killed it is over. A node that one fault
//! paused and another one killed starts when the kill is over.
//!
//! A graceful shutdown and a command take time. Such a fault ends only when the backend has reported its
//! completion ([`Nemesis::executed`]).

mod delays;
mod drill;
#[cfg(test)]
mod link_tests;
mod script;
mod tour;

pub use script::{Ending, Found, MoreSteps, Response, Script, StepResult, Wish};

use chaos_node::{Nanos, NodeId, Observation, Rng};
use chaos_plan::faults::{Done, Fault, Limits, Order, Strike, Struck, View};
use chaos_plan::plan::server::ServerPlan;
use chaos_plan::plan::{ClusterSpec, Moment, OPEN_ENDED, Part, Plan, PlannedFault, TargetPlan};
use chaos_property::FaultRecord;
use drill::Drill;
use std::collections::{BTreeMap, BTreeSet};

/// The observations that nodes report for each entry of their replicated log. They make up most of a trace.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LogStep {
    Appended,
    Committed,
    Applied,
}

impl LogStep {
    const EVENTS: [&str; 3] = ["appended", "committed", "applied"];

    #[inline]
    pub(crate) fn of(observation: &Observation) -> Option<LogStep> {
        match observation {
            Observation::Appended { .. } => Some(LogStep::Appended),
            Observation::Committed { .. } => Some(LogStep::Committed),
            Observation::Applied { .. } => Some(LogStep::Applied),
            _ => None,
        }
    }
}

/// The schedule of a plan's faults, and their state.
#[derive(Debug)]
pub struct Nemesis {
    nodes: Vec<NodeId>,
    /// The user's server, whose roles may exclude some nodes from some kinds of fault.
    server: Option<ServerPlan>,
    limits: Limits,
    faults: Vec<PlannedFault>,
    /// The scheduled steps, latest first, so that the next one is popped from the end.
    agenda: Vec<Step>,
    /// Faults that wait for an event, each with the event's name.
    waiting: Vec<(usize, String)>,
    /// For each fault that an event triggered, the node that reported the event.
    reporters: BTreeMap<usize, NodeId>,
    /// The names of all events that nodes have reported. None if no fault waits for a randomly chosen event.
    events: Option<Vec<String>>,
    /// For each [`LogStep`], whether its observations can be skipped. This is an optimization, so false is always safe.
    ignored: [bool; 3],
    /// The injection times of faults whose durations are not known yet, because they come in a later part of the plan.
    open_ended: BTreeMap<usize, Nanos>,
    /// The faults that are due to end, but whose shutdown or command the backend has not finished.
    overdue: BTreeSet<usize>,
    is_cancelled: bool,
    /// Faults are skipped before this time, because a program under test has asked for a period without faults.
    quiet_until: Nanos,
    records: BTreeMap<usize, FaultRecord>,
    done: Done,
    drill: Drill,
}

/// A scheduled action for one fault. At equal times, the end of a fault sorts before the injection of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    at: Nanos,
    edge: Edge,
    fault: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Edge {
    End,
    /// The fault's time has come: it is injected, or begins to wait for its event.
    Due,
    /// The event that the fault waited for has happened, so the fault is injected.
    Strike,
}

impl Nemesis {
    /// Creates the nemesis of a plan. Its times count from the moment when the cluster first serves.
    pub fn new(plan: &Plan, limits: Limits) -> Nemesis {
        let picks = |fault: &PlannedFault| matches!(fault.when, Moment::AnyEvent { .. });
        Nemesis {
            events: (plan.schedule.duration == OPEN_ENDED || plan.faults().iter().any(picks))
                .then(Vec::new),
            drill: Drill::new(plan),
            server: if plan.schedule.ignores_roles { None } else { plan.target.server().cloned() },
            ..Nemesis::of(&plan.target, plan.nodes, plan.faults().to_vec(), limits)
        }
    }

    /// Creates a nemesis for the faults that are injected during the boot. Its times count from the moment when all nodes listen.
    pub fn of_startup(spec: &ClusterSpec, limits: Limits) -> Nemesis {
        let at_once =
            |fault: &PlannedFault| PlannedFault { when: Moment::Anytime, ..fault.clone() };
        let faults = spec.faults.iter().map(at_once).collect();
        let mut nemesis = Nemesis::of(&spec.target, spec.nodes, faults, limits);
        nemesis.agenda.retain(|step| spec.faults[step.fault].when == Moment::Startup);
        nemesis
    }

    fn of(target: &TargetPlan, nodes: u16, faults: Vec<PlannedFault>, limits: Limits) -> Nemesis {
        let due = |(fault, planned): (usize, &PlannedFault)| Step {
            at: planned.at,
            edge: Edge::Due,
            fault,
        };
        let mut agenda: Vec<Step> = faults.iter().enumerate().map(due).collect();
        agenda.sort_by(|a, b| b.cmp(a));
        Nemesis {
            nodes: (1..=nodes).map(NodeId).collect(),
            server: target.server().cloned(),
            limits,
            faults,
            agenda,
            waiting: Vec::new(),
            ignored: [false; 3],
            reporters: BTreeMap::new(),
            events: None,
            open_ended: BTreeMap::new(),
            overdue: BTreeSet::new(),
            is_cancelled: false,
            quiet_until: Nanos::ZERO,
            records: BTreeMap::new(),
            done: Done::new(
                target.server().into_iter().flat_map(|server| server.upgrade_order()).collect(),
            ),
            drill: Drill::none(),
        }
    }

    /// Adds further faults and their durations, for a plan that arrives in parts during the run.
    pub fn extend(&mut self, part: &Part) {
        for planned in &part.faults {
            self.schedule(Step { at: planned.at, edge: Edge::Due, fault: self.faults.len() });
            self.faults.push(planned.clone());
        }
        for &(fault, lasts) in &part.lengths {
            self.faults[fault].lasts = lasts;
            if let Some(struck) = self.open_ended.remove(&fault) {
                self.schedule(Step { at: struck + lasts, edge: Edge::End, fault });
            }
        }
        part.ending.iter().for_each(|ending| self.drill.extend(ending));
    }

    /// Drops the faults that have not begun, including the kills after recovery. Active faults end as planned.
    pub fn cancel(&mut self) {
        self.is_cancelled = true;
    }

    /// The faults received so far. Fault records refer to a fault by its index here.
    pub fn faults(&self) -> &[PlannedFault] {
        &self.faults
    }

    /// The time of the next [`Nemesis::act`]. None if nothing is left to do.
    pub fn next(&self) -> Option<Nanos> {
        self.agenda.last().map(|step| step.at)
    }

    /// Takes all steps that are due, and returns the orders for them.
    pub fn act(&mut self, now: Nanos, view: &View) -> Vec<Order> {
        let mut orders = Vec::new();
        while let Some(step) = self.agenda.pop_if(|step| step.at <= now) {
            match step.edge {
                Edge::Due | Edge::Strike if self.is_cancelled => {}
                Edge::Due if let Moment::Point { point, .. } = &self.faults[step.fault].when => {
                    let kind = self.faults[step.fault].fault.kind();
                    let skipped = Struck::skipped(kind, &format!("no thread was {point}"));
                    self.record(step.fault, now, skipped);
                    orders.push(Order::Arm { fault: step.fault });
                }
                // Record a startup fault as skipped. A backend that injected it during the boot replaces this record.
                Edge::Due if self.faults[step.fault].when == Moment::Startup => {
                    let kind = self.faults[step.fault].fault.kind();
                    let skipped =
                        Struck::unsupported(kind, chaos_plan::faults::unsupported::NO_STARTUP);
                    self.record(step.fault, now, skipped);
                }
                Edge::Due => match self.awaited(step.fault) {
                    Some(event) => self.wait(step.fault, event, now),
                    None => self.strike(step.fault, now, view, &mut orders),
                },
                Edge::Strike => self.strike(step.fault, now, view, &mut orders),
                Edge::End => self.end(step.fault, now, &mut orders),
            }
        }
        orders
    }

    /// Whether [`Nemesis::saw`] is known to ignore this kind of report about an entry of a replicated log.
    #[inline]
    pub(crate) fn ignores(&self, step: LogStep) -> bool {
        self.ignored[step as usize]
    }

    fn update_ignored(&mut self) {
        self.ignored = LogStep::EVENTS.map(|event| {
            self.waiting.iter().all(|(_, awaited)| awaited != event)
                && self.events.as_ref().is_none_or(|known| known.iter().any(|it| it == event))
        });
    }

    /// Handles an event that a node has reported: schedules the faults that wait for it, each after its
    /// `reflex` delay. Returns whether [`Nemesis::next`] may have changed.
    pub fn saw(&mut self, node: NodeId, observation: &Observation, now: Nanos) -> bool {
        if observation.is_passive() {
            return false;
        }
        if LogStep::of(observation).is_some() {
            self.update_ignored();
        }
        let event = observation.event();
        if let Some(events) = &mut self.events
            && !events.iter().any(|known| known == event)
        {
            events.push(event.to_owned());
        }
        if self.waiting.iter().all(|(_, awaited)| awaited != event) {
            return false;
        }
        let ready = self.waiting.extract_if(.., |(_, awaited)| awaited == event);
        let mut ready: Vec<usize> = ready.map(|(fault, _)| fault).collect();
        ready.sort_unstable();
        for &fault in &ready {
            let reflex = match self.faults[fault].when {
                Moment::Anytime | Moment::Point { .. } | Moment::Startup => Nanos::ZERO,
                Moment::Election { reflex } | Moment::Leadership { reflex } => reflex,
                Moment::Event { reflex, .. } | Moment::AnyEvent { reflex } => {
                    self.reporters.insert(fault, node);
                    reflex
                }
            };
            self.schedule(Step { at: now + reflex, edge: Edge::Strike, fault });
        }
        !ready.is_empty()
    }

    /// Injects a fault, because a thread is suspended just before the write or send that its [`Order::Arm`] named.
    pub fn held(&mut self, fault: usize, now: Nanos, view: &View) -> Vec<Order> {
        let mut orders = Vec::new();
        if !self.is_cancelled && self.records.get(&fault).is_some_and(|it| it.ended.is_none()) {
            self.strike(fault, now, view, &mut orders);
        }
        orders
    }

    /// Ends the faults under way, and skips those that would begin before `until`.
    pub fn quiet(&mut self, now: Nanos, until: Nanos) -> Vec<Order> {
        self.quiet_until = until;
        let applied = self.records.values().filter(|record| record.applied.is_some());
        let mut orders = Vec::new();
        for fault in applied.map(|record| record.index).collect::<Vec<_>>() {
            self.end(fault, now, &mut orders);
        }
        orders
    }

    /// Records a fault as skipped if a program has requested a period without faults. Returns whether it was skipped.
    fn skips(&mut self, fault: usize, now: Nanos) -> bool {
        let is_quiet = now < self.quiet_until;
        if is_quiet {
            let kind = self.faults[fault].fault.kind();
            let skipped = Struck::skipped(kind, "a program had called `ANTITHESIS_STOP_FAULTS`");
            self.record(fault, now, skipped);
        }
        is_quiet
    }

    /// Ends all faults and drops those to come.
    pub fn heal(&mut self, now: Nanos) -> Vec<Order> {
        self.agenda.clear();
        self.waiting.clear();
        let mut orders = Vec::new();
        let open = self.records.values().filter(|record| record.ended.is_none());
        let open: Vec<usize> = open.map(|record| record.index).collect();
        for fault in open {
            self.end(fault, now, &mut orders);
        }
        orders
    }

    /// Reports that the backend has finished an [`Order::Terminate`], an [`Order::Run`] or an [`Order::Idle`].
    pub fn executed(&mut self, fault: usize, node: NodeId, now: Nanos) -> Vec<Order> {
        let mut orders = Vec::new();
        self.done.executed(fault, node);
        if self.overdue.contains(&fault) {
            self.end(fault, now, &mut orders);
        }
        orders
    }

    /// Whether a fault that is due to end still waits for the backend to finish its shutdown or command.
    pub fn is_waiting(&self) -> bool {
        !self.overdue.is_empty()
    }

    pub fn attempts(&self) -> u64 {
        self.records.len() as u64
    }

    /// The records of all faults so far, in the plan's order.
    pub fn records(&self) -> Vec<FaultRecord> {
        self.records.values().cloned().collect()
    }

    fn awaited(&self, fault: usize) -> Option<String> {
        let planned = &self.faults[fault];
        match &planned.when {
            Moment::Anytime | Moment::Point { .. } | Moment::Startup => None,
            Moment::Election { .. } => Some(Observation::CANDIDATE.to_owned()),
            Moment::Leadership { .. } => Some(Observation::LEADER.to_owned()),
            Moment::Event { name, .. } => Some(name.clone()),
            // A target that has reported no event may never do so. The fault then waits for none, and is injected at once.
            Moment::AnyEvent { .. } => {
                Rng::stream(planned.draw, "event").pick(self.events.as_deref()?).cloned()
            }
        }
    }

    /// Makes a fault wait for its event. It is recorded as skipped, and its injection replaces that record.
    fn wait(&mut self, fault: usize, event: String, now: Nanos) {
        let kind = self.faults[fault].fault.kind();
        let skipped = Struck::skipped(kind, &format!("waited in vain for the event `{event}`"));
        self.waiting.push((fault, event));
        self.update_ignored();
        self.record(fault, now, skipped);
    }

    fn strike(&mut self, fault: usize, now: Nanos, view: &View, orders: &mut Vec<Order>) {
        match self.faults[fault].lasts {
            OPEN_ENDED => _ = self.open_ended.insert(fault, now),
            lasts => self.schedule(Step { at: now + lasts, edge: Edge::End, fault }),
        }
        if !self.skips(fault, now) {
            self.hit(fault, now, view, orders);
        }
    }

    fn hit(&mut self, fault: usize, now: Nanos, view: &View, orders: &mut Vec<Order>) {
        let planned = &self.faults[fault];
        let before = orders.len();
        let is_exposed = |node: &NodeId| {
            self.server.as_ref().is_none_or(|it| it.exposes(*node, planned.fault.kind()))
        };
        let exposed: Vec<NodeId> = self.nodes.iter().copied().filter(is_exposed).collect();
        let mut struck = planned.fault.strike(&mut Strike {
            nodes: &exposed,
            leader: view.leader.filter(is_exposed),
            reporter: self.reporters.get(&fault).copied().filter(is_exposed),
            rng: Rng::new(planned.draw),
            limits: self.limits,
            fault,
            done: &mut self.done,
            orders,
        });
        if let Moment::Point { node, point } = &planned.when {
            let place =
                if struck.victims == [*node] { String::new() } else { format!(" when {node} is") };
            struck.detail.point = Some((*node, point.class()));
            struck.what = format!("{}{place} {point}", struck.what);
        }
        self.record(fault, now, struck);
        let cut = |order: &Order| match order {
            Order::Cut { from, to, .. } => Some((*from, *to)),
            _ => None,
        };
        let cut = orders[before..].iter().filter_map(cut).collect();
        self.records.entry(fault).and_modify(|record| record.cut = cut);
    }

    /// Injects a fault that is not in the plan's schedule, and schedules no end for it.
    fn add(&mut self, fault: Fault, now: Nanos) -> Vec<Order> {
        let (when, lasts) = (Moment::Anytime, Nanos::MAX);
        self.faults.push(PlannedFault { at: now, when, lasts, fault, draw: 0 });
        let mut orders = Vec::new();
        self.hit(self.faults.len() - 1, now, &View::default(), &mut orders);
        orders
    }

    fn schedule(&mut self, step: Step) {
        let place = self.agenda.partition_point(|other| *other > step);
        self.agenda.insert(place, step);
    }

    fn record(&mut self, fault: usize, now: Nanos, struck: Struck) {
        let Struck { what, victims, sides, detail } = struck;
        let record = FaultRecord {
            index: fault,
            kind: self.faults[fault].fault.kind().to_owned(),
            what,
            applied: (!victims.is_empty()).then_some(now),
            victims,
            sides,
            attempted: now,
            detail,
            ..FaultRecord::default()
        };
        self.records.insert(fault, record);
    }

    fn end(&mut self, fault: usize, now: Nanos, orders: &mut Vec<Order>) {
        let record = self.records.get_mut(&fault).filter(|record| record.ended.is_none());
        let Some(record) = record else { return };
        if self.done.end(fault, orders) {
            record.ended = Some(now);
            self.overdue.remove(&fault);
        } else {
            self.overdue.insert(fault);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Nemesis;
    use chaos_node::{Nanos, NodeId, Observation, Role};
    use chaos_plan::faults::command::{Command, Stage};
    use chaos_plan::faults::kill::Kill;
    use chaos_plan::faults::partition::{Partition, Shape};
    use chaos_plan::faults::pause::Pause;
    use chaos_plan::faults::terminate::{Stop, Terminate};
    use chaos_plan::faults::upgrade::Upgrade;
    use chaos_plan::faults::{Fault, NodeSpec, Order, View, no_limits};
    use chaos_plan::plan::{Moment, Plan, PlannedFault};
    use chaos_workload::{draw, load};

    fn plan(faults: Vec<(u64, u64, Fault)>) -> Plan {
        let workload = load("w", "target: raft\nfaults: []", &crate::test_targets()).unwrap();
        let planned = faults.into_iter().map(|(at, lasts, fault)| PlannedFault {
            at: Nanos(at),
            when: Moment::Anytime,
            lasts: Nanos(lasts),
            fault,
            draw: at,
        });
        draw::plan(&workload, 1).with_faults(planned.collect())
    }

    fn kill(node: u16) -> Fault {
        Kill { victims: NodeSpec::Node(NodeId(node)) }.into()
    }

    fn pause(node: u16) -> Fault {
        Pause { victims: NodeSpec::Node(NodeId(node)) }.into()
    }

    /// All orders of a plan, each with its time.
    fn story(plan: &Plan) -> Vec<(u64, Order)> {
        let mut nemesis = Nemesis::new(plan, no_limits);
        let mut story = Vec::new();
        while let Some(at) = nemesis.next() {
            let orders = nemesis.act(at, &View::default());
            story.extend(orders.into_iter().map(|order| (at.0, order)));
        }
        story
    }

    #[test]
    fn a_node_stays_down_until_all_kills_are_over() {
        let plan = plan(vec![(10, 20, kill(1)), (20, 30, kill(1))]);
        assert_eq!(story(&plan), [(10, Order::Kill(NodeId(1))), (50, Order::Start(NodeId(1)))]);
    }

    #[test]
    fn a_fault_without_a_node_to_strike_is_attempted_but_not_applied() {
        let plan = plan(vec![(10, 20, kill(1)), (20, 5, pause(1))]);
        let mut nemesis = Nemesis::new(&plan, no_limits);
        nemesis.act(Nanos(100), &View::default());
        let records = nemesis.records();
        assert!(records[0].applied.is_some());
        assert_eq!((records[1].applied, records[1].what.as_str()), (None, "pause"));
    }

    #[test]
    fn a_paused_node_that_was_killed_meanwhile_is_not_resumed() {
        let plan = plan(vec![(10, 30, pause(1)), (20, 100, kill(1))]);
        let expected = [
            (10, Order::Pause(NodeId(1))),
            (20, Order::Kill(NodeId(1))),
            (120, Order::Start(NodeId(1))),
        ];
        assert_eq!(story(&plan), expected);
    }

    #[test]
    fn a_terminated_node_starts_after_its_exit_and_may_be_killed_before() {
        let (node, stop, view) = (NodeId(1), Stop::default(), View::default());
        let terminate = Terminate { victims: Some(NodeSpec::Node(node)), stop }.into();
        let mut nemesis =
            Nemesis::new(&plan(vec![(10, 5, terminate), (20, 5, kill(1))]), no_limits);
        assert_eq!(nemesis.act(Nanos(10), &view), [Order::Terminate { fault: 0, node, stop }]);
        assert_eq!(nemesis.act(Nanos(20), &view), [Order::Kill(node)]);
        assert!(nemesis.heal(Nanos(21)).is_empty() && nemesis.is_waiting());
        assert_eq!(nemesis.executed(0, node, Nanos(30)), [Order::Start(node)]);
        assert!(!nemesis.is_waiting() && nemesis.records()[0].ended == Some(Nanos(30)));
    }

    #[test]
    fn a_rolling_restart_takes_each_node_in_turn_and_waits_for_it() {
        let rolling = |at| (at, 1, Terminate { victims: None, stop: Stop::default() }.into());
        let mut nemesis =
            Nemesis::new(&plan((1..=20).map(|it| rolling(10 * it)).collect()), no_limits);
        let mut nodes = Vec::new();
        for at in (10..200).step_by(20) {
            let orders = nemesis.act(Nanos(at), &View::default());
            let [Order::Terminate { fault, node, .. }] = orders[..] else { panic!("{orders:?}") };
            assert_eq!(nemesis.act(Nanos(at + 10), &View::default()), []);
            assert_eq!(nemesis.executed(fault, node, Nanos(at + 15)), [Order::Start(node)]);
            nodes.push(node.0);
        }
        nodes.chunks_mut(5).for_each(<[u16]>::sort_unstable);
        assert_eq!(nodes, [1, 2, 3, 4, 5].repeat(2));
    }

    #[test]
    fn a_command_is_healed_after_its_exit_and_excludes_others() {
        let (node, view) = (NodeId(1), View::default());
        let (run, heal) = ("a".to_owned(), Some("b".to_owned()));
        let command = Fault::from(Command {
            restart: false,
            victims: NodeSpec::Node(node),
            run,
            heal,
            timeout: Nanos(99),
            overlaps: false,
        });
        let mut nemesis =
            Nemesis::new(&plan([10, 20, 50].map(|at| (at, 5, command.clone())).into()), no_limits);
        let order = |fault, stage| [Order::Run { fault, node, stage }];
        assert_eq!(nemesis.act(Nanos(10), &view), order(0, Stage::Run));
        assert_eq!(nemesis.act(Nanos(20), &view), []);
        assert_eq!(nemesis.executed(0, node, Nanos(30)), order(0, Stage::Heal));
        assert_eq!(nemesis.executed(0, node, Nanos(40)), []);
        assert_eq!(nemesis.act(Nanos(50), &view), order(2, Stage::Run));
    }

    #[test]
    fn a_command_that_restarts_heals_while_its_node_is_down_and_no_kill_interferes() {
        let (node, view) = (NodeId(1), View::default());
        let (run, heal) = ("a".to_owned(), Some("b".to_owned()));
        let command = Command {
            restart: true,
            victims: NodeSpec::Node(node),
            run,
            heal,
            timeout: Nanos(99),
            overlaps: false,
        };
        let mut nemesis =
            Nemesis::new(&plan(vec![(10, 20, command.into()), (15, 0, kill(1))]), no_limits);
        let order = |stage| Order::Run { fault: 0, node, stage };
        assert_eq!(nemesis.act(Nanos(10), &view), [order(Stage::Run)]);
        assert_eq!(nemesis.executed(0, node, Nanos(12)), []);
        assert_eq!(nemesis.act(Nanos(15), &view), []);
        assert_eq!(nemesis.act(Nanos(30), &view), [Order::Kill(node), order(Stage::Heal)]);
        assert_eq!(nemesis.executed(0, node, Nanos(40)), [Order::Start(node)]);
    }

    #[test]
    fn commands_that_overlap_end_independently() {
        let (node, view) = (NodeId(1), View::default());
        let (victims, run, timeout) = (NodeSpec::Node(node), "a".to_owned(), Nanos(99));
        let command = Command { restart: false, victims, run, heal: None, timeout, overlaps: true };
        let mut nemesis = Nemesis::new(&plan(vec![(10, 5, command.into()); 2]), no_limits);
        assert_eq!(nemesis.act(Nanos(20), &view).len(), 2);
        nemesis.act(Nanos(30), &view);
        nemesis.executed(1, node, Nanos(40));
        assert!(nemesis.is_waiting());
        nemesis.executed(0, node, Nanos(50));
        let ends = Vec::from_iter(nemesis.records().iter().map(|record| record.ended));
        assert_eq!(ends, [Some(Nanos(50)), Some(Nanos(40))]);
    }

    #[test]
    fn a_rollback_begins_when_all_nodes_are_upgraded() {
        for (rollback, expected) in [(false, "uuuuu"), (true, "uuuuurrrrruu")] {
            let upgrade = |at: u64| (10 * at, 1, Upgrade { stop: None, rollback }.into());
            let mut nemesis = Nemesis::new(&plan((1..=12).map(upgrade).collect()), no_limits);
            while let Some(at) = nemesis.next() {
                nemesis.act(at, &View::default());
            }
            let applied = nemesis.records().into_iter().filter(|record| record.applied.is_some());
            assert_eq!(
                String::from_iter(applied.map(|record| record.what[..1].to_owned())),
                expected
            );
        }
    }

    #[test]
    fn a_quiet_period_ends_faults_and_skips_those_within_it() {
        let plan = plan(vec![(10, 100, kill(1)), (30, 100, kill(2)), (50, 100, kill(1))]);
        let (mut nemesis, view) = (Nemesis::new(&plan, no_limits), View::default());
        nemesis.act(Nanos(10), &view);
        assert_eq!(nemesis.quiet(Nanos(20), Nanos(50)), [Order::Start(NodeId(1))]);
        assert_eq!(nemesis.act(Nanos(30), &view), []);
        assert_eq!(nemesis.act(Nanos(50), &view), [Order::Kill(NodeId(1))]);
        assert_eq!(nemesis.act(Nanos(140), &view), []);
        assert_eq!(nemesis.records()[1].applied, None);
    }

    #[test]
    fn healing_ends_all_faults_at_once() {
        let halves = Partition::of(Shape::Halves).into();
        let plan = plan(vec![(10, 100, kill(2)), (20, 100, halves), (90, 10, pause(3))]);
        let mut nemesis = Nemesis::new(&plan, no_limits);
        nemesis.act(Nanos(30), &View::default());
        let orders = nemesis.heal(Nanos(40));
        assert_eq!(orders, [Order::Start(NodeId(2)), Order::Lift { fault: 1 }]);
        assert_eq!(nemesis.next(), None);
        assert!(nemesis.records().iter().all(|record| record.ended == Some(Nanos(40))));
        let cut: Vec<usize> = nemesis.records().iter().map(|record| record.cut.len()).collect();
        assert_eq!(cut, [0, 12]);
    }

    #[test]
    fn a_fault_that_waits_for_an_election_strikes_then_and_lasts_from_then() {
        let mut plan = plan(vec![(10, 20, kill(1)), (50, 20, kill(2))]);
        let reflex = Nanos(3);
        plan.faults_mut()[0].when = Moment::Election { reflex };
        plan.faults_mut()[1].when = Moment::Leadership { reflex };
        let (mut nemesis, view) = (Nemesis::new(&plan, no_limits), View::default());
        let node = NodeId(2);
        assert!(!nemesis.saw(node, &role(Role::Candidate), Nanos(5)));
        assert_eq!(nemesis.act(Nanos(10), &view), []);
        assert!(!nemesis.saw(node, &role(Role::Leader), Nanos(20)));
        assert!(nemesis.saw(node, &role(Role::Candidate), Nanos(30)));
        assert_eq!(nemesis.next(), Some(Nanos(33)));
        assert_eq!(nemesis.act(Nanos(33), &view), [Order::Kill(NodeId(1))]);
        assert_eq!(nemesis.act(Nanos(53), &view), [Order::Start(NodeId(1))]);
        nemesis.heal(Nanos(90));
        let records = nemesis.records();
        assert_eq!(records[0].applied, Some(Nanos(33)));
        assert_eq!((records[1].applied, records[1].ended), (None, Some(Nanos(90))));
    }
    fn role(role: Role) -> Observation {
        Observation::Role { role, term: 1 }
    }

    fn note(topic: &str) -> Observation {
        Observation::Note { topic: topic.to_owned(), text: String::new() }
    }

    #[test]
    fn a_fault_that_waits_for_an_event_strikes_the_node_that_reports_it() {
        let one = || Fault::from(Kill { victims: NodeSpec::One });
        let mut plan = plan(vec![(10, 20, one()), (10, 20, one())]);
        let reflex = Nanos(3);
        plan.faults_mut()[0].when = Moment::Event { name: "snapshot".to_owned(), reflex };
        plan.faults_mut()[1].when = Moment::AnyEvent { reflex };
        let (mut nemesis, view) = (Nemesis::new(&plan, no_limits), View::default());
        nemesis.saw(NodeId(4), &note("vote"), Nanos(5));
        assert_eq!(nemesis.act(Nanos(10), &view), []);
        assert!(nemesis.saw(NodeId(5), &note("snapshot"), Nanos(20)));
        assert!(nemesis.saw(NodeId(3), &note("vote"), Nanos(21)));
        assert_eq!(nemesis.act(Nanos(23), &view), [Order::Kill(NodeId(5))]);
        assert_eq!(nemesis.act(Nanos(24), &view), [Order::Kill(NodeId(3))]);
    }

    #[test]
    fn a_fault_that_waits_for_any_event_strikes_at_once_if_the_target_reports_none() {
        let mut plan = plan(vec![(10, 20, kill(1))]);
        plan.faults_mut()[0].when = Moment::AnyEvent { reflex: Nanos(3) };
        assert_eq!(story(&plan)[0], (10, Order::Kill(NodeId(1))));
    }
}

//! The state of a run, which its tasks share.

use super::faults::Striker;
use super::holders::Unfinished;
use super::messages::MessageLog;
use super::nodes::{Live, NodeEnd};
use super::runner::Runner;
use super::troubles::{self, Ongoing};
use crate::process::{Arena, Waits};
use chaos::client::{Clients, Recorder};
use chaos::conductor::Conductor;
use chaos::faults::View;
use chaos::nemesis::Script;
use chaos::network::Sent;
use chaos::plan::{Plan, Timeouts};
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::{Crash, Execution, FaultRecord, NodeRecord, Traced, Traffic};
use chaos_system::Place;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use tokio::sync::Notify;
use tokio::time::{Duration, Instant};

/// How often the waits of nodes are measured. Other software may have many threads.
fn between_looks(runner: &Runner) -> Nanos {
    Nanos::from_millis(if runner.system().is_some() { 250 } else { 100 })
}

/// How many bytes of observations a node may print, and all nodes of a run together. A run that
/// needs a tenth of it is a long one; they stay in memory until the run is judged, and a page shows
/// them.
const MOST_OF_NODE: usize = 32 << 20;
const MOST_OF_RUN: usize = 64 << 20;

pub(super) struct Stage {
    pub(super) plan: Rc<Plan>,
    pub(super) arena: Arena,
    pub(super) runner: Runner,
    /// Whether this is the machine of an exact run.
    pub(super) is_inside: bool,
    places: Vec<Place>,
    /// Those of the plan, unless the first answers were too slow for them.
    pub(super) timeouts: Cell<Timeouts>,
    /// How long a read of the user's server takes without faults.
    pub(super) read_time: Cell<Nanos>,
    /// The messages that queues accepted and no consumer has finished.
    pub(super) unfinished: RefCell<Unfinished>,
    pub(super) recorder: RefCell<Recorder>,
    pub(super) nodes: RefCell<Vec<Live>>,
    /// A node became ready or ended.
    pub(super) news: Notify,
    pub(super) striker: RefCell<Striker>,
    pub(super) troubles: RefCell<Ongoing>,
    /// The nemesis or the script wants to act earlier than planned.
    pub(super) stirred: Notify,
    /// The nodes printed too many observations.
    pub(super) flooded: Notify,
    script: RefCell<Option<Script>>,
    trace: RefCell<Vec<Traced>>,
    /// The marks that nodes reached.
    pub(super) reached: RefCell<BTreeSet<String>>,
    conductor: RefCell<Conductor>,
    faults: RefCell<Vec<FaultRecord>>,
    trouble: RefCell<Option<String>>,
    /// The messages of each node since each of its starts.
    sent: RefCell<BTreeMap<(NodeId, u32), Sent>>,
    /// The messages between nodes, if the system reports them.
    pub(super) messages: RefCell<Option<MessageLog>>,
    lag: Cell<Nanos>,
    waits: RefCell<Waits>,
    /// When the waits of nodes are measured next.
    look_at_waits: Cell<Nanos>,
    /// When the tester measures next how late it is.
    look: Cell<Nanos>,
    started: Instant,
}

impl Stage {
    pub(super) fn new(plan: Rc<Plan>, arena: Arena, runner: Runner, is_inside: bool) -> Stage {
        let mut places = runner.places(&arena, &plan.target.options);
        for place in &mut places {
            let fixed = plan.target.server.as_ref().and_then(|server| server.port_of(place.node));
            place.first_port = fixed.unwrap_or(place.first_port);
        }
        let nodes = (1..=plan.nodes).map(|number| Live::new(NodeId(number), &plan)).collect();
        let striker = RefCell::new(Striker::new(
            &plan,
            troubles::limits(runner.system().is_some(), is_inside),
        ));
        let script = RefCell::new(Script::new(&plan));
        let behind: Duration = arena.now().into();
        let conductor = RefCell::new(Conductor::new(&plan));
        let waits = RefCell::new(Waits::every(between_looks(&runner)));
        Stage {
            timeouts: Cell::new(plan.timeouts),
            unfinished: RefCell::default(),
            read_time: Cell::default(),
            plan,
            arena,
            runner,
            is_inside,
            places,
            recorder: RefCell::default(),
            nodes: RefCell::new(nodes),
            news: Notify::new(),
            striker,
            troubles: RefCell::default(),
            stirred: Notify::new(),
            flooded: Notify::new(),
            script,
            trace: RefCell::default(),
            reached: RefCell::default(),
            conductor,
            faults: RefCell::default(),
            trouble: RefCell::default(),
            sent: RefCell::default(),
            messages: RefCell::default(),
            lag: Cell::default(),
            waits,
            look_at_waits: Cell::default(),
            look: Cell::new(Nanos(u64::MAX)),
            started: Instant::now() - behind,
        }
    }

    /// Sleeps until a time of the run, and notes how late it woke. If the time has already passed,
    /// the caller waited for the cluster before, which says nothing about the tester.
    pub(super) async fn sleep_until(&self, time: Nanos) {
        if self.arena.now() >= time {
            return;
        }
        tokio::time::sleep_until(self.instant(time)).await;
        self.was_late(self.arena.now().saturating_sub(time));
    }

    fn was_late(&self, by: Nanos) {
        self.lag.set(self.lag.get().max(by));
    }

    /// Notes how late frames were, and how long nodes waited for a processor.
    pub(super) fn note_waits(&self) {
        self.was_late(self.arena.take_late());
        if self.arena.now() >= self.look_at_waits.get() {
            self.measure_waits();
        }
    }

    fn measure_waits(&self) {
        self.look_at_waits.set(self.arena.now() + between_looks(&self.runner));
        self.was_late(self.waits.borrow_mut().look(&self.processes()));
    }

    /// The processes whose waits count.
    fn processes(&self) -> Vec<i32> {
        if self.is_inside {
            // Computing costs no time in an exact run.
            return Vec::new();
        }
        // Our own nodes start no other processes.
        let of = if self.runner.system().is_some() { Live::processes } else { Live::leaders };
        self.nodes.borrow().iter().flat_map(of).collect()
    }

    /// Says when the tester measures next how late it is.
    pub(super) fn look_at(&self, time: Nanos) {
        self.look.set(time);
    }

    /// The latest that the tester was for anything. A measurement that is overdue at the end of the
    /// run counts as well.
    fn lag(&self) -> Nanos {
        self.lag.get().max(self.conduct(|run, _| run.phases().end).saturating_sub(self.look.get()))
    }

    /// The longest wait for a CPU so far.
    pub(super) fn longest_wait(&self) -> Nanos {
        self.note_waits();
        self.lag.get()
    }

    /// Converts a time of the run for tokio's timers.
    pub(super) fn instant(&self, time: Nanos) -> Instant {
        self.started + Duration::from(time)
    }

    /// The cluster serves: clients and faults begin. How late the tester was before does not matter.
    pub(super) fn begin(&self) {
        self.conduct(Conductor::serves);
        self.waits.borrow_mut().reset(&self.processes());
        self.arena.take_late();
        self.lag.set(Nanos::ZERO);
    }

    /// Tells or asks the conductor something, at the present time.
    pub(super) fn conduct<R>(&self, what: impl FnOnce(&mut Conductor, Nanos) -> R) -> R {
        what(&mut self.conductor.borrow_mut(), self.arena.now())
    }

    /// When clients and faults began.
    pub(super) fn ready(&self) -> Nanos {
        self.conduct(|run, _| run.ready())
    }

    pub(super) fn clients(&self) -> Clients {
        Clients::of(&self.plan)
    }

    /// The place of a node that runs a system's own programs.
    pub(super) fn place(&self, node: NodeId) -> &Place {
        &self.places[usize::from(node.0) - 1]
    }

    pub(super) fn places(&self) -> &[Place] {
        &self.places
    }

    /// Notes why the run cannot be judged. The first reason is kept.
    pub(super) fn trouble(&self, why: String) {
        self.trouble.borrow_mut().get_or_insert(why);
    }

    pub(super) fn view(&self) -> View {
        self.conduct(|run, _| run.view())
    }

    pub(super) fn script<R>(&self, work: impl FnOnce(&mut Script) -> R) -> Option<R> {
        self.script.borrow_mut().as_mut().map(work)
    }

    /// `is_current` says whether the node still runs as it did then.
    pub(super) fn observed(&self, traced: Traced, is_current: bool) {
        if let Observation::Role { role, term } = traced.observation
            && is_current
        {
            self.conduct(|run, _| run.took_role(traced.node, role, term));
        }
        if self.script(|script| script.observed(traced.node, &traced.observation)).is_some() {
            self.stirred.notify_one();
        }
        self.trace.borrow_mut().push(traced);
    }

    /// Whether there is room for so many more bytes of observations of a node. If not, the run ends
    /// and is unknown.
    pub(super) fn has_room(&self, node: NodeId, bytes: usize) -> bool {
        let mut nodes = self.nodes.borrow_mut();
        nodes[usize::from(node.0) - 1].observed += bytes.max(size_of::<Traced>());
        let own = nodes[usize::from(node.0) - 1].observed;
        let all: usize = nodes.iter().map(|node| node.observed).sum();
        let too_much = |what: &str, most: usize| {
            let most = most >> 20;
            self.trouble(format!("{what} printed more than {most} MiB of observations"));
            self.flooded.notify_one();
        };
        if own > MOST_OF_NODE {
            too_much(&node.to_string(), MOST_OF_NODE);
        } else if all > MOST_OF_RUN {
            too_much("the nodes", MOST_OF_RUN);
        }
        own <= MOST_OF_NODE && all <= MOST_OF_RUN
    }

    /// Notes what a node has sent since this start.
    pub(super) fn sent(&self, node: NodeId, start: u32, sent: Sent) {
        self.sent.borrow_mut().insert((node, start), sent);
        self.stirred.notify_one();
    }

    /// The messages of all nodes so far, if they print them.
    pub(super) fn all_sent(&self) -> Option<Sent> {
        self.sent.borrow().values().copied().reduce(Sent::and)
    }

    /// The node is no leader any more, if it was.
    pub(super) fn no_leader(&self, node: NodeId) {
        self.conduct(|run, _| run.leads_no_more(node));
    }

    pub(super) fn crashed(&self) -> bool {
        self.nodes.borrow().iter().any(|node| node.crashed.is_some())
    }

    pub(super) fn note_crash(&self, node: NodeId, crash: Crash) {
        self.no_leader(node);
        self.script(|script| script.stopped(node));
        self.live(node, |live| live.crashed.get_or_insert(crash).time);
        self.news.notify_waiters();
    }

    pub(super) fn live<R>(&self, node: NodeId, work: impl FnOnce(&mut Live) -> R) -> R {
        work(&mut self.nodes.borrow_mut()[usize::from(node.0) - 1])
    }

    pub(super) fn set_faults(&self, faults: Vec<FaultRecord>) {
        self.faults.replace(faults);
    }

    pub(super) fn take_faults(&self) -> Vec<FaultRecord> {
        self.faults.take()
    }

    /// Kills all nodes.
    pub(super) fn end_nodes(&self) -> Vec<NodeEnd> {
        let now = self.arena.now();
        self.note_waits();
        let mut nodes = self.nodes.borrow_mut();
        // None may see the end of another and end by itself, which would look like a crash.
        nodes.iter_mut().for_each(Live::sweep);
        nodes.iter().for_each(Live::freeze);
        nodes.iter_mut().map(|live| live.end(now)).collect()
    }

    /// Collects what happened. The observations of different nodes came through different pipes, so
    /// they are sorted by true time here.
    pub(super) fn execution(
        &self,
        nodes: Vec<NodeEnd>,
        faults: Vec<FaultRecord>,
        traffic: Traffic,
    ) -> Execution {
        let mut trace = self.trace.take();
        trace.sort_by_key(|traced| (traced.time, traced.node));
        Execution {
            history: self.recorder.take().into_history(),
            trace,
            reached: self.reached.take(),
            messages: self.messages.take().map(MessageLog::into_messages),
            faults,
            traffic,
            script: self.script(|script| script.end().cloned()).flatten(),
            node_cpu: nodes.iter().map(|end| end.cpu).sum(),
            nodes: nodes.into_iter().map(|end| end.record).collect::<Vec<NodeRecord>>(),
            phases: self.conduct(|run, _| run.phases()),
            lag: self.lag(),
            lost: self.arena.lost(),
            trace_hash: None,
            exact: None,
            trouble: self.trouble.take(),
        }
    }
}

//! Builds the steps of generated scripts: faults, waits and client operations.

use super::faults::Faults;
use crate::faults::ladder;
use crate::faults::{Fault, NodeSpec};
use crate::plan::script::{Act, Condition, NodeRef, ScriptStep, Selection};
use crate::plan::{Plan, PlannedOperation, Property};
use crate::workload::operations::Generator;
use crate::workload::{Mix, Workload, draw, longest_timeout};
use crate::world::WorldKind;
use chaos_node::{Nanos, NodeId, Operation, Rng, Value};
use std::collections::BTreeSet;

/// How long a script waits for a reaction such as a failover, unless the system has longer timeouts.
const REACTION: Nanos = Nanos::from_secs(30);
/// The wait for a reaction in real time, if the server reports no leader and so may never fail over.
const BRIEF_REACTION: Nanos = Nanos::from_secs(9);
/// The limit on a script's total waiting. It is seldom reached, because the first wait that times out ends the run.
const LONGEST: Nanos = Nanos::from_secs(20 * 60);
/// The shortest gap between requests that poll the cluster. The gap grows to a sixth of the time waited so far.
const PROBE: Nanos = Nanos::from_millis(30);
/// The name of a mild background fault, such as a slow link. It ends by itself, because it may block a failover.
const MILD: &str = "mild";
const MILD_LASTS: Nanos = Nanos::from_secs(4);

/// How long a crashed node stays down if it is restarted right away.
pub(super) const DOWNTIME: Nanos = Nanos::from_millis(10);
pub(super) const LEADER: NodeRef = NodeRef::Spec(NodeSpec::Leader);
pub(super) const ONE: NodeRef = NodeRef::Spec(NodeSpec::One);

pub(super) fn all() -> Selection {
    Selection::default()
}

pub(super) fn leader() -> Selection {
    Selection { nodes: vec![LEADER], not: Vec::new() }
}

pub(super) fn only(name: &str) -> Selection {
    Selection { nodes: vec![NodeRef::Named(name.to_owned())], not: Vec::new() }
}

pub(super) struct Builder<'a> {
    pub(super) workload: &'a Workload,
    pub(super) faults: Faults,
    pub(super) rng: Rng,
    /// Whether the next fault sequence begins at once, before the system has recovered.
    pub(super) is_hurried: bool,
    generator: Generator<'a>,
    /// The read-only operations, or all operations if none is read-only, as with transactions.
    reads: Mix,
    writes: Mix,
    /// The mean time between two operations in the current section of the script.
    every: Nanos,
    pub(super) reaction: Nanos,
    pub(super) reports_leaders: bool,
    /// The keys of all writes so far, the latest last.
    written: Vec<Value>,
    /// The keys that may have been written since they were read back.
    unread: BTreeSet<Value>,
    has_mild_fault: bool,
    steps: Vec<ScriptStep>,
}

impl<'a> Builder<'a> {
    /// `None` if clients never write, because a script needs writes to see the system react.
    pub(super) fn new(
        workload: &'a Workload,
        world: WorldKind,
        faults: Faults,
        seed: u64,
    ) -> Option<Builder<'a>> {
        let mix = |wanted: &dyn Fn(&Operation) -> bool| {
            let mut mix = workload.operations.clone();
            mix.retain(|(operation, weight)| *weight > 0 && wanted(operation));
            (!mix.is_empty() || workload.target.is_clientless()).then_some(mix)
        };
        let has_leaders = workload.target.server().is_none_or(|it| it.reports_leaders());
        let mut least =
            if has_leaders || world.is_deterministic() { REACTION } else { BRIEF_REACTION };
        if let Some(deadline) = workload.oracle.failover {
            // `availability` needs several attempts after the deadline.
            least = least.max(deadline * 2);
        }
        let restart = workload.oracle.recovery.max(workload.startup.unwrap_or_default());
        Some(Builder {
            workload,
            faults,
            rng: Rng::stream(seed, "pattern steps"),
            is_hurried: false,
            generator: Generator::new(workload),
            reads: mix(&|it| it.reads && it.modelled).or_else(|| mix(&|_| true))?,
            writes: mix(&|it| Some(it.f) == workload.profile.write)
                .or_else(|| mix(&|it| !it.reads))?,
            every: workload.every,
            reaction: least.max(longest_timeout(workload).unwrap_or_default() * 3).max(restart),
            reports_leaders: super::reports_leaders(workload),
            written: Vec::new(),
            unread: BTreeSet::new(),
            has_mild_fault: false,
            steps: Vec::new(),
        })
    }

    /// Begins section `index` of the script. Clients send as fast as responses arrive, unless the workload sets a rate.
    pub(super) fn mark(&mut self, name: &str, index: u64, episodes: u64) {
        self.end_mild_fault();
        self.push(Act::Episode { name: name.to_owned() });
        self.generator.advance(Nanos(index), Nanos(episodes));
        if self.steps.len() == 1 && self.needs_ordinary_load() {
            let operations = self.mixed(self.workload.duration.0 / self.every.0.max(1));
            self.work(operations, all());
        }
        if self.workload.is_default.rate {
            self.every = Nanos::ZERO;
        }
    }

    /// Whether a full ordinary load must come first: `one-leader` and a protocol's own properties need many operations.
    fn needs_ordinary_load(&self) -> bool {
        !self.workload.is_external
            && self
                .workload
                .oracle
                .checks
                .iter()
                .any(|check| !check.is_built_in() || *check == Property::ONE_LEADER)
    }

    /// Begins a section of the script at a sampled request rate, and waits until operations are under way.
    pub(super) fn begin(&mut self, name: &str, index: u64, episodes: u64) {
        self.mark(name, index, episodes);
        // A saturated load has no pause between operations: only the responses limit the rate.
        let is_saturated = self.workload.is_default.rate && self.one_in(3);
        self.every = if is_saturated { Nanos::ZERO } else { self.workload.every };
        if std::mem::take(&mut self.is_hurried) {
            return;
        }
        if index > 0 {
            self.await_service(&all());
        }
        if self.one_in(3)
            && let Some(fault) = self.rng.pick(&self.faults.mild).cloned()
        {
            let (draw, name) = (self.rng.next_u64(), Some(MILD.to_owned()));
            self.push(Act::Inject { fault, draw, on: None, lasts: Some(MILD_LASTS), name });
            self.has_mild_fault = true;
        }
        let (operations, count) = (self.mixed(24), self.rng.within(6..=14) as u32);
        self.load(operations, all());
        self.await_at_most(Condition::Operations(count), all(), self.reaction);
    }

    fn end_mild_fault(&mut self) {
        if std::mem::take(&mut self.has_mild_fault) {
            self.end(MILD);
        }
    }

    pub(super) fn finish(mut self, seed: u64) -> Plan {
        self.end_mild_fault();
        let (mut fixed, mut bounds) = (Nanos::ZERO, Nanos::ZERO);
        for step in &self.steps {
            match step.act {
                _ if step.scaled => bounds += LONGEST,
                Act::Wait { time } => fixed += time,
                Act::Await { within, .. } => bounds += within,
                _ => {}
            }
        }
        // Add a margin, because starting steps and injecting faults take time too.
        let limit = fixed + bounds.min(LONGEST) + self.reaction;
        draw::with_script(self.workload, seed, self.steps, limit)
    }

    pub(super) fn push(&mut self, act: Act) {
        self.steps.push(ScriptStep::new(0, act));
    }

    /// Makes the last step's durations multiples of the failover time that the run measures.
    pub(super) fn scale_last(&mut self) {
        self.steps.last_mut().expect("an episode has begun").scaled = true;
    }

    pub(super) fn one_in(&mut self, count: u64) -> bool {
        self.rng.below(count) == 0
    }

    /// Samples a duration of at most `millis` milliseconds, with each order of magnitude equally likely.
    pub(super) fn up_to(&mut self, millis: u64) -> Nanos {
        ladder(Nanos::from_millis(millis) / 512, Nanos::from_millis(millis), &mut self.rng)
    }
}

impl Builder<'_> {
    pub(super) fn inject(&mut self, fault: &Fault, on: Option<Selection>, name: &str) {
        let (fault, draw, name) = (fault.clone(), self.rng.next_u64(), Some(name.to_owned()));
        self.push(Act::Inject { fault, draw, on, lasts: None, name });
    }

    /// Injects a fault into one of these replicas.
    pub(super) fn hit(&mut self, fault: &Fault, victim: NodeRef, among: Selection, name: &str) {
        self.inject(fault, Some(self.replica(victim, among)), name);
    }

    pub(super) fn hit_all(&mut self, fault: &Fault, name: &str) {
        for node in self.faults.replicas.clone() {
            self.hit(fault, NodeRef::Spec(NodeSpec::Node(node)), all(), name);
        }
    }

    pub(super) fn replica(&self, which: NodeRef, mut among: Selection) -> Selection {
        among.nodes = vec![which];
        among.not.extend(self.nodes_where(|node| !self.faults.replicas.contains(&node)));
        among
    }

    pub(super) fn end(&mut self, name: &str) {
        self.push(Act::End { name: name.to_owned() });
    }

    fn nodes_where(&self, holds: impl Fn(NodeId) -> bool) -> Vec<NodeRef> {
        let nodes = (1..=self.workload.nodes).map(NodeId).filter(|node| holds(*node));
        nodes.map(NodeSpec::Node).map(NodeRef::Spec).collect()
    }
}

impl Builder<'_> {
    pub(super) fn wait(&mut self, time: Nanos) {
        self.push(Act::Wait { time });
    }

    /// Waits for `condition`. If the wait times out, the script ends here.
    pub(super) fn require(&mut self, condition: Condition, of: Selection) {
        self.require_within(condition, of, self.reaction);
    }

    fn require_within(&mut self, condition: Condition, of: Selection, within: Nanos) {
        self.push(Act::Await { condition, of, within, optional: false });
    }

    pub(super) fn await_at_most(&mut self, condition: Condition, of: Selection, within: Nanos) {
        self.push(Act::Await { condition, of, within, optional: true });
    }

    pub(super) fn await_listening(&mut self, of: Selection) {
        self.await_listening_within(of, self.reaction);
    }

    /// Waits until these nodes listen, except for nodes that clients do not talk to, which need not have a port.
    pub(super) fn await_listening_within(&mut self, mut of: Selection, within: Nanos) {
        let serving = self.workload.target.serving(self.workload.nodes);
        of.not.extend(self.nodes_where(|node| node.0 > serving));
        self.require_within(Condition::Listening, of, within);
    }

    pub(super) fn await_service(&mut self, of: &Selection) {
        self.await_service_within(of, self.reaction);
    }

    /// Waits until a read succeeds. A write could overwrite the damage that a fault has done.
    pub(super) fn await_service_within(&mut self, of: &Selection, within: Nanos) {
        let key = self.hot_key();
        self.probe(of, within, |builder, _| builder.read(&key));
        self.require_within(Condition::Operations(1), of.clone(), within);
    }

    /// Waits until these nodes themselves respond. The cluster may serve while one of them hangs.
    pub(super) fn await_response(&mut self, of: &Selection) {
        let key = self.hot_key();
        self.probe(of, self.reaction, |builder, _| PlannedOperation {
            direct: true,
            ..builder.read(&key)
        });
        self.require(Condition::Responding, of.clone());
    }

    /// Writes and reads a key in turn, until the condition holds.
    pub(super) fn await_with_writes(&mut self, condition: Condition, key: &Value, of: &Selection) {
        self.probe(
            of,
            self.reaction,
            |it, turn| if turn % 3 == 1 { it.read(key) } else { it.write(key) },
        );
        self.require(condition, of.clone());
    }
}

impl Builder<'_> {
    /// Polls with writes for as long as a failover or a restart may take.
    pub(super) fn probe_with_writes(&mut self, key: &Value, to: &Selection) {
        self.probe(to, self.reaction, |builder, _| builder.write(key));
    }

    /// Whether a client may wait for a response until after a failover.
    pub(super) fn may_be_patient(&self) -> bool {
        self.workload.clients > 1
            && crate::plan::allows_patience(
                self.workload.policy.timeouts,
                &self.workload.oracle.checks,
            )
    }

    /// Sends each operation to one node only, and does not wait for responses, which may come after a failover or never.
    pub(super) fn send_once(&mut self, mut operations: Vec<PlannedOperation>, to: Selection) {
        for (index, operation) in operations.iter_mut().enumerate() {
            // At most two operations wait through a failover, so that clients remain free for the next leader.
            (operation.direct, operation.patient) = (true, index < 2 && self.may_be_patient());
        }
        self.load(operations, to);
        // Operations start only while a step waits, so wait a microsecond.
        self.wait(Nanos(1000));
    }

    /// Reads of the keys that were written last.
    pub(super) fn latest_reads(&mut self, count: usize) -> Vec<PlannedOperation> {
        self.written.dedup();
        let keys = Vec::from_iter(self.written.iter().rev().take(count).cloned());
        keys.iter().map(|key| self.read(key)).collect()
    }

    pub(super) fn load(&mut self, operations: Vec<PlannedOperation>, to: Selection) {
        self.push(Act::Load { operations, to, retry: false });
    }

    /// Sends operations, and waits until they complete or the system is clearly unavailable.
    pub(super) fn work(&mut self, operations: Vec<PlannedOperation>, to: Selection) {
        let each = self.every * 2 + self.workload.policy.timeouts.attempt / 10;
        let within = self.workload.policy.timeouts.attempt + each * operations.len() as u64;
        self.load(operations, to);
        self.await_at_most(Condition::Idle, all(), within);
    }

    /// Polls the cluster for `time`: sends operations at growing intervals, each to a random node.
    pub(super) fn probe(
        &mut self,
        to: &Selection,
        time: Nanos,
        make: impl Fn(&mut Self, usize) -> PlannedOperation,
    ) {
        let serving = u64::from(self.workload.target.serving(self.workload.nodes));
        let (mut operations, mut at, mut total) = (vec![make(self, 0)], Nanos::ZERO, Nanos::ZERO);
        while total < time {
            at = at.max(PROBE).max(self.every).max(total / 6);
            total += at;
            let first = Some(NodeId(self.rng.within(1..=serving) as u16));
            operations.push(PlannedOperation { at, first, ..make(self, operations.len()) });
        }
        self.load(operations, to.clone());
    }

    /// Reads the keys that were written since the last call, before anything overwrites them.
    pub(super) fn read_back(&mut self, at: Selection) {
        let keys = std::mem::take(&mut self.unread);
        let reads = keys.iter().map(|key| self.read(key)).collect();
        self.read_all(reads, at);
    }

    /// Sends reads with retries. The script ends here unless each read succeeds.
    pub(super) fn read_all(&mut self, operations: Vec<PlannedOperation>, to: Selection) {
        let paced = self.every * 2 * operations.len() as u64;
        let within = self.reaction + Nanos::from_secs(paced.as_millis() / 1000);
        self.push(Act::Load { operations, to, retry: true });
        self.require_within(Condition::Idle, all(), within);
    }

    /// Samples the workload's operations, with a few writes to cold keys, which are not overwritten soon.
    pub(super) fn mixed(&mut self, count: u64) -> Vec<PlannedOperation> {
        let one = |_| {
            let cold = if self.one_in(8) { self.generator.cold() } else { None };
            let operation = cold
                .unwrap_or_else(|| self.generator.hot(&self.workload.operations, &mut self.rng));
            self.paced(operation)
        };
        (0..count).map(one).collect()
    }

    /// Samples writes to cold keys, which later writes do not overwrite, or else to ordinary keys.
    pub(super) fn lasting_writes(&mut self, count: u64) -> Vec<PlannedOperation> {
        let one = |_| {
            let cold = self.generator.cold();
            let operation = cold.unwrap_or_else(|| self.generator.hot(&self.writes, &mut self.rng));
            self.paced(operation)
        };
        (0..count).map(one).collect()
    }

    pub(super) fn hot_key(&mut self) -> Value {
        self.generator.hot_key(&mut self.rng)
    }

    pub(super) fn read(&mut self, key: &Value) -> PlannedOperation {
        let read = self.generator.hot(&self.reads, &mut self.rng);
        self.on_key(read, key)
    }

    pub(super) fn write(&mut self, key: &Value) -> PlannedOperation {
        let write = self.generator.hot(&self.writes, &mut self.rng);
        self.on_key(write, key)
    }

    pub(super) fn operation(&mut self, operation: &Operation) -> PlannedOperation {
        let planned = self.generator.hot(&[(operation, 1)], &mut self.rng);
        self.paced(planned)
    }

    fn on_key(&mut self, mut operation: PlannedOperation, key: &Value) -> PlannedOperation {
        if operation.op.key != Value::Nil && *key != Value::Nil {
            operation.op.key = key.clone();
        }
        self.paced(operation)
    }

    fn paced(&mut self, operation: PlannedOperation) -> PlannedOperation {
        if self.workload.profile.operation(&operation.op.f).is_some_and(|it| !it.reads) {
            self.written.push(operation.op.key.clone());
            self.unread.insert(operation.op.key.clone());
        }
        PlannedOperation { at: self.rng.time(Nanos::ZERO..=self.every * 2), ..operation }
    }
}

//! A run in words: what clients did, what each node was when, and why the run is wrong.

pub mod columns;
pub mod lost_update;
pub mod machine;
pub mod words;

pub use chaos_checker::Outcome;

use crate::check::{Outcome as Judged, Status, Violation, foremost};
use chaos_checker::transactions::in_words;
use chaos_checker::{Event, EventType, Value};
use chaos_node::{LeaseFact, Nanos, NodeId, Observation, OperationId, Role, is_transaction};
use chaos_plan::facts::Recorded;
use chaos_plan::facts::steps::Trigger;
use chaos_plan::faults::kill;
use chaos_plan::plan::{Names, Plan, Size};
use chaos_plan::vocabulary::Vocabulary;
use chaos_property::{Execution, FaultRecord, Outage, OutageKind, RoleSpan, Timeline};
use chaos_text::text::{self, bare};
use lost_update::LostUpdate;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A finished run with its verdicts.
#[derive(Clone, Copy, Debug)]
pub struct Run<'a> {
    pub plan: &'a Plan,
    pub execution: &'a Recorded,
    pub outcomes: &'a [Judged],
    /// The command that reproduces it.
    pub replay: &'a str,
    /// Where it ran: `processes in network namespaces`.
    pub world: &'a str,
}

impl<'a> Run<'a> {
    pub fn status(&self) -> Status {
        Status::of(self.outcomes)
    }

    /// The names of its nodes, by their roles or services.
    pub fn names(&self) -> Names {
        self.plan.target.aliases()
    }

    pub fn vocabulary(&self) -> Vocabulary {
        self.plan.target.vocabulary()
    }

    /// A simulated kill may wait for its victim's next step. This is when the node died then.
    fn death(&self, outage: &Outage) -> Option<Nanos> {
        let steps = &self.execution.facts.steps;
        let later = &steps[steps.partition_point(|step| step.time < outage.from)..];
        let during = later.iter().take_while(|step| outage.to.is_none_or(|end| step.time <= end));
        let mut deaths = during.filter(|step| matches!(step.trigger, Trigger::Death(_)));
        let death = deaths.find(|step| step.node == outage.node)?;
        (outage.kind == OutageKind::Killed).then_some(death.time)
    }

    /// Its timeline, in which the outage of a killed node begins with its death.
    pub fn timeline(&self) -> Timeline<'a> {
        let mut timeline = Timeline::of(self.execution);
        for outage in &mut timeline.outages {
            outage.from = self.death(outage).unwrap_or(outage.from);
        }
        timeline
    }

    /// Its faults, with those names. The kill of one node has the time of its death.
    pub fn faults(&self) -> Vec<FaultRecord> {
        let (names, mut faults) = (self.names(), self.execution.faults.clone());
        for fault in faults.iter_mut().filter(|fault| fault.kind == kill::KIND.name) {
            if let (Some(from), &[node]) = (fault.applied, &fault.victims[..]) {
                let outage = Outage { node, kind: OutageKind::Killed, from, to: fault.ended };
                fault.applied = self.death(&outage).or(fault.applied);
            }
        }
        for text in faults.iter_mut().flat_map(|it| it.effect.iter_mut().chain([&mut it.what])) {
            *text = self.vocabulary().apply(text);
            names.apply(text);
        }
        faults
    }

    /// The first violation.
    pub fn violation(&self) -> Option<&'a Violation> {
        foremost(self.outcomes)
    }

    /// The events of the operations that reports mark for a violation.
    pub fn blamed(&self, violation: &Violation, operations: &[Operation]) -> Vec<u64> {
        LostUpdate::of(self, violation, operations)
            .map_or_else(|| violation.events.clone(), |it| it.events)
    }

    /// Whether the cluster counts as recovered before the keys that chaos has added are read.
    pub fn reads_after_recovery(&self) -> bool {
        self.plan.load.timed_keys.is_some_and(|timed| timed < self.plan.load.final_reads.len())
    }
}

/// The size of a failing plan as its report shows it: with the final reads and the operations of the baseline that the
/// violation names.
pub fn counterexample_size(plan: &Plan, execution: &Execution, outcomes: &[Judged]) -> Size {
    let named = foremost(outcomes).map_or(&[][..], |violation| &violation.events);
    let clients = plan.client_numbers();
    let is_added =
        |event: &&Event| event.kind == EventType::Invoke && event.process == clients.reader();
    let added =
        BTreeSet::from_iter(execution.history.iter().filter(is_added).map(|event| event.index));
    let added = named.iter().filter(|event| added.contains(event)).count();
    let size = Size::of(plan);
    Size {
        operations: size.operations + added,
        clients: size.clients + usize::from(added > 0),
        ..size
    }
}

/// An operation from its call to its completion.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The index of its `invoke` event.
    pub index: u64,
    pub process: u64,
    pub f: String,
    pub key: Option<Value>,
    pub input: Value,
    pub output: Value,
    pub outcome: Outcome,
    pub call: Nanos,
    pub ret: Option<Nanos>,
    pub node: Option<String>,
    pub error: Option<String>,
}

/// The operations of a run, in the order of their calls.
pub fn operations(timeline: &Timeline<'_>) -> Vec<Operation> {
    timeline
        .operations
        .iter()
        .map(|operation| operation_of(operation.call, operation.end))
        .collect()
}

/// The ids that operations have in messages. They must be in the order of their calls. Each session numbers its
/// operations from 1, and a client has a new one after an unknown outcome.
pub fn operation_ids<'a>(
    operations: impl Iterator<Item = &'a Operation>,
    plan: &Plan,
) -> Vec<OperationId> {
    let (clients, mut next) = (plan.client_numbers().count(), BTreeMap::new());
    let id = |operation: &Operation| {
        let first = OperationId { session: operation.process, sequence: 1 };
        let next = next.entry(operation.process).or_insert(first);
        let id = *next;
        *next = match operation.outcome {
            Outcome::Info => OperationId { session: id.session + clients, sequence: 1 },
            Outcome::Ok | Outcome::Fail => OperationId { sequence: id.sequence + 1, ..id },
        };
        id
    };
    operations.map(id).collect()
}

/// Gives the nodes of operations their names for people.
pub fn name_nodes(operations: &mut [Operation], names: &Names) {
    operations
        .iter_mut()
        .flat_map(|it| it.node.iter_mut().chain(&mut it.error))
        .for_each(|it| names.apply(it));
}

fn operation_of(call: &Event, end: Option<&Event>) -> Operation {
    let outcome = match end.map(|end| end.kind) {
        Some(EventType::Ok) => Outcome::Ok,
        Some(EventType::Fail) => Outcome::Fail,
        Some(EventType::Info | EventType::Invoke) | None => Outcome::Info,
    };
    let output = end.filter(|_| outcome == Outcome::Ok).map(|end| end.value.clone());
    Operation {
        index: call.index,
        process: call.process,
        f: call.f.clone(),
        key: call.key.clone(),
        input: call.value.clone(),
        output: output.unwrap_or_default(),
        outcome,
        call: Nanos(call.time.0),
        ret: end.map(|end| Nanos(end.time.0)),
        node: end.and_then(|end| end.node.clone()).or_else(|| call.node.clone()),
        error: end.and_then(|end| end.error.clone()),
    }
}

impl Operation {
    /// `put x 7`
    pub fn asked(&self) -> String {
        let mut asked = self.f.clone();
        if let Some(key) = &self.key {
            asked = format!("{asked} {}", bare(key));
        }
        match self.input.as_list().filter(|_| chaos_node::is_compare_and_set(&self.f)) {
            Some([from, to]) => asked = format!("{asked} from {from} to {to}"),
            _ if !self.input.is_nil() => asked = format!("{asked} {}", self.input),
            _ => {}
        }
        text::one_line(&asked).into_owned()
    }

    /// `7`, `done`, `failed` or `unknown`.
    pub fn answered(&self) -> String {
        match self.outcome {
            Outcome::Ok if self.silent() => "done".to_owned(),
            Outcome::Ok => text::one_line(&self.output.to_string()).into_owned(),
            Outcome::Fail => "failed".to_owned(),
            Outcome::Info => "unknown".to_owned(),
        }
    }

    /// `put x 7`, `get x → 7`, `put x 8 → unknown`, `write 3 to x, read 4 from y`
    pub fn summary(&self) -> String {
        if is_transaction(&self.f) && self.outcome == Outcome::Ok {
            let steps = if self.output.is_nil() { &self.input } else { &self.output };
            return text::one_line(&in_words(steps)).into_owned();
        }
        match self.outcome == Outcome::Ok && self.silent() {
            true => self.asked(),
            false => format!("{} → {}", self.asked(), self.answered()),
        }
    }

    /// Whether the result holds nothing but the success.
    fn silent(&self) -> bool {
        !self.input.is_nil() && (self.output.is_nil() || self.output == self.input)
    }

    pub fn overlaps(&self, window: &Range<Nanos>) -> bool {
        self.call <= window.end && self.ret.is_none_or(|ret| ret >= window.start)
    }
}

/// The roles that a node had, in order.
pub fn roles(timeline: &Timeline<'_>, node: NodeId) -> Vec<RoleSpan> {
    timeline.roles.iter().copied().filter(|span| span.node == node).collect()
}

/// The times during which a node did not run.
pub fn outages(timeline: &Timeline<'_>, node: NodeId) -> Vec<Outage> {
    timeline.outages.iter().copied().filter(|outage| outage.node == node).collect()
}

/// An outage in a word, which is also its class in the style sheet.
pub fn outage_name(kind: OutageKind) -> &'static str {
    match kind {
        OutageKind::Killed => "killed",
        OutageKind::Paused => "paused",
        OutageKind::Crashed => "crashed",
    }
}

/// All nodes of a run.
pub fn nodes(execution: &Execution, planned: u16) -> impl Iterator<Item = NodeId> + use<> {
    let last = u16::try_from(execution.nodes.len()).unwrap_or(u16::MAX).max(planned);
    (1..=last).map(NodeId)
}

/// When a node followed which other node, and in which term.
pub fn followed(execution: &Execution, node: NodeId) -> Vec<(Nanos, Nanos, NodeId, u64)> {
    let end = execution.phases.end;
    let mut spans: Vec<(Nanos, Nanos, NodeId, u64)> = Vec::new();
    let mut open = false;
    for traced in execution.trace.iter().filter(|traced| traced.node == node) {
        let (Observation::Follows { .. } | Observation::Restored { .. }) = traced.observation
        else {
            continue;
        };
        if let Some((_, to, ..)) = spans.last_mut().filter(|_| open) {
            *to = traced.time;
        }
        open = false;
        if let Observation::Follows { leader: Some(leader), term } = traced.observation
            && leader != node
        {
            spans.push((traced.time, end.max(traced.time), leader, term));
            open = true;
        }
    }
    spans
}

/// A lease as a node held it.
#[derive(Clone, Copy, Debug)]
pub struct Lease {
    pub node: NodeId,
    pub resource: u64,
    pub epoch: u64,
    pub from: Nanos,
    pub to: Nanos,
}

/// The leases that nodes held. A lease ends by its holder's clock, which is taken to run at the true
/// rate from the last report on.
pub fn leases(execution: &Execution, timeline: &Timeline<'_>, nodes: u16) -> Vec<Lease> {
    let (mut open, mut done) = (BTreeMap::<(NodeId, u64), Lease>::new(), Vec::new());
    let until = |lease: Lease, time: Nanos| Lease { to: lease.to.min(time), ..lease };
    for traced in execution.trace.iter().filter(|traced| (1..=nodes).contains(&traced.node.0)) {
        let (node, time) = (traced.node, traced.time);
        let Observation::Lease(fact) = &traced.observation else { continue };
        match *fact {
            LeaseFact::Held { resource, epoch, until: expiry } => {
                let to = time + expiry.saturating_sub(traced.clock);
                match open.get_mut(&(node, resource)) {
                    Some(lease) if lease.epoch == epoch && lease.to >= time => lease.to = to,
                    _ => {
                        let lease = Lease { node, resource, epoch, from: time, to };
                        let before = open.insert((node, resource), lease);
                        done.extend(before.map(|lease| until(lease, time)));
                    }
                }
            }
            LeaseFact::Ended { resource, .. } => {
                done.extend(open.remove(&(node, resource)).map(|lease| until(lease, time)));
            }
            LeaseFact::Fenced { .. } | LeaseFact::Mutated { .. } => {}
        }
    }
    done.extend(open.into_values());
    for lease in &mut done {
        let stops = outages(timeline, lease.node).into_iter();
        let stops = stops.filter(|stop| stop.kind != OutageKind::Paused && stop.from >= lease.from);
        let end = stops.map(|stop| stop.from).min().unwrap_or(execution.phases.end);
        lease.to = lease.to.min(end.max(lease.from));
    }
    done
}

/// When any node was a candidate, and which one was elected.
pub fn elections(timeline: &Timeline<'_>) -> Vec<(Nanos, Nanos, String)> {
    let mut roles = timeline.roles.clone();
    roles.sort_by_key(|span| (span.from, span.node));
    let mut spans: Vec<(Nanos, Nanos, u64)> = Vec::new();
    for role in roles.iter().filter(|span| span.role == Role::Candidate) {
        match spans.last_mut().filter(|(_, to, _)| *to >= role.from) {
            Some((_, to, term)) => (*to, *term) = (role.to.max(*to), role.term.max(*term)),
            None => spans.push((role.from, role.to, role.term)),
        }
    }
    let next = spans.iter().skip(1).map(|(from, ..)| *from).chain([Nanos::MAX]);
    let outcome = |((from, to, term), next): (&(Nanos, Nanos, u64), Nanos)| {
        let won =
            |span: &&RoleSpan| span.role == Role::Leader && (*from..next).contains(&span.from);
        let text = match roles.iter().find(won) {
            Some(leader) => match leader.term {
                0 => format!("election: {} leads", leader.node),
                term => format!("election: {} leads, term {term}", leader.node),
            },
            None => format!("election, term {term}: no leader"),
        };
        (*from, *to, text)
    };
    spans.iter().zip(next).map(outcome).collect()
}

#[cfg(test)]
mod tests {
    use super::{elections, leases};
    use crate::testing;
    use chaos_node::{LeaseFact, Nanos, NodeId, Observation};
    use chaos_property::{Timeline, Traced};

    #[test]
    fn a_lease_ends_by_the_clock_of_its_holder() {
        let mut sample = testing::stale_read();
        let held = |until| {
            let until = Nanos::from_millis(until);
            Observation::Lease(LeaseFact::Held { resource: 7, epoch: 3, until })
        };
        let ended = Observation::Lease(LeaseFact::Ended { resource: 7, epoch: 3 });
        // The holder's clock is 100 ms ahead.
        let trace = [(500, held(700)), (550, held(800)), (680, ended)];
        sample.execution.trace = trace
            .map(|(millis, observation)| Traced {
                time: Nanos::from_millis(millis),
                node: NodeId(2),
                clock: Nanos::from_millis(millis + 100),
                observation,
            })
            .to_vec();
        let [lease] = leases(&sample.execution, &Timeline::of(&sample.execution), 5)[..] else {
            panic!("one lease")
        };
        assert_eq!((lease.from.as_millis(), lease.to.as_millis(), lease.resource), (500, 680, 7));
        sample.execution.trace.pop();
        assert_eq!(
            leases(&sample.execution, &Timeline::of(&sample.execution), 5)[0].to.as_millis(),
            700
        );
    }

    #[test]
    fn an_election_names_its_winner() {
        let execution = testing::stale_read().execution;
        let elections = elections(&Timeline::of(&execution));
        let named: Vec<_> =
            elections.iter().map(|(from, _, text)| (from.as_millis(), text.as_str())).collect();
        let expected = [(104, "election: n1 leads, term 1"), (1_240, "election: n3 leads, term 2")];
        assert_eq!(named, expected);
    }
}

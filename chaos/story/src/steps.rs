//! Lists the steps of a run: from the simulator's record, or by inference from times.

use crate::Source;
use crate::graph::{
    Call, Content, Delivery, Focus, Graph, Kind, MILLISECOND, Message, NodeHistory, Step,
};
use crate::payload::{UsedFields, binary_shape, message_kind, with_short_ids};
use crate::words::clipped;
use chaos_check::check::Violation;
use chaos_check::explanation::{self, Run};
use chaos_client::Completion;
use chaos_node::{Nanos, NodeId, Observation, OperationId, Reply};
use chaos_plan::facts::capture::stored::{is_closing, is_handshake, is_retransmitted};
use chaos_plan::facts::log_times;
use chaos_plan::facts::notes::{BASELINE, EPISODE, LOGGED, Note, STEP};
use chaos_plan::facts::steps::{Listing, Trigger};
use chaos_property::{OutageKind, Timeline};
use chaos_text::text::bare;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeSet;
use std::rc::Rc;

/// The log lines of one step. Further ones begin another.
const MAX_LINES: usize = 3;
const MAX_REPLY_DELAY: Nanos = Nanos::from_millis(20);
/// Between the end of a kill and the start of its victim, which may wait for the starts of other victims.
const MAX_RESTART_DELAY: Nanos = Nanos::from_millis(500);

pub(crate) fn graph<'a>(run: Run<'a>, violation: &'a Violation) -> Graph<'a> {
    let execution = run.execution;
    let timeline = run.timeline();
    let sent = execution.messages.as_ref().map_or(0, |messages| messages.sent.len());
    // A truncated record would leave each node in an earlier state.
    let is_recorded = execution.facts.steps.iter().any(|step| step.sent.end >= sent);
    let source = match (is_recorded, execution.trace_hash) {
        (true, _) => Source::Recorded,
        (false, Some(_)) => Source::Simulated,
        (false, None) => Source::Observed,
    };
    let has_leases =
        execution.trace.iter().any(|traced| matches!(traced.observation, Observation::Lease(_)));
    let calls = calls(run, violation, &timeline);
    let mut graph = Graph {
        run,
        violation,
        end: violation.time.unwrap_or(execution.phases.end),
        source,
        aliases: run.names(),
        vocabulary: run.vocabulary(),
        resource: has_leases.then(|| run.vocabulary().apply("resource")),
        faults: run.faults(),
        outages: timeline.outages,
        steps: Vec::new(),
        messages: Vec::new(),
        keys: calls.iter().filter_map(|call| call.key.clone()).collect(),
        calls,
        nodes: explanation::nodes(execution, run.plan.nodes)
            .map(|_| NodeHistory::default())
            .collect(),
        focus: Focus::default(),
    };
    graph.messages = messages(&graph);
    graph.steps = if source == Source::Recorded { recorded(&graph) } else { inferred(&graph) };
    add_faults(&mut graph);
    add_clients(&mut graph);
    add_verdict(&mut graph);
    index(&mut graph);
    graph
}

fn calls(run: Run<'_>, violation: &Violation, timeline: &Timeline<'_>) -> Vec<Call> {
    let operations = explanation::operations(timeline);
    let blamed = BTreeSet::from_iter(run.blamed(violation, &operations));
    let ids = explanation::operation_ids(operations.iter(), run.plan);
    let call = |(operation, id): (explanation::Operation, OperationId)| Call {
        key: operation.key.as_ref().filter(|key| !key.is_nil()).map(bare),
        id: (id.session, id.sequence),
        is_blamed: blamed.contains(&operation.index),
        operation,
        attempts: Vec::new(),
        first: None,
        last: None,
    };
    operations.into_iter().zip(ids).map(call).collect()
}

fn messages<'a>(graph: &Graph<'a>) -> Vec<Message<'a>> {
    let records = graph.run.execution.messages.as_ref().map_or(&[][..], |all| &all.sent);
    let mut used = UsedFields::default();
    for text in records.iter().filter_map(|record| record.text.as_deref()) {
        used.add(text);
    }
    let (mut contents, mut seen) = (FxHashMap::default(), FxHashSet::default());
    let mut all = Vec::with_capacity(records.len());
    for record in records {
        let text = record.text.as_deref();
        let content = contents.entry((text, record.size)).or_insert_with(|| {
            let size = format!("{} bytes", record.size);
            let (kind, text) = (text.and_then(message_kind), used.shorten(text.unwrap_or(&size)));
            let text = with_short_ids(&text);
            let kind = clipped(kind.unwrap_or("packet"), 30);
            let mut words = graph.words(&text);
            words.shape = binary_shape(&text).unwrap_or(words.shape);
            Rc::new(Content { words, text: clipped(&text, 240), kind })
        });
        let content = content.clone();
        let mut message = Message { record, content, origin: 0, is_novel: false, is_shown: false };
        // TCP's own segments and repetitions say nothing about the program.
        let is_of_transport = graph.source == Source::Observed
            && (record.size == 0 || text.is_some_and(is_retransmitted));
        message.is_novel =
            !is_of_transport && seen.insert((record.from, record.to, text, message.is_lost()));
        all.push(message);
    }
    all
}

fn delivery(message: usize) -> Delivery {
    Delivery { message, notice: String::new(), is_unusual: false }
}

fn recorded<'a>(graph: &Graph<'a>) -> Vec<Step<'a>> {
    let execution = graph.run.execution;
    let observed = execution.trace.iter().map(|traced| &traced.observation);
    let observed = Vec::from_iter(observed.filter(|observation| !observation.is_passive()));
    let calls = FxHashMap::from_iter(graph.calls.iter().map(|call| call.id).zip(0..));
    let call = |id: &OperationId| calls.get(&(id.session, id.sequence)).copied();
    let mut steps = Vec::with_capacity(execution.facts.steps.len());
    for record in execution.facts.steps.iter().filter(|record| graph.has_node(record.node)) {
        let (kind, received) = match &record.trigger {
            Trigger::Start => (Kind::Start, None),
            Trigger::Message(message) => (Kind::Node, Some(*message)),
            Trigger::Timer(name) => (Kind::Timer(name), None),
            Trigger::Request(id) => (Kind::Request(call(id)), None),
            Trigger::Continued => (Kind::Continued, None),
            Trigger::Death(unsynced) => (Kind::Death(unsynced), None),
        };
        let exists = |message: &usize| *message < graph.messages.len();
        steps.push(Step {
            time: record.time,
            node: Some(record.node),
            kind,
            received: Vec::from_iter(received.filter(exists).map(delivery)),
            observed: observed.get(record.observed.clone()).unwrap_or_default().to_vec(),
            sent: record.sent.clone().take_while(exists).collect(),
            replies: record
                .replies
                .iter()
                .filter_map(|(id, reply)| Some((call(id)?, reply)))
                .collect(),
            io: &record.io,
            disk: record.disk.as_deref(),
            assigned: &record.changed,
            ..Step::default()
        });
    }
    steps
}

/// In the order in which they belong to one step.
enum Event<'a> {
    Restart,
    /// A client calls the node, so what follows may be a reaction to that.
    Call,
    Arrival(usize),
    Observed(&'a Observation),
    Printed(String),
    Sent(usize),
}

fn events<'a>(graph: &Graph<'a>) -> Vec<(Nanos, NodeId, Event<'a>)> {
    let (execution, mut events) = (graph.run.execution, Vec::new());
    for outage in graph.outages.iter().filter(|outage| outage.kind == OutageKind::Killed) {
        events.extend(outage.to.map(|time| (time, outage.node, Event::Restart)));
    }
    for Call { operation, .. } in &graph.calls {
        events.extend(served_by(graph, operation).map(|node| (operation.call, node, Event::Call)));
    }
    let is_wanted = |message: &(usize, &Message<'_>)| {
        let record = message.1.record;
        !is_handshake(record) && !is_closing(record) && graph.has_node(record.from)
    };
    let pauses =
        Vec::from_iter(graph.outages.iter().filter(|outage| outage.kind == OutageKind::Paused));
    for (position, message) in graph.messages.iter().enumerate().filter(is_wanted) {
        let to = message.record.to;
        for time in message.record.arrived.iter().filter(|_| !message.is_lost()) {
            let ends = pauses.iter().filter(|pause| pause.node == to && pause.from <= *time);
            let resumed =
                ends.map(|pause| pause.to.unwrap_or(Nanos::MAX)).max().unwrap_or_default();
            // A real clock may give a packet one time at both ends.
            let time = if graph.source == Source::Observed {
                (message.record.time + Nanos(1)).max(*time)
            } else {
                *time
            };
            if resumed < Nanos::MAX {
                events.push((resumed.max(time), to, Event::Arrival(position)));
            }
        }
    }
    for traced in &execution.trace {
        let topic = traced.observation.event();
        if !Completion::TOPICS.contains(&topic) && ![BASELINE, LOGGED, EPISODE].contains(&topic) {
            events.push((traced.time, traced.node, Event::Observed(&traced.observation)));
        }
    }
    let scenario = graph.run.plan.target.scenario_command().map(|command| command.log_prefix());
    for traced in log_times::lines(execution) {
        if let Observation::Note { text, .. } = traced.observation
            && scenario.as_ref().is_none_or(|prefix| !text.starts_with(prefix.trim_end()))
        {
            events.push((traced.time, traced.node, Event::Printed(text)));
        }
    }
    for (stamp, note) in Note::all(execution) {
        if note.is_failure() || matches!(note, Note::Command(_)) {
            events.push((stamp.time, stamp.node, Event::Printed(note.to_string())));
        }
    }
    for (position, message) in graph.messages.iter().enumerate().filter(is_wanted) {
        events.push((message.record.time, message.record.from, Event::Sent(position)));
    }
    events.retain(|(_, node, _)| graph.has_node(*node));
    events.sort_by_key(|(time, ..)| *time);
    events
}

/// How long after its beginning a step of a node goes on.
pub(crate) fn window(graph: &Graph<'_>) -> Nanos {
    if graph.source == Source::Observed { MILLISECOND } else { Nanos::ZERO }
}

/// Whether a message is the first of a real program's step, and goes to the sender of the step's packet. An fsync
/// often delays such a reply.
fn is_reply(graph: &Graph<'_>, step: &Step<'_>, message: usize) -> bool {
    let record = graph.messages[message].record;
    graph.source == Source::Observed
        && step.sent.is_empty()
        && record.time.saturating_sub(step.time) <= MAX_REPLY_DELAY
        && step.received.iter().any(|own| graph.messages[own.message].record.from == record.to)
}

fn inferred<'a>(graph: &Graph<'a>) -> Vec<Step<'a>> {
    let (mut steps, mut open) = (Vec::<Step<'a>>::new(), vec![None; graph.nodes.len()]);
    for (time, node, event) in events(graph) {
        let open: &mut Option<usize> = &mut open[usize::from(node.0) - 1];
        let is_requested = matches!(&event, Event::Observed(note) if note.event() == STEP);
        let continues = open.is_some_and(|step| match &event {
            Event::Restart | Event::Call => false,
            _ if is_requested => false,
            Event::Arrival(_) => time == steps[step].time,
            Event::Printed(_) if steps[step].printed.len() == MAX_LINES => false,
            Event::Sent(message) if is_reply(graph, &steps[step], *message) => true,
            _ => time.saturating_sub(steps[step].time) <= window(graph),
        });
        if !continues {
            *open = None;
        }
        if matches!(event, Event::Call) {
            continue;
        }
        let position = *open.get_or_insert_with(|| {
            steps.push(Step::new(time, Some(node), Kind::Node));
            steps.len() - 1
        });
        let step = &mut steps[position];
        match event {
            Event::Restart => (step.kind, step.disk) = (Kind::Start, listing(graph, node, time)),
            Event::Arrival(message) => step.received.push(delivery(message)),
            Event::Observed(observation) => step.observed.push(observation),
            Event::Printed(line) => step.printed.push(line),
            Event::Sent(message) => step.sent.push(message),
            Event::Call => {}
        }
        // A step of a scenario is not the node's, so it has a row of its own.
        open.take_if(|_| is_requested);
    }
    steps
}

/// The files that a real node found at the restart that ended an outage at this time.
fn listing<'a>(graph: &Graph<'a>, node: NodeId, time: Nanos) -> Option<&'a Listing> {
    let own = graph.run.execution.facts.listings.iter().filter(|record| record.node == node);
    let distances = own.filter_map(|record| Some((record.restart?.0.abs_diff(time.0), record)));
    let (distance, record) = distances.min_by_key(|(distance, _)| *distance)?;
    (distance <= MAX_RESTART_DELAY.0).then_some(&record.listing)
}

fn served_by(graph: &Graph<'_>, operation: &explanation::Operation) -> Option<NodeId> {
    operation.node.as_ref()?.parse().ok().filter(|node| graph.has_node(*node))
}

fn add_faults(graph: &mut Graph<'_>) {
    for (position, fault) in graph.faults.iter().enumerate() {
        let Some(time) = fault.applied else { continue };
        graph.steps.push(Step::new(time, None, Kind::Fault(position)));
        // The restart of a node has its own step.
        let restarts = graph.kills(fault).next().is_some();
        if let Some(time) = fault.ended.filter(|end| *end > time && !restarts) {
            graph.steps.push(Step::new(time, None, Kind::FaultEnd(position)));
        }
    }
    for (node, record) in graph.node_ids().zip(&graph.run.execution.nodes) {
        if let Some(crash) = &record.crashed {
            graph.steps.push(Step::new(crash.time, Some(node), Kind::Crash));
        }
    }
}

/// A call or a result needs a step of its own only if no recorded step of a node shows it.
fn add_clients(graph: &mut Graph<'_>) {
    let (mut requested, mut responded) =
        (vec![None; graph.calls.len()], vec![None; graph.calls.len()]);
    for step in &graph.steps {
        if let Kind::Request(Some(call)) = step.kind {
            requested[call].get_or_insert(step.time);
        }
        for call in step.responses() {
            let end = graph.calls[call].operation.ret.unwrap_or_default();
            if step.time <= end && end <= step.time + MILLISECOND {
                responded[call] = Some(step.time);
            }
        }
    }
    for (position, Call { operation, .. }) in graph.calls.iter().enumerate() {
        let node = served_by(graph, operation);
        if requested[position].is_none_or(|time| time > operation.call + MILLISECOND) {
            graph.steps.push(Step::new(operation.call, node, Kind::Call(position)));
        }
        if let (Some(time), None) = (operation.ret, responded[position]) {
            graph.steps.push(Step::new(time, node, Kind::Return(position)));
        }
    }
}

/// Gives each fact of the verdict a step, if none has its time and its node.
fn add_verdict(graph: &mut Graph<'_>) {
    let mut known = BTreeSet::new();
    for step in graph.steps.iter().filter(|step| step.is_of_node()) {
        known.insert((step.node, step.time));
    }
    for Call { operation, .. } in graph.calls.iter().filter(|call| call.is_blamed) {
        known.extend(
            [Some(operation.call), operation.ret].into_iter().flatten().map(|time| (None, time)),
        );
    }
    for fact in &graph.violation.facts {
        let (time, node) = (fact.time, fact.node.filter(|node| graph.has_node(*node)));
        let since = if node.is_some() { time.saturating_sub(window(graph)) } else { time };
        if known.range((node, since)..=(node, time)).next().is_none() {
            let kind = if node.is_some() { Kind::Node } else { Kind::Remark };
            graph.steps.push(Step::new(time, node, kind));
            known.insert((node, time));
        }
    }
}

/// Sorts the steps, and links messages, nodes and operations to theirs.
fn index(graph: &mut Graph<'_>) {
    let is_death = |step: &&Step<'_>| matches!(step.kind, Kind::Death(_));
    let deaths = BTreeSet::from_iter(graph.steps.iter().filter(is_death).map(|step| step.time));
    // The row of a kill follows the last step of its victim.
    let order = |step: &Step<'_>| match step.kind {
        Kind::Fault(_) if deaths.contains(&step.time) => 3,
        Kind::Fault(_) | Kind::FaultEnd(_) => 0,
        Kind::Call(_) => 1,
        Kind::Death(_) => 4,
        Kind::Start if deaths.contains(&step.time) => 5,
        Kind::Crash => 6,
        Kind::Return(_) | Kind::Remark => 7,
        _ => 2,
    };
    graph.steps.sort_by_cached_key(|step| (step.time, order(step)));
    for (position, step) in graph.steps.iter().enumerate() {
        for message in &step.sent {
            graph.messages[*message].origin = position;
        }
        if let Some(node) = step.node.filter(|_| step.is_of_node()) {
            graph.nodes[usize::from(node.0) - 1].steps.push(position);
        }
        match step.kind {
            Kind::Call(call) => graph.calls[call].first = Some(position),
            Kind::Return(call) => graph.calls[call].last = Some(position),
            Kind::Request(Some(call)) => {
                let is_redirect = |reply: &(usize, &Reply)| matches!(reply, (own, Reply::Redirect(_)) if *own == call);
                if !step.replies.iter().any(is_redirect) {
                    graph.calls[call].attempts.push(position);
                    graph.calls[call].first.get_or_insert(position);
                }
            }
            _ => {}
        }
        for call in step.responses() {
            if graph.calls[call].operation.ret >= Some(step.time) {
                graph.calls[call].last = Some(position);
            }
        }
    }
}

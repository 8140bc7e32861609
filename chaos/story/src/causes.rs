//! Links each step to the earlier steps that it depends on, and notices what is unusual about its messages.

use crate::graph::{Delivery, Graph, Kind, MILLISECOND, Step};
use crate::words::{Key, key, split};
use crate::{Source, Span, Style};
use chaos_check::explanation::words::span;
use chaos_client::Completion;
use chaos_node::{Nanos, NodeId, Observation, Role};
use rustc_hash::{FxHashMap, FxHashSet};

/// The share of a step's relevance that each kind of cause inherits.
const SAME_STEP: f32 = 0.95;
const SAME_OPERATION: f32 = 0.9;
const SENDER: f32 = 0.88;
const SOURCE_OF_VALUE: f32 = 0.8;
const COUNTED_REPLY: f32 = 0.75;

/// The replies that wait for a step that counts them.
const MAX_WAITING: usize = 8;
/// The steps of a node that are searched for the value of an operation.
const MAX_SEARCHED: usize = 200;

/// What a node has seen so far.
#[derive(Default)]
struct Memory {
    previous: Option<usize>,
    started: Option<Nanos>,
    /// The step at which a message last brought each name.
    sources: FxHashMap<Key, usize>,
    /// Messages on which it did not act.
    waiting: Vec<Delivery>,
    /// The highest term, and version of each resource, in its own messages.
    epochs: FxHashMap<Option<u64>, u64>,
}

pub(crate) fn link(graph: &mut Graph<'_>) {
    let mut delays = Vec::from_iter(graph.messages.iter().filter_map(|message| {
        Some(message.record.arrived.first()?.saturating_sub(message.record.time))
    }));
    delays.sort_unstable();
    let usual = delays.get(delays.len() / 4).copied().unwrap_or_default();
    let late = (usual * 8).max(MILLISECOND * 4);
    let mut memories = Vec::from_iter(graph.nodes.iter().map(|_| Memory::default()));
    let mut delivered = FxHashSet::default();
    for position in 0..graph.steps.len() {
        let mut step = std::mem::take(&mut graph.steps[position]);
        if let Some(node) = step.node.filter(|_| step.is_of_node()) {
            let memory = &mut memories[usize::from(node.0) - 1];
            for delivery in &mut step.received {
                let is_duplicate = !delivered.insert(delivery.message);
                notice(graph, delivery, (step.time, late), is_duplicate, memory);
            }
            link_messages(graph, &mut step, position, memory);
            link_votes(graph, &mut step, node, position);
        }
        step.shape = shape(graph, &step);
        graph.steps[position] = step;
    }
    link_operations(graph);
}

fn notice(
    graph: &Graph<'_>,
    delivery: &mut Delivery,
    (now, late): (Nanos, Nanos),
    is_duplicate: bool,
    memory: &Memory,
) {
    let message = &graph.messages[delivery.message];
    let (record, mut notices) = (message.record, Vec::new());
    let name = || graph.name(record.to);
    if is_duplicate {
        notices.push("a duplicate".to_owned());
    } else if record.overtaken {
        notices.push("overtaken".to_owned());
    }
    if let Some((resource, epoch)) = message.content.words.epoch()
        && let Some(newest) = memory.epochs.get(&resource).filter(|newest| **newest > epoch)
    {
        let word = graph.vocabulary.apply(if resource.is_some() { "epoch" } else { "term" });
        notices.push(format!("{} has already sent {word} {newest}", name()));
    }
    let asked = graph.steps[message.origin]
        .received
        .iter()
        .map(|request| graph.messages[request.message].record);
    let asked = asked.filter(|request| request.from == record.to).map(|request| request.time).min();
    if memory.started > Some(record.time) {
        notices.push(format!("sent before {} restarted", name()));
    } else if graph.source != Source::Observed && asked.is_some() && memory.started > asked {
        notices.push(format!("replies to what {} sent before its restart", name()));
    }
    delivery.is_unusual = !notices.is_empty();
    let delay = now.saturating_sub(record.time);
    if delay > late {
        notices.insert(0, format!("took {}", span(delay)));
    }
    delivery.notice = notices.join(", ");
}

fn link_messages(graph: &Graph<'_>, step: &mut Step<'_>, position: usize, memory: &mut Memory) {
    let message = |delivery: &Delivery| &graph.messages[delivery.message];
    if let Some(trigger) = step.received.last().map(message) {
        let (has_acted, has_sent) = (step.has_acted(), !step.sent.is_empty());
        let has_counted = |earlier: &mut Delivery| {
            let (earlier, is_novel) = (&message(earlier).content, message(earlier).is_novel);
            let is_same = earlier.text == trigger.content.text;
            (is_same && (has_acted || has_sent))
                || (has_acted && is_novel && earlier.kind == trigger.content.kind)
        };
        step.counted = memory.waiting.extract_if(.., has_counted).collect();
    }
    if step.has_acted() {
        memory.waiting.clear();
    } else if step.sent.is_empty() && graph.source != Source::Observed {
        memory.waiting.drain(..memory.waiting.len().saturating_sub(MAX_WAITING));
        memory.waiting.extend(step.received.iter().cloned());
    }
    step.causes.extend(step.received.iter().map(|delivery| (message(delivery).origin, SENDER)));
    step.causes
        .extend(step.counted.iter().map(|delivery| (message(delivery).origin, COUNTED_REPLY)));
    if matches!(step.kind, Kind::Continued | Kind::Death(_) | Kind::Crash) {
        let share = if matches!(step.kind, Kind::Death(_)) { SOURCE_OF_VALUE } else { SAME_STEP };
        step.causes.extend(memory.previous.map(|previous| (previous, share)));
    }
    // Forwarding a value changes no reported state.
    for sent in step.sent.iter().map(|sent| &graph.messages[*sent]) {
        let words = &sent.content.words;
        let is_heard = |name: &&Key| {
            step.received.iter().any(|own| message(own).content.words.names.contains(name))
        };
        for name in words.names.iter().filter(|name| sent.is_novel && !is_heard(name)) {
            step.causes.extend(memory.sources.get(name).map(|source| (*source, SOURCE_OF_VALUE)));
        }
        if let Some((resource, epoch)) = words.epoch() {
            let newest = memory.epochs.entry(resource).or_default();
            *newest = epoch.max(*newest);
        }
    }
    for received in step.received.iter().map(message).filter(|received| received.is_novel) {
        memory.sources.extend(received.content.words.names.iter().map(|name| (*name, position)));
    }
    if step.kind == Kind::Start && step.time > Nanos::ZERO {
        memory.started = Some(step.time);
        memory.waiting.clear();
    }
    memory.previous = Some(position);
}

/// If the step wins an election, finds the messages of that term that are like its trigger. Those are the votes that the
/// node can have counted.
fn link_votes(graph: &Graph<'_>, step: &mut Step<'_>, node: NodeId, position: usize) {
    let is_elected =
        |seen: &&Observation| matches!(seen, Observation::Role { role: Role::Leader, .. });
    let Some(trigger) = step.received.last().map(|delivery| &graph.messages[delivery.message])
    else {
        return;
    };
    let words = &trigger.content.words;
    // The packet before a log line need not be a vote. It must at least name the term that the line names.
    let is_vote = match graph.source {
        Source::Observed => words.terms.contains(&step.state.term),
        Source::Recorded | Source::Simulated => !words.terms.is_empty(),
    };
    if !is_vote || !step.observed.iter().any(is_elected) || !graph.has_all_messages() {
        return;
    }
    let own = &graph.node(node).steps;
    let earlier = own[..own.partition_point(|earlier| *earlier < position)].iter().rev();
    let earlier = earlier.map(|earlier| &graph.steps[*earlier]);
    let earlier = earlier.take_while(|earlier| {
        earlier.kind != Kind::Start && !earlier.observed.iter().any(is_elected)
    });
    let deliveries = earlier.flat_map(|earlier| &earlier.received).chain(&step.received);
    for message in deliveries.map(|delivery| &graph.messages[delivery.message]) {
        if (message.content.words.shape, &message.content.words.terms)
            == (words.shape, &words.terms)
        {
            step.voters.push(message.record.from);
            step.causes.push((message.origin, COUNTED_REPLY));
        }
    }
}

fn shape(graph: &Graph<'_>, step: &Step<'_>) -> Key {
    let content = |message: usize| graph.messages[message].content.words.shape;
    let mut parts = Vec::from_iter(
        step.facts.iter().map(|fact| if fact.is_printed { fact.kind } else { key(&fact.topic) }),
    );
    parts.extend(
        step.received.iter().map(|delivery| key((content(delivery.message), delivery.is_unusual))),
    );
    parts.extend(step.sent.iter().map(|message| content(*message)));
    parts.extend(step.replies.iter().map(|(_, reply)| key(std::mem::discriminant(*reply))));
    if let Some(call) = step.call() {
        let operation = &graph.calls[call].operation;
        parts.push(key((
            &operation.f,
            matches!(step.kind, Kind::Return(_)).then(|| operation.outcome.name()),
        )));
    }
    parts.sort_unstable();
    parts.dedup();
    key((std::mem::discriminant(&step.kind), parts))
}

fn link_operations(graph: &mut Graph<'_>) {
    let retries = graph
        .run
        .execution
        .trace
        .iter()
        .filter(|traced| traced.observation.event() == Completion::RETRY);
    let retries = FxHashSet::from_iter(retries.map(|traced| traced.time));
    for position in 0..graph.calls.len() {
        let call = &graph.calls[position];
        let Some(last) = call.last else { continue };
        let mut causes =
            Vec::from_iter(call.attempts.iter().map(|attempt| (*attempt, SAME_OPERATION)));
        let mut notices = Vec::new();
        if let (Source::Simulated | Source::Observed, Some(node)) =
            (graph.source, graph.steps[last].node)
        {
            if retries.contains(&graph.steps[last].time) {
                notices.push("the client sent it more than once".to_owned());
            }
            causes.extend(inferred_causes(graph, position, node, &mut notices));
        }
        let step = &mut graph.steps[last];
        step.causes.extend(causes.into_iter().filter(|(cause, _)| *cause < last));
        step.marks.extend(notices.into_iter().map(|text| Span { style: Style::Notice, text }));
    }
}

/// The node's last step before its response, and those that name the operation's value.
fn inferred_causes(
    graph: &Graph<'_>,
    call: usize,
    node: NodeId,
    notices: &mut Vec<String>,
) -> Vec<(usize, f32)> {
    let call = &graph.calls[call];
    let (start, end) = (call.operation.call, call.operation.ret.unwrap_or_default());
    let during = graph.during(node, start, end);
    let is_recent = |step: &&usize| graph.steps[**step].time + MILLISECOND > end;
    let mut causes = Vec::from_iter(during.last().filter(is_recent).map(|step| (*step, SAME_STEP)));
    let input = call.operation.input.to_string();
    let value = input.trim_matches(['"', ',']);
    let has_value = |text: &str| split(text).any(|word| word.trim_matches('"') == value);
    for position in during.iter().take(MAX_SEARCHED).filter(|_| !call.operation.input.is_nil()) {
        let step = &graph.steps[*position];
        let sent = step.sent.iter().map(|message| &graph.messages[*message].content.text);
        if sent.chain(step.facts.iter().map(|fact| &fact.text)).any(|text| has_value(text)) {
            causes.push((*position, SAME_OPERATION));
            break;
        }
    }
    let is_isolated = || during.iter().all(|step| graph.steps[*step].received.is_empty());
    if call.is_blamed && call.operation.error.is_none() && graph.has_all_messages() && is_isolated()
    {
        notices.push(format!(
            "no message reached {} between the call and the response",
            graph.name(node)
        ));
    }
    causes
}

//! Scores each step by its relevance to the anchors, and by how much it says.

use crate::graph::{Call, Graph, Kind, MILLISECOND, Step};
use crate::words::{Key, Words, key, value};
use crate::{Source, Span, Style, banner};
use chaos_node::Nanos;
use chaos_plan::facts::steps::{Io, NO_TIMERS, TIMERS};
use rustc_hash::{FxHashMap, FxHashSet};

/// The score of steps that always get a row.
pub(crate) const CERTAIN: f32 = 9.0;
/// The share of a step's relevance that the node's last change of each kind inherits. State links distant events.
const LAST_CHANGE: f32 = 0.6;
/// The same for a variable of the key or resource that was violated.
const LAST_CHANGE_IN_FOCUS: f32 = 0.85;
/// Less relevance changes no score.
const NEGLIGIBLE: f32 = 0.1;
/// Of more faults, only the last ones are certain to get a row.
const MAX_FAULTS: usize = 8;
/// Of more crashes that lost writes, only the last ones show the steps that made those writes.
const MAX_CRASHES: usize = 3;

pub(crate) fn score(graph: &mut Graph<'_>) {
    let said = focus(graph);
    seed_writes(graph, &said);
    seed_last_facts(graph);
    let foreign = Vec::from_iter(graph.steps.iter().map(|step| is_foreign(graph, step)));
    propagate(graph, &foreign);
    let statistics = Statistics::of(graph);
    for (position, is_foreign) in foreign.iter().enumerate().take(graph.past()) {
        let score = statistics.score(graph, &graph.steps[position], &said, *is_foreign);
        let step = &mut graph.steps[position];
        step.score = step.score.max(score);
    }
    raise_faults(graph);
    raise_repetitions(graph);
    raise_last_packets(graph);
    raise_late_steps(graph, &foreign);
    raise_unsynced_writes(graph);
    for step in banner::steps(graph) {
        graph.steps[step].score = 0.0;
    }
    for step in graph.steps.iter_mut().filter(|step| step.is_anchor) {
        step.score = CERTAIN + 1.0;
    }
}

/// Sets the focus, and returns the names and terms of the verdict.
fn focus(graph: &mut Graph<'_>) -> FxHashSet<Key> {
    let mut verdict = graph.words(&graph.violation.summary);
    for fact in &graph.violation.facts {
        verdict.extend(&graph.words(&fact.text));
    }
    let mut said = FxHashSet::from_iter(verdict.keys());
    let blamed = graph.calls.iter().filter(|call| call.is_blamed);
    graph.focus.keys = blamed.clone().filter_map(|call| call.key.clone()).collect();
    for Call { operation, .. } in blamed {
        said.extend(graph.words(&operation.summary()).keys());
    }
    graph.focus.resources.extend(&verdict.resources);
    // The steps just before an anchor name its resource and its request.
    let mut resources = Vec::new();
    for anchor in graph.steps.iter().filter(|step| step.is_anchor) {
        let mut chain = vec![anchor];
        for near in anchor
            .causes
            .iter()
            .filter(|(_, share)| *share > 0.85)
            .map(|(cause, _)| &graph.steps[*cause])
        {
            chain.push(near);
            chain.extend(
                near.received
                    .iter()
                    .map(|delivery| &graph.steps[graph.messages[delivery.message].origin]),
            );
        }
        resources.extend(
            chain
                .iter()
                .map(|step| &step.words.resources)
                .find(|own| own.len() == 1)
                .into_iter()
                .flatten(),
        );
        said.extend(chain.iter().flat_map(|step| step.words.keys()));
    }
    // So do the variables of the keys.
    if graph.resource.is_some() && verdict.resources.is_empty() {
        let changes = graph.steps[..graph.past()].iter().flat_map(|step| &step.changes);
        for change in changes.filter(|change| graph.is_in_focus(change.name) == Some(true)) {
            resources.extend(graph.words(change.new.unwrap_or_default()).resources);
        }
    }
    graph.focus.resources.extend(resources);
    said
}

/// A counterexample omits the last writes of its keys, and those that wrote its values.
fn seed_writes(graph: &mut Graph<'_>, said: &FxHashSet<Key>) {
    let is_write = |call: &&Call| {
        call.operation.f != graph.run.plan.load.read
            && call.operation.ret.is_some_and(|end| end <= graph.end)
            && call.key.as_ref().is_some_and(|key| graph.focus.keys.contains(key))
    };
    let writes = Vec::from_iter(graph.calls.iter().filter(is_write));
    let is_named = |call: &&&Call| {
        value(&call.operation.input.to_string()).is_some_and(|name| said.contains(&name))
    };
    let is_retried = |call: &&&Call| {
        call.attempts.len() > 1 || call.last.is_some_and(|last| !graph.steps[last].marks.is_empty())
    };
    let named = || writes.iter().rev().filter(is_named);
    let mut seeds = Vec::new();
    for call in
        writes.iter().rev().take(2).chain(named().take(2)).chain(named().filter(is_retried).take(3))
    {
        let score = if is_named(&call) { 3.5 } else { 2.0 };
        seeds
            .extend(call.last.map(|last| (last, if is_retried(&call) { 0.9 } else { 0.7 }, score)));
    }
    for (last, relevance, score) in seeds {
        let step = &mut graph.steps[last];
        (step.relevance, step.score) = (step.relevance.max(relevance), step.score.max(score));
    }
}

fn seed_last_facts(graph: &mut Graph<'_>) {
    let (past, mut seen) = (graph.past(), FxHashSet::default());
    for step in graph.steps[..past].iter_mut().rev() {
        for fact in step.facts.iter().filter(|fact| !fact.is_printed) {
            if seen.insert(key(&fact.topic)) {
                step.relevance = step.relevance.max(0.5);
            }
        }
    }
}

/// Whether a step is only about other keys or resources than the violation.
fn is_foreign(graph: &Graph<'_>, step: &Step<'_>) -> bool {
    let (keys, resources) = (&graph.focus.keys, &graph.focus.resources);
    let key = step.call().and_then(|call| graph.calls[call].key.as_ref());
    let own = &step.words.resources;
    (!resources.is_empty()
        && !own.is_empty()
        && !own.iter().any(|resource| resources.contains(resource)))
        || (!keys.is_empty() && key.is_some_and(|key| !keys.contains(key)))
}

/// The relevance of a node's later steps, since the last change of each kind.
#[derive(Clone, Default)]
struct Later {
    by_kind: FxHashMap<Key, f32>,
    /// For the kinds that no later step has changed.
    highest: f32,
}

/// Relevance decays backwards along causes.
fn propagate(graph: &mut Graph<'_>, foreign: &[bool]) {
    let mut later = vec![Later::default(); graph.nodes.len()];
    for position in (0..graph.steps.len()).rev() {
        let step = &graph.steps[position];
        let mut relevance = step.relevance;
        if let Some(later) = step.node.map(|node| &mut later[usize::from(node.0) - 1]) {
            // A program prints too many kinds of lines for each to be a cause.
            let facts = step
                .facts
                .iter()
                .map(|fact| (if fact.is_printed { 0 } else { fact.kind }, LAST_CHANGE));
            let variables =
                step.changes.iter().filter_map(|change| match graph.is_in_focus(change.name) {
                    Some(false) => None,
                    Some(true) => Some((key(change.name), LAST_CHANGE_IN_FOCUS)),
                    None => Some((key(change.name), LAST_CHANGE * change.weight.sqrt())),
                });
            for (kind, share) in facts.chain(variables) {
                relevance =
                    relevance.max(share * later.by_kind.insert(kind, 0.0).unwrap_or(later.highest));
            }
            if relevance > NEGLIGIBLE
                && !foreign[position]
                && (step.has_acted() || step.relevance > 0.7)
            {
                later.highest = later.highest.max(relevance);
                for known in later.by_kind.values_mut() {
                    *known = known.max(relevance);
                }
            }
        }
        graph.steps[position].relevance = relevance;
        let inherited = relevance * if foreign[position] { 0.3 } else { 1.0 };
        for index in 0..graph.steps[position].causes.len() {
            let (cause, share) = graph.steps[position].causes[index];
            graph.steps[cause].relevance = graph.steps[cause].relevance.max(inherited * share);
        }
    }
}

/// How common things are up to the violation.
#[derive(Default)]
struct Statistics {
    shapes: FxHashMap<Key, f32>,
    names: FxHashMap<Key, f32>,
    /// By the kind of message, the number of all and of the novel ones.
    messages: FxHashMap<Key, (f32, f32)>,
    /// When each kind of line was first printed by each node.
    first_printed: FxHashMap<Key, Nanos>,
    /// The time of the first fault or anchor. Earlier steps are background.
    start: Nanos,
}

impl Statistics {
    fn of(graph: &Graph<'_>) -> Statistics {
        let past = &graph.steps[..graph.past()];
        let first = past.iter().find(|step| step.is_anchor || matches!(step.kind, Kind::Fault(_)));
        let mut all =
            Statistics { start: first.map_or_default(|step| step.time), ..Statistics::default() };
        for step in past {
            *all.shapes.entry(step.shape).or_default() += 1.0;
            for name in step.words.keys() {
                *all.names.entry(name).or_default() += 1.0;
            }
            for fact in step.facts.iter().filter(|fact| fact.is_printed) {
                all.first_printed.entry(key((step.node, fact.kind))).or_insert(step.time);
            }
        }
        for message in &graph.messages {
            let (count, novel) = all.messages.entry(key(&message.content.kind)).or_default();
            (*count, *novel) = (*count + 1.0, *novel + f32::from(message.is_novel));
        }
        all
    }

    fn score(
        &self,
        graph: &Graph<'_>,
        step: &Step<'_>,
        said: &FxHashSet<Key>,
        is_foreign: bool,
    ) -> f32 {
        if step.time == Nanos::ZERO {
            return 0.0;
        } else if step.kind == Kind::Crash {
            return CERTAIN;
        }
        let mut interest = self.interest(graph, step);
        if is_foreign {
            interest *= 0.02;
        } else if step.time < self.start && step.relevance < 0.6 {
            interest *= 0.4;
        }
        let score = interest.sqrt()
            * (step.relevance + 0.5 * self.shared(&step.words, said) + self.rarity(step));
        match step.kind {
            Kind::Start => score.max(3.0),
            Kind::Death([_, ..]) => 3.0,
            _ => score,
        }
    }

    /// How much a step says, whatever the violation is.
    fn interest(&self, graph: &Graph<'_>, step: &Step<'_>) -> f32 {
        let mut weights = Vec::from_iter(step.facts.iter().map(|fact| fact.weight));
        weights.extend(step.responses().next().map(|_| 1.2));
        let changes = step.changes.iter().filter(|change| change.new.is_some());
        weights.extend(
            changes
                .map(|change| match graph.is_in_focus(change.name) {
                    Some(true) => 0.6 + 1.5 * change.weight,
                    Some(false) => 0.0,
                    None => 1.5 * change.weight * change.weight,
                })
                .reduce(f32::max),
        );
        weights.sort_unstable_by(|one, other| other.total_cmp(one));
        let reported: f32 =
            weights.iter().zip([1.0, 0.3, 0.3]).map(|(weight, share)| weight * share).sum();
        let mut traffic = 0.0_f32;
        let reacts = !step.sent.is_empty() || !step.changes.is_empty() || step.has_acted();
        let received = step.received.iter().map(|delivery| (delivery.message, delivery.is_unusual));
        for (message, is_unusual) in received.chain(step.sent.iter().map(|sent| (*sent, false))) {
            let message = &graph.messages[message];
            if is_unusual && reacts || message.is_novel && !step.sent.is_empty() {
                let (count, novel) = self.messages[&key(&message.content.kind)];
                let weight = 0.4
                    + 0.5 * novel / count
                    + 0.9 * f32::from(is_unusual)
                    + 0.3 * f32::from(message.is_lost());
                let is_reaction =
                    !step.received.is_empty() || step.call().is_some() || message.is_lost();
                traffic = traffic.max(if is_reaction { weight } else { 0.2 * weight });
            }
        }
        let client = match step.kind {
            Kind::Return(_) => 1.2,
            Kind::Request(Some(call))
                if graph.calls[call].attempts.len() > 1 && step.replies.is_empty() =>
            {
                0.8
            }
            _ => 0.0,
        };
        reported + traffic + client
    }

    /// From 0 to 1, by the rare names that a step shares with the verdict.
    fn shared(&self, words: &Words, said: &FxHashSet<Key>) -> f32 {
        let shared = words.keys().filter(|name| said.contains(name));
        shared.map(|name| 1.0 / (2.0 + self.names[&name]).log2()).sum::<f32>().min(1.0)
    }

    /// Log lines have no known causes, so a line counts most if its node has never printed its like before the faults.
    fn rarity(&self, step: &Step<'_>) -> f32 {
        let is_new = step.time >= self.start
            && step.facts.iter().any(|fact| {
                self.first_printed.get(&key((step.node, fact.kind))) == Some(&step.time)
            });
        0.5 / (1.0 + self.shapes[&step.shape]).log2() + 0.5 * f32::from(is_new)
    }
}

fn raise_faults(graph: &mut Graph<'_>) {
    let (past, mut later) = (graph.past(), 0);
    let has_few =
        graph.steps[..past].iter().filter(|step| matches!(step.kind, Kind::Fault(_))).count() < 4;
    for step in graph.steps[..past].iter_mut().rev() {
        step.score = match step.kind {
            Kind::Fault(_) => {
                later += 1;
                if later <= MAX_FAULTS { CERTAIN } else { 1.0 }
            }
            Kind::FaultEnd(_) if has_few => CERTAIN,
            Kind::FaultEnd(_) => 0.7,
            _ => continue,
        };
    }
}

/// A crash loses a write long after the step that went wrong: the one that sent something before the write was durable.
fn raise_unsynced_writes(graph: &mut Graph<'_>) {
    let mut found = Vec::new();
    for (restart, step) in graph.steps[..graph.past()].iter().enumerate().rev() {
        let (Some(node), Some(listing)) = (step.node, step.disk) else { continue };
        let is_lost = |io: &Io| matches!(io, Io::Write(file) | Io::Truncate(file) if listing.damaged.contains(file) || listing.removed.contains(file));
        for &position in graph.node(node).steps.iter().rev().skip_while(|own| **own >= restart) {
            let own = &graph.steps[position];
            let unsynced = own.io.rsplit(|io| *io == Io::Fsync).next().unwrap_or_default();
            if own.io.contains(&Io::Send) && unsynced.iter().any(is_lost) {
                found.push((position, listing.since));
                break;
            } else if own.kind == Kind::Start || own.io.contains(&Io::Fsync) {
                break;
            }
        }
    }
    for (position, crash) in found.into_iter().take(MAX_CRASHES) {
        let step = &mut graph.steps[position];
        (step.score, step.relevance) = (step.score.max(3.0), step.relevance.max(0.8));
        let text = format!("this write is not durable when it dies at {:.4}", crash.as_secs_f64());
        step.marks.push(Span { style: Style::Notice, text });
    }
}

/// A real program's response has no known trigger. The last packets that its node received may be that.
fn raise_last_packets(graph: &mut Graph<'_>) {
    let mut all = Vec::<usize>::new();
    for call in graph.calls.iter().filter(|call| call.is_blamed && graph.source == Source::Observed)
    {
        let Some(end) = call.last.map(|last| &graph.steps[last]).filter(|end| end.is_anchor) else {
            continue;
        };
        let Some(node) = end.node else { continue };
        let has_data = |step: &&usize| {
            let received = &graph.steps[**step].received;
            received.iter().any(|delivery| graph.messages[delivery.message].record.size > 0)
        };
        let during = graph.during(node, call.operation.call, end.time);
        all.extend(during.iter().rev().filter(has_data).take(2));
    }
    for step in all {
        graph.steps[step].score = graph.steps[step].score.max(2.0);
    }
}

/// A missed deadline has no trigger. What still repeats shows why nothing happens, and so does a node that has lost
/// its last timer.
fn raise_repetitions(graph: &mut Graph<'_>) {
    let last = graph.steps.iter().rfind(|step| step.is_anchor);
    if last
        .is_some_and(|last| !last.received.is_empty() || last.has_acted() || last.call().is_some())
    {
        return;
    }
    let (past, since, mut seen) =
        (graph.past(), graph.end.saturating_sub(MILLISECOND * 1000), FxHashSet::default());
    let is_recorded = graph.source == Source::Recorded;
    for node in &graph.nodes {
        let timers = node.variables.get(TIMERS).map_or(&[][..], Vec::as_slice);
        if let Some((step, Some(NO_TIMERS))) = timers.iter().rfind(|(step, _)| *step < past) {
            let step = &mut graph.steps[*step];
            if step.time > Nanos::ZERO {
                (step.score, step.relevance) = (step.score.max(3.0), 1.0);
                let text = "it has no timer from here on".to_owned();
                step.marks.push(Span { style: Style::Notice, text });
            }
        }
    }
    for step in graph.steps[..past].iter_mut().rev().take_while(|step| step.time > since) {
        let is_busy = step.has_acted()
            || matches!(step.kind, Kind::Timer(_) | Kind::Return(_))
            || (!step.sent.is_empty() && (is_recorded || !step.received.is_empty()));
        if is_busy && seen.insert(step.shape) {
            step.score = step.score.max(0.8);
        }
    }
}

/// What came too late: the next change at the nodes of the last anchor.
fn raise_late_steps(graph: &mut Graph<'_>, foreign: &[bool]) {
    let Some(last) = graph.steps.iter().rfind(|step| step.is_anchor) else { return };
    let senders = last.received.iter().map(|delivery| graph.messages[delivery.message].record.from);
    let mut late = Vec::<usize>::new();
    for node in last.node.into_iter().chain(senders).filter(|_| graph.source != Source::Observed) {
        let later = graph.during(node, graph.end + Nanos(1), graph.end + MILLISECOND * 1000);
        let is_change = |step: &&usize| {
            let own = &graph.steps[**step];
            !own.facts.is_empty() && !own.received.is_empty() && !foreign[**step]
        };
        late.extend(later.iter().find(is_change));
    }
    for step in late {
        graph.steps[step].score = graph.steps[step].score.max(1.1);
    }
}

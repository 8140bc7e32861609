//! Replays what each node reported into its state, and words each change.

use crate::graph::{Change, Fact, Graph, Kind, Step};
use crate::payload::{is_severe, with_short_ids, without_time};
use crate::words::{Key, Words, clipped, key};
use crate::{Entry, Source};
use chaos_check::explanation::{columns, words};
use chaos_node::{LeaseFact, Nanos, Observation, Role, Stance};
use chaos_plan::facts::notes::EPISODE;
use rustc_hash::FxHashMap;
use std::rc::Rc;

/// The entries of a log that a row draws.
const BOXES: u64 = 8;
/// A state remembers the terms of so many parts of a log.
const MAX_TERMS: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) role: Option<Role>,
    pub(crate) term: u64,
    /// The first index of each term in the log.
    terms: Vec<(u64, u64)>,
    pub(crate) last: u64,
    snapshot: u64,
    commit: u64,
}

impl State {
    /// The boxes up to the end of the log, of those that precede the index `last`.
    pub(crate) fn log(&self, last: u64) -> Vec<Entry> {
        let earlier = last.saturating_sub(BOXES).min(self.last);
        let mut boxes = Vec::from_iter((earlier > 0).then_some(Entry::Earlier(earlier)));
        for index in (earlier..self.last.min(last)).map(|before| before + 1) {
            let term =
                self.terms.iter().rfind(|(first, _)| *first <= index).map_or(0, |(_, term)| *term);
            boxes.push(match index {
                _ if index <= self.snapshot => Entry::InSnapshot,
                _ if index <= self.commit => Entry::Committed { term },
                _ => Entry::Uncommitted { term },
            });
        }
        boxes
    }

    fn truncate(&mut self, from: u64) {
        self.terms.retain(|(first, _)| *first < from);
        self.last = self.last.min(from.saturating_sub(1));
    }

    fn apply(&mut self, observation: &Observation) {
        match *observation {
            Observation::Role { role, term } => (self.role, self.term) = (Some(role), term),
            Observation::Restored { index, .. } | Observation::Installed { index, .. } => {
                self.terms.clear();
                (self.last, self.snapshot, self.commit) = (index, index, index);
            }
            Observation::Appended { index, term, .. } => {
                self.truncate(index);
                if self.terms.last().is_none_or(|(_, last)| *last != term) {
                    self.terms.drain(..self.terms.len().saturating_sub(MAX_TERMS));
                    self.terms.push((index, term));
                }
                self.last = index;
            }
            Observation::Truncated { from } => self.truncate(from),
            Observation::Committed { index, .. } => self.commit = index,
            Observation::Compacted { index } => self.snapshot = index,
            _ => {}
        }
    }
}

/// How much a change says, by its topic.
fn weight(topic: &str) -> f32 {
    match topic {
        "leader" => 3.0,
        "vote" => 1.6,
        "candidate" | "appended" | "snapshot" | "fenced" | "mutated" | "stored" | "sent"
        | "delivered" => 1.2,
        "follower" => 0.9,
        "follows" | "committed" => 0.6,
        "election" => 0.4,
        _ => 2.5,
    }
}

/// What the replay remembers across steps.
#[derive(Default)]
struct Memory {
    /// The operation in the entry of an index and a term.
    entries: FxHashMap<Key, usize>,
    /// By node and resource, the epoch of a lease and its end in true time.
    leases: FxHashMap<(usize, u64), (u64, Nanos)>,
}

pub(crate) fn replay(graph: &mut Graph<'_>) {
    let mut states = Vec::from_iter(graph.nodes.iter().map(|_| Rc::new(State::default())));
    let mut memory = Memory { entries: entries(graph), ..Memory::default() };
    for position in 0..graph.steps.len() {
        let mut step = std::mem::take(&mut graph.steps[position]);
        if let Some(node) = step.node.map(|node| usize::from(node.0) - 1) {
            if step.kind == Kind::Start {
                let state = Rc::make_mut(&mut states[node]);
                (state.role, state.term) = (None, 0);
                memory.leases.retain(|(holder, _), _| *holder != node);
            }
            // A real program may print its role many times.
            let before = (states[node].role, states[node].term);
            step.observed.retain(|seen| {
                graph.source != Source::Observed
                    || !matches!(**seen, Observation::Role { role, term } if (Some(role), term) == before)
            });
            for observation in &step.observed {
                Rc::make_mut(&mut states[node]).apply(observation);
            }
            step.state = states[node].clone();
            step.facts = facts(graph, &step, node, &mut memory);
            step.changes = changes(graph, &step, node, position);
        }
        // The first start only sets initial values.
        if step.time == Nanos::ZERO {
            (step.facts, step.changes) = (Vec::new(), Vec::new());
        }
        step.words = words_of(graph, &step);
        graph.steps[position] = step;
    }
    weigh_changes(graph);
}

/// A recorded request shows which operation its entry has. Messages that carry operations show it too.
fn entries(graph: &Graph<'_>) -> FxHashMap<Key, usize> {
    let calls = FxHashMap::from_iter(graph.calls.iter().map(|call| call.id).zip(0..));
    let mut entries = FxHashMap::default();
    for message in graph.messages.iter().filter(|message| !message.record.carries.is_empty()) {
        let listed =
            graph.words(message.content.text.split_once('[').map_or("", |(_, list)| list)).names;
        if listed.len() == message.record.carries.len() {
            for (entry, id) in listed.into_iter().zip(&message.record.carries) {
                entries.extend(calls.get(&(id.session, id.sequence)).map(|call| (entry, *call)));
            }
        }
    }
    for step in &graph.steps {
        let appended =
            step.observed.iter().find(|seen| matches!(seen, Observation::Appended { .. }));
        if let (Kind::Request(Some(call)), Some(Observation::Appended { index, term, .. })) =
            (&step.kind, appended)
        {
            entries.insert(key(&*format!("{index}@{term}")), *call);
        }
    }
    entries
}

fn facts(graph: &Graph<'_>, step: &Step<'_>, node: usize, memory: &mut Memory) -> Vec<Fact> {
    let (mut facts, mut appended) = (Vec::<Fact>::new(), Vec::new());
    for observation in &step.observed {
        let topic = observation.event();
        let text = match observation {
            Observation::Appended { index, term, .. } => {
                appended.push(format!("{index}@{term}"));
                if appended.len() > 1 {
                    continue;
                }
                String::new()
            }
            Observation::Lease(fact) => match lease(fact, step.time, node, memory) {
                Some(text) => graph.vocabulary.apply(&text),
                None => continue,
            },
            _ => match sentence(graph, step, observation) {
                Some(text) => text,
                None => continue,
            },
        };
        // Only its last value counts.
        if topic == "committed" {
            facts.retain(|fact| fact.topic != topic);
        }
        let is_leading = topic == "committed" && step.state.role == Some(Role::Leader);
        let resources = graph.resource.as_ref().map(|_| graph.words(&text).resources);
        let (kind, weight) = (key((topic, resources)), weight(topic) + f32::from(is_leading));
        facts.push(Fact { topic: clipped(topic, 30), kind, text, is_printed: false, weight });
    }
    if let Some(fact) = facts.iter_mut().find(|fact| fact.text.is_empty()) {
        fact.text = appends(graph, step, &appended, memory);
    }
    for line in &step.printed {
        let text = clipped(&with_short_ids(&without_time(line)), 160);
        let (kind, weight) =
            (Words::of(&text, None).shape, if is_severe(line) { 2.5 } else { 1.2 });
        facts.push(Fact { topic: "log line".to_owned(), kind, text, is_printed: true, weight });
    }
    facts
}

fn appends(graph: &Graph<'_>, step: &Step<'_>, entries: &[String], memory: &Memory) -> String {
    let described = |entry: &String| match memory.entries.get(&key(&**entry)) {
        Some(call) if step.kind != Kind::Request(Some(*call)) => {
            format!("{entry} ({})", clipped(&graph.calls[*call].operation.asked(), 40))
        }
        _ => entry.clone(),
    };
    let list = match entries {
        [first, _, .., last] => format!("{first} … {}", described(last)),
        _ => Vec::from_iter(entries.iter().map(described)).join(", "),
    };
    format!("{} {list}", if step.kind == Kind::Start { "recovers" } else { "appends" })
}

/// None for the renewal of a lease.
fn lease(fact: &LeaseFact, time: Nanos, node: usize, memory: &mut Memory) -> Option<String> {
    Some(match *fact {
        LeaseFact::Held { resource, epoch, until } => {
            let before = memory.leases.insert((node, resource), (epoch, until));
            if before.is_some_and(|(old, end)| old == epoch && end >= time) {
                return None;
            }
            format!("holds the lease of resource {resource}, epoch {epoch}")
        }
        LeaseFact::Ended { resource, epoch } => {
            memory.leases.remove(&(node, resource));
            format!("gives up the lease of resource {resource}, epoch {epoch}")
        }
        LeaseFact::Fenced { resource, epoch } => {
            format!("raises resource {resource} to epoch {epoch}")
        }
        LeaseFact::Mutated { resource, epoch, serial, .. } => {
            format!("applies mutation #{serial} of epoch {epoch} to resource {resource}")
        }
    })
}

/// None if the observation adds nothing to a row.
fn sentence(graph: &Graph<'_>, step: &Step<'_>, observation: &Observation) -> Option<String> {
    Some(match observation {
        Observation::Role { role, term } => {
            let name = if *role == Role::Leader { "LEADER" } else { words::role(*role) };
            graph.vocabulary.apply(&format!("{name}{}", words::term("in", *term)))
        }
        Observation::Follows { leader, .. } => {
            format!("follows {}", graph.name(leader.filter(|leader| Some(*leader) != step.node)?))
        }
        Observation::Restored { index: 0, .. }
        | Observation::Applied { .. }
        | Observation::Compacted { .. } => {
            return None;
        }
        Observation::Restored { index, term, .. } => format!("recovers snapshot {index}@{term}"),
        Observation::Installed { index, term, .. } => {
            let entry = format!("{index}@{term}");
            let is_noted = |seen: &&Observation| matches!(seen, Observation::Note { text, .. } if text.contains(&entry));
            (!step.observed.iter().any(is_noted)).then(|| format!("installs snapshot {entry}"))?
        }
        Observation::Truncated { from } => format!("truncates its log from {from}"),
        Observation::Committed { index, .. } => format!("commits {index}"),
        Observation::Note { topic, text } => match observation.stance() {
            // Variables say the same.
            Some((Stance::Given | Stance::Recalled, _))
                if step.kind == Kind::Start && graph.source != Source::Recorded =>
            {
                clipped(&format!("recalls {text}"), 60)
            }
            _ if observation.is_passive() || topic == EPISODE => return None,
            _ if text.contains(&**topic)
                || text.split(' ').filter(|word| !word.contains(char::is_numeric)).count() > 2 =>
            {
                clipped(text, 120)
            }
            _ => clipped(&format!("{topic} {text}"), 120),
        },
        _ => clipped(&columns::line(observation).text, 120),
    })
}

fn changes<'a>(
    graph: &mut Graph<'a>,
    step: &Step<'a>,
    node: usize,
    position: usize,
) -> Vec<Change<'a>> {
    let mut changes = Vec::new();
    for (name, new) in step.assigned {
        let (values, new) = (graph.nodes[node].variables.entry(name).or_default(), new.as_deref());
        let old = values.last().and_then(|(_, value)| *value);
        values.push((position, new));
        let direction = old.zip(new).map(|(old, new)| numbers(old).cmp(numbers(new)));
        let family = String::from_iter(name.chars().filter(|c| !c.is_ascii_digit()));
        let shapes = [old, new].map(|value| value.map(|value| Words::of(value, None).shape));
        let kind = key((family, shapes, direction, step.kind == Kind::Start));
        changes.push(Change { name, old, new, kind, weight: 0.0 });
    }
    changes
}

fn numbers(text: &str) -> impl Iterator<Item = u64> {
    text.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok())
}

fn weigh_changes(graph: &mut Graph<'_>) {
    let mut counts = FxHashMap::<Key, f32>::default();
    for change in graph.steps.iter().flat_map(|step| &step.changes) {
        *counts.entry(change.kind).or_default() += 1.0;
    }
    for change in graph.steps.iter_mut().flat_map(|step| &mut step.changes) {
        change.weight = 1.0 / (1.0 + counts[&change.kind]).log2();
    }
}

fn words_of(graph: &Graph<'_>, step: &Step<'_>) -> Words {
    let mut words = Words::default();
    for message in step.received.iter().map(|delivery| &delivery.message).chain(&step.sent) {
        words.extend(&graph.messages[*message].content.words);
    }
    for fact in &step.facts {
        words.extend(&graph.words(&fact.text));
    }
    if let Some(call) = step.call() {
        words.extend(&graph.words(&graph.calls[call].operation.input.to_string()));
    }
    for list in [&mut words.names, &mut words.terms, &mut words.resources] {
        list.sort_unstable();
        list.dedup();
    }
    words
}

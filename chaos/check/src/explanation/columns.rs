//! A run as lines for a terminal: time at the left, a column for each node, faults across.
//!
//! The layout follows *dslogs*, the tool with which students of MIT 6.824 read the logs of their Raft.
//! Everything that happened becomes an item; the wanted items are laid out in columns if there is room,
//! else one below the other. Texts of nodes and clients are escaped and shortened.

use super::{Operation, Run, words};
use crate::check::{Fact, Verdict, Violation};
use chaos_client::Completion;
use chaos_node::{LeaseFact, Nanos, NodeId, Observation, Role};
use chaos_plan::facts::LogLine;
use chaos_plan::facts::capture::stored::is_handshake;
use chaos_plan::facts::log_times::{self, OUTPUT};
use chaos_plan::facts::notes::{BASELINE, Note};
use chaos_plan::plan::Names;
use chaos_plan::vocabulary::Vocabulary;
use chaos_property::{
    Drop, Execution, FaultRecord, MessageRecord, Outage, OutageKind, RoleSpan, Timeline, Traced,
};
use chaos_text::text::{self, Paint};
use std::borrow::Cow;
use std::collections::BTreeSet;

/// What to show of a run, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Look {
    /// Only these topics; if empty, all but messages, the baseline and the notes on refusals.
    pub topics: Vec<String>,
    /// Also messages, if `topics` is empty.
    pub messages: bool,
    /// Not these topics.
    pub ignore: Vec<String>,
    /// Only these nodes, or all if empty. Clients and faults are always shown.
    pub nodes: Vec<NodeId>,
    pub from: Nanos,
    pub to: Nanos,
    /// Characters in a line.
    pub width: usize,
    pub colours: bool,
}

impl Default for Look {
    fn default() -> Look {
        Look {
            topics: Vec::new(),
            messages: false,
            ignore: Vec::new(),
            nodes: Vec::new(),
            from: Nanos::ZERO,
            to: Nanos::MAX,
            width: 120,
            colours: false,
        }
    }
}

/// The topics of messages, which are too many to show by default.
const MESSAGES: [&str; 2] = ["send", "receive"];
/// The topic of the packets that open and close connections. They would bury the messages, so it must be named.
const HANDSHAKE: &str = "handshake";
/// The result of the operation says the same.
const REFUSAL: &str = Completion::TOPICS[1];
/// The topic of logs without times. It also selects those with times.
const STDERR: &str = "stderr";
/// The topic of violations, which are always shown.
const VIOLATION: &str = "violation";

impl Look {
    fn wants(&self, item: &Item) -> bool {
        let named = |topics: &[String]| {
            topics.iter().any(|it| *it == item.topic || (it == STDERR && item.topic == OUTPUT))
        };
        let topic = match self.topics.is_empty() {
            true if [HANDSHAKE, BASELINE, REFUSAL].contains(&item.topic.as_str()) => false,
            true => self.messages || !MESSAGES.contains(&item.topic.as_str()),
            false => named(&self.topics),
        };
        let node = match item.place {
            Place::Node(node) => self.wants_node(node),
            Place::Clients | Place::Across => true,
        };
        let time = (self.from..=self.to).contains(&item.time);
        time && (item.topic == VIOLATION || (topic && node && !named(&self.ignore)))
    }

    fn wants_node(&self, node: NodeId) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }
}

/// The lines of a run, with its name at the beginning and the command that reproduces it at the end.
pub fn lines(run: &Run<'_>, look: &Look) -> Vec<String> {
    let items = items(run);
    let topics: BTreeSet<&str> = items.iter().map(|item| item.topic.as_str()).collect();
    let topics: Vec<_> = topics.iter().map(|topic| text::shortened(topic, 30)).collect();
    let plan = run.plan;
    let mutant = plan.target.mutant.as_ref().map_or(String::new(), |m| format!(", mutant {m}"));
    let what = format!("{}{mutant}, {}, in {}", plan.id.workload, plan.name(), run.world);
    let topics = format!("topics: {}", topics.join(", "));
    let mut lines: Vec<String> =
        [what, topics].iter().map(|line| text::one_line(line).into_owned()).collect();
    lines.extend(told(run, &items, look));
    lines.extend(foot(run, look));
    lines.iter().map(|line| text::without_ci_commands(line)).collect()
}

fn told(run: &Run<'_>, items: &[Item], look: &Look) -> Vec<String> {
    let layout = Layout::new(run, look);
    let wanted = items.iter().filter(|item| look.wants(item));
    layout.head().into_iter().chain(wanted.flat_map(|item| layout.show(item))).collect()
}

/// The logs without times, which are shown only with the whole run; then the command.
fn foot(run: &Run<'_>, look: &Look) -> Vec<String> {
    let mut lines = Vec::new();
    let whole = look.from == Nanos::ZERO && look.to == Nanos::MAX;
    let named = |topics: &[String]| topics.iter().any(|topic| topic == STDERR);
    let wanted = whole && (look.topics.is_empty() || named(&look.topics)) && !named(&look.ignore);
    for (id, node) in (1..).map(NodeId).zip(&run.execution.nodes) {
        if wanted
            && look.wants_node(id)
            && !node.stderr.trim().is_empty()
            && !log_times::has_times(run.execution, id)
        {
            let (tail, _) = text::tail(&node.stderr, 4096);
            lines.push(format!(
                "end of the standard error of {}:",
                text::one_line(&run.names().of(id))
            ));
            let line = |line| format!("  {}", text::shortened(&text::one_line(line), 400));
            lines.extend(tail.lines().map(line));
        }
    }
    let left_out = run.execution.messages.as_ref().map_or(0, |messages| messages.left_out);
    if left_out > 0 {
        lines.push(format!("{} after these were not recorded", words::count(left_out, "message")));
    }
    lines.push(text::one_line(run.replay).into_owned());
    lines
}

/// Something that happened.
#[derive(Clone, Debug)]
struct Item {
    time: Nanos,
    place: Place,
    topic: String,
    tone: Tone,
    text: String,
}

/// The column of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Node(NodeId),
    Clients,
    /// From edge to edge.
    Across,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Tone {
    Plain,
    Good,
    Doubtful,
    Bad,
    Fault,
}

impl Item {
    fn new(time: Nanos, place: Place, topic: &str, tone: Tone, said: &str) -> Item {
        let text = text::shortened(&text::one_line(said), 300).into_owned();
        Item { time, place, topic: text::one_line(topic).into_owned(), tone, text }
    }
}

/// All items in order of time.
fn items(run: &Run<'_>) -> Vec<Item> {
    let execution = run.execution;
    let mut items = Vec::new();
    let names = run.names();
    phases(run, &mut items);
    run.faults().iter().for_each(|each| fault(each, &mut items));
    clients(run, &mut items);
    messages(execution, &names, &mut items);
    for Traced { time, node, observation, .. } in log_times::lines(execution) {
        items.push(Item::new(
            time,
            Place::Node(node),
            OUTPUT,
            Tone::Plain,
            &line(&observation).text,
        ));
    }
    let shown = execution.log().filter(|line| !line.is_hidden());
    items.extend(shown.map(|LogLine { traced, note }| {
        let Line { topic, text, tone } = named_line(&traced.observation, &names, run.vocabulary());
        let tone = if note.is_some_and(Note::is_failure) { Tone::Bad } else { tone };
        let text = match &traced.observation {
            Observation::Note { .. } => format!("{topic}: {text}"),
            _ => text,
        };
        Item::new(traced.time, Place::Node(traced.node), &topic, tone, &text)
    }));
    for (node, record) in (1..).map(NodeId).zip(&execution.nodes) {
        items.extend(record.crashed.iter().map(|crash| {
            let why = crash.telling_line().unwrap_or_default();
            let said = format!("CRASHED: {}: {why}", crash.status);
            Item::new(crash.time, Place::Node(node), "crash", Tone::Bad, &said)
        }));
    }
    for outcome in run.outcomes {
        if let Verdict::Invalid(each) = &outcome.verdict {
            violation(each, run, &mut items);
        }
    }
    items.sort_by_key(|item| item.time);
    items
}

fn phases(run: &Run<'_>, items: &mut Vec<Item>) {
    let phases = run.execution.phases;
    let recovered = match run.reads_after_recovery() {
        true => "the cluster serves again; the final reads continue",
        false => "every final read succeeded",
    };
    let named = [
        (phases.ready, "the cluster is ready: clients and faults start"),
        (phases.healed, "all faults are over"),
        (phases.recovered.filter(|_| !run.plan.load.final_reads.is_empty()), recovered),
        (phases.drilled, "the drill is over: the cluster served after each death"),
        (Some(phases.end), "the end"),
    ];
    for (time, said) in named {
        items.extend(time.map(|at| Item::new(at, Place::Across, "phase", Tone::Plain, said)));
    }
}

fn fault(fault: &FaultRecord, items: &mut Vec<Item>) {
    let (number, what) = (fault.index, &fault.what);
    let mut add = |time, said: String| {
        items.push(Item::new(time, Place::Across, "fault", Tone::Fault, &said));
    };
    let Some(applied) = fault.applied else {
        return add(fault.attempted, format!("fault {number}: {what}, but it had no victim"));
    };
    add(applied, format!("fault {number} starts: {what}"));
    if let Some(ended) = fault.ended {
        let effect = fault.effect.as_deref().unwrap_or("no effect");
        add(ended, format!("fault {number} ends: {what} ({effect})"));
    }
}

fn clients(run: &Run<'_>, items: &mut Vec<Item>) {
    let violations = run.outcomes.iter().filter_map(|outcome| match &outcome.verdict {
        Verdict::Invalid(violation) => Some(violation),
        Verdict::Valid | Verdict::Unknown(_) => None,
    });
    let mut operations = super::operations(&Timeline::of(run.execution));
    let guilty: BTreeSet<u64> = violations.flat_map(|it| run.blamed(it, &operations)).collect();
    super::name_nodes(&mut operations, &run.names());
    for operation in operations {
        let is_guilty = guilty.contains(&operation.index);
        // These are the probes of chaos, unless the run has failed among them.
        let is_probe = !is_guilty
            && Some(operation.call) < run.execution.phases.ready
            && operation.input.is_nil();
        client(&operation, if is_probe { BASELINE } else { "client" }, is_guilty, items);
    }
}

fn client(operation: &Operation, topic: &str, guilty: bool, items: &mut Vec<Item>) {
    let (mark, plain) = if guilty { ("▲ ", Tone::Bad) } else { ("", Tone::Plain) };
    let Operation { process, call, ret, outcome, error, node, .. } = operation;
    let mut add = |time, tone, said: String| {
        items.push(Item::new(time, Place::Clients, topic, tone, &said));
    };
    add(*call, plain, format!("{mark}c{process} {} …", operation.asked()));
    let Some(ret) = ret else { return };
    let (sign, tone) = match outcome {
        super::Outcome::Ok => ("✓", Tone::Good),
        super::Outcome::Fail => ("✗", Tone::Doubtful),
        super::Outcome::Info => ("?", Tone::Doubtful),
    };
    let by = node.as_ref().map_or(String::new(), |node| format!(" by {node}"));
    let why = error.as_ref().map_or(String::new(), |error| format!(": {error}"));
    let said = format!("{mark}{sign} c{process} {}{by}{why}", operation.summary());
    add(*ret, if guilty { Tone::Bad } else { tone }, said);
}

fn content(message: &MessageRecord) -> String {
    message.text.clone().unwrap_or_else(|| format!("{} bytes", message.size))
}

/// A message as a line in the column of its sender. It is not escaped.
pub fn sent(message: &MessageRecord, names: &Names) -> String {
    let dropped = match message.dropped {
        None => String::new(),
        Some(Drop::Loss) => "lost by the link: ".to_owned(),
        Some(Drop::Fault(fault)) => format!("dropped by fault {fault}: "),
    };
    format!("→{} {dropped}{}", names.of(message.to), content(message))
}

fn messages(execution: &Execution, names: &Names, items: &mut Vec<Item>) {
    for message in execution.messages.iter().flat_map(|messages| &messages.sent) {
        let (from, to) = (message.from, message.to);
        let (said, sent) = (content(message), sent(message, names));
        let tone = if message.dropped.is_some() { Tone::Doubtful } else { Tone::Plain };
        let [send, receive] = if is_handshake(message) { [HANDSHAKE; 2] } else { MESSAGES };
        items.push(Item::new(message.time, Place::Node(from), send, tone, &sent));
        for (copy, at) in message.arrived.iter().enumerate() {
            let again = if copy > 0 { "duplicate: " } else { "" };
            let late = if message.overtaken && copy == 0 { "overtaken: " } else { "" };
            let down = if message.unheard { "not received: " } else { "" };
            let arrived = format!("←{} {again}{late}{down}{said}", names.of(from));
            items.push(Item::new(*at, Place::Node(to), receive, Tone::Plain, &arrived));
        }
    }
}

fn violation(violation: &Violation, run: &Run<'_>, items: &mut Vec<Item>) {
    let mut add = |time, said: &str| {
        items.push(Item::new(time, Place::Across, VIOLATION, Tone::Bad, said));
    };
    let (property, names) = (violation.property, run.names());
    for Fact { time, node, text } in &violation.facts {
        let node = node.map_or(String::new(), |node| format!("{}: ", names.of(node)));
        add(*time, &format!("▲ {property}: {node}{text}"));
    }
    let time = violation.time.unwrap_or(run.execution.phases.end);
    add(time, &format!("▲ violated {property}: {}", violation.summary));
}

/// An observation in words.
pub struct Line<'a> {
    pub topic: Cow<'a, str>,
    pub text: String,
    tone: Tone,
}

/// The same as [`line()`], with the names of nodes and the words of the system.
pub fn named_line<'a>(observation: &'a Observation, names: &Names, words: Vocabulary) -> Line<'a> {
    let mut line = line(observation);
    if matches!(
        observation,
        Observation::Role { .. } | Observation::Follows { .. } | Observation::Lease(_)
    ) {
        line.text = words.apply(&line.text);
    }
    if matches!(observation, Observation::Follows { .. }) {
        names.apply(&mut line.text);
    }
    line
}

/// An observation in words. Those of a note are the node's own, and not escaped.
pub fn line(observation: &Observation) -> Line<'_> {
    let (topic, tone, text) = match observation {
        Observation::Role { role, term } => {
            let tone = match role {
                Role::Leader => Tone::Good,
                Role::Candidate => Tone::Doubtful,
                Role::Follower => Tone::Plain,
            };
            let term = words::term("of", *term);
            ("role", tone, format!("{}{term}", words::role(*role).to_uppercase()))
        }
        Observation::Follows { leader: Some(leader), term } => {
            ("role", Tone::Plain, format!("follows {leader}{}", words::term("in", *term)))
        }
        Observation::Follows { leader: None, term } => {
            ("role", Tone::Plain, format!("knows no leader{}", words::term("of", *term)))
        }
        Observation::Restored { index, term, .. } => {
            ("log", Tone::Plain, format!("starts; last log entry {index}@{term}"))
        }
        Observation::Appended { index, term, .. } => {
            ("log", Tone::Plain, format!("append {index}@{term}"))
        }
        Observation::Truncated { from } => ("log", Tone::Doubtful, format!("truncate from {from}")),
        Observation::Installed { index, term, .. } => {
            ("log", Tone::Plain, format!("install snapshot up to {index}@{term}"))
        }
        Observation::Compacted { index } => ("log", Tone::Plain, format!("compact up to {index}")),
        Observation::Committed { index, .. } => ("commit", Tone::Plain, format!("commit {index}")),
        Observation::Applied { index, term, .. } => {
            ("apply", Tone::Plain, format!("apply {index}@{term}"))
        }
        Observation::Lease(LeaseFact::Held { resource, epoch, .. }) => {
            ("lease", Tone::Good, format!("holds the lease of resource {resource}, epoch {epoch}"))
        }
        Observation::Lease(LeaseFact::Ended { resource, epoch }) => {
            ("lease", Tone::Doubtful, format!("lease of resource {resource}, epoch {epoch}, ended"))
        }
        Observation::Lease(LeaseFact::Fenced { resource, epoch }) => {
            ("lease", Tone::Plain, format!("fences {resource} below {epoch}"))
        }
        Observation::Lease(LeaseFact::Mutated { resource, epoch, serial, .. }) => {
            ("apply", Tone::Plain, format!("apply #{serial} to {resource}@{epoch}"))
        }
        Observation::Note { topic, text } => (topic.as_str(), Tone::Plain, text.clone()),
        Observation::Ballot { decree, ballot } => {
            ("ballot", Tone::Doubtful, format!("starts ballot {ballot} for {}", decree.plain()))
        }
        Observation::Chosen { decree, value } => (
            "chosen",
            Tone::Good,
            format!("learns that {} is chosen for {}", value.plain(), decree.plain()),
        ),
        Observation::Stored { item, value } => {
            ("store", Tone::Plain, format!("stores {item} = {value}"))
        }
        Observation::Sent { message } => ("group", Tone::Plain, format!("sends {message}")),
        Observation::Delivered { message } => ("group", Tone::Good, format!("delivers {message}")),
    };
    Line { topic: Cow::Borrowed(topic), text, tone }
}

/// Characters of a time: seconds to the microsecond, and a space.
const TIME: usize = 11;
/// The least width at which a column can be read.
const NARROWEST: usize = 15;
/// Lines of one item.
const MOST_LINES: usize = 8;

/// How items become lines.
struct Layout {
    nodes: Vec<(NodeId, Vec<RoleSpan>, Vec<Outage>)>,
    names: Names,
    words: Vocabulary,
    /// The width of a column with the sign before it, if there is room for columns.
    column: Option<usize>,
    width: usize,
    paint: Paint,
}

impl Layout {
    fn new(run: &Run<'_>, look: &Look) -> Layout {
        let shown =
            super::nodes(run.execution, run.plan.nodes).filter(|node| look.wants_node(*node));
        let timeline = run.timeline();
        let history = |node| (node, super::roles(&timeline, node), super::outages(&timeline, node));
        let nodes: Vec<_> = shown.map(history).collect();
        let width = look.width.clamp(40, 1000);
        let column = (width - TIME) / (nodes.len() + 1);
        let column = (column > NARROWEST + 1).then_some(column);
        Layout {
            nodes,
            names: run.names(),
            words: run.vocabulary(),
            column,
            width,
            paint: Paint::new(look.colours),
        }
    }

    fn head(&self) -> Vec<String> {
        let signs = self.words.apply("│ follower  ┆ candidate  ┃ leader  ╳ down  ‖ paused");
        let Some(column) = self.column else { return vec![signs, String::new()] };
        let names =
            self.nodes.iter().map(|(node, ..)| padded(&format!(" {}", self.name(*node)), column));
        vec![
            signs,
            String::new(),
            format!("{:TIME$}{} clients", "time, s", names.collect::<String>()),
        ]
    }

    fn show(&self, item: &Item) -> Vec<String> {
        let place = match item.place {
            Place::Across => return self.across(item),
            Place::Node(node) => self.nodes.iter().position(|(known, ..)| *known == node),
            Place::Clients => Some(self.nodes.len()),
        };
        match (place, self.column) {
            (None, _) => Vec::new(),
            (Some(place), Some(column)) => self.columns(item, place, column),
            (Some(place), None) => self.below(item, place),
        }
    }

    fn across(&self, item: &Item) -> Vec<String> {
        let room = self.width - TIME;
        let fill = if item.tone == Tone::Bad { ' ' } else { '─' };
        let line = |(number, part): (usize, String)| {
            let dashes = room.saturating_sub(part.chars().count() + 4);
            let band = format!("{fill}{fill} {part} {}", fill.to_string().repeat(dashes));
            format!("{}{}", stamp(item, number), self.painted(item.tone, band.trim_end()))
        };
        wrapped(&item.text, room - 4).into_iter().enumerate().map(line).collect()
    }

    fn columns(&self, item: &Item, place: usize, column: usize) -> Vec<String> {
        let last = place == self.nodes.len();
        let room = if last { self.width - TIME - column * place - 1 } else { column - 2 };
        let line = |(number, part): (usize, String)| {
            let mut line = stamp(item, number);
            for other in 0..self.nodes.len() {
                line.push(self.sign(other, item.time));
                let mut used = 0;
                if other == place {
                    line += &self.painted(item.tone, &part);
                    used = part.chars().count();
                }
                line += &" ".repeat((column - 1).saturating_sub(used));
            }
            if last {
                line.push(' ');
                line += &self.painted(item.tone, &part);
            }
            line.trim_end().to_owned()
        };
        wrapped(&item.text, room).into_iter().enumerate().map(line).collect()
    }

    fn below(&self, item: &Item, place: usize) -> Vec<String> {
        let node = match self.nodes.get(place) {
            Some((node, ..)) => format!("{} {}", self.sign(place, item.time), self.name(*node)),
            None => "  --".to_owned(),
        };
        let line = |(number, part): (usize, String)| {
            let part = self.painted(item.tone, &part);
            match number {
                0 => format!("{}{} {part}", stamp(item, 0), padded(&node, 5)),
                _ => format!("{}{part}", " ".repeat(TIME + 8)),
            }
        };
        wrapped(&item.text, self.width - TIME - 8).into_iter().enumerate().map(line).collect()
    }

    fn name(&self, node: NodeId) -> String {
        let name = self.names.of(node);
        text::shortened(
            &text::one_line(&name),
            self.column.map_or(24, |it| it.saturating_sub(2).max(4)),
        )
        .into_owned()
    }

    /// A node's state at this time.
    fn sign(&self, place: usize, time: Nanos) -> char {
        let (_, reigns, outages) = &self.nodes[place];
        let outage = |outage: &&Outage| outage.from <= time && outage.to.is_none_or(|to| to > time);
        if let Some(outage) = outages.iter().find(outage) {
            return if outage.kind == OutageKind::Paused { '‖' } else { '╳' };
        }
        let last = reigns.partition_point(|reign| reign.from <= time).checked_sub(1);
        match last.map(|last| reigns[last]).filter(|reign| reign.to >= time).map(|reign| reign.role)
        {
            Some(Role::Leader) => '┃',
            Some(Role::Candidate) => '┆',
            Some(Role::Follower) | None => '│',
        }
    }

    fn painted(&self, tone: Tone, text: &str) -> String {
        match tone {
            Tone::Plain => text.to_owned(),
            Tone::Good => self.paint.good(text),
            Tone::Doubtful => self.paint.doubtful(text),
            Tone::Bad => self.paint.bad(text),
            Tone::Fault => self.paint.fault(text),
        }
    }
}

/// The time, in the first line of an item.
fn stamp(item: &Item, line: usize) -> String {
    let time = if line == 0 { format!("{:.6}", item.time.as_secs_f64()) } else { String::new() };
    padded(&time, TIME)
}

fn padded(text: &str, width: usize) -> String {
    format!("{text:width$}")
}

/// Breaks a text between words if possible, and cuts what takes too many lines.
fn wrapped(text: &str, width: usize) -> Vec<String> {
    let mut parts: Vec<String> =
        textwrap::wrap(text, text::wrapping(width)).into_iter().map(String::from).collect();
    if parts.len() > MOST_LINES {
        parts.truncate(MOST_LINES);
        let last = parts[MOST_LINES - 1].chars().take(width - 1).chain(['…']).collect();
        parts[MOST_LINES - 1] = last;
    }
    parts
}

#[cfg(test)]
mod tests;

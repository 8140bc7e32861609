//! What the script of a run's page draws from: tables of plain columns, as JSON.
//!
//! Texts stand in one list, each once, and columns refer to them by index. Times are microseconds
//! since the run began; a sorted column of times holds the differences, which compress best. The page
//! carries the JSON as gzip in base64, which browsers decode.
//!
//! A page must open however long the run was, so tables are bounded: they keep what is nearest to the
//! violation, and the page says how much is missing.

use crate::report::words;
use chaos::check::{self, Violation};
use chaos::explanation::{self, Run, columns};
use chaos::explanation::{
    Operation, Outcome, elections, followed, leases, nodes, outage_name, outages, roles,
};
use chaos::facts::LogLine;
use chaos::plan::Property;
use chaos::text::bare;
use chaos::{facts::log_times, plan, text};
use chaos_node::{LeaseFact, Nanos, NodeId, Observation, OperationId, Role};
use chaos_property::{Drop, FaultRecord, MessageRecord, OutageKind, Traced};
use chaos_story::{Subject, message_kind};
use rustc_hash::FxHashMap;
use serde::{Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const MOST_MESSAGES: usize = 1_000_000;
const MOST_LOG_LINES: usize = 40_000;
const MOST_COMMITS: usize = 100_000;
/// Topics and kinds of messages beyond this number share one name.
const MOST_NAMES: usize = 60;
const OTHERS: &str = "others";
/// Bytes of all texts together; texts beyond are missing.
const MOST_TEXT: usize = 24 << 20;
/// Characters of one text.
const LONGEST: usize = 300;
/// Fewer operations have no quantiles.
const MIN_LATENCIES: usize = 20;
/// The violations that latencies and rates help to explain.
const OF_TIME: [Property; 3] = [Property::RECOVERY, Property::AVAILABILITY, Property::HEALTH];

#[derive(Serialize)]
pub(super) struct Data {
    nodes: u16,
    /// Those of services, n1 first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    names: Vec<String>,
    /// The system's words for a leader and for what a lease is about.
    leader: String,
    resource: String,
    end: u64,
    /// The part of the run to show first.
    window: [u64; 2],
    /// When the violation became visible.
    moment: Option<u64>,
    /// Whether the chart of latencies says something.
    has_latencies: bool,
    facts: Vec<Fact>,
    faults: Vec<Fault>,
    /// The leases that the violation is about.
    leases: BTreeSet<u64>,
    operations: Operations,
    spans: Spans,
    commits: Commits,
    messages: Option<Messages>,
    logs: Logs,
    texts: Texts,
}

#[derive(Serialize)]
struct Fact {
    time: u64,
    node: Option<u16>,
    text: String,
}

#[derive(Serialize)]
struct Fault {
    what: String,
    /// With its times and its effect.
    details: String,
    from: u64,
    to: Option<u64>,
    applied: bool,
    effective: bool,
    /// The sides of a partition.
    sides: Vec<Vec<u16>>,
}

/// In order of their calls.
#[derive(Default, Serialize)]
struct Operations {
    call: Times,
    /// -1 without a completion.
    took: Vec<i64>,
    process: Vec<u64>,
    /// Texts.
    f: Vec<usize>,
    key: Vec<usize>,
    text: Vec<usize>,
    /// The node that answered, or 0.
    node: Vec<u16>,
    /// 0 ok, 1 fail, 2 info.
    outcome: Vec<u8>,
    /// The rows that the violation is about.
    guilty: Vec<usize>,
    /// The row of each operation, by the index of its call.
    #[serde(skip)]
    rows: FxHashMap<u64, usize>,
}

/// What nodes were, and when.
#[derive(Default, Serialize)]
struct Spans {
    from: Times,
    took: Vec<u64>,
    /// 0 for an election.
    node: Vec<u16>,
    /// 0 follower, 1 candidate, 2 leader, 3 killed, 4 paused, 5 crashed, 6 follows a leader, 7 holds a
    /// lease, 8 election.
    kind: Vec<u8>,
    /// The leased resource.
    resource: Vec<u64>,
    text: Vec<usize>,
}

/// How far each node knew its log to be committed.
#[derive(Default, Serialize)]
struct Commits {
    time: Times,
    node: Vec<u16>,
    index: Vec<u64>,
}

/// In the order in which they were sent.
#[derive(Default, Serialize)]
struct Messages {
    sent: Times,
    /// -1 if it never arrived.
    took: Vec<i64>,
    from: Vec<u16>,
    to: Vec<u16>,
    /// Indexes into `kinds`.
    kind: Vec<usize>,
    kinds: Names,
    /// 0 where there was no room for the text.
    text: Vec<usize>,
    /// Rows that arrived twice, and how long the second copy took.
    again: Vec<(usize, u64)>,
    /// Rows that were dropped, and by which fault of the plan; -1 for a loss without a fault.
    dropped: Vec<(usize, i64)>,
    overtaken: Vec<usize>,
    unheard: Vec<usize>,
    /// Rows that carry operations, and these; a message with several stands here several times.
    carriers: Times,
    carried: Vec<usize>,
    left_out: u64,
    /// The row of each recorded message, if it has one.
    #[serde(skip)]
    rows: Vec<Option<usize>>,
}

/// What nodes reported.
#[derive(Default, Serialize)]
struct Logs {
    time: Times,
    node: Vec<u16>,
    /// Indexes into `topics`.
    topic: Vec<usize>,
    topics: Names,
    text: Vec<usize>,
    left_out: usize,
}

impl Data {
    pub(super) fn of(
        run: &Run<'_>,
        operations: &[Operation],
        window: Range<Nanos>,
        end: Nanos,
    ) -> Data {
        let (execution, violation) = (run.execution, run.violation());
        let moment = violation.and_then(|violation| violation.time);
        let focus = moment.unwrap_or(window.end);
        let nodes = nodes(execution, run.plan.nodes).count() as u16;
        let mut texts = Texts::default();
        let mut sorted: Vec<&Operation> = operations.iter().collect();
        sorted.sort_by_key(|operation| operation.call);
        let guilty = &violation.map_or(Vec::new(), |violation| run.blamed(violation, operations));
        let names = run.names();
        let ids = explanation::operation_ids(sorted.iter().copied(), run.plan);
        Data {
            nodes,
            names: names.services().to_vec(),
            leader: run.vocabulary().apply("leader"),
            resource: run.vocabulary().apply("resource"),
            end: micros(end),
            window: [micros(window.start), micros(window.end)],
            moment: moment.map(micros),
            has_latencies: operations.len() >= MIN_LATENCIES
                && violation.is_none_or(|violation| OF_TIME.contains(&violation.property)),
            facts: violation.map_or(&[][..], |v| &v.facts).iter().map(fact).collect(),
            faults: run.faults().iter().map(fault).collect(),
            leases: violation.map_or_default(|v| leases_of(v, &execution.trace)),
            operations: Operations::of(&sorted, guilty, &mut texts),
            spans: Spans::of(run, nodes, &names, &mut texts),
            commits: Commits::of(&execution.trace, nodes, &window),
            logs: Logs::of(run, nodes, focus, &mut texts),
            messages: execution.messages.as_ref().map(|messages| {
                let missing = messages.left_out;
                Messages::of(
                    &messages.sent,
                    missing,
                    nodes,
                    focus,
                    &ids.into_iter().zip(0..).collect(),
                    &mut texts,
                )
            }),
            texts,
        }
    }

    /// The script's name for the subject of a story's row, such as `op.12`.
    pub(super) fn item(&self, subject: Subject) -> Option<String> {
        Some(match subject {
            Subject::Operation(index) => format!("op.{}", self.operations.rows.get(&index)?),
            Subject::Fault(row) => format!("fault.{row}"),
            Subject::Message(position) => {
                format!("message.{}", (*self.messages.as_ref()?.rows.get(position)?)?)
            }
        })
    }
}

fn micros(time: Nanos) -> u64 {
    time.0 / 1_000
}

/// A sorted column of times or rows, written as the differences from one to the next.
#[derive(Default)]
struct Times(Vec<u64>);

impl Serialize for Times {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let before = std::iter::once(&0).chain(&self.0);
        serializer.collect_seq(self.0.iter().zip(before).map(|(now, before)| now - before))
    }
}

/// All texts of the page, each once.
struct Texts {
    /// The first is empty; it stands for texts without room, too.
    all: Vec<String>,
    places: FxHashMap<String, usize>,
    room: usize,
}

impl Default for Texts {
    fn default() -> Texts {
        let places = [(String::new(), 0)].into_iter().collect();
        Texts { all: vec![String::new()], places, room: MOST_TEXT }
    }
}

impl Texts {
    fn add(&mut self, text: &str) -> usize {
        let text = text::one_line(text);
        let text = text::shortened(&text, LONGEST);
        if let Some(place) = self.places.get(&*text) {
            return *place;
        }
        let Some(room) = self.room.checked_sub(text.len()) else { return 0 };
        self.room = room;
        self.all.push(text.clone().into_owned());
        self.places.insert(text.into_owned(), self.all.len() - 1);
        self.all.len() - 1
    }
}

impl Serialize for Texts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.all.serialize(serializer)
    }
}

/// A short list of names.
#[derive(Default, Serialize)]
#[serde(transparent)]
struct Names(Vec<String>);

impl Names {
    fn add(&mut self, name: &str) -> usize {
        let name = text::one_line(name);
        let name = text::shortened(&name, 30);
        if let Some(place) = self.0.iter().position(|known| *known == name) {
            return place;
        }
        match self.0.len() {
            0..MOST_NAMES => self.0.push(name.into_owned()),
            MOST_NAMES => self.0.push(OTHERS.to_owned()),
            _ => {}
        }
        self.0.len() - 1
    }
}

fn fact(fact: &check::Fact) -> Fact {
    Fact {
        time: micros(fact.time),
        node: fact.node.map(|node| node.0),
        text: text::shortened(&text::one_line(&fact.text), 400).into_owned(),
    }
}

fn fault(fault: &FaultRecord) -> Fault {
    Fault {
        what: text::shortened(&text::one_line(&fault.what), 200).into_owned(),
        details: text::shortened(&words::fault(fault), 400).into_owned(),
        from: micros(fault.attempted),
        to: fault.ended.map(micros),
        applied: fault.applied.is_some(),
        effective: fault.effect.is_some(),
        sides: fault.sides.iter().map(|side| side.iter().map(|node| node.0).collect()).collect(),
    }
}

/// The leases that a node got or renewed at the time of a fact.
fn leases_of(violation: &Violation, trace: &[Traced]) -> BTreeSet<u64> {
    let is_fact = |traced: &Traced| {
        let mut facts = violation.facts.iter();
        facts.any(|fact| fact.node == Some(traced.node) && fact.time == traced.time)
    };
    let lease = |traced: &Traced| match traced.observation {
        Observation::Lease(LeaseFact::Held { resource, .. }) if is_fact(traced) => Some(resource),
        _ => None,
    };
    trace.iter().filter_map(lease).collect()
}

impl Operations {
    fn of(sorted: &[&Operation], guilty: &[u64], texts: &mut Texts) -> Operations {
        let guilty: BTreeSet<u64> = guilty.iter().copied().collect();
        let mut table = Operations::default();
        for (row, op) in sorted.iter().enumerate() {
            let took = op.ret.map(|ret| micros(ret).saturating_sub(micros(op.call)) as i64);
            let error = op.error.as_ref().map_or(String::new(), |error| format!(": {error}"));
            let node = op.node.as_ref().and_then(|node| node.parse::<NodeId>().ok());
            table.rows.insert(op.index, row);
            table.call.0.push(micros(op.call));
            table.took.push(took.unwrap_or(-1));
            table.process.push(op.process);
            table.f.push(texts.add(&op.f));
            table.key.push(op.key.as_ref().map_or(0, |key| texts.add(&bare(key))));
            table.text.push(texts.add(&format!("{}{error}", op.summary())));
            table.node.push(node.map_or(0, |node| node.0));
            table.outcome.push(match op.outcome {
                Outcome::Ok => 0,
                Outcome::Fail => 1,
                Outcome::Info => 2,
            });
            if guilty.contains(&op.index) {
                table.guilty.push(row);
            }
        }
        table
    }
}

/// A row of [`Spans`].
struct Span {
    from: Nanos,
    to: Nanos,
    node: u16,
    kind: u8,
    resource: u64,
    text: String,
}

impl Spans {
    fn of(run: &Run<'_>, nodes: u16, names: &plan::Names, texts: &mut Texts) -> Spans {
        let (execution, vocabulary) = (run.execution, run.vocabulary());
        let timeline = &run.timeline();
        let mut all = Vec::new();
        let mut add = |from, to, node: u16, kind, resource, text| {
            all.push(Span { from, to, node, kind, resource, text });
        };
        for node in (1..=nodes).map(NodeId) {
            for span in roles(timeline, node) {
                let kind = match span.role {
                    Role::Follower => 0,
                    Role::Candidate => 1,
                    Role::Leader => 2,
                };
                let text = match span.term {
                    0 => words::role(span.role).to_owned(),
                    term => format!("{}, term {term}", words::role(span.role)),
                };
                add(span.from, span.to, node.0, kind, 0, text);
            }
            for outage in outages(timeline, node) {
                let kind = match outage.kind {
                    OutageKind::Killed => 3,
                    OutageKind::Paused => 4,
                    OutageKind::Crashed => 5,
                };
                let to = outage.to.unwrap_or(execution.phases.end).max(outage.from);
                add(outage.from, to, node.0, kind, 0, outage_name(outage.kind).to_owned());
            }
            for (from, to, leader, term) in followed(execution, node) {
                add(
                    from,
                    to,
                    node.0,
                    6,
                    0,
                    format!("follows {leader}{}", explanation::words::term("in", term)),
                );
            }
        }
        for lease in leases(execution, timeline, nodes) {
            let text =
                format!("{} leases resource {}, epoch {}", lease.node, lease.resource, lease.epoch);
            add(lease.from, lease.to, lease.node.0, 7, lease.resource, text);
        }
        for (from, to, text) in elections(timeline) {
            add(from, to, 0, 8, 0, text);
        }
        all.sort_by_key(|span| (span.from, span.kind));
        let mut table = Spans::default();
        for Span { from, to, node, kind, resource, text } in all {
            let mut text = vocabulary.apply(&text);
            names.apply(&mut text);
            table.from.0.push(micros(from));
            table.took.push(micros(to).saturating_sub(micros(from)));
            table.node.push(node);
            table.kind.push(kind);
            table.resource.push(resource);
            table.text.push(texts.add(&text));
        }
        table
    }
}

impl Commits {
    /// All in the window, and a sample of the others if there are many.
    fn of(trace: &[Traced], nodes: u16, window: &Range<Nanos>) -> Commits {
        let committed = |traced: &Traced| match traced.observation {
            Observation::Committed { index, .. } if (1..=nodes).contains(&traced.node.0) => {
                Some((traced.time, traced.node, index))
            }
            _ => None,
        };
        let mut all: Vec<_> = trace.iter().filter_map(committed).collect();
        all.sort_by_key(|(time, ..)| *time);
        let every = all.len() / MOST_COMMITS + 1;
        let mut table = Commits::default();
        for (place, (time, node, index)) in all.into_iter().enumerate() {
            if place % every == 0 || window.contains(&time) {
                table.time.0.push(micros(time));
                table.node.push(node.0);
                table.index.push(index);
            }
        }
        table
    }
}

impl Messages {
    fn of(
        sent: &[MessageRecord],
        left_out: u64,
        nodes: u16,
        focus: Nanos,
        operations: &BTreeMap<OperationId, usize>,
        texts: &mut Texts,
    ) -> Messages {
        let known = |(_, message): &(usize, &MessageRecord)| {
            [message.from, message.to].iter().all(|node| (1..=nodes).contains(&node.0))
        };
        let mut all = Vec::from_iter(sent.iter().enumerate().filter(known));
        all.sort_by_key(|(_, message)| message.time);
        let nearest = nearest(&all, |(_, message)| message.time, focus, MOST_MESSAGES);
        let left_out = left_out + (sent.len() - nearest.len()) as u64;
        let all = &all[nearest];
        let (text, rows) = (vec![0; all.len()], vec![None; sent.len()]);
        let mut table = Messages { text, left_out, rows, ..Messages::default() };
        for (row, (position, message)) in all.iter().enumerate() {
            table.rows[*position] = Some(row);
            table.push(row, message, operations);
        }
        // From the violation outwards, for there may not be room for all.
        let (mut before, mut after) = split(all, |(_, message)| message.time, focus);
        while !before.is_empty() || !after.is_empty() {
            for row in before.next_back().into_iter().chain(after.next()) {
                let (_, message) = all[row];
                table.text[row] = match &message.text {
                    Some(text) => texts.add(text),
                    None => texts.add(&format!("{} bytes", message.size)),
                };
            }
        }
        table
    }

    fn push(
        &mut self,
        row: usize,
        message: &MessageRecord,
        operations: &BTreeMap<OperationId, usize>,
    ) {
        let under_way = |at: &Nanos| micros(*at).saturating_sub(micros(message.time));
        self.sent.0.push(micros(message.time));
        self.took.push(message.arrived.first().map_or(-1, |at| under_way(at) as i64));
        self.from.push(message.from.0);
        self.to.push(message.to.0);
        self.kind
            .push(self.kinds.add(message.text.as_deref().and_then(message_kind).unwrap_or(OTHERS)));
        self.again.extend(message.arrived.iter().skip(1).map(|at| (row, under_way(at))));
        self.dropped.extend(message.dropped.map(|why| match why {
            Drop::Loss => (row, -1),
            Drop::Fault(fault) => (row, fault as i64),
        }));
        self.overtaken.extend(message.overtaken.then_some(row));
        self.unheard.extend(message.unheard.then_some(row));
        for operation in message.carries.iter().filter_map(|id| operations.get(id)) {
            self.carriers.0.push(row as u64);
            self.carried.push(*operation);
        }
    }
}

impl Logs {
    /// Keeps rare lines rather than those that nodes write for every operation.
    fn of(run: &Run<'_>, nodes: u16, focus: Nanos, texts: &mut Texts) -> Logs {
        let (execution, names) = (run.execution, &run.names());
        let printed = log_times::lines(execution);
        let known = execution.log().filter(|line| (1..=nodes).contains(&line.traced.node.0));
        let (frequent, rare): (Vec<_>, Vec<_>) = known.partition(is_frequent);
        let [frequent, rare] =
            [&frequent, &rare].map(|lines| Vec::from_iter(lines.iter().map(|line| &*line.traced)));
        let near = |lines: &[&Traced], room| nearest(lines, |traced| traced.time, focus, room);
        let mut kept = rare[near(&rare, MOST_LOG_LINES)].to_vec();
        kept.extend(
            &printed[nearest(&printed, |line| line.time, focus, MOST_LOG_LINES - kept.len())],
        );
        kept.extend(&frequent[near(&frequent, MOST_LOG_LINES - kept.len())]);
        kept.sort_by_key(|traced| traced.time);
        let left_out = rare.len() + printed.len() + frequent.len() - kept.len();
        let mut table = Logs { left_out, ..Logs::default() };
        for traced in kept {
            let line = columns::named_line(&traced.observation, names, run.vocabulary());
            table.time.0.push(micros(traced.time));
            table.node.push(traced.node.0);
            table.topic.push(table.topics.add(&line.topic));
            table.text.push(texts.add(&line.text));
        }
        table
    }
}

/// Whether nodes report this for every operation.
fn is_frequent(line: &LogLine<'_>) -> bool {
    line.is_hidden()
        || matches!(
            line.traced.observation,
            Observation::Appended { .. }
                | Observation::Applied { .. }
                | Observation::Committed { .. }
                | Observation::Lease(LeaseFact::Mutated { .. })
                | Observation::Ballot { .. }
                | Observation::Chosen { .. }
                | Observation::Stored { .. }
                | Observation::Sent { .. }
                | Observation::Delivered { .. }
        )
}

/// The rows before and after a time.
fn split<T>(rows: &[T], time: impl Fn(&T) -> Nanos, focus: Nanos) -> (Range<usize>, Range<usize>) {
    let middle = rows.partition_point(|row| time(row) <= focus);
    (0..middle, middle..rows.len())
}

/// The rows nearest to a time; half of them before it, if there are as many.
fn nearest<T>(rows: &[T], time: impl Fn(&T) -> Nanos, focus: Nanos, most: usize) -> Range<usize> {
    let (before, _) = split(rows, time, focus);
    let last_start = rows.len().saturating_sub(most);
    let start = before.end.saturating_sub(most / 2).min(last_start);
    start..rows.len().min(start + most)
}

#[cfg(test)]
mod tests {
    use super::{Data, MOST_NAMES, MOST_TEXT, Texts, nearest};
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use chaos::explanation;
    use chaos::testing::{self, Sample};
    use chaos_node::{LeaseFact, Nanos, NodeId, Observation, OperationId};
    use chaos_property::Traced;
    use flate2::read::GzDecoder;
    use serde_json::{Value, json};

    /// What a browser decodes.
    fn data(sample: &Sample) -> Value {
        let operations = explanation::operations(&sample.run().timeline());
        let window = Nanos::from_millis(1_400)..Nanos::from_millis(1_800);
        let data = Data::of(&sample.run(), &operations, window, Nanos::from_millis(4_010));
        let bytes = STANDARD.decode(crate::report::html::compressed(&data)).unwrap();
        serde_json::from_reader(GzDecoder::new(&bytes[..])).unwrap()
    }

    fn numbers(column: &Value) -> Vec<i64> {
        serde_json::from_value(column.clone()).unwrap()
    }

    fn sums(column: &Value) -> Vec<i64> {
        let sum = |sum: &mut i64, step| {
            *sum += step;
            Some(*sum)
        };
        numbers(column).into_iter().scan(0, sum).collect()
    }

    fn texts(data: &Value, column: &Value) -> Vec<String> {
        let text = |place: i64| data["texts"][place as usize].as_str().unwrap().to_owned();
        numbers(column).into_iter().map(text).collect()
    }

    #[test]
    fn operations_and_messages_are_complete() {
        let sample = testing::stale_read();
        let data = data(&sample);
        let operations = explanation::operations(&sample.run().timeline());
        let calls: Vec<i64> = operations.iter().map(|op| op.call.0 as i64 / 1_000).collect();
        assert_eq!(sums(&data["operations"]["call"]), calls);
        let said = texts(&data, &data["operations"]["text"]);
        assert!(said.iter().zip(&operations).all(|(said, op)| said.starts_with(&op.summary())));

        let sent = &sample.execution.messages.as_ref().unwrap().sent;
        let messages = &data["messages"];
        let expected: Vec<_> = sent.iter().map(|message| message.text.clone().unwrap()).collect();
        assert_eq!(texts(&data, &messages["text"]), expected);
        assert_eq!(numbers(&messages["took"]), [-1, 300, 1_200, -1, 400, -1]);
        assert_eq!(numbers(&messages["from"]), [3, 3, 3, 1, 2, 4]);
        assert_eq!(messages["again"], json!([[2, 1_500]]));
        assert_eq!(messages["dropped"], json!([[0, 1], [3, 1], [5, -1]]));
        assert_eq!(messages["kinds"], json!(["RequestVote", "AppendEntries", "VoteReply"]));
    }

    #[test]
    fn messages_refer_to_the_operations_that_they_carry() {
        let mut sample = testing::stale_read();
        let process = sample.execution.history[0].process;
        let id = |sequence| OperationId { session: process, sequence };
        let sent = &mut sample.execution.messages.as_mut().unwrap().sent;
        sent[1].carries = vec![id(2), id(1), OperationId { session: 9_999, sequence: 1 }];
        sent[3].carries = vec![id(2)];
        let data = data(&sample);
        assert_eq!(sums(&data["messages"]["carriers"]), [1, 1, 3]);
        let processes = numbers(&data["operations"]["process"]);
        let own: Vec<i64> = (0..)
            .zip(processes)
            .filter(|(_, p)| *p as u64 == process)
            .map(|(row, _)| row)
            .collect();
        assert_eq!(numbers(&data["messages"]["carried"]), [own[1], own[0], own[1]]);
    }

    #[test]
    fn many_topics_share_a_name() {
        let mut sample = testing::stale_read();
        let note = |number: u64| Traced {
            time: Nanos(number * 1_000),
            node: NodeId(1),
            clock: Nanos(0),
            observation: Observation::Note {
                topic: format!("topic {number}"),
                text: String::new(),
            },
        };
        sample.execution.trace = (0..70).map(note).collect();
        let logs = &data(&sample)["logs"];
        assert_eq!(logs["topics"].as_array().unwrap().len(), MOST_NAMES + 1);
        assert_eq!(
            (&logs["topics"][59], &logs["topics"][60]),
            (&json!("topic 59"), &json!("others"))
        );
        assert_eq!(numbers(&logs["topic"])[59..], [59, 60, 60, 60, 60, 60, 60, 60, 60, 60, 60]);
    }

    #[test]
    fn texts_are_bounded_and_without_control_characters() {
        let mut texts = Texts::default();
        let place = texts.add("\u{1b}[2J\n7");
        assert_eq!(texts.all[place], "\\x1b[2J\\n7");
        for number in 0..100_000 {
            texts.add(&format!("{number} {}", "x".repeat(2_000)));
        }
        assert!(texts.all.iter().map(String::len).sum::<usize>() <= MOST_TEXT);
        assert_eq!(texts.add(&"y".repeat(300)), 0, "no room");
        assert_eq!(texts.add("\u{1b}[2J\n7"), place);
    }

    #[test]
    fn the_nearest_rows_are_kept() {
        let rows: Vec<Nanos> = (0..10).map(Nanos).collect();
        let kept = |focus, most| nearest(&rows, |time| *time, Nanos(focus), most);
        assert_eq!([kept(4, 4), kept(0, 4), kept(9, 4), kept(4, 40)], [3..7, 0..4, 6..10, 0..10]);
        assert_eq!(nearest(&[], |time: &Nanos| *time, Nanos(7), 4), 0..0);
    }

    #[test]
    fn the_lease_of_a_fact_is_marked_and_drawn() {
        let mut sample = testing::two_leaders();
        let held = |(millis, resource)| Traced {
            time: Nanos::from_millis(millis),
            node: NodeId(2),
            clock: Nanos::from_millis(millis),
            observation: Observation::Lease(LeaseFact::Held {
                resource,
                epoch: 1,
                until: Nanos::from_millis(millis + 300),
            }),
        };
        let fact = &sample.run().violation().unwrap().facts[0];
        let at = (fact.time.as_millis(), fact.node.unwrap());
        let mut traced = [(at.0 - 100, 7), (at.0 - 90, 8), (at.0, 7)].map(held);
        traced.iter_mut().for_each(|traced| traced.node = at.1);
        sample.execution.trace.extend(traced);
        sample.execution.trace.sort_by_key(|traced| traced.time);
        let data = data(&sample);
        assert_eq!(data["leases"], json!([7]), "resource 8 was not renewed at that time");
        let kinds = numbers(&data["spans"]["kind"]);
        assert_eq!(kinds.iter().filter(|kind| **kind == 7).count(), 2);
    }
}

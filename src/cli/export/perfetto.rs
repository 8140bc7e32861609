//! The Chrome trace event format, which <https://ui.perfetto.dev> and `chrome://tracing` open.
//!
//! Its processes are the nodes, the clients and the run itself; its threads are the tracks of slices.
//! Times are whole microseconds: viewers round fractions, and then adjacent slices would overlap.

use super::Format;
use crate::report::folder::{SavedMessages, SavedRun, messages, read_without_messages};
use chaos::check::Verdict;
use chaos::explanation::{
    self, Operation, elections, leases, operations, outage_name, outages, roles, words,
};
use chaos::text;
use chaos_node::{Nanos, NodeId};
use chaos_property::{Execution, FaultRecord, Timeline};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;

pub(super) const PERFETTO: Format = Format {
    name: "perfetto",
    about: "A timeline for ui.perfetto.dev and chrome://tracing",
    write,
};

/// Characters of a text.
const LONGEST: usize = 300;

fn write(run: &Path, out: &mut dyn Write) -> anyhow::Result<Option<String>> {
    let saved = read_without_messages(run)?;
    let execution = &saved.execution;
    let timeline = Timeline::of(execution);
    let nodes: Vec<NodeId> = explanation::nodes(execution, saved.plan.nodes).collect();
    let mut trace = Trace::new(out, &nodes)?;
    write_run(&mut trace, &saved, &timeline)?;
    write_nodes(&mut trace, execution, &timeline, &nodes)?;
    for operation in operations(&timeline) {
        let Operation { call, ret, process, outcome, node, error, .. } = &operation;
        let more = json!({
            "outcome": outcome.name(),
            "process": process,
            "node": node.as_deref().map(shown),
            "error": error.as_deref().map(shown),
        });
        let (client, end) = (format!("client {process}"), execution.phases.end);
        let clients = trace.clients;
        trace.slice(clients, &client, *call, ret.unwrap_or(end), &operation.summary(), &more)?;
    }
    let note = match messages(run)? {
        Some(messages) => write_messages(&mut trace, messages)?,
        None => Some("no messages: this run has none recorded".to_owned()),
    };
    trace.finish()?;
    Ok(note)
}

/// Violations, faults and elections.
fn write_run(trace: &mut Trace<'_>, saved: &SavedRun, timeline: &Timeline<'_>) -> io::Result<()> {
    let (run, end) = (trace.run, saved.execution.phases.end);
    for outcome in &saved.outcomes {
        let Verdict::Invalid(violation) = &outcome.verdict else { continue };
        let name = format!("{}: {}", outcome.property, violation.summary);
        trace.instant(run, "violations", violation.time.unwrap_or(end), &name)?;
        for fact in &violation.facts {
            let node = fact.node.map_or(String::new(), |node| format!("{node}: "));
            trace.instant(run, "violations", fact.time, &format!("{node}{}", fact.text))?;
        }
    }
    let mut faults: Vec<&FaultRecord> = saved.execution.faults.iter().collect();
    faults.sort_by_key(|fault| fault.attempted);
    for fault in faults {
        // A fault without a victim has no duration.
        let until = fault.ended.unwrap_or(if fault.applied.is_some() { end } else { Nanos::ZERO });
        let more = json!({ "details": shown(&words::fault(fault)) });
        trace.slice(run, "faults", fault.attempted, until, &fault.what, &more)?;
    }
    for (from, to, election) in elections(timeline) {
        trace.slice(run, "elections", from, to, &election, &json!({}))?;
    }
    Ok(())
}

/// Roles, outages and leases.
fn write_nodes(
    trace: &mut Trace<'_>,
    execution: &Execution,
    timeline: &Timeline<'_>,
    nodes: &[NodeId],
) -> io::Result<()> {
    for node in nodes {
        let process = node.0.into();
        for span in roles(timeline, *node) {
            let name = format!("{}, term {}", words::role(span.role), span.term);
            trace.slice(process, "role", span.from, span.to, &name, &json!({}))?;
        }
        for outage in outages(timeline, *node) {
            let to = outage.to.unwrap_or(execution.phases.end);
            let name = outage_name(outage.kind);
            trace.slice(process, "outages", outage.from, to, name, &json!({}))?;
        }
    }
    let mut leases = leases(execution, timeline, nodes.len() as u16);
    leases.sort_by_key(|lease| lease.from);
    for lease in leases {
        let name = format!("lease {}, epoch {}", lease.resource, lease.epoch);
        trace.slice(lease.node.0.into(), "leases", lease.from, lease.to, &name, &json!({}))?;
    }
    Ok(())
}

/// An arrow for each message that arrived. Returns what is missing.
fn write_messages(
    trace: &mut Trace<'_>,
    messages: SavedMessages,
) -> anyhow::Result<Option<String>> {
    let left_out = messages.left_out;
    for (number, message) in (1..).zip(messages) {
        let message = message?;
        let text = message.text.as_deref().unwrap_or("message");
        let more = json!({
            "to": message.to.to_string(),
            "size": message.size,
            "dropped": message.dropped,
        });
        let flow = message.arrived.first().map(|_| (number, "flow_out"));
        trace.message(message.from, message.time, text, flow, &more)?;
        let more = json!({ "from": message.from.to_string(), "unheard": message.unheard });
        for time in &message.arrived {
            trace.message(message.to, *time, text, Some((number, "flow_in")), &more)?;
        }
    }
    Ok((left_out > 0).then(|| format!("{left_out} later messages were not recorded")))
}

struct Trace<'w> {
    out: &'w mut dyn Write,
    /// The processes that are no nodes. The process of a node has the node's number.
    run: u32,
    clients: u32,
    /// The threads of each track, with the time from which each is free.
    tracks: BTreeMap<(u32, String), Vec<(u32, u64)>>,
    /// Viewers identify a thread by its number alone, so it must be unique among all processes.
    next: u32,
    /// What separates the next event from the one before.
    separator: &'static str,
}

impl<'w> Trace<'w> {
    fn new(out: &'w mut dyn Write, nodes: &[NodeId]) -> io::Result<Trace<'w>> {
        write!(out, "{{\"displayTimeUnit\":\"ms\",\"traceEvents\":[")?;
        let clients = nodes.len() as u32 + 1;
        let (run, next, tracks) = (clients + 1, clients + 2, BTreeMap::new());
        let mut trace = Trace { out, run, clients, tracks, next, separator: "\n" };
        trace.name("process", run, run, 0, "run")?;
        for node in nodes {
            let number = node.0.into();
            trace.name("process", number, number, number, &node.to_string())?;
        }
        trace.name("process", clients, clients, clients, "clients")?;
        Ok(trace)
    }

    /// Names a process or a thread, and places it among the others.
    fn name(
        &mut self,
        what: &str,
        process: u32,
        thread: u32,
        place: u32,
        name: &str,
    ) -> io::Result<()> {
        for (field, value) in [("name", json!(name)), ("sort_index", json!(place))] {
            let event = format!("{what}_{field}");
            let args = json!({ field: value });
            self.event(&json!({
                "ph": "M", "pid": process, "tid": thread, "name": event, "args": args,
            }))?;
        }
        Ok(())
    }

    /// The first thread of a track that is free at this time. Slices that overlap need several.
    fn thread(&mut self, process: u32, track: &str, from: u64, to: u64) -> io::Result<u32> {
        let threads = self.tracks.entry((process, track.to_owned())).or_default();
        if let Some((thread, free)) = threads.iter_mut().find(|(_, free)| *free <= from) {
            *free = to;
            return Ok(*thread);
        }
        let thread = self.next;
        self.next += 1;
        threads.push((thread, to));
        self.name("thread", process, thread, thread, track)?;
        Ok(thread)
    }

    /// Adds a slice. Those of a track come in the order in which they begin.
    fn slice(
        &mut self,
        process: u32,
        track: &str,
        from: Nanos,
        to: Nanos,
        name: &str,
        more: &Value,
    ) -> io::Result<()> {
        let (from, to) = (micros(from), micros(to).max(micros(from)));
        let thread = self.thread(process, track, from, to)?;
        self.event(&json!({
            "ph": "X", "pid": process, "tid": thread, "ts": from, "dur": to - from,
            "name": shown(name), "args": more,
        }))
    }

    fn instant(&mut self, process: u32, track: &str, time: Nanos, name: &str) -> io::Result<()> {
        let thread = self.thread(process, track, 0, 0)?;
        self.event(&json!({
            "ph": "i", "s": "t", "pid": process, "tid": thread, "ts": micros(time),
            "name": shown(name),
        }))
    }

    /// Adds one end of an arrow. All have the same length, so those that overlap are nested, and one
    /// thread suffices.
    fn message(
        &mut self,
        node: NodeId,
        time: Nanos,
        name: &str,
        flow: Option<(u64, &str)>,
        more: &Value,
    ) -> io::Result<()> {
        let process = node.0.into();
        let thread = self.thread(process, "messages", 0, 0)?;
        let mut event = json!({
            "ph": "X", "pid": process, "tid": thread, "ts": micros(time), "dur": 1,
            "name": shown(name), "args": more,
        });
        if let Some((number, direction)) = flow {
            event["bind_id"] = json!(format!("{number:#x}"));
            event[direction] = json!(true);
        }
        self.event(&event)
    }
    fn event(&mut self, event: &Value) -> io::Result<()> {
        self.out.write_all(self.separator.as_bytes())?;
        self.separator = ",\n";
        Ok(serde_json::to_writer(&mut *self.out, event)?)
    }

    fn finish(self) -> io::Result<()> {
        self.out.write_all(b"\n]}\n")
    }
}

fn micros(time: Nanos) -> u64 {
    time.0 / 1_000
}

/// Text of bounded length, on one line.
fn shown(said: &str) -> String {
    text::shortened(&text::one_line(said), LONGEST).into_owned()
}

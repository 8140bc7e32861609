//! What the [witnesses](crate::witness) of a run reported, on the timeline of its fault.

use crate::setup::{Launcher, Run, Setup};
use crate::witness::{Report, TOPIC};
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::{FaultRecord, Traced, Traffic};
use std::ops::Range;

/// The `promises` of a command. They put the server's timestamps into the trace, beside the time of the run.
pub(crate) const TIMESTAMPS: (&str, &str) = (r"^(\d+) \d+ .*Tick", "time >= $1");

pub(crate) type Span = Range<Nanos>;
pub(crate) type Link = (NodeId, NodeId);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Note {
    pub(crate) time: Nanos,
    /// By the node's own clock.
    pub(crate) clock: Nanos,
    pub(crate) report: Report,
}

#[derive(Debug)]
pub(crate) struct Ping {
    pub(crate) sent: Nanos,
    pub(crate) arrivals: Vec<Nanos>,
}

impl Ping {
    pub(crate) fn latency(&self) -> Option<Nanos> {
        self.arrivals.first().map(|arrival| arrival.saturating_sub(self.sent))
    }
}

pub(crate) struct Observed {
    pub(crate) setup: Setup,
    pub(crate) fault: FaultRecord,
    pub(crate) traffic: Traffic,
    /// While the fault lasts, without the time that it may need to take hold.
    pub(crate) during: Span,
    /// From the final reads on.
    pub(crate) after: Span,
    /// Of n1 first.
    notes: Vec<Vec<Note>>,
}

impl Observed {
    pub(crate) fn of(run: &Run, setup: Setup, fault: FaultRecord, settle: Nanos) -> Observed {
        let mut verdict = run.json("verdict.json");
        let nodes = (1..=verdict["nodes"].as_array().unwrap().len() as u16).map(NodeId);
        let trace: Vec<Traced> = run.lines("trace.jsonl");
        let notes = nodes.map(|node| match setup.launcher {
            Launcher::Hosted => traced(&trace, node),
            Launcher::Command => logged(&run.text(&format!("nodes/{node}/stderr.log")), &trace),
        });
        let (applied, ended) = (fault.applied.unwrap(), fault.ended.unwrap());
        Observed {
            setup,
            notes: notes.collect(),
            traffic: serde_json::from_value(verdict["traffic"].take()).unwrap(),
            during: applied + (ended - applied) / 3..ended,
            after: ended + settle..Nanos::MAX,
            fault,
        }
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.notes.len() as u16).map(NodeId)
    }

    pub(crate) fn links(&self) -> Vec<Link> {
        let pairs = self.nodes().flat_map(|from| self.nodes().map(move |to| (from, to)));
        pairs.filter(|(from, to)| from != to).collect()
    }

    pub(crate) fn victim(&self) -> NodeId {
        self.fault.victims[0]
    }

    pub(crate) fn bystanders(&self) -> impl Iterator<Item = NodeId> {
        self.nodes().filter(|node| !self.fault.victims.contains(node))
    }

    pub(crate) fn all(&self, node: NodeId) -> &[Note] {
        &self.notes[usize::from(node.0) - 1]
    }

    pub(crate) fn notes(&self, node: NodeId, span: &Span) -> Vec<Note> {
        self.all(node).iter().filter(|note| span.contains(&note.time)).copied().collect()
    }

    pub(crate) fn ticks(&self, node: NodeId, span: &Span) -> Vec<Note> {
        let mut notes = self.notes(node, span);
        notes.retain(|note| matches!(note.report, Report::Tick(_)));
        notes
    }

    /// The pings that were sent in a span.
    pub(crate) fn pings(&self, (from, to): Link, span: &Span) -> Vec<Ping> {
        let ping = |tick: Note| {
            let Report::Tick(number) = tick.report else { unreachable!() };
            // A node that restarts uses its numbers again.
            let is_it =
                |it: &&Note| it.report == Report::Ping(from, number) && it.time >= tick.time;
            let arrivals = self.all(to).iter().filter(is_it);
            Ping { sent: tick.time, arrivals: arrivals.map(|it| it.time).collect() }
        };
        self.ticks(from, span).into_iter().map(ping).collect()
    }

    /// The durations of the fsyncs that began and ended in a span.
    pub(crate) fn fsyncs(&self, node: NodeId, span: &Span) -> Vec<Nanos> {
        let duration = |pair: &[Note]| {
            let is_fsync = matches!(pair[1].report, Report::Synced(_));
            is_fsync.then(|| pair[1].time.saturating_sub(pair[0].time))
        };
        self.notes(node, span).windows(2).filter_map(duration).collect()
    }

    /// The rates of a node's clock from tick to tick, sorted.
    pub(crate) fn clock_rates(&self, node: NodeId, span: &Span) -> Vec<f64> {
        let rate = |pair: &[Note]| {
            let elapsed = pair[1].clock.0.cast_signed() - pair[0].clock.0.cast_signed();
            elapsed as f64 / (pair[1].time - pair[0].time).0 as f64
        };
        let mut rates: Vec<f64> = self.ticks(node, span).windows(2).map(rate).collect();
        rates.sort_by(f64::total_cmp);
        rates
    }
}

fn traced(trace: &[Traced], node: NodeId) -> Vec<Note> {
    let note = |traced: &Traced| match &traced.observation {
        Observation::Note { topic, text } if topic == TOPIC && traced.node == node => {
            let report = serde_json::from_str(text).unwrap();
            Some(Note { time: traced.time, clock: traced.clock, report })
        }
        _ => None,
    };
    trace.iter().filter_map(note).collect()
}

fn logged(log: &str, trace: &[Traced]) -> Vec<Note> {
    // The line that the tester read soonest gives the machine's time at the start of the run.
    let start = |traced: &Traced| {
        let Observation::Note { text, .. } = &traced.observation else { return None };
        Some(Nanos(text.strip_prefix("time >= ")?.parse().ok()?).saturating_sub(traced.time))
    };
    let start = trace.iter().filter_map(start).max().expect("the trace has timestamps");
    let note = |line: &str| {
        let mut fields = line.splitn(3, ' ');
        let mut time = || fields.next()?.parse().ok().map(Nanos);
        let (time, clock) = (time()?.saturating_sub(start), time()?);
        Some(Note { time, clock, report: serde_json::from_str(fields.next()?).ok()? })
    };
    log.lines().filter_map(note).collect()
}

//! How evidence about nodes is worded: one form for an entry, a digest, a time.

use chaos_node::{Digest, Nanos, NodeId, Observation, Role};
use chaos_plan::faults::{Outage, outage, wipe};
use chaos_property::{Execution, Fact, FaultRecord, OutageKind, RoleSpan, Run, Timeline, Traced};
use std::collections::BTreeMap;
use std::fmt;

/// An entry of a log. Its digest covers the whole log up to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    pub index: u64,
    pub term: u64,
    pub digest: Digest,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "entry {} of term {} (log {})", self.index, self.term, Short(self.digest))
    }
}

/// A digest, short enough to compare by eye.
pub struct Short(pub Digest);

impl fmt::Display for Short {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{:08x}", self.0.0 >> 32)
    }
}

/// Something that a node reported at a time.
#[derive(Clone, Copy, Debug)]
pub struct Said<T> {
    pub node: NodeId,
    pub time: Nanos,
    pub what: T,
}

impl<T> Said<T> {
    pub fn by(traced: &Traced, what: T) -> Said<T> {
        Said { node: traced.node, time: traced.time, what }
    }

    pub fn fact(&self, text: String) -> Fact {
        Fact::of(self.node, self.time, text)
    }
}

/// A fault in a sentence, behind "after".
pub fn described(fault: &FaultRecord) -> String {
    let time = fault.ended.zip(fault.applied).map(|(end, start)| end.saturating_sub(start));
    let time = match time.unwrap_or_default() {
        short if short < Nanos::from_secs(2) => format!("{} ms", short.as_millis()),
        long => format!("{:.0} s", long.as_secs_f64()),
    };
    match (outage(fault), &fault.victims[..]) {
        (Some(Outage::Killed), [node]) => format!("{node} was down for {time}"),
        (Some(Outage::Paused), [node]) => format!("{node} was paused for {time}"),
        (Some(Outage::Killed), nodes) => format!("{} were down for {time}", named(nodes)),
        _ => format!("a fault of {time} ({})", fault.what),
    }
}

/// A time in a sentence: `1.204 s`.
pub struct At(pub Nanos);

impl fmt::Display for At {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} s", self.0.as_secs_f64())
    }
}

/// The note of an observation as a fact, if it has this topic.
pub fn noted(traced: &Traced, wanted: &str) -> Option<Fact> {
    match &traced.observation {
        Observation::Note { topic, text } if topic == wanted => Some(traced.fact(text.clone())),
        _ => None,
    }
}

/// The deaths of a node between two of its observations, with the notes about its disk. They tell what was
/// never synced from what the node cut off itself.
pub fn restarts(run: &Run<'_>, from: &Traced, to: &Traced) -> Vec<Fact> {
    let is_between = |node, time| node == from.node && (from.time..=to.time).contains(&time);
    let deaths = run.timeline.outages.iter().filter(|it| it.kind == OutageKind::Killed);
    let starts = deaths.filter_map(|it| it.to.filter(|start| is_between(it.node, *start)));
    let starts = starts.map(|time| Fact::of(from.node, time, "started again".to_owned()));
    let notes = run.execution.trace.iter().filter(|it| is_between(it.node, it.time));
    starts.chain(notes.filter_map(|it| noted(it, "disk"))).collect()
}

/// Whether a node lost all its files between two of its observations.
pub fn was_wiped(execution: &Execution, from: &Traced, to: &Traced) -> bool {
    // The last lines of a node are read after its death.
    let is_between =
        |it: &FaultRecord| it.attempted <= to.time && it.ended.is_none_or(|end| end >= from.time);
    let mut wipes = execution.faults.iter().filter(|fault| fault.kind == wipe::KIND.name);
    wipes.any(|fault| fault.victims.contains(&from.node) && is_between(fault))
}

/// The last role that each node reported.
pub fn last_roles<'a>(timeline: &'a Timeline<'_>, until: Nanos) -> BTreeMap<NodeId, &'a RoleSpan> {
    let reported = timeline.roles.iter().filter(|span| span.from <= until);
    reported.map(|span| (span.node, span)).collect()
}

pub fn role(span: &RoleSpan) -> Fact {
    let role = match span.role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    };
    let term = chaos_plan::quantities::term("in", span.term);
    let text = format!("became {role}{term} and reported no other role");
    Fact::of(span.node, span.from, text)
}

/// Nodes in a sentence: `n1, n2 and n3`.
pub fn named(nodes: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let names: Vec<String> = nodes.into_iter().map(|node| node.to_string()).collect();
    listed(&names.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Names in a sentence: `n1, n2 and n3`.
pub fn listed(names: &[&str]) -> String {
    match names {
        [] => "no node".to_owned(),
        [one] => (*one).to_owned(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

//! Messages and roles with vector clocks, for `ShiViz`. Its default regular expression reads two lines per
//! event:
//!
//! ```text
//! n2 {"n1":3,"n2":1}
//! receives from n1: t1 Vote last=0@0
//! ```

use super::Format;
use crate::report::folder::{lines, messages};
use anyhow::anyhow;
use chaos::explanation::words;
use chaos::text;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::{MessageRecord, Traced};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io::{self, Write};
use std::path::Path;

pub(super) const SHIVIZ: Format = Format {
    name: "shiviz",
    about: "The messages between nodes with vector clocks, for ShiViz",
    write,
};

/// Characters of a message's text.
const LONGEST: usize = 300;

/// How many events of each node an event knows of.
type Clock = BTreeMap<NodeId, u64>;

/// What will happen later than the messages that were read so far, ordered by time. The number keeps
/// events of the same time in order.
type Later = BinaryHeap<Reverse<(Nanos, u64, NodeId, String, Clock)>>;

fn write(run: &Path, out: &mut dyn Write) -> anyhow::Result<Option<String>> {
    let place = run.display();
    let mut messages = messages(run)?.ok_or_else(|| {
        anyhow!(
            "{place}: ShiViz shows messages, and this run has none recorded: replay it with `--sim` \
             or `--exact`"
        )
    })?;
    let mut log = Log { out, clocks: BTreeMap::new() };
    let mut later = Later::new();
    let mut number = 0;
    for traced in lines::<Traced>(&run.join("trace.jsonl"))? {
        let Traced { time, node, observation, .. } = traced?;
        if let Observation::Role { role, term } = observation {
            let event = format!("is {} in term {term}", words::role(role));
            later.push(Reverse((time, number, node, event, Clock::new())));
            number += 1;
        }
    }
    while let Some(message) = messages.next().transpose()? {
        log.catch_up(&mut later, message.time)?;
        let MessageRecord { from, to, text, .. } = &message;
        let text = text.as_ref().map_or(String::new(), |text| format!(": {text}"));
        let lost = if message.dropped.is_some() { ", dropped" } else { "" };
        let clock = log.event(*from, &format!("sends to {to}{lost}{text}"), &Clock::new())?;
        // A dead node hears nothing.
        let heard = message.arrived.iter().filter(|_| !message.unheard);
        for time in heard {
            let event = format!("receives from {from}{text}");
            later.push(Reverse((*time, number, *to, event, clock.clone())));
            number += 1;
        }
    }
    log.catch_up(&mut later, Nanos::MAX)?;
    Ok((messages.left_out > 0)
        .then(|| format!("{} later messages were not recorded", messages.left_out)))
}

struct Log<'w> {
    out: &'w mut dyn Write,
    clocks: BTreeMap<NodeId, Clock>,
}

impl Log<'_> {
    /// Writes everything that happened up to this time.
    fn catch_up(&mut self, later: &mut Later, time: Nanos) -> io::Result<()> {
        while later.peek().is_some_and(|Reverse((next, ..))| *next <= time) {
            let Some(Reverse((_, _, node, event, known))) = later.pop() else { break };
            self.event(node, &event, &known)?;
        }
        Ok(())
    }

    /// Writes an event of a node that learns what another one knew. Returns what it knows now.
    fn event(&mut self, node: NodeId, event: &str, learnt: &Clock) -> io::Result<Clock> {
        let clock = self.clocks.entry(node).or_default();
        for (other, count) in learnt {
            let known = clock.entry(*other).or_default();
            *known = (*known).max(*count);
        }
        *clock.entry(node).or_default() += 1;
        let counts: Vec<String> =
            clock.iter().map(|(node, count)| format!("\"{node}\":{count}")).collect();
        let event = text::one_line(event);
        let event = text::shortened(&event, LONGEST);
        writeln!(self.out, "{node} {{{}}}\n{event}", counts.join(","))?;
        Ok(clock.clone())
    }
}

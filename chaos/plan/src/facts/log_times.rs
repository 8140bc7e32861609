//! When each line of a node's log was printed.
//!
//! The log itself stays plain text. Its times are a fact of the run, and count lines from the end, because a long log
//! loses its beginning. A time is that at which chaos read the line, so output that a program buffers is late.

use crate::facts::{Payload, Recorded};
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::Traced;
use chaos_text::text::without_colours;
use serde::{Deserialize, Serialize};
use std::iter::repeat_n;

/// The topic under which reports show the lines.
pub const OUTPUT: &str = "output";

/// Microseconds of the run, each with the number of lines that began then.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogTimes(Vec<(u64, usize)>);

impl LogTimes {
    pub fn push(&mut self, now: Nanos, lines: usize) {
        let now = now.0 / 1_000;
        match self.0.last_mut() {
            Some((time, count)) if *time == now => *count += lines,
            _ if lines == 0 => {}
            _ => self.0.push((now, lines)),
        }
    }

    pub fn lines_since(&self, time: Nanos) -> usize {
        let recent = self.0.iter().rev().take_while(|(micros, _)| *micros >= time.0 / 1_000);
        recent.map(|(_, lines)| lines).sum()
    }

    /// Forgets the times that none of the last `lines` needs.
    pub fn keep_last(&mut self, lines: usize) {
        self.0.drain(..self.0.len().saturating_sub(lines));
    }

    pub fn add_to(self, execution: &mut Recorded, node: NodeId) {
        if !self.0.is_empty() {
            execution.attach(node, Payload::LogTimes(self));
        }
    }
}

/// Whether [`lines`] has the log of this node. The log of a Rust node has no times, and a stored run may lack them.
pub fn has_times(execution: &Recorded, node: NodeId) -> bool {
    times(execution, node).is_some()
}

fn times(execution: &Recorded, node: NodeId) -> Option<&LogTimes> {
    execution.facts.entries.iter().rev().find_map(|(stamp, payload)| match payload {
        Payload::LogTimes(times) if stamp.node == node => Some(times),
        _ => None,
    })
}

/// The lines of all logs that are not blank, as notes with the topic [`OUTPUT`], in order of time.
pub fn lines(execution: &Recorded) -> Vec<Traced> {
    let mut all = Vec::new();
    for (node, record) in (1..).map(NodeId).zip(&execution.nodes) {
        let Some(LogTimes(times)) = times(execution, node) else { continue };
        let times = times.iter().rev().flat_map(|(time, count)| repeat_n(time, *count));
        for (line, micros) in record.stderr.lines().rev().zip(times) {
            let text = without_colours(line).replace('\t', "  ");
            let time = Nanos(micros.saturating_mul(1_000));
            if !text.is_empty() {
                let observation = Observation::Note { topic: OUTPUT.to_owned(), text };
                all.push(Traced { time, node, clock: time, observation });
            }
        }
    }
    all.reverse();
    all.sort_by_key(|traced| (traced.time, traced.node));
    all
}

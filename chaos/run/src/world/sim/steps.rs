//! Records the steps of nodes, for the story of a failure.
//!
//! Like the recorder of messages, it samples nothing and schedules nothing, so a run is the same with it and without it.

use chaos_node::{Action, Nanos, NodeId, OperationId, Ticket};
use chaos_plan::facts::steps::{Io, Listing, StepRecord, Trigger};
use chaos_property::Messages;
use chaos_text::text::shortened;
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// Most steps receive a message, and the others are mostly timers.
const MAX_STEPS: usize = 2 * Messages::MOST;
/// In characters.
const MAX_VALUE: usize = 200;

#[derive(Default)]
pub(super) struct StepRecorder {
    /// Actions belong to the last one.
    steps: Vec<StepRecord>,
    /// After the first step that is missing, a story would be wrong.
    is_full: bool,
    /// The observations in the trace that are not passive.
    observed: usize,
    sent: usize,
    requests: FxHashMap<Ticket, OperationId>,
    variables: BTreeMap<NodeId, BTreeMap<String, String>>,
    unsynced: BTreeMap<NodeId, Vec<String>>,
    /// For each node that is down, the time of its death and the files that it had written by then.
    deaths: BTreeMap<NodeId, (Nanos, Files)>,
}

type Files = BTreeMap<String, Vec<u8>>;

impl StepRecorder {
    /// `trigger` is None for a message that was not recorded.
    pub(super) fn begin(&mut self, time: Nanos, node: NodeId, trigger: Option<Trigger>) {
        self.finish_last();
        self.is_full |= trigger.is_none() || self.steps.len() == MAX_STEPS;
        let (Some(trigger), false) = (trigger, self.is_full) else { return };
        self.steps.push(StepRecord {
            time,
            node,
            trigger,
            observed: self.observed..self.observed,
            sent: self.sent..self.sent,
            replies: Vec::new(),
            io: Vec::new(),
            changed: Vec::new(),
            disk: None,
        });
    }

    pub(super) fn requested(&mut self, ticket: Ticket, operation: OperationId) {
        self.requests.insert(ticket, operation);
    }

    /// Compares the variables after the present step with those before it.
    pub(super) fn set_variables(&mut self, all: Vec<(String, String)>) {
        let (Some(step), false) = (self.steps.last_mut(), self.is_full) else { return };
        let known = self.variables.entry(step.node).or_default();
        let mut before = std::mem::take(known);
        for (name, value) in all {
            if before.remove(&name).as_ref() != Some(&value) {
                step.changed.push((name.clone(), Some(shortened(&value, MAX_VALUE).into_owned())));
            }
            known.insert(name, value);
        }
        step.changed.extend(before.into_keys().map(|name| (name, None)));
    }

    /// An action of the present step takes effect.
    pub(super) fn carry_out(&mut self, action: &Action) {
        let (Some(step), false) = (self.steps.last_mut(), self.is_full) else { return };
        let unsynced = self.unsynced.entry(step.node).or_default();
        let io = match action {
            Action::Observe(observation) => {
                self.observed += usize::from(!observation.is_passive());
                step.observed.end = self.observed;
                return;
            }
            Action::Send { .. } => {
                self.sent += 1;
                step.sent.end = self.sent;
                Io::Send
            }
            Action::Reply { ticket, reply } => {
                step.replies.extend(self.requests.get(ticket).map(|id| (*id, reply.clone())));
                Io::Send
            }
            Action::Write { file, .. } | Action::Append { file, .. } => Io::Write(file.clone()),
            Action::Truncate { file, .. } => Io::Truncate(file.clone()),
            Action::Rename { from, to } => {
                for io in
                    step.io.iter_mut().filter(|io| matches!(io, Io::Write(file) if file == from))
                {
                    *io = Io::Write(to.clone());
                }
                unsynced.retain(|file| file != from);
                Io::Write(to.clone())
            }
            Action::Sync if !unsynced.is_empty() => {
                unsynced.clear();
                Io::Fsync
            }
            Action::Sync | Action::Arm { .. } | Action::Disarm(_) => return,
        };
        if let Io::Write(file) | Io::Truncate(file) = &io
            && !unsynced.contains(file)
        {
            unsynced.push(file.clone());
        }
        if step.io.last() != Some(&io) {
            step.io.push(io);
        }
    }

    /// The trace got a note that no node reported.
    pub(super) fn noted(&mut self) {
        self.observed += 1;
    }

    /// The present step is a start on these files. After a death, it records what the crash did to them.
    pub(super) fn started(&mut self, files: &Files, read: Vec<String>) {
        let (Some(step), false) = (self.steps.last_mut(), self.is_full) else { return };
        let Some((since, written)) = self.deaths.remove(&step.node) else { return };
        let sizes = files.iter().map(|(file, bytes)| (file.clone(), bytes.len() as u64));
        let mut listing = Listing {
            files: sizes.take(Listing::MAX_FILES).collect(),
            count: files.len(),
            since,
            read,
            ..Listing::default()
        };
        for (file, bytes) in written {
            match files.get(&file) {
                None => listing.removed.push(file),
                Some(found) if *found != bytes => listing.damaged.push(file),
                Some(_) => {}
            }
        }
        step.disk = Some(Box::new(listing));
    }

    pub(super) fn died(&mut self, time: Nanos, node: NodeId, written: Files) {
        self.deaths.insert(node, (time, written));
        let unsynced = self.unsynced.remove(&node).unwrap_or_default();
        self.begin(time, node, Some(Trigger::Death(unsynced)));
    }

    fn finish_last(&mut self) {
        if let Some(step) = self.steps.last_mut().filter(|step| step.io == [Io::Send]) {
            step.io.clear();
        }
    }

    /// None of them if some are missing. A story then infers the steps from the messages.
    pub(super) fn into_steps(mut self) -> Vec<StepRecord> {
        self.finish_last();
        if self.is_full { Vec::new() } else { self.steps }
    }
}

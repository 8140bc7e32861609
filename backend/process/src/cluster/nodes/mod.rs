//! The nodes of a cluster: their processes, output, disks and names.

mod claim;
mod disk;
mod dns;
mod election;
mod lifecycle;
mod localhost;
mod log;
mod network;
mod node;
mod service;
mod shutdown;

pub(super) use disk::{Disk, describe_power_cut};
pub(super) use lifecycle::{Exited, check_exit, launch};
pub(super) use node::{Ended, Hold, Node};
pub(super) use service::{STEADY, Service};

use super::context::{Context, News};
use crate::launcher::Output;
use crate::node::any_has_exited;
use crate::{NodeProcess, Sizes};
use chaos_connection::http::Answer;
use chaos_logs::election::Report;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::facts::notes::LOGGED;
use chaos_property::Traced;
use chaos_run::world::troubles::Harm;
use claim::Claimants;
use election::Election;
use std::collections::BTreeMap;
use std::io;
use std::ops::{Index, IndexMut};
use std::slice;

/// How many bytes of observations a node may print, and all nodes together. They stay in memory until the run is
/// checked.
const MOST_OF_NODE: usize = 32 << 20;
const MOST_OF_RUN: usize = 64 << 20;

pub struct Nodes {
    /// n1 first.
    all: Vec<Node>,
    /// The bytes of all their observations.
    observed: usize,
    pub(super) election: Option<Election>,
}

impl Index<NodeId> for Nodes {
    type Output = Node;

    fn index(&self, id: NodeId) -> &Node {
        &self.all[usize::from(id.0) - 1]
    }
}

impl IndexMut<NodeId> for Nodes {
    fn index_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.all[usize::from(id.0) - 1]
    }
}

impl Nodes {
    /// None runs yet.
    pub(super) fn new(context: &Context) -> Nodes {
        let spec = &context.site.spec;
        let node = |id| Node::new(id, spec, context.launcher.lifecycle(id).map(Service::new));
        Nodes {
            all: spec.node_ids().map(node).collect(),
            observed: 0,
            election: Election::new(context),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn iter(&self) -> slice::Iter<'_, Node> {
        self.all.iter()
    }

    /// The number of nodes that listen on a TCP port.
    pub(super) fn listening(&self) -> usize {
        self.iter().filter(|node| node.listens()).count()
    }

    /// Grows with each start of a node, and with each kill or known exit.
    pub(super) fn changes(&self) -> u64 {
        let of =
            |node: &Node| 2 * u64::from(node.starts()) + u64::from(node.running_since().is_none());
        self.iter().map(of).sum()
    }

    /// Whether a node was asked to exit, or has just done so by itself.
    pub(super) fn has_exiting(&mut self) -> bool {
        self.iter_mut().any(|node| {
            node.running_since().is_some()
                && (node.shutdown().is_some() || !node.runs(node.starts()))
        })
    }

    pub(super) fn iter_mut(&mut self) -> slice::IterMut<'_, Node> {
        self.all.iter_mut()
    }

    /// Kills what nodes that have exited left behind.
    pub(super) fn sweep(&mut self) {
        // Mostly all are alive, which one system call can say.
        let mut processes = self.iter().flat_map(|node| &node.processes);
        if processes.any(NodeProcess::is_reaped) || any_has_exited() {
            self.iter_mut().for_each(Node::sweep);
        }
    }

    /// Fails if the disk of an exact run is too small for a node.
    pub(super) fn check_disk(&mut self, context: &Context, id: NodeId) -> Result<(), String> {
        if self[id].disk.has_run_out() {
            let sizes = Sizes::of(&context.site.spec.target, context.launcher.manifest());
            // A crash that the full disk has caused is no finding.
            self.iter_mut().for_each(|node| node.crashed = None);
            return Err(format!("{id}: {}", sizes.out_of_space()));
        }
        Ok(())
    }

    /// None may see the exit of another and exit by itself, which would look like a crash.
    pub(super) fn freeze(&mut self) {
        self.iter_mut().for_each(Node::sweep);
        self.iter().for_each(Node::freeze);
    }

    /// Kills all nodes.
    pub(super) fn end(&mut self, context: &mut Context, now: Nanos) -> Vec<Ended> {
        context.read_assertions();
        self.iter_mut().map(|node| node.end(now)).collect()
    }

    /// Adds what faults did to disks and lookups.
    pub(super) fn add_harm(&self, harm: &mut BTreeMap<usize, Harm>) {
        for node in self.iter() {
            node.disk.add_harm(harm);
            if let Some(server) = &node.name_server {
                server.add_harm(harm);
            }
        }
    }

    /// Records the lines that `never_logged` forbids.
    pub(super) fn record_forbidden_lines(&mut self, context: &mut Context) {
        for node in self.iter_mut() {
            for (time, text) in node.output.matches.drain(..) {
                let observation = Observation::Note { topic: LOGGED.to_owned(), text };
                context.recorder.observe(Traced { time, node: node.id, clock: time, observation });
            }
        }
    }

    pub(super) fn have_forbidden_line(&self) -> bool {
        self.iter().any(|node| !node.output.matches.is_empty())
    }

    /// Handles whole lines of a node's output. An error ends the run.
    pub(super) fn printed(
        &mut self,
        context: &mut Context,
        node: NodeId,
        start: u32,
        bytes: &[u8],
    ) -> Result<(), String> {
        let (launcher, site) = (context.launcher.clone(), context.site.clone());
        for line in chaos_backend_events::lines(bytes) {
            if let Some(election) = &mut self.election
                && let Some(report) = election.rules.line(String::from_utf8_lossy(line).trim_end())
            {
                self.reported(context, node, start, &report);
            }
            launcher.software().read(line, site.place(node), &mut |output| {
                self.output(context, node, start, line, output);
            });
        }
        self.within_limits(node)
    }

    /// Handles the result of a `status` request.
    pub(super) fn responded(
        &mut self,
        context: &mut Context,
        node: NodeId,
        start: u32,
        response: io::Result<Answer>,
    ) {
        let is_current = self[node].is_at(start);
        let Some(election) = &mut self.election else { return };
        election.last_status = Some(match &response {
            Ok(answer) => {
                format!("{node} responded to `status` with {} {}", answer.status, answer.excerpt())
            }
            Err(error) => format!("{node} did not respond to `status`: {error}"),
        });
        let report =
            response.ok().and_then(|it| election.rules.response(it.is_success(), &it.body));
        if is_current && let Some(note) = election.observer.polled(node, report.is_some()) {
            self.output(context, node, start, &[], Output::Observed(note, None));
        }
        if let Some(report) = report {
            self.reported(context, node, start, &report);
        }
    }

    fn reported(&mut self, context: &mut Context, node: NodeId, start: u32, report: &Report) {
        // The exit of a leader must be recorded before the claim of its successor.
        self.check_claims(context);
        let is_current = self[node].is_at(start);
        let Some(election) = &mut self.election else { return };
        let news = election.observer.observe(node, report, is_current);
        if !election.observer.leads_by_log(node) {
            election.claims.remove(&node);
        } else if is_current {
            election
                .claims
                .insert(node, Claimants::of(&self.all[usize::from(node.0) - 1], context));
        }
        for (about, observation) in news {
            let start = if about == node { start } else { self[about].starts };
            // A follower may still name a leader that has died.
            if about == node || self[about].is_at(start) {
                self.output(context, about, start, &[], Output::Observed(observation, None));
            }
        }
    }

    /// Records the leaders that may have exited although their node runs.
    pub(super) fn check_claims(&mut self, context: &mut Context) {
        let Some(election) = &mut self.election else { return };
        for node in self.all.iter().filter(|node| node.running_since().is_some()) {
            if election.claims.get_mut(&node.id).is_some_and(Claimants::has_lost_one)
                && let Some(note) = election.observer.doubt_claim(node.id)
            {
                context.note(node.id, note);
            }
        }
    }

    /// A leader has no reason to exit before the first fault, but the workers of a server that forks do. So those exits
    /// cast no doubt on a sole leader, as long as a process is left that may have logged its election.
    pub(super) fn prepare_for_fault(&mut self, context: &mut Context) {
        if self.election.as_ref().is_none_or(|election| election.has_seen_fault) {
            return;
        }
        self.check_claims(context);
        let Some(election) = &mut self.election else { return };
        election.has_seen_fault = true;
        for (node, _) in election.claims.iter().filter(|(_, claimants)| claimants.has_survivor()) {
            if let Some(note) = election.observer.restore_claim(*node) {
                context.note(*node, note);
            }
        }
    }

    /// Counts bytes of observations towards the limits.
    pub(super) fn charge(&mut self, node: NodeId, bytes: usize) {
        self[node].observed += bytes;
        self.observed += bytes;
    }

    pub(super) fn within_limits(&self, node: NodeId) -> Result<(), String> {
        let (who, most) = match () {
            () if self[node].observed > MOST_OF_NODE => (node.to_string(), MOST_OF_NODE),
            () if self.observed > MOST_OF_RUN => ("the nodes".to_owned(), MOST_OF_RUN),
            () => return Ok(()),
        };
        Err(format!("{who} printed more than {} MiB of observations", most >> 20))
    }

    fn output(
        &mut self,
        context: &mut Context,
        id: NodeId,
        start: u32,
        line: &[u8],
        output: Output,
    ) {
        let (now, epoch) = (context.now(), context.site.arena.epoch());
        if matches!(output, Output::Observed(..) | Output::Reached(_)) {
            self.charge(id, line.len().max(size_of::<Traced>()));
            if self.within_limits(id).is_err() {
                return;
            }
        }
        let node = &mut self[id];
        match output {
            Output::Log => node.log(line, now),
            Output::Ready if node.starts == start => (node.ready, node.is_joining) = (true, false),
            Output::Ready => {}
            // Without a time of its own, it would stand behind the newer promises of the next start.
            Output::Observed(observation, None)
                if observation.is_passive() && node.starts != start => {}
            Output::Observed(observation, times) => {
                // A line may be read after its node was killed. It counts for the checks, but not for the faults.
                let is_current = node.is_at(start);
                // No observation can be from the future.
                let (time, clock) = times
                    .map_or((now, now), |(at, clock)| (at.saturating_sub(epoch).min(now), clock));
                context.events.announce(News::Observed {
                    index: context.recorder.trace().len(),
                    is_current,
                    has_time: times.is_some(),
                });
                context.recorder.observe(Traced { time, node: id, clock, observation });
            }
            Output::Reached(mark) => context.recorder.reach(mark),
            Output::Sent(sent) => context.recorder.count_sent(id, start, sent),
            // A kill may cut the last line off, as when a restarted node reports its whole log.
            Output::Unreadable(..) if !node.is_at(start) && !line.ends_with(b"\n") => {}
            Output::Unreadable(what, why) => {
                context.inconclusive(format!("{id} printed an unreadable {what}: {why}"));
            }
        }
    }
}
